//! The keys of one namespace, as a change sees them: whole keys and values, within the limits. It [charges](crate::steps) for them.

mod tally;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::Records;
use peer_ring_core::record::Freshness;
pub use peer_ring_fronts::Sizes;
use xxhash_rust::xxh3::xxh3_64;

use crate::head::MARK;
use crate::history::{Event, Log, TimerPass};
use crate::long_key;
use crate::namespace::Namespace;
use crate::record::{Expiry, Found, RecordKey, record_key};
use crate::steps;
use crate::unmet::{TooLarge, Unmet, WRITTEN_KEYS_MAX};
use tally::{Tally, Total};

/// A namespace's keys in one partition, lent to one change.
#[doc(hidden)]
pub struct Keyspace<'a, 'r> {
    pub records: &'a mut Records<'r>,
    pub namespace: &'a Namespace,
    pub sizes: Sizes,
    log: Log,
    written: Tally,
    /// See [`Keyspace::count_one`].
    counted: u32,
}

impl<'a, 'r> Keyspace<'a, 'r> {
    pub(crate) fn new(
        records: &'a mut Records<'r>,
        namespace: &'a Namespace,
        sizes: Sizes,
        log: Log,
    ) -> Self {
        Self { records, namespace, sizes, log, written: Tally::default(), counted: 0 }
    }

    pub fn get(&mut self, key: &[u8]) -> Option<Found> {
        let (wall, stored) = (self.records.wall(), self.record_key(key));
        let found = self.records.record(stored).and_then(|record| {
            let value = record.live(wall)?.get(long_key::extra_bytes(key.len())..)?;
            let (version, expires) = (record.freshness.version, record.freshness.expiry());
            let expires = expires.map(|at| Expiry(at.0));
            Some(Found { value: Bytes::copy_from_slice(value), version, expires })
        });
        self.records.charge(steps::read(key.len() + found.as_ref().map_or(0, |it| it.value.len())));
        found
    }

    /// Whether [`Keyspace::get`] would find a value. It copies none.
    pub fn has(&mut self, key: &[u8]) -> bool {
        self.records.charge(steps::read(key.len()));
        let stored = self.record_key(key);
        self.records.get(stored).is_some_and(|it| it.len() >= long_key::extra_bytes(key.len()))
    }

    /// The freshness of the record of `key`, be it a tombstone, and whether it has a live value.
    pub fn freshness(&mut self, key: &[u8]) -> Option<(Freshness, bool)> {
        let wall = self.records.wall();
        let record = self.records.record(self.record_key(key))?;
        Some((record.freshness, record.live(wall).is_some()))
    }

    /// Has the values of `keys` that are on disk only loaded together.
    pub fn prefetch(&mut self, keys: &[Bytes]) {
        if keys.len() > 1 && self.records.has_evicted_values() {
            let keys: Vec<_> = keys.iter().map(|key| self.record_key(key)).collect();
            (0..keys.len()).for_each(|at| self.records.prefetch(&keys[at], &keys[at + 1..]));
        }
    }

    pub fn put(
        &mut self,
        event: Event,
        key: &[u8],
        value: Bytes,
        expires: Option<Expiry>,
    ) -> Result<(), Unmet> {
        if value.starts_with(&MARK) {
            return Err(Unmet::Reserved);
        }
        self.check_value(value.len())?;
        self.admit(key, value.len())?;
        let (value, expires) = (long_key::stored_value(key, value), expires.map(|at| Wall(at.0)));
        self.write(key, event, |records, key| records.put_until(key, value, expires));
        Ok(())
    }

    /// Changes the expiry of `found`, the current value of `key`.
    pub fn expire(&mut self, key: &[u8], found: Found, at: Option<Expiry>) -> Result<(), Unmet> {
        if at.is_some_and(|at| self.records.has_reached(Wall(at.0))) {
            return self.delete(Event::Del, key);
        }
        self.admit(key, found.value.len())?;
        let (value, at) = (long_key::stored_value(key, found.value), at.map(|at| Wall(at.0)));
        let event = at.map_or(Event::Persist, |_| Event::Expire);
        self.write(key, event, |records, key| records.touch(key, found.version, value, at));
        Ok(())
    }

    pub fn delete(&mut self, event: Event, key: &[u8]) -> Result<(), Unmet> {
        self.admit(key, 0)?;
        self.write(key, event, |records, key| _ = records.delete(key));
        Ok(())
    }

    /// See [`TimerPass::step`].
    pub fn set_timers(&mut self, pass: TimerPass) -> Option<TimerPass> {
        pass.step(self.records, self.namespace, &self.log)
    }

    /// Counts the heads and pages of collections as written, unless they exceed a limit.
    pub fn admit_all<'k>(
        &mut self,
        all: impl Iterator<Item = (&'k [u8], usize)>,
    ) -> Result<(), TooLarge> {
        let (is_logged, bytes_max) = (self.log.is_on(), self.change_bytes_max());
        let writes = all.map(|(key, bytes)| (xxh3_64(key), size(key, bytes, is_logged)));
        let writes = writes.inspect(|(_, bytes)| self.records.charge(steps::write(*bytes)));
        let is_admitted = self.written.admit(writes, |total| fits(total, bytes_max));
        if is_admitted { Ok(()) } else { Err(TooLarge::Change(bytes_max)) }
    }

