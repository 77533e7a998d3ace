//! Performs a node's registry I/O: sequential requests, lease keep-alives, a watch, and a retry
//! when any of them fails.

use std::collections::VecDeque;
use std::time::Duration;

use peer_ring_core::actor::{Instant, Outbox};
use peer_ring_discovery_core::registry::{Change, In, Out, Registry, RegistryRequest as Core};

use super::{ClientRequest, Dialect, RegistryEvent};
use crate::topology::NodeIndex;
use crate::world::discovery::DiscoveryEvent;
use crate::world::discovery::line::{Alarm, Attempt, Attempts, BackendLines};
use crate::world::discovery::room::SourceContext;

/// How long an answer may take; production allows three seconds.
const PATIENCE: Duration = Duration::from_secs(2);
/// The maximum interval between lease keep-alives, as in production.
const BEAT_MAX: Duration = Duration::from_secs(5);

/// A node's client.
pub(super) struct RegistryClient {
    node: NodeIndex,
    dialect: Dialect,
    ttl: Duration,
    registry: Registry,
    out: Outbox<Out>,
    attempts: Attempts,
    state: ClientState,
    alarm: Alarm,
}

enum ClientState {
    /// The last attempt has failed.
    Resting { until: Instant },
    /// An attempt is in progress.
    Trying(ClientSession),
}

/// The state of an attempt in progress.
struct ClientSession {
    attempt: Attempt,
    /// The number of requests sent.
    questions: u32,
    /// The request in flight, which blocks all other work.
    asked: Option<PendingRequest>,
    /// The request that started the watch.
    watch: Option<u32>,
    /// Watch events not yet processed.
    news: VecDeque<Change>,
    lease: Option<LeaseKeepAlive>,
}

struct PendingRequest {
    number: u32,
    question: ClientRequest,
    /// When the answer is overdue.
    overdue: Instant,
}

/// A lease that is kept alive.
struct LeaseKeepAlive {
    lease: i64,
    /// The request that started the keep-alives.
    since: u32,
    is_lost: bool,
    next_beat: Instant,
    /// The response deadline of the last keep-alive, while it is unanswered.
    overdue: Option<Instant>,
}

impl RegistryClient {
    /// A client that has not started.
    pub fn new(room: &SourceContext<'_>, node: NodeIndex, dialect: Dialect) -> Self {
        Self {
            node,
            dialect,
            ttl: dialect.ttl(room, node),
            registry: Registry::new(room.name(node).clone()),
            out: Outbox::new(),
            attempts: Attempts::new(room, node),
            state: ClientState::Resting { until: Instant::default() },
            alarm: Alarm::default(),
        }
    }

    /// The lease to give back at the end.
    pub fn lease(&self) -> Option<i64> {
        self.registry.lease()
    }

    /// Makes an attempt.
    pub fn begin(&mut self, room: &mut SourceContext<'_>, lines: &mut BackendLines) {
        self.state = ClientState::Trying(ClientSession::new(self.attempts.begin()));
        self.registry.handle(In::Connected, &mut self.out);
        self.go_on(room, lines);
    }

    /// Handles a message from the registry.
    pub fn take(
        &mut self,
        room: &mut SourceContext<'_>,
        lines: &mut BackendLines,
        word: RegistryEvent,
    ) {
        let ClientState::Trying(session) = &mut self.state else {
            return;
        };
        match word {
            RegistryEvent::Answered { to, number, answer } if to == session.attempt => {
                self.take_answer(room, number, answer);
            }
            RegistryEvent::Watched { to, watch, news } if to == session.attempt => {
                if session.watch == Some(watch) {
                    session.news.push_back(news);
                }
            }
            RegistryEvent::Broken { to } if to == session.attempt => return self.give_up(room),
            RegistryEvent::Answered { .. }
            | RegistryEvent::Watched { .. }
            | RegistryEvent::Broken { .. } => return,
            RegistryEvent::Asked { .. }
            | RegistryEvent::GivenBack { .. }
            | RegistryEvent::Looked { .. }
            | RegistryEvent::Woken { .. } => unreachable!("{word:?} is not for a client"),
        }
        self.go_on(room, lines);
    }

    /// Handles expired deadlines.
    pub fn wake(&mut self, room: &mut SourceContext<'_>, lines: &mut BackendLines, tick: Instant) {
        if !self.alarm.rings(tick) {
            return;
        }
        let now = room.clock(self.node).tick;
        match &mut self.state {
            ClientState::Resting { until } if *until <= now => self.begin(room, lines),
            ClientState::Trying(session) if session.is_overdue(now) => self.give_up(room),
            ClientState::Trying(session) => {
                session.beat(room, lines, now, self.ttl);
                self.set_alarm(room);
            }
            ClientState::Resting { .. } => self.set_alarm(room),
        }
    }

    /// Resets the alarm after the node's clock rate or the next deadline has changed.
    pub fn wind(&mut self, room: &mut SourceContext<'_>) {
        self.alarm.clear();
        self.set_alarm(room);
    }

    fn set_alarm(&mut self, room: &mut SourceContext<'_>) {
        let deadline = match &self.state {
            ClientState::Resting { until } => Some(*until),
            ClientState::Trying(session) => session.deadline(),
        };
        let word = |tick| DiscoveryEvent::Registry(RegistryEvent::Woken { tick });
        self.alarm.set(room, self.node, deadline, word);
    }

