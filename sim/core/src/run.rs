//! One run: a plan carried out, and everything checked that is promised.
//!
//! A run has five acts. The cluster is **founded**. In the **turmoil** clients work and faults come
//! and go. Then all is **healed**: within a stated time the cluster must be whole, and whatever is
//! asked of it from then on must be done. When nothing is on its way any more it is **quiet**:
//! replicas that missed nothing must hold the same. At last the subject's **last calls** are made,
//! after which all replicas must hold the same, come what may; and the journal of all that clients
//! asked and were answered goes to the checkers.

pub mod clients;
pub mod determinism;
pub(crate) mod panics;
pub mod swarm;

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_core::failure::Failure;
use peer_ring_core::rare::{self, Chances, Mark};

use crate::check::{
    Class, Violation, convergence, idle, links, liveness, prompt, resources, strays,
};
use crate::faults::Kind;
use crate::faults::timetable::Timetable;
use crate::plan::Plan;
use crate::run::clients::{Alarm, Clients, Over, TIMEOUT_AFTER_HEAL};
use crate::story::{self, Story};
use crate::subject::journal::{Entry, Outcome};
use crate::subject::{EntryOf, JournalOf, Subject};
use crate::world::clock::HEARD_WITHIN;
use crate::world::time::{Moment, Time};
use crate::world::trace::{Line, Trace};
use crate::world::{Happening, Traffic, World};
use panics::Panic;

/// The number of the timetable's first alarm; those of clients are smaller.
const TIMETABLE_ALARMS: u64 = 1 << 62;
/// How long a cluster may take to be founded while nothing is wrong.
const FOUNDED_WITHIN: Duration = Duration::from_secs(5);
/// What goes wrong before this may come amid the founding.
const FOUNDING: Time = Time(1_000_000_000);
/// Longer than any message can be on its way.
const QUIET_AFTER: Duration = Duration::from_secs(4);
/// Longer than it takes until nobody owes others anything.
const CALM_WITHIN: Duration = Duration::from_secs(20);
/// Longer than all calls on a healthy cluster take.
const RECOVERED_WITHIN: Duration = Duration::from_secs(60);

/// What came of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcomes {
    /// The hash of its trace.
    pub hash: u64,
    /// How many events it had.
    pub events: u64,
    /// How long it lasted, in its own time.
    pub simulated: Duration,
    /// What came of its calls.
    pub operations: Operations,
    /// How many faults of each kind began.
    pub faults: BTreeMap<Kind, u64>,
    /// How many faults the budget forbade.
    pub over_budget: u64,
    /// What happened to messages.
    pub traffic: Traffic,
    /// How often each rare branch was taken.
    pub marks: BTreeMap<Mark, u64>,
    /// The first promise that was broken, if any was.
    pub violation: Option<Violation>,
    /// What tells this violation from others that the same checker finds: the code of the failure
    /// that a call met, or where a node panicked; `None` when nothing does.
    pub cause: Option<String>,
}

/// How many calls had which outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Operations {
    /// They were done.
    pub done: u64,
    /// They were surely not done.
    pub failed: u64,
    /// Nobody knows.
    pub unknown: u64,
}

/// A run that was watched.
pub struct Watched<S: Subject> {
    /// What came of it.
    pub outcomes: Outcomes,
    /// What clients asked, and what came of that.
    pub journal: JournalOf<S>,
    /// Each event, if they were to be kept.
    pub lines: Vec<Line>,
    /// When the run ended: with the violation, if there is one.
    pub end: Moment,
}

/// Carries out a plan. A panic in it is a violation of its own class.
#[must_use]
pub fn run<S: Subject>(subject: &S, plan: &Plan<S>) -> Outcomes {
    watch(subject, plan, Trace::default()).outcomes
}

