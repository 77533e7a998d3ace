//! The HTTP routes for monitoring and operating a node.
//!
//! | route | result or effect |
//! |---|---|
//! | `GET /healthz` | whether the node is running; fails after a bug or a rejection has stopped it |
//! | `GET /readyz` | whether the node is ready to serve: it is in the ring and has its data |
//! | `GET /can-serve` | whether it is ready, and reaches a majority of the owners of most partitions; for load balancers |
//! | `GET /safe-to-stop` | whether every partition keeps a majority of its owners without it |
//! | `POST /v1/reserve-stop?seconds=60` | the same, and no other node is told so for that long if the two must not stop together |
//! | `GET /metrics` | OpenMetrics text |
//! | `GET /v1/ring` | the members, and which of them own which partition |
//! | `GET /v1/ring/owners/{key}` | the owners of a percent-encoded key |
//! | `GET /v1/ring/owners?key={key}` | the same, also for `.` and `..`, which clients leave out of a path |
//! | `GET /v1/ring/plan?remove=n2&weight=n1=2` | the effect that a change would have |
//! | `GET /v1/ring/plan?partitions=32` | the same for another number of partitions |
//! | `POST /v1/ring/apply` | applies a change: `{"remove": ["n2"], "weights": {"n1": 2}, "epoch": 7}`, all of it optional; or `{"partitions": 32}` |
//! | `POST /v1/ring/cancel` | cancels the change in progress and suspends further changes |
//! | `POST /v1/ring/finalize` | finalizes an upgrade, which rules out a rollback |
//! | `POST /v1/ring/recover` | continues without permanently lost voters: `{"lost": ["n2"]}` |
//! | `GET /v1/ring/suspects` | the namespaces and partitions whose keys may be torn |
//! | `POST /v1/ring/accept` | takes those off the ring. The body is the list that was seen |
//! | `GET /v1/ring/history` | earlier rings |
//! | `POST /v1/ring/consistency` | sets a namespace's consistency: `{"namespace": "default", "consistency": "agreed"}`, or `"quorum"` |
//! | `GET /v1/transfers` | transfers to and from this node, and its peers' progress |
//! | `GET /v1/replicated` | whether every member has all its data |
//! | `POST /v1/repair` | makes the owners compare their records now: `{"partition": 7}`, or all of this node's |
//! | `POST /v1/leave` | hands off the node's partitions; `GET` reports whether that is done |
//!
//! `apply` and `leave` refuse a change whose data would not fit, unless the query has `force=true`.
//!
//! A readiness check returns 200, or 503 with a reason. A failed order returns the reason and
//! whether it may have taken effect, which is the case only if the decision is unknown. The routes
//! need only a [`Handle`] and fit into any axum router. Their bodies are defined in [`api`].

pub mod api;
mod dashboard;
mod moving;
mod operate;
mod origin;
mod repair;

use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use peer_ring_core::app::App;
use peer_ring_core::id::{PartitionId, Seat};
use peer_ring_core::key::Key;
use peer_ring_core::ring::{Member, Ring};
use peer_ring_core::view::{PeerState, View};
use percent_encoding::percent_decode_str;

use self::api::{ErrorBody, ErrorDetail, KeyOwners, MemberReport, RingReport};
pub use self::dashboard::dashboard;
pub use self::operate::refused;
pub use self::origin::is_cross_origin;
use crate::handle::Handle;
use crate::security::Login;

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const OWNERS: &str = "/v1/ring/owners/";
/// The query parameter that holds a key.
const KEY: &str = "key";

/// The admin routes of `handle`'s node.
pub fn router<A: App + Sync>(handle: Handle<A>) -> Router {
    Router::new()
        .route("/metrics", get(metrics))
        .route("/v1/ring", get(ring))
        .route("/v1/ring/owners", get(owners))
        .route(OWNERS, get(owners))
        .route("/v1/ring/owners/{*key}", get(owners))
        .merge(operate::router())
        .merge(moving::router())
        .layer(middleware::from_fn(refuse_other_sites))
        .with_state(handle)
}

/// Rejects cross-origin orders from browsers.
async fn refuse_other_sites(request: Request, next: Next) -> Response {
    if !request.method().is_safe() && is_cross_origin(request.headers()) {
        let message = "nothing was done: the request comes from a page of another site";
        return refuse(StatusCode::FORBIDDEN, "cross_origin", message);
    }
    next.run(request).await
}

