//! One run: executes a plan and checks every guarantee.
//!
//! A run has five phases. The cluster is **founded**. During the **turmoil**, clients make calls
//! while faults start and end. Then all faults are **healed**: the cluster must be whole within a
//! stated time, and every later call must succeed. Once nothing is in flight, the cluster is
//! **quiet**: replicas that missed no write must be equal. Finally the subject's **last calls** are
//! made, after which all replicas must be equal unconditionally. The journal of all client calls
//! and replies then goes to the checkers.
//!
//! A subject whose [ticks go on](Subject::ticks_for) makes its last calls before the quiet instead.

pub mod clients;
pub mod determinism;
pub(crate) mod panics;
pub mod swarm;

use std::collections::BTreeMap;
use std::slice;
use std::time::Duration;

use peer_ring_core::failure::Failure;
use peer_ring_core::rare::{self, Chances, Mark};

use crate::check::{
    Class, Violation, collected, convergence, idle, links, liveness, prompt, resources, shape,
    strays,
};
use crate::faults::Kind;
use crate::faults::timetable::Timetable;
use crate::run::clients::{Alarm, Clients, FinishedCall, TIMEOUT_AFTER_HEAL};
use crate::service::AnyServices;
use crate::story::{self, Story};
use crate::subject::journal::{Entry, Outcome};
use crate::subject::plan::Plan;
use crate::subject::{EntryOf, JournalOf, Subject};
use crate::world::clock::HEARD_WITHIN;
use crate::world::cluster::Cluster;
use crate::world::time::{Moment, Time};
use crate::world::trace::{Line, Trace};
use crate::world::{Happening, Traffic, World};
use panics::Panic;

/// The number of the timetable's first alarm; those of clients are smaller.
const TIMETABLE_ALARMS: u64 = 1 << 62;
/// How long a cluster may take to be founded while nothing is wrong.
const FOUNDED_WITHIN: Duration = Duration::from_secs(5);
/// Faults before this time may overlap the founding.
const FOUNDING: Time = Time(1_000_000_000);
/// Longer than any message can be in flight.
const QUIET_AFTER: Duration = Duration::from_secs(4);
/// Longer than nodes need to deliver all that they owe their peers.
const CALM_WITHIN: Duration = Duration::from_secs(20);
/// Longer than all calls on a healthy cluster take.
const RECOVERED_WITHIN: Duration = Duration::from_secs(60);

/// The results of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcomes {
    /// The hash of its trace.
    pub hash: u64,
    /// How many events it had.
    pub events: u64,
    /// The run's duration in virtual time.
    pub simulated: Duration,
    /// The outcomes of the run's calls.
    pub operations: Operations,
    /// How many faults of each kind began.
    pub faults: BTreeMap<Kind, u64>,
    /// How many faults the budget forbade.
    pub over_budget: u64,
    /// What happened to messages.
    pub traffic: Traffic,
    /// How often each rare branch was taken.
    pub marks: BTreeMap<Mark, u64>,
    /// The first violation, if any.
    pub violation: Option<Violation>,
    /// Distinguishes this violation from others of the same checker: a call's failure code, what keeps a cluster from
    /// settling, or the location of a panic. `None` if there is no such detail.
    pub cause: Option<String>,
}

/// How many calls had which outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Operations {
    /// Calls that succeeded.
    pub done: u64,
    /// Calls that definitely had no effect.
    pub failed: u64,
    /// Calls with an unknown outcome.
    pub unknown: u64,
}

/// A run's results, with its journal and trace.
pub struct Watched<S: Subject> {
    /// The results.
    pub outcomes: Outcomes,
    /// The client calls and their outcomes.
    pub journal: JournalOf<S>,
    /// Every event, if the trace keeps lines.
    pub lines: Vec<Line>,
    /// When the run ended: with the violation, if there is one.
    pub end: Moment,
}

/// Executes a plan. A panic is reported as a violation of its own class.
#[must_use]
pub fn run<S: Subject>(subject: &S, plan: &Plan<S>) -> Outcomes {
    watch(subject, plan, Trace::default()).outcomes
}

