//! The scripts that a Lua state has compiled, by their text.

use std::collections::BTreeMap;
use std::rc::Rc;

use mlua::{Function, Lua, RegistryKey};

/// All scripts are dropped when a new one would take them past this many bytes.
const KEPT_BYTES_MAX: usize = 256 << 10;
/// What a script counts besides its text.
const SCRIPT_BYTES: usize = 256;

/// The scripts lie in Lua's registry, since Lua has room for only some thousand values that Rust refers to.
#[derive(Default)]
pub(super) struct Compiled {
    by_text: BTreeMap<Box<[u8]>, Rc<RegistryKey>>,
    bytes: usize,
}

impl Compiled {
    pub fn get(&self, text: &[u8]) -> Option<Rc<RegistryKey>> {
        self.by_text.get(text).cloned()
    }

    pub fn add(
        &mut self,
        lua: &Lua,
        text: &[u8],
        script: Function,
    ) -> mlua::Result<Rc<RegistryKey>> {
        let bytes = text.len() + SCRIPT_BYTES;
        if self.bytes + bytes > KEPT_BYTES_MAX {
            *self = Self::default();
            lua.expire_registry_values();
        }
        let script = Rc::new(lua.create_registry_value(script)?);
        self.by_text.insert(text.into(), Rc::clone(&script));
        self.bytes += bytes;
        Ok(script)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_stay_until_they_are_too_many_and_then_leave_nothing_in_lua() {
        let (lua, mut compiled) = (Lua::new(), Compiled::default());
        let text = |number| format!("return '{number:01000}'");
        for text in (0..5_000).map(text) {
            let script = lua.load(&text).into_function().unwrap();
            compiled.add(&lua, text.as_bytes(), script).unwrap();
        }
        let is_kept = |number| compiled.get(text(number).as_bytes()).is_some();
        assert_eq!([0, 4_998, 4_999].map(is_kept), [false, true, true]);
        lua.gc_collect().unwrap();
        assert!(lua.used_memory() < 4 * KEPT_BYTES_MAX, "{}", lua.used_memory());
    }
}
