//! The routes that report readiness and the progress of a ring change, for operators and
//! orchestrators.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use peer_ring_core::app::App;
use peer_ring_core::handoff::transfer::{Transfer, Waits};
use peer_ring_core::id::Seat;
use peer_ring_core::reconfiguration::node_status::{NodeStatus, Wants};
use peer_ring_core::reconfiguration::policy::{Stuck, Wish};
use peer_ring_core::view::{PeerState, View};
use serde_json::json;

use super::api::{Moving, NodeProgress, TransferReport, WaitReason};
use super::{parameter, refuse};
use crate::handle::Handle;
use crate::operating::stats::RingStats;

/// The routes.
pub(super) fn router<A: App + Sync>() -> axum::Router<Handle<A>> {
    axum::Router::new()
        .route("/healthz", get(health))
        .route("/readyz", get(readiness))
        .route("/can-serve", get(can_serve))
        .route("/safe-to-stop", get(safe_to_stop))
        .route("/v1/reserve-stop", post(reserve_stop))
        .route("/v1/replicated", get(replicated))
        .route("/v1/transfers", get(transfers))
}

async fn health<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    answer("healthy", handle.healthy())
}

async fn readiness<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    if !*handle.shared.has_begun.borrow() {
        return not_so("ready", &"this node is reading its records");
    }
    if let Some(trouble) = handle.shared.disk_trouble() {
        return not_so("ready", &trouble);
    }
    let ready = handle.ready();
    let stuck = if ready.is_err() { handle.stuck().await } else { None };
    // A node that is waiting to leave keeps serving until it does.
    match stuck.filter(|stuck| !matches!(stuck, Stuck::Change { wish: Wish::Leave, .. })) {
        // The cause that an operator must fix is more useful than its symptom.
        Some(stuck) => not_so("ready", &stuck),
        None => answer("ready", ready),
    }
}

async fn safe_to_stop<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    answer("safe", handle.safe_to_stop().await)
}

async fn can_serve<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    match handle.shared.disk_trouble() {
        Some(trouble) => not_so("serves", &trouble),
        None => answer("serves", handle.can_serve()),
    }
}

async fn reserve_stop<A: App + Sync>(State(handle): State<Handle<A>>, uri: Uri) -> Response {
    match parameter(&uri, "seconds").map_or(Ok(60), str::parse) {
        Ok(seconds @ 1..=3_600) => {
            answer("safe", handle.reserve_stop(Duration::from_secs(seconds)).await)
        }
        Ok(_) | Err(_) => {
            refuse(StatusCode::BAD_REQUEST, "bad_parameter", "seconds: give 1 to 3600")
        }
    }
}

async fn replicated<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    answer("replicated", handle.replicated().await)
}

fn answer(what: &str, is_so: Result<(), impl ToString>) -> Response {
    match is_so {
        Ok(()) => Json(json!({ what: true })).into_response(),
        Err(why) => not_so(what, &why),
    }
}

fn not_so(what: &str, why: &impl ToString) -> Response {
    let body = Json(json!({ what: false, "reason": why.to_string() }));
    (StatusCode::SERVICE_UNAVAILABLE, body).into_response()
}

async fn transfers<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    let (transfers, statuses) = (handle.transfers().await, handle.statuses().await);
    let (ring, view) = (handle.stats().await.ring, handle.view());
    let names = SeatNames { handle: &handle, view: &view, statuses: &statuses };
    let is_sidecar = |it: &NodeStatus| {
        it.member.weight == 0 && it.member.address.is_empty() && it.wants == Wants::Leave
    };
    let has_gone = |it: &NodeStatus| {
        let seat = it.member.seat();
        view.health.state(seat) == PeerState::Down
            && view.ring.as_ref().is_some_and(|ring| ring.member(seat).is_none())
    };
    let nodes = statuses.iter().filter(|it| !is_sidecar(it) && !has_gone(it));
    let nodes = nodes.map(|status| peer_progress(status, &view));
    let own = own_progress(&handle, ring);
    Json(Moving {
        epoch: ring.epoch,
        is_moving: ring.is_moving,
        stuck: handle.stuck().await.map(|stuck| stuck.to_string()),
        node: own,
        peers: nodes.collect(),
        transfers: transfers.iter().map(|it| names.report(it)).collect(),
    })
    .into_response()
}

