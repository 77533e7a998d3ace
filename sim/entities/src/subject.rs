//! Entities as the subject of a run.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use peer_ring_core::app::{App, Apps};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::AppId;
use peer_ring_entities::internal::{
    Address, Command, Coverage, JobKey, JobName, Reply, Stored, describe,
};
use peer_ring_entities::{AnyCall, Entities, EntityApp, EntityError};
use peer_ring_proto::hello::Protocols;
use peer_ring_sim_core::Stream;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::plan::{Plan, losses};
use peer_ring_sim_core::story::words::{Claims, Words, plain};
use peer_ring_sim_core::subject::{Asking, Caller, JournalOf, Sizes, Subject, ask};
use peer_ring_sim_core::world::{NodeIndex, ServiceEvent, World};

use crate::at_rest::{self, AtRest};
use crate::couriers::{Couriers, Mocks, Release};
use crate::operator::Operator;
use crate::settle::{self, Settling, Step};

/// So short that runs are outdated amid the faults.
const RUNS_FOR: Duration = Duration::from_millis(300);

/// A minute.
const OPERATOR_STEPS_MAX: u32 = 240;

const CLAIMS: Claims = &[
    (
        "drained",
        "on a healed cluster, every message is delivered, every timer fires and every effect ends",
    ),
    ("parked", "no method fails so often that its message or timer is parked"),
    ("panic", "no method panics"),
    ("invalid", "a method orders only what can be sent, and its state can be read again"),
    ("leftover", "messages leave no record behind"),
    ("timer", "no timer fires early"),
    ("effect id", "an id stands for one effect"),
    ("restore", "on a healed cluster, a backup or a restore comes to its end"),
    ("upgrade", "a new version serves only when every member has it"),
];

/// Entity types with their workload and checks.
#[non_exhaustive]
pub struct EntitySubject {
    pub(crate) app: EntityApp,
    pub(crate) former: Option<EntityApp>,
    /// `None` draws them, and also whether a run has two releases, has restores, and may lose a majority's state.
    pub(crate) sizes: Option<Sizes>,
    pub(crate) workload: Option<Box<Workload>>,
    pub(crate) first: Vec<AnyCall>,
    pub(crate) mocks: Mocks,
    pub(crate) checks: Vec<(&'static str, Box<Check>)>,
    pub(crate) coverage: Arc<Coverage>,
    excused: AtomicU64,
}

pub(crate) type Workload = dyn Fn(&mut Stream) -> AnyCall + Sync;
pub(crate) type Check = dyn Fn(&AtRest<'_>) -> Result<(), String> + Sync;

/// What differs between runs.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    has_two_releases: bool,
    allows_losses: bool,
    /// The milliseconds between the jobs of an operator who backs up and restores, if there is one.
    restores_every_ms: Option<u64>,
    /// Whether a busy courier holds messages back as long as a real node's. Otherwise more of them leave amid faults.
    has_long_waits: bool,
}

/// The state of a run outside its records.
#[derive(Default)]
pub struct Memory {
    couriers: Couriers,
    operator: Operator,
    settling: Settling,
    /// How often each node had been started when the upgrade began.
    starts: Vec<u32>,
}

impl EntitySubject {
    pub(crate) fn new(entities: Entities, sizes: Option<Sizes>) -> Self {
        let coverage: Arc<Coverage> =
            Arc::new(entities.all_methods().map(|it| (it, false.into())).collect());
        Self {
            app: EntityApp::new(entities).simulated(RUNS_FOR, Some(Arc::clone(&coverage))),
            former: None,
            sizes,
            workload: None,
            first: Vec::new(),
            mocks: Mocks::new(),
            checks: Vec::new(),
            coverage,
            excused: AtomicU64::new(0),
        }
    }

    pub(crate) fn set_former(&mut self, entities: Entities) {
        self.former = Some(EntityApp::new(entities).simulated(RUNS_FOR, None));
    }

    /// The runs so far whose final state was not checked, because a majority had lost what it had acknowledged.
    #[must_use]
    pub fn excused(&self) -> u64 {
        self.excused.load(Ordering::Relaxed)
    }

    fn release(
        &self,
        settings: &Settings,
        memory: &Memory,
        world: &World,
        node: NodeIndex,
    ) -> Release<'_> {
        let is_upgraded =
            memory.starts.get(usize::from(node.0)).is_some_and(|it| world.starts(node) > *it);
        let former = self.former.as_ref().filter(|_| world.has_former_apps(node) && !is_upgraded);
        Release {
            app: former.unwrap_or(&self.app),
            is_newest: former.is_none(),
            mocks: &self.mocks,
            has_long_waits: settings.has_long_waits,
        }
    }

