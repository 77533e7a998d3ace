//! Planned joins and leaves of nodes, and the state that their machines persist.

use peer_ring_core::id::CallerId;
use peer_ring_core::reconfiguration::paxos;
use peer_ring_core::reconfiguration::policy::Order;
use peer_ring_core::storage::Order as StorageOrder;
use peer_ring_core::wiring::{ControlIn, Shard, ShardIn};

use crate::topology::NodeIndex;
use crate::world::disk::Disk;
use crate::world::event::{Event, NodeEvent};
use crate::world::node::Node;
use crate::world::time::{Moment, Time};
use crate::world::{Happening, NOBODY, World};

impl World {
    /// Tells a node to hand off its data and leave. The node is down once it has left.
    pub fn leave(&mut self, node: NodeIndex) {
        self.count([24, node.0.into(), 0], &[], format_args!("{node} is to leave"));
        let Some(life) = &mut self.nodes[node.at()].life else {
            return;
        };
        life.is_leaving = true;
        let (start, id) = (life.start, life.id);
        self.nodes[node.at()].told_to_leave_as = Some(id);
        self.nodes[node.at()].was_told_to_leave = true;
        self.agenda.push(self.now.at, Event::Node(node, NodeEvent::Leave { start }));
    }

    /// Starts nodes that never ran until the node count reaches the replica count.
    pub fn complete(&mut self) {
        let wanted = usize::from(self.holders);
        let stays = |node: &NodeIndex| self.is_up(*node) && !self.is_leaving(*node);
        let missing = wanted.saturating_sub(self.nodes().filter(stays).count());
        let down: Vec<_> = self.nodes().filter(|node| !self.is_up(*node)).take(missing).collect();
        down.into_iter().for_each(|node| self.start(node));
    }

    pub(super) fn order_leave(&mut self, node: NodeIndex, start: u32) {
        if self.nodes[node.at()].life_of(start).is_none() {
            return;
        }
        self.tell_recorder(|recorder, now| recorder.mark(now, node, "is to leave".to_owned()));
        let order = Order::Leave;
        self.tell_control(node, ControlIn::Order { caller: CallerId(NOBODY), order });
    }

    /// Stops a node that has left.
    pub(super) fn stop(&mut self, node: NodeIndex, start: u32) {
        if self.nodes[node.at()].life_of(start).is_none() {
            return;
        }
        self.look_at_farewell(node);
        self.nodes[node.at()].left_in = Some(start);
        self.tell_recorder(|recorder, now| recorder.leave(now, node));
        self.go_down(node, true);
    }

    pub(super) fn start_empty(&mut self, node: NodeIndex, start: u32) {
        if self.nodes[node.at()].life_of(start).is_some() {
            self.crash(node);
            self.wipe(node);
            self.start(node);
        }
    }

    /// Takes a node down, for any reason.
    pub(super) fn go_down(&mut self, node: NodeIndex, said_goodbye: bool) {
        if said_goodbye {
            self.flush_at_stop(node);
        }
        self.note_collected(node);
        self.hang_up(node);
        let now = self.now;
        let machine = &mut self.nodes[node.at()];
        let has_all = |shard: &Shard| shard.ring().is_some() && shard.recovering() == 0;
        if machine.life.take().is_some_and(|life| life.shards.iter().all(has_all)) {
            machine.disk.iter_mut().for_each(Disk::mend);
        }
        machine.crashed_at = Some(now);
        machine.knew_at_crash = machine.knew;
        self.dropped.forget(node);
        self.votes.forget(node);
        if let Some(disk) = &mut machine.disk {
            disk.crash();
        }
        if let Some(waiting) = &mut machine.paused {
            waiting.clear();
        }
        self.end_discovery(node, said_goodbye);
        self.happened.push_back(Happening::Crashed(node));
    }

    /// Erases a machine's disk; only while its node is down.
    pub fn wipe(&mut self, node: NodeIndex) {
        self.count([25, node.0.into(), 0], &[], format_args!("{node} has nothing left"));
        if let Some(disk) = &mut self.nodes[node.at()].disk {
            disk.wipe();
        }
    }

