//! The command that does one step of a [check](super::check), or of a [repair](super::repair).
//!
//! It travels as an op of a Redis program, which an owner of an earlier release refuses as a whole. Its reply is a
//! [`Finding`] in postcard.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::check::{Cursor, Stored};
use super::repair;
use crate::head::{CollectionError, Kind};
use crate::open_collection::rules::Damage;
use crate::open_collection::store::RawStore;

/// One step. It may be sent twice.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Inspection {
    /// `None` only asks whether the owner has this command.
    pub key: Option<Bytes>,
    pub from: Cursor,
    /// Whether damage that this step finds is repaired. A sound collection is never written.
    pub repairs: bool,
}

/// The result of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub enum Finding {
    /// The check has ended, or the key has no collection.
    Sound,
    /// The next step goes on here.
    Next(Cursor),
    /// For this reason. After a step that repairs, it says why that has failed.
    Damaged(String),
    /// What the repair has saved, and what not.
    Repaired(String),
}

impl Inspection {
    pub(crate) fn run(self, store: &impl RawStore) -> Finding {
        let Some(key) = &self.key else { return Finding::Sound };
        let Some((kind, head)) = store.value(key).and_then(|it| Some((Kind::of(&it)?, it))) else {
            return Finding::Sound;
        };
        let stored = Stored { source: store, database: store.database(), key, head: &head };
        match stored.check(&self.from) {
            Ok(next) => next.map_or(Finding::Sound, Finding::Next),
            // Only the backup has the rest of a part.
            Err(damage) if !self.repairs || damage == Damage::Loading => {
                Finding::Damaged(damage.to_string())
            }
            Err(_) => match repair::step(store, key, kind) {
                Ok(None) => Finding::Next(Cursor::default()),
                Ok(Some(report)) => Finding::Repaired(report.to_string()),
                Err(CollectionError::Damaged) => Finding::Damaged(
                    "it cannot be rebuilt; delete it, or restore it from a backup".to_owned(),
                ),
                Err(why) => Finding::Damaged(why.to_string()),
            },
        }
    }
}

#[cfg(test)]
mod tests;
