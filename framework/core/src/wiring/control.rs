//! Membership and ring view of a node, as one actor.

use std::sync::Arc;

use crate::actor::{Actor, Instant, Now, Outbox};
use crate::clocks::ClockBounds;
use crate::id::{CallerId, Epoch, NamespaceId, NodeId, NodeName, RequestId, Seat};
use crate::membership::{self, Fact, Membership};
use crate::options::Options;
use crate::peer::{Body, Message, Request, Response};
use crate::reconfiguration::node_status::{Capacity, Report};
use crate::reconfiguration::paxos;
use crate::reconfiguration::policy::{Change, Order, OrderRefused, Plan};
use crate::reconfiguration::reconfigurator::control_settings::ControlSettings;
use crate::reconfiguration::reconfigurator::{self, NoRing, Reconfigurator};
use crate::reconfiguration::witness::{Trust, Verdict};
use crate::refusal::Refusal;
use crate::ring::Ring;
use crate::view::{Health, View};
use crate::watermarks;

/// The inputs of a node's control actor.
#[derive(Debug)]
pub enum ControlIn {
    /// An update from discovery.
    Fact(Fact),
    /// A link to a peer is established.
    LinkUp {
        /// Which peer.
        seat: Seat,
        /// The identity of its data.
        id: NodeId,
    },
    /// The link to a peer broke.
    LinkDown {
        /// Which peer.
        seat: Seat,
    },
    /// A peer's message for this actor.
    Peer {
        /// Which peer.
        from: Seat,
        /// The message.
        message: Message,
    },
    /// The node is about to shut down gracefully.
    Leave,
    /// A report from a shard of this node.
    Shard {
        /// Which shard.
        index: u8,
        /// The report.
        report: Report,
    },
    /// An order from an operator.
    Order {
        /// The caller to reply to.
        caller: CallerId,
        /// The order.
        order: Order,
    },
    /// An operator's order to raise the ring to this release's [feature level](crate::ring::FEATURE_LEVEL).
    Finalize {
        /// The caller to reply to.
        caller: CallerId,
    },
    /// An operator's order to take the suspects off the ring.
    AcceptSuspects {
        /// The caller to reply to.
        caller: CallerId,
        /// The ring whose suspects the operator has seen.
        epoch: Epoch,
    },
    /// The [`ControlOut::Keep`] with this number and all earlier ones have completed.
    Persisted(u64),
    /// Whether this node's disk fails to persist records, so that its copies do not count.
    Unkept(bool),
    /// How much of its disk this node uses.
    Disk(Capacity),
    /// The options in force from now on.
    Options(Options),
}

/// The outputs of a node's control actor.
#[derive(Debug)]
pub enum ControlOut {
    /// Keep a link to this peer, at this address from now on.
    Connect {
        /// Which peer.
        name: NodeName,
        /// `host:port`.
        address: String,
    },
    /// Stop maintaining a link to this peer.
    Disconnect {
        /// Which peer.
        seat: Seat,
    },
    /// Send a message to a peer. It may be lost silently.
    Send {
        /// Which peer.
        to: Seat,
        /// The message.
        message: Message,
    },
    /// Push this to every shard.
    View(View),
    /// Clamp the wall clock given to the shards to these bounds.
    Clocks(ClockBounds),
    /// Persist this state, then send [`ControlIn::Persisted`]. A node without persistence sends it
    /// at once.
    Keep {
        /// A strictly increasing sequence number.
        number: u64,
        /// Replaces the previously persisted state.
        state: paxos::State,
    },
    /// Answer an operator.
    Answer {
        /// The caller that gave the order.
        caller: CallerId,
        /// The epoch of the resulting ring, or why the order was rejected.
        result: Result<Epoch, OrderRefused>,
    },
    /// This node is no longer a member and holds no records that others lack. It may stop.
    Left,
    /// The cluster has gone on from a past that is not this node's. The node must stop, and an operator must discard one of the two.
    DeclaredLost {
        /// A member of that cluster.
        by: NodeName,
        /// If its ring is of another history than this node's: a namespace in which they differ.
        forked: Option<String>,
    },
    /// No ring can be formed. The node must stop and report why.
    Impossible(NoRing),
}

