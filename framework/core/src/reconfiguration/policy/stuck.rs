//! Diagnoses a ring that cannot change or has incomplete partitions, and suggests what an operator
//! can do if the problem persists.

use std::collections::BTreeSet;

use thiserror::Error;

use crate::id::{Epoch, NodeName, Seat};
use crate::reconfiguration::node_status::NodeStatus;
use crate::reconfiguration::policy::PeerStatuses;
use crate::reconfiguration::policy::next::{can_be_copied, has_data, missing_movers, sources};
use crate::ring::{Member, Ring};

/// Why a node or its cluster cannot make progress. The message names what it waits for, and what to
/// do if that never happens.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Stuck {
    /// Too few nodes are reachable to found the cluster.
    #[error(
        "no cluster is founded yet: {} of {expected} nodes are present ({}); {}",
        .there.len(),
        list(.there),
        awaited(.silent, expected.saturating_sub(.there.len() + .silent.len()))
    )]
    Awaited {
        /// The reachable nodes, in order.
        there: Vec<NodeName>,
        /// The number required.
        expected: usize,
        /// The discovered nodes that are unreachable, in order.
        silent: Vec<NodeName>,
    },
    /// An awaited peer is reachable but rejects this node.
    #[error("{peer} is reachable but refuses this node: {reason}")]
    Refused {
        /// One of the rejecting peers.
        peer: NodeName,
        /// The reason that it gives.
        reason: String,
    },
    /// Some nodes have accepted a first ring, but these members of it have not responded. They may
    /// consider it decided.
    #[error(
        "the cluster cannot be founded: waiting for {0}, which {verb} among the proposed \
         founders but unreachable; if {0} {verb} gone for good, run `{order}` on one node to \
         found it anyway",
        names(.silent),
        verb = is_or_are(.silent),
        order = order(.silent)
    )]
    Founding {
        /// Their names, in order.
        silent: Vec<NodeName>,
    },
    /// At most half of the discovered nodes are reachable. The others may have a ring.
    #[error(
        "no cluster is founded: discovery lists {0}, which {verb} unreachable and may have a \
         ring, and a majority of the listed nodes must be reachable; only if {0} {verb} gone for \
         good, and not cut off, run `{order}` on one node to found a cluster anyway",
        names(.silent),
        verb = is_or_are(.silent),
        order = order(.silent)
    )]
    Outnumbered {
        /// The number of reachable nodes.
        founders: usize,
        /// The names of the others, in order.
        silent: Vec<NodeName>,
    },
    /// Too few voters are left to decide the next ring.
    #[error(
        "ring {epoch} cannot change, since too few of its {voters} voters are left: {}; {}",
        missing(.away, .lost),
        remedy(*.returns_help, .away, .lost)
    )]
    Voters {
        /// The ring.
        epoch: Epoch,
        /// How many voters it has.
        voters: usize,
        /// The unreachable voters, and the unreachable members that are joining or leaving.
        away: Vec<NodeName>,
        /// The voters replaced on their seats by nodes without their voting state.
        lost: Vec<NodeName>,
        /// Whether the ring can change again if the unreachable voters return with their state.
        returns_help: bool,
    },
    /// Too few owners of some partitions are reachable. No node takes over from the missing ones.
    #[error(
        "{partitions} partitions of ring {epoch} have too few owners left to be copied from: {0} \
         {1} unreachable; this clears when {0} {1} back; if {0} {1} gone for good, start nodes \
         under all of these names, with empty data directories if need be, and the remaining \
         data is copied to them; or continue without them with `{2}`",
        names(.away),
        is_or_are(.away),
        order(.away)
    )]
    Copies {
        /// The ring.
        epoch: Epoch,
        /// How many partitions.
        partitions: usize,
        /// Their unreachable owners, and the unreachable members that are joining or leaving, in order.
        away: Vec<NodeName>,
    },
    /// A move waits for an unreachable member that will not be evicted automatically.
    #[error(
        "ring {epoch} cannot settle until {0} {1} back; if {0} {1} gone for good, run `peer-ring \
         ring cancel` and then `peer-ring ring apply{2}` to continue",
        names(.away),
        is_or_are(.away),
        removing(.away)
    )]
    Move {
        /// The ring.
        epoch: Epoch,
        /// The unreachable members, in order.
        away: Vec<NodeName>,
    },
    /// This node's request to join or leave is not carried out automatically.
    #[error("{name} waits to {}, and ring {epoch} does not change automatically: {}", .wish.as_str(), why(reason, .away))]
    Change {
        /// This node.
        name: NodeName,
        /// What it wants.
        wish: Wish,
        /// The ring.
        epoch: Epoch,
        /// Why the change is not made.
        reason: &'static str,
        /// The unreachable members, in order, if they are the cause.
        away: Vec<NodeName>,
    },
}

