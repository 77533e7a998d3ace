//! A cluster of simulated nodes that run your app, step by step or in thousands of random runs.
//!
//! Step by step, you send the requests and inject the faults:
//!
//! ```
//! use std::time::Duration;
//!
//! use peer_ring_kv_core::{Action, Command, Kv, Reply};
//! # use peer_ring_sim_core as peer_ring_sim;
//! use peer_ring_sim::Simulation;
//!
//! let mut sim = Simulation::new(7).nodes(3).app(Kv::default()).start();
//! let command = |action| Command { namespace: Default::default(), quorum: Default::default(), action };
//! let put = Action::Put { key: "a".into(), value: "1".into(), expires: None };
//! sim.ask("n1", command(put)).unwrap();
//!
//! sim.crash("n1");
//! sim.run_for(Duration::from_secs(1));
//! let Reply::Value(Some(found)) = sim.ask("n2", command(Action::Get { key: "a".into() })).unwrap()
//! else { panic!("an acknowledged write is lost") };
//! assert_eq!(found.value, "1");
//! ```
//!
//! In a [`Campaign`], clients send commands drawn from a workload while faults come and go. Checks
//! then verify the replies.
//!
//! The nodes run the production actors in simulated time. A simulation is a function of its seed
//! and of the operations applied to it.

#[cfg(test)]
mod added_app;
mod campaign;
mod found;
#[cfg(test)]
mod housekeeping;
mod user_app;

use std::time::Duration;

use peer_ring_core::app::App;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::CallerId;
use peer_ring_core::service::Service;

pub use campaign::Campaign;
pub use found::{Files, Found};
pub use user_app::{Seen, UserApp};

/// The old name of [`UserApp`].
#[deprecated(note = "it is called `UserApp`")]
pub type Yours<A> = UserApp<A>;

use crate::faults::{Cut, Fault, Partition};
use crate::service::AnyServices;
use crate::subject::{Sizes, Subject, ask};
use crate::topology::{Hop, NodeIndex};
use crate::world::cluster::Cluster;
use crate::world::time::Time;
use crate::world::trace::Trace;
use crate::world::{Happening, World};

/// The default timeout of a command.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The time limit for a cluster to be founded or to recover.
const WHOLE_WITHIN: Duration = Duration::from_secs(30);

/// Configures a simulation.
#[derive(Clone, Debug)]
pub struct Builder {
    seed: u64,
    nodes: u8,
    spares: u8,
    replicas: u8,
}

/// A cluster of simulated nodes that run the app `A`; they are called `n1`, `n2` and so on.
pub struct Simulation<A> {
    world: World,
    app: A,
    services: AnyServices,
    callers: u64,
    faults: Vec<(u32, Fault)>,
    count: u32,
}

impl Simulation<()> {
    /// Starts building a simulation, with three nodes by default.
    #[must_use]
    #[expect(clippy::new_ret_no_self, reason = "it needs an app first")]
    pub fn new(seed: u64) -> Builder {
        Builder { seed, nodes: 3, spares: 0, replicas: 3 }
    }
}

impl Builder {
    /// Sets the number of nodes.
    #[must_use]
    pub fn nodes(self, nodes: u8) -> Self {
        Self { nodes, ..self }
    }

    /// Sets the number of nodes that may join later; zero by default. In a manual simulation, start
    /// them like crashed nodes. In a campaign they join at random times, and nodes may also leave.
    #[must_use]
    pub fn spares(self, spares: u8) -> Self {
        Self { spares, ..self }
    }

    /// How many owners each partition has.
    #[must_use]
    pub fn replicas(self, replicas: u8) -> Self {
        Self { replicas, ..self }
    }

    /// The app that the nodes run.
    ///
    /// # Panics
    /// When the number of nodes is not 1 to 100, or that of replicas not 1 to 16.
    #[must_use]
    pub fn app<A: App>(self, app: A) -> Campaign<UserApp<A>> {
        let Sizes { founders, replicas, .. } = self.sizes();
        Campaign::new(self.seed, UserApp::new(app, founders, self.spares, replicas))
    }