fn own_progress<A: App + Sync>(handle: &Handle<A>, ring: RingStats) -> NodeProgress {
    let progress = ring.progress;
    NodeProgress {
        name: handle.name().to_string(),
        state: None,
        leaves: None,
        epoch: ring.epoch,
        pending: progress.map(|progress| progress.pending.into()),
        strays: progress.map(|progress| progress.strays.into()),
        bytes: progress.map(|progress| progress.bytes),
        under_replicated: progress.map(|progress| progress.under_replicated.into()),
    }
}

fn peer_progress(status: &NodeStatus, view: &View) -> NodeProgress {
    let state = view.health.state(status.member.seat());
    let is_there = state == PeerState::Alive;
    NodeProgress {
        name: status.member.name.to_string(),
        state: Some(state.as_str().to_owned()),
        epoch: status.epoch.0,
        // The last report of an unreachable peer is stale.
        pending: is_there.then_some(status.pending.into()),
        strays: is_there.then_some(status.strays.into()),
        bytes: is_there.then_some(status.bytes),
        under_replicated: is_there.then_some(status.under_replicated.into()),
        leaves: Some(status.wants == Wants::Leave),
    }
}

/// Resolves seats to the names that this node knows.
struct SeatNames<'a, A> {
    handle: &'a Handle<A>,
    view: &'a View,
    statuses: &'a [NodeStatus],
}

impl<A: App + Sync> SeatNames<'_, A> {
    fn of(&self, seat: Seat) -> String {
        if seat == self.handle.name().seat() {
            return self.handle.name().to_string();
        }
        let member = self.view.ring.as_ref().and_then(|ring| ring.member(seat));
        let peers = self.statuses.iter().map(|status| &status.member);
        let known = member.or_else(|| peers.into_iter().find(|peer| peer.seat() == seat));
        known.map_or_else(|| format!("{seat:?}"), |member| member.name.to_string())
    }

    fn report(&self, transfer: &Transfer) -> TransferReport {
        TransferReport {
            partition: transfer.partition.0.into(),
            kind: transfer.kind.as_str().to_owned(),
            peers: transfer.peers.iter().map(|seat| self.of(*seat)).collect(),
            bytes: transfer.bytes,
            records: transfer.records,
            waits: transfer.waits.map(|waits| self.wait_reason(waits)),
        }
    }

    fn wait_reason(&self, waits: Waits) -> WaitReason {
        let (code, peer) = match waits {
            Waits::Silent(seat) => ("silent", Some(seat)),
            Waits::Recovering(seat) => ("blank", Some(seat)),
            Waits::OtherRing(seat) => ("other_ring", Some(seat)),
            Waits::Busy(seat) => ("busy", Some(seat)),
            Waits::Full(seat) => ("full", Some(seat)),
            Waits::Turn => ("turn", None),
            Waits::Limit => ("limit", None),
            Waits::Foreground => ("foreground", None),
        };
        let peer = peer.map(|seat| self.of(seat));
        let of = peer.as_deref().unwrap_or_default();
        let text = match waits {
            Waits::Silent(_) => format!("{of} does not answer"),
            Waits::Recovering(_) => format!("{of} started without its data, too"),
            Waits::OtherRing(_) => format!("{of} does not know the ring yet"),
            Waits::Busy(_) => format!("{of} is busy"),
            Waits::Full(_) => format!("{of} has reached its memory limit"),
            Waits::Turn => "queued behind other transfers".to_owned(),
            Waits::Limit => "transfers.bytes_per_second is reached".to_owned(),
            Waits::Foreground => "clients' commands go first".to_owned(),
        };
        WaitReason { code: code.to_owned(), peer, reason: text }
    }
}
