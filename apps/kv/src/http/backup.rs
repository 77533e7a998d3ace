//! The routes that `peer-ring backup` and `peer-ring restore` use.
//!
//! | route | response |
//! |---|---|
//! | `GET /v1/backup` | [`StoreSettings`] |
//! | `GET /v1/backup/{partition}` | the names of the namespaces to read there |
//! | `GET /v1/backup/{partition}/{namespace}/{slot}` | a [page](crate::backup::Page) |
//! | the same with `?name_damaged` | a page that [names](crate::backup::Entry::damage) damaged collections, where the other fails |
//! | `POST /v1/backup/snapshots/{id}/{partition}/store/{n}`, with a [`SnapshotQuery`] | a [page](crate::backup::SnapshotPage) of the agreed namespaces in the register `n` |
//! | `POST /v1/restore/{namespace}/all`, or `/missing`, with a batch | [`Restored`] |

use std::sync::Arc;

use axum::body::Body;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, Uri};
use axum::routing::{get, post};
use axum::{Json, Router};
use bytes::Bytes;
use peer_ring::backup::Backups;
use peer_ring::security::Rights;
use peer_ring::{Failure, Key};
use peer_ring_core::id::{NamespaceId, PartitionId};
use peer_ring_fronts::HttpError;
use serde::Deserialize;

use super::problem::Problem;
use super::routes::{Api, By, check_origin, declared_bytes};
use crate::app::split_record_key;
use crate::backup::snapshot::Part;
use crate::backup::{
    BATCH_BYTES_MAX, BackupError, Restored, SnapshotQuery, StoreSettings, decode, export, import,
};
use crate::client::UnknownNamespace;
use crate::namespace::Namespace;

/// The variable parts of a path, if they are valid.
pub(super) type PathParams<T> = Result<Path<T>, PathRejection>;

/// Which keys of a batch are written.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum RestoreMode {
    All,
    Missing,
}

/// The routes.
pub(super) fn router() -> Router<Arc<Api>> {
    Router::new()
        .route("/v1/backup", get(settings))
        .route("/v1/backup/{partition}", get(namespaces))
        .route("/v1/backup/{partition}/{namespace}/{slot}", get(page))
        .route("/v1/backup/snapshots/{id}/{partition}/store/{n}", post(snapshot_page))
        .route("/v1/restore/{namespace}/{keys}", post(restore))
}

async fn settings(State(api): State<Arc<Api>>, by: By) -> Result<Json<StoreSettings>, Problem> {
    // A node that is starting or cut off may not know all namespaces.
    api.handle.can_serve().or(Err(Failure::NotReady))?;
    let store = api.handle.current_app();
    let names = || store.namespaces().names().map(str::to_owned);
    Ok(Json(StoreSettings {
        namespaces: names().collect(),
        read_only: names().filter(|name| !by.has(Rights::WRITE, name)).collect(),
        key_bytes_max: api.limits.key_bytes_max,
        value_bytes_max: api.limits.value_bytes_max,
    }))
}

async fn namespaces(
    State(api): State<Arc<Api>>,
    path: PathParams<usize>,
) -> Result<Json<Vec<String>>, Problem> {
    let Path(partition) = path.or(Err(HttpError::UNKNOWN_ROUTE))?;
    Ok(Json(export::namespaces(&api.handle, start_of(&api, partition)?).await?))
}

async fn page(
    State(api): State<Arc<Api>>,
    by: By,
    path: PathParams<(usize, String, u64)>,
    uri: Uri,
) -> Result<Vec<u8>, Problem> {
    let Path((partition, name, slot)) = path.or(Err(HttpError::UNKNOWN_ROUTE))?;
    by.require(Rights::READ, &name)?;
    if slot == 0 {
        by.audit(format_args!("an export of {name}, partition {partition}"));
    }
    let namespace = Namespace::new(&name).or(Err(UnknownNamespace { name }))?;
    // A command of an earlier release would save such a name as a value.
    let names_damaged = uri.query() == Some("name_damaged");
    let page =
        export::page(&api.handle, &namespace, (start_of(&api, partition)?, slot), names_damaged)
            .await;
    Ok(page.map_err(|error| problem(error, Problem::Failed))?.encode())
}

