//! Writes the history.

use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::Records;
use peer_ring_core::planted;
use peer_ring_core::record::Freshness;

use super::{Event, TIMERS, UPDATES, Update, VALUE_BYTES_MAX, Value, key_of};
use crate::head::{Kind, bytes_of};
use crate::long_key;
use crate::namespace::History;
use crate::namespace::Namespace;
use crate::record::{Expiry, record_key};

const EVENTS_MAX: usize = 16;

/// Logs the writes of one command, if their namespace has a history.
pub(crate) struct Log {
    history: Option<History>,
    /// How many more bytes of values it keeps.
    room: usize,
}

impl Log {
    pub fn new(history: Option<History>) -> Self {
        Self { history, room: VALUE_BYTES_MAX }
    }

    pub fn is_on(&self) -> bool {
        self.history.is_some()
    }

    /// Lets `write` change the record of a stored key, and logs what it has done.
    #[inline]
    pub fn write<T>(
        &mut self,
        records: &mut Records<'_>,
        (namespace, key): (&Namespace, &[u8]),
        event: Event,
        write: impl FnOnce(&mut Records<'_>, &[u8]) -> T,
    ) -> T {
        let whole = record_key(namespace, key);
        if !self.is_on() {
            return write(records, &whole);
        }
        let before = records.freshness(&whole);
        let result = write(records, &whole);
        self.log_write(records, (namespace, key), event, before);
        result
    }

    /// `before` is the key's earlier record, if it had one, and whether that had a value.
    fn log_write(
        &mut self,
        records: &mut Records<'_>,
        (namespace, key): (&Namespace, &[u8]),
        event: Event,
        before: Option<(Freshness, bool)>,
    ) {
        let (wall, whole) = (records.wall(), record_key(namespace, key));
        let (old, had_value) = before.unwrap_or_default();
        let Some((new, value)) = records.record(&whole).map(|it| (it.freshness, it.value)) else {
            return;
        };
        let value = value.map(|value| long_key::plain_value(key, Bytes::copy_from_slice(value)));
        let (was_live, id) = (had_value && !old.is_expired(wall), (namespace.number(), key));
        let mut events = Vec::new();
        if let Some(at) = old.expiry().filter(|_| !was_live || new.expires != old.expires) {
            let timer = key_of(TIMERS, namespace, at.0, id);
            if records.freshness(&timer).is_some_and(|(it, is_set)| is_set && !it.is_expired(wall))
            {
                records.delete(timer);
                events.extend((!was_live).then_some(Event::Expired));
            }
        }
        match (was_live, &value) {
            (false, Some(_)) => events.extend([Event::New, event]),
            (true, None) if planted!("delete-is-not-logged") => {}
            (true, _) => events.push(event),
            (false, None) => {}
        }
        if let Some(at) = new.expiry().filter(|_| !was_live || new.expires != old.expires) {
            events.extend((event == Event::Set).then_some(Event::Expire));
            let timer = key_of(TIMERS, namespace, at.0, id);
            records.put_as_until(timer, &id, Some(self.end_of(at.max(wall))));
        }
        if !events.is_empty() {
            let update = Update {
                database: id.0,
                key: Bytes::copy_from_slice(key),
                events,
                value: value.map_or(Value::Absent, |value| match Kind::of(&value) {
                    Some(_) => Value::Omitted(bytes_of(&value)),
                    None => Value::Bytes(value),
                }),
                version: new.version,
                expires: new.expiry().map(|at| Expiry(at.0)),
                previous: before.map(|(it, _)| it.version.stamp),
            };
            self.append(records, namespace, update);
        }
    }

    /// Gives a stored key a timer, if it has an expiry time and none yet.
    pub(super) fn ensure_timer(
        &self,
        records: &mut Records<'_>,
        namespace: &Namespace,
        key: &[u8],
    ) {
        let held = records.freshness(record_key(namespace, key));
        let Some(at) = held.and_then(|(it, _)| it.expiry()) else { return };
        let id = (namespace.number(), key);
        let timer = key_of(TIMERS, namespace, at.0, id);
        if !records.freshness(&timer).is_some_and(|(_, is_set)| is_set) {
            records.put_as_until(timer, &id, Some(self.end_of(at)));
        }
    }

    /// Ends the timer of a key, and logs its expiry unless it has a value.
    pub(super) fn fire(&mut self, records: &mut Records<'_>, namespace: &Namespace, timer: &[u8]) {
        let id = records.read_as::<(u8, Bytes)>(timer);
        records.delete(timer);
        let Ok(Some((database, key))) = id else { return };
        let Some(whole) = namespace.database(database).map(|it| record_key(&it, &key)) else {
            return;
        };
        let wall = records.wall();
        let held = records.record(&whole).map(|it| (it.live(wall).is_some(), it.freshness.version));
        if !held.is_some_and(|(is_live, _)| is_live) {
            // No proposer with a slower clock may find the value after this.
            records.delete(whole);
            let update = Update {
                database,
                key,
                events: vec![Event::Expired],
                value: Value::Absent,
                version: records.version().unwrap_or_default(),
                expires: None,
                previous: held.map(|(_, version)| version.stamp),
            };
            self.append(records, namespace, update);
        }
    }

    /// Stores `update`, as one with what this command has logged of the same key.
    fn append(&mut self, records: &mut Records<'_>, namespace: &Namespace, mut update: Update) {
        let stamp = records.version().unwrap_or_default().stamp;
        let key = key_of(UPDATES, namespace, stamp.0, (update.database, &update.key));
        if let Ok(Some(Update { mut events, value, previous, .. })) = records.read_as(&key) {
            self.room += if let Value::Bytes(value) = value { value.len() } else { 0 };
            events.append(&mut update.events);
            events.drain(events.len().min(EVENTS_MAX) - 1..events.len() - 1);
            (update.events, update.previous) = (events, previous);
        }
        match &update.value {
            Value::Bytes(value) if value.len() <= self.room => self.room -= value.len(),
            Value::Bytes(_) | Value::Absent | Value::Omitted(_) => update.omit_value(),
        }
        records.put_as_until(key, &update, Some(self.end_of(stamp.wall())));
    }

    /// When the history has passed over `time`.
    fn end_of(&self, time: Wall) -> Wall {
        time.after(Duration::from_millis(self.history.map_or(0, |it| it.keep_ms).saturating_add(1)))
    }
}