/// Executes a plan and returns more detail, including the lines of `trace` if it keeps them.
#[must_use]
pub fn watch<S: Subject>(subject: &S, plan: &Plan<S>, trace: Trace) -> Watched<S> {
    finish(Runner::new(subject, plan, trace)).0
}

/// Executes a plan and records its story.
#[must_use]
pub fn record<S: Subject>(subject: &S, plan: &Plan<S>) -> (Watched<S>, Story) {
    let mut run = Runner::new(subject, plan, Trace::default());
    run.world.record(subject.words());
    let (watched, world) = finish(run);
    let mut story = world.story().expect("it was told to record");
    story.explain(&watched.journal, watched.outcomes.violation.as_ref());
    (watched, story)
}

/// Executes a run, and also returns the world in its final state.
fn finish<S: Subject>(mut run: Runner<'_, S>) -> (Watched<S>, World) {
    // A run before this one may have panicked.
    let _ = rare::take();
    rare::choose(Chances::default());
    let broken = panics::catch(|| run.acts()).unwrap_or_else(|panic| Err(panic.into())).err();
    let (violation, cause) = broken.map(|broken| (broken.violation, broken.cause)).unzip();
    rare::choose(Chances::default());
    run.subject.tally(run.plan, run.clients.journal(), run.timetable.spans());
    let end = run.world.now();
    let outcomes = Outcomes {
        hash: run.world.trace().hash(),
        events: end.event,
        simulated: end.at.since(Time::ZERO),
        operations: Operations::of(run.clients.journal()),
        faults: run.timetable.begun(),
        over_budget: run.timetable.over_budget(),
        traffic: run.world.traffic(),
        marks: rare::take(),
        violation,
        cause: cause.flatten(),
    };
    let lines = run.world.trace().lines().to_vec();
    (Watched { outcomes, journal: run.clients.into_journal(), lines, end }, run.world)
}

/// A violation and its [`Outcomes::cause`].
struct ViolationWithCause {
    violation: Violation,
    cause: Option<String>,
}

struct Runner<'a, S: Subject> {
    subject: &'a S,
    plan: &'a Plan<S>,
    world: World,
    clients: Clients<'a, S>,
    timetable: Timetable,
    memory: S::Memory,
    services: AnyServices,
    clock_waits: prompt::ClockWaits,
}

/// A snapshot of a run's progress.
#[derive(Clone, Copy)]
struct SoFar {
    /// When it was taken.
    at: Time,
    /// How many calls had been made.
    calls: usize,
    /// How many rings there had been.
    rings: usize,
    /// How many writes to all replicas had been older than the grace period, and ended in doubt.
    fenced: u64,
    /// How often a change had waited for a majority's clocks to reach an expiry time.
    expiry_waits: u64,
}

impl<'a, S: Subject> Runner<'a, S> {
    fn new(subject: &'a S, plan: &'a Plan<S>, trace: Trace) -> Self {
        let apps = subject.apps(&plan.settings);
        let mut world = World::new(plan.seed, plan.cluster.clone(), apps, trace);
        world.set_former_apps(subject.former_apps(&plan.settings));
        if subject.allows_losses(&plan.settings) {
            world.allow_losses();
        }
        if let Some(alter) =
            S::ALTER.filter(|_| plan.faults.iter().any(|it| it.fault.kind() == Kind::Alter))
        {
            world.define_namespaces(alter);
        } else if S::HAS_SERVICE {
            world.found_with_namespaces();
        }
        let services = subject.services(&plan.settings);
        if S::HAS_SERVICE || !services.is_empty() {
            world.start_services();
        }
        Self {
            subject,
            plan,
            world,
            clients: Clients::new(subject, plan),
            timetable: Timetable::new(plan.faults.clone()),
            memory: S::Memory::default(),
            services,
            clock_waits: prompt::ClockWaits::default(),
        }
    }