    /// Starts persisting a node's Paxos state. A node without a disk continues immediately.
    pub(super) fn keep(&mut self, node: NodeIndex, number: u64, state: paxos::State) {
        let now = self.now.at;
        let machine = &mut self.nodes[node.at()];
        let start = machine.starts;
        match &mut machine.disk {
            Some(disk) => {
                let done = disk.keep(now, number, state);
                self.agenda.push(done, Event::Node(node, NodeEvent::Kept { start, number }));
            }
            None => self.tell_control(node, ControlIn::Persisted(number)),
        }
    }

    /// Whether a node was paused at some time from `since` on.
    #[must_use]
    pub fn was_silent(&self, node: NodeIndex, since: Time) -> bool {
        let Node { paused, resumed_at, .. } = &self.nodes[node.at()];
        paused.is_some() || resumed_at.is_some_and(|at| at >= since)
    }

    /// Like `was_awake`, and the disk that holds the node's records is healthy and was not full.
    #[must_use]
    pub fn was_there(&self, node: NodeIndex, since: Time) -> bool {
        let Node { disk, unkept, kept_again_at, full_until, .. } = &self.nodes[node.at()];
        let is_faulty = disk.as_ref().is_some_and(|disk| disk.is_slow || disk.is_failing);
        let was_full = unkept.is_some() || is_faulty || kept_again_at.is_some_and(|at| at >= since);
        let had_memory = full_until.is_none_or(|until| until < since);
        had_memory && !(was_full && self.keeps_records()) && self.was_awake(node, since)
    }

    /// Whether a node has been up, unpaused and caught up from `since` on, and is not leaving.
    #[must_use]
    pub fn was_awake(&self, node: NodeIndex, since: Time) -> bool {
        let Node { life, crashed_at, recovering_at, .. } = &self.nodes[node.at()];
        let stays = life.as_ref().is_some_and(|life| !life.is_leaving);
        let has_crashed = crashed_at.is_some_and(|crashed| crashed.at >= since);
        stays && !has_crashed && !self.was_silent(node, since) && *recovering_at < since
    }

    /// When a node last lost its records or could no longer trust them.
    #[must_use]
    pub fn blank_at(&self, node: NodeIndex) -> Moment {
        self.nodes[node.at()].blank_at
    }

    /// Whether a node has never gone down, and is a member of every ring so far.
    #[must_use]
    pub fn has_lasted(&self, node: NodeIndex) -> bool {
        let Node { life, crashed_at, seat, .. } = &self.nodes[node.at()];
        life.is_some() && crashed_at.is_none() && self.rings.all_have(*seat)
    }

    /// Whether records survive a crash.
    #[must_use]
    pub fn keeps_records(&self) -> bool {
        self.cluster.disk.is_some() && self.cluster.records.is_some()
    }

    /// Starts persisting a shard's changes.
    pub(super) fn persist_records(&mut self, node: NodeIndex, index: u8, order: StorageOrder) {
        self.look_at_order(node, &order);
        let (now, number) = (self.now.at, order.number);
        let machine = &mut self.nodes[node.at()];
        let start = machine.starts;
        let disk = machine.disk.as_mut().expect("records are kept where there are disks");
        let done = disk.persist_records(now, index, order);
        self.agenda
            .push(done, Event::Node(node, NodeEvent::RecordsPersisted { start, index, number }));
    }

    pub(super) fn take_persisted_records(
        &mut self,
        node: NodeIndex,
        start: u32,
        index: u8,
        number: u64,
    ) {
        let machine = &mut self.nodes[node.at()];
        if machine.life_of(start).is_none()
            || machine.is_held_up(|| NodeEvent::RecordsPersisted { start, index, number })
        {
            return;
        }
        if let Some(disk) = &mut machine.disk {
            disk.persisted_records(index, number);
        }
        self.tell_shard(node, index, ShardIn::Persisted(number));
    }

    pub(super) fn take_kept(&mut self, node: NodeIndex, start: u32, number: u64) {
        let machine = &mut self.nodes[node.at()];
        if machine.life_of(start).is_none()
            || machine.is_held_up(|| NodeEvent::Kept { start, number })
        {
            return;
        }
        if let Some(disk) = &mut machine.disk {
            disk.kept(number);
        }
        self.tell_control(node, ControlIn::Persisted(number));
    }
}
