//! The status that a node reports.

use peer_ring_core::id::{ClusterId, Epoch, Seat};
use peer_ring_core::reconfiguration::node_status::{Capacity, NodeStatus, Wants};

use crate::error::WireError;
use crate::wire;

impl From<&NodeStatus> for wire::NodeStatus {
    fn from(status: &NodeStatus) -> Self {
        let &NodeStatus { cluster, epoch, wants, wire, pending, strays, bytes, .. } = status;
        let NodeStatus { member, down, under_replicated, is_unkept, .. } = status;
        let wants = match wants {
            Wants::Stay => wire::Wants::Stay,
            Wants::Leave => wire::Wants::Leave,
        };
        Self {
            cluster: cluster.0,
            epoch: epoch.0,
            member: Some(member.clone().into()),
            wants: wants.into(),
            wire,
            pending,
            strays,
            bytes,
            down: down.iter().map(|seat| seat.0).collect(),
            under_replicated: *under_replicated,
            unkept: *is_unkept,
            memory_used: status.memory.used,
            memory_max: status.memory.max,
            disk_used: status.disk.used,
            disk_max: status.disk.max,
            ephemeral: status.is_ephemeral,
            too_many_tombstones: status.has_too_many_tombstones,
            lagging: status.is_lagging,
            slow: status.slow.iter().map(|seat| seat.0).collect(),
        }
    }
}

impl TryFrom<wire::NodeStatus> for NodeStatus {
    type Error = WireError;

    fn try_from(status: wire::NodeStatus) -> Result<Self, WireError> {
        let wire::NodeStatus { cluster, epoch, member, wants, wire, pending, .. } = status;
        let wire::NodeStatus { strays, bytes, down, under_replicated, unkept, .. } = status;
        let member = member.ok_or(WireError::Missing { what: "a status's member" })?.try_into()?;
        let (cluster, epoch) = (ClusterId(cluster), Epoch(epoch));
        let down = down.into_iter().map(Seat).collect();
        let wants = to_wants(wants)?;
        Ok(Self {
            cluster,
            epoch,
            member,
            wants,
            wire,
            pending,
            strays,
            bytes,
            down,
            under_replicated,
            is_unkept: unkept,
            memory: Capacity { used: status.memory_used, max: status.memory_max },
            disk: Capacity { used: status.disk_used, max: status.disk_max },
            is_ephemeral: status.ephemeral,
            has_too_many_tombstones: status.too_many_tombstones,
            is_lagging: status.lagging,
            slow: status.slow.into_iter().map(Seat).collect(),
        })
    }
}

fn to_wants(value: i32) -> Result<Wants, WireError> {
    match wire::Wants::try_from(value) {
        Ok(wire::Wants::Stay) => Ok(Wants::Stay),
        Ok(wire::Wants::Leave) => Ok(Wants::Leave),
        Ok(wire::Wants::Unspecified) | Err(_) => {
            Err(WireError::NoSuchValue { what: "what a node wants", value })
        }
    }
}
