//! Wakes the clients that wait for a collection to change, on whichever node they wait.
//!
//! A node with such clients casts its **interest** in the key to the key's owners. The owner that proposes the next
//! write of that key sees its head [announced](peer_ring_core::app::App::ANNOUNCED_VALUES), casts back, and forgets
//! the interest. Casts may be lost, so every key's waiters also try again once a second.
//!
//! Waiters that would take the same element share a **turn**. Only the first of them is woken, and it wakes the next
//! when it leaves. So the longest waiter of a node is served first, and one push costs a node one attempt.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use peer_ring::{Casts, Failure, Handle, Key, Seat};
use peer_ring_core::id::AppId;
use peer_ring_core::peer::Entry;
use smallvec::SmallVec;
use tokio::sync::Notify;
use xxhash_rust::xxh3::xxh3_64;

use crate::app::{Kv, record_key};
use crate::long_key;
use crate::namespace::Namespace;

const SERVICE: &str = "kv-waiters";
const POLL_EVERY: Duration = Duration::from_secs(1);
/// An interest that is not renewed ends after this time.
const INTEREST_FOR: Duration = Duration::from_secs(3);

/// The first byte of a cast. The hash of a record key follows, big-endian.
const INTEREST: u8 = 0;
const WRITTEN: u8 = 1;

/// The waiters of one node, and the interests of others.
#[derive(Default)]
pub(crate) struct Waiters {
    casts: OnceLock<Option<Casts>>,
    /// Whether there may be any, so that an announcement needs the lock.
    is_used: AtomicBool,
    state: Mutex<State>,
}

/// Both maps are by the hash of a record key.
#[derive(Default)]
struct State {
    waited: HashMap<u64, Waited>,
    interests: HashMap<u64, (SmallVec<[Seat; 4]>, Instant)>,
    last_number: u64,
    count: usize,
    polled_at: Option<Instant>,
}

/// A key with waiters.
struct Waited {
    position: Key,
    /// Whether the owners have this node's interest.
    is_armed: bool,
    /// By turn and number.
    waiters: BTreeMap<(u64, u64), Arc<Notify>>,
}

/// One client's wait for any of several keys.
pub(crate) struct Waiter {
    all: Arc<Waiters>,
    keys: SmallVec<[u64; 4]>,
    place: (u64, u64),
    notify: Arc<Notify>,
}

impl Waiters {
    /// Those of a node. The first call starts them.
    pub fn of(handle: &Handle<Kv>) -> Arc<Self> {
        handle.service(|| {
            let all = Arc::new(Self::default());
            let (of_casts, of_writes) = (Arc::downgrade(&all), Arc::downgrade(&all));
            let hear = move |from, cast: Bytes| {
                of_casts.upgrade().iter().for_each(|all| all.hear(from, &cast))
            };
            all.casts.get_or_init(|| handle.casts(SERVICE, hear));
            handle.on_announced(move |records| {
                of_writes.upgrade().iter().for_each(|all| all.see(records))
            });
            let (polled, node) = (Arc::clone(&all), handle.clone());
            handle.spawn(move || async move {
                loop {
                    tokio::time::sleep(POLL_EVERY).await;
                    polled.poll(&node);
                }
            });
            all
        })
    }

