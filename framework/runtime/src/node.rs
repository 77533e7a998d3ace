//! A node that runs, and how it stops.

mod any_app;
mod builder;
mod pieces;
mod signals;
pub mod start;
pub mod stop;
mod system;
pub mod test_node;

use std::any::Any;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use actix_rt::Arbiter;
use axum::Router;
use peer_ring_core::app::App;
use peer_ring_core::key::Partitions;
use peer_ring_core::membership::Fact;
use peer_ring_core::wiring::ControlIn;
use peer_ring_discovery::{Facts, Source};
use peer_ring_storage::DiskWriter;
use tokio::sync::oneshot;

pub use any_app::AnyApp;
pub use builder::{Builder, NoApp, StartError};

use crate::data::Persister;
use crate::flight::Flight;
use crate::handle::Handle;
use crate::host::actor_host::{Adjust, Inputs};
use crate::host::control_port::ControlPort;
use crate::host::shard_port::ShardPort;
use crate::links::{self, Listener};
use crate::node::stop::{NodeFailure, ShutdownPhase, Stopper};
use crate::operating::stopping::Departure;

/// How often a stopping node checks whether its requests have finished.
const DRAIN_PAUSE: Duration = Duration::from_millis(10);

/// How long after a goodbye commands may still arrive that peers forwarded before receiving it.
const FORWARDS_MAX: Duration = Duration::from_millis(100);

/// How long a discovery source may take to deregister a stopping node.
const GOODBYE_MAX: Duration = Duration::from_secs(4);

/// A running node, started for the app `A`; see [`Node::handle_of`] for others it may run.
///
/// The node runs on its own threads. They exit on [`Node::stop`] or when the node is dropped.
/// Dropping does not wait for anything.
pub struct Node<A = NoApp> {
    handle: Handle<A>,
    others: Vec<Box<dyn Any + Send + Sync>>,
    listens_at: SocketAddr,
    /// The number of nodes needed to found the cluster.
    expected: usize,
    stop_grace: Duration,
    departure: Option<Departure>,
    arbiters: Vec<Arbiter>,
    /// Completes when discovery ends.
    discovery: oneshot::Receiver<()>,
    flight: Option<Flight>,
    persister: Option<Persister>,
    keeper: Option<DiskWriter>,
}

impl<A: App> Node<A> {
    /// Runs a command and waits for its reply; see [`Handle::ask`].
    ///
    /// # Errors
    /// [`peer_ring_core::failure::Failure`] gives the cause.
    pub async fn ask(
        &self,
        command: A::Command,
    ) -> Result<A::Reply, peer_ring_core::failure::Failure> {
        self.handle.ask(command).await
    }

    /// A handle for the node's first app.
    #[must_use]
    pub fn handle(&self) -> Handle<A> {
        self.handle.clone()
    }

    /// A handle for one of the node's apps; `None` when it does not run here.
    #[must_use]
    pub fn handle_of<B: App>(&self) -> Option<Handle<B>> {
        let first: &dyn Any = &self.handle.app;
        let others = self.others.iter().find_map(|app| app.downcast_ref::<B>());
        let app = first.downcast_ref::<B>().or(others)?;
        Some(Handle::new(app.clone(), Arc::clone(&self.handle.shared)))
    }

    /// Where the node listens for its peers.
    #[must_use]
    pub fn listens_at(&self) -> SocketAddr {
        self.listens_at
    }

    /// Waits until the node has a ring, either by founding the cluster or from a member. Logs which
    /// nodes it is waiting for whenever that changes.
    ///
    /// # Errors
    /// [`NodeFailure`] if the node fails before it has a ring.
    pub async fn until_ring(&self) -> Result<(), NodeFailure> {
        let mut view = self.handle.shared.view.clone();
        let ring = view.wait_for(|view| view.ring.is_some());
        tokio::select! {
            biased;
            failure = self.stopped() => failure,
            _ = ring => Ok(()),
            never = self.handle.shared.say_what_it_waits_for(self.expected) => match never {},
        }
    }

    /// Waits until the node has a ring and every replica on it has its data.
    pub async fn ready(&self) {
        while !self.handle.is_ready() && self.stopper().phase() == ShutdownPhase::Running {
            tokio::time::sleep(DRAIN_PAUSE).await;
        }
    }

    /// Waits until the node stops by itself, or is stopped.
    ///
    /// # Errors
    /// [`NodeFailure`] if the node stopped by itself.
    pub async fn stopped(&self) -> Result<(), NodeFailure> {
        self.stopper().reached(ShutdownPhase::Stopped).await;
        self.stopper().take_failure().map_or(Ok(()), Err)
    }

    /// Hands off the node's partitions if `leave_on_stop` is set, for at most that long. So does a node that stops for
    /// good, if as many owners as replicas stay or join; see [`Housekeeping`]. The node keeps serving clients meanwhile.
    pub async fn hand_over(&self) {
        if let Some(departure) = &self.departure
            && !self.handle.has_left()
            && self.stopper().phase() == ShutdownPhase::Running
        {
            self.handle.shared.depart(departure).await;
        }
    }