    fn wake_all(
        &self,
        settings: &Settings,
        memory: &mut Memory,
        world: &mut World,
    ) -> Result<(), Violation> {
        for node in Vec::from_iter(world.up()) {
            let release = self.release(settings, memory, world, node);
            memory.couriers.serve((world, node), &release, ServiceEvent::Wake)?;
        }
        Ok(())
    }
}

fn apps_of(app: &EntityApp) -> Apps {
    let mut apps = Apps::new();
    apps.add(app.clone()).expect("there is no other app");
    apps
}

impl Subject for EntitySubject {
    /// With the version of its type that its node knows all members to have.
    type Call = (AnyCall, u16);
    type Reply = Result<String, EntityError>;
    type Settings = Settings;
    type Memory = Memory;

    const HAS_SERVICE: bool = true;

    fn name(&self) -> &str {
        self.app.entities().name()
    }

    fn draw(&self, stream: &mut Stream) -> (Sizes, Settings) {
        let (founders, spares) = (*stream.pick(&[3, 3, 4, 5]), *stream.pick(&[0, 0, 1, 2]));
        let drawn = Sizes {
            nodes: founders + spares,
            founders,
            replicas: 3,
            shards: *stream.pick(&[1, 2]),
        };
        let has_two_releases =
            self.former.is_some() && (self.sizes.is_some() || stream.below(2) == 0);
        let allows_losses = self.sizes.is_none() && stream.below(8) == 0;
        let has_restores = self.sizes.is_none() && !allows_losses && stream.below(4) == 0;
        let restores_every_ms = has_restores.then(|| stream.within(200..=2_000));
        let has_long_waits = stream.below(2) == 0;
        let settings =
            Settings { has_two_releases, allows_losses, restores_every_ms, has_long_waits };
        (self.sizes.unwrap_or(drawn), settings)
    }

    fn caller<'a>(&'a self, _: &'a Settings, _: &mut Stream) -> Caller<'a, Self::Call> {
        let workload = self.workload.as_ref().expect("a simulation that runs has a workload");
        Box::new(move |stream| (workload(stream), 0))
    }

    fn adapt(&self, plan: &mut Plan<Self>, stream: &mut Stream) {
        if plan.settings.allows_losses {
            // Only a finalized ring tells of a lost majority.
            plan.cluster.wire.fill(Protocols::WITH_LEVEL);
            losses::add(plan, stream);
        }
    }

    fn holders(&self, _: &Settings, replicas: u8) -> u8 {
        self.app.replica_counts()[0].min(replicas)
    }

    fn apps(&self, _: &Settings) -> Apps {
        apps_of(&self.app)
    }

    fn former_apps(&self, settings: &Settings) -> Option<Apps> {
        self.former.as_ref().filter(|_| settings.has_two_releases).map(apps_of)
    }

    fn first_calls(&self, _: &Settings) -> Vec<Self::Call> {
        self.first.iter().map(|it| (it.clone(), 0)).collect()
    }

    fn intercept(
        &self,
        settings: &Settings,
        memory: &mut Memory,
        (world, node): (&mut World, NodeIndex),
        (call, agreed): &mut Self::Call,
    ) -> Option<Self::Reply> {
        let release = self.release(settings, memory, world, node);
        *agreed = memory.couriers.of(world, node, &release).agreed(&call.to.kind);
        call.letter.clone().err().map(Err)
    }

    fn serve(
        &self,
        settings: &Settings,
        memory: &mut Memory,
        (world, node): (&mut World, NodeIndex),
        event: ServiceEvent,
    ) -> Result<(), Violation> {
        if let Some(every_ms) = settings.restores_every_ms {
            if let ServiceEvent::Reply(number, reply) = &event {
                memory.operator.take(world.now().at, *number, reply);
            }
            let pause = (!memory.couriers.is_healed).then_some(Duration::from_millis(every_ms));
            memory.operator.work(world, node, pause);
        }
        let release = self.release(settings, memory, world, node);
        memory.couriers.serve((world, node), &release, event)
    }