    /// Begins a wait. Call it before the first attempt, so that no write falls in between. A waiter without a `turn`
    /// takes nothing from the others.
    pub fn enter<'k>(
        self: &Arc<Self>,
        namespace: &Namespace,
        keys: impl Iterator<Item = &'k Bytes>,
        turn: Option<&[u8]>,
    ) -> Waiter {
        let (mut state, notify) = (self.lock(), Arc::new(Notify::new()));
        (state.last_number, state.count) = (state.last_number + 1, state.count + 1);
        let place = (turn.map_or(state.last_number, xxh3_64), state.last_number);
        let add = |key: &Bytes| {
            let hash = hash_of(namespace, key);
            let new = || Waited {
                position: long_key::position(key),
                is_armed: false,
                waiters: BTreeMap::new(),
            };
            state.waited.entry(hash).or_insert_with(new).waiters.insert(place, Arc::clone(&notify));
            hash
        };
        let keys = keys.map(add).collect();
        self.is_used.store(true, Ordering::Release);
        Waiter { all: Arc::clone(self), keys, place, notify }
    }

    /// How many wait now.
    pub fn count(&self) -> usize {
        self.lock().count
    }

    fn hear(&self, from: Seat, cast: &[u8]) {
        let Some((kind, Ok(hash))) = cast.split_first().map(|(kind, hash)| (kind, hash.try_into()))
        else {
            return;
        };
        let (hash, mut state) = (u64::from_be_bytes(hash), self.lock());
        if *kind == INTEREST {
            let (seats, since) =
                state.interests.entry(hash).or_insert_with(|| (SmallVec::new(), Instant::now()));
            *since = Instant::now();
            if !seats.contains(&from) {
                seats.push(from);
            }
            self.is_used.store(true, Ordering::Release);
        } else if let Some(waited) = state.waited.get_mut(&hash) {
            waited.is_armed = false;
            waited.wake();
        }
    }

    fn see(&self, records: &[Entry]) {
        if !self.is_used.load(Ordering::Acquire) {
            return;
        }
        let mut state = self.lock();
        for hash in records.iter().map(|it| xxh3_64(&it.key[size_of::<AppId>()..])) {
            state.waited.get(&hash).into_iter().for_each(Waited::wake);
            let seats = state.interests.remove(&hash).map(|(seats, _)| seats);
            seats.into_iter().flatten().for_each(|seat| self.cast(seat, WRITTEN, hash));
        }
    }

    fn poll(&self, handle: &Handle<Kv>) {
        let mut state = self.lock();
        state.polled_at = Some(Instant::now());
        state.interests.retain(|_, (_, since)| since.elapsed() < INTEREST_FOR);
        for (hash, waited) in &mut state.waited {
            self.arm(handle, *hash, waited);
            waited.wake();
        }
        self.is_used
            .store(!state.interests.is_empty() || !state.waited.is_empty(), Ordering::Release);
    }

    /// Tells the other owners of this node's interest.
    fn arm(&self, handle: &Handle<Kv>, hash: u64, waited: &mut Waited) {
        waited.is_armed = true;
        if let Some(ring) = &handle.view().ring {
            let owners = ring.owners(ring.partition(waited.position), ring.replicas());
            let others = owners.iter().filter(|seat| **seat != handle.name().seat());
            others.for_each(|seat| self.cast(*seat, INTEREST, hash));
        }
    }

    fn cast(&self, to: Seat, kind: u8, hash: u64) {
        if let Some(Some(casts)) = self.casts.get() {
            casts.send(to, encode(kind, hash));
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Waited {
    /// Wakes the first of each turn.
    fn wake(&self) {
        let mut from = Bound::Unbounded;
        while let Some(((turn, _), notify)) = self.waiters.range((from, Bound::Unbounded)).next() {
            notify.notify_one();
            from = Bound::Excluded((*turn, u64::MAX));
        }
    }

    fn first_of(&self, turn: u64) -> Option<(u64, &Notify)> {
        self.waiters
            .range((turn, 0)..=(turn, u64::MAX))
            .next()
            .map(|((_, number), notify)| (*number, &**notify))
    }
}

impl Waiter {
    /// Whether the waiters have been woken since `then` only because time has passed.
    pub fn was_polled_since(&self, then: Instant) -> bool {
        self.all.lock().polled_at > Some(then)
    }

    /// After an attempt that has found nothing, waits until another is worth making. Cancel-safe.
    pub async fn woken(&self, handle: &Handle<Kv>) {
        {
            let mut state = self.all.lock();
            for hash in &self.keys {
                if let Some(waited) = state.waited.get_mut(hash).filter(|it| !it.is_armed) {
                    self.all.arm(handle, *hash, waited);
                    // The key may have been written since the attempt.
                    waited.wake();
                }
            }
        }
        self.notify.notified().await;
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let ((turn, number), mut state) = (self.place, self.all.lock());
        state.count -= 1;
        for hash in &self.keys {
            let Some(waited) = state.waited.get_mut(hash) else { continue };
            waited.waiters.remove(&self.place);
            if let Some((_, next)) = waited.first_of(turn).filter(|(next, _)| *next > number) {
                next.notify_one();
            }
            if waited.waiters.is_empty() {
                state.waited.remove(hash);
            }
        }
    }
}

/// Whether a failure may pass by itself, so that it is worth waiting on.
pub(crate) fn may_pass(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::QuorumNotMet { .. }
            | Failure::TimedOut { .. }
            | Failure::Overloaded
            | Failure::PrimaryDown { .. }
            | Failure::OwnersDown { .. }
            | Failure::NotReady
            | Failure::PrimaryBlank { .. }
            | Failure::WrongEpoch { .. }
    )
}

fn hash_of(namespace: &Namespace, key: &Bytes) -> u64 {
    xxh3_64(&record_key(namespace, &long_key::stored_key(key)))
}

fn encode(kind: u8, hash: u64) -> Bytes {
    [&[kind][..], &hash.to_be_bytes()].concat().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn casts_keep_their_service_and_their_bytes() {
        let hash = hash_of(&Namespace::default(), &Bytes::from("jobs"));
        let casts =
            [INTEREST, WRITTEN].map(|kind| peer_ring_testkit::golden::hex(&encode(kind, hash)));
        assert_eq!(SERVICE, "kv-waiters");
        assert_eq!(casts, ["00d4e3862e99545d23", "01d4e3862e99545d23"]);
    }
}
