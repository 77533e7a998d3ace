//! A cluster of shards whose messages a test delivers by hand.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Actor, Now, Outbox, Wall};
use crate::app::{Apps, Plan, decode};
use crate::coordinator;
use crate::failure::Failure;
use crate::handoff::transfer;
use crate::id::{ActorId, CallerId, NodeId, PartitionId, Seat};
use crate::options::Options;
use crate::peer::{Body, Message};
use crate::reconfiguration::node_status::Report;
use crate::replica::Loss;
use crate::ring::Ring;
use crate::sample::{self, Note, seat};
use crate::view::{Health, PeerHealth, PeerState, View};
use crate::wiring::{Shard, ShardIn, ShardOut, ShardSettings, actor_of, shard_of};

/// A packet limit that no test should reach.
const LETTERS_MAX: usize = 100_000;

/// Nodes on a network that delivers messages only when the test asks.
pub struct Cluster {
    pub ring: Arc<Ring>,
    pub now: Now,
    /// The packets in flight, oldest first.
    pub wire: VecDeque<Packet>,
    /// The bounds of transfers at nodes that are started from now on.
    pub transfers: transfer::Settings,
    /// The options in the views from now on.
    pub options: Options,
    /// The shards' reports, each with its node's seat.
    pub reports: Vec<(Seat, Report)>,
    /// The identity of each node.
    pub ids: BTreeMap<String, NodeId>,
    /// How many acknowledgements of the last command were hints.
    pub hints: u8,
    apps: Apps,
    nodes: BTreeMap<Seat, Node>,
    down: BTreeSet<Seat>,
    replies: BTreeMap<CallerId, Vec<Result<Bytes, Failure>>>,
    callers: u64,
    starts: u64,
}

/// A message in flight.
#[derive(Clone, Debug)]
pub struct Packet {
    pub from: Seat,
    pub to: Seat,
    pub message: Message,
}

struct Node {
    shards: Vec<Shard>,
    /// How far its wall clock is ahead.
    ahead: Duration,
}

impl Cluster {
    /// Empty nodes that know each other, with one shard and one partition.
    pub fn new(members: &[&str]) -> Self {
        Self::with_shards(1, 1, members)
    }

    pub fn with_shards(partitions: u32, shards: u8, members: &[&str]) -> Self {
        // The exchange would hide the mistakes of other repairs.
        let transfers = transfer::Settings { exchange_every: Duration::ZERO, ..Default::default() };
        Self::with_transfers(partitions, shards, members, transfers)
    }

    pub fn with_transfers(
        partitions: u32,
        shards: u8,
        members: &[&str],
        transfers: transfer::Settings,
    ) -> Self {
        Self::with_apps(partitions, shards, members, transfers, sample::apps())
    }

    pub fn with_apps(
        partitions: u32,
        shards: u8,
        members: &[&str],
        transfers: transfer::Settings,
        apps: Apps,
    ) -> Self {
        let ids = members.iter().zip(1..).map(|(member, id)| sample::member(member, id));
        let mut cluster = Self {
            ring: sample::ring_from(partitions, 3, ids.collect()),
            transfers,
            options: Options::default(),
            reports: Vec::new(),
            now: Now { wall: Wall(1_000_000), ..Now::default() },
            wire: VecDeque::new(),
            ids: BTreeMap::new(),
            hints: 0,
            apps,
            nodes: BTreeMap::new(),
            down: BTreeSet::new(),
            replies: BTreeMap::new(),
            callers: 0,
            starts: 0,
        };
        for member in members {
            cluster.start(member, shards);
        }
        cluster.settle();
        cluster
    }

    /// Starts an empty node, which replaces the previous node of that name in the ring.
    pub fn start(&mut self, member: &str, shards: u8) {
        let id = self.start_unnamed(member, shards);
        let seat = seat(member);
        let known = self.ring.member(seat);
        if known.is_some_and(|member| member.id != id) {
            self.decide(self.ring.replace(Wall::default(), &[sample::member(member, id.0)]));
        } else {
            self.push_view(seat);
        }
    }