    /// The sizes that are set, for a subject that follows them.
    ///
    /// # Panics
    /// When the number of nodes is not 1 to 100, or that of replicas not 1 to 16.
    #[must_use]
    pub fn sizes(&self) -> Sizes {
        let nodes = self.nodes.saturating_add(self.spares);
        assert!(self.nodes > 0 && nodes <= 100, "{nodes} is not 1 to 100 nodes");
        assert!((1..=16).contains(&self.replicas), "{} is not 1 to 16 replicas", self.replicas);
        Sizes { nodes, founders: self.nodes, replicas: self.replicas, shards: 1 }
    }

    /// Simulates a subject, which defines its own cluster sizes, workload and guarantees.
    #[must_use]
    pub fn subject<S: Subject>(self, subject: S) -> Campaign<S> {
        Campaign::new(self.seed, subject)
    }
}

impl<S> Campaign<S> {
    /// Its subject, for a crate that configures one of its own.
    pub fn subject_mut(&mut self) -> &mut S {
        &mut self.subject
    }

    /// Gives up the campaign for its subject.
    pub fn into_subject(self) -> S {
        self.subject
    }
}

impl<A: App> Campaign<UserApp<A>> {
    /// Starts the nodes for a manual simulation and waits until the cluster is founded. They use
    /// the swarm's first discovery source, `static` by default.
    #[must_use]
    pub fn start(self) -> Simulation<A> {
        let source = self.options.faults.sources()[0];
        let services = self.subject.make_services();
        let UserApp { app, nodes, spares, replicas, placement, .. } = self.subject;
        let mut cluster = Cluster::new(nodes + spares, replicas);
        cluster.discovery.source = source;
        cluster.ring.placement = placement;
        cluster.spares = (nodes..nodes + spares).map(NodeIndex).collect();
        Simulation::found(self.seed, cluster, app, services)
    }
}

impl<A: App> Simulation<A> {
    fn found(seed: u64, mut cluster: Cluster, app: A, services: AnyServices) -> Self {
        let apps = user_app::apps_of(&app);
        cluster.agreed = apps.agreed_namespaces();
        let mut world = World::new(seed, cluster, apps, Trace::default());
        if !services.is_empty() {
            world.start_services();
        }
        let mut simulation =
            Self { world, app, services, callers: 0, faults: Vec::new(), count: 0 };
        simulation.world.found();
        simulation.settle();
        simulation
    }

    /// Sends a command to a node and advances time until it replies.
    ///
    /// # Errors
    /// [`Failure`], as in production. A node that is down or crashes is reported as stopping.
    pub fn ask(&mut self, node: &str, command: A::Command) -> Result<A::Reply, Failure> {
        self.ask_within(node, command, TIMEOUT)
    }

    /// Sends a command with `timeout` to a node and advances time until it replies.
    ///
    /// # Errors
    /// [`Failure`], as in production. A node that is down or crashes is reported as stopping.
    pub fn ask_within(
        &mut self,
        node: &str,
        command: A::Command,
        timeout: Duration,
    ) -> Result<A::Reply, Failure> {
        let node = self.index(node);
        let ask = ask::of(&self.app, &command, timeout);
        let may_have_happened = ask.plan.writes();
        self.callers += 1;
        let asked = CallerId(self.callers);
        let is_down = self.world.ask(node, asked, ask).is_err();
        if is_down {
            return Err(Failure::Stopping { may_have_happened: false });
        }
        // The node may be paused or have a slow clock.
        let end = self.world.now().at + timeout * 2;
        while let Some(happening) = self.next(end) {
            match happening {
                Happening::Reply { caller, result } if caller == asked => {
                    return A::decode_reply(&result?).map_err(|_| Failure::BadCommand);
                }
                Happening::Crashed(crashed) if crashed == node => {
                    return Err(Failure::Stopping { may_have_happened });
                }
                Happening::Reply { .. }
                | Happening::About(_)
                | Happening::Crashed(_)
                | Happening::Service(..)
                | Happening::Alarm(_) => {}
            }
        }
        self.world.abandon(node, asked);
        Err(Failure::TimedOut { acked: 0, wanted: 1, may_have_happened })
    }

    /// Gives a request to a node's [service](Campaign::service). No time passes.
    ///
    /// # Panics
    /// When the node is down or paused, or has no service of this type.
    pub fn tell<S: Service>(&mut self, node: &str, request: S::Request) {
        let node = self.index(node);
        assert!(self.world.is_running(node), "{node} is down or paused");
        self.services.tell::<S>(&mut self.world, node, request);
    }

