//! A simulated operator who orders `ring recover` when nodes are permanently lost.

use std::time::Duration;

use peer_ring_core::id::{CallerId, Epoch, NodeName};
use peer_ring_core::reconfiguration::policy::{Order, OrderRefused};
use peer_ring_core::wiring::ControlIn;

use crate::story::nodes;
use crate::topology::NodeIndex;
use crate::world::event::Event;
use crate::world::reshape::RESHAPER;
use crate::world::{NOBODY, World};

/// The operator's caller id. Leave orders use `NOBODY` instead.
pub(super) const OPERATOR: CallerId = CallerId(NOBODY + 1);
/// How long the operator takes to notice a lost node, and to retry.
const LOOKS_EVERY: Duration = Duration::from_millis(250);
/// The operator's maximum number of attempts.
const TRIES_MAX: u32 = 60;

/// An order to continue without permanently lost nodes.
#[derive(Clone, Debug)]
pub struct GoOnWithout {
    at: NodeIndex,
    lost: Vec<NodeIndex>,
    tries_left: u32,
    /// Whether a refusal has asked for more names. The operator then adds those of the nodes that have left.
    names_leavers: bool,
}

impl World {
    /// Makes an operator order `at`, or the next available node, to continue without the
    /// permanently `lost` nodes. The operator retries until those nodes are seen to be gone.
    pub fn go_on_without(&mut self, at: NodeIndex, lost: Vec<NodeIndex>) {
        self.found_back.retain(|it| !lost.contains(it));
        self.order_later(GoOnWithout { at, lost, tries_left: TRIES_MAX, names_leavers: false });
    }

    /// Whether the operator found `node` back with its disk, and so has not declared it lost.
    pub(crate) fn was_found_back(&self, node: NodeIndex) -> bool {
        self.found_back.contains(&node)
    }

    fn order_later(&mut self, order: GoOnWithout) {
        if let Some(tries_left) = order.tries_left.checked_sub(1) {
            let at = self.now.at + LOOKS_EVERY;
            self.agenda.push(at, Event::Recover(GoOnWithout { tries_left, ..order }));
        }
    }

    pub(super) fn order_recovery(&mut self, mut order: GoOnWithout) {
        // Another fault has ended, and has brought it back with its disk.
        let is_back = |node: &NodeIndex| {
            let member = self.ring().and_then(|ring| ring.member(self.nodes[node.at()].seat));
            self.is_up(*node) && member.is_some_and(|member| self.can_vote(member))
        };
        let back = Vec::from_iter(order.lost.extract_if(.., |node| is_back(node)));
        self.found_back.extend(back);
        if order.lost.is_empty() {
            return;
        }
        let is_there = |node: &NodeIndex| {
            let is_awake = self.is_up(*node) && self.nodes[node.at()].paused.is_none();
            is_awake && !order.lost.contains(node)
        };
        let (before, after): (Vec<_>, Vec<_>) = self.nodes().partition(|it| *it < order.at);
        let Some(node) = after.into_iter().chain(before).find(is_there) else {
            return self.order_later(order);
        };
        let facts = [33, node.0.into(), order.tries_left.into()];
        self.count(facts, &[], format_args!("{node} is to go on without {:?}", order.lost));
        let mut lost: Vec<NodeName> =
            order.lost.iter().map(|node| self.nodes[node.at()].name.clone()).collect();
        let ring = self.view(node).and_then(|view| view.ring.clone());
        if let Some(ring) = ring.as_ref().filter(|_| order.names_leavers) {
            let others = self.nodes().filter(|it| !order.lost.contains(it));
            let left =
                others.map(|it| &self.nodes[it.at()]).filter(|it| it.left_in == Some(it.starts));
            lost.extend(left.filter(|it| ring.member(it.seat).is_some()).map(|it| it.name.clone()));
        }
        let known =
            self.nodes[node.at()].life.as_ref().map(|it| it.control.reconfigurator().known());
        let status = |seat| known.and_then(|known| known.present(seat));
        let back: Vec<_> =
            lost.iter().map(NodeName::seat).filter(|it| status(*it).is_some()).collect();
        let waits =
            |seat: &_| back.len() < lost.len() && status(*seat).is_some_and(|it| it.pending > 0);
        let members = ring.iter().flat_map(|ring| ring.members());
        let incomplete: Vec<_> = members.map(|member| member.seat()).filter(waits).collect();
        self.orders.expect_with_back(ring.as_deref(), &lost, &back, &incomplete);
        self.tell_control(
            node,
            ControlIn::Order { caller: OPERATOR, order: Order::Recover { lost } },
        );
        if self.orders.is_to_be_tried_again() {
            order.names_leavers |= self.orders.asks_for_movers();
            return self.order_later(order);
        }
        let text = format!("is to go on without {}", nodes(&order.lost));
        self.tell_recorder(|recorder, now| recorder.mark(now, node, text));
    }

    /// Handles the result of an order. A node that cannot leave as ordered stays.
    pub(super) fn take_answer(
        &mut self,
        node: NodeIndex,
        caller: CallerId,
        result: &Result<Epoch, OrderRefused>,
    ) {
        if caller == RESHAPER {
            return;
        }
        if caller == OPERATOR {
            return self.orders.answer(node, result);
        }
        if let (Err(_), Some(life)) = (result, &mut self.nodes[node.at()].life) {
            life.is_leaving = false;
        }
    }
}
