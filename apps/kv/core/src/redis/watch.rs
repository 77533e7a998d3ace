//! `WATCH`: what it notes of a key, and whether the key was written since.

use bytes::Bytes;
use peer_ring_core::record::{Freshness, Version};
use peer_ring_core::replica::Watermark;
use serde::{Deserialize, Serialize};

use crate::change::Tag;
use crate::keyspace::Keyspace;
use crate::record::{Expiry, Found};

/// A key, and its state when `WATCH` read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Watched {
    pub key: Bytes,
    pub state: WatchedState,
}

/// The state of a key. Earlier releases know only the first two, which miss a write that is undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub enum WatchedState {
    Missing,
    Value(Tag, Option<Expiry>),
    /// Its record has a value.
    Live(Freshness),
    /// It has a record without a value, or none. No later write is below `fence`.
    Gone {
        record: Freshness,
        fence: Version,
    },
}

impl WatchedState {
    /// What a plain read shows.
    pub fn of_value(found: Option<&Found>) -> Self {
        found.map_or(Self::Missing, |found| Self::Value(found.tag(), found.expires))
    }

    /// What the record of `key` shows.
    pub fn of_record(keys: &mut Keyspace<'_, '_>, key: &[u8]) -> Self {
        let fence = keys.records.watermarks().fence.version();
        match keys.freshness(key).unwrap_or_default() {
            (record, true) => Self::Live(record),
            (record, false) => Self::Gone { record, fence },
        }
    }
}

impl Watched {
    /// Whether the key is known not to have been written since.
    pub fn is_unchanged(&self, keys: &mut Keyspace<'_, '_>) -> bool {
        match self.state {
            WatchedState::Missing | WatchedState::Value(..) => {
                self.state == WatchedState::of_value(keys.get(&self.key).as_ref())
            }
            WatchedState::Live(record) => keys.freshness(&self.key) == Some((record, true)),
            WatchedState::Gone { record, fence: Version { epoch, stamp, .. } } => {
                let fence = Watermark { epoch, stamp };
                match keys.freshness(&self.key) {
                    Some((now, is_live)) => !is_live && (now == record || fence.covers(now)),
                    // A later tombstone could be gone already.
                    None => keys.records.watermarks().collected <= fence,
                }
            }
        }
    }
}
