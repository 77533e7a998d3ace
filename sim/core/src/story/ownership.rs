//! The current and future owners of a key, ring by ring.

use std::collections::BTreeSet;
use std::sync::Arc;

use peer_ring_core::id::{PartitionId, Seat};
use peer_ring_core::ring::Ring;

use crate::story::{Operation, Story};
use crate::world::time::Time;

/// The maximum number of lines about owners.
const LINES_MAX: usize = 12;

/// A ring that was decided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decided {
    /// When a node first sent it to another.
    pub at: Time,
    /// The ring.
    pub ring: Arc<Ring>,
}

/// The owners of a key from a given time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ownership {
    /// The start time.
    pub since: Time,
    /// The ring's epoch.
    pub epoch: u64,
    /// The reason for the ring change.
    pub reason: &'static str,
    /// The owners, primary first.
    pub owners: Vec<String>,
    /// The future owners; empty if the owners are not changing.
    pub targets: Vec<String>,
}

impl Story {
    /// Describes the current and future owners of the violation's keys: one line per key, plus one
    /// per change between `begin` and `end`. For a violation about a ring, lists the voters.
    #[must_use]
    pub fn owners_in_words(&self, begin: Time, end: Time) -> Vec<String> {
        let Some(violation) = &self.violation else {
            return Vec::new();
        };
        let mut lines = Vec::new();
        let mut told = BTreeSet::new();
        for operation in &self.operations {
            let Operation { key, partition, replicas, key_name, .. } = operation;
            let is_meant = match violation.keys.is_empty() {
                true => violation.partitions.contains(partition),
                false => violation.keys.contains(key),
            };
            if !is_meant || !told.insert(*key) {
                continue;
            }
            let name = key_name.as_deref().unwrap_or("the key");
            let changes = self.ownership(*partition, *replicas);
            let is_shown = |change: &&Ownership| change.since <= end;
            let before = changes.iter().take_while(|change| change.since <= begin).count();
            let shown = changes.iter().skip(before.saturating_sub(1)).take_while(is_shown);
            for (at, change) in shown.enumerate() {
                let Ownership { since, epoch, reason, .. } = change;
                lines.push(match at {
                    0 => format!("{name} is owned by {change}"),
                    _ => format!("    since {since} (ring {epoch}, {reason}) by {change}"),
                });
            }
        }
        lines.truncate(LINES_MAX);
        let deciding = violation.ring.and_then(|epoch| {
            let before = self.rings.iter().rev().find(|known| known.ring.epoch().0 < epoch)?;
            let voters = before.ring.voters().iter().map(|seat| self.names.node(*seat));
            let mut voters: Vec<_> = voters.collect();
            voters.sort();
            Some(format!("the voters on ring {epoch} are {}", voters.join(", ")))
        });
        lines.extend(deciding);
        lines
    }

    /// A partition's owners after each change: the first `replicas` nodes of its preference list.
    /// It is one of the partitions that the cluster was founded with, and is followed by its start.
    #[must_use]
    pub fn ownership(&self, partition: u16, replicas: u8) -> Vec<Ownership> {
        let mut all: Vec<Ownership> = Vec::new();
        for Decided { at, ring } in &self.rings {
            let partition =
                ring.partition(ring.partitioning().founded.start(PartitionId(partition)));
            let name = |seat: &Seat| ring.member(*seat).map(|member| member.name.to_string());
            let names = |seats: &[Seat]| seats.iter().filter_map(name).collect::<Vec<_>>();
            let mut owners = names(ring.owners(partition, replicas));
            let primary = name(&ring.primary(partition, replicas.max(1)));
            owners.sort_by_key(|owner| Some(owner) != primary.as_ref());
            let targets = ring.targets(partition, replicas).map(names).unwrap_or_default();
            let is_same = |last: &Ownership| last.owners == owners && last.targets == targets;
            if !all.last().is_some_and(is_same) {
                let (epoch, reason) = (ring.epoch().0, ring.reason().in_words());
                all.push(Ownership { since: *at, epoch, reason, owners, targets });
            }
        }
        all
    }
}

impl std::fmt::Display for Ownership {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { owners, targets, .. } = self;
        match &owners[..] {
            [] => write!(f, "nobody")?,
            [alone] => write!(f, "{alone}")?,
            [primary, others @ ..] => write!(f, "{primary} (primary), {}", others.join(", "))?,
        }
        match &targets[..] {
            [] => Ok(()),
            [alone] => write!(f, "; {alone} is to own it"),
            targets => write!(f, "; {} are to own it", targets.join(", ")),
        }
    }
}