/// A front with users passes the `login`.
async fn metrics<A: App + Sync>(
    State(handle): State<Handle<A>>,
    login: Option<Extension<Login>>,
) -> Response {
    let text = handle.render_metrics_for(login.as_ref().map(|it| &*it.user)).await;
    ([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response()
}

async fn ring<A: App + Sync>(State(handle): State<Handle<A>>) -> Response {
    let view = handle.view();
    match &view.ring {
        Some(ring) => {
            let here = handle.name().seat();
            let mut answer = ring_report(handle.cluster(), here, ring, &view);
            let stuck = handle.stuck().await.map(|stuck| stuck.to_string());
            let mut troubles = handle.shared.disk_troubles();
            troubles.extend(handle.shared.hint_trouble().await);
            troubles.extend(handle.shared.memory_trouble().await.into_iter().chain(stuck));
            troubles.extend(handle.shared.disk_shortage());
            troubles.extend(handle.shared.held_back_trouble().await);
            answer.stuck = (!troubles.is_empty()).then(|| troubles.join("; "));
            Json(answer).into_response()
        }
        None => match handle.stuck().await {
            Some(stuck) => refuse(StatusCode::SERVICE_UNAVAILABLE, "not_ready", &stuck.to_string()),
            None => no_ring(),
        },
    }
}

async fn owners<A: App + Sync>(State(handle): State<Handle<A>>, uri: Uri) -> Response {
    let key = match key_of(&uri) {
        Ok(key) => key,
        Err((code, message)) => return refuse(StatusCode::BAD_REQUEST, code, message),
    };
    let view = handle.view();
    match &view.ring {
        Some(ring) => {
            let partition = ring.partition(Key::new(&key));
            Json(KeyOwners {
                epoch: ring.epoch().0,
                partition: partition.0.into(),
                owners: owner_names(ring, partition),
            })
            .into_response()
        }
        None => no_ring(),
    }
}

/// Extracts the key from a request, or returns an error code and message.
fn key_of(uri: &Uri) -> Result<Vec<u8>, (&'static str, &'static str)> {
    let in_path = uri.path().strip_prefix(OWNERS);
    match (in_path, parameter(uri, KEY)) {
        (None | Some(""), Some(key)) => {
            query_decoded(key).ok_or(("bad_parameter", "key: not correctly percent-encoded"))
        }
        (Some(key), None) => {
            percent_decoded(key).ok_or(("bad_path", "the key is not correctly percent-encoded"))
        }
        (Some(_), Some(_)) => Err(("bad_parameter", "key: there is one in the path, too")),
        (None, None) => Err(("bad_parameter", "key: missing, and there is none in the path")),
    }
}

fn no_ring() -> Response {
    refuse(StatusCode::SERVICE_UNAVAILABLE, "not_ready", "this node has no ring yet")
}

fn refuse(status: StatusCode, code: &str, message: &str) -> Response {
    // After a timeout the decision is unknown.
    let may_have_happened = status == StatusCode::GATEWAY_TIMEOUT;
    let error =
        ErrorDetail { code: code.to_owned(), message: message.to_owned(), may_have_happened };
    (status, Json(ErrorBody { error })).into_response()
}

/// Lists each partition's owners as indexes into the members, primary first, so that 32,768
/// partitions fit in one response.
fn ring_report(cluster: &str, here: Seat, ring: &Ring, view: &View) -> RingReport {
    let (loads, crowding) = (ring.balance(), ring.crowding());
    let members = ring.members().iter().zip(&loads).map(|(member, load)| MemberReport {
        name: member.name.to_string(),
        zone: member.zone.as_deref().map(str::to_owned),
        weight: member.weight.into(),
        tenure: member.tenure.as_str().to_owned(),
        address: member.address.to_string(),
        is_voter: ring.voters().contains(&member.seat()),
        is_deposed: ring.deposed().contains(&member.seat()),
        state: state(member, here, view).as_str().to_owned(),
        owned: load.owned as u64,
        primaries: load.led as u64,
    });
    let places = |owners: &[Seat]| -> Vec<usize> {
        let place = |seat: &Seat| ring.members().iter().position(|m| m.name.seat() == *seat);
        owners.iter().filter_map(place).collect()
    };
    let targets = |it: PartitionId| Some((it.0, places(ring.targets(it, ring.target_replicas())?)));
    RingReport {
        cluster: cluster.to_owned(),
        stuck: None,
        cluster_id: ring.cluster().to_string(),
        is_moving: ring.is_moving(),
        goal: ring.goal().map(ToString::to_string),
        generation: ring.partitioning().generation,
        is_held: ring.is_held(),
        agreed: ring.agreed().iter().map(ToString::to_string).collect(),
        reason: ring.reason().as_str().to_owned(),
        epoch: ring.epoch().0,
        fingerprint: format!("{:016x}", ring.fingerprint()),
        strategy: ring.strategy().as_str().to_owned(),
        partitions: ring.partitions().count().into(),
        replicas: ring.replicas().into(),
        members: members.collect(),
        crowded: crowding.into(),
        owners: ring.partitions().iter().map(|it| places(&primary_first(ring, it))).collect(),
        targets: ring.partitions().iter().filter_map(targets).collect(),
    }
}

fn state(member: &Member, here: Seat, view: &View) -> PeerState {
    let seat = member.name.seat();
    if seat == here { PeerState::Alive } else { view.health.state(seat) }
}

/// The owners of a partition, primary first. Another owner is primary while the first owner is
/// down.
fn primary_first(ring: &Ring, partition: PartitionId) -> Vec<Seat> {
    let mut owners = ring.owners(partition, ring.replicas()).to_vec();
    let primary = ring.primary(partition, ring.replicas());
    owners.sort_by_key(|owner| *owner != primary);
    owners
}

fn owner_names(ring: &Ring, partition: PartitionId) -> Vec<String> {
    let owners = primary_first(ring, partition);
    owners.iter().filter_map(|seat| Some(ring.member(*seat)?.name.to_string())).collect()
}

/// The raw value of a query parameter.
#[must_use]
pub fn parameter<'a>(uri: &'a Uri, name: &str) -> Option<&'a str> {
    let mut pairs = uri.query()?.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.find(|(found, _)| *found == name).map(|(_, value)| value)
}

