//! The route that starts a repair.

use axum::Json;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use peer_ring_core::app::App;
use peer_ring_core::id::{PartitionId, Seat};
use peer_ring_core::ring::Ring;

use super::api::{RepairOrder, RepairStarted};
use super::{no_ring, refuse};
use crate::handle::Handle;

pub(super) async fn repair<A: App + Sync>(
    State(handle): State<Handle<A>>,
    body: Bytes,
) -> Response {
    let body = if body.is_empty() { &b"{}"[..] } else { &body[..] };
    let only = match serde_json::from_slice(body) {
        Ok(RepairOrder { partition }) => partition.map(PartitionId),
        Err(error) => return refuse(StatusCode::BAD_REQUEST, "bad_request", &error.to_string()),
    };
    let Some(ring) = handle.view().ring.clone() else {
        return no_ring();
    };
    let count = ring.partitions().count();
    if only.is_some_and(|only| u32::from(only.0) >= count) {
        let problem = format!("partitions are numbered 0 to {}", count - 1);
        return refuse(StatusCode::BAD_REQUEST, "bad_request", &problem);
    }
    match handle.repair(only).await {
        0 => refuse(StatusCode::CONFLICT, "nothing", &why_not(&ring, handle.name().seat(), only)),
        partitions => Json(RepairStarted { partitions }).into_response(),
    }
}

/// Why the node on the seat `here` has nothing to compare.
fn why_not(ring: &Ring, here: Seat, only: Option<PartitionId>) -> String {
    let Some(partition) = only.or_else(|| ring.owned_by(here).next()) else {
        return "this node owns no partition".to_owned();
    };
    let owners = ring.owners(partition, ring.replicas());
    if ring.is_moving() {
        format!("ring {} is moving: try again when it has settled", ring.epoch())
    } else if !owners.contains(&here) {
        let members = owners.iter().filter_map(|owner| ring.member(*owner));
        let names: Vec<_> = members.map(|member| member.name.as_str()).collect();
        format!("this node does not own partition {partition}: ask {}", names.join(" or "))
    } else if owners.len() == 1 {
        "there is no other owner to compare with".to_owned()
    } else {
        "the exchange is off: see transfers.exchange_every_ms and transfers.fill_all_owners"
            .to_owned()
    }
}