/// Carries out a plan, and tells more about it; the trace keeps its lines if it is one that does.
#[must_use]
pub fn watch<S: Subject>(subject: &S, plan: &Plan<S>, trace: Trace) -> Watched<S> {
    finish(Run::new(subject, plan, trace)).0
}

/// Carries out a plan and writes its story down.
#[must_use]
pub fn record<S: Subject>(subject: &S, plan: &Plan<S>) -> (Watched<S>, Story) {
    let mut run = Run::new(subject, plan, Trace::default());
    run.world.record(subject.words());
    let (watched, world) = finish(run);
    let mut story = world.story().expect("it was told to record");
    story.explain(&watched.journal, watched.outcomes.violation.as_ref());
    (watched, story)
}

/// Carries out a run, and leaves the world as it was at its end.
fn finish<S: Subject>(mut run: Run<'_, S>) -> (Watched<S>, World) {
    // A run before this one may have panicked.
    let _ = rare::take();
    rare::choose(Chances::default());
    let broken = panics::catch(|| run.acts()).unwrap_or_else(|panic| Err(panic.into())).err();
    let (violation, cause) = broken.map(|broken| (broken.violation, broken.cause)).unzip();
    rare::choose(Chances::default());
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

/// A promise that was broken, and what [`Outcomes::cause`] says of it.
struct Broken {
    violation: Violation,
    cause: Option<String>,
}

struct Run<'a, S: Subject> {
    subject: &'a S,
    plan: &'a Plan<S>,
    world: World,
    clients: Clients<'a, S>,
    timetable: Timetable,
    memory: S::Memory,
}

/// How far a run was at some moment.
#[derive(Clone, Copy)]
struct SoFar {
    /// How many calls had been made.
    calls: usize,
    /// How many rings there had been.
    rings: usize,
}

impl<'a, S: Subject> Run<'a, S> {
    fn new(subject: &'a S, plan: &'a Plan<S>, trace: Trace) -> Self {
        let apps = subject.apps(&plan.settings);
        let mut world = World::new(plan.seed, plan.cluster.clone(), apps, trace);
        world.set_former_apps(subject.former_apps(&plan.settings));
        Self {
            subject,
            plan,
            world,
            clients: Clients::new(subject, plan),
            timetable: Timetable::new(plan.faults.clone()),
            memory: S::Memory::default(),
        }
    }

    fn acts(&mut self) -> Result<(), Broken> {
        self.found()?;
        self.open()?;
        self.run_under_faults()?;
        self.recover()?;
        self.quiesce()?;
        self.look_at_all()?;
        self.world.rings().check()?;
        links::check(&self.world)?;
        self.subject.judge(&self.plan.settings, self.clients.journal())?;
        Ok(())
    }

    fn found(&mut self) -> Result<(), Broken> {
        let Plan { settings, calls, cluster, .. } = self.plan;
        let counts = self.subject.replica_counts(settings, calls, cluster.ring.replicas);
        self.world.set_replica_counts(counts);
        self.timetable.set_alarms(TIMETABLE_ALARMS, &mut self.world);
        // Of the rare branches these alone are met before there is a ring.
        self.switch_on(|mark| mark == Mark::ProposedOutOfTurn);
        self.world.found();
        let within = self.founded_within();
        self.drive_until(within, |run| run.world.is_whole())?;
        liveness::check_whole(&self.world, within)?;
        Ok(())
    }

    /// How long this cluster may take to be founded: as long after the last fault that may be in the way of
    /// that as it may take to heal.
    fn founded_within(&self) -> Duration {
        // Rivals hold it up, so that more may come amid it.
        let has_rivals = self.plan.switches.contains_key(&Mark::ProposedOutOfTurn);
        let amid = if has_rivals { Time::ZERO + FOUNDED_WITHIN } else { FOUNDING };
        let faults = self.plan.faults.iter().filter(|it| it.at < amid);
        let ends = faults.filter(|it| it.fault.kind().is_healed()).map(|it| it.at + it.lasts);
        let end = ends.max().map(|end| end.since(Time::ZERO) + liveness::WHOLE_WITHIN);
        end.unwrap_or(FOUNDED_WITHIN)
    }