    fn acts(&mut self) -> Result<(), ViolationWithCause> {
        self.found()?;
        self.open()?;
        self.run_under_faults()?;
        self.recover()?;
        self.wind_down()?;
        self.look_after_ticks()?;
        self.quiesce()?;
        self.look_at_all()?;
        self.world.rings().check()?;
        links::check(&self.world)?;
        self.clients.note_renewals(&self.world);
        self.subject.judge(&self.plan.settings, self.clients.journal())?;
        Ok(())
    }

    fn found(&mut self) -> Result<(), ViolationWithCause> {
        let Plan { settings, calls, cluster, .. } = self.plan;
        let counts = self.subject.replica_counts(settings, calls, cluster.ring.replicas);
        self.world.set_replica_counts(counts);
        self.timetable.set_alarms(TIMETABLE_ALARMS, &mut self.world);
        // Only these rare branches are reachable before a ring exists.
        self.switch_on(|mark| mark == Mark::ProposedOutOfTurn);
        self.world.hold_wishes(true);
        self.world.found();
        let obstructed = self.obstructed_until();
        // Later faults are drawn for a founded cluster, so they wait for a slow founding.
        if obstructed.is_none() {
            self.timetable.hold(self.founding());
        }
        let within =
            obstructed.map_or(FOUNDED_WITHIN, |end| end.since(Time::ZERO) + liveness::WHOLE_WITHIN);
        let end = self.world.now().at + within;
        self.drive_until(within, |run| run.world.ring().is_some())?;
        if self.timetable.begun().is_empty() {
            liveness::check_founded(&self.world)?;
        }
        self.drive_until(end.since(self.world.now().at), |run| run.world.is_whole())?;
        liveness::check_whole(&self.world, within)?;
        self.world.hold_wishes(false);
        self.timetable.release(&mut self.world);
        Ok(())
    }

    /// The end of the last fault that may obstruct the founding. The time allowed for healing counts from there.
    fn obstructed_until(&self) -> Option<Time> {
        let faults = self.plan.faults.iter().filter(|it| it.at < self.founding());
        let ends = faults.filter(|it| it.fault.kind().is_healed()).map(|it| it.at + it.lasts);
        ends.max()
    }

    /// Faults before this time may overlap the founding. Rival proposers delay it.
    fn founding(&self) -> Time {
        let has_rivals = self.plan.switches.contains_key(&Mark::ProposedOutOfTurn);
        if has_rivals { Time::ZERO + FOUNDED_WITHIN } else { FOUNDING }
    }

    /// From now on, forces only those of the plan's rare branches that `is_on` selects.
    fn switch_on(&self, is_on: impl Fn(Mark) -> bool) {
        let mut per_mille = self.plan.switches.clone();
        per_mille.retain(|mark, _| is_on(*mark));
        rare::choose(Chances { seed: self.plan.seed, per_mille });
    }

    /// Makes the opening calls and waits for their replies.
    fn open(&mut self) -> Result<(), ViolationWithCause> {
        let before = self.so_far().calls;
        self.clients.open(&mut self.world);
        self.drive_until(TIMEOUT_AFTER_HEAL, |run| {
            run.clients.journal().entries()[before..].iter().all(|it| it.returned().is_some())
        })
    }

    fn run_under_faults(&mut self) -> Result<(), ViolationWithCause> {
        self.switch_on(|_| true);
        self.world.set_intensity(self.plan.intensity);
        if self.world.ring().is_some_and(|ring| ring.is_finalized()) {
            self.world.snapshot_disks();
        }
        self.clients.run_under_faults(&mut self.world);
        let left = self.plan.heal.since(self.world.now().at);
        self.drive_for(left)
    }

