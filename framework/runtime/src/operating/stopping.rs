//! What a node settles before it stops: whether it hands its partitions off, and that no other node stops with it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use peer_ring_core::app::App;
use peer_ring_core::options::Options;
use peer_ring_core::peer::CAST_WIRE_MIN;
use peer_ring_core::reconfiguration::node_status::Wants;
use peer_ring_core::reconfiguration::policy::{HeldBack, Stuck};
use peer_ring_core::ring::{FEATURE_LEVEL, Ring};
use peer_ring_core::wiring::Control;
use peer_ring_discovery::Source;

use crate::config::Config;
use crate::handle::{Handle, HandleState};
use crate::lock::lock;
use crate::operating::orders::look;
use crate::operating::readiness::NotYet;

/// A node that stops for good gives up its handoff when the ring could not change for so many checks in a row.
const STUCK_CHECKS_MAX: u32 = 10;
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// How long a node that is no member may take to withdraw its wish to join.
const WITHDRAWAL_MAX: Duration = Duration::from_secs(10);
/// The longest reservation.
const RESERVED_MAX: Duration = Duration::from_secs(3_600);

/// Whether a node hands off when it is stopped.
pub(crate) enum Departure {
    /// It is configured to, for at most so long.
    Configured(Duration),
    /// If no later node will have its records, as this says, and enough others stay. For at most so long.
    IfForGood(Shared<BoxFuture<'static, bool>>, Duration),
}

impl Departure {
    pub fn of(config: &Config, options: &Options, source: &dyn Source) -> Option<Self> {
        let is_for_good = match config.data {
            None => std::future::ready(true).boxed(),
            Some(_) => source.is_removed(),
        };
        let may = !config.is_sidecar && options.housekeeping.hands_off_for_good;
        config
            .leave_on_stop
            .map(Self::Configured)
            .or(may.then(|| Self::IfForGood(is_for_good.shared(), options.handoff_timeout)))
    }
}

impl<A: App> Handle<A> {
    /// As [`Handle::safe_to_stop`], and no other node is told the same while that would cost a partition its majority. That
    /// lasts for `span`, an hour at most, or until this node has restarted.
    ///
    /// # Errors
    /// [`NotYet`] says why not. A member that has a reservation counts as one that is down. Two nodes that ask at the same
    /// moment may both be refused. Reservations are not heard of over wire versions below 6.
    pub async fn reserve_stop(&self, span: Duration) -> Result<(), NotYet> {
        self.safe_to_stop().await?;
        // Of two nodes that first note their wish and then ask each other, at least one hears of the other's.
        let until = Some(Instant::now() + span.min(RESERVED_MAX));
        let before = self.shared.set_reservation(|held| held.max(until));
        let staying = self.overviews().await.into_iter().filter(|it| !it.is_about_to_stop);
        let mut staying: Vec<_> = staying.map(|it| it.name).collect();
        let (statuses, links) = (self.statuses().await, self.stats().await.links);
        let older = statuses.iter().filter(|it| it.wire < FEATURE_LEVEL).map(|it| &it.member.name);
        let mute = links.iter().filter(|it| it.wire.number() < CAST_WIRE_MIN).map(|it| &it.peer);
        // These cannot be asked. To wait for them would hold up the upgrade that changes that.
        staying.extend(older.chain(mute).map(|it| it.as_str().to_owned()));
        let verdict = self.shared.sight(|sight| {
            sight.safe_to_stop_beside(&statuses, |it| {
                !staying.iter().any(|name| name == it.as_str())
            })
        });
        if verdict.is_err() {
            // Another caller may have been granted a later end meanwhile.
            self.shared.set_reservation(|held| if held == until { before } else { held });
        }
        verdict
    }
}

impl HandleState {
    pub(crate) fn is_about_to_stop(&self) -> bool {
        self.set_reservation(|held| held).is_some_and(|until| Instant::now() < until)
    }

    /// Returns the end of the reservation before.
    fn set_reservation(
        &self,
        change: impl FnOnce(Option<Instant>) -> Option<Instant>,
    ) -> Option<Instant> {
        let mut until = lock(&self.reserved_until);
        let before = *until;
        *until = change(before);
        before
    }

    /// If this member were to leave: how many owners each record would lack, and the first node that would have no room.
    pub(crate) async fn without_itself(&self) -> Option<(usize, Option<HeldBack>)> {
        let ask = |control: &Control| control.reconfigurator().without_itself();
        self.has_begun.borrow().then_some(())?;
        look(&self.control, ask).await.flatten()
    }

    /// Hands off the partitions of a node that is being stopped, unless that would do harm.
    pub(crate) async fn depart(&self, departure: &Departure) {
        if let Departure::IfForGood(is_for_good, _) = departure
            && !is_for_good.clone().await
        {
            return;
        }
        let is_waiting = |ring: &Arc<Ring>| ring.member(self.name.seat()).is_none();
        let is_waiting = self.view.borrow().ring.as_ref().is_some_and(is_waiting);
        let timeout = match (departure, self.without_itself().await) {
            (_, Some((_, Some(misfit)))) => {
                return tracing::warn!("this node stops without leaving: {misfit}");
            }
            (Departure::Configured(timeout), _) => *timeout,
            (Departure::IfForGood(_, timeout), Some((0, None))) => *timeout,
            // The members may be admitting it just now, and would then wait for it.
            (Departure::IfForGood(_, timeout), _) if is_waiting => WITHDRAWAL_MAX.min(*timeout),
            (Departure::IfForGood(_, timeout), _) => {
                tokio::select! {
                    biased;
                    _ = tokio::time::timeout(*timeout, self.until_no_other_leaves()) => {}
                    _ = self.until_stuck() => {}
                }
                return tracing::info!(
                    "this node stops without leaving: too few others would stay"
                );
            }
        };
        tracing::info!(?timeout, "leaving");
        tokio::select! {
            biased;
            _ = self.hand_over(timeout) => {}
            stuck = self.until_stuck(), if matches!(departure, Departure::IfForGood(..)) => {
                tracing::warn!("this node stops without leaving: {stuck}");
            }
        }
    }

    /// Waits for the members that are handing off. They cannot while this one is down.
    async fn until_no_other_leaves(&self) {
        let one_leaves = |control: &Control| {
            let (known, ring) = (control.reconfigurator().known(), control.view().ring.as_ref());
            let members = ring.iter().flat_map(|ring| ring.members());
            members.filter_map(|it| known.present(it.seat())).any(|it| it.wants == Wants::Leave)
        };
        while *self.has_begun.borrow() && look(&self.control, one_leaves).await == Some(true) {
            tokio::time::sleep(CHECK_EVERY / 10).await;
        }
    }

    async fn until_stuck(&self) -> Stuck {
        let mut checks = 0;
        loop {
            tokio::time::sleep(CHECK_EVERY).await;
            match self.stuck().await {
                Some(stuck) if checks + 1 == STUCK_CHECKS_MAX => return stuck,
                Some(_) => checks += 1,
                None => checks = 0,
            }
        }
    }
}