    /// Starts an empty node that is in no ring and receives none.
    pub fn start_unnamed(&mut self, member: &str, shards: u8) -> NodeId {
        self.starts += 1;
        let seat = seat(member);
        let shard = |index| {
            Shard::new(ShardSettings {
                seat,
                node: NodeId(self.starts),
                run: NodeId(self.starts),
                index,
                shards,
                partitions: self.ring.partitions(),
                coordinator: coordinator::Settings::default(),
                durability: None,
                cache_bytes_max: None,
                transfers: self.transfers.clone(),
                apps: self.apps.clone(),
            })
        };
        let shards: Vec<_> = (0..shards).map(shard).collect();
        self.nodes.insert(seat, Node { shards, ahead: Duration::ZERO });
        self.down.remove(&seat);
        self.ids.insert(member.into(), NodeId(self.starts));
        NodeId(self.starts)
    }

    /// Undoes [`Cluster::stop`], and sends the node the current ring.
    pub fn come_back(&mut self, member: &str) {
        self.come_back_unaware(member);
        self.tell_ring(member);
    }

    /// Undoes [`Cluster::stop`]. The node keeps its old ring.
    pub fn come_back_unaware(&mut self, member: &str) {
        self.down.remove(&seat(member));
    }

    /// Makes `ring` the next ring, and sends it to all reachable nodes immediately.
    pub fn decide(&mut self, ring: Ring) {
        self.ring = Arc::new(ring);
        let seats = self.nodes.keys().copied().filter(|seat| !self.down.contains(seat));
        seats.collect::<Vec<_>>().into_iter().for_each(|seat| self.push_view(seat));
    }

    /// Sends a node the ring, with all members alive.
    pub fn tell_ring(&mut self, member: &str) {
        self.push_view(seat(member));
    }

    /// Sends the node on `seat` the ring, with all members alive.
    pub fn push_view(&mut self, seat: Seat) {
        let line = |member: &crate::ring::Member| PeerHealth {
            seat: member.name.seat(),
            state: PeerState::Alive,
            id: Some(member.id),
        };
        let health = Health::new(self.ring.members().iter().map(line).collect());
        let health = Arc::new(health.with_options(self.options.clone()));
        let view = View { ring: Some(Arc::clone(&self.ring)), health };
        for index in 0..self.nodes[&seat].shards.len() {
            self.tell(seat, index, ShardIn::View(view.clone()));
        }
    }

    /// Disconnects a node. It sends nothing, and senders are notified that it is unreachable.
    pub fn stop(&mut self, member: &str) {
        self.down.insert(seat(member));
    }

    /// Puts the wall clock of a node ahead of the others'.
    pub fn set_ahead(&mut self, member: &str, ahead: Duration) {
        self.nodes.get_mut(&seat(member)).unwrap().ahead = ahead;
    }

    /// The name of an owner of the only partition, the primary first.
    pub fn owner(&self, index: usize) -> String {
        let seat = self.ring.owners(PartitionId(0), 3)[index];
        self.ring.member(seat).unwrap().name.to_string()
    }

    pub fn shard(&self, member: &str) -> &Shard {
        &self.shards(member)[0]
    }

    pub fn shards(&self, member: &str) -> &[Shard] {
        &self.nodes[&seat(member)].shards
    }

    /// Submits a command without delivering any messages.
    pub fn ask(&mut self, member: &str, plan: Plan, note: &Note) -> CallerId {
        self.callers += 1;
        let caller = CallerId(self.callers);
        let ask = sample::ask(plan, note);
        let partition = self.ring.partition(ask.key);
        let shards = u8::try_from(self.nodes[&seat(member)].shards.len()).unwrap();
        let index = usize::from(shard_of(partition, shards));
        self.tell(seat(member), index, ShardIn::Ask { caller, ask });
        caller
    }

    /// Cancels the command of `caller`.
    pub fn abandon(&mut self, member: &str, caller: CallerId) {
        self.tell(seat(member), 0, ShardIn::Abandon(caller));
    }

    /// Submits a command, delivers all resulting messages, and returns the reply.
    pub fn run(&mut self, member: &str, plan: Plan, note: &Note) -> Result<Option<u64>, Failure> {
        let caller = self.ask(member, plan, note);
        self.settle();
        self.reply(caller).expect("answered")
    }

    /// The reply to `caller`. There must be at most one.
    pub fn reply(&self, caller: CallerId) -> Option<Result<Option<u64>, Failure>> {
        let replies = self.replies.get(&caller)?;
        assert_eq!(replies.len(), 1, "one answer");
        Some(replies[0].clone().map(|reply| decode(&reply).unwrap()))
    }

