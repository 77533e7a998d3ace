//! Wakes the clients that wait for a collection to change, on whichever node they wait.
//!
//! A node with such clients casts its **interest** in the key to the key's owners. The owner that proposes the next
//! write of that key sees its head [announced](peer_ring_core::app::App::ANNOUNCED_VALUES), casts back, and forgets
//! the interest. Casts may be lost, so every key's waiters also try again once a second: that is the **poll**.
//!
//! Waiters that would take the same element share a **turn**. Only the first of them is woken, and it wakes the next
//! when it leaves. So the longest waiter of a node is served first, and one push costs a node one attempt.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::{Actor, Instant, Now, Outbox};
use peer_ring_core::id::{AppId, Seat};
use peer_ring_core::key::Key;
use peer_ring_core::peer::Entry;
use peer_ring_core::planted;
use peer_ring_core::service::{self, Cluster, In, Service};
use smallvec::SmallVec;
use xxhash_rust::xxh3::xxh3_64;

use crate::app::{Command, Kv, Reply, record_key};
use crate::long_key;
use crate::namespace::Namespace;

const POLL_EVERY: Duration = Duration::from_secs(1);
/// An interest that is not renewed ends after this time.
const INTEREST_FOR: Duration = Duration::from_secs(3);

/// The first byte of a cast. The hash of a record key follows, big-endian.
const INTEREST: u8 = 0;
const WRITTEN: u8 = 1;

/// The waiters of one node, and the interests of others. A key is known by the hash of its record key.
#[derive(Default)]
pub struct Waiters {
    cluster: Option<Cluster>,
    /// The turn and the keys of each waiter.
    waiters: BTreeMap<WaiterId, (u64, SmallVec<[u64; 4]>)>,
    waited: BTreeMap<u64, Waited>,
    /// The interested peers, and when one of them has last said so.
    interests: BTreeMap<u64, (SmallVec<[Seat; 4]>, Instant)>,
    last_id: u64,
    /// The next poll. There is none once a poll has found no waiter and no interest.
    poll_at: Option<Instant>,
    polled_at: Option<Instant>,
}

/// One client's wait for any of several keys. Later waiters have greater ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WaiterId(u64);

/// What a waiter tells its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Request {
    /// Its attempt has found nothing, and it waits to be woken.
    Block(WaiterId),
    /// Its wait has ended.
    Leave(WaiterId),
}

/// Tells a waiter that another attempt is worth making. If it is making one, this counts for the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Wakeup {
    /// The waiter.
    pub waiter: WaiterId,
    /// Whether it is woken only because time has passed.
    pub is_poll: bool,
}

type Out = service::Out<Command, Wakeup>;

/// A key with waiters.
struct Waited {
    position: Key,
    /// Whether the owners have this node's interest.
    is_armed: bool,
    /// By their turns.
    waiters: BTreeSet<(u64, WaiterId)>,
}

impl Waiters {
    /// Begins a wait. Call it before the first attempt, so that no write falls in between. A waiter without a `turn`
    /// takes nothing from the others.
    pub fn enter<'k>(
        &mut self,
        now: Now,
        namespace: &Namespace,
        keys: impl Iterator<Item = &'k Bytes>,
        turn: Option<&[u8]>,
    ) -> WaiterId {
        self.last_id += 1;
        let (id, turn) = (WaiterId(self.last_id), turn.map_or(self.last_id, xxh3_64));
        let add = |key: &Bytes| {
            let hash = hash_of(namespace, key);
            let new = || Waited {
                position: long_key::position(key),
                is_armed: false,
                waiters: BTreeSet::new(),
            };
            self.waited.entry(hash).or_insert_with(new).waiters.insert((turn, id));
            hash
        };
        let keys = keys.map(add).collect();
        self.waiters.insert(id, (turn, keys));
        self.poll_at.get_or_insert(now.tick + POLL_EVERY);
        id
    }

    /// How many wait now.
    #[must_use]
    pub fn count(&self) -> usize {
        self.waiters.len()
    }

    /// When the waiters were last woken because time had passed.
    #[must_use]
    pub fn polled_at(&self) -> Option<Instant> {
        self.polled_at
    }

    fn block(&mut self, id: WaiterId, out: &mut Outbox<Out>) {
        for hash in self.waiters.get(&id).into_iter().flat_map(|(_, keys)| keys) {
            if let Some(waited) = self.waited.get_mut(hash).filter(|it| !it.is_armed) {
                waited.arm(*hash, self.cluster.as_ref(), out);
                // The key may have been written since the attempt.
                waited.wake(false, out);
            }
        }
    }

    fn leave(&mut self, id: WaiterId, out: &mut Outbox<Out>) {
        let Some((turn, keys)) = self.waiters.remove(&id) else { return };
        for hash in &keys {
            let Some(waited) = self.waited.get_mut(hash) else { continue };
            waited.waiters.remove(&(turn, id));
            let next = waited.first_of(turn).filter(|next| *next > id);
            if let Some(waiter) = planted!("turn-is-not-passed-on", next, None) {
                out.push(Out::Event(Wakeup { waiter, is_poll: false }));
            }
            if waited.waiters.is_empty() {
                self.waited.remove(hash);
            }
        }
    }

    fn take_cast(&mut self, now: Instant, from: Seat, cast: &[u8], out: &mut Outbox<Out>) {
        let Some((kind, Ok(hash))) = cast.split_first().map(|(kind, hash)| (kind, hash.try_into()))
        else {
            return;
        };
        let hash = u64::from_be_bytes(hash);
        if *kind == INTEREST {
            let (seats, since) = self.interests.entry(hash).or_default();
            *since = now;
            if !seats.contains(&from) {
                seats.push(from);
            }
            self.poll_at.get_or_insert(now + POLL_EVERY);
        } else if let Some(waited) = self.waited.get_mut(&hash) {
            waited.is_armed = false;
            waited.wake(false, out);
        }
    }
}