/// Membership and ring view.
pub struct Control {
    membership: Membership,
    reconfigurator: Reconfigurator,
    view: View,
    keeps_records: bool,
    /// The ring published to the shards.
    told: Option<Arc<Ring>>,
    /// Whether a member speaks no wire version with changes.
    has_old_wire: bool,
    lacks_watermarks: bool,
    /// What the shards were told about their disk.
    trust: Trust,
    /// The options that the shards were told.
    options: Options,
    from_membership: Outbox<membership::Out>,
    from_reconfigurator: Outbox<reconfigurator::Out>,
}

impl Control {
    /// The control actor of a node.
    #[must_use]
    pub fn new(settings: ControlSettings) -> Self {
        let membership = Membership::new(settings.me.seat(), settings.membership.clone());
        Self {
            membership,
            keeps_records: false,
            told: None,
            has_old_wire: false,
            lacks_watermarks: false,
            trust: Trust::default(),
            options: settings.options.clone(),
            reconfigurator: Reconfigurator::new(settings),
            view: View::default(),
            from_membership: Outbox::new(),
            from_reconfigurator: Outbox::new(),
        }
    }

    /// Configures a node whose shards persist their records. The shards get a ring only after it is
    /// persisted. Otherwise they would reject requests under the previous ring, yet revert to that
    /// ring after a restart.
    #[must_use]
    pub fn keeping_records(self) -> Self {
        Self { keeps_records: true, ..self }
    }

    /// The ring and the peers' health.
    #[must_use]
    pub fn view(&self) -> &View {
        &self.view
    }

    /// The last [`ControlOut::View`].
    #[must_use]
    pub fn view_of_shards(&self) -> View {
        let health = Health::clone(&self.view.health).with_trust(self.trust.clone());
        let health = health.with_options(self.options.clone());
        let health = health.lacking_watermarks(self.lacks_watermarks);
        let added = self.told.iter().flat_map(|ring| self.reconfigurator.added(ring));
        let health = health.with_added(added.map(|name| NamespaceId::of(name)).collect());
        let health = if self.has_old_wire { health.with_old_wire() } else { health };
        View { ring: self.told.clone(), health: Arc::new(health) }
    }

    /// The reconfigurator, with the members' statuses and the decisions made.
    #[must_use]
    pub fn reconfigurator(&self) -> &Reconfigurator {
        &self.reconfigurator
    }

    /// The result of applying `change` together with all pending changes.
    ///
    /// # Errors
    /// [`OrderRefused`] gives the reason why the change would be rejected.
    pub fn plan(&self, change: &Change) -> Result<Plan, OrderRefused> {
        self.reconfigurator.plan(change)
    }

    fn epoch(&self) -> Epoch {
        self.view.ring.as_ref().map(|ring| ring.epoch()).unwrap_or_default()
    }

    fn tell_reconfigurator(&mut self, now: Now, input: reconfigurator::In) {
        self.reconfigurator.handle(now, input, &mut self.from_reconfigurator);
    }

    fn tell_membership(&mut self, now: Now, input: membership::In) {
        self.membership.handle(now, input, &mut self.from_membership);
    }

