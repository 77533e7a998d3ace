//! Performs the control actor's orders: maintains links and publishes views.

use std::sync::Arc;
use std::time::Duration;

use actix::Addr;
use ahash::AHashMap;
use futures::channel::oneshot;
use peer_ring_core::actor::{Now, Outbox};
use peer_ring_core::id::{CallerId, Epoch, NodeId, NodeName, Seat};
use peer_ring_core::reconfiguration::policy::OrderRefused;
use peer_ring_core::ring::Ring;
use peer_ring_core::ring::report::Crowding;
use peer_ring_core::view::View;
use peer_ring_core::wiring::{Control, ControlIn, ControlOut, ShardIn};
use tokio::sync::watch;

use crate::clock::SharedBounds;
use crate::data::Slot;
use crate::host::actor_host::{ActorHost, Inputs, NodePort};
use crate::host::shard_port::ShardHost;
use crate::links::outbound::Outbound;
use crate::node::stop::Stopper;

/// A running control actor.
pub type ControlHost = ActorHost<Control, ControlPort>;

/// The maximum number of operator orders that wait for an answer.
const ORDERS_MAX: usize = 64;

/// An operator's order, and where its answer goes.
pub struct OperatorOrder {
    /// Makes the order, for its caller.
    pub order: Box<dyn FnOnce(CallerId) -> ControlIn + Send>,
    /// The reply channel. It is closed without an answer if too many orders are waiting.
    pub reply: oneshot::Sender<OrderResult>,
}

/// The epoch of the ring that will result from an order, or why the order was rejected.
pub type OrderResult = Result<Epoch, OrderRefused>;

/// The control actor's state that is published whenever it changes.
pub(crate) struct PublishedState {
    /// The ring and the peers' health.
    pub view: watch::Sender<Arc<View>>,
    /// Whether the node has handed off its partitions.
    pub has_left: watch::Sender<bool>,
    /// The bounds on the shards' wall clock.
    pub clocks: SharedBounds,
}

/// What the control actor orders of the node's links. It is a trait because the links know the hosts, to
/// which they deliver. No request passes through it.
pub(crate) trait LinkControl: Send + Sync {
    /// Maintains links to `peer` at `address`: dials if this node is the dialling side, and asks
    /// the peer otherwise.
    fn connect(&self, peer: &NodeName, address: &str);

    /// Stops maintaining links to this peer.
    fn disconnect(&self, seat: Seat);

    /// Notes the last view that the shards were sent.
    fn set_view(&self, view: View);

    /// Names `ring` in handshakes from now on, and closes the links that it rules out.
    fn set_ring(&self, ring: &Ring);

    /// Lets requests find their shard by `ring` from now on.
    fn set_routing(&self, ring: &Ring);

    /// Called once this node has received discovery's complete initial list.
    fn end_discovery(&self);
}

/// Links and listeners of a control actor.
pub struct ControlPort {
    links: Box<dyn LinkControl>,
    shards: Vec<Addr<ShardHost>>,
    /// The newest link to each peer, with its number.
    links_up: AHashMap<Seat, (u64, Outbound)>,
    shown: PublishedState,
    /// The slot for persisting votes. `None` without a data directory.
    keeps: Option<Arc<Slot>>,
    operators: AHashMap<CallerId, oneshot::Sender<OrderResult>>,
    orders: u64,
    has_logged_rollback: bool,
    stopper: Stopper,
}

impl ControlPort {
    pub(crate) fn new(
        links: impl LinkControl + 'static,
        shards: Vec<Addr<ShardHost>>,
        shown: PublishedState,
        keeps: Option<Arc<Slot>>,
        stopper: Stopper,
    ) -> Self {
        let (links_up, operators) = (AHashMap::new(), AHashMap::new());
        Self {
            links: Box::new(links),
            shards,
            links_up,
            shown,
            keeps,
            operators,
            orders: 0,
            has_logged_rollback: false,
            stopper,
        }
    }

    /// Sends over this link from now on.
    pub fn link(
        &mut self,
        seat: Seat,
        id: NodeId,
        number: u64,
        outbound: Outbound,
    ) -> Option<ControlIn> {
        self.links_up.insert(seat, (number, outbound));
        Some(ControlIn::LinkUp { seat, id })
    }

    /// Stops sending over link `number`.
    pub fn unlink(&mut self, seat: Seat, number: u64) -> Option<ControlIn> {
        let is_newest = self.links_up.get(&seat).is_some_and(|(newest, _)| *newest == number);
        is_newest.then(|| {
            self.links_up.remove(&seat);
            ControlIn::LinkDown { seat }
        })
    }

    /// Called once the control actor has received discovery's complete initial list.
    pub fn end_discovery(&mut self) -> Option<ControlIn> {
        self.links.end_discovery();
        None
    }