    /// Takes the events that a node's [service](Campaign::service) has had for its callers.
    ///
    /// # Panics
    /// When there is no service of this type.
    pub fn take_events<S: Service>(&mut self, node: &str) -> Vec<S::Event> {
        let node = self.index(node);
        self.services.take_events::<S>(node)
    }

    /// Advances time.
    pub fn run_for(&mut self, span: Duration) {
        let end = self.world.now().at + span;
        while self.next(end).is_some() {}
    }

    /// Advances time until every running node is a member, is linked, and holds the data it owns.
    ///
    /// # Panics
    /// When that takes longer than half a minute, as it does while a member is down.
    pub fn settle(&mut self) {
        let end = self.world.now().at + WHOLE_WITHIN;
        while let Some(unfinished) = self.world.is_unfinished() {
            assert!(self.world.now().at < end, "after {WHOLE_WITHIN:?}: {unfinished}");
            self.run_for(Duration::from_millis(10));
        }
    }

    /// Crashes a node, which loses its memory. It stays down until it is started.
    pub fn crash(&mut self, node: &str) {
        let node = self.index(node);
        self.world.crash(node);
    }

    /// Makes a node hand off its data and then stop.
    pub fn leave(&mut self, node: &str) {
        let node = self.index(node);
        self.world.leave(node);
    }

    /// Starts a stopped or new node with empty memory.
    pub fn start(&mut self, node: &str) {
        let node = self.index(node);
        self.world.start(node);
    }

    /// Pauses a node until it is resumed.
    pub fn pause(&mut self, node: &str) {
        let node = self.index(node);
        self.world.pause(node);
    }

    /// Resumes a paused node.
    pub fn resume(&mut self, node: &str) {
        let node = self.index(node);
        self.world.resume(node);
    }

    /// Sets a node's wall clock forward, or back if `by_ms` is negative.
    pub fn jump_clock(&mut self, node: &str, by_ms: i64) {
        let node = self.index(node);
        self.world.jump_clock(node, by_ms);
    }

    /// Blocks all traffic from one node to another until healed.
    pub fn cut(&mut self, from: &str, to: &str) {
        let hop = Hop { from: self.index(from), to: self.index(to) };
        self.inject(Fault::Cut(Cut { hop }));
    }

    /// Blocks all traffic between two groups of nodes until healed.
    pub fn partition(&mut self, one: &[&str], other: &[&str]) {
        let group = |names: &[&str]| names.iter().map(|name| self.index(name)).collect();
        self.inject(Fault::Partition(Partition { one: group(one), other: group(other) }));
    }

    /// Injects any fault, even one that may break a guarantee. It lasts until healed.
    pub fn inject(&mut self, fault: Fault) {
        self.count += 1;
        fault.begin(self.count, &mut self.world);
        self.faults.push((self.count, fault));
    }

    /// The old name of [`Simulation::inject`].
    #[deprecated(note = "it is called `inject`")]
    pub fn hurt(&mut self, fault: Fault) {
        self.inject(fault);
    }

    /// Ends all faults.
    pub fn heal(&mut self) {
        for (id, fault) in std::mem::take(&mut self.faults) {
            fault.end(id, &mut self.world);
        }
    }

    /// A hash of all events so far. The same seed and operations give the same hash.
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
        self.world.trace().hash()
    }

    /// The simulated world, for inspection.
    #[must_use]
    pub fn world(&self) -> &World {
        &self.world
    }

    pub(crate) fn world_mut(&mut self) -> &mut World {
        &mut self.world
    }

    /// The next happening before `end` that is not for a service.
    fn next(&mut self, end: Time) -> Option<Happening> {
        loop {
            match self.world.next(end)? {
                Happening::Service(node, event) if self.world.is_up(node) => {
                    self.services.serve(&mut self.world, node, &event);
                }
                happening => return Some(happening),
            }
        }
    }

    fn index(&self, name: &str) -> NodeIndex {
        let found = self.world.nodes().find(|node| node.to_string() == name);
        found.unwrap_or_else(|| panic!("there is no node {name} in this simulation"))
    }
}