/// A membership change that a node requests for itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wish {
    /// To join the ring.
    Join,
    /// To leave the ring.
    Leave,
}

impl Wish {
    fn as_str(self) -> &'static str {
        match self {
            Self::Join => "join",
            Self::Leave => "leave",
        }
    }
}

impl Stuck {
    /// Why the ring after `ring` cannot be decided; `None` when it can.
    #[must_use]
    pub fn of(ring: &Ring, known: &PeerStatuses) -> Option<Self> {
        let voters = ring.voters().iter().filter_map(|seat| ring.member(*seat));
        let (mut away, mut lost) = (Vec::new(), Vec::new());
        for Member { name, vote, .. } in voters {
            match known.present(name.seat()) {
                Some(status) if status.member.vote == *vote => {}
                Some(_) => lost.push(name.clone()),
                None => away.push(name.clone()),
            }
        }
        let count = ring.voters().len();
        let left = count - away.len() - lost.len();
        let decide = |left: usize, away: usize| {
            left * 2 > count || away == 0 && left > 0 && lost.len() * 2 <= count
        };
        if decide(left, away.len()) {
            return None;
        }
        let returns_help = !away.is_empty() && decide(left + away.len(), 0);
        away.extend(missing_movers(ring, known));
        away.sort_unstable();
        away.dedup();
        lost.sort_unstable();
        Some(Self::Voters { epoch: ring.epoch(), voters: count, away, lost, returns_help })
    }

    /// For a node whose ring is that of a fork, which `witness` does not take.
    pub(crate) fn of_fork(witness: &NodeStatus) -> Self {
        let (peer, epoch) = (witness.member.name.clone(), witness.epoch);
        let reason = format!(
            "it keeps its ring {epoch}, since this node's was made with a disk that was put back to a snapshot; run \
             `peer-ring status` on {peer}, and give the order that it names there"
        );
        Self::Refused { peer, reason }
    }

    /// For a node whose ring and that of `rival` are of two histories, when no witness decides between them.
    pub(crate) fn of_rival(rival: &NodeStatus) -> Self {
        let (peer, epoch) = (rival.member.name.clone(), rival.epoch);
        let reason = format!(
            "its ring {epoch} and this node's are of two histories, so no records pass between them, and nothing shows \
             whose disk was put back; stop all nodes that have one of the two rings, move their data directories away, and \
             only then start them"
        );
        Self::Refused { peer, reason }
    }

    /// Reports the partitions of `ring` with too few reachable owners to copy from, if any.
    #[must_use]
    pub fn of_copies(ring: &Ring, known: &PeerStatuses) -> Option<Self> {
        let there = has_data(ring, known);
        if there.len() == ring.members().len() {
            return None;
        }
        let sources = sources(ring, known);
        let (mut partitions, mut away) = (0, BTreeSet::<Seat>::new());
        for partition in ring.partitions().iter() {
            let owners = ring.owners(partition, ring.replicas());
            if !can_be_copied(owners, &sources) {
                partitions += 1;
                away.extend(owners.iter().filter(|seat| !there.contains(seat)));
            }
        }
        away.extend(missing_movers(ring, known).iter().map(NodeName::seat));
        let members = ring.members().iter().filter(|member| away.contains(&member.seat()));
        let away = members.map(|member| member.name.clone()).collect();
        (partitions > 0).then_some(Self::Copies { epoch: ring.epoch(), partitions, away })
    }
}

