//! Operator requests: plan a ring change, apply it, follow its progress, and check whether the node
//! can stop.

use std::time::Duration;

use actix::Addr;
use futures::channel::oneshot;
use peer_ring_core::actor::Actor;
use peer_ring_core::handoff::transfer::Transfer;
use peer_ring_core::id::{CallerId, Epoch, PartitionId, Seat};
use peer_ring_core::key::Partitions;
use peer_ring_core::reconfiguration::node_status::NodeStatus;
use peer_ring_core::reconfiguration::policy::{
    Change, HeldBack, Order, OrderRefused, Past, Plan, Stuck,
};
use peer_ring_core::wiring::{Control, ControlIn, Shard, ShardIn};
use thiserror::Error;

use crate::handle::{Handle, HandleState};
use crate::host::actor_host::{ActorHost, Calls, Inputs, Look, NodePort};
use crate::host::control_port::OperatorOrder;
use crate::node::stop::ShutdownPhase;
use crate::operating::readiness::{NotYet, ReadinessSnapshot};
use crate::operating::stats::RingStats;

/// How long an operator waits for a majority of the voters.
const ORDER_TIMEOUT: Duration = Duration::from_secs(8);

/// Why an operator's order failed or has no answer.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum OrderError {
    /// The order was rejected. Nothing happened, except that the outcome of
    /// [`OrderRefused::NotDecided`] is unknown.
    #[error(transparent)]
    Refused(#[from] OrderRefused),
    /// The order was not decided in time.
    #[error(
        "not decided within {0:?}: most likely no majority of the voters can be reached; it may \
         still happen"
    )]
    Unanswered(Duration),
    /// The node is stopping.
    #[error("this node is stopping")]
    Stopping,
}

impl<A> Handle<A> {
    /// Submits an order and waits until it is decided.
    ///
    /// # Errors
    /// [`OrderError`] if the order was rejected or its outcome is unknown.
    pub async fn order(&self, order: Order) -> Result<Epoch, OrderError> {
        self.shared.order(order).await
    }

    /// Finalizes an upgrade: the ring gets this release's [feature level](peer_ring_core::ring::FEATURE_LEVEL). No node
    /// can be rolled back afterwards.
    ///
    /// # Errors
    /// [`OrderError`] if a member is older or unreachable, the ring has that level already, or the outcome is unknown.
    pub async fn finalize_upgrade(&self) -> Result<Epoch, OrderError> {
        self.shared.submit(|caller| ControlIn::Finalize { caller }).await
    }

    /// Takes the [suspects](peer_ring_core::ring::Suspects) of the ring of `epoch` as they are, so that no ring names them
    /// any more.
    ///
    /// # Errors
    /// [`OrderError`] if the ring is another one by now, it has no suspects, or the outcome is unknown.
    pub async fn accept_suspects(&self, epoch: Epoch) -> Result<Epoch, OrderError> {
        self.shared.submit(move |caller| ControlIn::AcceptSuspects { caller, epoch }).await
    }

    /// Computes what `change` would do to the ring, together with the changes already due.
    ///
    /// # Errors
    /// [`OrderError`] if the change cannot be made.
    pub async fn plan(&self, change: Change) -> Result<Plan, OrderError> {
        let plan = move |control: &Control| control.plan(&change);
        let planned = look(&self.shared.control, plan).await.ok_or(OrderError::Stopping)?;
        Ok(planned?)
    }

    /// Computes what an [`Order::Repartition`] would move, in all its steps.
    ///
    /// # Errors
    /// [`OrderError`] if the change cannot be made.
    pub async fn plan_partitions(&self, partitions: Partitions) -> Result<Plan, OrderError> {
        self.shared.check_positions()?;
        let plan = move |control: &Control| control.reconfigurator().plan_partitions(partitions);
        Ok(look(&self.shared.control, plan).await.ok_or(OrderError::Stopping)??)
    }

    /// The earlier rings that this node remembers, oldest first.
    pub async fn history(&self) -> Vec<Past> {
        let history = |control: &Control| control.reconfigurator().history().cloned().collect();
        look(&self.shared.control, history).await.unwrap_or_default()
    }

    /// The last status reported by each peer, in seat order.
    pub async fn statuses(&self) -> Vec<NodeStatus> {
        self.shared.statuses().await
    }

    /// See [`Handle::statuses`].
    #[deprecated(note = "it is called `statuses`")]
    pub async fn standings(&self) -> Vec<NodeStatus> {
        self.statuses().await
    }

    /// Why this node or its cluster makes no progress, and what an operator can do about it. `None`
    /// if this node sees no problem.
    pub async fn stuck(&self) -> Option<Stuck> {
        self.shared.stuck().await
    }

    /// The automatic change of members that is due and not made, in words, and why.
    pub async fn held_back(&self) -> Option<(String, HeldBack)> {
        self.shared.held_back().await
    }