    /// Writes the head of a collection that was [admitted](Keyspace::admit_all), or deletes it.
    pub fn write_head(
        &mut self,
        event: Event,
        key: &[u8],
        head: Option<Bytes>,
        expires: Option<Expiry>,
    ) {
        let expires = expires.map(|at| Wall(at.0));
        let put = |head| {
            move |records: &mut Records<'_>, key: &[u8]| records.put_until(key, head, expires)
        };
        match head {
            Some(head) => self.write(key, event, put(long_key::stored_value(key, head))),
            None => {
                // Redis tells of the command that has emptied a collection, and then of the delete.
                if self.log.is_on() && event != Event::Del {
                    self.write(key, event, put(Bytes::new()));
                }
                self.write(key, Event::Del, |records, key| _ = records.delete(key));
            }
        }
    }

    /// The keys that begin with `literal` and match `pattern`, in order.
    #[cfg(feature = "lua")]
    pub fn matching(&mut self, literal: &[u8], pattern: &[u8]) -> Result<Vec<Bytes>, TooLarge> {
        use std::ops::{Bound, ControlFlow};
        let literal = &literal[..literal.len().min(long_key::PLAIN_BYTES_MAX)];
        let start = record_key(self.namespace, literal);
        let (mut found, records) = (std::collections::BTreeSet::new(), &*self.records);
        let mut visit = |whole: &[u8]| {
            let key = &whole[start.len() - literal.len()..];
            if long_key::stands_for_longer(key) || steps::matches(records, pattern, key) {
                found.insert(Bytes::copy_from_slice(key));
            }
            found.len() <= WRITTEN_KEYS_MAX
        };
        self.records.scan_keys(Bound::Included(&start), |whole| {
            match whole.starts_with(&start) && visit(whole) {
                true => ControlFlow::Continue(()),
                false => ControlFlow::Break(()),
            }
        });
        self.records
            .written_keys()
            .filter(|it| it.starts_with(&start))
            .for_each(|it| _ = visit(it));
        self.check_change(found.len(), found.iter().map(Bytes::len).sum())?;
        let whole = |key: Bytes| {
            let stored = record_key(self.namespace, &key);
            if !long_key::stands_for_longer(&key) {
                let (wall, held) = (self.records.wall(), self.records.freshness(stored));
                return held
                    .is_some_and(|(it, is_set)| is_set && !it.is_expired(wall))
                    .then_some(key);
            }
            let value = Bytes::copy_from_slice(self.records.get(stored)?);
            long_key::name(&key, value).filter(|key| steps::matches(self.records, pattern, key))
        };
        Ok(found.into_iter().filter_map(whole).collect())
    }

    /// Whether the namespace has a history.
    pub fn is_logged(&self) -> bool {
        self.log.is_on()
    }

    /// A number that this change has not had before.
    pub fn count_one(&mut self) -> u32 {
        self.counted += 1;
        self.counted
    }

    /// Checks the size of a value before it is built.
    pub fn check_value(&self, bytes: usize) -> Result<(), TooLarge> {
        let max = self.sizes.value_bytes_max;
        if bytes > max as usize { Err(TooLarge::Value(max)) } else { Ok(()) }
    }

    /// Checks that keys and values of these sizes can all be written, before the first one is.
    pub fn check_all(
        &mut self,
        sizes: impl ExactSizeIterator<Item = usize>,
    ) -> Result<(), TooLarge> {
        let Total { records, bytes } = self.written.total();
        self.check_change(records + sizes.len(), bytes + sizes.sum::<usize>())
    }

    fn check_change(&self, records: usize, bytes: usize) -> Result<(), TooLarge> {
        let bytes_max = self.change_bytes_max();
        if fits(Total { records, bytes }, bytes_max) {
            Ok(())
        } else {
            Err(TooLarge::Change(bytes_max))
        }
    }

    fn change_bytes_max(&self) -> u64 {
        u64::from(self.sizes.key_bytes_max) + u64::from(self.sizes.value_bytes_max)
    }

    fn admit(&mut self, key: &[u8], value_bytes: usize) -> Result<(), TooLarge> {
        let key_bytes_max = self.sizes.key_bytes_max;
        if key.len() > key_bytes_max as usize {
            return Err(TooLarge::Key(key_bytes_max));
        }
        self.admit_all(std::iter::once((key, value_bytes)))
    }

    fn write(&mut self, key: &[u8], event: Event, write: impl FnOnce(&mut Records<'_>, &[u8])) {
        self.log.write(self.records, (self.namespace, &long_key::stored_key(key)), event, write);
    }

    fn record_key(&self, key: &[u8]) -> RecordKey {
        record_key(self.namespace, &long_key::stored_key(key))
    }
}

/// Whether one change may write so much.
fn fits(total: Total, bytes_max: u64) -> bool {
    total.records <= WRITTEN_KEYS_MAX && total.bytes as u64 <= bytes_max
}

/// What a write counts towards the size of its change.
fn size(key: &[u8], value_bytes: usize, is_logged: bool) -> usize {
    // An update and two timers repeat the key.
    let copies = if is_logged { 3 } else { 0 };
    key.len().min(long_key::KEPT_BYTES_MAX) * copies + key.len() + value_bytes
}