/// Describes the nodes that founding waits for: those in `silent`, and `more` unnamed ones.
fn awaited(silent: &[NodeName], more: usize) -> String {
    let unnamed = format!("{more} that discovery does not list");
    match (silent, more) {
        ([], _) => format!("waiting for {unnamed}"),
        (_, 0) => {
            let (who, verb) = (names(silent), is_or_are(silent));
            format!(
                "waiting for {who}; only if {who} {verb} gone for good, and not cut off, run \
                 `{}` on one node to found it anyway",
                order(silent)
            )
        }
        _ => format!("waiting for {}, and for {unnamed}", names(silent)),
    }
}

/// Which voters are missing, and how.
fn missing(away: &[NodeName], lost: &[NodeName]) -> String {
    let both = [(away, "unreachable"), (lost, "back without persisted votes")];
    let said = both.into_iter().filter(|(who, _)| !who.is_empty());
    let said = said.map(|(who, what)| format!("{} {} {what}", names(who), is_or_are(who)));
    said.collect::<Vec<_>>().join(", ")
}

/// Why a change is not made, and what to do when members never come back.
fn why(reason: &str, away: &[NodeName]) -> String {
    if away.is_empty() {
        return reason.to_owned();
    }
    let (who, verb) = (names(away), is_or_are(away));
    format!(
        "{who} {verb} down; the ring changes when {who} {verb} back, or evicted; if {who} {verb} \
         gone for good, run `peer-ring ring apply{}` to continue",
        removing(away)
    )
}

/// The command-line arguments that remove these members.
fn removing(who: &[NodeName]) -> String {
    who.iter().map(|name| format!(" --remove {name}")).collect()
}

fn remedy(returns_help: bool, away: &[NodeName], lost: &[NodeName]) -> String {
    let mut all: Vec<_> = away.iter().chain(lost).cloned().collect();
    all.sort_unstable();
    let order = order(&all);
    if returns_help {
        let (who, verb) = (names(away), is_or_are(away));
        return format!(
            "it can change again when {who} {verb} back; only if {who} {verb} gone for good, and \
             not cut off, run `{order}` on one node to continue"
        );
    }
    let advice = format!("run `{order}` on one node to continue without the lost votes");
    match away {
        [] => advice,
        _ => format!(
            "first start {} if you can, since the latest records may be there; otherwise {advice}",
            names(away)
        ),
    }
}

/// The command that an operator runs to continue without `lost`.
fn order(lost: &[NodeName]) -> String {
    let lost: Vec<_> = lost.iter().map(NodeName::as_str).collect();
    format!("peer-ring ring recover --lost {}", lost.join(" "))
}

fn list(who: &[NodeName]) -> String {
    who.iter().map(NodeName::as_str).collect::<Vec<_>>().join(", ")
}

fn names(who: &[NodeName]) -> String {
    who.iter().map(NodeName::as_str).collect::<Vec<_>>().join(" and ")
}

fn is_or_are(who: &[NodeName]) -> &'static str {
    if who.len() == 1 { "is" } else { "are" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_that_are_away_and_such_that_forgot_are_told_apart() {
        let named = |names: &[&str]| -> Vec<_> {
            names.iter().map(|name| NodeName::new(name).unwrap()).collect()
        };
        let (away, lost) = (named(&["n2", "n3"]), named(&["n1"]));
        let said = missing(&away, &lost);
        assert_eq!(said, "n2 and n3 are unreachable, n1 is back without persisted votes");
        let said = remedy(false, &[NodeName::new("n2").unwrap()], &[]);
        assert!(said.starts_with("first start n2 if you can"), "{said}");
    }
}
