//! All settings of one namespace: which go together, how they may change, and their form in a ring.
//!
//! A ring has `n`, `r`, `w` and whether the namespace is agreed in fields of its own. The rest is
//! [`FORMAT`], then the postcard encoding of [`Stored`], and of [`History::keep_ms`] if there is a history.

use std::num::NonZeroU8;
use std::ops::RangeInclusive;

use peer_ring_core::app::encode;
use peer_ring_core::id::{AppId, Epoch};
use peer_ring_core::quorum::REPLICAS_MAX;
use peer_ring_core::ring;
use serde::{Deserialize, Deserializer, Serialize};
use thiserror::Error;

use super::{Consistency, Settings};
use crate::merge::Merge;
use crate::namespace::History;
use crate::record::APP_NAME;

const FORMAT: u8 = 1;
const HISTORY_MS: RangeInclusive<u64> = 1_000..=30 * 24 * 3_600_000;

/// All settings of a namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Definition {
    /// Its replicas, quorums and time to live.
    pub settings: Settings,
    /// `None` is agreed, unless it is sloppy or has an `r` or a `w`.
    pub consistency: Option<Consistency>,
    /// How siblings become one value when they are read.
    pub merge: Option<Merge>,
    /// Whether other nodes acknowledge a write when fewer than `w` owners answer.
    pub sloppy: bool,
    /// Whether keys are evicted when memory is short.
    pub cache: bool,
    /// The most bytes that its records take on one node.
    pub memory_bytes_max: Option<u64>,
    /// How far back it can be watched.
    pub history: Option<History>,
    /// Whether its keys are being deleted, before it is removed.
    pub is_dropped: bool,
}

/// The settings to change. `Some(None)`, which is `null` in JSON, restores a default where there is one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[expect(missing_docs, reason = "they are the fields of the configuration")]
pub struct Patch {
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub consistency: Option<Consistency>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub n: Option<NonZeroU8>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub r: Option<Option<NonZeroU8>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub w: Option<Option<NonZeroU8>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub ttl_ms: Option<Option<u64>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub merge: Option<Option<Merge>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub sloppy: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub cache: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub memory_bytes_max: Option<Option<u64>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "given")]
    pub history_ms: Option<Option<u64>>,
}

/// A setting that cannot be as it is.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{field}: {problem}")]
pub struct Flaw {
    /// Its name.
    pub field: &'static str,
    /// What is wrong with it.
    pub problem: String,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    /// `None` for agreed and quorum.
    consistency: Option<Consistency>,
    merge: Option<Merge>,
    ttl_ms: Option<u64>,
    memory_bytes_max: Option<u64>,
    sloppy: bool,
    cache: bool,
    is_dropped: bool,
}

impl Definition {
    /// This definition, with the settings of `patch`.
    #[must_use]
    pub fn patched(self, patch: Patch) -> Self {
        let Settings { n, r, w, ttl_ms } = self.settings;
        Self {
            settings: Settings {
                n: patch.n.unwrap_or(n),
                r: patch.r.unwrap_or(r),
                w: patch.w.unwrap_or(w),
                ttl_ms: patch.ttl_ms.unwrap_or(ttl_ms),
            },
            consistency: patch.consistency.or(self.consistency),
            merge: patch.merge.unwrap_or(self.merge),
            sloppy: patch.sloppy.unwrap_or(self.sloppy),
            cache: patch.cache.unwrap_or(self.cache),
            memory_bytes_max: patch.memory_bytes_max.unwrap_or(self.memory_bytes_max),
            history: patch.history_ms.map_or(self.history, |keep_ms| {
                // Its updates were written to expire after the former time.
                let kept = self.history.filter(|it| Some(it.keep_ms) == keep_ms);
                let since = kept.map_or(ring::Definition::FROM_NOW, |it| it.since);
                Some(History { keep_ms: keep_ms?, since })
            }),
            is_dropped: self.is_dropped,
        }
    }

    /// Whether it is to be agreed.
    #[must_use]
    pub fn is_agreed(&self) -> bool {
        let is_plain = self.settings.r.is_none() && self.settings.w.is_none() && !self.sloppy;
        self.consistency.map_or(is_plain, |it| it == Consistency::Agreed)
    }

