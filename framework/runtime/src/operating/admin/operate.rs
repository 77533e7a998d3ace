//! The routes for operating a node: ordering ring changes, ring history, and leaving.

mod plan;

use axum::Json;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use peer_ring_core::app::App;
use peer_ring_core::id::{Epoch, NamespaceId, NodeName};
use peer_ring_core::reconfiguration::policy::{HeldBack, Order, OrderRefused, Past, Stuck};
use peer_ring_core::ring::Ring;

use super::api::{
    ConsistencyOrder, HasLeft, OrderDecided, PastRing, ProcessId, RecoverOrder, RingHistory,
    SuspectList,
};
use super::repair::repair;
use super::{no_ring, parameter, refuse};
use crate::handle::Handle;
use crate::operating::orders::OrderError;
use plan::{apply, plan};

/// How often an order is submitted while other changes of the ring come first.
const ATTEMPTS_MAX: u8 = 5;

/// The routes.
pub(super) fn router<A: App + Sync>() -> axum::Router<Handle<A>> {
    axum::Router::new()
        .route("/v1/ring/plan", get(plan))
        .route("/v1/ring/apply", post(apply))
        .route("/v1/ring/cancel", post(cancel))
        .route("/v1/ring/finalize", post(finalize))
        .route("/v1/ring/recover", post(recover))
        .route("/v1/ring/consistency", post(set_consistency))
        .route("/v1/ring/suspects", get(suspects))
        .route("/v1/ring/accept", post(accept))
        .route("/v1/ring/history", get(history))
        .route("/v1/repair", post(repair))
        .route("/v1/leave", get(has_left).post(leave))
}

async fn cancel<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    ordered(&handle, Order::Cancel).await
}

async fn finalize<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    ensure(&handle, || handle.finalize_upgrade()).await
}

async fn suspects<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    handle.view().ring.as_ref().map_or_else(no_ring, |ring| Json(suspects_of(ring)).into_response())
}

/// Accepts no suspect that the operator has not seen.
async fn accept<A: App + Sync>(State(handle): State<Handle<A>>, body: Bytes) -> Response {
    let seen: SuspectList = match serde_json::from_slice(&body) {
        Ok(seen) => seen,
        Err(error) => return bad_request(&error.to_string()),
    };
    let as_seen = || {
        let ring = handle.view().ring.clone();
        ring.filter(|it| it.suspect_partitions() == 0 || suspects_of(it) == seen)
            .map(|it| it.epoch())
    };
    if handle.view().ring.is_some() && as_seen().is_none() {
        let text = "nothing was done: this is not the current list, as after another loss; look at the suspects again";
        return refuse(StatusCode::CONFLICT, "outdated", text);
    }
    ensure(&handle, || handle.accept_suspects(as_seen().unwrap_or_default())).await
}

fn suspects_of(ring: &Ring) -> SuspectList {
    let suspects = ring.lineage().suspects.values().cloned().collect();
    SuspectList { suspects, suspected_at: ring.lineage().suspected_at.0 }
}

async fn recover<A: App + Sync>(State(handle): State<Handle<A>>, body: Bytes) -> Response {
    let lost = match serde_json::from_slice(&body) {
        Ok(RecoverOrder { lost }) => names(lost.iter()),
        Err(error) => return bad_request(&error.to_string()),
    };
    match lost {
        Ok(lost) if lost.is_empty() => bad_request("no lost node is named"),
        Ok(lost) => {
            let result = handle.order(Order::Recover { lost }).await;
            if let Err(OrderError::Refused(OrderRefused::Outdated { .. })) = result
                && let Some(stuck @ Stuck::Refused { .. }) = handle.stuck().await
            {
                let text = format!("nothing was done: {stuck}");
                return refuse(StatusCode::CONFLICT, "outdated", &text);
            }
            if let Err(OrderError::Refused(OrderRefused::Unreachable { members })) = &result {
                let text = format!(
                    "nothing was done: a recovery keeps the nodes that were joining, leaving or being \
                     removed, and these are down: {}. Start them if you can, since they may have the \
                     last copy of some records; otherwise name them as lost too",
                    texts(members).join(", ")
                );
                return refuse(StatusCode::CONFLICT, "unreachable", &text);
            }
            decided(result)
        }
        Err(problem) => bad_request(&problem),
    }
}

async fn set_consistency<A: App + Sync>(State(handle): State<Handle<A>>, body: Bytes) -> Response {
    let ConsistencyOrder { namespace, consistency } = match serde_json::from_slice(&body) {
        Ok(order) => order,
        Err(error) => return bad_request(&error.to_string()),
    };
    let is_agreed = match &consistency[..] {
        "agreed" => true,
        "quorum" => false,
        _ => return bad_request("the consistency is `agreed` or `quorum`"),
    };
    // One that is no longer configured may still be listed.
    let is_listed =
        handle.view().ring.as_ref().is_some_and(|it| it.is_agreed(NamespaceId::of(&namespace)));
    let checked = handle.shared.current_apps().check_agreed(&namespace);
    match checked {
        Err(why) if is_agreed || !is_listed => {
            refuse(StatusCode::CONFLICT, "cannot_be_agreed", &why)
        }
        Ok(()) | Err(_) => {
            let order = Order::SetAgreed { namespace, is_agreed };
            ensure(&handle, || handle.order(order.clone())).await
        }
    }
}