/// The bytes of a parameter; `None` as for [`percent_decoded`].
#[must_use]
pub fn query_decoded(text: &str) -> Option<Vec<u8>> {
    // Query strings encode a space as `+`, and a plus sign as an escape.
    percent_decoded(&text.replace('+', " "))
}

/// The bytes of a part of a URL's path; `None` when a `%` is not followed by two hexadecimal
/// digits.
#[must_use]
pub fn percent_decoded(text: &str) -> Option<Vec<u8>> {
    // The library would take a bad escape literally.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    text.split('%').skip(1).all(is_escape).then(|| percent_decode_str(text).collect())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use peer_ring_core::id::{Epoch, NodeName};
    use peer_ring_core::key::Partitions;
    use peer_ring_core::ring::{Blueprint, Strategy};
    use peer_ring_core::view::{Health, PeerHealth};

    use super::*;

    fn three() -> Ring {
        let member = |name| Member::new(NodeName::new(name).unwrap());
        let blueprint = Blueprint {
            epoch: Epoch(4),
            strategy: Strategy::default(),
            partitions: Partitions::new(8).unwrap(),
            replicas: 2,
            members: ["a", "b", "c"].map(member).to_vec(),
        };
        Ring::build(blueprint, None).unwrap()
    }

    #[test]
    fn a_ring_says_who_owns_what_and_who_is_there() {
        let ring = three();
        let seat = |at: usize| ring.members()[at].name.seat();
        let alive = PeerHealth { seat: seat(1), state: PeerState::Alive, id: None };
        let health = Arc::new(Health::new(vec![alive]));
        let view = View { ring: Some(Arc::new(ring.clone())), health };
        let json = serde_json::json!(ring_report("test", seat(0), &ring, &view));
        assert_eq!(json["epoch"], 4);
        assert_eq!(json["strategy"], "balanced");
        assert_eq!(json["crowded"]["owners"], 0);
        let states: Vec<_> =
            (0..3).map(|at| json["members"][at]["state"].as_str().unwrap()).collect();
        assert_eq!(states, ["alive", "alive", "down"]);
        let owned: u64 = (0..3).map(|at| json["members"][at]["owned"].as_u64().unwrap()).sum();
        assert_eq!(owned, 16);
        let first = json["owners"][0][0].as_u64().unwrap();
        assert_eq!(owner_names(&ring, PartitionId(0))[0], ["a", "b", "c"][first as usize]);
    }

    #[test]
    fn a_key_is_named_in_the_path_or_in_the_query() {
        let key = |rest: &str| {
            let uri = format!("/v1/ring/owners{rest}").parse().unwrap();
            key_of(&uri).map_err(|(code, _)| code)
        };
        let named: [(_, &[u8]); 6] = [
            ("/a%2Fb+c", b"a/b+c"),
            ("?key=a%2Fb+c", b"a/b c"),
            ("?key=..", b".."),
            ("/?key=..", b".."),
            ("?key=", b""),
            ("/", b""),
        ];
        for (rest, wanted) in named {
            assert_eq!(key(rest).as_deref(), Ok(wanted), "{rest}");
        }
        for rest in ["", "?kye=a", "/a?key=a", "?key=%4"] {
            assert_eq!(key(rest), Err("bad_parameter"), "{rest}");
        }
        assert_eq!(key("/%4"), Err("bad_path"));
    }

    #[test]
    fn what_is_percent_encoded_may_be_any_bytes() {
        assert_eq!(percent_decoded("a%2Fb%ff"), Some(b"a/b\xff".to_vec()));
        assert_eq!(percent_decoded("a+b"), Some(b"a+b".to_vec()));
        for text in ["%", "%4", "%zz", "%+1", "%%41", "%4%41", "%41%", "%ü"] {
            assert_eq!(percent_decoded(text), None);
        }
    }
}