    /// Whether it reads or writes with less than a majority of its owners.
    #[must_use]
    pub fn is_weak(&self) -> bool {
        let Settings { n, r, w, .. } = self.settings;
        self.sloppy || r.iter().chain(&w).any(|quorum| quorum.get() <= n.get() / 2)
    }

    /// Whether it is causal or has siblings.
    pub(super) fn is_led(&self) -> bool {
        matches!(self.consistency, Some(Consistency::Causal | Consistency::Siblings))
    }

    /// The settings that are out of range, or do not go together.
    #[must_use]
    pub fn flaws(&self) -> Vec<Flaw> {
        let Settings { n, r, w, ttl_ms } = self.settings;
        let mut found = Vec::new();
        if n.get() > REPLICAS_MAX {
            found.push(Flaw::new("n", format!("{n} is not 1 to {REPLICAS_MAX}")));
        }
        for (field, count) in [("r", r), ("w", w)] {
            let flaw = |count| Flaw::new(field, format!("{count} is not 1 to n, {n}"));
            found.extend(count.filter(|count| *count > n).map(flaw));
        }
        found.extend(self.contradiction());
        if self.history.is_some_and(|it| !HISTORY_MS.contains(&it.keep_ms)) {
            found.push(Flaw::new("history_ms", "it is not between a second and 30 days"));
        }
        for (field, limit) in [("ttl_ms", ttl_ms), ("memory_bytes_max", self.memory_bytes_max)] {
            if limit == Some(0) {
                found.push(Flaw::new(field, "0 is not above 0; use null for no limit"));
            }
        }
        found
    }

    fn contradiction(&self) -> Option<Flaw> {
        let has_siblings = self.consistency == Some(Consistency::Siblings);
        Some(match self.consistency {
            Some(it @ (Consistency::Agreed | Consistency::QuorumClock)) if self.is_weak() => {
                let why = "needs a majority of the owners: it cannot go with sloppy, or a lower r or w, as quorum can";
                Flaw::new("consistency", format!("{} {why}", it.as_str()))
            }
            _ if self.history.is_some() && !self.is_agreed() => {
                Flaw::new("history_ms", "it needs consistency: agreed")
            }
            _ if self.history.is_some() && self.cache => {
                Flaw::new("history_ms", "it cannot go with cache, since evictions are not logged")
            }
            _ if self.is_led() && self.sloppy => Flaw::new(
                "sloppy",
                "with causal or siblings an owner takes each write: use w: 1 instead",
            ),
            _ if self.is_led() && self.cache => {
                Flaw::new("cache", "it cannot go with causal or siblings")
            }
            _ if has_siblings && self.settings.ttl_ms.is_some() => {
                Flaw::new("ttl_ms", "siblings do not expire")
            }
            _ if !has_siblings && self.merge.is_some() => {
                Flaw::new("merge", "it needs consistency: siblings")
            }
            _ => return None,
        })
    }

    /// Why the stored values cannot be read under `next`, if so.
    #[must_use]
    pub fn obstacle_to(&self, next: &Self) -> Option<Flaw> {
        let field = match self.consistency? {
            _ if !self.is_led() => return None,
            now if Some(now) != next.consistency => "consistency",
            _ if self.merge != next.merge => "merge",
            _ => return None,
        };
        let problem = "it cannot change once a namespace is causal or has siblings, since values are stored \
            in another form: copy them to a new namespace";
        Some(Flaw::new(field, problem))
    }

    /// Whether `next` must wait until the owners have all that was written under this one: all changes
    /// before values take another form, and all hints before none is expected.
    #[must_use]
    pub fn waits_for(&self, next: &Self) -> bool {
        self.is_led() != next.is_led() || self.sloppy && !next.sloppy
    }

    /// Its form in a ring.
    #[must_use]
    pub fn in_ring(&self) -> ring::Definition {
        let Self {
            settings,
            consistency,
            merge,
            sloppy,
            cache,
            memory_bytes_max,
            history,
            is_dropped,
        } = *self;
        let Settings { n, r, w, ttl_ms } = settings;
        let consistency =
            consistency.filter(|it| !matches!(it, Consistency::Agreed | Consistency::Quorum));
        let stored =
            Stored { consistency, merge, ttl_ms, memory_bytes_max, sloppy, cache, is_dropped };
        let keep_ms = history.map(|it| encode(&it.keep_ms)).unwrap_or_default();
        let settings = [&[FORMAT], &encode(&stored)[..], &keep_ms].concat().into();
        let logged_since = history.map_or(Epoch::NONE, |it| it.since);
        ring::Definition { app: AppId::of(APP_NAME), n: n.get(), r, w, settings, logged_since }
    }

