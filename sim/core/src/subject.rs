//! The subject of a simulation: one or more apps, their workload and their guarantees.
//!
//! Everything else about a run (nodes, network, faults, clients' pace) is the same for every app.
//! The key-value store is the subject that peer-ring itself is tested with; an author's app
//! becomes one by [`crate::Simulation`].

pub mod ask;
pub mod dialogue;
pub mod journal;
pub(crate) mod plan;
pub mod several;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use peer_ring_core::actor::Wall;
use peer_ring_core::app::Apps;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::ring::{Placement, Ring};

use crate::check::Violation;
use crate::faults::Kind;
use crate::service::AnyServices;
use crate::story::Words;
use crate::subject::dialogue::Dialogue;
use crate::subject::journal::{Entry, Journal};
use crate::subject::plan::{Plan, Planned};
use crate::topology::NodeIndex;
use crate::world::alteration::Alteration;
use crate::world::random::{Chance, Stream};
use crate::world::reshape::Alterer;
use crate::world::time::Time;
use crate::world::{ServiceEvent, World};

/// The system under test.
pub trait Subject: Sync + Sized {
    /// A client's call, as written in a schedule.
    type Call: Clone + Send;
    /// The reply to a call.
    type Reply;
    /// Per-run settings other than sizes. `Display` gives the schedule syntax.
    type Settings: Clone + Send + Sync + fmt::Display;

    /// State that the checks, and [`Subject::intercept`], keep during a run.
    type Memory: Default;

    /// How an order changes the first namespace of the apps. `None` if they have none to alter.
    const ALTER: Option<Alterer> = None;

    /// Whether each node has a service, which gets its inputs from [`Subject::serve`]. The ring then also has the
    /// apps' namespaces.
    const HAS_SERVICE: bool = false;

    /// Its name, one word.
    fn name(&self) -> &str;

    /// Draws the sizes and settings of a run.
    fn draw(&self, stream: &mut Stream) -> (Sizes, Self::Settings);

