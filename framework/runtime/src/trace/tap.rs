//! Watches a shard's inputs and outputs for those of traced commands.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::actor::{Instant, Now, Outbox};
use peer_ring_core::coordinator::{Ask, Client};
use peer_ring_core::id::{CallerId, RequestId, Seat};
use peer_ring_core::peer::{Body, Lane, Message, Request};
use peer_ring_core::wiring::{Shard, ShardIn, ShardOut};

use super::event::{Cast, Event, Hop, LOST, Outcome, TraceKey, What, name_of, now_us, outcome_of};
use super::{Collector, LINGER, Wanted};
use crate::links::table::CastQueues;

/// The most that a shard follows for its peers. Sampling stops at half of that, and a trace that somebody
/// waits for is begun up to twice that.
const FOLLOWED_MAX: usize = 64;
/// How long a request may take to arrive after the cast that announces it.
const ANNOUNCED_FOR: Duration = Duration::from_secs(5);
/// No command is followed for longer.
pub(super) const FOLLOWED_FOR: Duration = Duration::from_secs(60);

/// The tracing of one shard.
pub(crate) struct Tap {
    seat: Seat,
    collector: Arc<Collector>,
    casts: CastQueues,
    followed: Vec<Followed>,
    /// Their open requests. A command that arrives by two ways shares its rounds with itself.
    open: Vec<(TraceKey, Hop)>,
    /// Whether the shard's next outputs are caused by a timer.
    is_woken: bool,
}

/// A caller's command, or a peer's request that serves one.
struct Followed {
    trace: TraceKey,
    client: Client,
    /// The peer's request.
    within: Option<Hop>,
    /// The command, until the shard has first handled it.
    command: Option<Bytes>,
    /// The ids under which its requests are sent.
    ids: Vec<RequestId>,
    /// Its requests that have no answer yet.
    open: Vec<Hop>,
    detour: Option<&'static str>,
    has_ended: bool,
    /// `None` until the shard's next turn.
    until: Option<Instant>,
    /// Not yet sent to the collector.
    events: Vec<Event>,
}

impl Tap {
    pub fn new(seat: Seat, collector: Arc<Collector>, casts: CastQueues) -> Self {
        Self { seat, collector, casts, followed: Vec::new(), open: Vec::new(), is_woken: false }
    }

    /// Whether it follows anything. Only then must it see the shard's inputs and outputs.
    #[inline]
    pub fn is_on(&self) -> bool {
        !self.followed.is_empty()
    }

    /// Begins the trace of a caller's command, which the shard gets next.
    pub fn begin(&mut self, now: Now, (caller, ask): (CallerId, &Ask), wanted: Wanted) {
        let max = if wanted.done.is_some() { 2 * FOLLOWED_MAX } else { FOLLOWED_MAX / 2 };
        if self.followed.len() < max
            && let Some(trace) = self.collector.begin(ask, wanted)
        {
            let (command, until) = (Some(ask.command.clone()), Some(now.tick + FOLLOWED_FOR));
            let followed = Followed::new(trace, Client::Caller(caller), None);
            self.followed.push(Followed { command, until, ..followed });
        }
    }

    /// Expects a peer's request.
    pub(super) fn watch(&mut self, trace: TraceKey, hop: Hop) {
        let is_known = |it: &Followed| it.trace == trace && it.within == Some(hop) && !it.has_ended;
        if self.followed.len() < FOLLOWED_MAX && !self.followed.iter().any(is_known) {
            let client = Client::Peer(Seat(hop.from), RequestId(hop.id));
            self.followed.push(Followed::new(trace, client, Some(hop)));
        }
    }

    /// Sees an input before the shard does; `None` if a timer wakes it.
    pub fn see_input(&mut self, now: Now, input: Option<&ShardIn>) {
        self.is_woken = input.is_none();
        for followed in &mut self.followed {
            followed.until.get_or_insert(now.tick + ANNOUNCED_FOR);
            if let Some(input) = input {
                followed.see_input(now, input);
            }
        }
    }

    /// Sees the shard's outputs before they are performed.
    pub fn see_outputs(&mut self, now: Now, shard: &Shard, outputs: &Outbox<ShardOut>) {
        let mut all = std::mem::take(&mut self.followed);
        self.open.clear();
        all.iter().for_each(|it| self.open.extend(it.open.iter().map(|hop| (it.trace, *hop))));
        all.retain_mut(|followed| {
            followed.locate(shard);
            outputs.iter().for_each(|output| self.see_output(now, shard, followed, output));
            followed.command = None;
            self.report(followed);
            let is_over = followed.has_ended && followed.open.is_empty();
            !is_over && followed.until.is_none_or(|until| now.tick < until)
        });
        self.followed = all;
    }

