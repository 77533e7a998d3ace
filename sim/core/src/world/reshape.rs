//! A simulated operator who changes the number of partitions, or a namespace.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use peer_ring_core::app::Apps;
use peer_ring_core::id::{CallerId, NamespaceId};
use peer_ring_core::key::Partitions;
use peer_ring_core::reconfiguration::policy::{Define, Order};
use peer_ring_core::ring::{Definitions, Goal, Ring, Tenure};
use peer_ring_core::wiring::ControlIn;

use crate::topology::NodeIndex;
use crate::world::alteration::Alteration;
use crate::world::event::Event;
use crate::world::{NOBODY, World};

/// This operator's caller id.
pub(super) const RESHAPER: CallerId = CallerId(NOBODY + 2);
/// How soon an order is given again, while the ring does not show it.
const LOOKS_EVERY: Duration = Duration::from_millis(100);

/// Changes the definition of a namespace in an order, as its app would. See
/// [`Subject::ALTER`](crate::subject::Subject::ALTER).
pub type Alterer = fn(&mut Define, Alteration);

/// A shape that the operator wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wish {
    /// So many partitions.
    Partitions(Partitions),
    /// Another definition of the first namespace.
    Namespace(Alteration),
}

impl fmt::Display for Wish {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Partitions(partitions) => write!(f, "{} partitions", partitions.count()),
            Self::Namespace(alteration) => write!(f, "its namespace {alteration}"),
        }
    }
}

/// The state of the changes of shape.
#[derive(Default)]
pub(super) struct Reshaping {
    /// The namespaces that nodes are configured with. There are none unless one is to be altered.
    pub founding: Definitions,
    /// The apps with the namespaces of the newest ring, if it has any.
    pub apps: Option<Apps>,
    alter: Option<Alterer>,
    /// The replica counts of the apps as they were configured.
    counts: Option<BTreeSet<u8>>,
    /// The wishes that are not yet ordered, oldest first, each with the node to ask.
    wishes: Vec<(NodeIndex, Wish)>,
    has_wished: bool,
    is_held: bool,
}

impl World {
    /// Gives the cluster the namespaces of its apps, so that they can be altered. Call it before the start.
    pub fn define_namespaces(&mut self, alter: Alterer) {
        (self.reshaping.founding, self.reshaping.alter) = (self.apps.definitions(), Some(alter));
    }

    /// Gives the cluster the namespaces of its apps, which nobody alters. Call it before the start.
    pub fn found_with_namespaces(&mut self) {
        self.reshaping.founding = self.apps.definitions();
    }

    /// Makes the operator order `wish` at `node` or the next available one, until a ring shows it. Returns
    /// whether the apps allow it.
    pub fn wish(&mut self, node: NodeIndex, wish: Wish) -> bool {
        let is_possible = match wish {
            Wish::Partitions(_) => self.apps.without_positions().is_none(),
            Wish::Namespace(_) => {
                self.reshaping.alter.is_some() && !self.reshaping.founding.is_empty()
            }
        };
        if is_possible {
            if self.reshaping.wishes.is_empty() {
                self.agenda.push(self.now.at, Event::Reshape);
            }
            self.reshaping.wishes.push((node, wish));
            self.reshaping.has_wished = true;
        }
        is_possible
    }

    /// Orders `wish` no more. If the operator `gives_up`, a change that is in progress is cancelled.
    pub fn end_wish(&mut self, node: NodeIndex, wish: Wish, gives_up: bool) {
        self.reshaping.wishes.retain(|it| *it != (node, wish));
        // A cancel amid a change of members would also hold the ring.
        let is_cancelled = |ring: &Ring| {
            ring.goal().is_some_and(|goal| *goal != Goal::Balance)
                && ring.members().iter().all(|member| member.tenure == Tenure::Member)
        };
        if let Some((node, _)) =
            self.asked_ring(node).filter(|(_, ring)| gives_up && is_cancelled(ring))
        {
            self.give_order(node, Order::Cancel, "is to give up".to_owned());
        }
    }

    /// Makes the operator wait, or go on.
    pub fn hold_wishes(&mut self, is_held: bool) {
        self.reshaping.is_held = is_held;
    }