    /// Returns the generator of all calls in a run. Values drawn from `stream` apply to the whole
    /// run.
    fn caller<'a>(
        &'a self,
        settings: &'a Self::Settings,
        stream: &mut Stream,
    ) -> Caller<'a, Self::Call>;

    /// Adds to a drawn plan what only this subject draws.
    fn adapt(&self, _: &mut Plan<Self>, _: &mut Stream) {}

    /// The function that places partitions, instead of a drawn strategy.
    fn placement(&self) -> Option<Placement> {
        None
    }

    /// How many of a partition's owners hold a record; all by default.
    fn holders(&self, _: &Self::Settings, replicas: u8) -> u8 {
        replicas
    }

    /// The distinct replica counts of the records that these calls write. The guarantees hold for
    /// each count.
    fn replica_counts(
        &self,
        settings: &Self::Settings,
        _: &[Planned<Self::Call>],
        replicas: u8,
    ) -> BTreeSet<u8> {
        [self.holders(settings, replicas)].into()
    }

    /// The apps as nodes run them.
    fn apps(&self, settings: &Self::Settings) -> Apps;

    /// The apps of the previous release, if they differ. Each start of a node draws which it runs.
    fn former_apps(&self, _: &Self::Settings) -> Option<Apps> {
        None
    }

    /// The calls that are sent at once at the start, before any other call or fault.
    fn first_calls(&self, _: &Self::Settings) -> Vec<Self::Call> {
        Vec::new()
    }

    /// The call that a client actually makes when `planned` is due. `told` is its last reply.
    fn choose(
        &self,
        _: &Self::Settings,
        planned: &Self::Call,
        _: Option<&EntryOf<Self>>,
    ) -> Self::Call {
        planned.clone()
    }

    /// Lets a running node look at a call before it is sent, for an app that also keeps state outside its
    /// records. That state belongs in `memory`. A reply ends the call at once.
    fn intercept(
        &self,
        _: &Self::Settings,
        _memory: &mut Self::Memory,
        _: (&mut World, NodeIndex),
        _: &mut Self::Call,
    ) -> Option<Self::Reply> {
        None
    }

    /// The services that the run hosts by itself, without callers. If there are any, [`Subject::serve`] gets no input.
    fn services(&self, _: &Self::Settings) -> AnyServices {
        AnyServices::default()
    }

    /// Gives an input to the service of a node that is up. The service's state belongs in `memory`, usually as
    /// [`Services`](crate::service::Services), and it acts through the world.
    ///
    /// # Errors
    /// A violation that has been found so far.
    fn serve(
        &self,
        _: &Self::Settings,
        _memory: &mut Self::Memory,
        _: (&mut World, NodeIndex),
        _: ServiceEvent,
    ) -> Result<(), Violation> {
        Ok(())
    }

    /// Lets the services finish their work on the healed cluster, in steps from zero, and come to rest. Returns
    /// how long the world runs until the next step; `None` after the last.
    ///
    /// # Errors
    /// The violation found.
    fn wind_down(
        &self,
        _: &Self::Settings,
        _memory: &mut Self::Memory,
        _: &mut World,
        _step: u32,
    ) -> Result<Option<Duration>, Violation> {
        Ok(None)
    }

    /// Begins a call that may take several requests. For any other, [`Subject::ask`] makes the one request.
    fn dialogue(
        &self,
        _: &Self::Settings,
        _: &Self::Call,
    ) -> Option<Box<dyn Dialogue<Self::Reply>>> {
        None
    }

    /// Converts a call into a request to a node.
    fn ask(
        &self,
        settings: &Self::Settings,
        call: &Self::Call,
        asking: Asking<'_, Self::Reply>,
    ) -> Ask;

    /// Whether a reply can be decoded. A reply from another version of the app may not be, and the
    /// call's outcome is then unknown.
    fn can_read(&self, _: &Self::Call, _: &[u8]) -> bool {
        true
    }

    /// Decodes the reply to a call.
    fn read_reply(&self, call: &Self::Call, reply: &[u8]) -> Self::Reply;

    /// Whether the calls have plans that earlier releases lack, although no namespace is agreed.
    fn needs_newest_wire(&self, _: &Self::Settings) -> bool {
        false
    }

    /// Whether a majority [may lose](World::allow_losses) what it has acknowledged. The claims must then allow for the
    /// [renewals](journal::Journal::renewals).
    fn allows_losses(&self, _: &Self::Settings) -> bool {
        false
    }

    /// Whether the guarantees under these settings exclude a kind of fault.
    fn rules_out(&self, _: &Self::Settings, _: Kind) -> bool {
        false
    }

    /// The share of the runs in which the number of partitions or a namespace changes.
    fn reshapes(&self) -> Chance {
        Chance::percent(16)
    }

    /// The alterations under which the guarantees of these settings hold.
    fn alterations(&self, _: &Self::Settings) -> Vec<Alteration> {
        Vec::new()
    }

    /// Whether the checks of a call rely on which keys share a partition. It is left out of the runs in
    /// which that changes.
    fn depends_on_partitions(&self, _: &Self::Call) -> bool {
        false
    }

    /// Whether a call may wait although a quorum is there. A change that scans does, for a new proposer's copy.
    fn may_wait(&self, _: &Self::Call) -> bool {
        false
    }

    /// Whether replicas converge on their own after these calls. A command's writes may depend on
    /// the replica's state when the command arrives.
    fn writes_alike(&self, _: &[Planned<Self::Call>]) -> bool {
        true
    }

    /// The final calls, sent all at once after the given calls. They must make all replicas of the
    /// records they touch converge, which is then checked. An empty list skips the check.
    fn last_calls(&self, _: &Self::Settings, _: &[Planned<Self::Call>]) -> Vec<Self::Call> {
        Vec::new()
    }

    /// How long ticks go on after the clients' last call on the healed cluster. The [last calls](Subject::last_calls) are
    /// then made before the cluster is quiet, and need not make replicas converge. With `None`, ticks end once it is whole.
    fn ticks_for(&self, _: &Self::Settings) -> Option<Duration> {
        None
    }

    /// Runs checks at the moment a call is answered.
    ///
    /// # Errors
    /// The violation found.
    fn acknowledged(
        &self,
        _: &Self::Settings,
        _: &mut Self::Memory,
        _: &World,
        _: &EntryOf<Self>,
    ) -> Result<(), Violation> {
        Ok(())
    }

    /// Runs checks when all faults are healed and nothing is in flight.
    ///
    /// # Errors
    /// The violation found.
    fn quiet(&self, _: &Self::Settings, _: &Self::Memory, _: &World) -> Result<(), Violation> {
        Ok(())
    }

    /// Checks everything the clients observed.
    ///
    /// # Errors
    /// The first violation.
    fn judge(&self, settings: &Self::Settings, journal: &JournalOf<Self>) -> Result<(), Violation>;

    /// Sees each run when it is over, with the faults that have begun and their times.
    fn tally(&self, _: &Plan<Self>, _: &JournalOf<Self>, _: &[(Kind, RangeInclusive<Time>)]) {}

    /// Formats a call for a schedule, on one line.
    fn write_call(&self, call: &Self::Call) -> String;

    /// Parses the output of [`Subject::write_call`].
    ///
    /// # Errors
    /// A description of the parse error.
    fn read_call(&self, words: &str) -> Result<Self::Call, String>;

    /// Parses settings from their `Display` form.
    ///
    /// # Errors
    /// A description of the parse error.
    fn read_settings(&self, words: &str) -> Result<Self::Settings, String>;

    /// Formats the reply of a journal entry briefly.
    fn write_reply(&self, reply: &Self::Reply) -> String;

    /// The formatter for this subject's stories.
    fn words(&self) -> Box<dyn Words + Send>;

    /// Scripts that are simpler than this one in the app's own terms: fewer keys, shorter values.
    fn simpler(&self, _: &[Planned<Self::Call>]) -> Vec<Vec<Planned<Self::Call>>> {
        Vec::new()
    }

    /// Adapts the settings to the given node count; `None` if they need more nodes.
    fn fit(&self, settings: &Self::Settings, _nodes: u8) -> Option<Self::Settings> {
        Some(settings.clone())
    }
}

