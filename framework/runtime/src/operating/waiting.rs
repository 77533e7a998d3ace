//! Logs the progress of a node that is waiting for a ring or to leave, and which nodes it waits
//! for.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use peer_ring_core::id::{Epoch, NodeName, Seat};
use peer_ring_core::reconfiguration::node_status::{NodeStatus, Wants};
use peer_ring_core::reconfiguration::policy::{Order, OrderRefused, Stuck};
use peer_ring_core::ring::{Member, Ring};
use peer_ring_core::view::{Health, PeerState};
use tokio::time::{Instant, MissedTickBehavior, interval_at};

use crate::handle::HandleState;
use crate::operating::orders::OrderError;
use crate::operating::readiness::NotYet;

/// How often a starting node checks what it is waiting for. The result is logged when two checks
/// agree.
const START_EVERY: Duration = Duration::from_secs(1);
/// How often the node checks whether ring decisions are stuck. The result is logged when two checks
/// agree.
const STUCK_EVERY: Duration = Duration::from_secs(3);
/// How often a leaving node logs its progress.
const LEAVE_EVERY: Duration = Duration::from_secs(3);
/// How often a leaving node checks whether any member is staying.
const STAYS_EVERY: Duration = Duration::from_millis(500);
/// The delay before an order to leave is retried.
const ORDER_PAUSE: Duration = Duration::from_secs(1);

impl HandleState {
    /// Logs what a node without a ring is waiting for whenever that changes, for as long as the
    /// future is polled.
    pub(crate) async fn say_what_it_waits_for(&self, expected: usize) -> Infallible {
        let (mut ticks, mut line) = (every(START_EVERY), DebouncedLine::default());
        loop {
            ticks.tick().await;
            if self.is_sidecar {
                line.say("no ring yet: waiting for a member of a founded cluster".to_owned());
                continue;
            }
            let silent = match self.stuck().await {
                Some(Stuck::Awaited { silent, .. }) => silent,
                Some(stuck) => {
                    line.say(format!("no ring yet: {stuck}"));
                    continue;
                }
                None => Vec::new(),
            };
            let mut statuses = self.statuses().await;
            let health = Arc::clone(&self.view.borrow().health);
            statuses.retain(|peer| health.state(peer.member.seat()) == PeerState::Alive);
            line.say(waits_for(&self.name, expected, &statuses, &silent));
        }
    }

    /// Logs why a node with a ring is not ready whenever the reason changes, until it first becomes
    /// ready.
    pub(crate) async fn say_why_it_is_not_ready(&self) -> Infallible {
        let mut line = DebouncedLine::default();
        let lacks = || {
            let why = self.ready().err()?;
            let view = self.view.borrow().clone();
            Some(match &view.ring {
                Some(ring) => lacks(&why, self.name.seat(), ring, &view.health),
                // `say_what_it_waits_for` logs this case.
                None => String::new(),
            })
        };
        while_there_is(START_EVERY, lacks, |lack| line.say(lack)).await;
        pending().await
    }

    /// Logs when the cluster or this node is stuck, what to do about it, and when it recovers. Runs
    /// for as long as the future is polled.
    pub(crate) async fn say_what_is_stuck(&self) -> Infallible {
        let mut ticks = every(STUCK_EVERY);
        let (mut before, mut said, mut held) = (None, None, None);
        loop {
            ticks.tick().await;
            let now_held = self.held_back().await.map(|(what, why)| (what, why.as_str()));
            if std::mem::replace(&mut held, now_held) != held {
                self.held_back_trouble().await.iter().for_each(|it| tracing::warn!("{it}"));
            }
            let stuck = self.stuck().await;
            if stuck == before && stuck != said {
                match (&stuck, &said) {
                    (Some(stuck), _) => tracing::warn!("{stuck}"),
                    (None, Some(said)) => {
                        is_over(said).into_iter().for_each(|it| tracing::info!("{it}"))
                    }
                    (None, None) => {}
                }
                said.clone_from(&stuck);
            }
            before = stuck;
        }
    }

    /// Tries to leave within `timeout`, logging progress. Returns whether the node has left.
    pub(crate) async fn hand_over(&self, timeout: Duration) -> bool {
        let left = async {
            self.order_leave().await?;
            self.left().await;
            Ok::<(), OrderError>(())
        };
        let progress = async {
            let mut ticks = every(LEAVE_EVERY);
            loop {
                ticks.tick().await;
                let statuses = self.statuses().await;
                let view = self.view.borrow().clone();
                let stuck = self.stuck().await;
                tracing::info!("{}", leaves(view.ring.as_deref(), &statuses, stuck.as_ref()));
            }
        };
        tokio::select! {
            biased;
            left = left => match left {
                Ok(()) => {
                    tracing::info!("left: other nodes now own this node's partitions");
                    return true;
                }
                Err(error) => tracing::warn!(%error, "this node stops without leaving"),
            },
            () = tokio::time::sleep(timeout) => {
                tracing::warn!(?timeout, "leave timed out: this node stops anyway");
            }
            () = self.until_nobody_stays() => {
                tracing::warn!("all members are leaving: this node stops without a handoff");
            }
            () = progress => {}
        }
        false
    }

