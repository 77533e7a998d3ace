//! What shards report where no whole state is known.

use super::*;
use crate::actor::Wall;
use crate::handoff::transfer;
use crate::id::PartitionId;
use crate::reconfiguration::node_status::Report;
use crate::record::{Freshness, Record};
use crate::replica::{Checkpoint, ReplicaCounts};
use crate::ring::{Definition, Definitions, Ring};

/// A cluster with generations, the exchange, and an agreed namespace of `n` replicas.
fn with_n(members: &[&str], n: u8) -> Cluster {
    let mut cluster = Cluster::with_transfers(1, 1, members, transfer::Settings::default());
    cluster.decide(define(&Ring::clone(&cluster.ring).finalized(), n));
    cluster.wait(5);
    cluster
}

fn define(ring: &Ring, n: u8) -> Ring {
    let (app, settings, logged_since) = (AppId::of(sample::APP), bytes::Bytes::new(), Epoch::NONE);
    let to = Some(Definition { app, n, r: None, w: None, settings, logged_since });
    ring.define(Wall(1), &Definitions::new(), (&format!("n{n}"), to), (true, false))
}

fn has_reported(cluster: &Cluster) -> bool {
    cluster.reports.iter().any(|(_, it)| matches!(it, Report::Suspect { .. }))
}

/// Whether `a` knows no whole state of some partition, if it starts from a damaged disk under `ring`.
fn doubts_after_damage(cluster: &mut Cluster, ring: Ring) -> bool {
    cluster.start_unnamed("a", 1);
    let record = Record { freshness: Freshness::NONE, value: Some(encode(&1_u64)) };
    cluster.call(seat("a"), 0, |shard, _, _| {
        shard.load(PartitionId(0), &sample::table_key_of("k"), record.view());
        shard.note_damage(PartitionId(0));
    });
    cluster.decide(ring);
    let mut replicas = cluster.shard("a").replicas();
    replicas.any(|(_, it)| it.metadata().provenance.checkpoint == Checkpoint::Unknown)
}

#[test]
fn a_lost_single_copy_is_reported_and_under_replicated_until_a_ring_lists_it() {
    let mut cluster = with_n(&NODES, 1);
    let owner = cluster.owner(0);
    assert!(!has_reported(&cluster));
    cluster.start(&owner, 1);
    cluster.wait(30);
    assert!(has_reported(&cluster));
    assert_eq!(cluster.shard(&owner).progress().under_replicated, 1);
    cluster.decide(cluster.ring.suspect(Wall(2), &[(PartitionId(0), ReplicaCounts::ALL)].into()));
    assert_eq!(cluster.shard(&owner).progress().under_replicated, 0);
}

#[test]
fn a_replica_from_a_damaged_disk_knows_no_whole_state() {
    let mut cluster = with_n(&NODES, 3);
    let ring = cluster.ring.hold(Wall(2), true);
    assert!(doubts_after_damage(&mut cluster, ring));
}

#[test]
fn a_replica_from_a_damaged_disk_knows_no_whole_state_after_a_split() {
    let mut cluster = with_n(&NODES, 3);
    let mut ring = cluster.ring.repartition(Wall(2), Partitions::new(2).unwrap()).unwrap();
    while ring.partitions().count() == 1 {
        ring = ring.step(Wall(2)).unwrap();
    }
    ["b", "c"].into_iter().for_each(|name| cluster.stop(name));
    assert!(doubts_after_damage(&mut cluster, ring));
}
