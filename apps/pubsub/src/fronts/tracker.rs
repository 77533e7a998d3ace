//! Which clients cache which keys, for `CLIENT TRACKING`. As in Redis, a key stands for itself in all databases.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use peer_ring_kv::fronts::{Tracking, TrackingMode};
use peer_ring_kv::long_key::PLAIN_BYTES_MAX;

use super::notice::Notice;
use crate::hub::SubscriberId;

/// Beyond this, the keys that were read are invalidated although they have not changed.
const BYTES_MAX: usize = 64 << 20;
const ENTRY_BYTES: usize = 96;

#[derive(Default)]
pub(super) struct Tracker {
    /// The connections that have a subscriber, by their ids.
    subscribers: BTreeMap<u64, SubscriberId>,
    tracking: BTreeMap<u64, Tracking>,
    broadcast: BTreeSet<u64>,
    /// Each key with a client that has read it. Some clients may have left.
    reads: BTreeSet<(Bytes, u64)>,
    bytes: usize,
    /// Whether it hears of all updates.
    is_live: bool,
    pub due: Vec<(SubscriberId, Notice)>,
}

impl Tracker {
    pub fn enter(&mut self, client: u64, subscriber: SubscriberId) {
        self.subscribers.insert(client, subscriber);
    }

    pub fn leave(&mut self, client: u64) {
        self.subscribers.remove(&client);
        self.end_tracking(client);
    }

    pub fn set(&mut self, client: u64, tracking: &Tracking) -> Result<(), String> {
        if tracking.redirect.is_some_and(|to| !self.subscribers.contains_key(&to)) {
            return Err(
                "the client to redirect to must be connected to this node, and have subscribed"
                    .to_owned(),
            );
        }
        match tracking.mode {
            TrackingMode::Off => self.end_tracking(client),
            mode => {
                self.tracking.insert(client, tracking.clone());
                self.broadcast.extend((mode == TrackingMode::Broadcast).then_some(client));
            }
        }
        Ok(())
    }

    fn end_tracking(&mut self, client: u64) {
        self.broadcast.remove(&client);
        if self.tracking.remove(&client).is_some() && self.tracking.is_empty() {
            (self.reads, self.bytes) = Default::default();
        }
    }

    /// Notes that it hears of all updates from now on.
    pub fn go_live(&mut self) {
        self.is_live = true;
    }

    /// Notes that it may miss updates, so that no client may keep anything.
    pub fn go_deaf(&mut self) {
        self.is_live = false;
        (self.reads, self.bytes) = Default::default();
        self.tracking
            .keys()
            .copied()
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|it| self.tell(it, Notice::AllKeys));
    }

    pub fn note_read(&mut self, client: u64, key: &[u8], may_be_stale: bool) {
        let key = Bytes::copy_from_slice(key);
        // The history has no such key whole.
        if may_be_stale || !self.is_live || key.len() > PLAIN_BYTES_MAX {
            return self.tell(client, Notice::Key(key));
        }
        if !self.broadcast.contains(&client) && self.reads.insert((key.clone(), client)) {
            self.bytes += ENTRY_BYTES + key.len();
        }
        while self.bytes > BYTES_MAX
            && let Some((key, client)) = self.reads.first().cloned()
        {
            self.invalidate_for(client, &key);
        }
    }

    /// A client hears of its own write right after the reply, so that it never reads its old value.
    pub fn note_write(&mut self, client: u64, key: &[u8]) {
        let Some(tracking) = self.tracking.get(&client).filter(|it| !it.is_no_loop) else { return };
        let key = Bytes::copy_from_slice(key);
        match tracking.prefixes.iter().any(|it| key.starts_with(it)) {
            true => self.tell(client, Notice::Key(key)),
            false => self.invalidate_for(client, &key),
        }
    }

    pub fn note_update(&mut self, key: &Bytes) {
        let readers = self.reads.range((key.clone(), 0)..=(key.clone(), u64::MAX)).map(|it| it.1);
        readers.collect::<Vec<_>>().into_iter().for_each(|client| self.invalidate_for(client, key));
        let wants =
            |client: &u64| self.tracking[client].prefixes.iter().any(|it| key.starts_with(it));
        for client in self.broadcast.iter().copied().filter(wants).collect::<Vec<_>>() {
            self.tell(
                client,
                if key.len() > PLAIN_BYTES_MAX {
                    Notice::AllKeys
                } else {
                    Notice::Key(key.clone())
                },
            );
        }
    }

    fn invalidate_for(&mut self, client: u64, key: &Bytes) {
        if self.reads.remove(&(key.clone(), client)) {
            self.bytes -= ENTRY_BYTES + key.len();
            self.tell(client, Notice::Key(key.clone()));
        }
    }

    fn tell(&mut self, client: u64, notice: Notice) {
        let Some(to) = self.tracking.get(&client).map(|it| it.redirect.unwrap_or(client)) else {
            return;
        };
        self.due.push(match self.subscribers.get(&to) {
            Some(subscriber) => (*subscriber, notice),
            None => (self.subscribers[&client], Notice::RedirectBroken(to)),
        });
    }
}
