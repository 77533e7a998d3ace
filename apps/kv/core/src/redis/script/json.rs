//! `cjson.encode` and `cjson.decode`.

use std::cell::Cell;
use std::fmt;
use std::io::Write;

use mlua::{Error, Lua, Table, Value};
use serde::de::{self, DeserializeSeed, MapAccess, SeqAccess, Visitor};

use super::budget::{Budget, VALUE_STEPS};

/// The deepest nesting that is encoded.
const DEPTH_MAX: usize = 128;
/// The deepest nesting that `serde_json` decodes.
const DECODED_DEPTH_MAX: usize = 127;
/// The longest text.
const BYTES_MAX: usize = 4 << 20;

pub(super) fn encode(lua: &Lua, budget: &Budget, value: Value) -> mlua::Result<mlua::LuaString> {
    let mut text = Vec::new();
    write((lua, budget), &value, 0, &mut text)?;
    lua.create_string(text)
}

pub(super) fn decode(lua: &Lua, budget: &Budget, text: mlua::LuaString) -> mlua::Result<Value> {
    let (text, failure) = (&*text.as_bytes(), Cell::new(None));
    check_size(text.len(), 0)?;
    let mut json = serde_json::Deserializer::from_slice(text);
    let decoded = Decoder { lua, budget, failure: &failure }.deserialize(&mut json);
    // `serde_json` tells its errors apart only by their messages.
    let why = match (decoded.and_then(|value| json.end().map(|()| value)), failure.take()) {
        (Ok(value), _) => return Ok(value),
        (Err(_), Some(of_lua)) => return Err(of_lua),
        (Err(cause), None) => cause.to_string(),
    };
    if why.starts_with("recursion limit") {
        return Err(super::limit(format_args!(
            "cjson decodes what is nested at most {DECODED_DEPTH_MAX} deep"
        )));
    }
    if redis_may_decode(text, &why) {
        budget.note_missed();
    }
    Err(Error::runtime(format_args!("cjson.decode: {why}")))
}

/// Whether Redis may accept this text, which is not JSON. Redis takes any bytes in a string and any number that C
/// reads, and it stops reading at a zero byte.
fn redis_may_decode(text: &[u8], why: &str) -> bool {
    let has =
        |word: &str| text.windows(word.len()).any(|it| it.eq_ignore_ascii_case(word.as_bytes()));
    ["unicode", "control character", "number"].iter().any(|it| why.contains(it))
        || ["nan", "inf", "0x", "+", "\0"].into_iter().any(has)
        || text.ends_with(b".")
}

fn check_size(bytes: usize, depth: usize) -> mlua::Result<()> {
    if bytes <= BYTES_MAX && depth <= DEPTH_MAX {
        return Ok(());
    }
    Err(super::limit(format_args!(
        "cjson takes at most {BYTES_MAX} bytes, nested at most {DEPTH_MAX} deep"
    )))
}

/// Makes Lua's values while it parses. So they count against the script's memory, and nothing else grows.
#[derive(Clone, Copy)]
struct Decoder<'a> {
    lua: &'a Lua,
    budget: &'a Budget,
    /// An error of Lua's, which serde cannot carry.
    failure: &'a Cell<Option<Error>>,
}

impl Decoder<'_> {
    fn check<T, E: de::Error>(self, result: mlua::Result<T>) -> Result<T, E> {
        result.map_err(|cause| {
            self.failure.set(Some(cause));
            E::custom("stopped")
        })
    }
}

impl<'de> DeserializeSeed<'de> for Decoder<'_> {
    type Value = Value;

    fn deserialize<D: de::Deserializer<'de>>(self, json: D) -> Result<Value, D::Error> {
        self.check(self.budget.spend(VALUE_STEPS))?;
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Decoder<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::NULL)
    }

    fn visit_bool<E>(self, it: bool) -> Result<Value, E> {
        Ok(Value::Boolean(it))
    }

    fn visit_i64<E>(self, it: i64) -> Result<Value, E> {
        Ok(Value::Number(it as f64))
    }

    fn visit_u64<E>(self, it: u64) -> Result<Value, E> {
        Ok(Value::Number(it as f64))
    }

    fn visit_f64<E>(self, it: f64) -> Result<Value, E> {
        Ok(Value::Number(it))
    }

    fn visit_str<E: de::Error>(self, it: &str) -> Result<Value, E> {
        self.check(self.lua.create_string(it).map(Value::String))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Value, A::Error> {
        let table = self.check(self.lua.create_table())?;
        while let Some(element) = elements.next_element_seed(self)? {
            self.check(table.raw_push(element))?;
        }
        Ok(Value::Table(table))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Value, A::Error> {
        let table = self.check(self.lua.create_table())?;
        while let Some((name, value)) = fields.next_entry_seed(self, self)? {
            self.check(table.raw_set(name, value))?;
        }
        Ok(Value::Table(table))
    }
}

fn write(
    script @ (lua, budget): (&Lua, &Budget),
    value: &Value,
    depth: usize,
    text: &mut Vec<u8>,
) -> mlua::Result<()> {
    budget.spend(VALUE_STEPS)?;
    check_size(text.len(), depth)?;
    match value {
        Value::Nil | Value::LightUserData(_) => text.extend(b"null"),
        Value::Boolean(it) => write!(text, "{it}")?,
        // Fourteen digits, as Lua prints a number.
        Value::Integer(_) | Value::Number(_) if value.as_f64().is_none_or(f64::is_finite) => {
            let digits = lua.coerce_string(value.clone())?;
            digits.iter().for_each(|it| text.extend(it.as_bytes().iter()));
        }
        Value::String(it) => write_string(&it.as_bytes(), text)?,
        Value::Table(table) => write_table(script, table, depth + 1, text)?,
        _ => return Err(Error::runtime(format_args!("Cannot serialise {}", value.type_name()))),
    }
    Ok(())
}

/// A table whose keys are positive integers is an array, unless it is empty.
fn write_table(
    script: (&Lua, &Budget),
    table: &Table,
    depth: usize,
    text: &mut Vec<u8>,
) -> mlua::Result<()> {
    let (mut last, mut count) = (Some(0), 0);
    table.for_each(|key: Value, _: Value| {
        count += 1;
        last = last.zip(key.as_integer().filter(|it| *it > 0)).map(|(last, it)| last.max(it));
        Ok(())
    })?;
    if let Some(last @ 1..) = last {
        if last > 10 && last > 2 * count {
            return Err(Error::runtime("Cannot serialise table: excessively sparse array"));
        }
        for index in 1..=last {
            text.push(if index == 1 { b'[' } else { b',' });
            write(script, &table.raw_get(index)?, depth, text)?;
        }
        text.push(b']');
        return Ok(());
    }
    text.push(b'{');
    table.for_each(|key: mlua::LuaString, value: Value| {
        write_string(&key.as_bytes(), text)?;
        text.push(b':');
        write(script, &value, depth, text).map(|()| text.push(b','))
    })?;
    text.pop_if(|last| *last == b',');
    text.push(b'}');
    Ok(())
}

fn write_string(bytes: &[u8], text: &mut Vec<u8>) -> mlua::Result<()> {
    check_size(text.len() + bytes.len(), 0)?;
    text.push(b'"');
    for byte in bytes {
        match byte {
            b'"' | b'\\' | b'/' => text.extend([b'\\', *byte]),
            b'\n' | b'\r' | b'\t' => text.extend(byte.escape_ascii()),
            ..0x20 | 0x7f => write!(text, "\\u{byte:04x}")?,
            _ => text.push(*byte),
        }
    }
    text.push(b'"');
    Ok(())
}
