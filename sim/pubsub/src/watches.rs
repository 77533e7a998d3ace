//! What watchers have seen, against what was written.

use std::collections::BTreeMap;

use bytes::Bytes;
use peer_ring_core::hlc::Stamp;
use peer_ring_pubsub::hub::SubscriberId;
use peer_ring_pubsub::{Cursor, Event, Update, Value, Watch, WatchError, WatchEvent};
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::world::NodeIndex;
use peer_ring_sim_core::world::time::Moment;

use crate::{MISSED, ORDER, PROGRESS};

#[derive(Default)]
pub struct Watches {
    pub watchers: BTreeMap<u8, Watcher>,
    /// Those whose history has passed.
    ended: Vec<(u8, Watcher)>,
    /// The acknowledged writes: the key, the stamp, and when each was asked for.
    writes: Vec<(String, Stamp, Moment)>,
}

/// A client that resumes its watch at any node.
pub struct Watcher {
    keys: String,
    pub at: Option<(NodeIndex, SubscriberId)>,
    /// When it got its first event, and the cursor of its last.
    progress: Option<(Moment, Cursor)>,
    /// When it last heard of progress.
    heard: Moment,
    seen: BTreeMap<(Bytes, Stamp), Update>,
    /// The last stamp of each key, since it was resumed.
    last: BTreeMap<Bytes, Stamp>,
}

impl Watcher {
    pub fn new(keys: &str) -> Self {
        let (keys, heard) = (keys.to_owned(), Moment::default());
        Self { keys, at: None, progress: None, heard, seen: BTreeMap::new(), last: BTreeMap::new() }
    }

    /// The watch with which it goes on.
    pub fn resume(&mut self) -> Watch {
        self.last.clear();
        let watch = match self.keys.strip_suffix('*') {
            Some(prefix) => Watch::prefix(prefix.to_owned()),
            None => Watch::key(self.keys.clone()),
        };
        self.progress.into_iter().fold(watch, |watch, (_, cursor)| watch.after(cursor))
    }

    fn wants(&self, key: &str) -> bool {
        self.keys.strip_suffix('*').map_or(key == self.keys, |prefix| key.starts_with(prefix))
    }
}

impl Watches {
    pub fn note_write(&mut self, key: &str, stamp: Stamp, invoked: Moment) {
        self.writes.push((key.to_owned(), stamp, invoked));
    }

    /// Returns whether the watch goes on.
    pub fn take(
        &mut self,
        number: u8,
        now: Moment,
        event: Result<WatchEvent, WatchError>,
    ) -> Result<bool, Violation> {
        let watcher = self.watchers.get_mut(&number).expect("it has a watch");
        let event = match event {
            Ok(event) => event,
            Err(WatchError::Gone | WatchError::Ahead) => {
                self.ended.extend(self.watchers.remove_entry(&number));
                return Ok(false);
            }
            Err(why) => {
                return Err(Violation::new(PROGRESS, format!("watcher {number} was ended: {why}")));
            }
        };
        watcher.progress.get_or_insert((now, event.cursor())).1 = event.cursor();
        let WatchEvent::Update { stamp, update, .. } = event else {
            watcher.heard = now;
            return Ok(true);
        };
        if watcher.last.insert(update.key.clone(), stamp).is_some_and(|last| last >= stamp) {
            let text = format!(
                "watcher {number} got {} at {:x} twice, or too late",
                update.key.escape_ascii(),
                stamp.0
            );
            return Err(Violation::new(ORDER, text));
        }
        watcher.seen.insert((update.key.clone(), stamp), update);
        Ok(true)
    }

    /// Checks all watchers. Those that go on must have heard of progress since `healed`, if that is given.
    pub fn check(&self, healed: Option<Moment>) -> Result<(), Violation> {
        for (number, watcher) in &self.watchers {
            if healed.is_some_and(|healed| watcher.heard < healed) {
                return Err(Violation::of_liveness(
                    PROGRESS,
                    format!("watcher {number} hears of no progress"),
                ));
            }
            self.check_one(*number, watcher, healed.is_some())?;
        }
        self.ended.iter().try_for_each(|(number, watcher)| self.check_one(*number, watcher, false))
    }

    fn check_one(
        &self,
        number: u8,
        watcher: &Watcher,
        has_caught_up: bool,
    ) -> Result<(), Violation> {
        let Some((began, cursor)) = watcher.progress else { return Ok(()) };
        let missed = |what: String| {
            Err(Violation::new(MISSED, format!("watcher {number} has missed {what}")))
        };
        for (key, stamp, invoked) in &self.writes {
            let is_due =
                watcher.wants(key) && *invoked > began && (has_caught_up || *stamp <= cursor.stamp);
            if is_due && !watcher.seen.contains_key(&(key.clone().into(), *stamp)) {
                return missed(format!("the write of {key} that was asked for at {}", invoked.at));
            }
        }
        // That also covers the writes without an answer, and those of a clear.
        let seen = || {
            watcher.seen.iter().filter(|((_, stamp), _)| has_caught_up || *stamp <= cursor.stamp)
        };
        for ((_, one), ((_, stamp), next)) in
            seen().zip(seen().skip(1)).filter(|(one, next)| one.0.0 == next.0.0)
        {
            let is_gap = match (one.value == Value::Absent, next.events[0]) {
                (_, Event::Expired) => false,
                (false, Event::New) => one.expires.is_none(),
                (was_absent, event) => was_absent != (event == Event::New),
            };
            if is_gap {
                return missed(format!(
                    "an update of {} before {:x}",
                    one.key.escape_ascii(),
                    stamp.0
                ));
            }
        }
        Ok(())
    }
}
