//! A shard with a cache, on a node that is a cluster by itself or has a peer that never answers.

mod stalls;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;

use super::*;
use crate::actor::{Actor, Now, Outbox};
use crate::app::{App, decode};
use crate::coordinator::Ask;
use crate::id::{CallerId, PartitionId, Seat};
use crate::peer::Entry;
use crate::record::Record;
use crate::ring::{Member, Ring};
use crate::sample::Notes;
use crate::storage::{Change, Durability, Load, Loaded};
use crate::table::page_size::PAGE_RECORDS_MAX;
use crate::view::{Health, PeerHealth, PeerState, View};

type Reply = Result<Option<u64>, Failure>;

struct World {
    shard: Shard,
    now: Now,
    disk: BTreeMap<Bytes, Record>,
    is_disk_full: bool,
    /// Completed loads not yet delivered to the shard.
    loads: VecDeque<Loaded>,
    loaded: usize,
    callers: u64,
    replies: Vec<Reply>,
    /// The responses to peers, by the numbers of their requests.
    responses: BTreeMap<u64, Response>,
    /// The requests to peers.
    requests: Vec<(RequestId, Request)>,
}

impl World {
    fn with_cache(bytes_max: u64) -> Self {
        Self::with_partitions(1, bytes_max)
    }

    fn with_partitions(count: u32, bytes_max: u64) -> Self {
        Self::with_ring(sample::ring_of(count, &["a"]), bytes_max)
    }

    fn with_ring(ring: Arc<Ring>, bytes_max: u64) -> Self {
        let shard = Shard::new(ShardSettings {
            partitions: ring.partitions(),
            node: NodeId::default(),
            durability: Some(Durability::Written),
            cache_bytes_max: Some(bytes_max),
            ..shard_settings()
        });
        let (now, disk, is_disk_full, loads, loaded, callers, replies, responses, requests) =
            Default::default();
        let mut world = Self {
            shard,
            now,
            disk,
            is_disk_full,
            loads,
            loaded,
            callers,
            replies,
            responses,
            requests,
        };
        let alive =
            |it: &Member| PeerHealth { seat: it.seat(), state: PeerState::Alive, id: Some(it.id) };
        let health = Arc::new(Health::new(ring.members().iter().map(alive).collect()));
        world.tell(ShardIn::View(View { ring: Some(ring), health }));
        world
    }

    /// A shard in which `k` is 5 and no value stays in memory.
    fn cold() -> Self {
        let mut world = Self::with_cache(0);
        world.run(&set("k", 5)).unwrap();
        world
    }

    fn tell(&mut self, input: ShardIn) {
        let mut out = Outbox::new();
        self.shard.handle(self.now, input, &mut out);
        self.perform(out);
    }

    fn pass(&mut self, span: Duration) {
        let mut out = Outbox::new();
        self.now.tick = self.now.tick + span;
        self.shard.wake(self.now, &mut out);
        self.perform(out);
    }

    fn perform(&mut self, mut out: Outbox<ShardOut>) {
        let mut persisted = None;
        for order in out.drain() {
            match order {
                ShardOut::Persist(order) => {
                    persisted = Some(order.number);
                    for change in order.changes {
                        if let Change::Record { key, record, .. } = change {
                            self.disk.insert(key, record);
                        }
                    }
                }
                ShardOut::Announce { .. } => unreachable!("its app announces nothing"),
                ShardOut::Parcel { .. } => unreachable!("it is the only shard"),
                ShardOut::Load(Load { number, keys, .. }) => {
                    let read = |key| Some(Entry { record: self.disk.get(&key)?.clone(), key });
                    let records = keys.into_iter().filter_map(read).collect();
                    self.loads.push_back(Loaded { number, records });
                }
                ShardOut::Reply { result, .. } => {
                    self.replies.push(result.map(|it| decode(&it).unwrap()))
                }
                ShardOut::Send {
                    message: Message { body: Body::Response { id, response }, .. },
                    ..
                } => {
                    let number = (0..).find(|it| page_id(*it) == id.in_background()).unwrap();
                    assert_eq!(self.responses.insert(number, response), None);
                }
                ShardOut::Send {
                    message: Message { body: Body::Request { id, request }, .. },
                    ..
                }
                | ShardOut::SendSoon {
                    message: Message { body: Body::Request { id, request }, .. },
                    ..
                } => {
                    self.requests.push((id, request));
                }
                ShardOut::Report(_) => {}
                ShardOut::Send { .. }
                | ShardOut::SendSoon { .. }
                | ShardOut::AppPanicked(_)
                | ShardOut::TickFailed { .. }
                | ShardOut::RolledBack(_)
                | ShardOut::Lost(..) => {
                    panic!("{order:?}")
                }
            }
        }
        if let Some(number) = persisted.filter(|_| !self.is_disk_full) {
            self.tell(ShardIn::Persisted(number));
        }
    }