    fn push(&self, view: View) {
        if let Some(ring) = &view.ring {
            let known = self.shown.view.borrow().ring.as_ref().map(|known| known.epoch());
            if known != Some(ring.epoch()) {
                warn_of_crowding(ring);
            }
            self.links.set_ring(ring);
        }
        // Under the lock, so that no caller sees a view before the shards, or a reply before its view.
        self.shown.view.send_modify(|shown| {
            for shard in &self.shards {
                shard.do_send(Inputs(vec![ShardIn::View(view.clone())]));
            }
            view.ring.iter().for_each(|ring| self.links.set_routing(ring));
            self.links.set_view(view.clone());
            *shown = Arc::new(view);
        });
    }
}

/// Warns if the zones are too few or too small to separate all copies of a partition.
fn warn_of_crowding(ring: &Ring) {
    let Crowding { owners, .. } = ring.crowding();
    if owners > 0 {
        tracing::warn!(partitions = owners, "there are two owners of a partition in one zone");
    }
    ring.lopsided().iter().for_each(|it| tracing::warn!("{it}"));
}

impl NodePort<Control> for ControlPort {
    type Call = OperatorOrder;
    type Report = ();

    const NAME: &'static str = "control";

    fn perform(&mut self, _: Now, order: ControlOut, echo: &mut Outbox<ControlIn>) {
        match order {
            ControlOut::Connect { name, address } => self.links.connect(&name, &address),
            ControlOut::Disconnect { seat } => self.links.disconnect(seat),
            ControlOut::Send { to, message } => {
                // A probe that cannot be sent counts as unanswered.
                let _ = self.links_up.get(&to).is_some_and(|(_, link)| link.send(message));
            }
            ControlOut::View(view) => self.push(view),
            ControlOut::Clocks(bounds) => self.shown.clocks.set(bounds),
            ControlOut::Keep { number, state } => match &self.keeps {
                Some(slot) => slot.put(number, state),
                None => echo.push(ControlIn::Persisted(number)),
            },
            ControlOut::Answer { caller, result } => {
                if let Some(operator) = self.operators.remove(&caller) {
                    // The receiver may be gone.
                    let _ = operator.send(result);
                }
            }
            ControlOut::Left => {
                self.shown.has_left.send_replace(true);
            }
            ControlOut::DeclaredLost { by, forked: Some(name) } => {
                let reason = format!(
                    "the cluster's ring and this node's are of two histories, which differ in the namespace {name}, as after \
                     a disk was put back to a snapshot; stop all nodes of the side that is to be given up, move their data directories away, and only then \
                     start them; keep those, since they may have the only copies of some partitions"
                );
                self.stopper.fail(crate::NodeFailure::Refused { peer: by, reason });
            }
            ControlOut::DeclaredLost { by, forked: None } => {
                let reason = "`ring recover` has gone on without this node, and its records may contradict what \
                    was agreed since; move its data directory away, and it joins again without them";
                self.stopper
                    .fail(crate::NodeFailure::Refused { peer: by, reason: reason.to_owned() });
            }
            ControlOut::Impossible(why) => self.stopper.fail(why.into()),
        }
    }

    fn admit(&mut self, _: Now, _: Duration, call: OperatorOrder) -> Option<ControlIn> {
        let OperatorOrder { order, reply } = call;
        self.operators.retain(|_, operator| !operator.is_canceled());
        self.orders += 1;
        let caller = CallerId(self.orders);
        if self.operators.len() < ORDERS_MAX {
            self.operators.insert(caller, reply);
        }
        Some(order(caller))
    }

    fn look(&mut self, _: Now, control: &Control) {
        if let Some(partitions) = control.reconfigurator().forgotten_partitions()
            && !std::mem::replace(&mut self.has_logged_rollback, true)
        {
            tracing::error!(
                partitions,
                "records may be lost: this node has forgotten a ring that it had decided alone, as after its disk was put \
                 back to a snapshot. What it has acknowledged since is lost in these partitions, which have no other owner"
            );
        }
    }

    fn report(&self, _: &Control) {}

    fn kind(input: &ControlIn) -> &'static str {
        match input {
            ControlIn::Fact(_) => "a fact from discovery",
            ControlIn::LinkUp { .. } => "a new link",
            ControlIn::LinkDown { .. } => "a lost link",
            ControlIn::Peer { message, .. } => message.kind(),
            ControlIn::Leave => "the node's stop",
            ControlIn::Shard { .. } => "a shard's report",
            ControlIn::Order { .. }
            | ControlIn::Finalize { .. }
            | ControlIn::AcceptSuspects { .. } => "an operator's order",
            ControlIn::Persisted(_) => "a persistence confirmation",
            ControlIn::Options(_) => "new options",
            ControlIn::Disk(_) => "the size of the data directory",
            ControlIn::Unkept(_) => "a disk failure or recovery",
        }
    }
}