    /// Delivers packets until none remain. The exchange must terminate.
    pub fn settle(&mut self) {
        for _ in 0..LETTERS_MAX {
            match self.wire.pop_front() {
                Some(packet) => self.deliver(packet),
                None => return,
            }
        }
        panic!("nodes talk without end");
    }

    /// Delivers the packets that match `is_chosen`, including new ones. The rest stay queued.
    pub fn settle_where(&mut self, is_chosen: impl Fn(&Packet) -> bool) {
        while let Some(at) = self.wire.iter().position(&is_chosen) {
            let packet = self.wire.remove(at).unwrap();
            self.deliver(packet);
        }
    }

    pub fn deliver(&mut self, packet: Packet) {
        let Packet { from, to, message } = packet;
        if self.down.contains(&from) {
            return;
        }
        if self.down.contains(&to) {
            if let Body::Request { id, .. } = message.body
                && let ActorId::Shard(index) = id.actor()
            {
                let undelivered = ShardIn::Undelivered { to, id, may_have_arrived: false };
                self.tell(from, usize::from(index), undelivered);
            }
            return;
        }
        self.tell_peer(Packet { from, to, message });
    }

    /// Delivers a packet unconditionally.
    pub fn tell_peer(&mut self, Packet { from, to, message }: Packet) {
        let shards = u8::try_from(self.nodes[&to].shards.len()).unwrap();
        if let ActorId::Shard(index) = actor_of(&message, self.ring.partitions(), shards) {
            self.tell(to, usize::from(index), ShardIn::Peer { from, message });
        }
    }

    /// Advances time, and wakes the actors that are due.
    pub fn pass(&mut self, span: Duration) {
        self.now.tick = self.now.tick + span;
        self.now.wall = self.now.wall.after(span);
        let seats: Vec<_> = self.nodes.keys().copied().collect();
        for seat in seats {
            for index in 0..self.nodes[&seat].shards.len() {
                let (now, mut out) = (self.now_at(seat), Outbox::new());
                let shard = &mut self.nodes.get_mut(&seat).unwrap().shards[index];
                if shard.deadline().is_some_and(|at| at <= now.tick) {
                    shard.wake(now, &mut out);
                }
                self.perform(seat, out);
            }
        }
    }

    /// Lets `seconds` pass, and delivers all messages every tenth of a second.
    pub fn wait(&mut self, seconds: u32) {
        for _ in 0..seconds * 10 {
            self.pass(Duration::from_millis(100));
            self.settle();
        }
    }

    fn now_at(&self, seat: Seat) -> Now {
        Now { wall: self.now.wall.after(self.nodes[&seat].ahead), ..self.now }
    }

    pub fn tell(&mut self, seat: Seat, index: usize, input: ShardIn) {
        self.call(seat, index, |shard, now, out| shard.handle(now, input, out));
    }

    /// Calls a shard, and performs its outputs.
    pub fn call(
        &mut self,
        seat: Seat,
        index: usize,
        call: impl FnOnce(&mut Shard, Now, &mut Outbox<ShardOut>),
    ) {
        let (now, mut out) = (self.now_at(seat), Outbox::new());
        call(&mut self.nodes.get_mut(&seat).unwrap().shards[index], now, &mut out);
        self.perform(seat, out);
    }

    fn perform(&mut self, from: Seat, mut out: Outbox<ShardOut>) {
        for order in out.drain() {
            match order {
                ShardOut::Send { to, message } | ShardOut::SendSoon { to, message } => {
                    self.wire.push_back(Packet { from, to, message });
                }
                ShardOut::Report(report) => self.reports.push((from, report)),
                ShardOut::Persist(_) | ShardOut::Load(_) => {
                    unreachable!("its records are in memory")
                }
                ShardOut::Announce { .. } => unreachable!("its apps announce nothing"),
                ShardOut::Parcel { .. } => unreachable!("a node has one shard"),
                // It costs no records, and shows in the reports.
                ShardOut::Lost(_, Loss::Unchecked) => {}
                ShardOut::Lost(partition, loss) => panic!("{partition} has lost records: {loss:?}"),
                ShardOut::RolledBack(partition) => panic!("{partition} is rolled back"),
                ShardOut::TickFailed { app, failure } => panic!("a tick of {app}: {failure}"),
                ShardOut::AppPanicked(panic) => panic!("{panic:?}"),
                ShardOut::Reply { caller, result, hints } => {
                    self.hints = hints;
                    self.replies.entry(caller).or_default().push(result);
                }
            }
        }
    }
}