    /// Lets some of the plan's rare branches be taken for no reason from now on, and no others.
    fn switch_on(&self, is_on: impl Fn(Mark) -> bool) {
        let mut per_mille = self.plan.switches.clone();
        per_mille.retain(|mark, _| is_on(*mark));
        rare::choose(Chances { seed: self.plan.seed, per_mille });
    }

    /// Lets be asked what comes before all else, and waits until it is answered.
    fn open(&mut self) -> Result<(), Broken> {
        let before = self.so_far().calls;
        self.clients.open(&mut self.world);
        self.drive_until(TIMEOUT_AFTER_HEAL, |run| {
            run.clients.journal().entries()[before..].iter().all(|it| it.returned().is_some())
        })
    }

    fn run_under_faults(&mut self) -> Result<(), Broken> {
        self.switch_on(|_| true);
        self.world.set_intensity(self.plan.intensity);
        self.clients.run_under_faults(&mut self.world);
        let left = self.plan.heal.since(self.world.now().at);
        self.drive_for(left)
    }

    fn recover(&mut self) -> Result<(), Broken> {
        self.clients.stop();
        rare::choose(Chances::default());
        self.world.set_intensity(1);
        self.timetable.heal(&mut self.world);
        self.world.complete();
        let within = liveness::whole_within(&self.world);
        self.drive_until(within, |run| run.world.is_whole())?;
        liveness::check_whole(&self.world, within)?;
        self.drive_until(self.plan.patience.patience, |run| run.clients.are_idle())?;
        // Until then a node may go by an answer that was long on its way, and take a command for late.
        if self.plan.faults.iter().any(|it| it.fault.kind() == Kind::Delay) {
            self.drive_for(HEARD_WITHIN)?;
        }
        self.world.stop_ticks();
        let before = self.so_far();
        self.clients.recover(&mut self.world);
        self.drive_until(RECOVERED_WITHIN, |run| run.clients.are_done())?;
        self.check_done(before)
    }

    fn quiesce(&mut self) -> Result<(), Broken> {
        self.drive_for(QUIET_AFTER)?;
        // Who was cut off is given what it missed, and large values take their time.
        self.drive_until(CALM_WITHIN, |run| run.world.is_calm())?;
        self.subject.quiet(&self.plan.settings, &self.memory, &self.world)?;
        let has_lost = self.timetable.has_lost_writes(&self.plan.cluster);
        if !has_lost && self.subject.writes_alike(&self.plan.calls) {
            convergence::check(&self.world)?;
        }
        self.world.listen();
        self.drive_for(idle::LISTENED_FOR)?;
        self.world.talk().check()?;
        self.world.hush();
        Ok(())
    }

    fn look_at_all(&mut self) -> Result<(), Broken> {
        let before = self.so_far();
        self.clients.audit(&mut self.world);
        if self.so_far().calls > before.calls {
            self.drive_for(TIMEOUT_AFTER_HEAL)?;
            self.check_done(before)?;
            // Where some calls cannot be done they have repaired nothing.
            if !self.world.is_stunted() {
                convergence::check(&self.world)?;
            }
        }
        strays::check(&self.world)?;
        resources::check(&self.world)?;
        Ok(())
    }

    fn so_far(&self) -> SoFar {
        let calls = self.clients.journal().entries().len();
        SoFar { calls, rings: self.world.rings().count() }
    }

    /// Whether every call since then was done, if there is anybody to do it. What was under way while
    /// the ring changed may have ended in doubt: a link that breaks for a moment can do that.
    fn check_done(&self, since: SoFar) -> Result<(), Broken> {
        if self.world.is_stunted() || self.so_far().rings > since.rings {
            return Ok(());
        }
        let entries = &self.clients.journal().entries()[since.calls..];
        let Err(violation) = liveness::check_done(entries, |entry| in_words(self.subject, entry))
        else {
            return Ok(());
        };
        let cause = liveness::undone(entries).map(|entry| code_of(&entry.outcome).to_owned());
        Err(Broken { violation, cause })
    }