    /// Reads a ring's definition; `None` if it is not one of this store.
    #[must_use]
    pub fn of_ring(it: &ring::Definition) -> Option<Self> {
        let stored =
            it.settings.strip_prefix(&[FORMAT]).filter(|_| it.app == AppId::of(APP_NAME))?;
        let (stored, rest) = postcard::take_from_bytes(stored).ok()?;
        let Stored { consistency, merge, ttl_ms, memory_bytes_max, sloppy, cache, is_dropped } =
            stored;
        let keep_ms = postcard::from_bytes(rest).ok().filter(|_| it.is_logged());
        let history = keep_ms.map(|keep_ms| History { keep_ms, since: it.logged_since });
        let settings = Settings { n: NonZeroU8::new(it.n)?, r: it.r, w: it.w, ttl_ms };
        Some(Self {
            settings,
            consistency,
            merge,
            sloppy,
            cache,
            memory_bytes_max,
            history,
            is_dropped,
        })
    }
}

impl Flaw {
    #[doc(hidden)]
    pub fn new(field: &'static str, problem: impl Into<String>) -> Self {
        Self { field, problem: problem.into() }
    }
}

/// Tells a `null` from a field that is left out.
fn given<'de, T: Deserialize<'de>, D: Deserializer<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn defined(json: &str) -> Definition {
        Definition::default().patched(serde_json::from_str(json).unwrap())
    }

    #[test]
    fn a_definition_keeps_its_stored_form() {
        let all = defined(
            r#"{"consistency": "siblings", "merge": "map", "n": 5, "r": 1, "ttl_ms": 7,
                "memory_bytes_max": 300, "cache": true}"#,
        );
        let stored = all.in_ring();
        assert_eq!(&stored.settings[..], [1, 1, 4, 1, 2, 1, 7, 1, 0xac, 2, 0, 1, 0]);
        assert_eq!(Definition::of_ring(&stored), Some(all));
        assert_eq!(Definition::of_ring(&ring::Definition { app: AppId(1), ..stored }), None);
    }

    #[test]
    fn a_history_begins_anew_when_its_length_changes() {
        let mut stored = defined(r#"{"history_ms": 2000}"#).in_ring();
        assert_eq!(&stored.settings[8..], [0xd0, 0x0f]);
        stored.logged_since = Epoch(7);
        let since = |json| {
            let patch = serde_json::from_str(json).unwrap();
            Definition::of_ring(&stored).unwrap().patched(patch).in_ring().logged_since
        };
        assert_eq!([since("{}"), since(r#"{"history_ms": 2000}"#)], [Epoch(7); 2]);
        assert_eq!(since(r#"{"history_ms": 1000}"#), ring::Definition::FROM_NOW);
        assert_eq!(since(r#"{"history_ms": 3000}"#), ring::Definition::FROM_NOW);
        assert_eq!(since(r#"{"history_ms": null}"#), Epoch::NONE);
    }

    #[test]
    fn null_restores_a_default_and_a_missing_field_stays() {
        let before = defined(r#"{"r": 1, "w": 1}"#);
        let after = before.patched(serde_json::from_str(r#"{"r": null}"#).unwrap());
        assert_eq!((after.settings.r, after.settings.w), (None, before.settings.w));
    }

    #[test]
    fn values_take_another_form_only_once_and_only_after_a_wait() {
        let [agreed, causal, siblings] = ["agreed", "causal", "siblings"]
            .map(|it| defined(&format!(r#"{{"consistency": "{it}"}}"#)));
        assert!(agreed.obstacle_to(&causal).is_none() && agreed.waits_for(&causal));
        assert!(causal.obstacle_to(&agreed).is_some() && causal.obstacle_to(&siblings).is_some());
        let merged = Definition { merge: Some(Merge::Set), ..siblings };
        assert_eq!(siblings.obstacle_to(&merged).map(|it| it.field), Some("merge"));
        let sloppy = defined(r#"{"sloppy": true}"#);
        assert!(sloppy.waits_for(&agreed) && !agreed.waits_for(&sloppy));
    }
}
