//! Builds a node's actors and its handshake identity from its configuration.

use std::net::SocketAddr;

use peer_ring_core::actor::Wall;
use peer_ring_core::app::Apps;
use peer_ring_core::id::{ClusterId, Epoch};
use peer_ring_core::identity::Identity;
use peer_ring_core::key::Partitions;
use peer_ring_core::reconfiguration::paxos;
use peer_ring_core::ring::Member;
use peer_ring_core::storage::Durability;
use peer_ring_core::wiring::{ControlSettings, Shard, ShardSettings};
use peer_ring_proto::hello::{self, Protocols};

use crate::config::Config;
use crate::links;

impl Config {
    /// How a node with this configuration introduces itself to peers.
    pub(crate) fn introduction(
        &self,
        who: Identity,
        incarnation: Wall,
        apps: &Apps,
    ) -> hello::PeerIdentity {
        hello::PeerIdentity {
            cluster: self.cluster.clone(),
            name: self.name.clone(),
            node: who.id,
            incarnation: incarnation.0,
            protocols: Protocols::up_to(self.links.wire_max),
            capabilities: links::apps::capabilities(apps),
            ring_epoch: Epoch::default(),
            ring_fingerprint: 0,
            cluster_id: ClusterId::default(),
        }
    }

    /// Builds shard `index`. There is one shard per thread.
    pub(crate) fn shard(
        &self,
        who: Identity,
        (durability, partitions): (Option<Durability>, Partitions),
        index: u8,
        apps: Apps,
    ) -> Shard {
        let limits = &self.limits;
        Shard::new(ShardSettings {
            seat: self.name.seat(),
            node: who.id,
            run: who.run,
            index,
            shards: self.threads,
            partitions,
            coordinator: self.coordinator.clone(),
            durability,
            cache_bytes_max: self.cache_bytes_max,
            transfers: self.transfers.clone(),
            apps: apps.limited_to(limits.key_bytes_max, limits.value_bytes_max),
        })
    }

    /// The control actor's settings for a node that listens for peers at `listens_at`.
    pub(crate) fn control(
        &self,
        who: Identity,
        founding: ClusterId,
        kept: paxos::State,
        listens_at: SocketAddr,
        apps: &Apps,
    ) -> ControlSettings {
        let own = self.own_sighting(listens_at);
        let me = Member {
            zone: own.zone,
            weight: own.weight,
            id: who.id,
            vote: who.vote,
            address: own.address.into(),
            ..Member::new(own.name)
        };
        ControlSettings {
            me,
            founding,
            membership: self.membership.clone(),
            ring: self.ring.clone(),
            agreed: apps.agreed_namespaces(),
            definitions: apps.definitions(),
            declared_counts: apps.declared_counts(),
            policy: self.policy(),
            options: Default::default(),
            is_ephemeral: self.data.is_none(),
            hears_of_deletions: false,
            wire: Protocols::up_to(self.links.wire_max).max,
            shards: self.threads,
            kept,
        }
    }
}