    fn recover(&mut self) -> Result<(), ViolationWithCause> {
        self.clients.stop();
        rare::choose(Chances::default());
        self.world.set_intensity(1);
        self.timetable.heal(&mut self.world);
        self.world.complete();
        let within = liveness::whole_within(&self.world);
        self.drive_until(within, |run| run.world.is_whole())?;
        liveness::check_whole(&self.world, within).map_err(|violation| {
            let cause = self.world.is_unfinished().map(|it| it.replace(char::is_numeric, ""));
            ViolationWithCause { violation, cause }
        })?;
        self.drive_until(self.plan.patience.patience, |run| run.clients.are_idle())?;
        // Until then a node may rely on a long-delayed response and treat a command as late.
        if self.plan.faults.iter().any(|it| it.fault.kind() == Kind::Delay) {
            self.drive_for(HEARD_WITHIN)?;
        }
        // The owners still have the calls of a burst, until they hear that those are abandoned.
        if self.plan.faults.iter().any(|it| it.fault.kind() == Kind::Burst) {
            self.drive_for(self.plan.cluster.latency.longest() * 2)?;
        }
        if self.ticks_for().is_none() {
            self.world.stop_ticks();
        }
        let before = self.so_far();
        self.clients.recover(&mut self.world);
        self.drive_until(RECOVERED_WITHIN, |run| run.clients.are_done())?;
        self.check_done(before)
    }

    fn wind_down(&mut self) -> Result<(), ViolationWithCause> {
        let mut step = 0;
        while let Some(span) =
            self.subject.wind_down(&self.plan.settings, &mut self.memory, &mut self.world, step)?
        {
            self.drive_for(span)?;
            step += 1;
        }
        Ok(())
    }

    fn ticks_for(&self) -> Option<Duration> {
        self.subject.ticks_for(&self.plan.settings)
    }

    fn look_after_ticks(&mut self) -> Result<(), ViolationWithCause> {
        if let Some(span) = self.ticks_for() {
            self.drive_for(span)?;
            self.make_last_calls()?;
            self.world.stop_ticks();
        }
        Ok(())
    }

    fn quiesce(&mut self) -> Result<(), ViolationWithCause> {
        self.drive_for(QUIET_AFTER)?;
        // Nodes that were cut off receive the writes they missed, and large values take time.
        self.drive_until(CALM_WITHIN, |run| run.world.is_calm())?;
        self.subject.quiet(&self.plan.settings, &self.memory, &self.world)?;
        let expired = self.await_exchange()?;
        let has_lost = self.timetable.has_lost_writes(&self.plan.cluster);
        if !has_lost && self.subject.writes_alike(&self.plan.calls) {
            convergence::check(&self.world)?;
        }
        self.world.listen();
        self.drive_for(idle::LISTENED_FOR)?;
        self.world.talk().check()?;
        // A value that expires gives the exchange work to do.
        if expired == Some(self.world.expired()) {
            self.world
                .talk()
                .check_pulls(self.plan.cluster.transfers.exchange_every, self.world.partitions())?;
        }
        self.world.hush();
        Ok(())
    }

    /// Waits until the exchange has made all replicas equal, without any read, and collected all
    /// tombstones. Returns the number of values that had expired by then; `None` without an exchange.
    fn await_exchange(&mut self) -> Result<Option<u64>, ViolationWithCause> {
        let end = self.world.now().at + CALM_WITHIN;
        while self.world.exchanges() {
            let verdict = convergence::check_first(&self.world, self.plan.cluster.ring.replicas)
                .and_then(|()| collected::check(&self.world));
            let expired = self.world.expired();
            // The last fence is raised, and the last pulls end.
            let Cluster { transfers, latency, .. } = &self.plan.cluster;
            self.drive_for(
                transfers.tombstone_grace + latency.longest() * 4 + Duration::from_millis(500),
            )?;
            if verdict.is_ok() && !self.world.is_collecting() || self.world.now().at > end {
                return Ok(verdict.map(|()| Some(expired))?);
            }
        }
        Ok(None)
    }

    /// Returns whether there were any.
    fn make_last_calls(&mut self) -> Result<bool, ViolationWithCause> {
        let before = self.so_far();
        self.clients.audit(&mut self.world);
        if self.so_far().calls == before.calls {
            return Ok(false);
        }
        self.drive_for(TIMEOUT_AFTER_HEAL)?;
        self.check_done(before).map(|()| true)
    }