    /// Waits until every other member has announced that it is leaving. Some may have stopped
    /// since.
    async fn until_nobody_stays(&self) {
        let (here, mut leaving) = (self.name.seat(), BTreeSet::new());
        let mut ticks = every(STAYS_EVERY);
        loop {
            ticks.tick().await;
            for peer in self.statuses().await {
                match peer.wants {
                    Wants::Leave => leaving.insert(peer.member.seat()),
                    Wants::Stay => leaving.remove(&peer.member.seat()),
                };
            }
            let view = self.view.borrow().clone();
            if view.ring.as_ref().is_some_and(|ring| nobody_stays(ring, here, &leaving)) {
                return;
            }
        }
    }

    async fn order_leave(&self) -> Result<Epoch, OrderError> {
        loop {
            match self.order(Order::Leave).await {
                Err(
                    OrderError::Refused(OrderRefused::Busy | OrderRefused::NotDecided)
                    | OrderError::Unanswered(_),
                ) => {
                    tokio::time::sleep(ORDER_PAUSE).await;
                }
                decided => return decided,
            }
        }
    }
}

/// Whether the ring has other members and all of them are leaving.
fn nobody_stays(ring: &Ring, here: Seat, leaving: &BTreeSet<Seat>) -> bool {
    let mut others = ring.members().iter().map(Member::seat).filter(|seat| *seat != here);
    ring.members().len() > 1 && others.all(|seat| leaving.contains(&seat))
}

/// The log line for the end of `stuck`. `None` if the next ring's log line covers it.
fn is_over(stuck: &Stuck) -> Option<&'static str> {
    match stuck {
        Stuck::Voters { .. } => Some("the ring can be decided again"),
        Stuck::Copies { .. } => Some("enough owners of all partitions are reachable again"),
        Stuck::Awaited { .. }
        | Stuck::Refused { .. }
        | Stuck::Founding { .. }
        | Stuck::Outnumbered { .. }
        | Stuck::Move { .. }
        | Stuck::Change { .. } => None,
    }
}

/// Calls `look` periodically and passes each result to `say`, until `look` returns `None`.
async fn while_there_is<T>(
    pause: Duration,
    mut look: impl FnMut() -> Option<T>,
    mut say: impl FnMut(T),
) {
    let mut ticks = every(pause);
    loop {
        ticks.tick().await;
        match look() {
            Some(found) => say(found),
            None => return,
        }
    }
}

/// A line that is logged once, after it has been the same twice in a row.
#[derive(Default)]
struct DebouncedLine {
    before: String,
    said: String,
}

impl DebouncedLine {
    fn say(&mut self, line: String) {
        if line == self.before && line != self.said {
            tracing::info!("{line}");
            self.said.clone_from(&line);
        }
        self.before = line;
    }
}