    /// The first node that would have no room after `change`. [`Handle::order`] does not ask.
    ///
    /// # Errors
    /// [`OrderError`] if the change cannot be made.
    pub async fn misfit(&self, change: Change) -> Result<Option<HeldBack>, OrderError> {
        let misfit = move |control: &Control| control.reconfigurator().misfit(&change);
        Ok(look(&self.shared.control, misfit).await.ok_or(OrderError::Stopping)??)
    }

    /// The partitions being transferred to or from this node.
    pub async fn transfers(&self) -> Vec<Transfer> {
        let mut transfers = Vec::new();
        for shard in &self.shared.shards {
            let of_shard = |shard: &Shard| shard.transfers();
            transfers.extend(look(shard, of_shard).await.unwrap_or_default());
        }
        transfers.sort_by_key(|transfer| (transfer.partition, transfer.kind));
        transfers
    }

    /// Makes this node and the other owners compare their records of one partition, or of all that
    /// this node owns, without waiting for the next round. [`Handle::replicated`] shows the end.
    ///
    /// Returns the number of partitions. It is zero while the ring moves, or the exchange is off.
    pub async fn repair(&self, only: Option<PartitionId>) -> usize {
        let mut count = 0;
        for shard in &self.shared.shards {
            shard.do_send(Inputs(vec![ShardIn::Repair(only)]));
            let exchanged = look(shard, Shard::exchanged).await.unwrap_or_default();
            count += only.map_or(exchanged.len(), |only| exchanged.contains(&only).into());
        }
        count
    }

    /// Starts handing off this node's partitions so that it can leave. [`Handle::left`] waits for
    /// completion.
    ///
    /// # Errors
    /// [`OrderError`] if the node cannot leave.
    pub async fn leave(&self) -> Result<Epoch, OrderError> {
        self.order(Order::Leave).await
    }

    /// Whether the node has left: it is no longer a member, and other nodes have all its data.
    #[must_use]
    pub fn has_left(&self) -> bool {
        *self.shared.left.borrow()
    }

    /// Waits until the node has left. Never returns if the node stops first.
    pub async fn left(&self) {
        self.shared.left().await;
    }

    /// Whether the node is running, or is stopping on request.
    ///
    /// # Errors
    /// [`NotYet::Stopped`] if it has stopped.
    pub fn healthy(&self) -> Result<(), NotYet> {
        match self.shared.stopper.phase() {
            ShutdownPhase::Running | ShutdownPhase::Stopping => Ok(()),
            ShutdownPhase::Stopped => Err(NotYet::Stopped),
        }
    }

    /// Whether the node is ready to serve: it is a member of its ring and has all its data.
    ///
    /// # Errors
    /// [`NotYet`] says why not.
    pub fn ready(&self) -> Result<(), NotYet> {
        self.shared.ready()
    }

    /// Whether every member has all its data and no partitions are moving.
    ///
    /// # Errors
    /// [`NotYet`] says why not.
    pub async fn replicated(&self) -> Result<(), NotYet> {
        self.shared.running()?;
        if self.shared.record_trouble().is_some() {
            return Err(NotYet::Unkept { name: self.shared.name.clone() });
        }
        let statuses = self.statuses().await;
        self.shared.sight(|sight| sight.replicated(&statuses))
    }

    /// Whether this node can be stopped now: without it, every partition still has a majority of
    /// its owners, all of them caught up.
    ///
    /// # Errors
    /// [`NotYet`] says why not.
    pub async fn safe_to_stop(&self) -> Result<(), NotYet> {
        let statuses = self.statuses().await;
        self.shared.sight(|sight| sight.safe_to_stop(&statuses))
    }
}

impl HandleState {
    pub(crate) fn ready(&self) -> Result<(), NotYet> {
        self.running()?;
        self.sight(|sight| sight.ready())
    }

    fn running(&self) -> Result<(), NotYet> {
        match self.stopper.phase() {
            ShutdownPhase::Running => Ok(()),
            ShutdownPhase::Stopping => Err(NotYet::Stopping),
            ShutdownPhase::Stopped => Err(NotYet::Stopped),
        }
    }