    fn look_at_all(&mut self) -> Result<(), ViolationWithCause> {
        // Calls that cannot succeed have repaired nothing.
        if self.ticks_for().is_none() && self.make_last_calls()? && !self.world.is_stunted() {
            convergence::check(&self.world)?;
        }
        strays::check(&self.world)?;
        shape::check_positions(&self.world)?;
        // An exchange may be reading a page just now, and its values are pinned meanwhile.
        self.drive_until(CALM_WITHIN, |run| !run.world.is_loading())?;
        resources::check(&self.world)?;
        Ok(())
    }

    fn so_far(&self) -> SoFar {
        SoFar {
            at: self.world.now().at,
            calls: self.clients.journal().entries().len(),
            rings: self.world.rings().count(),
            fenced: rare::times(Mark::FencedInPart),
            expiry_waits: rare::times(Mark::ExpiryWaits),
        }
    }

    /// Checks that every call after `since` succeeded, if there are nodes to serve it. A call in
    /// flight during a ring change may have an unknown outcome, for example because a link broke
    /// briefly. A change may time out while it waits for clocks that stay far apart.
    fn check_done(&self, since: SoFar) -> Result<(), ViolationWithCause> {
        let now = self.so_far();
        let has_waited = now.expiry_waits > since.expiry_waits && self.world.clocks_differ();
        if self.world.is_stunted() || now.rings > since.rings || now.fenced > since.fenced {
            return Ok(());
        }
        let calls = (since.calls..now.calls).map(|place| self.clients.over(place));
        // A shard hears a moment later than its node that an owner is back.
        let known_at = since.at + self.plan.cluster.threads_apart;
        let is_excused = |call: &FinishedCall<'_, S>| {
            has_waited && call.is_timed_out_write() || call.is_led_write_refused_before(known_at)
        };
        for call in calls.filter(|call| !is_excused(call)) {
            let cause = || Some(code_of(&call.entry.outcome).to_owned());
            liveness::check_done(slice::from_ref(call.entry), |it| in_words(self.subject, it))
                .map_err(|violation| ViolationWithCause { violation, cause: cause() })?;
        }
        Ok(())
    }

    /// Runs for the given time, or until `is_reached`, which is polled every few milliseconds.
    fn drive_until(
        &mut self,
        most: Duration,
        is_reached: impl Fn(&Self) -> bool,
    ) -> Result<(), ViolationWithCause> {
        let end = self.world.now().at + most;
        while self.world.now().at < end && !is_reached(self) {
            self.drive_for(Duration::from_millis(20))?;
        }
        Ok(())
    }

    fn drive_for(&mut self, span: Duration) -> Result<(), ViolationWithCause> {
        let end = self.world.now().at + span;
        while let Some(happening) = self.world.next(end) {
            self.take(happening)?;
        }
        Ok(())
    }

    fn take(&mut self, happening: Happening) -> Result<(), ViolationWithCause> {
        resources::check_bounds(&self.world)?;
        self.world.votes().check()?;
        self.world.dropped().check()?;
        self.world.orders().check()?;
        self.world.check_steps()?;
        self.clock_waits.see(self.world.now().at, rare::times(Mark::ExpiryWaits));
        match happening {
            Happening::Alarm(alarm) if alarm >= TIMETABLE_ALARMS => {
                self.timetable.take_alarm(alarm - TIMETABLE_ALARMS, &mut self.world);
            }
            Happening::Alarm(alarm) => {
                let alarm = Alarm::decode(alarm);
                if let Some(over) =
                    self.clients.take_alarm(alarm, &mut self.memory, &mut self.world)
                {
                    check_prompt(
                        self.subject,
                        self.plan,
                        &self.world,
                        &over,
                        None,
                        self.clock_waits,
                    )?;
                }
            }
            Happening::About(activity) => self.timetable.take_activity(activity, &mut self.world),
            Happening::Service(node, event) if self.world.is_up(node) => {
                if self.services.is_empty() {
                    let at = (&mut self.world, node);
                    self.subject.serve(&self.plan.settings, &mut self.memory, at, event)?;
                } else {
                    self.services.serve(&mut self.world, node, &event);
                }
            }
            Happening::Service(..) => {}
            Happening::Crashed(node) => self.clients.take_crash(node, &mut self.world),
            Happening::Reply { caller, result } => {
                let ended = self.clients.take_reply(caller, &result, &mut self.world);
                if let Some(over) = ended {
                    let failure = result.as_ref().err();
                    check_prompt(
                        self.subject,
                        self.plan,
                        &self.world,
                        &over,
                        failure,
                        self.clock_waits,
                    )?;
                    let (settings, memory) = (&self.plan.settings, &mut self.memory);
                    self.subject.acknowledged(settings, memory, &self.world, over.entry)?;
                }
            }
        }
        Ok(())
    }
}