    fn ask(&mut self, note: &Note) {
        self.callers += 1;
        let (caller, ask) = (CallerId(self.callers), sample::ask(Notes.plan(note), note));
        self.tell(ShardIn::Ask { caller, ask });
    }

    fn load_all(&mut self) {
        while let Some(loaded) = self.loads.pop_front() {
            self.loaded += 1;
            assert!(self.loaded < 1_000, "it never ends");
            self.tell(ShardIn::Loaded(loaded));
        }
    }

    fn run(&mut self, note: &Note) -> Reply {
        self.ask(note);
        self.load_all();
        self.replies.pop().unwrap()
    }

    /// A shard with more records than a page holds, and no value in memory.
    fn with_full_page() -> Self {
        let mut world = Self::cold();
        (0..PAGE_RECORDS_MAX).for_each(|at| world.ask(&set(&at.to_string(), 1)));
        world.replies.clear();
        world
    }

    fn ask_page(&mut self, peer: u64, number: u64, page: Request) {
        self.tell(ShardIn::Peer { from: Seat(peer), message: request(page_id(number), page) });
    }

    fn load_one(&mut self) {
        let loaded = self.loads.pop_front().unwrap();
        self.tell(ShardIn::Loaded(loaded));
    }

    /// The numbers of the requests that have got records.
    fn answered(&self) -> Vec<u64> {
        let has_records =
            |it: &Response| matches!(it, Response::Copied { .. } | Response::Fetched { .. });
        self.responses.iter().filter(|(_, it)| has_records(it)).map(|(number, _)| *number).collect()
    }
}

fn page_id(number: u64) -> RequestId {
    RequestId::new(ActorId::Shard(0), number).in_background()
}

#[test]
fn a_command_gets_all_its_values_though_the_cache_holds_none() {
    let mut world = World::cold();
    world.run(&set("l", 6)).unwrap();
    assert_eq!(world.run(&Note::Both("k".into(), "l".into())), Ok(Some(11)));
    assert_eq!((world.loaded, world.shard.stats().cached_bytes), (2, 0));
}

#[test]
fn writes_and_deletes_load_nothing() {
    let mut world = World::cold();
    world.run(&set("k", 6)).unwrap();
    assert_eq!((world.run(&Note::Drop("k".into())), world.loaded), (Ok(Some(0)), 0));
}

#[test]
fn commands_that_wait_for_one_value_run_once_each() {
    let mut world = World::cold();
    (0..3).for_each(|_| world.ask(&Note::Add("k".into(), 1)));
    world.load_all();
    assert_eq!(world.replies, [Ok(Some(6)), Ok(Some(7)), Ok(Some(8))]);
}

#[test]
fn a_command_whose_time_is_over_does_not_run_when_its_value_comes() {
    let mut world = World::cold();
    world.ask(&Note::Add("k".into(), 1));
    world.now.tick = world.now.tick + Duration::from_secs(1);
    assert_eq!(world.run(&get("k")), Ok(Some(5)));
}