    /// Performs pending work and processes watch events until the client must wait.
    fn go_on(&mut self, room: &mut SourceContext<'_>, lines: &mut BackendLines) {
        while let ClientState::Trying(session) = &mut self.state
            && session.asked.is_none()
        {
            if let Some(order) = self.out.pop() {
                match order {
                    Out::Say(fact) => room.say(self.node, fact),
                    Out::Warn(_) => {}
                    Out::Ask(question) => self.ask(room, lines, ClientRequest::Decided(question)),
                }
            } else if self.dialect == Dialect::Zookeeper
                && let Some(Change { name, .. }) = session.news.pop_front()
            {
                self.ask(room, lines, ClientRequest::Read { name });
            } else if let Some(input) = session.next() {
                self.registry.handle(input, &mut self.out);
            } else {
                break;
            }
        }
        self.set_alarm(room);
    }

    /// Sends a request that blocks all other work.
    fn ask(
        &mut self,
        room: &mut SourceContext<'_>,
        lines: &mut BackendLines,
        question: ClientRequest,
    ) {
        let ClientState::Trying(session) = &mut self.state else {
            return;
        };
        let number = session.ask(room, lines, question.clone());
        match question {
            ClientRequest::Decided(Core::Watch) => session.watch = Some(number),
            ClientRequest::Decided(Core::Grant) => session.lease = None,
            ClientRequest::Decided(Core::List | Core::KeepAlive { .. } | Core::Announce { .. })
            | ClientRequest::Beat { .. }
            | ClientRequest::Read { .. } => {}
        }
        let overdue = room.clock(self.node).tick + PATIENCE;
        session.asked = Some(PendingRequest { number, question, overdue });
    }

    fn take_answer(&mut self, room: &SourceContext<'_>, number: u32, answer: Option<In>) {
        let ClientState::Trying(session) = &mut self.state else {
            return;
        };
        let Some(asked) = session.asked.take_if(|asked| asked.number == number) else {
            return session.take_beat(number, answer.is_some());
        };
        let now = room.clock(self.node).tick;
        if let (ClientRequest::Decided(Core::KeepAlive { lease }), None) = (asked.question, &answer)
        {
            let (next_beat, overdue) = (now, None);
            let kept = LeaseKeepAlive { lease, since: number, is_lost: false, next_beat, overdue };
            session.lease = Some(kept);
        }
        if let Some(In::Listed { .. }) = answer {
            self.attempts.work(now);
        }
        if let Some(input) = answer {
            self.registry.handle(input, &mut self.out);
        }
    }

    /// Ends the attempt. Facts already decided are reported; the rest will be requested again.
    fn give_up(&mut self, room: &mut SourceContext<'_>) {
        for order in self.out.drain() {
            if let Out::Say(fact) = order {
                room.say(self.node, fact);
            }
        }
        let until = self.attempts.fail(room.clock(self.node).tick);
        self.state = ClientState::Resting { until };
        self.set_alarm(room);
    }
}

impl ClientSession {
    fn new(attempt: Attempt) -> Self {
        let (questions, asked, watch, lease) = (0, None, None, None);
        Self { attempt, questions, asked, watch, news: VecDeque::new(), lease }
    }

    fn ask(
        &mut self,
        room: &mut SourceContext<'_>,
        lines: &mut BackendLines,
        question: ClientRequest,
    ) -> u32 {
        self.questions += 1;
        let (by, number) = (self.attempt, self.questions);
        lines.ask(
            room,
            by.node,
            DiscoveryEvent::Registry(RegistryEvent::Asked { by, number, question }),
        );
        number
    }

    /// The next input to process.
    fn next(&mut self) -> Option<In> {
        let kept = self.lease.as_mut();
        self.news.pop_front().map(|news| In::Changed(vec![news])).or_else(|| {
            let is_lost = std::mem::take(&mut kept?.is_lost);
            is_lost.then_some(In::LeaseLost)
        })
    }

    fn take_beat(&mut self, number: u32, is_lost: bool) {
        if let Some(kept) = self.lease.as_mut().filter(|kept| kept.since < number) {
            kept.overdue = None;
            kept.is_lost |= is_lost;
        }
    }

    fn beat(
        &mut self,
        room: &mut SourceContext<'_>,
        lines: &mut BackendLines,
        now: Instant,
        ttl: Duration,
    ) {
        let is_idle = self.asked.is_none();
        let kept = self.lease.as_mut().filter(|kept| is_idle && kept.next_beat <= now);
        let Some(kept) = kept else {
            return;
        };
        kept.next_beat = now + (ttl / 3).min(BEAT_MAX);
        kept.overdue.get_or_insert(now + PATIENCE);
        let lease = kept.lease;
        self.ask(room, lines, ClientRequest::Beat { lease });
    }

    fn is_overdue(&self, now: Instant) -> bool {
        match (&self.asked, &self.lease) {
            (Some(asked), _) => asked.overdue <= now,
            (None, Some(LeaseKeepAlive { overdue, .. })) => {
                overdue.is_some_and(|overdue| overdue <= now)
            }
            (None, None) => false,
        }
    }

    /// The next deadline. A client that waits for a response does nothing else.
    fn deadline(&self) -> Option<Instant> {
        let of_lease = |kept: &LeaseKeepAlive| {
            kept.overdue.map_or(kept.next_beat, |it| it.min(kept.next_beat))
        };
        match &self.asked {
            Some(asked) => Some(asked.overdue),
            None => self.lease.as_ref().map(of_lease),
        }
    }
}
