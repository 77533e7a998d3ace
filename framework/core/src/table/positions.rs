//! The position of the record under a table key, from what its app declares.

use std::collections::BTreeMap;
use std::panic::catch_unwind;

use crate::backup::split_gate_key;
use crate::id::AppId;
use crate::key::Key;

/// An app's [`POSITION`](crate::app::App::POSITION).
type PositionOf = fn(&[u8]) -> Key;

/// What a node's apps declare about positions. A table holds this instead of the apps, which run on tables.
pub(crate) struct AppPositions {
    pub positions: BTreeMap<AppId, PositionOf>,
    /// The prefix of each app's [unplaced](crate::app::App::UNPLACED) keys.
    pub unplaced: BTreeMap<AppId, &'static [u8]>,
}

impl AppPositions {
    pub fn position(&self, table_key: &[u8]) -> Key {
        position(table_key, |app| self.positions.get(&app).copied())
    }

    pub fn is_unplaced(&self, table_key: &[u8]) -> bool {
        is_unplaced(table_key, |app| self.unplaced.get(&app).copied())
    }
}

/// The position of the record under a table key. If its app does not tell, it is that of the key.
pub(crate) fn position(table_key: &[u8], of_app: impl Fn(AppId) -> Option<PositionOf>) -> Key {
    if let Some((_, start)) = split_gate_key(table_key) {
        return start;
    }
    let (app, key) = table_key.split_first_chunk().unwrap_or((&[0; 4], table_key));
    let position = of_app(AppId(u32::from_be_bytes(*app)));
    let told = position.and_then(|position| catch_unwind(|| position(key)).ok());
    told.unwrap_or_else(|| Key::new(key))
}

/// Whether a table key has its app's prefix of unplaced keys.
pub(crate) fn is_unplaced(
    table_key: &[u8],
    of_app: impl Fn(AppId) -> Option<&'static [u8]>,
) -> bool {
    table_key.split_first_chunk().is_some_and(|(app, key)| {
        let prefix = of_app(AppId(u32::from_be_bytes(*app)));
        prefix.is_some_and(|prefix| key.starts_with(prefix))
    })
}