#[test]
fn a_value_that_the_disk_has_lost_is_an_error_until_it_is_written_again() {
    let older = sample::entry("k", 4, 0);
    for left in [None, Some((older.key, older.record))] {
        let mut world = World::cold();
        world.disk = left.into_iter().collect();
        assert_eq!(world.run(&get("k")), Err(Failure::Overloaded));
        assert_eq!(world.run(&Note::Add("k".into(), 1)), Err(Failure::Overloaded));
        world.run(&set("k", 6)).unwrap();
        assert_eq!(world.run(&get("k")), Ok(Some(6)));
    }
}

#[test]
fn a_scan_reads_further_ahead_each_time() {
    let mut world = World::with_cache(0);
    (0..1_000).for_each(|at| world.ask(&set(&at.to_string(), at)));
    assert_eq!((world.run(&Note::Sum("k".into())), world.loaded), (Ok(Some(499_500)), 6));
}

#[test]
fn a_value_that_is_read_often_stays_in_memory() {
    let mut world = World::with_cache(100);
    world.run(&set("hot", 5)).unwrap();
    for at in 0..1_000 {
        world.run(&set(&at.to_string(), 1)).unwrap();
        assert_eq!(world.run(&get("hot")), Ok(Some(5)));
        assert!(world.shard.stats().cached_bytes <= 100);
    }
    assert_eq!(world.loaded, 0);
}

#[test]
fn the_bound_holds_while_records_are_read_at_the_start() {
    let mut shard = World::with_cache(100).shard;
    for at in 0..1_000 {
        let Entry { key, record } = sample::entry(&at.to_string(), 1, 1);
        shard.load(PartitionId(0), &key, record.view());
        assert!(shard.stats().cached_bytes <= 100);
    }
}

#[test]
fn writes_do_not_pile_up_before_a_disk_that_takes_nothing() {
    let mut world = World::cold();
    world.is_disk_full = true;
    world.ask(&set("l", 1));
    world.now.tick = world.now.tick + Duration::from_secs(1);
    world.ask(&set("m", 1));
    assert_eq!(world.shard.stats().records, 2);
    world.tell(ShardIn::Persisted(u64::MAX));
    assert_eq!(world.run(&set("m", 1)), Ok(Some(1)));
}

#[test]
fn a_disk_that_has_done_its_last_order_is_not_behind_after_a_pause() {
    let mut world = World::cold();
    world.now.tick = world.now.tick + Duration::from_secs(1);
    assert_eq!(world.run(&set("l", 1)), Ok(Some(1)));
}

#[test]
fn few_pages_are_read_at_once_and_a_command_waits_for_no_more() {
    let mut world = World::with_full_page();
    (0..20).for_each(|peer| world.ask_page(peer, peer, copy(0)));
    assert_eq!(world.loads.len(), 4);
    world.ask(&get("k"));
    let is_background = |it: &Loaded| {
        Load { number: it.number, partition: PartitionId(0), keys: Vec::new() }.is_background()
    };
    assert!(world.loads.iter().map(is_background).eq([true, true, true, true, false]));
    (0..5).for_each(|_| world.load_one());
    assert_eq!(world.replies, [Ok(Some(5))]);
    world.load_all();
    assert_eq!((world.answered().len(), world.shard.stats().cached_bytes), (20, 0));
}

#[test]
fn a_page_that_is_asked_for_again_keeps_its_place_and_is_read_once() {
    let keys: Vec<_> =
        (0..PAGE_RECORDS_MAX).map(|at| sample::entry(&at.to_string(), 1, 1).key).collect();
    for page in [copy(0), Request::Fetch { partition: PartitionId(0), keys }] {
        let mut world = World::with_full_page();
        for round in [0, 10, 20, 20] {
            (0..6).rev().for_each(|peer| world.ask_page(peer, round + peer, page.clone()));
        }
        world.load_one();
        assert!(world.answered().contains(&25));
        world.load_all();
        assert_eq!(world.answered(), [20, 21, 22, 23, 24, 25]);
        assert!(world.loaded < 6, "{}", world.loaded);
        assert_eq!(world.responses[&10], Response::Refused(Refusal::Overloaded));
    }
}

