//! What a shard restores at its start, and how far its replicas may rely on that.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::id::PartitionId;
use crate::key::Partitions;
use crate::persistence::{Persistence, StoredReplicaMetadata};
use crate::reconfiguration::witness::{Trust, Verdict};
use crate::record::RecordRef;
use crate::replica::LocalReplicas;
use crate::ring::Ring;
use crate::storage::PersistedPlace;

/// What is known of the node's earlier runs.
#[derive(Default)]
pub(super) struct Restart {
    /// Whether the replicas were restored from before a restart.
    is_restored: bool,
    /// Whether the replicas may rely on what was restored.
    trust: Trust,
    /// The undefined namespaces that the replicas have been told of.
    set_aside: Vec<String>,
    /// The partitions that had records when the node last ran, if that is known.
    held_before: Option<(Partitions, BTreeSet<PartitionId>)>,
}

impl Persistence {
    /// Restores the replicas' places. Replicas without one must recover.
    pub fn restore(
        &mut self,
        replicas: &mut LocalReplicas,
        places: impl IntoIterator<Item = (PartitionId, PersistedPlace)>,
    ) {
        self.restart.is_restored = true;
        replicas.iter_mut().for_each(|(_, store)| store.restore(PersistedPlace::default()));
        for (partition, place) in places {
            if let Some(store) = replicas.get_mut(partition) {
                store.restore(place);
            }
        }
    }

    /// Restores a record of `partition`, if that has a replica here.
    pub fn restore_record(
        &mut self,
        replicas: &mut LocalReplicas,
        partition: PartitionId,
        key: &[u8],
        record: RecordRef<'_>,
    ) {
        if let Some(store) = replicas.get_mut(partition)
            && !self.layout.load(key, record.value)
        {
            store.load(key, record);
            self.count_values(partition, store);
            self.evict_values(replicas);
        }
    }

    /// Notes that records of `partition` were found damaged, if that has a replica here.
    pub fn note_damage(&mut self, replicas: &mut LocalReplicas, partition: PartitionId) {
        if let Some(store) = replicas.get_mut(partition) {
            store.note_damage();
            self.layout.note_damage(partition);
        }
    }

    /// The metadata that was found at the start, and the disk partitions that are damaged.
    pub fn take_found(&mut self) -> (Vec<StoredReplicaMetadata>, Vec<PartitionId>) {
        self.layout.take_found()
    }

    /// Whether the replicas were restored from before a restart.
    pub fn is_restored(&self) -> bool {
        self.restart.is_restored
    }

    /// Notes which of `partitions` had records when the node last ran.
    pub fn note_held_before(&mut self, partitions: Partitions, held: BTreeSet<PartitionId>) {
        self.restart.held_before = Some((partitions, held));
    }

    /// Whether `partition` of `partitions` is known to have had no records when the node last ran.
    pub fn was_empty(&self, partitions: Partitions, partition: PartitionId) -> bool {
        self.restart.held_before.as_ref().is_some_and(|(before, held)| {
            !before.across(partitions, partition).any(|it| held.contains(&it))
        })
    }

    /// Whether the replicas may rely on what was restored.
    #[inline]
    pub fn trust(&self) -> &Trust {
        &self.restart.trust
    }

    /// Takes the witnesses' verdict. Returns whether the replicas must hear that the disk was rolled back. They hear it under
    /// each ring up to the one that names the node again, since they copy nothing before that one.
    pub fn set_trust(&mut self, trust: &Trust) -> bool {
        let before = std::mem::replace(&mut self.restart.trust, trust.clone());
        [before.verdict, trust.verdict].contains(&Verdict::RolledBack)
    }

    /// The [undefined](crate::reconfiguration::witness::Doubts::undefined) namespaces that `ring` lacks, if the replicas have
    /// not been told of one of them.
    pub fn newly_undefined(&mut self, ring: Option<&Ring>) -> Option<Arc<[String]>> {
        let Restart { trust, set_aside, .. } = &mut self.restart;
        let is_due = |name: &&String| ring.is_some_and(|ring| !ring.defines(name));
        let names = Vec::from_iter(trust.doubts.undefined.iter().filter(is_due).cloned());
        let has_news = names.iter().any(|name| !set_aside.contains(name));
        *set_aside = names;
        has_news.then(|| Arc::from(&set_aside[..]))
    }
}
