//! The simulated clients. Each has one call in flight at a time.
//!
//! A client sends a call to a node, waits for the reply, and sends its next call when that is due.
//! A client that times out gives up with an unknown outcome. If its node dies, the client notices
//! immediately, and the outcome is also unknown.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::app;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::CallerId;
use peer_ring_core::key::Key;
use peer_ring_core::quorum::Need;

pub use crate::callers::{AUDITOR, EXTRA_CALLS_MAX, OPENER};
use crate::subject::dialogue::{Dialogue, Turn};
use crate::subject::journal::{Entry, Outcome};
use crate::subject::plan::{Patience, Plan, Planned};
use crate::subject::{Asking, EntryOf, JournalOf, Subject};
use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::random::Stream;
use crate::world::time::Time;

/// The timeout of each call on the healed cluster.
pub const TIMEOUT_AFTER_HEAL: Duration = Duration::from_secs(2);
const AMPLE: Patience = Patience {
    timeout: TIMEOUT_AFTER_HEAL,
    patience: TIMEOUT_AFTER_HEAL.saturating_add(Duration::from_millis(100)),
};
/// The length of a [`Turn::Pause`].
const PAUSE: Duration = Duration::from_millis(20);

/// The clients of a run.
pub struct Clients<'a, S: Subject> {
    subject: &'a S,
    plan: &'a Plan<S>,
    clients: Vec<SimClient>,
    journal: JournalOf<S>,
    /// The key and plan of each call in the journal, and whether that was its only request.
    asked: Vec<(Key, app::Plan, bool)>,
    /// The calls in flight that may make further requests, by their journal index.
    dialogues: BTreeMap<usize, Box<dyn Dialogue<S::Reply>>>,
    patience: Patience,
    phase: ClientsPhase,
}

/// Clients are idle until they **suffer**, that is, run under faults. Calls not started by the heal
/// are skipped. Then the clients **recover**.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientsPhase {
    Idle,
    Suffer,
    Recover {
        /// When the cluster was whole.
        since: Time,
    },
}

/// A finished or abandoned call.
pub struct FinishedCall<'a, S: Subject> {
    /// The call and its outcome.
    pub entry: &'a EntryOf<S>,
    /// The call's key.
    pub key: Key,
    /// The call's execution plan.
    pub plan: app::Plan,
    /// Whether it has made exactly one request. Otherwise the key and the plan are those of its last.
    pub has_one_request: bool,
}

impl<S: Subject> FinishedCall<'_, S> {
    /// Whether it is a write that got no reply in time.
    pub(super) fn is_timed_out_write(&self) -> bool {
        let is_timed_out = matches!(
            self.entry.outcome,
            Outcome::Unknown | Outcome::Failed { failure: Some(Failure::TimedOut { .. }), .. }
        );
        self.plan.writes() && is_timed_out
    }

    /// Whether it is a led write that began before `time`, and whose owner took too many others for down.
    pub(super) fn is_led_write_refused_before(&self, time: Time) -> bool {
        let is_refused = matches!(
            self.entry.outcome,
            Outcome::Failed { failure: Some(Failure::QuorumNotMet { .. }), .. }
        );
        self.plan.kind == app::Kind::Led && is_refused && self.entry.invoked.at < time
    }
}

/// One client.
#[derive(Default)]
struct SimClient {
    /// The plan indices of the remaining calls.
    todo: VecDeque<usize>,
    /// The journal index of the call in flight.
    waits_for: Option<usize>,
    /// When it gives up on that call. Each request of a dialogue has the whole time.
    gives_up_at: Option<Time>,
    /// Whether its dialogue goes on at that time instead.
    is_pausing: bool,
    /// The index of the last successful call.
    told: Option<usize>,
    /// The time of the alarm for the next turn. Alarms set earlier are ignored.
    alarm: Option<Time>,
}

/// The reason for waking a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alarm {
    /// It is the turn of this client.
    Turn(u32),
    /// The client of the call at this journal index has timed out.
    Patience(usize),
}

impl<'a, S: Subject> Clients<'a, S> {
    /// The clients of a plan, all idle.
    #[must_use]
    pub fn new(subject: &'a S, plan: &'a Plan<S>) -> Self {
        let mut clients: Vec<SimClient> = Vec::new();
        for (place, planned) in plan.calls.iter().enumerate() {
            let number = planned.client as usize;
            while clients.len() <= number {
                clients.push(SimClient::default());
            }
            clients[number].todo.push_back(place);
        }
        Self {
            subject,
            plan,
            clients,
            journal: JournalOf::<S>::default(),
            asked: Vec::new(),
            dialogues: BTreeMap::new(),
            patience: plan.patience,
            phase: ClientsPhase::Idle,
        }
    }