    pub(crate) fn sight<T>(&self, ask: impl FnOnce(&ReadinessSnapshot<'_>) -> T) -> T {
        let view = self.view.borrow().clone();
        let ring = view.ring.as_ref();
        let progress = ring.and_then(|ring| self.all_shards.at(ring.epoch()));
        let (here, id) = (self.name.seat(), self.id);
        let is_unkept = self
            .records
            .as_ref()
            .is_some_and(|it| it.trouble().or(it.damage()).or(it.given_up()).is_some());
        ask(&ReadinessSnapshot {
            here,
            id,
            is_unkept,
            is_sidecar: self.is_sidecar,
            view: &view,
            progress,
            serves: self.all_shards.serves(),
            hinted: self.all_shards.hinted(),
        })
    }

    fn check_positions(&self) -> Result<(), OrderRefused> {
        self.without_positions.map_or(Ok(()), |app| Err(OrderRefused::NoPositions { app }))
    }

    pub(crate) async fn order(&self, order: Order) -> Result<Epoch, OrderError> {
        if matches!(order, Order::Repartition { .. }) {
            self.check_positions()?;
        }
        self.submit(|caller| ControlIn::Order { caller, order }).await
    }

    async fn submit(
        &self,
        order: impl FnOnce(CallerId) -> ControlIn + Send + 'static,
    ) -> Result<Epoch, OrderError> {
        let (reply, answer) = oneshot::channel();
        let call = Calls::new(vec![OperatorOrder { order: Box::new(order), reply }]);
        self.control.try_send(call).map_err(|_| OrderError::Stopping)?;
        match tokio::time::timeout(ORDER_TIMEOUT, answer).await {
            Ok(Ok(decided)) => {
                let (epoch, mut view) = (decided?, self.view.clone());
                // Whoever asks next must not be told of the ring before.
                let shown =
                    view.wait_for(|it| it.ring.as_ref().is_some_and(|it| it.epoch() >= epoch));
                let _ = tokio::time::timeout(ORDER_TIMEOUT, shown).await;
                Ok(epoch)
            }
            Ok(Err(_)) if self.stopper.phase() != ShutdownPhase::Running => {
                Err(OrderError::Stopping)
            }
            // Too many orders are waiting, or this one timed out.
            Ok(Err(_)) | Err(_) => Err(OrderError::Unanswered(ORDER_TIMEOUT)),
        }
    }

    pub(crate) async fn left(&self) {
        if self.left.clone().wait_for(|has_left| *has_left).await.is_err() {
            // A stopped node never completes its handoff.
            std::future::pending().await
        }
    }

    /// How many partitions may have lost writes, by a recovery or a rollback that only a ring has shown.
    pub(crate) async fn doubted_by_rings(&self) -> u64 {
        let count = |control: &Control| control.reconfigurator().partitions_in_doubt();
        look(&self.control, count).await.unwrap_or_default() as u64
    }

    pub(crate) async fn ring_stats(&self) -> RingStats {
        let view = self.view.borrow().clone();
        let Some(ring) = &view.ring else {
            return RingStats::default();
        };
        let decrees = |control: &Control| control.reconfigurator().counters();
        let decrees = look(&self.control, decrees).await.unwrap_or_default();
        RingStats {
            epoch: ring.epoch().0,
            is_moving: ring.is_changing(),
            members: ring.members().len(),
            progress: self.all_shards.at(ring.epoch()),
            decrees_proposed: decrees.proposed,
            decrees_learnt: decrees.learnt,
        }
    }

    pub(crate) async fn stuck(&self) -> Option<Stuck> {
        if !*self.has_begun.borrow() {
            return None;
        }
        let stuck = |control: &Control| control.reconfigurator().stuck();
        let Some(stuck) = look(&self.control, stuck).await.flatten() else {
            // Each of two rings may have a majority.
            let ring = self.view.borrow().ring.clone()?;
            return self.links.refused_for_its_ring(&ring);
        };
        let silent = match &stuck {
            Stuck::Awaited { silent, .. }
            | Stuck::Founding { silent }
            | Stuck::Outnumbered { silent, .. } => silent,
            Stuck::Voters { away, .. } | Stuck::Copies { away, .. } => away,
            _ => return Some(stuck),
        };
        Some(self.links.refused_by(silent).unwrap_or(stuck))
    }

    pub(crate) async fn held_back(&self) -> Option<(String, HeldBack)> {
        self.has_begun.borrow().then_some(())?;
        look(&self.control, |control: &Control| control.reconfigurator().held_back())
            .await
            .flatten()
    }

    /// Describes what is held back for the operator.
    pub(crate) async fn held_back_trouble(&self) -> Option<String> {
        self.held_back().await.map(|(what, why)| format!("{what} is held back: {why}"))
    }

    pub(crate) async fn statuses(&self) -> Vec<NodeStatus> {
        if !*self.has_begun.borrow() {
            return Vec::new();
        }
        let here: Seat = self.name.seat();
        let statuses = move |control: &Control| {
            let peers =
                control.reconfigurator().known().statuses().filter(|(seat, _)| *seat != here);
            peers.map(|(_, status)| status.clone()).collect()
        };
        look(&self.control, statuses).await.unwrap_or_default()
    }
}

/// Runs `show` on an actor. Returns `None` if the actor has stopped.
pub(crate) async fn look<A, P, T>(
    actor: &Addr<ActorHost<A, P>>,
    show: impl FnOnce(&A) -> T + Send + 'static,
) -> Option<T>
where
    A: Actor + 'static,
    A::In: Send,
    P: NodePort<A>,
    T: Send + 'static,
{
    let (sender, receiver) = oneshot::channel();
    // The caller may be gone.
    let show = Box::new(move |actor: &A| drop(sender.send(show(actor))));
    actor.send(Look(show)).await.ok()?;
    receiver.await.ok()
}