/// Submits an order that names a state. It may hold already, and it needs no particular ring.
async fn ensure<A: App + Sync, F: Future<Output = Result<Epoch, OrderError>>>(
    handle: &Handle<A>,
    submit: impl Fn() -> F,
) -> Response {
    let mut attempts = 1..ATTEMPTS_MAX;
    loop {
        let epoch = match submit().await {
            Ok(epoch) => epoch,
            Err(OrderError::Refused(OrderRefused::Nothing)) => {
                handle.view().ring.as_ref().map_or(Epoch::NONE, |ring| ring.epoch())
            }
            Err(OrderError::Refused(OrderRefused::Outdated { .. }))
                if attempts.next().is_some() =>
            {
                continue;
            }
            Err(error) => return refused(&error),
        };
        return Json(OrderDecided { epoch: epoch.0, warnings: Vec::new() }).into_response();
    }
}

async fn history<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    let history = handle.history().await;
    Json(RingHistory { history: history.iter().map(past_ring).collect() }).into_response()
}

async fn leave<A: App + Sync>(State(handle): State<Handle<A>>, uri: Uri) -> Response {
    let warnings = match handle.shared.without_itself().await {
        Some((_, Some(misfit))) if !is_forced(&uri) => return does_not_fit(&misfit),
        Some((1.., _)) => vec![
            "too few nodes are left: each record will have fewer copies than it is to have"
                .to_owned(),
        ],
        Some((0, _)) | None => Vec::new(),
    };
    match handle.leave().await {
        Ok(epoch) => Json(OrderDecided { epoch: epoch.0, warnings }).into_response(),
        Err(error) => refused(&error),
    }
}

fn is_forced(uri: &Uri) -> bool {
    parameter(uri, "force") == Some("true")
}

fn does_not_fit(misfit: &HeldBack) -> Response {
    let text =
        format!("nothing was done: {misfit}; --force goes on anyway, and writes may then fail");
    refuse(StatusCode::CONFLICT, "does_not_fit", &text)
}

async fn has_left<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    Json(HasLeft { left: handle.has_left(), process: ProcessId::of(std::process::id()) })
        .into_response()
}

async fn ordered<A: App + Sync>(handle: &Handle<A>, order: Order) -> Response {
    decided(handle.order(order).await)
}

fn decided(result: Result<Epoch, OrderError>) -> Response {
    match result {
        Ok(epoch) => Json(OrderDecided { epoch: epoch.0, warnings: Vec::new() }).into_response(),
        Err(error) => refused(&error),
    }
}

fn bad_request(problem: &str) -> Response {
    refuse(StatusCode::BAD_REQUEST, "bad_request", problem)
}

/// The response to an order that has failed.
#[must_use]
pub fn refused(error: &OrderError) -> Response {
    use OrderRefused as Refused;
    let (status, code) = match error {
        OrderError::Refused(Refused::NoRing) => (StatusCode::SERVICE_UNAVAILABLE, "not_ready"),
        OrderError::Refused(Refused::Outdated { .. }) => (StatusCode::CONFLICT, "outdated"),
        OrderError::Refused(Refused::Sidecar) => (StatusCode::CONFLICT, "sidecar"),
        OrderError::Refused(Refused::Busy) => (StatusCode::CONFLICT, "busy"),
        OrderError::Refused(Refused::Nothing) => (StatusCode::CONFLICT, "nothing"),
        OrderError::Refused(Refused::Idle) => (StatusCode::CONFLICT, "idle"),
        OrderError::Refused(Refused::NotAMember { .. }) => (StatusCode::NOT_FOUND, "no_member"),
        OrderError::Refused(Refused::NotLost { .. }) => (StatusCode::CONFLICT, "not_lost"),
        OrderError::Refused(Refused::Awaited { .. }) => (StatusCode::CONFLICT, "awaited"),
        OrderError::Refused(Refused::NotNeeded) => (StatusCode::CONFLICT, "not_needed"),
        OrderError::Refused(Refused::OldWire { .. }) => (StatusCode::CONFLICT, "old_wire"),
        OrderError::Refused(Refused::Unreachable { .. }) => (StatusCode::CONFLICT, "unreachable"),
        OrderError::Refused(Refused::TooManyNamespaces) => (StatusCode::CONFLICT, "too_many"),
        OrderError::Refused(Refused::NoPositions { .. }) => (StatusCode::CONFLICT, "no_positions"),
        OrderError::Refused(Refused::BadName(_) | Refused::BadQuorums | Refused::Logged) => {
            (StatusCode::BAD_REQUEST, "bad_request")
        }
        OrderError::Refused(Refused::Ring(_)) => (StatusCode::UNPROCESSABLE_ENTITY, "no_ring"),
        OrderError::Refused(Refused::NotDecided) | OrderError::Unanswered(_) => {
            (StatusCode::GATEWAY_TIMEOUT, "not_decided")
        }
        OrderError::Stopping => (StatusCode::SERVICE_UNAVAILABLE, "stopping"),
    };
    refuse(status, code, &error.to_string())
}

fn names<'a>(names: impl Iterator<Item = &'a String>) -> Result<Vec<NodeName>, String> {
    names.map(|name| NodeName::new(name).map_err(|bad| format!("{name:?}: {bad}"))).collect()
}

fn texts(names: &[NodeName]) -> Vec<String> {
    names.iter().map(NodeName::to_string).collect()
}

fn past_ring(past: &Past) -> PastRing {
    PastRing {
        epoch: past.epoch.0,
        reason: past.reason.as_str().to_owned(),
        decided_at_ms: past.decided_at.0,
        joined: texts(&past.joined),
        left: texts(&past.left),
        moves: past.moves.into(),
    }
}