    /// The calls and their outcomes so far.
    #[must_use]
    pub fn journal(&self) -> &JournalOf<S> {
        &self.journal
    }

    /// Adds the generations that have begun to the journal.
    pub(super) fn note_renewals(&mut self, world: &World) {
        self.journal.renewals = world.renewals().to_vec();
    }

    /// The final journal of calls and outcomes.
    #[must_use]
    pub fn into_journal(self) -> JournalOf<S> {
        self.journal
    }

    /// Starts the clients.
    pub fn run_under_faults(&mut self, world: &mut World) {
        self.phase = ClientsPhase::Suffer;
        self.set_alarms(world);
    }

    /// Stops the clients from starting new calls.
    pub fn stop(&mut self) {
        self.phase = ClientsPhase::Idle;
    }

    /// Starts the calls planned for the healed cluster, with an ample timeout.
    pub fn recover(&mut self, world: &mut World) {
        let since = world.now().at;
        self.phase = ClientsPhase::Recover { since };
        self.patience = AMPLE;
        for client in &mut self.clients {
            client.alarm = None;
            client.todo.retain(|place| self.plan.calls[*place].at >= self.plan.heal);
        }
        self.set_alarms(world);
    }

    /// Whether every client has its answer.
    #[must_use]
    pub fn are_idle(&self) -> bool {
        self.clients.iter().all(|client| client.waits_for.is_none())
    }

    /// Whether no client has anything left to do.
    #[must_use]
    pub fn are_done(&self) -> bool {
        self.are_idle() && self.clients.iter().all(|client| client.todo.is_empty())
    }