    fn wind_down(
        &self,
        settings: &Settings,
        memory: &mut Memory,
        world: &mut World,
        step: u32,
    ) -> Result<Option<Duration>, Violation> {
        memory.couriers.is_healed = true;
        if world.is_stunted() {
            return Ok(None);
        }
        if !memory.operator.is_idle() {
            if step > OPERATOR_STEPS_MAX {
                return Err(Violation::of_liveness(
                    "restore",
                    "a backup or restore does not end".into(),
                ));
            }
            Vec::from_iter(world.up())
                .into_iter()
                .for_each(|it| memory.operator.work(world, it, None));
            return Ok(Some(Duration::from_millis(250)));
        }
        let starts = world.nodes().map(|node| world.starts(node)).collect();
        let step = memory.settling.step(world, settings.has_two_releases, &memory.couriers)?;
        if memory.settling.is_upgrading() && memory.starts.is_empty() {
            memory.starts = starts;
        }
        match step {
            Step::Wait(span) => return Ok(Some(span)),
            Step::Done => return Ok(None),
            Step::HoldTimers => memory.couriers.holds_timers = true,
            Step::WakeCouriers => {}
        }
        self.wake_all(settings, memory, world).map(|()| Some(Duration::from_millis(250)))
    }

    fn ask(
        &self,
        _: &Settings,
        (call, agreed): &Self::Call,
        asking: Asking<'_, Self::Reply>,
    ) -> Ask {
        let command = Command::of_call(call.clone(), *agreed)
            .unwrap_or_else(|_| Command::Show(call.to.clone()));
        ask::of(&self.app, &command, asking.timeout)
    }

    fn read_reply(&self, _: &Self::Call, reply: &[u8]) -> Self::Reply {
        match EntityApp::decode_reply(reply).expect("an app answers in its own encoding")? {
            Reply::Returned(reply) => Ok(describe(&reply)),
            other => Ok(format!("{other:?}")),
        }
    }

    fn allows_losses(&self, settings: &Settings) -> bool {
        settings.allows_losses
    }

    fn quiet(&self, _: &Settings, memory: &Memory, world: &World) -> Result<(), Violation> {
        let (records, has_lost) =
            (at_rest::records(world), !world.renewals().is_empty() || world.is_stunted());
        settle::check_leftovers(&records, has_lost)?;
        for (stored, record) in &records {
            if let (Stored::State(of), Some(value)) = (stored, &record.value)
                && let Err(why) = self.app.entities().check_state(&of.kind, value)
            {
                let text = format!("{of} has written a state that it cannot read: {why}");
                return Err(Violation::new("invalid", text));
            }
        }
        if has_lost {
            self.excused.fetch_add(1, Ordering::Relaxed);
            return Ok(());
        }
        let all = AtRest {
            entities: self.app.entities(),
            records: &records,
            effects: &memory.couriers.effects,
        };
        self.checks
            .iter()
            .try_for_each(|(name, check)| check(&all).map_err(|text| Violation::new(name, text)))
    }

    fn judge(&self, _: &Settings, journal: &JournalOf<Self>) -> Result<(), Violation> {
        journal.done().try_for_each(|(entry, reply)| {
            let (claim, text) = match reply {
                Err(EntityError::Panicked(text)) => ("panic", text),
                Err(EntityError::Invalid(text)) => ("invalid", text),
                _ => return Ok(()),
            };
            Err(Violation::new(claim, format!("{}: {text}", self.write_call(&entry.call))))
        })
    }

    /// `wallet "ann" deposit {"amount":5}`, and then the request id, if there is one.
    fn write_call(&self, (AnyCall { to, letter, request_id, .. }, _): &Self::Call) -> String {
        let text = |it: &str| serde_json::Value::from(it).to_string();
        let method = letter.as_ref().map_err(ToString::to_string).and_then(|it| {
            Ok(format!("{} {}", text(&it.name), self.app.entities().arguments_to_json(to, it)?))
        });
        let request_id =
            request_id.as_deref().map(|it| format!(" {}", text(it))).unwrap_or_default();
        format!(
            "{} {} {}{request_id}",
            to.kind,
            text(&to.id),
            method.unwrap_or_else(|why| text(&why))
        )
    }

    fn read_call(&self, words: &str) -> Result<Self::Call, String> {
        use serde_json::Value;
        let wrong = || format!("{words} is not TYPE \"ID\" \"METHOD\" {{ARGUMENTS}}");
        let (kind, rest) = words.split_once(' ').ok_or_else(wrong)?;
        let parts: Result<Vec<Value>, _> =
            serde_json::Deserializer::from_str(rest).into_iter().collect();
        let [Value::String(id), Value::String(method), arguments, request_id @ ..] =
            &parts.map_err(|_| wrong())?[..]
        else {
            return Err(wrong());
        };
        let to = Address { kind: kind.to_owned(), id: id.clone() };
        let call = self.app.entities().call_from_json(
            to,
            (method, false),
            arguments.to_string().as_bytes(),
            u16::MAX,
        );
        let mut call = call.map_err(|it| it.to_string())?;
        call.request_id = request_id.first().and_then(Value::as_str).map(str::to_owned);
        Ok((call, 0))
    }

