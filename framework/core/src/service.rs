//! A **service**: an actor that each node runs beside its apps, with state outside the records.
//!
//! An [`App`] only answers commands. A service can also act by itself: it casts messages to the same service on other
//! nodes, runs commands of its app, and has a deadline. It starts empty whenever its node starts.
//!
//! ```text
//!                 In::Cast |  ^ Out::Cast         peers
//!                          v  |
//!   local    In::Request  .---------.  Out::Ask
//!   callers ------------> | service | ----------> its app
//!           <------------ '---------' <----------
//!             Out::Event       ^       In::Reply, announced records
//!                              | In::Cluster
//! ```
//!
//! A **host** runs it: `Builder::service` in production, and `Campaign::service` in the simulator. The host calls
//! [`Actor::wake`] after each input or batch of inputs, and at the deadline. So a service may queue work in
//! [`Actor::handle`], and send it together when it is woken.
//!
//! - It runs under one lock, on the thread that has the input, and must not block.
//! - `Handle::start_service` adds one to a running node. `ServiceHandle::call` calls its own methods.
//! - A node may have several services with different names; a simulated one has up to 32.
//! - To play a service's callers under faults, keep `Services` in a subject, as
//!   `sim/queue/src/blocking.rs` does. For several services, use `Services::numbered`.
//! - `App::ANNOUNCED` or `ANNOUNCED_VALUES` tells the proposer's node that a change has written certain records.
//! - Without an actor, use `Handle::casts` and `Handle::on_announced`. `Handle::service` holds one value for the whole node.

use bytes::Bytes;

use crate::actor::{Actor, Outbox};
use crate::app::App;
use crate::entry::Entry;
use crate::failure::Failure;
use crate::id::Seat;
use crate::view::View;

/// An actor that each node runs. Its outputs are [`Out`], or a type of its own that converts to that.
pub trait Service:
    Actor<In = InOf<Self>, Out: Into<OutOf<Self>> + Send> + Send + Sized + 'static
{
    /// Its name. Casts go to the service of the same name, so it must never change.
    const NAME: &'static str;
    /// The app whose commands it runs, and whose announced records it sees.
    type App: App;
    /// A message from a caller on its node.
    type Request;
    /// A message to the callers on its node.
    type Event: Send;

    /// Takes [announced](App::ANNOUNCED) records, and returns whether they have given it work. Only then is it woken.
    ///
    /// This is on the path of writes. So the records are borrowed, and no clock is read.
    fn take_announced(&mut self, _records: &[Entry], _out: &mut Outbox<Self::Out>) -> bool {
        false
    }

    /// Whether it needs announced records now. While it does not, a write does not take its lock.
    fn is_listening(&self) -> bool {
        true
    }

    /// Whether these announced records could ever concern it. Others do not take its lock.
    fn may_concern(_records: &[Entry]) -> bool {
        true
    }
}

/// The inputs of the service `S`.
pub type InOf<S> = In<<<S as Service>::App as App>::Reply, <S as Service>::Request>;

/// The outputs of the service `S`.
pub type OutOf<S> = Out<<<S as Service>::App as App>::Command, <S as Service>::Event>;

/// What a service is told. It should ignore the variants of later releases.
#[derive(Debug)]
#[non_exhaustive]
pub enum In<Reply, Request> {
    /// The ring, the peers' health or the links may have changed. This is also the first input.
    Cluster(Cluster),
    /// A peer's service has sent these bytes.
    Cast(Seat, Bytes),
    /// The [`Out::Ask`] with this number has ended.
    Reply(u64, Result<Reply, Failure>),
    /// A caller on this node has sent a message.
    Request(Request),
}

/// What a service orders. The host performs the orders in sequence.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Out<Command, Event> {
    /// Send these bytes to a peer's service. They arrive at most once.
    Cast(Seat, Bytes),
    /// Run a command with the default timeout, and report with [`In::Reply`] under this number.
    Ask(u64, Command),
    /// Tell the callers on this node.
    Event(Event),
}

/// What a node knows of its cluster.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Cluster {
    /// The node's own seat.
    pub own: Seat,
    /// The ring, and the health of its members.
    pub view: View,
    /// The peers, members or not, that have a link for casts.
    pub linked: Vec<Seat>,
}

/// What a host gives to the constructor of a service.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Start {
    /// A random number that is new at each start of a node.
    pub seed: u64,
    /// Whether the node is a sidecar.
    pub is_sidecar: bool,
}

impl Cluster {
    /// The cluster as the node on `own` knows it.
    #[must_use]
    pub fn new(own: Seat, view: View, linked: Vec<Seat>) -> Self {
        Self { own, view, linked }
    }
}

impl Start {
    /// A start with this seed.
    #[must_use]
    pub fn new(seed: u64, is_sidecar: bool) -> Self {
        Self { seed, is_sidecar }
    }
}
