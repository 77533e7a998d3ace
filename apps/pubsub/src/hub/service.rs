//! The hub as a [`Service`], which the runtime and the simulator host.

use std::convert::Infallible;

use peer_ring_core::actor::{Actor, Instant, Now, Outbox};
use peer_ring_core::peer::Entry;
use peer_ring_core::service::{self, Cluster, Service};
use peer_ring_kv_core::history::Update;
use peer_ring_kv_core::{Command, Kv, Reply};

use super::{Hub, In, Neighbours, Out, SubscriberId, Ticket};
use crate::message::Space;

/// The name of the service, and of its rights.
pub(crate) const NAME: &str = "pubsub";

/// The orders of a hub that are for the callers on its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LocalEvent {
    /// See [`Out::Wake`].
    Wake(SubscriberId),
    /// See [`Out::Dropped`].
    Dropped(SubscriberId),
    /// See [`Out::Synced`].
    Synced(Ticket),
}

impl Service for Hub {
    const NAME: &'static str = NAME;
    type App = Kv;
    /// Callers use the hub's methods, which borrow their messages.
    type Request = Infallible;
    type Event = LocalEvent;

    fn take_announced(&mut self, records: &[Entry], out: &mut Outbox<Out>) -> bool {
        let is_watched = self.broker.has_interest_in(Space::Prompts);
        if is_watched {
            self.prompt(records, out);
        }
        is_watched
    }

    /// The heads of collections are announced too, apart from updates.
    fn may_concern(records: &[Entry]) -> bool {
        records.first().is_some_and(Update::is_announced)
    }
}

impl Actor for Hub {
    type In = service::In<Reply, Infallible>;
    type Out = Out;

    fn handle(&mut self, now: Now, input: Self::In, out: &mut Outbox<Out>) {
        match input {
            service::In::Cluster(Cluster { own, view, linked, .. }) => {
                let neighbours = Neighbours::of(own, &view, &linked);
                self.note_links(linked);
                Self::handle(self, now, In::Neighbours(neighbours), out);
            }
            service::In::Cast(from, packet) => {
                Self::handle(self, now, In::Cast(from, &packet), out);
            }
            service::In::Reply(number, reply) => {
                Self::handle(self, now, In::Reply(Ticket(number), reply), out);
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Instant> {
        Self::deadline(self)
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        Self::wake(self, now, out);
    }
}

impl From<Out> for service::Out<Command, LocalEvent> {
    fn from(order: Out) -> Self {
        match order {
            Out::Cast { to, payload } => Self::Cast(to, payload),
            Out::Ask(ticket, command) => Self::Ask(ticket.0, command),
            Out::Wake(id) => Self::Event(LocalEvent::Wake(id)),
            Out::Dropped(id) => Self::Event(LocalEvent::Dropped(id)),
            Out::Synced(ticket) => Self::Event(LocalEvent::Synced(ticket)),
        }
    }
}
