//! An operator's routes: one entity in full, and what is parked or failing. All need the right `operate`.

use std::collections::BTreeSet;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use futures::{StreamExt, TryStreamExt, stream};
use peer_ring::security::{EVERY_NAMESPACE, Rights};
use peer_ring::{Failure, Handle};
use peer_ring_entities_core::internal::{Address, Command, Mend, Pending, Reply, Stuck};
use peer_ring_entities_core::{EntityApp, EntityError};
use peer_ring_server::fronts::{HttpError, Requester};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use crate::http::{bad_request, error};

pub(crate) const PREFIX: &str = "/v1/entity-admin";
const MENDS_AT_ONCE: usize = 64;

/// One entity.
#[derive(Serialize, Deserialize)]
pub(crate) struct EntityReport {
    pub state: Option<Value>,
    pub version: Option<u16>,
    pub changed_at_ms: Option<u64>,
    pub pending: Vec<Pending>,
}

/// What is parked or failing.
#[derive(Serialize, Deserialize)]
pub(crate) struct ParkedReport {
    pub items: Vec<ParkedItem>,
    /// The partitions that have not answered.
    pub partitions_missing: usize,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ParkedItem {
    pub id: String,
    #[serde(flatten)]
    pub pending: Pending,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MendOrder {
    pub action: Mend,
    pub ids: BTreeSet<String>,
}

/// The ids that were acted on.
#[derive(Serialize, Deserialize)]
pub(crate) struct Mended {
    pub ids: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Which {
    r#type: String,
    id: String,
}

pub(crate) fn routes(handle: Handle<EntityApp>) -> Router {
    let routes = Router::new()
        .route("/entity", get(show))
        .route("/parked", get(parked))
        .route("/mend", post(mend));
    Router::new().nest(PREFIX, routes.with_state(handle))
}

async fn show(
    State(handle): State<Handle<EntityApp>>,
    Extension(by): Extension<Requester>,
    which: Result<Query<Which>, QueryRejection>,
) -> Result<Json<EntityReport>, HttpError> {
    by.require(Rights::OPERATE, EVERY_NAMESPACE)?;
    let Query(Which { r#type: kind, id }) = which.map_err(|it| bad_request(it.body_text()))?;
    let known = handle.app().entities().check_type(&kind);
    let Reply::Shown(shown) = ask(&handle, Command::Show(Address { kind, id })).await? else {
        return Err(Failure::BadCommand.into());
    };
    if shown.state.is_none() && shown.pending.is_empty() {
        known.map_err(|it| error(&it))?;
    }
    let (version, changed_at_ms) = shown.state.as_ref().map(|it| (it.0, it.1.0)).unzip();
    let state = shown.state.map(|it| serde_json::from_str(&it.2).unwrap_or(Value::String(it.2)));
    Ok(Json(EntityReport { state, version, changed_at_ms, pending: shown.pending }))
}

async fn parked(
    State(handle): State<Handle<EntityApp>>,
    Extension(by): Extension<Requester>,
) -> Result<Json<ParkedReport>, HttpError> {
    by.require(Rights::OPERATE, EVERY_NAMESPACE)?;
    let (all, partitions_missing) = stuck(&handle).await?;
    let items =
        all.into_iter().map(|it| ParkedItem { id: id_of(&it), pending: it.pending }).collect();
    Ok(Json(ParkedReport { items, partitions_missing }))
}

async fn mend(
    State(handle): State<Handle<EntityApp>>,
    body: axum::body::Bytes,
) -> Result<Json<Mended>, HttpError> {
    let MendOrder { action: how, ids } =
        serde_json::from_slice(&body).map_err(|it| bad_request(it.to_string()))?;
    let all = stuck(&handle)
        .await?
        .0
        .into_iter()
        .map(|it| (id_of(&it), it))
        .filter(|it| ids.contains(&it.0));
    let mend = |(id, Stuck { key, stamp, .. })| {
        let handle = handle.clone();
        async move {
            Ok::<_, HttpError>(
                matches!(
                    ask(&handle, Command::Mend { key, stamp, how }).await?,
                    Reply::Mended(true)
                )
                .then_some(id),
            )
        }
    };
    let ids: Vec<_> = stream::iter(Vec::from_iter(all))
        .map(mend)
        .buffer_unordered(MENDS_AT_ONCE)
        .try_collect()
        .await?;
    Ok(Json(Mended { ids: ids.into_iter().flatten().collect() }))
}

async fn ask(handle: &Handle<EntityApp>, command: Command) -> Result<Reply, HttpError> {
    handle.ask(command).await?.map_err(|it| error(&it))
}

/// What the partitions list, and how many have not answered. It is an error if none has, or amid a restore.
async fn stuck(handle: &Handle<EntityApp>) -> Result<(Vec<Stuck>, usize), HttpError> {
    let replies = handle.ask_each(Command::Stuck { at: 0 }).await;
    let (count, mut all, mut errors) = (replies.len(), Vec::new(), Vec::new());
    for reply in replies {
        match reply.unwrap_or_else(|it| Err(it.without_effect().into())) {
            Ok(Reply::Stuck(more)) => all.extend(more),
            Ok(_) => errors.push(EntityError::from(Failure::BadCommand)),
            Err(why @ EntityError::Restoring) => return Err(error(&why)),
            Err(why) => errors.push(why),
        }
    }
    if errors.len() == count { Err(error(&errors[0])) } else { Ok((all, errors.len())) }
}

/// An id that stays the same from one attempt to the next.
fn id_of(Stuck { stamp, pending: Pending { what, of, to, name, .. }, .. }: &Stuck) -> String {
    format!("{:016x}", xxh3_64(&peer_ring_core::app::encode(&(stamp, what, of, to, name))))
}
