//! Stops a node, on request or after a fatal error.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use actix_rt::ArbiterHandle;
use peer_ring_core::id::{NodeId, NodeName};
use peer_ring_core::reconfiguration::reconfigurator::NoRing;
use peer_ring_discovery::SourceError;
use thiserror::Error;
use tokio::sync::watch;

use crate::data::DataError;
use crate::lock::lock;

/// Why a node stopped by itself.
#[derive(Debug, Error)]
pub enum NodeFailure {
    /// An actor panicked: a bug in peer-ring. A panic of an app fails its command only.
    #[error("the {actor} actor panicked while handling {input}: {message}")]
    Panicked {
        /// Which actor.
        actor: &'static str,
        /// The kind of input.
        input: &'static str,
        /// The panic message.
        message: String,
    },
    /// The data on disk cannot be read.
    #[error(transparent)]
    Data(#[from] DataError),
    /// No ring can be built.
    #[error(transparent)]
    NoRing(#[from] NoRing),
    /// Discovery cannot work.
    #[error(transparent)]
    Discovery(#[from] SourceError),
    /// Another node has this node's name.
    #[error(
        "the name {name} is in use by another node, with id {holder}: every node needs a name of \
         its own"
    )]
    NameInUse {
        /// This node's name.
        name: NodeName,
        /// The other node's id.
        holder: NodeId,
    },
    /// A peer rejected this node for a reason that waiting cannot resolve.
    #[error("refused by {peer}: {reason}")]
    Refused {
        /// Which peer.
        peer: NodeName,
        /// The peer's reason.
        reason: String,
    },
}

/// A node's shutdown phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShutdownPhase {
    /// The node is running.
    Running,
    /// The node rejects new work and finishes the work in flight.
    Stopping,
    /// The node has stopped.
    Stopped,
}

/// Stops a node, from wherever that is decided.
#[derive(Clone)]
pub struct Stopper(Arc<StopperState>);

struct StopperState {
    phase: watch::Sender<ShutdownPhase>,
    /// Whether the phase is the first. Every command asks, and the channel would take a lock.
    is_running: AtomicBool,
    failure: Mutex<Option<NodeFailure>>,
    arbiters: Mutex<Vec<ArbiterHandle>>,
}

impl Stopper {
    pub(crate) fn new() -> Self {
        let (phase, _) = watch::channel(ShutdownPhase::Running);
        Self(Arc::new(StopperState {
            phase,
            is_running: true.into(),
            failure: Mutex::default(),
            arbiters: Mutex::default(),
        }))
    }

    /// Registers the threads that stop with the node.
    pub(crate) fn own(&self, arbiters: Vec<ArbiterHandle>) {
        *lock(&self.0.arbiters) = arbiters;
    }

    /// Stops the node immediately and logs why. Only the first failure is stored.
    pub(crate) fn fail(&self, failure: NodeFailure) {
        tracing::error!(%failure, "this node stops");
        let mut reason = lock(&self.0.failure);
        reason.get_or_insert(failure);
        drop(reason);
        self.halt();
    }

    /// Takes no new work from now on.
    pub(crate) fn begin(&self) {
        self.advance(ShutdownPhase::Stopping);
    }

    /// Stops the node's threads.
    pub(crate) fn halt(&self) {
        self.advance(ShutdownPhase::Stopped);
        for arbiter in &*lock(&self.0.arbiters) {
            arbiter.stop();
        }
    }

    fn advance(&self, to: ShutdownPhase) {
        self.0.is_running.store(false, Ordering::Release);
        self.0.phase.send_if_modified(|phase| {
            let is_later = to > *phase;
            *phase = to.max(*phase);
            is_later
        });
    }

    /// Whether the node takes new work.
    #[inline]
    pub(crate) fn is_running(&self) -> bool {
        self.0.is_running.load(Ordering::Acquire)
    }

    /// The current phase.
    pub(crate) fn phase(&self) -> ShutdownPhase {
        *self.0.phase.borrow()
    }

    /// Waits until the node is at `phase` or past it.
    pub(crate) fn reached(
        &self,
        phase: ShutdownPhase,
    ) -> impl Future<Output = ()> + Send + 'static {
        let mut receiver = self.0.phase.subscribe();
        let keep = self.clone();
        async move {
            // The sender lives as long as `keep`.
            let _ = receiver.wait_for(|at| *at >= phase).await;
            drop(keep);
        }
    }

    pub(crate) fn take_failure(&self) -> Option<NodeFailure> {
        lock(&self.0.failure).take()
    }
}