    /// Handles a client's alarm. Returns the call that the client abandons, if any.
    pub fn take_alarm(
        &mut self,
        alarm: Alarm,
        memory: &mut S::Memory,
        world: &mut World,
    ) -> Option<FinishedCall<'_, S>> {
        match alarm {
            Alarm::Turn(client) => {
                self.take_turn(client, memory, world);
                None
            }
            Alarm::Patience(place) => {
                let Entry { client, node, .. } = *self.journal.get(place);
                let is_due = |it: &SimClient| it.gives_up_at <= Some(world.now().at);
                if !self.waits_for(client, place) || !is_due(&self.clients[client as usize]) {
                    return None;
                }
                if self.clients[client as usize].is_pausing {
                    return self.go_on(place, None, world);
                }
                world.abandon(node, CallerId(place as u64));
                self.release(client, world);
                Some(self.over(place))
            }
        }
    }

    /// Handles a reply. Returns the call that it ends, or `None` if no client waits for it.
    pub fn take_reply(
        &mut self,
        caller: CallerId,
        result: &Result<Bytes, Failure>,
        world: &mut World,
    ) -> Option<FinishedCall<'_, S>> {
        let place = usize::try_from(caller.0).expect("a place in the journal");
        let client = self.journal.get(place).client;
        if client < OPENER && !self.waits_for(client, place) {
            return None;
        }
        self.go_on(place, Some(result), world)
    }

    /// Takes the next turn of a call, after a `result` or a pause. Returns the call if it has ended.
    fn go_on(
        &mut self,
        place: usize,
        result: Option<&Result<Bytes, Failure>>,
        world: &mut World,
    ) -> Option<FinishedCall<'_, S>> {
        let Entry { id, client, node, ref call, invoked, .. } = *self.journal.get(place);
        let turn = match (self.dialogues.get_mut(&place), result) {
            (Some(dialogue), _) => {
                dialogue.turn(result, asking(id, node, self.patience, None, world))
            }
            (None, None) => unreachable!("only a dialogue pauses"),
            (None, Some(Ok(reply))) if !self.subject.can_read(call, reply) => Turn::InDoubt,
            (None, Some(Ok(reply))) => Turn::Done(self.subject.read_reply(call, reply)),
            (None, Some(Err(failure))) if failure.may_have_happened() => Turn::InDoubt,
            (None, Some(Err(failure))) => Turn::Failed(failure.clone()),
        };
        if let Turn::Pause(order) = turn {
            order.into_iter().for_each(|order| world.order_for_client(node, order));
            self.wait(client, place, true, world);
            return None;
        }
        if let Turn::Ask(ask) = turn {
            self.asked[place] = (ask.key, ask.plan, false);
            // If the node has died since its answer, the client is about to hear that.
            let _ = world.ask(node, CallerId(place as u64), ask);
            self.wait(client, place, false, world);
            return None;
        }
        self.dialogues.remove(&place);
        // A call that fails earlier because of a lost link may still have time left.
        if let (Turn::InDoubt, Some(Err(Failure::TimedOut { .. }))) = (&turn, result) {
            self.journal.give_up(place, world.last_stamp(invoked.at));
        }
        if let (Turn::Done(_), Some(client)) = (&turn, self.clients.get_mut(client as usize)) {
            client.told = Some(place);
        }
        let outcome = outcome(turn, invoked.at, world);
        self.journal.end(place, outcome);
        self.release(client, world);
        Some(self.over(place))
    }

    pub(super) fn over(&self, place: usize) -> FinishedCall<'_, S> {
        let (key, plan, has_one_request) = self.asked[place];
        FinishedCall { entry: self.journal.get(place), key, plan, has_one_request }
    }

    /// Tells the clients of a node that it has died.
    pub fn take_crash(&mut self, node: NodeIndex, world: &mut World) {
        for (client, number) in (0..self.clients.len()).zip(0..) {
            let waits_for = self.clients[client].waits_for;
            if waits_for.is_some_and(|place| self.journal.get(place).node == node) {
                self.release(number, world);
            }
        }
    }

    /// Makes the opening calls as a separate client. Checks rely on them, so their timeout is ample.
    pub fn open(&mut self, world: &mut World) {
        let calls = self.subject.first_calls(&self.plan.settings);
        self.patience = AMPLE;
        self.ask_all(OPENER, calls, world);
        self.patience = self.plan.patience;
    }

    /// Makes the last calls as a separate client.
    pub fn audit(&mut self, world: &mut World) {
        let calls = self.subject.last_calls(&self.plan.settings, &self.plan.calls);
        self.ask_all(AUDITOR, calls, world);
    }

    fn ask_all(&mut self, client: u32, calls: Vec<S::Call>, world: &mut World) {
        let members: Vec<_> = world.up().filter(|node| world.is_named(*node)).collect();
        let nodes = members.into_iter().cycle();
        for ((call, node), number) in calls.into_iter().zip(nodes).zip(0..EXTRA_CALLS_MAX) {
            let id = AUDITOR - (AUDITOR - client) * EXTRA_CALLS_MAX - number;
            self.begin(&Planned { id, client, at: Time::ZERO, node, call }, None, world);
        }
    }

    fn set_alarms(&mut self, world: &mut World) {
        for (_, number) in (0..self.clients.len()).zip(0..) {
            self.set_alarm(number, world);
        }
    }

    /// Sets the alarm for a client's next turn, if it is to have one and there is none yet.
    fn set_alarm(&mut self, number: u32, world: &mut World) {
        let client = &mut self.clients[number as usize];
        let (None, Some(place)) = (client.alarm, client.todo.front()) else {
            return;
        };
        let Planned { id, at, .. } = self.plan.calls[*place];
        let at = match self.phase {
            ClientsPhase::Idle => return,
            ClientsPhase::Suffer if at >= self.plan.heal => return,
            ClientsPhase::Suffer => at,
            ClientsPhase::Recover { since } => since + at.since(self.plan.heal),
        };
        // A reply and the next call never happen at the same moment.
        let pause = Duration::from_micros(1)..=Duration::from_micros(50);
        let pause = Stream::new(self.plan.seed, "pause", &[id.into()]).span(&pause);
        let at = at.max(world.now().at + pause);
        client.alarm = Some(at);
        world.set_alarm(at, Alarm::Turn(number).encode());
    }

    fn take_turn(&mut self, number: u32, memory: &mut S::Memory, world: &mut World) {
        let client = &mut self.clients[number as usize];
        if client.alarm != Some(world.now().at) {
            return;
        }
        client.alarm = None;
        if self.phase == ClientsPhase::Idle || client.waits_for.is_some() {
            return;
        }
        let Some(place) = client.todo.pop_front() else {
            return;
        };
        let mut planned = self.plan.calls[place].clone();
        if matches!(self.phase, ClientsPhase::Recover { .. }) {
            // The planned node may have left, or may never have joined.
            planned.node = world.member_from(planned.node).unwrap_or(planned.node);
        }
        let (place, is_pause) = self.begin(&planned, Some(memory), world);
        if self.journal.get(place).returned().is_none() {
            self.wait(number, place, is_pause, world);
        } else {
            self.release(number, world);
        }
    }

    /// Submits and records a call. Returns its journal index, and whether it begins with a pause. Without `memory` nothing intercepts it.
    fn begin(
        &mut self,
        planned: &Planned<S::Call>,
        memory: Option<&mut S::Memory>,
        world: &mut World,
    ) -> (usize, bool) {
        let Planned { id, client, node, call, .. } = planned;
        let settings = &self.plan.settings;
        let wall = world.clock(*node).wall;
        let told = self.clients.get(*client as usize).and_then(|client| client.told);
        let told = told.map(|place| self.journal.get(place));
        let mut call = self.subject.choose(settings, call, told);
        let memory = memory.filter(|_| world.is_up(*node));
        let reply =
            memory.and_then(|it| self.subject.intercept(settings, it, (world, *node), &mut call));
        let asking = asking(*id, *node, self.patience, told.and_then(Entry::reply), world);
        let place = self.journal.entries().len();
        let turn = match self.subject.dialogue(settings, &call) {
            Some(dialogue) => self.dialogues.entry(place).or_insert(dialogue).turn(None, asking),
            None => Turn::Ask(self.subject.ask(settings, &call, asking)),
        };
        self.asked.push(match &turn {
            Turn::Ask(ask) => (ask.key, ask.plan, true),
            _ => (Key::at(0), app::Plan::new(app::Kind::Read, 1, Need::Majority), false),
        });
        if matches!(&turn, Turn::Ask(ask) if ask.plan.kind == app::Kind::Led) {
            self.journal.led.push(place);
        }
        let is_pause = matches!(turn, Turn::Pause(_));
        let outcome = match reply.map_or(turn, Turn::Done) {
            Turn::Ask(ask) => match world.ask(*node, CallerId(place as u64), ask) {
                Ok(()) => Outcome::Unknown,
                Err(_) => Outcome::Failed { returned: world.now(), failure: None },
            },
            Turn::Pause(order) => {
                order.into_iter().for_each(|order| world.order_for_client(*node, order));
                Outcome::Unknown
            }
            end => outcome(end, world.now().at, world),
        };
        let invoked = world.now();
        let (id, client, node) = (*id, *client, *node);
        let entry = Entry { id, client, node, call, wall, invoked, outcome, given_up: None };
        (self.journal.begin(entry), is_pause)
    }

    fn wait(&mut self, number: u32, place: usize, is_pause: bool, world: &mut World) {
        if let Some(client) = self.clients.get_mut(number as usize) {
            let end = world.now().at + if is_pause { PAUSE } else { self.patience.patience };
            client.is_pausing = is_pause;
            (client.waits_for, client.gives_up_at) = (Some(place), Some(end));
            world.set_alarm(end, Alarm::Patience(place).encode());
        }
    }

    fn waits_for(&self, client: u32, place: usize) -> bool {
        self.clients.get(client as usize).is_some_and(|client| client.waits_for == Some(place))
    }

    /// Lets a client go on to its next call.
    fn release(&mut self, number: u32, world: &mut World) {
        if let Some(client) = self.clients.get_mut(number as usize) {
            client.waits_for = None;
            self.set_alarm(number, world);
        }
    }
}