    fn read_settings(&self, words: &str) -> Result<Settings, String> {
        let has = |word| words.split(' ').any(|it| it == word);
        let every =
            words.split(' ').find_map(|it| it.strip_prefix("restores=")?.strip_suffix("ms"));
        let settings = Settings {
            has_two_releases: has("two-releases"),
            allows_losses: has("losses"),
            restores_every_ms: every.and_then(|it| it.parse().ok()),
            has_long_waits: has("long-waits"),
        };
        if settings.to_string() == words {
            Ok(settings)
        } else {
            Err(format!("'{words}' are no settings"))
        }
    }

    fn write_reply(&self, reply: &Self::Reply) -> String {
        reply.clone().unwrap_or_else(|error| error.to_string())
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Box::new(EntityWords)
    }

    /// A majority must be left while a node is restarted for the upgrade.
    fn fit(&self, settings: &Settings, nodes: u8) -> Option<Settings> {
        (nodes >= 3 || !settings.has_two_releases).then_some(*settings)
    }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let restores = self.restores_every_ms.map(|it| format!("restores={it}ms"));
        let words = [
            self.has_two_releases.then_some("two-releases"),
            self.allows_losses.then_some("losses"),
            restores.as_deref(),
            self.has_long_waits.then_some("long-waits"),
        ];
        f.write_str(&Vec::from_iter(words.into_iter().flatten()).join(" "))
    }
}

struct EntityWords;

impl Words for EntityWords {
    fn command(&self, _: AppId, bytes: &[u8]) -> String {
        match EntityApp::decode_command(bytes) {
            Ok(Command::Call { to, letter, .. }) => {
                format!("{to} {} {}", letter.name, describe(&letter.arguments))
            }
            Ok(Command::Deliver { pair, run, .. }) => {
                let names = Vec::from_iter(run.messages.iter().map(|it| &*it.1.name));
                format!("deliver {} from {} to {}", names.join(", "), pair.from, pair.to)
            }
            Ok(Command::Fire { job: JobKey { of, name: JobName::Timer(name), .. }, .. }) => {
                format!("fire the timer {name:?} of {of}")
            }
            Ok(Command::Claim { job, .. }) => format!("claim an effect of {}", job.of),
            Ok(Command::Finish { of, .. }) => format!("end an effect of {of}"),
            Ok(_) | Err(_) => plain(bytes),
        }
    }

    fn is_routine(&self, _: AppId, bytes: &[u8]) -> bool {
        let command = EntityApp::decode_command(bytes);
        matches!(command, Ok(Command::Peek(_) | Command::Chores(_) | Command::Versions(_)))
    }

    fn reply(&self, _: AppId, bytes: &[u8]) -> String {
        match EntityApp::decode_reply(bytes) {
            Ok(Ok(Reply::Returned(reply))) => describe(&reply),
            Ok(Ok(Reply::Delivered { ran, refused, .. })) => {
                format!("{ran} ran, {refused} refused")
            }
            Ok(Ok(Reply::Fired { is_refused: false, .. })) => "fired".to_owned(),
            Ok(Ok(Reply::Fired { .. })) => "refused".to_owned(),
            Ok(Ok(Reply::Claimed(letter))) => {
                format!("{} {}", letter.name, describe(&letter.arguments))
            }
            Ok(Ok(Reply::PutOff { error, .. })) => error,
            Ok(Ok(Reply::Stale { .. } | Reply::Early)) => "not yet".to_owned(),
            Ok(Ok(_)) => "done".to_owned(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => plain(bytes),
        }
    }

    fn key(&self, _: AppId, bytes: &[u8]) -> String {
        match Stored::of(bytes) {
            Stored::State(it) => it.to_string(),
            Stored::Job(it) => {
                format!("{} of {}", if it.is_timer() { "timer" } else { "effect" }, it.of)
            }
            Stored::Channel(it) | Stored::Page(it) => {
                format!("outbox of {} for {}", it.from, it.to)
            }
            Stored::Mark(it) => format!("mark of {} at {}", it.from, it.to),
            Stored::Published | Stored::Other => plain(bytes),
        }
    }

    fn claims(&self) -> Claims {
        CLAIMS
    }
}
