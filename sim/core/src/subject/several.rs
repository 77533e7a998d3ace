//! Several apps of an author as one subject. Each has its own workload and checks, and the clients mix their calls.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::app::{App, Apps};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::AppId;
use peer_ring_core::ring::Placement;

use crate::callers::EXTRA_CALLS_MAX;
use crate::check::Violation;
use crate::service::AnyServices;
use crate::story::Words;
use crate::subject::journal::{Entry, Journal, Outcome};
use crate::subject::plan::Planned;
use crate::subject::{Asking, Caller, EntryOf, Same, Sizes, Subject};
use crate::world::random::Stream;

/// The apps of a campaign that has more than one.
pub struct Several {
    sizes: Sizes,
    placement: Option<Placement>,
    parts: Vec<Box<dyn Part>>,
    pub(crate) checks: Vec<(&'static str, Check)>,
}

/// A command or a reply, in the encoding of its app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encoded {
    pub(crate) app: &'static str,
    pub(crate) bytes: Bytes,
}

/// The commands that clients sent to all apps, and their outcomes. `seen.of::<A>()` are those of one app.
pub type SeenOfAll = Journal<Encoded, Encoded>;

type Check = Box<dyn Fn(&SeenOfAll) -> Result<(), String> + Sync>;

/// One app with its workload and checks, whose types are erased. The methods are those of a [`Subject`].
pub(crate) trait Part: Sync {
    fn name(&self) -> &'static str;
    fn has_former(&self) -> bool;
    /// Adds the app, or its previous version if that is asked for and exists.
    fn add_app(&self, apps: &mut Apps, is_former: bool);
    fn add_services(&self, services: &mut AnyServices);
    /// Draws the calls; `None` without a workload.
    fn workload(&self) -> Option<Caller<'_, Encoded>>;
    fn replica_count(&self, call: &Encoded) -> u8;
    fn needs_newest_wire(&self) -> bool;
    fn first_calls(&self) -> Vec<Encoded>;
    fn last_calls(&self) -> Vec<Encoded>;
    fn ticks_for(&self) -> Option<Duration>;
    fn react(&self, call: &Encoded, reply: &Encoded) -> Option<Encoded>;
    fn ask(&self, call: &Encoded, asking: Asking<'_, Encoded>) -> Ask;
    fn can_read(&self, call: &Encoded, reply: &[u8]) -> bool;
    fn judge(&self, seen: &SeenOfAll) -> Result<(), Violation>;
    fn read_call(&self, words: &str) -> Result<Encoded, String>;
    fn words(&self) -> Box<dyn Words + Send>;
}

impl Several {
    pub(crate) fn new(
        sizes: Sizes,
        placement: Option<Placement>,
        first: impl Part + 'static,
    ) -> Self {
        Self { sizes, placement, parts: vec![Box::new(first)], checks: Vec::new() }
    }

    pub(crate) fn add(&mut self, part: impl Part + 'static) {
        assert!(self.part(part.name()).is_none(), "two apps are called {}", part.name());
        self.parts.push(Box::new(part));
        let last = self.last_calls(&Same, &[]).len();
        assert!(
            last <= EXTRA_CALLS_MAX as usize,
            "{last} final commands are more than {EXTRA_CALLS_MAX}"
        );
    }

    fn part(&self, name: &str) -> Option<&dyn Part> {
        self.parts.iter().map(Box::as_ref).find(|it| it.name() == name)
    }

    fn part_of(&self, encoded: &Encoded) -> &dyn Part {
        self.part(encoded.app).expect("one of the apps has encoded it")
    }

    fn apps_of(&self, is_former: bool) -> Apps {
        let mut apps = Apps::new();
        self.parts.iter().for_each(|it| it.add_app(&mut apps, is_former));
        apps
    }
}

impl Subject for Several {
    type Call = Encoded;
    type Reply = Encoded;
    type Settings = Same;
    type Memory = ();

    fn name(&self) -> &'static str {
        self.parts[0].name()
    }

    fn draw(&self, _: &mut Stream) -> (Sizes, Same) {
        (self.sizes, Same)
    }

    fn placement(&self) -> Option<Placement> {
        self.placement.clone()
    }

    fn caller<'a>(&'a self, _: &'a Same, _: &mut Stream) -> Caller<'a, Encoded> {
        let mut workloads: Vec<_> = self.parts.iter().filter_map(|it| it.workload()).collect();
        assert!(!workloads.is_empty(), "a simulation that runs has a workload");
        let places = Vec::from_iter(0..workloads.len());
        Box::new(move |stream| workloads[*stream.pick(&places)](stream))
    }

    fn replica_counts(&self, _: &Same, calls: &[Planned<Encoded>], replicas: u8) -> BTreeSet<u8> {
        let first = self.first_calls(&Same);
        let calls = calls.iter().map(|it| &it.call).chain(&first);
        let counts: BTreeSet<_> =
            calls.map(|it| self.part_of(it).replica_count(it).min(replicas)).collect();
        if counts.is_empty() { [replicas].into() } else { counts }
    }

    fn apps(&self, _: &Same) -> Apps {
        self.apps_of(false)
    }