fn asking<'a, R>(
    id: u32,
    node: NodeIndex,
    Patience { timeout, .. }: Patience,
    told: Option<&'a R>,
    world: &'a World,
) -> Asking<'a, R> {
    let ring = world.view(node).and_then(|view| view.ring.as_deref());
    let (wall, is_former) = (world.clock(node).wall, world.has_former_apps(node));
    Asking { id, wall, timeout, told, is_former, ring }
}

/// The outcome of a call after its last turn so far.
fn outcome<R>(turn: Turn<R>, invoked: Time, world: &World) -> Outcome<R> {
    let returned = world.now();
    match turn {
        Turn::Done(reply) => {
            let (earliest_wall, latest_wall) = (world.earliest_wall(invoked), world.agreed_wall());
            Outcome::Done { returned, earliest_wall, latest_wall, reply }
        }
        Turn::Failed(failure) => Outcome::Failed { returned, failure: Some(failure) },
        Turn::Ask(_) | Turn::Pause(_) | Turn::InDoubt => Outcome::Unknown,
    }
}

impl Alarm {
    /// The alarm's number in the world.
    #[must_use]
    pub fn encode(self) -> u64 {
        match self {
            Self::Turn(client) => u64::from(client) << 1,
            Self::Patience(place) => (place as u64) << 1 | 1,
        }
    }

    /// The inverse of [`Alarm::encode`].
    #[must_use]
    pub fn decode(number: u64) -> Self {
        if number & 1 == 0 {
            Self::Turn(u32::try_from(number >> 1).expect("the number of a client"))
        } else {
            Self::Patience(usize::try_from(number >> 1).expect("a place in the journal"))
        }
    }
}