    /// Stops the node. It hands off its partitions if configured to, notifies its peers, rejects
    /// new requests, gives requests in flight up to `stop_grace` to finish, and ends its threads.
    pub async fn stop(mut self) {
        self.hand_over().await;
        self.end().await;
    }

    /// Stops the node like [`Node::stop`], but without a handoff.
    pub async fn stop_for_a_while(mut self) {
        self.end().await;
    }

    async fn end(&mut self) {
        if let partitions @ 1.. = self.handle.shared.all_shards.hinted() {
            tracing::warn!(
                partitions,
                "stopping with hints: they are lost unless this node returns with its data \
                 directory before it is evicted"
            );
        }
        self.stopper().begin();
        self.handle.shared.control.do_send(Inputs(vec![ControlIn::Leave]));
        for shard in &self.handle.shared.shards {
            shard.do_send(Adjust(Box::new(ShardPort::stop)));
        }
        let begun = tokio::time::Instant::now();
        let patience = begun + self.stop_grace;
        loop {
            tokio::time::sleep(DRAIN_PAUSE).await;
            let is_late = tokio::time::Instant::now() >= patience;
            let is_heard = begun.elapsed() >= FORWARDS_MAX;
            if is_late || is_heard && self.handle.stats().await.shards.inflight == 0 {
                break;
            }
        }
        // Either a message or a closed channel means that discovery has ended.
        let _ = tokio::time::timeout_at(begun + GOODBYE_MAX, &mut self.discovery).await;
        self.stopper().halt();
        for arbiter in std::mem::take(&mut self.arbiters) {
            // A thread that panicked has been reported already.
            let _ = actix_rt::task::spawn_blocking(move || arbiter.join()).await;
        }
        if let Some(flight) = &self.flight {
            flight.end();
        }
        if let Some(persister) = self.persister.take() {
            // Dropping the persister may block on the disk.
            let _ = actix_rt::task::spawn_blocking(move || drop(persister)).await;
        }
        if let Some(keeper) = self.keeper.take() {
            let _ = actix_rt::task::spawn_blocking(move || drop(keeper)).await;
        }
    }

    fn stopper(&self) -> &Stopper {
        &self.handle.shared.stopper
    }

    /// Starts logging ring and membership changes, stalled ring decisions, the reasons why the node
    /// is not ready, and any data loss found once it is ready. It also answers peers that ask for an overview.
    fn watch(&self, partitions: Partitions, directory: Option<PathBuf>) {
        let shared = Arc::clone(&self.handle.shared);
        let stopping = self.stopper().reached(ShutdownPhase::Stopping);
        self.handle.spawn(move || async move {
            tokio::select! {
                biased;
                () = stopping => {}
                never = shared.say_what_is_new(partitions) => match never {},
                never = shared.say_what_is_stuck() => match never {},
                never = shared.say_why_it_is_not_ready() => match never {},
                never = shared.serve_overviews() => match never {},
                never = shared.watch_memory() => match never {},
                never = shared.watch_disk(directory) => match never {},
                never = shared.say_what_is_lost() => match never {},
            }
        });
    }

    fn listen(&self, listener: Listener, routes: Option<Router>) {
        let shared = &self.handle.shared;
        let (links, mut has_begun) = (shared.links.clone(), shared.has_begun.clone());
        self.arbiters[0].spawn_fn(move || {
            actix_rt::spawn(async move {
                // An accepted peer expects responses, so wait for the actors.
                let _ = has_begun.wait_for(|has_begun| *has_begun).await;
                if let Err(error) = links::listen(links, listener, routes).await {
                    tracing::error!(%error, "cannot accept peers any more");
                }
            });
        });
    }

    fn discover(&mut self, source: Box<dyn Source>) {
        let (facts, mut said) = Facts::channel();
        let facts = facts.asking(self.handle.shared.links.clone());
        let (end, ended) = oneshot::channel();
        self.discovery = ended;
        let control = self.handle.shared.control.clone();
        let stopper = self.stopper().clone();
        let stopping = self.stopper().reached(ShutdownPhase::Stopping);
        let stopped = self.stopper().reached(ShutdownPhase::Stopped);
        self.handle.spawn(move || async move {
            let hear = async move {
                while let Some(fact) = said.recv().await {
                    let is_settled = fact == Fact::Settled;
                    control.do_send(Inputs(vec![ControlIn::Fact(fact)]));
                    if is_settled {
                        control.do_send(Adjust(Box::new(ControlPort::end_discovery)));
                    }
                }
            };
            // Dropping the receiver signals the source to deregister the node.
            let listen = async {
                tokio::select! {
                    biased;
                    () = stopping => {}
                    () = hear => {}
                }
            };
            let run = async {
                if let Err(error) = source.run(facts).await {
                    stopper.fail(error.into());
                }
            };
            tokio::select! {
                biased;
                () = stopped => {}
                ((), ()) = futures::future::join(run, listen) => {}
            }
            drop(end);
        });
    }
}

impl<A> Drop for Node<A> {
    fn drop(&mut self) {
        self.handle.shared.stopper.halt();
    }
}
