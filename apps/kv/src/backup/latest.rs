//! Reads that see every acknowledged write, even in a namespace with `r + w <= n`.

use std::num::NonZeroU8;

use bytes::Bytes;
use futures::future::try_join_all;
use peer_ring::{App, Failure, Handle, Key};
use peer_ring_core::quorum::Need;

use crate::app::{Action, Command, Found, Kv, Quorum, Reply};
use crate::level::Level;
use crate::namespace::Namespace;
use crate::page::Page;
use crate::siblings::Step;

/// The maximum number of values that are read at once.
const WAVE_KEYS_MAX: usize = 128;

/// The intended total size of the values that are read at once.
const WAVE_BYTES: usize = 1024 * 1024;

/// A reader of one namespace. It takes and returns keys and values in their stored form.
pub(super) struct Latest<'a> {
    handle: &'a Handle<Kv>,
    namespace: &'a Namespace,
    wave_keys: usize,
    largest_bytes: usize,
}

impl<'a> Latest<'a> {
    pub(super) fn new(handle: &'a Handle<Kv>, namespace: &'a Namespace) -> Self {
        Self { handle, namespace, wave_keys: 1, largest_bytes: 1 }
    }

    /// Lists keys of the partition that starts at `start`. The page may include deleted keys, if a
    /// replica missed the delete.
    pub(super) async fn keys(&self, start: Key, from: u64, limit: u32) -> Result<Page, Failure> {
        match self.ask(Action::Keys { at: start.position(), from, limit }).await? {
            Reply::Keys(page) => Ok(page),
            _ => Err(Failure::BadCommand),
        }
    }

    /// Reads the values of the first few `keys` at once: at least one, unless there are no keys. A key has
    /// several values if they are siblings.
    ///
    /// A value's size is unknown until it arrives. So waves start with one key, and grow only while
    /// the values are small.
    pub(super) async fn wave(&mut self, keys: &[Bytes]) -> Result<Vec<Vec<Found>>, Failure> {
        let reads = keys.iter().take(self.wave_keys).map(|key| self.get(key.clone()));
        let values = try_join_all(reads).await?;
        let sizes = values.iter().flatten().map(|found| found.value.len());
        self.largest_bytes = sizes.fold(self.largest_bytes, usize::max);
        let fitting = (WAVE_BYTES / self.largest_bytes).clamp(1, WAVE_KEYS_MAX);
        self.wave_keys = fitting.min(2 * self.wave_keys);
        Ok(values)
    }

    /// Reads the values of one key.
    pub(super) async fn get(&self, key: Bytes) -> Result<Vec<Found>, Failure> {
        let action = match self.handle.current_app().namespaces().level(self.namespace) {
            Some(Level::Siblings(_)) => Action::Siblings { key, step: Step::Get.into() },
            Some(Level::Causal) | None => Action::Get { key },
        };
        match self.ask(action).await? {
            Reply::Value(found) => Ok(found.into_iter().collect()),
            Reply::Siblings(answer) => Ok(answer.values),
            _ => Err(Failure::BadCommand),
        }
    }

    async fn ask(&self, action: Action) -> Result<Reply, Failure> {
        let namespace = self.namespace.clone();
        let mut command = Command { namespace, quorum: Quorum::default(), action };
        let key = Kv::key(&command);
        let quorum = self.quorum(key)?;
        command.quorum.q = NonZeroU8::new(quorum);
        let reply = self.handle.ask(command).await?;
        // In a small cluster that grows, the key may have gained owners during the read.
        if self.quorum(key)? > quorum {
            return Err(Failure::WrongEpoch { may_have_happened: false });
        }
        Ok(reply)
    }

    fn quorum(&self, key: Key) -> Result<u8, Failure> {
        let settings = *self.handle.current_app().namespaces().settings(self.namespace);
        let view = self.handle.view();
        let ring = view.ring.as_ref().ok_or(Failure::NotReady)?;
        let owners = ring.owners(ring.partition(key), settings.n.get()).len();
        Ok(read_quorum(u8::try_from(owners).expect("there are at most n"), settings.w))
    }
}

/// The smallest majority of `owners` that overlaps every write quorum `w`.
fn read_quorum(owners: u8, w: Option<NonZeroU8>) -> u8 {
    let majority = Need::Majority.of(owners);
    w.map_or(majority, |w| majority.max(owners.saturating_sub(w.get()) + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_write_quorum_needs_a_large_read_quorum() {
        for (owners, w, r) in [(3, 0, 2), (3, 1, 3), (3, 2, 2), (3, 3, 2), (5, 2, 4), (1, 2, 1)] {
            assert_eq!(read_quorum(owners, NonZeroU8::new(w)), r, "{owners} owners, w = {w}");
        }
    }
}
