//! What faults do to a world.

use peer_ring_core::id::{CallerId, NodeId};
use peer_ring_core::reconfiguration::policy::Housekeeping;
use peer_ring_core::storage::Durability;
use peer_ring_core::wiring::ControlIn;
use peer_ring_proto::hello::Protocols;

use peer_ring_core::wiring::ShardIn;

use crate::story::SpanKind;
use crate::topology::{Hop, NodeIndex};
use crate::world::disk::Disk;
use crate::world::event::Event;
use crate::world::network::LinkFault;
use crate::world::node::Node;
use crate::world::random::Stream;
use crate::world::time::Time;
use crate::world::{NOBODY, World};

impl World {
    /// Sets the wire versions that a node supports from its next start on.
    pub fn set_wire(&mut self, node: NodeIndex, wire: Protocols) {
        let facts = [11, node.0.into(), u64::from(wire.min) << 32 | u64::from(wire.max)];
        self.count(facts, &[], format_args!("{node} is to speak versions {wire} of the wire"));
        let node = &mut self.nodes[node.at()];
        node.former_until = node.is_former().then_some(self.now.at).or(node.former_until);
        node.wire = wire;
    }

    /// Crashes a node, which loses its memory and all links. Does nothing if the node is down.
    pub fn crash(&mut self, node: NodeIndex) {
        if self.nodes[node.at()].life.is_none() {
            return;
        }
        self.count([1, node.0.into(), 0], &[], format_args!("{node} crashes"));
        self.tell_recorder(|recorder, now| recorder.crash(now, node));
        self.go_down(node, false);
    }

    /// Cuts a node's power: it loses its memory and its unsynced data. Unless writes are synced
    /// before they are acknowledged, the restarted node is not trusted to be the same node.
    pub fn lose_power(&mut self, node: NodeIndex) {
        let is_sure = self.cluster.records == Some(Durability::Synced);
        if let Some(disk) = &mut self.nodes[node.at()].disk {
            disk.lose_power(is_sure);
        }
        self.crash(node);
    }

    /// Cuts the power of all machines at once, until [`World::end_blackout`].
    pub fn black_out(&mut self) {
        let up: Vec<_> = self.up().collect();
        up.iter().for_each(|node| self.lose_power(*node));
        self.blacked_out.extend(up);
    }

    /// Restarts the nodes that a blackout took down.
    pub fn end_blackout(&mut self) {
        let nodes = std::mem::take(&mut self.blacked_out);
        nodes.into_iter().for_each(|node| self.start(node));
    }

    /// Makes the address of `hands.from` reach `hands.to` while `hands.from` is down.
    pub fn readdress(&mut self, hands: Hop) {
        let facts = [32, hands.from.0.into(), hands.to.0.into()];
        let Hop { from, to } = hands;
        self.count(facts, &[], format_args!("{to} is reached at the address of {from}"));
        let text = format!("reached at {from}'s address");
        self.tell_recorder(|recorder, now| recorder.mark(now, to, text));
        self.readdressed.insert(from, to);
    }

    /// Undoes `readdress`.
    pub fn give_back_address(&mut self, node: NodeIndex) {
        self.readdressed.remove(&node);
    }

    /// Pauses a node until it is resumed.
    pub fn pause(&mut self, node: NodeIndex) {
        self.count([2, node.0.into(), 0], &[], format_args!("{node} is paused"));
        let paused = SpanKind::Paused(node);
        self.tell_recorder(|recorder, now| recorder.begin(now, paused, "paused".to_owned()));
        self.nodes[node.at()].paused.get_or_insert_default();
    }

    /// Blocks writes to a disk until it has [room](World::make_room).
    pub fn fill_disk(&mut self, node: NodeIndex) {
        self.count([39, node.0.into(), 0], &[], format_args!("the disk of {node} takes nothing"));
        self.tell_recorder(|recorder, now| recorder.mark(now, node, "its disk is full".to_owned()));
        self.nodes[node.at()].unkept.get_or_insert_default();
        self.tell_control(node, ControlIn::Unkept(true));
    }

    /// Completes a disk's blocked writes and accepts new ones.
    pub fn make_room(&mut self, node: NodeIndex) {
        self.count([40, node.0.into(), 0], &[], format_args!("the disk of {node} has room"));
        let text = "its disk has room again".to_owned();
        self.tell_recorder(|recorder, now| recorder.mark(now, node, text));
        let machine = &mut self.nodes[node.at()];
        machine.kept_again_at = Some(self.now.at);
        for event in machine.unkept.take().unwrap_or_default() {
            self.agenda.push(self.now.at, Event::Node(node, event));
        }
        self.tell_control(node, ControlIn::Unkept(false));
    }