    /// Goes on for a time, or until `is_reached`; looks for that every few milliseconds.
    fn drive_until(
        &mut self,
        most: Duration,
        is_reached: impl Fn(&Self) -> bool,
    ) -> Result<(), Broken> {
        let end = self.world.now().at + most;
        while self.world.now().at < end && !is_reached(self) {
            self.drive_for(Duration::from_millis(20))?;
        }
        Ok(())
    }

    fn drive_for(&mut self, span: Duration) -> Result<(), Broken> {
        let end = self.world.now().at + span;
        while let Some(happening) = self.world.next(end) {
            self.take(happening)?;
        }
        Ok(())
    }

    fn take(&mut self, happening: Happening) -> Result<(), Broken> {
        resources::check_bounds(&self.world)?;
        self.world.votes().check()?;
        self.world.dropped().check()?;
        self.world.orders().check()?;
        self.world.check_steps()?;
        match happening {
            Happening::Alarm(alarm) if alarm >= TIMETABLE_ALARMS => {
                self.timetable.take_alarm(alarm - TIMETABLE_ALARMS, &mut self.world);
            }
            Happening::Alarm(alarm) => {
                let alarm = Alarm::decode(alarm);
                if let Some(over) = self.clients.take_alarm(alarm, &mut self.world) {
                    check_prompt(self.subject, self.plan, &self.world, &over, None)?;
                }
            }
            Happening::About(activity) => self.timetable.take_activity(activity, &mut self.world),
            Happening::Crashed(node) => self.clients.take_crash(node, &mut self.world),
            Happening::Reply { caller, result } => {
                let ended = self.clients.take_reply(caller, &result, &mut self.world);
                if let Some(over) = ended {
                    let failure = result.as_ref().err();
                    check_prompt(self.subject, self.plan, &self.world, &over, failure)?;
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

impl From<Violation> for Broken {
    fn from(violation: Violation) -> Self {
        Self { violation, cause: None }
    }
}

impl From<Panic> for Broken {
    fn from(panic: Panic) -> Self {
        let Panic { message, place } = panic;
        let text = match &place {
            Some(place) => format!("{message}, at {place}"),
            None => message,
        };
        Self { violation: Violation { class: Class::Crash, checker: "panic", text }, cause: place }
    }
}

/// Whether a call that is over, or was given up, took no longer than it may, and was done if it could
/// be.
fn check_prompt<S: Subject>(
    subject: &S,
    plan: &Plan<S>,
    world: &World,
    over: &Over<'_, S>,
    failure: Option<&Failure>,
) -> Result<(), Violation> {
    let Over { entry, key, plan: asked } = *over;
    let (node, invoked) = (entry.node, entry.invoked.at);
    let is_soon = world.now().at.since(invoked) <= prompt::ENDS_WITHIN;
    // A branch that is taken for no reason may make a command wait, or fail.
    let is_calm = plan.switches.is_empty();
    if is_soon && failure.is_none() || !is_calm {
        return Ok(());
    }
    let timeout = plan.patience.timeout;
    let ended = prompt::Ended { node, key, plan: asked, invoked, timeout, failure };
    prompt::check(world, &ended, || in_words(subject, entry))
}

/// A call and what came of it.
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

/// A word for what came of a call.
fn code_of<R>(outcome: &Outcome<R>) -> &'static str {
    match outcome {
        Outcome::Done { .. } => "done",
        Outcome::Unknown => "unknown",
        Outcome::Failed { failure: Some(failure), .. } => failure.code(),
        Outcome::Failed { failure: None, .. } => "nobody",
    }
}