    fn peer(&mut self, now: Now, from: Seat, message: Message, out: &mut Outbox<ControlOut>) {
        match message.body {
            Body::Request { id, request } => {
                let response = match request {
                    Request::Probe => {
                        // Otherwise many sidecars on one host would outvote the members' clocks.
                        let wall = Some(now.wall).filter(|_| !self.reconfigurator.is_sidecar());
                        Response::Alive { wall, tick: Some(now.tick), held_up_ms: 0 }
                    }
                    _ => Response::Refused(Refusal::NotReady),
                };
                let message = self.message(Body::Response { id, response });
                out.push(ControlOut::Send { to: from, message });
            }
            Body::Response { id, response: Response::Alive { wall, tick, .. } } => {
                self.tell_membership(now, membership::In::ProbeAnswered { from, id, wall, tick });
            }
            Body::Response { .. } => {}
            Body::Cast { .. } => {}
            Body::Leaving => self.tell_membership(now, membership::In::Leaving { from }),
            Body::NodeStatus(status) => {
                // A node may only report its own status.
                if status.member.seat() == from {
                    let name = status.member.name.clone();
                    let address = Arc::clone(&status.member.address);
                    self.tell_membership(now, membership::In::Met { name, address });
                    self.tell_reconfigurator(now, reconfigurator::In::NodeStatus(status));
                }
            }
            Body::Testimony(testimony) => {
                self.tell_reconfigurator(now, reconfigurator::In::Testimony { from, testimony });
            }
            Body::Ring(ring) => self.tell_reconfigurator(now, reconfigurator::In::Ring(ring)),
            Body::Paxos(word) => {
                self.tell_reconfigurator(now, reconfigurator::In::Paxos { from, word })
            }
        }
    }

    fn message(&self, body: Body) -> Message {
        Message { epoch: self.epoch(), body }
    }

    fn probe(&self, to: Seat, id: RequestId) -> ControlOut {
        let message = self.message(Body::Request { id, request: Request::Probe });
        ControlOut::Send { to, message }
    }

    fn leave(&self, out: &mut Outbox<ControlOut>) {
        for peer in self.view.health.peers() {
            let message = self.message(Body::Leaving);
            out.push(ControlOut::Send { to: peer.seat, message });
        }
    }

    /// Delivers messages between the two inner actors until none are left. `is_status` is whether a
    /// peer's status has arrived.
    fn route(&mut self, now: Now, is_status: bool, out: &mut Outbox<ControlOut>) {
        let mut has_changed = false;
        loop {
            if let Some(order) = self.from_reconfigurator.pop() {
                has_changed |= self.route_reconfigurator(now, order, out);
            } else if let Some(order) = self.from_membership.pop() {
                has_changed |= self.route_membership(now, order, out);
            } else {
                break;
            }
        }
        let may_tell = !self.keeps_records || self.reconfigurator.is_kept();
        let is_told =
            self.told.as_ref().map(Arc::as_ptr) == self.view.ring.as_ref().map(Arc::as_ptr);
        if may_tell && !is_told {
            has_changed = true;
            self.told.clone_from(&self.view.ring);
        }
        if has_changed || is_status {
            let known = self.reconfigurator.known();
            let is_old = self.view.ring.iter().any(|it| known.with_old_wire(it).next().is_some());
            has_changed |= is_old != std::mem::replace(&mut self.has_old_wire, is_old);
            let has_older = |it| known.with_wire_below(it, watermarks::WIRE_MIN).next().is_some();
            let lacks = is_old && self.view.ring.as_deref().is_some_and(has_older);
            has_changed |= lacks != std::mem::replace(&mut self.lacks_watermarks, lacks);
        }
        let verdict = match self.trust.verdict {
            // The shards leave this state under the ring that ends it.
            Verdict::RolledBack if !may_tell => Verdict::RolledBack,
            _ => self.reconfigurator.verdict(),
        };
        if (verdict, self.reconfigurator.doubts()) != (self.trust.verdict, &self.trust.doubts) {
            self.trust = Trust { verdict, doubts: self.reconfigurator.doubts().clone() };
            has_changed = true;
        }
        if self.options != *self.reconfigurator.options() {
            self.options.clone_from(self.reconfigurator.options());
            has_changed = true;
        }
        if has_changed {
            out.push(ControlOut::View(self.view_of_shards()));
        }
    }