impl Operations {
    fn of<C, R>(journal: &crate::subject::journal::Journal<C, R>) -> Self {
        let mut sum = Self::default();
        for entry in journal.entries() {
            match entry.outcome {
                Outcome::Done { .. } => sum.done += 1,
                Outcome::Failed { .. } => sum.failed += 1,
                Outcome::Unknown => sum.unknown += 1,
            }
        }
        sum
    }
}

impl From<Violation> for ViolationWithCause {
    fn from(violation: Violation) -> Self {
        Self { violation, cause: None }
    }
}

impl From<Panic> for ViolationWithCause {
    fn from(panic: Panic) -> Self {
        let Panic { message, place } = panic;
        let text = match &place {
            Some(place) => format!("{message}, at {place}"),
            None => message,
        };
        Self { violation: Violation { class: Class::Crash, checker: "panic", text }, cause: place }
    }
}

/// Checks that a finished or abandoned call met its time limit, and succeeded if it could.
fn check_prompt<S: Subject>(
    subject: &S,
    plan: &Plan<S>,
    world: &World,
    over: &FinishedCall<'_, S>,
    failure: Option<&Failure>,
    clock_waits: prompt::ClockWaits,
) -> Result<(), Violation> {
    let FinishedCall { entry, key, plan: asked, has_one_request } = *over;
    let (node, invoked) = (entry.node, entry.invoked.at);
    let is_soon = world.now().at.since(invoked) <= prompt::ENDS_WITHIN;
    // A forced rare branch may delay a command or make it fail.
    let is_calm = plan.switches.is_empty();
    let may_wait = !has_one_request || subject.may_wait(&entry.call);
    let has_waited = clock_waits.were_seen_after(invoked) && world.clocks_differ();
    if is_soon && failure.is_none() || !is_calm || may_wait || has_waited {
        return Ok(());
    }
    let timeout = plan.patience.timeout;
    let ended = prompt::EndedCommand { node, key, plan: asked, invoked, timeout, failure };
    prompt::check(world, &ended, || in_words(subject, entry))
}

/// Describes a call and its outcome.
fn in_words<S: Subject>(subject: &S, entry: &EntryOf<S>) -> String {
    let Entry { id, client, node, call, invoked, outcome, .. } = entry;
    let call = subject.write_call(call);
    let outcome = match outcome {
        Outcome::Unknown => "was not answered".to_owned(),
        Outcome::Done { .. } => "was done".to_owned(),
        Outcome::Failed { failure: Some(failure), .. } => format!("was refused: {failure}"),
        Outcome::Failed { failure: None, .. } => "found nobody".to_owned(),
    };
    let (named, client) = (story::call(*id), story::client(*client));
    format!("{named} of {client} at {node}, {call}, asked at {}, {outcome}", invoked.at)
}

/// A short code for a call's outcome.
fn code_of<R>(outcome: &Outcome<R>) -> &'static str {
    match outcome {
        Outcome::Done { .. } => "done",
        Outcome::Unknown => "unknown",
        Outcome::Failed { failure: Some(failure), .. } => failure.code(),
        Outcome::Failed { failure: None, .. } => "nobody",
    }
}