fn every(span: Duration) -> tokio::time::Interval {
    let mut ticks = interval_at(Instant::now() + span, span);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// What a node without a ring waits for.
fn waits_for(
    here: &NodeName,
    expected: usize,
    statuses: &[NodeStatus],
    silent: &[NodeName],
) -> String {
    let peers: Vec<_> = statuses.iter().map(|peer| peer.member.name.as_str()).collect();
    match statuses.iter().find(|peer| peer.epoch > Epoch::NONE) {
        Some(peer) => {
            format!("no ring yet: waiting for {}, who is at ring {}", peer.member.name, peer.epoch)
        }
        None => {
            let seen = [here.as_str()].into_iter().chain(peers).collect::<Vec<_>>();
            let (count, seen) = (seen.len(), seen.join(", "));
            let silent: Vec<_> = silent.iter().map(NodeName::as_str).collect();
            let silent = match silent.as_slice() {
                [] => String::new(),
                silent => format!(", unreachable: {}", silent.join(", ")),
            };
            if expected == usize::MAX {
                return format!("no ring yet: waiting for a cluster to join{silent}");
            }
            let awaited = match count < expected {
                true => "all of them",
                false => "a majority of the nodes that discovery lists",
            };
            format!(
                "no ring yet: {count} of {expected} nodes seen ({seen}){silent}; the cluster is \
                 founded when {awaited} are present"
            )
        }
    }
}

/// Describes why a node with a ring is not ready, and which members it may be waiting for.
fn lacks(why: &NotYet, here: Seat, ring: &Ring, health: &Health) -> String {
    let why = match why {
        // Omit the count, which changes all the time.
        NotYet::Pending { .. } => "replicas are being filled from their peers".to_owned(),
        why => why.to_string(),
    };
    let is_away = |seat| seat != here && health.state(seat) == PeerState::Down;
    let away = ring.members().iter().filter(|member| is_away(member.seat()));
    let away: Vec<_> = away.map(|member| member.name.as_str()).collect();
    match away.as_slice() {
        [] => format!("not ready yet: {why}"),
        away => format!("not ready yet: {why}; unreachable: {}", away.join(", ")),
    }
}

/// Describes a leaving node's progress.
fn leaves(ring: Option<&Ring>, statuses: &[NodeStatus], stuck: Option<&Stuck>) -> String {
    let stuck = stuck.map(|stuck| format!("; {stuck}")).unwrap_or_default();
    let Some(ring) = ring else {
        return "leaving: this node has no ring".to_owned();
    };
    let epoch = ring.epoch();
    if !ring.is_moving() {
        return format!("leaving: ring {epoch} has not begun to move yet{stuck}");
    }
    let waiting = statuses.iter().filter(|peer| peer.pending > 0);
    let waiting: Vec<_> = waiting.map(|p| format!("{} {}", p.pending, p.member.name)).collect();
    match waiting.as_slice() {
        [] => format!("leaving: ring {epoch} is about to settle{stuck}"),
        some => format!("leaving: ring {epoch} moves; replicas to go: {}{stuck}", some.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::key::Partitions;
    use peer_ring_core::reconfiguration::policy::Wish;
    use peer_ring_core::ring::{Blueprint, Strategy};

    use super::*;

    fn name(name: &str) -> NodeName {
        NodeName::new(name).unwrap()
    }

    fn status(of: &str, epoch: u64) -> NodeStatus {
        NodeStatus { epoch: Epoch(epoch), ..NodeStatus::new(Member::new(name(of)), 3) }
    }

    #[test]
    fn a_node_that_waits_says_whom_it_sees_and_how_many_are_missing() {
        let alone = waits_for(&name("n1"), 3, &[], &[]);
        assert!(alone.starts_with("no ring yet: 1 of 3 nodes seen (n1);"), "{alone}");
        let two = waits_for(&name("n1"), 3, &[status("n2", 0)], &[name("n3")]);
        assert!(two.contains("2 of 3 nodes seen (n1, n2), unreachable: n3;"), "{two}");
        assert!(two.ends_with("founded when all of them are present"), "{two}");
        let enough = waits_for(&name("n1"), 1, &[], &[name("n2"), name("n3")]);
        assert!(enough.ends_with("a majority of the nodes that discovery lists are present"));
    }

    fn ring(members: &[&str]) -> Ring {
        let blueprint = Blueprint {
            epoch: Epoch(3),
            strategy: Strategy::default(),
            partitions: Partitions::new(8).unwrap(),
            replicas: 2,
            members: members.iter().map(|it| Member::new(name(it))).collect(),
        };
        Ring::build(blueprint, None).unwrap()
    }

    #[test]
    fn a_node_has_nobody_to_hand_over_to_when_all_others_leave() {
        let leaving = ["n2", "n3"].map(|it| name(it).seat()).into();
        let is_left_alone =
            |members: &[&str]| nobody_stays(&ring(members), name("n1").seat(), &leaving);
        assert!(is_left_alone(&["n1", "n2", "n3"]));
        assert!(is_left_alone(&["n1", "n2"]), "one other is enough");
        assert!(!is_left_alone(&["n1", "n2", "n3", "n4"]), "n4 stays");
        assert!(!is_left_alone(&["n1"]), "there is nobody who leaves");
    }

    #[test]
    fn a_node_that_is_not_ready_says_who_is_not_there() {
        let pending = NotYet::Pending { replicas: 7 };
        let ring = ring(&["n1", "n2"]);
        let said = lacks(&pending, name("n1").seat(), &ring, &Health::default());
        let expected = "not ready yet: replicas are being filled from their peers; unreachable: n2";
        assert_eq!(said, expected);
    }

    #[test]
    fn a_node_that_comes_late_waits_for_one_who_has_a_ring() {
        let said = waits_for(&name("n3"), 3, &[status("n1", 0), status("n2", 7)], &[]);
        assert_eq!(said, "no ring yet: waiting for n2, who is at ring 7");
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_said_of_what_is_over_by_then() {
        let start = Instant::now();
        let lack = || (start.elapsed() < START_EVERY * 5 / 2).then(|| start.elapsed());
        let mut said = Vec::new();
        while_there_is(START_EVERY, lack, |since| said.push((since, start.elapsed()))).await;
        assert_eq!(said.len(), 2);
        assert!(said.iter().all(|(seen, said)| seen == said), "{said:?}");
    }

    #[test]
    fn a_node_that_cannot_leave_says_why() {
        let stuck = Stuck::Change {
            name: name("n2"),
            wish: Wish::Leave,
            epoch: Epoch(3),
            reason: "",
            away: vec![name("n3")],
        };
        let said = leaves(Some(&ring(&["n1", "n2", "n3"])), &[], Some(&stuck));
        let expected = "leaving: ring 3 has not begun to move yet; n2 waits to leave, and ring 3 \
             does not change automatically: n3 is down; the ring changes when n3 is back, or \
             evicted; if n3 is gone for good, run `peer-ring ring apply --remove n3` to continue";
        assert_eq!(said, expected);
    }
}