    /// Turns slow syncs on or off for a disk.
    pub fn slow_disk(&mut self, node: NodeIndex, is_slow: bool) {
        let now = if is_slow { "slow" } else { "as quick as before" };
        self.change_disk(node, [41, is_slow.into()], now, |disk| disk.is_slow = is_slow);
    }

    /// Turns read failures on or off for a disk.
    pub fn fail_disk(&mut self, node: NodeIndex, is_failing: bool) {
        let now = if is_failing { "failing" } else { "readable again" };
        self.change_disk(node, [44, is_failing.into()], now, |disk| disk.is_failing = is_failing);
    }

    /// Sets what the nodes do about members that are down, from their next start on.
    pub fn set_housekeeping(&mut self, housekeeping: Housekeeping) {
        self.nodes.iter_mut().for_each(|node| node.options.housekeeping = housekeeping);
    }

    /// Sets the memory limit of a node to nothing, or lifts it.
    pub fn fill_memory(&mut self, node: NodeIndex, is_full: bool) {
        let (now, bytes, until) = match is_full {
            true => ("full", 0, Time(u64::MAX)),
            false => ("free again", u64::MAX, self.now.at),
        };
        self.count([45, node.0.into(), bytes], &[], format_args!("the memory of {node} is {now}"));
        self.tell_recorder(|recorder, at| recorder.mark(at, node, format!("its memory is {now}")));
        self.nodes[node.at()].full_until = Some(until);
        self.limit_memory(node, bytes);
    }

    /// Sets the memory limit of each shard of a node, until it stops.
    pub(crate) fn limit_memory(&mut self, node: NodeIndex, bytes: u64) {
        for index in 0..self.cluster.shards {
            self.tell_shard(node, index, ShardIn::MemoryLimit(bytes));
        }
    }

    fn change_disk(
        &mut self,
        node: NodeIndex,
        [kind, fact]: [u64; 2],
        now: &str,
        change: impl Fn(&mut Disk),
    ) {
        self.count([kind, node.0.into(), fact], &[], format_args!("the disk of {node} is {now}"));
        self.tell_recorder(|recorder, at| recorder.mark(at, node, format!("its disk is {now}")));
        let machine = &mut self.nodes[node.at()];
        machine.kept_again_at = Some(self.now.at);
        machine.disk.iter_mut().for_each(change);
    }

    /// A snapshot of the disk of a node that is down.
    #[must_use]
    pub fn copy_disk(&self, node: NodeIndex) -> Option<Disk> {
        self.nodes[node.at()].disk.clone()
    }

    /// Puts an earlier snapshot in place of the disk of a node that is down.
    pub fn roll_disk_back(&mut self, node: NodeIndex, snapshot: Option<Disk>) {
        self.count([42, node.0.into(), 1], &[], format_args!("the disk of {node} is rolled back"));
        let machine = &mut self.nodes[node.at()];
        (machine.disk, machine.is_rolled_back) = (snapshot, true);
    }

    /// Takes a snapshot of the disk of each node that is up, as a crash would leave it.
    pub fn snapshot_disks(&mut self) {
        for machine in &mut self.nodes {
            machine.snapshot = machine.disk.clone().filter(|_| machine.life.is_some());
            machine.snapshot.iter_mut().for_each(Disk::crash);
        }
    }

    /// Whether the disks of all other members know that `node` has come further than its snapshot.
    #[must_use]
    pub fn is_snapshot_refuted(&self, node: NodeIndex) -> bool {
        let machine = &self.nodes[node.at()];
        let (Some(snapshot), Some(ring)) = (&machine.snapshot, self.ring()) else {
            return false;
        };
        let knows = |witness: &Node| {
            let mut known =
                witness.disk.iter().flat_map(|it| it.state().ledger.runs.of(machine.seat));
            known.any(|it| {
                Some(NodeId(it.vote)) == snapshot.vote() && it.count > snapshot.state().ledger.count
            })
        };
        let mut others = self.nodes.iter().filter(|it| it.seat != machine.seat);
        ring.members().len() > 1
            && snapshot
                .ring()
                .is_some_and(|it| it.member(machine.seat).is_some() && it.members().len() > 1)
            && others.all(|it| knows(it) || ring.member(it.seat).is_none())
    }

    /// Puts the disk of a node that is down back to its snapshot.
    pub fn restore_snapshot(&mut self, node: NodeIndex) {
        let machine = &mut self.nodes[node.at()];
        let snapshot = machine.snapshot.take();
        (machine.refuted_vote, machine.blank_at) =
            (snapshot.as_ref().and_then(Disk::vote), self.now);
        self.tell_recorder(|recorder, now| {
            recorder.mark(now, node, "its disk is rolled back".to_owned())
        });
        self.roll_disk_back(node, snapshot);
    }