    /// Whether the operator has ever wanted another shape.
    #[must_use]
    pub fn was_reshaped(&self) -> bool {
        self.reshaping.has_wished
    }

    /// Whether the number of partitions has ever changed.
    #[must_use]
    pub fn was_regrouped(&self) -> bool {
        self.generation() > 0
    }

    pub(super) fn order_shape(&mut self) {
        let Some(&(at, wish)) = self.reshaping.wishes.first() else {
            return;
        };
        self.agenda.push(self.now.at + LOOKS_EVERY, Event::Reshape);
        let Some((node, ring)) = self.asked_ring(at).filter(|_| !self.reshaping.is_held) else {
            return;
        };
        match self.order_for(wish, ring) {
            Some(order) => self.give_order(node, order, format!("is to have {wish}")),
            None => drop(self.reshaping.wishes.remove(0)),
        }
    }

    /// The order that leads from `ring` to `wish`; `None` if the ring has it, or is on its way.
    fn order_for(&self, wish: Wish, ring: &Ring) -> Option<Order> {
        let alteration = match (wish, ring.goal()) {
            (Wish::Partitions(partitions), goal) => {
                let coming = if let Some(Goal::Partitions { to, .. }) = goal {
                    *to
                } else {
                    ring.partitions()
                };
                return (coming != partitions)
                    .then_some(Order::Repartition { epoch: None, partitions });
            }
            (Wish::Namespace(alteration), _) => alteration,
        };
        let (name, present) =
            ring.definitions().unwrap_or(&self.reshaping.founding).first_key_value()?;
        let (definition, is_agreed) = match ring.goal() {
            Some(Goal::Namespace { definition, is_agreed, .. }) => (definition, *is_agreed),
            _ => (present, ring.is_agreed(NamespaceId::of(name))),
        };
        let (defined_at, name, definition) =
            (ring.defined_at(), name.clone(), Some(definition.clone()));
        let coming = Define { defined_at, name, definition, is_agreed, waits: false };
        let mut order = coming.clone();
        self.reshaping.alter?(&mut order, alteration);
        match order.definition == coming.definition {
            true if order.is_agreed == is_agreed => None,
            true => Some(Order::SetAgreed { namespace: order.name, is_agreed: order.is_agreed }),
            false => Some(Order::Define(order.into())),
        }
    }

    /// The first member from `at` on that takes orders, and the ring that it would change.
    fn asked_ring(&self, at: NodeIndex) -> Option<(NodeIndex, &Ring)> {
        let node = self.member_from(at).filter(|it| self.nodes[it.at()].paused.is_none())?;
        Some((node, self.nodes[node.at()].life.as_ref()?.control.reconfigurator().ring()?))
    }

    /// Gives `node` an order that a client has made, unless the node cannot take it now.
    pub fn order_for_client(&mut self, node: NodeIndex, order: Order) {
        if self.is_up(node) && self.nodes[node.at()].paused.is_none() {
            self.reshaping.has_wished = true;
            self.give_order(node, order, "gets an order of a client".to_owned());
        }
    }

    fn give_order(&mut self, node: NodeIndex, order: Order, text: String) {
        self.count([44, node.0.into(), 0], &[], format_args!("{node} {text}"));
        self.tell_recorder(|recorder, now| recorder.mark(now, node, text));
        self.tell_control(node, ControlIn::Order { caller: RESHAPER, order });
    }

    /// Follows the namespaces of `ring`, if no node has had it before.
    pub(super) fn follow_shape(&mut self, ring: &Ring) {
        let is_new = self.ring().is_none_or(|known| known.epoch() < ring.epoch());
        let Some(definitions) = ring.definitions().filter(|_| is_new) else {
            return;
        };
        self.reshaping.apps.get_or_insert_with(|| self.apps.clone()).define(definitions);
        let future = match ring.goal() {
            Some(Goal::Namespace { definition, .. }) => Some(definition),
            _ => None,
        };
        let mut counts =
            self.reshaping.counts.get_or_insert_with(|| self.replica_counts.clone()).clone();
        counts.extend(definitions.values().chain(future).map(|it| it.n));
        self.set_replica_counts(counts);
    }
}
