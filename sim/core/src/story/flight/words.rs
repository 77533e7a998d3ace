//! Formats actor turns: one line for the input and one for each output.

use std::collections::BTreeMap;

use bytes::Bytes;
use peer_ring_core::app::AppPanic;
use peer_ring_core::clocks::ClockBounds;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::{AppId, CallerId, RequestId, Seat};
use peer_ring_core::membership::Fact;
use peer_ring_core::peer::{Body, Lane, Message};
use peer_ring_core::reconfiguration::node_status::{Progress, Report};
use peer_ring_core::reconfiguration::paxos::State;
use peer_ring_core::view::View;
use peer_ring_core::wiring::{ControlIn, ControlOut, ShardIn, ShardOut};
use peer_ring_proto::flight::{RecordingHeader, TurnInput};

use crate::story;
use crate::story::flight::{Orders, Turn};
use crate::story::message::{MessageFormatter, app_of, plan_of};
use crate::story::names::Names;

/// Formats turns, using the peers' names from discovery.
pub struct Words<'a> {
    words: &'a dyn story::Words,
    names: Names,
    /// The app of each pending reply.
    replies: BTreeMap<ReplyRecipient, AppId>,
}

/// A party that waits for an app's reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ReplyRecipient {
    /// A client of the node.
    Caller(CallerId),
    /// A peer that sent this node a request.
    Peer(Seat, RequestId),
    /// This node, which sent a peer a request.
    Own(Seat, RequestId),
}

impl<'a> Words<'a> {
    /// Creates a formatter for the node with this header.
    #[must_use]
    pub fn new(header: &RecordingHeader, words: &'a dyn story::Words) -> Self {
        let mut names = Names::since(header.started);
        names.learn_data(header.name(), header.node());
        Self { words, names, replies: BTreeMap::new() }
    }

    /// Collects names and pending replies from a turn. Call this for every turn.
    pub fn learn(&mut self, turn: &Turn) {
        match &turn.entry.step {
            TurnInput::Control(ControlIn::Fact(Fact::Seen(sighting))) => {
                self.names.learn(&sighting.name)
            }
            TurnInput::Control(ControlIn::Peer { message, .. }) => {
                self.names.learn_from(&message.body)
            }
            TurnInput::Shard(_, ShardIn::Ask { caller, ask }) => {
                self.replies.insert(ReplyRecipient::Caller(*caller), ask.app);
            }
            TurnInput::Shard(_, ShardIn::Peer { from, message }) => {
                self.expect(message, |id| ReplyRecipient::Peer(*from, id));
            }
            TurnInput::Control(_)
            | TurnInput::Shard(..)
            | TurnInput::NextView(_)
            | TurnInput::NextParcel { .. }
            | TurnInput::Wake(_) => {}
        }
        if let Orders::Shard(orders) = &turn.orders {
            for order in orders {
                if let ShardOut::Send { to, message } | ShardOut::SendSoon { to, message } = order {
                    self.expect(message, |id| ReplyRecipient::Own(*to, id));
                }
            }
        }
    }

    fn expect(&mut self, message: &Message, waiting: impl Fn(RequestId) -> ReplyRecipient) {
        if let Body::Request { id, request } = &message.body
            && let Some(app) = app_of(request)
        {
            self.replies.insert(waiting(*id), app);
        }
    }

    /// The name of the node on `seat`.
    #[must_use]
    pub fn name(&self, seat: Seat) -> String {
        self.names.node(seat)
    }