/// Draws the clients' calls one at a time.
pub type Caller<'a, C> = Box<dyn FnMut(&mut Stream) -> C + 'a>;

/// The calls to a subject and their outcomes.
pub type JournalOf<S> = Journal<<S as Subject>::Call, <S as Subject>::Reply>;

/// One call to a subject and its outcome.
pub type EntryOf<S> = Entry<<S as Subject>::Call, <S as Subject>::Reply>;

/// Empty settings: only the events differ between runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Same;

impl Same {
    pub(crate) fn read(words: &str) -> Result<Self, String> {
        match words {
            "" => Ok(Self),
            words => Err(format!("'{words}' is too much")),
        }
    }
}

impl fmt::Display for Same {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        Ok(())
    }
}

/// The sizes of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sizes {
    /// How many nodes.
    pub nodes: u8,
    /// The number of founders. Any other nodes may join later, and then nodes may also leave.
    pub founders: u8,
    /// How many of them own a partition.
    pub replicas: u8,
    /// How many shards a node has.
    pub shards: u8,
}

/// What a command may depend on besides its call.
#[derive(Debug)]
pub struct Asking<'a, R> {
    /// The call's id, unique within the run.
    pub id: u32,
    /// The wall-clock time on the receiving node.
    pub wall: Wall,
    /// How long its client waits.
    pub timeout: Duration,
    /// The client's last reply, if any.
    pub told: Option<&'a R>,
    /// Whether the receiving node runs the previous release.
    pub is_former: bool,
    /// The ring of the receiving node, if it has one.
    pub ring: Option<&'a Ring>,
}
