//! The keys of one namespace, as a change sees them: whole keys and values, within the limits.

use std::collections::BTreeMap;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::Records;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use xxhash_rust::xxh3::xxh3_64;

use crate::app::{Expiry, Found, RecordKey, record_key};
use crate::history::{Event, Log};
use crate::long_key;
use crate::namespace::Namespace;

/// The maximum number of keys that one change writes.
const WRITTEN_KEYS_MAX: usize = 10_000;

/// The size limits of the front that a change came through.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sizes {
    /// The maximum key size.
    pub key_bytes_max: u32,
    /// The maximum value size. All keys and values that a change writes may together be as large as
    /// one key and one value.
    pub value_bytes_max: u32,
}

impl Default for Sizes {
    fn default() -> Self {
        Self { key_bytes_max: 1 << 20, value_bytes_max: 32 << 20 }
    }
}

/// A write would exceed a limit, and was not made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum TooLarge {
    /// The key is larger than this.
    #[error("a key would be larger than {0} bytes")]
    Key(u32),
    /// The value is larger than this.
    #[error("a value would be larger than {0} bytes")]
    Value(u32),
    /// The writes of the whole change are.
    #[error("one change writes at most {WRITTEN_KEYS_MAX} keys, and {0} bytes")]
    Change(u64),
}

/// A namespace's keys in one partition, lent to one change.
pub(crate) struct Keyspace<'a, 'r> {
    pub records: &'a mut Records<'r>,
    pub namespace: &'a Namespace,
    pub sizes: Sizes,
    log: Log,
    /// The size of each record written, by the hash of its key.
    written: BTreeMap<u64, usize>,
    written_bytes: usize,
}

impl<'a, 'r> Keyspace<'a, 'r> {
    pub fn new(
        records: &'a mut Records<'r>,
        namespace: &'a Namespace,
        sizes: Sizes,
        log: Log,
    ) -> Self {
        Self { records, namespace, sizes, log, written: BTreeMap::new(), written_bytes: 0 }
    }

    pub fn get(&mut self, key: &[u8]) -> Option<Found> {
        let wall = self.records.wall();
        let record = self.records.record(self.record_key(key))?;
        let value = record.live(wall)?.get(long_key::extra_bytes(key.len())..)?;
        let expires = record.freshness.expiry().map(|at| Expiry(at.0));
        Some(Found {
            value: Bytes::copy_from_slice(value),
            version: record.freshness.version,
            expires,
        })
    }

    pub fn put(
        &mut self,
        event: Event,
        key: &[u8],
        value: Bytes,
        expires: Option<Expiry>,
    ) -> Result<(), TooLarge> {
        self.admit(key, value.len())?;
        let (value, expires) = (long_key::stored_value(key, value), expires.map(|at| Wall(at.0)));
        self.write(key, event, |records, key| records.put_until(key, value, expires));
        Ok(())
    }

    /// Changes the expiry of `found`, the current value of `key`.
    pub fn expire(&mut self, key: &[u8], found: Found, at: Option<Expiry>) -> Result<(), TooLarge> {
        if at.is_some_and(|at| at.0 <= self.records.wall().0) {
            return self.delete(Event::Del, key);
        }
        self.admit(key, found.value.len())?;
        let (value, at) = (long_key::stored_value(key, found.value), at.map(|at| Wall(at.0)));
        let event = at.map_or(Event::Persist, |_| Event::Expire);
        self.write(key, event, |records, key| records.touch(key, found.version, value, at));
        Ok(())
    }

    pub fn delete(&mut self, event: Event, key: &[u8]) -> Result<(), TooLarge> {
        self.admit(key, 0)?;
        self.write(key, event, |records, key| _ = records.delete(key));
        Ok(())
    }

    /// Checks the size of a value before it is built.
    pub fn check_value(&self, bytes: usize) -> Result<(), TooLarge> {
        let max = self.sizes.value_bytes_max;
        if bytes > max as usize { Err(TooLarge::Value(max)) } else { Ok(()) }
    }

    /// Checks that keys and values of these sizes can all be written, before the first one is.
    pub fn check_all(&self, sizes: impl ExactSizeIterator<Item = usize>) -> Result<(), TooLarge> {
        let count = self.written.len() + sizes.len();
        self.check_change(count, self.written_bytes + sizes.sum::<usize>())
    }

    fn check_change(&self, keys: usize, bytes: usize) -> Result<(), TooLarge> {
        let bytes_max = u64::from(self.sizes.key_bytes_max) + u64::from(self.sizes.value_bytes_max);
        let fits = keys <= WRITTEN_KEYS_MAX && bytes as u64 <= bytes_max;
        if fits { Ok(()) } else { Err(TooLarge::Change(bytes_max)) }
    }

    fn admit(&mut self, key: &[u8], value_bytes: usize) -> Result<(), TooLarge> {
        let key_bytes_max = self.sizes.key_bytes_max;
        self.check_value(value_bytes)?;
        if key.len() > key_bytes_max as usize {
            return Err(TooLarge::Key(key_bytes_max));
        }
        // An update and two timers repeat the key.
        let copies = if self.log.is_on() { 4 } else { 1 };
        let (hash, bytes) = (
            xxh3_64(key),
            key.len().min(long_key::KEPT_BYTES_MAX) * (copies - 1) + key.len() + value_bytes,
        );
        let before = self.written.get(&hash).copied();
        let total = self.written_bytes - before.unwrap_or(0) + bytes;
        self.check_change(self.written.len() + usize::from(before.is_none()), total)?;
        self.written.insert(hash, bytes);
        self.written_bytes = total;
        Ok(())
    }

    fn write(&mut self, key: &[u8], event: Event, write: impl FnOnce(&mut Records<'_>, &[u8])) {
        self.log.write(self.records, (self.namespace, &long_key::stored_key(key)), event, write);
    }

    fn record_key(&self, key: &[u8]) -> RecordKey {
        record_key(self.namespace, &long_key::stored_key(key))
    }
}