    /// A formatter for messages and records.
    pub(super) fn teller(&self) -> MessageFormatter<'_> {
        MessageFormatter { words: self.words, names: &self.names }
    }

    /// Formats an actor's input.
    #[must_use]
    pub fn input(&self, step: &TurnInput) -> String {
        match step {
            TurnInput::Control(input) => self.control_input(input),
            TurnInput::Shard(_, input) => self.shard_input(input),
            TurnInput::NextView(_) => "the next view from control".to_owned(),
            TurnInput::NextParcel { from, .. } => format!("records from shard {from}"),
            TurnInput::Wake(_) => "its deadline has come".to_owned(),
        }
    }

    /// Formats an actor's outputs, one per line.
    #[must_use]
    pub fn orders(&self, orders: &Orders) -> Vec<String> {
        match orders {
            Orders::Control(orders) => orders.iter().map(|it| self.control_order(it)).collect(),
            Orders::Shard(orders) => orders.iter().map(|it| self.shard_order(it)).collect(),
        }
    }

    fn control_input(&self, input: &ControlIn) -> String {
        match input {
            ControlIn::Fact(Fact::Seen(sighting)) => {
                format!("discovery: {} at {}", sighting.name, sighting.address)
            }
            ControlIn::Fact(Fact::Lost(name)) => format!("discovery: {name} is gone"),
            ControlIn::Fact(Fact::Settled) => "discovery: that is all".to_owned(),
            ControlIn::LinkUp { seat, id } => {
                format!("a link to {} stands, its id is {id}", self.name(*seat))
            }
            ControlIn::LinkDown { seat } => format!("the link to {} broke", self.name(*seat)),
            ControlIn::Peer { from, message } => self.heard(*from, message),
            ControlIn::Leave => "the node is told to stop".to_owned(),
            ControlIn::Shard { index, report } => {
                format!("shard {index} reports {}", self.report(report))
            }
            ControlIn::AcceptSuspects { caller, epoch } => {
                format!("operator {} accepts the suspects of ring {epoch}", caller.0)
            }
            ControlIn::Finalize { caller } => {
                format!("operator {} finalizes the upgrade", caller.0)
            }
            ControlIn::Order { caller, order } => {
                format!("operator {} orders: {order:?}", caller.0)
            }
            ControlIn::Persisted(number) => format!("kept on disk: all up to {number}"),
            ControlIn::Options(options) => format!("the node has new options: {options:?}"),
            ControlIn::Disk(disk) => format!("the data directory has {} bytes", disk.used),
            ControlIn::Unkept(true) => "the disk takes no records".to_owned(),
            ControlIn::Unkept(false) => "the disk takes records again".to_owned(),
        }
    }

    fn shard_input(&self, input: &ShardIn) -> String {
        match input {
            ShardIn::View(view) => self.view(view),
            ShardIn::Parcel(parcel) => format!("records from shard {}", parcel.from),
            ShardIn::Ask { caller, ask } => format!("caller {} asks: {}", caller.0, self.ask(ask)),
            ShardIn::Abandon(caller) => format!("caller {} does not wait any more", caller.0),
            ShardIn::Peer { from, message } => self.heard(*from, message),
            ShardIn::Undelivered { to, id, may_have_arrived } => {
                let may = if *may_have_arrived { ", or perhaps was" } else { "" };
                format!("{} to {} was not delivered{may}", number(*id), self.name(*to))
            }
            ShardIn::LinkLost { seat, lane } => {
                let lane = match lane {
                    Lane::Foreground => "link",
                    Lane::Background => "background link",
                };
                format!("the {lane} to {} broke", self.name(*seat))
            }
            ShardIn::Loaded(loaded) => {
                format!("load {} is done: {} values", loaded.number, loaded.records.len())
            }
            ShardIn::Repair(None) => "an operator asks for a repair".to_owned(),
            ShardIn::Repair(Some(only)) => {
                format!("an operator asks for a repair of partition {only}")
            }
            ShardIn::RequestLimits(limits) => format!("requests have new limits: {limits:?}"),
            ShardIn::TransferRate(rate) => format!("transfers may take {rate} bytes a second"),
            ShardIn::MemoryLimit(bytes) => format!("records may take {bytes} bytes of memory"),
            ShardIn::Stopping => "the node is about to stop".to_owned(),
            ShardIn::Persisted(number) => format!("kept on disk: all up to {number}"),
        }
    }

    fn control_order(&self, order: &ControlOut) -> String {
        match order {
            ControlOut::Connect { name, address } => format!("keep a link to {name} at {address}"),
            ControlOut::Disconnect { seat } => format!("keep no link to {}", self.name(*seat)),
            ControlOut::Send { to, message } => self.said(*to, message),
            ControlOut::View(view) => format!("to all shards: {}", self.view(view)),
            ControlOut::Clocks(ClockBounds { earliest, latest }) => {
                format!(
                    "keep the wall clock between {earliest} and {latest} ms past the monotonic one"
                )
            }
            ControlOut::Keep { number, state } => format!("keep as {number}: {}", self.kept(state)),
            ControlOut::Answer { caller, result: Ok(epoch) } => {
                format!("answer operator {}: ring {epoch} is to come", caller.0)
            }
            ControlOut::Answer { caller, result: Err(why) } => {
                format!("answer operator {}: refused, {why}", caller.0)
            }
            ControlOut::Left => "the node has left, and may stop".to_owned(),
            ControlOut::DeclaredLost { .. } => {
                "the node was declared lost, and must stop".to_owned()
            }
            ControlOut::Impossible(why) => format!("there can be no ring: {why}"),
        }
    }

    fn shard_order(&self, order: &ShardOut) -> String {
        match order {
            ShardOut::Send { to, message } | ShardOut::SendSoon { to, message } => {
                self.said(*to, message)
            }
            ShardOut::RolledBack(partition) => {
                format!("partition {partition} was rolled back, and recovers")
            }
            ShardOut::Lost(partition, loss) => {
                format!("partition {partition} reports a loss: {loss:?}")
            }
            ShardOut::AppPanicked(AppPanic { app, message, .. }) => {
                format!("say that the app {app} panicked: {message}")
            }
            ShardOut::TickFailed { app, failure } => {
                format!("say that a tick of the app {app} failed: {failure}")
            }
            ShardOut::Announce { records, .. } => format!("announce {} records", records.len()),
            ShardOut::Parcel { to, .. } => format!("give records to shard {to}"),
            ShardOut::Report(report) => format!("report {}", self.report(report)),
            ShardOut::Load(load) => {
                format!("read the disk, as load {}: {} values", load.number, load.keys.len())
            }
            ShardOut::Persist(order) => {
                format!("keep on disk, as number {}: {} changes", order.number, order.changes.len())
            }
            ShardOut::Reply { caller, result, hints } => {
                let hints =
                    if *hints > 0 { format!(", with {hints} hints") } else { String::new() };
                format!("answer caller {}: {}{hints}", caller.0, self.result(*caller, result))
            }
        }
    }

    fn heard(&self, from: Seat, message: &Message) -> String {
        let app = |id| self.replies.get(&ReplyRecipient::Own(from, id)).copied();
        format!("from {}: {}", self.name(from), self.message(message, app))
    }

    fn said(&self, to: Seat, message: &Message) -> String {
        let app = |id| self.replies.get(&ReplyRecipient::Peer(to, id)).copied();
        format!("to {}: {}", self.name(to), self.message(message, app))
    }

    fn message(&self, message: &Message, app: impl Fn(RequestId) -> Option<AppId>) -> String {
        let (number, app) = match &message.body {
            Body::Request { id, .. } => (number(*id) + " ", None),
            Body::Response { id, .. } => (number(*id) + " ", app(*id)),
            Body::Leaving
            | Body::Testimony(_)
            | Body::Cast { .. }
            | Body::NodeStatus(_)
            | Body::Ring(_)
            | Body::Paxos(_) => (String::new(), None),
        };
        format!("{number}{}", self.teller().message(message, app))
    }

    fn report(&self, report: &Report) -> String {
        match report {
            Report::Progress(Progress {
                epoch, pending, strays, bytes, under_replicated, ..
            }) => {
                format!(
                    "under ring {epoch}: {pending} replicas pending, {strays} strays, {bytes} \
                     bytes, {under_replicated} partitions under-replicated"
                )
            }
            Report::Written => "that records were written".to_owned(),
            Report::Stranded(it) => format!("that partition {} needs a generation", it.partition),
            Report::Suspect { partition, counts, .. } => {
                format!("that partition {partition} may be torn, for the replica counts {counts:?}")
            }
            Report::OtherRing(peer) => format!("that {} knows another ring", self.name(*peer)),
        }
    }

    fn ask(&self, ask: &Ask) -> String {
        let Ask { app, plan, command, timeout, .. } = ask;
        let timeout_ms = timeout.as_millis();
        format!("{}, {}, within {timeout_ms} ms", self.words.command(*app, command), plan_of(plan))
    }

    fn result(&self, caller: CallerId, result: &Result<Bytes, Failure>) -> String {
        let app = self.replies.get(&ReplyRecipient::Caller(caller)).copied();
        match result {
            Ok(reply) => self.teller().reply(app, reply),
            Err(failure) => format!("failed: {failure}"),
        }
    }

    /// Formats a voter's persisted state.
    fn kept(&self, State { ring, promised, accepted, .. }: &State) -> String {
        let ring =
            ring.as_ref().map_or_else(|| "no ring".to_owned(), |r| format!("ring {}", r.epoch()));
        let accepted = match accepted {
            Some((ballot, _)) => format!("accepted {}", self.names.ballot(*ballot)),
            None => "accepted nothing".to_owned(),
        };
        format!("{ring}, promised {}, {accepted}", self.names.ballot(*promised))
    }

    fn view(&self, view: &View) -> String {
        let ring = match &view.ring {
            Some(ring) => format!("ring {} of {} members", ring.epoch(), ring.members().len()),
            None => "no ring".to_owned(),
        };
        let peer = |peer: &peer_ring_core::view::PeerHealth| {
            format!("{} {}", self.name(peer.seat), peer.state.as_str())
        };
        let peers: Vec<_> = view.health.peers().iter().map(peer).collect();
        if peers.is_empty() { ring } else { format!("{ring}; {}", peers.join(", ")) }
    }
}

/// The end of a request id, which is enough to distinguish concurrent requests.
fn number(id: RequestId) -> String {
    let lane = if id.is_background() { "background " } else { "" };
    format!("{lane}#{:06x}", id.0 >> 8 & 0xff_ffff)
}