impl Service for Waiters {
    const NAME: &'static str = "kv-waiters";
    type App = Kv;
    type Request = Request;
    type Event = Wakeup;

    fn take_announced(&mut self, records: &[Entry], out: &mut Outbox<Out>) -> bool {
        let before = out.len();
        for hash in records.iter().map(|it| xxh3_64(&it.key[size_of::<AppId>()..])) {
            self.waited.get(&hash).into_iter().for_each(|waited| waited.wake(false, out));
            let interest = self.interests.remove(&hash);
            if let Some((seats, _)) = planted!("write-is-not-cast", interest, None) {
                seats.into_iter().for_each(|seat| out.push(Out::Cast(seat, encode(WRITTEN, hash))));
            }
        }
        out.len() > before
    }

    fn is_listening(&self) -> bool {
        !self.waited.is_empty() || !self.interests.is_empty()
    }
}

impl Actor for Waiters {
    type In = In<Reply, Request>;
    type Out = Out;

    fn handle(&mut self, now: Now, input: Self::In, out: &mut Outbox<Out>) {
        match input {
            In::Cluster(cluster) => self.cluster = Some(cluster),
            In::Cast(from, cast) => self.take_cast(now.tick, from, &cast, out),
            In::Request(Request::Block(id)) => self.block(id, out),
            In::Request(Request::Leave(id)) => self.leave(id, out),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.poll_at
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        if self.poll_at.is_none_or(|at| now.tick < at) {
            return;
        }
        self.polled_at = Some(now.tick);
        self.interests.retain(|_, (_, since)| now.tick.since(*since) < INTEREST_FOR);
        for (hash, waited) in &mut self.waited {
            waited.arm(*hash, self.cluster.as_ref(), out);
            planted!("poll-wakes-nobody", waited.wake(true, out), {});
        }
        self.poll_at = self.is_listening().then(|| now.tick + POLL_EVERY);
    }
}

impl Waited {
    /// Tells the other owners of this node's interest.
    fn arm(&mut self, hash: u64, cluster: Option<&Cluster>, out: &mut Outbox<Out>) {
        self.is_armed = true;
        if let Some(Cluster { own, view, .. }) = cluster
            && let Some(ring) = &view.ring
        {
            let owners = ring.owners(ring.partition(self.position), ring.replicas());
            let others = owners.iter().filter(|seat| *seat != own);
            others.for_each(|seat| out.push(Out::Cast(*seat, encode(INTEREST, hash))));
        }
    }

    /// Wakes the first of each turn.
    fn wake(&self, is_poll: bool, out: &mut Outbox<Out>) {
        let mut from = Bound::Unbounded;
        while let Some(&(turn, waiter)) = self.waiters.range((from, Bound::Unbounded)).next() {
            out.push(Out::Event(Wakeup { waiter, is_poll }));
            from = Bound::Excluded((turn, WaiterId(u64::MAX)));
        }
    }

    fn first_of(&self, turn: u64) -> Option<WaiterId> {
        self.waiters.range((turn, WaiterId(0))..=(turn, WaiterId(u64::MAX))).next().map(|it| it.1)
    }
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

    fn cast(kind: u8) -> In<Reply, Request> {
        In::Cast(Seat(1), encode(kind, hash_of(&Namespace::default(), &"jobs".into())))
    }

    fn enter(all: &mut Waiters, turn: &[u8]) -> WaiterId {
        all.enter(Now::default(), &Namespace::default(), [Bytes::from("jobs")].iter(), Some(turn))
    }

    fn woken_by(all: &mut Waiters, input: In<Reply, Request>) -> BTreeSet<WaiterId> {
        let mut out = Outbox::new();
        all.handle(Now::default(), input, &mut out);
        out.iter()
            .filter_map(|it| if let Out::Event(it) = it { Some(it.waiter) } else { None })
            .collect()
    }

    #[test]
    fn casts_keep_their_service_and_their_bytes() {
        let hash = hash_of(&Namespace::default(), &Bytes::from("jobs"));
        let casts =
            [INTEREST, WRITTEN].map(|kind| peer_ring_testkit::golden::hex(&encode(kind, hash)));
        assert_eq!(Waiters::NAME, "kv-waiters");
        assert_eq!(casts, ["00d4e3862e99545d23", "01d4e3862e99545d23"]);
    }

    #[test]
    fn a_write_wakes_the_first_of_each_turn_and_that_wakes_the_next_when_it_leaves() {
        let mut all = Waiters::default();
        let [first, second, third, other] = [b"a", b"a", b"a", b"b"].map(|it| enter(&mut all, it));
        assert_eq!(woken_by(&mut all, cast(WRITTEN)), [first, other].into());
        assert_eq!(woken_by(&mut all, In::Request(Request::Leave(second))), [].into());
        assert_eq!(woken_by(&mut all, In::Request(Request::Leave(first))), [third].into());
    }

    #[test]
    fn nothing_is_due_without_waiters_once_the_interests_have_ended() {
        let (mut all, mut now) = (Waiters::default(), Now::default());
        assert_eq!(all.deadline(), None);
        woken_by(&mut all, cast(INTEREST));
        for _ in 0..3 {
            assert!(all.is_listening());
            now.tick = all.deadline().unwrap();
            all.wake(now, &mut Outbox::new());
        }
        assert_eq!((all.deadline(), all.is_listening()), (None, false));
    }
}