async fn snapshot_page(
    State(api): State<Arc<Api>>,
    by: By,
    path: PathParams<(u64, u16, u8)>,
    headers: HeaderMap,
    body: Body,
) -> Result<Bytes, Problem> {
    let Path((id, partition, n)) = path.or(Err(HttpError::UNKNOWN_ROUTE))?;
    check_origin(&headers)?;
    let query = api.body(declared_bytes(&headers), body, BATCH_BYTES_MAX as u64).await?;
    let query: SnapshotQuery = peer_ring_core::app::decode(&query).or(Err(Problem::BadBatch))?;
    let (store, view) = (api.handle.current_app(), api.handle.view());
    let ring = view.ring.as_ref().ok_or(Failure::NotReady)?;
    let is_wanted = |name: &str| {
        let count = |it| ring.register(store.namespaces().settings(&it).n.get());
        ring.is_agreed(NamespaceId::of(name)) && store.namespaces().find(name).map(count) == Some(n)
    };
    let part =
        Part { backups: Backups::new(&api.handle), id, register: (PartitionId(partition), n) };
    let read = part.page(query, is_wanted).await.map_err(HttpError::from)?;
    let page = &read.page;
    // The page may end before a key of the next namespace.
    let next = page.next.as_deref().and_then(split_record_key).filter(|(_, key)| !key.is_empty());
    let names = page.blocks.iter().map(|it| it.namespace.as_str()).chain(next.map(|it| it.0));
    names.into_iter().try_for_each(|name| by.require(Rights::READ, name))?;
    Ok(tokio::task::spawn_blocking(|| read.encode()).await.or(Err(Failure::Panicked))?)
}

async fn restore(
    State(api): State<Arc<Api>>,
    by: By,
    path: PathParams<(String, RestoreMode)>,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<Restored>, Problem> {
    let Api { handle, limits, .. } = &*api;
    let Path((name, keys)) = path.or(Err(HttpError::UNKNOWN_ROUTE))?;
    by.require(Rights::WRITE, &name)?;
    api.client_in(&name)?;
    check_origin(&headers)?;
    by.audit(format_args!("a restore into {name}"));
    let namespace = Namespace::new(&name).or(Err(UnknownNamespace { name }))?;
    let entry_bytes_max = u64::from(limits.key_bytes_max) + u64::from(limits.value_bytes_max);
    let bytes_max = BATCH_BYTES_MAX as u64 + entry_bytes_max;
    let batch = api.body(declared_bytes(&headers), body, bytes_max).await?;
    let entries = decode(batch).ok_or(Problem::BadBatch)?;
    for entry in &entries {
        limits.check_key(&entry.key)?;
        if !entry.is_chunk() {
            limits.check_value(&entry.value)?;
        }
    }
    let restored =
        import::batch(handle, &namespace, entries, matches!(keys, RestoreMode::Missing)).await;
    restored.map(Json).map_err(|error| problem(error, Problem::BatchFailed))
}

fn problem(error: BackupError, failed: fn(Failure) -> Problem) -> Problem {
    match error {
        BackupError::Failed(failure) => failed(failure),
        BackupError::OfCollection(why) => Problem::OfCollection(why),
    }
}

/// The first position of a partition.
pub(super) fn start_of(api: &Api, partition: usize) -> Result<Key, Problem> {
    let partitions = api.handle.view().ring.as_ref().ok_or(Failure::NotReady)?.partitions();
    Ok(partitions.start(partitions.iter().nth(partition).ok_or(HttpError::UNKNOWN_ROUTE)?))
}
