//! An author's app as a subject: one workload, and the author's own checks.

mod part;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::app::{App, Apps, Kind};
use peer_ring_core::coordinator::Ask;
use peer_ring_core::ring::Placement;
use serde::Serialize;

use crate::check::Violation;
use crate::service::AnyServices;
use crate::story::{AppWords, Words};
use crate::subject::journal::Journal;
use crate::subject::plan::Planned;
use crate::subject::{Asking, Caller, EntryOf, JournalOf, Same, Sizes, Subject, ask};
use crate::world::random::Stream;

/// The commands that clients sent to an app, and their outcomes.
pub type Seen<A> = Journal<Arc<<A as App>::Command>, <A as App>::Reply>;

/// An app with its workload and checks.
pub struct UserApp<A: App> {
    pub(super) app: A,
    pub(super) nodes: u8,
    pub(super) spares: u8,
    pub(super) replicas: u8,
    pub(super) placement: Option<Placement>,
    pub(super) workload: Option<Workload<A>>,
    pub(super) first: Vec<Arc<A::Command>>,
    pub(super) last: Vec<Arc<A::Command>>,
    pub(super) ticks_for: Option<Duration>,
    pub(super) reaction: Option<Reaction<A>>,
    pub(super) former: Option<Former<A>>,
    pub(super) checks: Vec<(&'static str, Check<A>)>,
    pub(super) services: Vec<(&'static str, AddService<A>)>,
}

/// Draws a client's command.
pub(super) type Workload<A> = Box<dyn Fn(&mut Stream) -> <A as App>::Command + Sync>;
/// Chooses a client's next command from its last reply; `None` uses the drawn command.
pub(super) type Reaction<A> =
    Box<dyn Fn(&<A as App>::Command, &<A as App>::Reply) -> Option<<A as App>::Command> + Sync>;
/// Looks for something that contradicts a claim.
pub(super) type Check<A> = Box<dyn Fn(&Seen<A>) -> Result<(), String> + Sync>;
/// Adds a service to those of one run.
pub(super) type AddService<A> = Box<dyn Fn(&A, &mut AnyServices) + Sync>;

/// Converts a command into a request for the previous version.
type AskFormer<A> = Box<dyn Fn(&<A as App>::Command, Duration) -> Ask + Sync>;

/// The previous version of an app.
pub(super) struct Former<A: App> {
    add: Box<dyn Fn(&mut Apps) + Sync>,
    ask: AskFormer<A>,
}

impl<A: App> UserApp<A> {
    pub(super) fn new(app: A, nodes: u8, spares: u8, replicas: u8) -> Self {
        let (first, checks, services) = (Vec::new(), Vec::new(), Vec::new());
        let (placement, workload, reaction, former) = (None, None, None, None);
        Self {
            app,
            nodes,
            spares,
            replicas,
            placement,
            workload,
            first,
            last: Vec::new(),
            ticks_for: None,
            reaction,
            former,
            checks,
            services,
        }
    }

    pub(super) fn sizes(&self) -> Sizes {
        let (founders, replicas) = (self.nodes, self.replicas);
        Sizes { nodes: founders + self.spares, founders, replicas, shards: 1 }
    }

    /// The services of one run.
    pub(super) fn make_services(&self) -> AnyServices {
        let mut services = AnyServices::default();
        for (_, add) in &self.services {
            add(&self.app, &mut services);
        }
        services
    }
}

impl<A: App> Former<A> {
    /// Wraps `app`. `command` converts the current version's commands for it.
    pub fn new<B: App + Sync>(
        app: B,
        command: impl Fn(&A::Command) -> B::Command + Sync + 'static,
    ) -> Self {
        let other = app.clone();
        let add =
            move |apps: &mut Apps| apps.add(other.clone()).expect("each app has its own name");
        let ask = move |asked: &A::Command, timeout| ask::of(&app, &command(asked), timeout);
        Self { add: Box::new(add), ask: Box::new(ask) }
    }
}

pub(super) fn apps_of(app: &impl App) -> Apps {
    let mut apps = Apps::new();
    apps.add(app.clone()).expect("there is no other app");
    apps
}

impl<A> Subject for UserApp<A>
where
    A: App + Sync,
    A::Command: Send + Sync,
{
    type Call = Arc<A::Command>;
    type Reply = A::Reply;
    type Settings = Same;
    type Memory = ();

    fn name(&self) -> &'static str {
        A::NAME
    }

    fn draw(&self, _: &mut Stream) -> (Sizes, Same) {
        (self.sizes(), Same)
    }

    fn placement(&self) -> Option<Placement> {
        self.placement.clone()
    }

    fn caller<'a>(&'a self, _: &'a Same, _: &mut Stream) -> Caller<'a, Arc<A::Command>> {
        let workload = self.workload.as_ref().expect("a simulation that runs has a workload");
        Box::new(move |stream| Arc::new(workload(stream)))
    }

    fn replica_counts(
        &self,
        _: &Same,
        calls: &[Planned<Arc<A::Command>>],
        replicas: u8,
    ) -> BTreeSet<u8> {
        let calls = calls.iter().map(|call| &call.call).chain(&self.first);
        let counts: BTreeSet<_> = calls.map(|call| self.app.plan(call).n.min(replicas)).collect();
        if counts.is_empty() { [replicas].into() } else { counts }
    }

    fn apps(&self, _: &Same) -> Apps {
        apps_of(&self.app)
    }

    fn former_apps(&self, _: &Same) -> Option<Apps> {
        let (former, mut apps) = (self.former.as_ref()?, Apps::new());
        (former.add)(&mut apps);
        Some(apps)
    }

    fn services(&self, _: &Same) -> AnyServices {
        self.make_services()
    }

    /// Judged by a sample of the workload.
    fn needs_newest_wire(&self, _: &Same) -> bool {
        let mut stream = Stream::new(0, "plans", &[]);
        let is_new = |command| matches!(self.app.plan(&command).kind, Kind::Led | Kind::Clocked);
        self.workload.as_ref().is_some_and(|draw| (0..256).any(|_| is_new(draw(&mut stream))))
    }

    fn first_calls(&self, _: &Same) -> Vec<Arc<A::Command>> {
        self.first.clone()
    }

    fn last_calls(&self, _: &Same, _: &[Planned<Arc<A::Command>>]) -> Vec<Arc<A::Command>> {
        self.last.clone()
    }

    fn ticks_for(&self, _: &Same) -> Option<Duration> {
        self.ticks_for
    }

    fn choose(
        &self,
        _: &Same,
        planned: &Arc<A::Command>,
        told: Option<&EntryOf<Self>>,
    ) -> Arc<A::Command> {
        let reaction = self.reaction.as_ref().zip(told);
        let next = reaction.and_then(|(react, told)| react(&told.call, told.reply()?));
        next.map_or_else(|| Arc::clone(planned), Arc::new)
    }

    fn ask(&self, _: &Same, call: &Arc<A::Command>, asking: Asking<'_, A::Reply>) -> Ask {
        match &self.former {
            Some(former) if asking.is_former => (former.ask)(call, asking.timeout),
            Some(_) | None => ask::of(&self.app, call, asking.timeout),
        }
    }

    fn can_read(&self, _: &Arc<A::Command>, reply: &[u8]) -> bool {
        self.former.is_none() || A::decode_reply(reply).is_ok()
    }

    fn read_reply(&self, _: &Arc<A::Command>, reply: &[u8]) -> A::Reply {
        A::decode_reply(reply).expect("an app answers in its own encoding")
    }

    fn judge(&self, _: &Same, journal: &JournalOf<Self>) -> Result<(), Violation> {
        self.checks
            .iter()
            .try_for_each(|(name, check)| check(journal).map_err(|text| Violation::new(name, text)))
    }

    fn write_call(&self, call: &Arc<A::Command>) -> String {
        json(&**call)
    }

    fn read_call(&self, words: &str) -> Result<Arc<A::Command>, String> {
        let command = serde_json::from_str(words);
        command.map(Arc::new).map_err(|error| format!("{words} is not a command: {error}"))
    }

    fn read_settings(&self, words: &str) -> Result<Same, String> {
        Same::read(words)
    }

    fn write_reply(&self, reply: &A::Reply) -> String {
        json(reply)
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Box::new(AppWords::<A>::default())
    }
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).unwrap_or_else(|error| format!("(not JSON: {error})"))
}
