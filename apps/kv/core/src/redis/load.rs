//! Writes many strings of a backup in one change.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::history::Event;
use crate::keyspace::Keyspace;
use crate::long_key;
use crate::record::Expiry;
use crate::redis::Value;

/// Strings of one partition, whatever their hash tags.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Strings {
    /// Each key, with its value and its expiry time.
    pub entries: Vec<(Bytes, Bytes, Option<Expiry>)>,
    /// Whether a key that has a value stays as it is.
    pub only_missing: bool,
}

impl Strings {
    /// Answers with the number of keys written. It writes none, and answers null, if one is refused or lies elsewhere: the
    /// partition may have been split on the way.
    pub(super) fn run(self, keys: &mut Keyspace<'_, '_>) -> Value {
        if self.only_missing {
            keys.prefetch(&Vec::from_iter(self.entries.iter().map(|(key, ..)| key.clone())));
        }
        let (positions, mut written) = (keys.records.positions(), 0);
        for (key, value, expires) in self.entries {
            let is_here = positions.contains(&long_key::position(&key).position());
            if is_here && self.only_missing && keys.get(&key).is_some() {
                continue;
            }
            if !is_here || keys.put(Event::Set, &key, value, expires).is_err() {
                keys.records.discard_writes();
                return Value::Null;
            }
            written += 1;
        }
        Value::count(written)
    }

    pub(super) fn bytes(&self) -> usize {
        self.entries.iter().map(|(key, value, _)| key.len() + value.len()).sum()
    }
}