    fn former_apps(&self, _: &Same) -> Option<Apps> {
        self.parts.iter().any(|it| it.has_former()).then(|| self.apps_of(true))
    }

    fn services(&self, _: &Same) -> AnyServices {
        let mut services = AnyServices::default();
        self.parts.iter().for_each(|it| it.add_services(&mut services));
        services
    }

    fn needs_newest_wire(&self, _: &Same) -> bool {
        self.parts.iter().any(|it| it.needs_newest_wire())
    }

    fn first_calls(&self, _: &Same) -> Vec<Encoded> {
        self.parts.iter().flat_map(|it| it.first_calls()).collect()
    }

    fn last_calls(&self, _: &Same, _: &[Planned<Encoded>]) -> Vec<Encoded> {
        self.parts.iter().flat_map(|it| it.last_calls()).collect()
    }

    fn ticks_for(&self, _: &Same) -> Option<Duration> {
        self.parts.iter().filter_map(|it| it.ticks_for()).max()
    }

    fn choose(&self, _: &Same, planned: &Encoded, told: Option<&EntryOf<Self>>) -> Encoded {
        let next = told.and_then(|it| self.part_of(&it.call).react(&it.call, it.reply()?));
        next.unwrap_or_else(|| planned.clone())
    }

    fn ask(&self, _: &Same, call: &Encoded, asking: Asking<'_, Encoded>) -> Ask {
        self.part_of(call).ask(call, asking)
    }

    fn can_read(&self, call: &Encoded, reply: &[u8]) -> bool {
        self.part_of(call).can_read(call, reply)
    }

    fn read_reply(&self, call: &Encoded, reply: &[u8]) -> Encoded {
        Encoded { app: call.app, bytes: Bytes::copy_from_slice(reply) }
    }

    fn judge(&self, _: &Same, seen: &SeenOfAll) -> Result<(), Violation> {
        self.parts.iter().try_for_each(|it| it.judge(seen))?;
        let mut checks = self.checks.iter();
        checks.try_for_each(|(name, check)| check(seen).map_err(|text| Violation::new(name, text)))
    }

    fn write_call(&self, call: &Encoded) -> String {
        let words = self.part_of(call).words().command(AppId::of(call.app), &call.bytes);
        format!("{} {words}", call.app)
    }

    fn read_call(&self, words: &str) -> Result<Encoded, String> {
        let read = |part: &dyn Part| {
            Some(part.read_call(words.strip_prefix(part.name())?.strip_prefix(' ')?))
        };
        let call = self.parts.iter().map(Box::as_ref).find_map(read);
        call.unwrap_or_else(|| Err(format!("{words} does not begin with the name of an app")))
    }

    fn read_settings(&self, words: &str) -> Result<Same, String> {
        Same::read(words)
    }

    fn write_reply(&self, reply: &Encoded) -> String {
        self.part_of(reply).words().reply(AppId::of(reply.app), &reply.bytes)
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Box::new(WordsOfAll(
            self.parts.iter().map(|it| (AppId::of(it.name()), it.words())).collect(),
        ))
    }
}

impl Encoded {
    pub(crate) fn of<A: App>(command: &A::Command) -> Self {
        Self { app: A::NAME, bytes: A::encode_command(command) }
    }

    pub(crate) fn command<A: App>(&self) -> Arc<A::Command> {
        Arc::new(A::decode_command(&self.bytes).expect("an app reads its own commands"))
    }

    pub(crate) fn reply<A: App>(&self) -> A::Reply {
        A::decode_reply(&self.bytes).expect("an app answers in its own encoding")
    }
}

impl SeenOfAll {
    /// The commands of one app, and their outcomes.
    #[must_use]
    pub fn of<A: App>(&self) -> Journal<Arc<A::Command>, A::Reply> {
        let mut seen = Journal::default();
        seen.renewals.clone_from(&self.renewals);
        for (place, entry) in
            self.entries().iter().enumerate().filter(|it| it.1.call.app == A::NAME)
        {
            let Entry { id, client, node, call, wall, invoked, outcome, given_up } = entry.clone();
            let outcome = match outcome {
                Outcome::Unknown => Outcome::Unknown,
                Outcome::Failed { returned, failure } => Outcome::Failed { returned, failure },
                Outcome::Done { returned, earliest_wall, latest_wall, reply } => Outcome::Done {
                    returned,
                    earliest_wall,
                    latest_wall,
                    reply: reply.reply::<A>(),
                },
            };
            let call = call.command::<A>();
            let own =
                seen.begin(Entry { id, client, node, call, wall, invoked, outcome, given_up });
            seen.led.extend(self.led.binary_search(&place).is_ok().then_some(own));
        }
        seen
    }
}

/// The words of each app.
struct WordsOfAll(Vec<(AppId, Box<dyn Words + Send>)>);

impl WordsOfAll {
    fn of(&self, app: AppId) -> &dyn Words {
        self.0.iter().find(|it| it.0 == app).unwrap_or(&self.0[0]).1.as_ref()
    }
}

impl Words for WordsOfAll {
    fn command(&self, app: AppId, bytes: &[u8]) -> String {
        self.of(app).command(app, bytes)
    }

    fn reply(&self, app: AppId, bytes: &[u8]) -> String {
        self.of(app).reply(app, bytes)
    }
}