    /// Damages something on the disk of a node that is down.
    pub fn damage_disk(&mut self, node: NodeIndex) {
        self.count([42, node.0.into(), 0], &[], format_args!("the disk of {node} is damaged"));
        let text = "something on its disk is damaged".to_owned();
        self.tell_recorder(|recorder, now| recorder.mark(now, node, text));
        self.nodes[node.at()].disk.iter_mut().for_each(Disk::damage);
    }

    /// Resumes a paused node, which handles its queued events first.
    pub fn resume(&mut self, node: NodeIndex) {
        self.count([3, node.0.into(), 0], &[], format_args!("{node} goes on"));
        self.tell_recorder(|recorder, now| recorder.end(now, SpanKind::Paused(node)));
        self.nodes[node.at()].resumed_at = Some(self.now.at);
        for event in self.nodes[node.at()].paused.take().unwrap_or_default() {
            self.happen_at(node, event);
        }
    }

    /// Sets a node's wall clock forward, or back if `by_ms` is negative.
    pub fn jump_clock(&mut self, node: NodeIndex, by_ms: i64) {
        let facts = [4, node.0.into(), by_ms.cast_unsigned()];
        self.count(facts, &[], format_args!("the clock of {node} jumps by {by_ms} ms"));
        let text = format!("clock jumps {by_ms:+} ms");
        self.tell_recorder(|recorder, now| recorder.mark(now, node, text));
        self.nodes[node.at()].clock.jump(self.now.at, by_ms);
    }

    /// Lets a node's clocks run fast by `ppm` parts per million, or slow if negative.
    pub fn set_drift(&mut self, node: NodeIndex, ppm: i32) {
        let facts = [5, node.0.into(), i64::from(ppm).cast_unsigned()];
        self.count(facts, &[], format_args!("the clock of {node} drifts by {ppm} ppm"));
        let text = format!("clock drifts {ppm:+} ppm");
        self.tell_recorder(|recorder, now| recorder.mark(now, node, text));
        self.nodes[node.at()].clock.drift(self.now.at, ppm);
        self.nodes[node.at()].disarm();
        for actor in self.actors() {
            self.arm(node, actor);
        }
        self.discovery_clock(node);
    }

    /// Breaks both links between two nodes. The nodes will reconnect.
    pub fn sever(&mut self, between: Hop) {
        self.count(
            [6, between.from.0.into(), between.to.0.into()],
            &[],
            format_args!("the links {between} break"),
        );
        let text = format!("links {between} break");
        self.tell_recorder(|recorder, now| recorder.mark(now, between.from, text));
        self.hang_up_between(between);
    }

    /// Notes that the fault described by `text` begins, and applies it to messages if it affects any.
    pub(crate) fn begin_fault(&mut self, id: u32, text: String, fault: Option<Box<dyn LinkFault>>) {
        self.count([7, id.into(), 0], &[], format_args!("#{id} begins: {text}"));
        self.tell_recorder(|recorder, now| recorder.begin(now, SpanKind::Fault(id), text));
        if let Some(fault) = fault {
            let stream = Stream::new(self.seed, "fault", &[id.into()]);
            self.network.activate(id, fault, self.now.at, stream);
        }
    }

    /// Stops applying a fault to messages.
    pub fn cease(&mut self, id: u32) {
        self.count([8, id.into(), 0], &[], format_args!("#{id} ends"));
        self.tell_recorder(|recorder, now| recorder.end(now, SpanKind::Fault(id)));
        self.network.remove(id);
    }

    /// Makes `calls` concurrent callers repeat the last read submitted at any node. They wait until
    /// they are sent away, and their replies are discarded.
    pub fn repeat_last_read(&mut self, node: NodeIndex, calls: u32) {
        let Some(ask) = self.last_read.clone() else {
            return;
        };
        for _ in 0..calls {
            self.nobodies_count += 1;
            let caller = CallerId(NOBODY + self.nobodies_count);
            if self.ask(node, caller, ask.clone()).is_err() {
                return;
            }
            self.nobodies.push((node, caller));
        }
    }

    /// Abandons the requests that `repeat_last_read` submitted at a node.
    pub fn send_nobodies_away(&mut self, node: NodeIndex) {
        let (gone, left) = self.nobodies.iter().partition(|(at, _)| *at == node);
        self.nobodies = left;
        let gone: Vec<(NodeIndex, CallerId)> = gone;
        for (node, caller) in gone {
            self.abandon(node, caller);
        }
    }
}