    fn see_output(&mut self, now: Now, shard: &Shard, followed: &mut Followed, output: &ShardOut) {
        match output {
            ShardOut::Reply { caller, result, .. }
                if followed.client == Client::Caller(*caller) =>
            {
                let outcome = result.as_ref().map(|_| "ok".to_owned()).map_err(ToString::to_string);
                followed.end(now, What::Ended(outcome));
            }
            ShardOut::Send { to, message: Message { body, .. } }
            | ShardOut::SendSoon { to, message: Message { body, .. } } => {
                match (body, followed.within) {
                    (Body::Request { id, request }, _) if followed.is_served_by(*id, request) => {
                        let hop = Hop { from: self.seat.0, to: to.0, id: id.0 };
                        self.follow_call(shard, followed, hop, request);
                    }
                    (Body::Response { id, .. }, Some(hop))
                        if followed.client == Client::Peer(*to, *id) && !followed.has_ended =>
                    {
                        followed.end(now, What::Responded(hop));
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }

    fn follow_call(&mut self, shard: &Shard, followed: &mut Followed, hop: Hop, request: &Request) {
        let partition = request.partition(|key| shard.partitions().of(key));
        let (Some(name), Some(partition)) = (name_of(request), partition) else { return };
        if self.open.contains(&(followed.trace, hop)) {
            return;
        }
        let is_round = matches!(request, Request::Change(_));
        let is_hedge =
            self.is_woken && !is_round && followed.open.iter().any(|open| open.to != hop.to);
        let name = if is_hedge { format!("{name} (hedge)") } else { name.to_owned() };
        let watch = Cast::Watch { trace: followed.trace, hop, partition: partition.0 };
        self.casts.send(Seat(hop.to), watch.into_message());
        self.open.push((followed.trace, hop));
        followed.open.push(hop);
        followed.note(What::Sent { hop, within: followed.within, name });
    }

    fn report(&self, followed: &mut Followed) {
        let (TraceKey { origin, number }, events) =
            (followed.trace, std::mem::take(&mut followed.events));
        if events.is_empty() {
            return;
        }
        match origin == self.seat.0 {
            true => self.collector.take(number, events),
            false => {
                _ = self.casts.send(Seat(origin), Cast::Events { number, events }.into_message())
            }
        }
    }
}

impl Followed {
    fn new(trace: TraceKey, client: Client, within: Option<Hop>) -> Self {
        Self {
            trace,
            client,
            within,
            command: None,
            ids: Vec::new(),
            open: Vec::new(),
            detour: None,
            has_ended: false,
            until: None,
            events: Vec::new(),
        }
    }

    fn see_input(&mut self, now: Now, input: &ShardIn) {
        let lost = || Err(LOST.to_owned());
        match input {
            ShardIn::Peer { from, message } => match (&message.body, self.within) {
                (Body::Request { id, request }, Some(hop))
                    if self.client == Client::Peer(*from, *id) && !self.has_ended =>
                {
                    match request {
                        Request::Cancel { .. } => return self.end(now, What::Responded(hop)),
                        Request::Forward { command, .. } => self.command = Some(command.clone()),
                        _ => {}
                    }
                    self.until = Some(now.tick + FOLLOWED_FOR);
                    self.note(What::Received(hop));
                }
                (Body::Response { id, response }, _) => {
                    let is_meant = |hop: &Hop| (hop.to, hop.id) == (from.0, id.0);
                    if let Some(outcome) = outcome_of(response) {
                        self.close(is_meant, &outcome);
                    }
                }
                _ => {}
            },
            ShardIn::Undelivered { to, id, .. } => {
                self.close(|hop| (hop.to, hop.id) == (to.0, id.0), &lost());
            }
            ShardIn::LinkLost { seat, lane: Lane::Foreground } => {
                self.close(|hop| hop.to == seat.0, &lost());
            }
            ShardIn::Abandon(caller)
                if self.client == Client::Caller(*caller) && !self.has_ended =>
            {
                self.end(now, What::Ended(Err("the caller went away".to_owned())));
            }
            _ => {}
        }
    }

    /// Asks the coordinator which requests serve the command now.
    fn locate(&mut self, shard: &Shard) {
        let Some(found) = shard.coordinator().whereabouts(self.client) else { return };
        for id in found.round.into_iter().chain([found.id]) {
            if !self.ids.contains(&id) {
                self.ids.push(id);
            }
        }
        if std::mem::replace(&mut self.detour, found.detour) != found.detour
            && let Some(text) = found.detour
        {
            self.note(What::Noted { within: self.within, text: text.to_owned() });
        }
    }

    fn is_served_by(&self, id: RequestId, request: &Request) -> bool {
        // A write that needs only the local replica has ended before it could be located.
        self.ids.contains(&id)
            || matches!(request, Request::Execute(it) if self.ids.is_empty() && Some(&it.command) == self.command.as_ref())
    }

    fn close(&mut self, is_meant: impl Fn(&Hop) -> bool, outcome: &Outcome) {
        while let Some(at) = self.open.iter().position(&is_meant) {
            let hop = self.open.remove(at);
            self.note(What::Answered(hop, outcome.clone()));
        }
    }

    fn end(&mut self, now: Now, what: What) {
        (self.has_ended, self.until) = (true, Some(now.tick + LINGER));
        self.note(what);
    }

    fn note(&mut self, what: What) {
        self.events.push(Event { at_us: now_us(), what });
    }
}