    /// Returns whether the view has changed.
    fn route_reconfigurator(
        &mut self,
        now: Now,
        order: reconfigurator::Out,
        out: &mut Outbox<ControlOut>,
    ) -> bool {
        match order {
            reconfigurator::Out::Ring(ring) => {
                self.view.ring = Some(Arc::clone(&ring));
                self.tell_membership(now, membership::In::Ring(ring));
                return true;
            }
            reconfigurator::Out::Say { to, body } => {
                let message = self.message(body);
                out.push(ControlOut::Send { to, message });
            }
            reconfigurator::Out::Keep { number, state } => {
                out.push(ControlOut::Keep { number, state })
            }
            reconfigurator::Out::Answer { caller, result } => {
                out.push(ControlOut::Answer { caller, result });
            }
            reconfigurator::Out::Left => out.push(ControlOut::Left),
            reconfigurator::Out::DeclaredLost { by, forked } => {
                out.push(ControlOut::DeclaredLost { by, forked })
            }
            reconfigurator::Out::Impossible(why) => out.push(ControlOut::Impossible(why)),
        }
        false
    }

    /// Returns whether the view has changed.
    fn route_membership(
        &mut self,
        now: Now,
        order: membership::Out,
        out: &mut Outbox<ControlOut>,
    ) -> bool {
        match order {
            membership::Out::Connect { name, address } => {
                out.push(ControlOut::Connect { name, address });
            }
            membership::Out::Disconnect { seat } => out.push(ControlOut::Disconnect { seat }),
            membership::Out::Probe { to, id } => out.push(self.probe(to, id)),
            membership::Out::Clocks(bounds) => out.push(ControlOut::Clocks(bounds)),
            membership::Out::Health(health) => {
                self.view.health = Arc::clone(&health);
                self.tell_reconfigurator(now, reconfigurator::In::Health(health));
                return true;
            }
        }
        false
    }
}

impl Actor for Control {
    type In = ControlIn;
    type Out = ControlOut;

    fn handle(&mut self, now: Now, input: ControlIn, out: &mut Outbox<ControlOut>) {
        let is_status = matches!(
            input,
            ControlIn::Peer { message: Message { body: Body::NodeStatus(_), .. }, .. }
        );
        match input {
            ControlIn::Fact(fact) => {
                self.tell_membership(now, membership::In::Fact(fact.clone()));
                self.tell_reconfigurator(now, reconfigurator::In::Fact(fact));
            }
            ControlIn::LinkUp { seat, id } => {
                self.tell_membership(now, membership::In::LinkUp { seat, id });
                self.tell_reconfigurator(now, reconfigurator::In::Linked(seat));
            }
            ControlIn::LinkDown { seat } => {
                self.tell_membership(now, membership::In::LinkDown { seat });
            }
            ControlIn::Peer { from, message } => self.peer(now, from, message, out),
            ControlIn::Leave => self.leave(out),
            ControlIn::Shard { index, report } => {
                self.tell_reconfigurator(now, reconfigurator::In::Shard { index, report });
            }
            ControlIn::Order { caller, order } => {
                self.tell_reconfigurator(now, reconfigurator::In::Order { caller, order });
            }
            ControlIn::Finalize { caller } => {
                self.tell_reconfigurator(now, reconfigurator::In::Finalize { caller });
            }
            ControlIn::AcceptSuspects { caller, epoch } => {
                self.tell_reconfigurator(now, reconfigurator::In::AcceptSuspects { caller, epoch });
            }
            ControlIn::Persisted(number) => {
                self.tell_reconfigurator(now, reconfigurator::In::Persisted(number))
            }
            ControlIn::Options(options) => {
                self.tell_reconfigurator(now, reconfigurator::In::Options(options));
            }
            ControlIn::Disk(disk) => self.tell_reconfigurator(now, reconfigurator::In::Disk(disk)),
            ControlIn::Unkept(is_unkept) => {
                self.tell_reconfigurator(now, reconfigurator::In::Unkept(is_unkept));
            }
        }
        self.route(now, is_status, out);
    }

    fn deadline(&self) -> Option<Instant> {
        self.membership.deadline().into_iter().chain(self.reconfigurator.deadline()).min()
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<ControlOut>) {
        self.membership.wake(now, &mut self.from_membership);
        // After a pause, the reconfigurator would otherwise act on the health from before it.
        if self.from_membership.iter().any(|it| matches!(it, membership::Out::Health(_))) {
            self.route(now, false, out);
        }
        self.reconfigurator.wake(now, &mut self.from_reconfigurator);
        self.route(now, false, out);
    }
}