#[test]
fn a_page_ends_although_a_key_enters_it_during_each_load() {
    let mut world = World::cold();
    world.ask_page(1, 1, copy(0));
    for key in ["l", "m"] {
        world.ask(&set(key, 1));
        world.load_one();
    }
    let Response::Copied { records, upto: None, .. } = &world.responses[&1] else { panic!() };
    assert_eq!((records.len(), world.shard.stats().cached_bytes), (3, 0));
}

/// A shard whose only page is being loaded for the second time.
fn with_page_loaded_again() -> World {
    let mut world = World::cold();
    world.ask_page(1, 1, copy(0));
    world.ask(&set("l", 1));
    world.load_one();
    world
}

#[test]
fn a_hot_key_takes_only_one_of_its_pins() {
    let mut world = with_page_loaded_again();
    (0..5 * PAGE_RECORDS_MAX).for_each(|_| world.ask(&set("l", 2)));
    world.ask(&set("a", 1));
    world.load_one();
    assert_eq!(world.answered(), [1]);
}

#[test]
fn a_page_keeps_only_so_many_written_values_and_then_begins_anew() {
    let mut world = with_page_loaded_again();
    let mut write = |lengths: std::ops::Range<usize>| {
        lengths.rev().for_each(|length| world.ask(&set(&"a".repeat(length), 1)));
        world.shard.stats().cached_bytes
    };
    assert_eq!(write(32_000..32_040), write(31_000..31_040));
    world.load_one();
    assert_eq!(world.responses[&1], Response::Refused(Refusal::Overloaded));
    assert_eq!(world.shard.stats().cached_bytes, 0);
    world.ask_page(1, 2, copy(0));
    world.load_all();
    assert_eq!(world.answered(), [2]);
}

fn fetch(keys: &[&str]) -> Request {
    let keys = keys.iter().map(|key| sample::entry(key, 1, 1).key).collect();
    Request::Fetch { partition: PartitionId(0), keys }
}

#[test]
fn the_transfers_of_one_peer_leave_each_other_alone() {
    let mut world = World::with_partitions(2, 0);
    let keys: Vec<_> = (0..30).map(|at| at.to_string()).collect();
    let write =
        |world: &mut World, keys: &[String]| keys.iter().for_each(|it| world.ask(&set(it, 1)));
    write(&mut world, &keys[..10]);
    let pull = fetch(&keys.iter().map(String::as_str).collect::<Vec<_>>());
    (1..).zip([copy(0), copy(1), pull]).for_each(|(number, page)| world.ask_page(1, number, page));
    write(&mut world, &keys[10..20]);
    world.load_one();
    write(&mut world, &keys[20..]);
    world.load_all();
    assert_eq!((world.answered(), world.shard.stats().cached_bytes), (vec![1, 2, 3], 0));
}

#[test]
fn the_fetches_of_read_repairs_are_no_pages() {
    let mut world = World::cold();
    for number in [1, 2] {
        let message = request(RequestId::new(ActorId::Shard(0), number), fetch(&["k"]));
        world.tell(ShardIn::Peer { from: Seat(1), message });
    }
    world.load_all();
    assert_eq!(world.answered(), [1, 2]);
}

#[test]
fn few_pages_of_large_records_are_read_at_once() {
    let mut world = World::with_cache(0);
    (0..9).for_each(|at| world.ask(&set(&"k".repeat(32_000 + at), 1)));
    (0..20).for_each(|peer| world.ask_page(peer, peer, copy(0)));
    assert_eq!(world.loads.len(), 4);
}

#[test]
fn a_page_keeps_no_written_values_during_its_first_load() {
    let mut world = World::cold();
    world.ask_page(1, 1, copy(0));
    world.ask(&set("l", 1));
    assert_eq!(world.shard.stats().cached_bytes, 0);
}

#[test]
fn a_page_that_has_grown_does_not_queue_again() {
    let mut world = World::with_full_page();
    world.ask_page(9, 9, fetch(&["k", "l"]));
    (0..4).for_each(|peer| world.ask_page(peer, peer, copy(0)));
    world.ask(&set("l", 1));
    world.load_one();
    assert_eq!(world.loads.len(), 5);
}
