//! The routes of the key-value store and their handlers.

use std::num::NonZeroU8;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::{Extension, Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use bytes::Bytes;
use peer_ring::Handle;
use peer_ring::admin::is_cross_origin;
use peer_ring::security::Rights;
use peer_ring_core::failure::{Failure, SizeOf};
use peer_ring_core::record::Version;
use peer_ring_fronts::class::{Class, Outcome};
use peer_ring_fronts::metrics::{CountedCommand, Metrics};
use peer_ring_fronts::{HttpError, Limits, Requester, read_body};
use serde_json::json;

use super::change::{self, Guards};
use super::levels::{self, BEHIND, Verb};
use super::problem::Problem;
use super::query::{KEYS, Query};
use super::target::{KEY, KEY_IN, Target, in_url, names_key, without_suffix};
use super::{backup, check, conditions, queues};
use crate::app::{Expiry, Kv};
use crate::change::{Change, Edit, Shown, Tag, Unmet};
use crate::client::{KvClient, Written};
use crate::collection::MARK;
use crate::cursor::Cursor;
use crate::rejection::Rejection;

/// The state that the handlers share.
pub(super) struct Api {
    pub handle: Handle<Kv>,
    pub client: KvClient,
    pub limits: Limits,
    pub body_timeout: Duration,
    pub metrics: Arc<Metrics>,
}

/// Who sends a request, as the guard has found.
pub(super) type By = Extension<Requester>;

/// The routes in the metrics, in the order of [`counted`].
#[derive(Clone, Copy)]
pub(super) enum Route {
    Get,
    Put,
    Delete,
    List,
    Change,
    Publish,
    Receive,
    Settle,
    /// Any other about a queue.
    Queue,
}

/// The routes' names in the metrics.
pub(super) fn counted() -> Vec<CountedCommand> {
    vec![
        ("get", Class::Read),
        ("put", Class::Write),
        ("delete", Class::Write),
        ("list", Class::Sweep),
        ("change", Class::Write),
        ("publish", Class::Write),
        ("receive", Class::Write),
        ("settle", Class::Write),
        ("queue", Class::Sweep),
    ]
}

/// The routes.
pub(super) fn router(api: Api) -> Router {
    let of_a_key = get(read).put(write).delete(delete);
    Router::new()
        .route("/v1/kv/{namespace}", get(list_or_read).put(write_named).delete(delete_named))
        .route("/v1/kv/{namespace}/", of_a_key.clone())
        .route("/v1/kv/{namespace}/{*key}", of_a_key.post(post))
        .merge(backup::router())
        .merge(check::router())
        .merge(queues::router())
        .with_state(Arc::new(api))
}

/// Handles a path that ends with the namespace: lists the keys, unless the query names a key to
/// read.
async fn list_or_read(api: State<Arc<Api>>, by: By, uri: Uri, headers: HeaderMap) -> Response {
    if names_key(&uri) { read(api, by, uri, headers).await } else { list(api, by, uri).await }
}

async fn write_named(api: State<Arc<Api>>, by: By, request: Request) -> Response {
    if names_key(request.uri()) { write(api, by, request).await } else { only_to_be_read() }
}

async fn delete_named(api: State<Arc<Api>>, by: By, uri: Uri, headers: HeaderMap) -> Response {
    if names_key(&uri) { delete(api, by, uri, headers).await } else { only_to_be_read() }
}

/// The response to a write that targets a whole namespace.
fn only_to_be_read() -> Response {
    ([(header::ALLOW, "GET,HEAD")], HttpError::UNKNOWN_METHOD).into_response()
}

async fn read(State(api): State<Arc<Api>>, by: By, uri: Uri, asked: HeaderMap) -> Response {
    api.answer(Route::Get, 0, async {
        let (target, query) =
            api.asked((&by, Rights::READ), &uri, &asked, &["n", "r", BEHIND, KEY, KEY_IN])?;
        let client = api.client_of(&target, query, "r")?;
        if levels::applies(&client, query, &asked)? {
            if asked.contains_key(header::IF_MATCH) || asked.contains_key(header::IF_NONE_MATCH) {
                return Err(Problem::Rejected(Rejection::NoChanges));
            }
            return levels::serve(&client, (target.key, query), &asked, Verb::Get).await;
        }
        let found = client.get(target.key).await.map_err(|failure| match failure {
            Failure::UnreadableRecord => Problem::Unmet(Unmet::WrongType),
            failure => failure.into(),
        });
        let found = found?.ok_or(Problem::NoSuchKey)?;
        let etag = etag(found.tag());
        let instead = conditions::check_read(etag.to_str().expect("digits and dashes"), &asked)?;
        let mut response = instead.unwrap_or_else(|| raw(found.value));
        let headers = response.headers_mut();
        headers.insert(header::ETAG, etag);
        describe(headers, found.version, found.expires);
        Ok(response)
    })
    .await
}

async fn write(State(api): State<Arc<Api>>, by: By, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let declared = declared_bytes(&parts.headers);
    api.answer(Route::Put, declared.unwrap_or(0), async {
        let known = ["n", "w", "ttl", BEHIND, KEY, KEY_IN];
        let (target, query) =
            api.asked((&by, Rights::WRITE), &parts.uri, &parts.headers, &known)?;
        let client = api.client_of(&target, query, "w")?;
        check_origin(&parts.headers)?;
        let guards = Guards::read(&parts.method, &parts.headers)?;
        let value = api.body(declared, body, api.limits.value_bytes_max.into()).await?;
        if value.starts_with(&MARK) {
            return Err(Problem::Unmet(Unmet::Reserved));
        }
        if levels::applies(&client, query, &parts.headers)? {
            let verb = unguarded(&guards, Verb::Put(value))?;
            return levels::serve(&client, (target.key, query), &parts.headers, verb).await;
        }
        if !guards.are_none() {
            let put = Change::new(Edit::Put { value, expires: client.expiry(query.ttl) });
            return api
                .change(&client, target.key, guards.around(put.showing(Shown::Nothing)))
                .await;
        }
        let written = client.put(target.key, value.clone(), query.ttl).await?;
        let mut response = acknowledge(written);
        response.headers_mut().insert(header::ETAG, etag(Tag::of(written.version, &value)));
        Ok(response)
    })
    .await
}

async fn post(State(api): State<Arc<Api>>, by: By, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let Some(uri) = without_suffix(&parts.uri, change::SUFFIX) else {
        return ([(header::ALLOW, "GET,HEAD,PUT,DELETE")], HttpError::UNKNOWN_METHOD)
            .into_response();
    };
    let declared = declared_bytes(&parts.headers).or(body.is_end_stream().then_some(0));
    api.answer(Route::Change, declared.unwrap_or(0), async {
        let known = [change::FUNCTION, change::BY, "ttl", "n", "w", KEY, KEY_IN];
        let (target, query) =
            api.asked((&by, Rights::READ | Rights::WRITE), &uri, &parts.headers, &known)?;
        let client = api.client_of(&target, query, "w")?;
        check_origin(&parts.headers)?;
        let guards = Guards::read(&parts.method, &parts.headers)?;
        let value = api.body(declared, body, api.limits.value_bytes_max.into()).await?;
        let named = change::named(&uri, value, client.expiry(query.ttl))?;
        if levels::applies(&client, query, &parts.headers)? {
            let verb = unguarded(&guards, Verb::Change(named.into()))?;
            return levels::serve(&client, (target.key, query), &parts.headers, verb).await;
        }
        api.change(&client, target.key, guards.around(named)).await
    })
    .await
}

async fn delete(State(api): State<Arc<Api>>, by: By, uri: Uri, headers: HeaderMap) -> Response {
    api.answer(Route::Delete, 0, async {
        let (target, query) =
            api.asked((&by, Rights::WRITE), &uri, &headers, &["n", "w", BEHIND, KEY, KEY_IN])?;
        let client = api.client_of(&target, query, "w")?;
        check_origin(&headers)?;
        let guards = Guards::read(&Method::DELETE, &headers)?;
        if levels::applies(&client, query, &headers)? {
            let verb = unguarded(&guards, Verb::Delete)?;
            return levels::serve(&client, (target.key, query), &headers, verb).await;
        }
        if !guards.are_none() {
            let delete = Change::new(Edit::Delete).showing(Shown::Nothing);
            return api.change(&client, target.key, guards.around(delete)).await;
        }
        Ok(deleted(client.delete(target.key).await?))
    })
    .await
}

async fn list(State(api): State<Arc<Api>>, by: By, uri: Uri) -> Response {
    api.answer(Route::List, 0, async {
        let (target, query) =
            api.asked((&by, Rights::READ), &uri, &HeaderMap::new(), &["after", "limit"])?;
        by.require(Rights::READ, &target.namespace)?;
        let client = api.client_in(&target.namespace)?;
        let from = query.after.unwrap_or(Cursor::START);
        let listed = client.keys(from, query.limit.unwrap_or(KEYS)).await?;
        let keys: Vec<_> = listed.keys.iter().map(|key| in_url(key)).collect();
        let after = listed.next.map(|cursor| cursor.number().to_string());
        Ok(Json(json!({ "keys": keys, "after": after })).into_response())
    })
    .await
}

impl Api {
    /// Runs a request, and counts it.
    pub(super) async fn answer(
        &self,
        route: Route,
        bytes_in: u64,
        run: impl Future<Output = Result<Response, Problem>>,
    ) -> Response {
        let start = Instant::now();
        let result = run.await;
        let outcome = match &result {
            Ok(_) | Err(Problem::NoSuchKey) => Outcome::Done,
            Err(problem) if problem.is_refusal() => Outcome::Refused,
            Err(_) => Outcome::Failed,
        };
        let response = result.unwrap_or_else(Problem::into_response);
        let bytes_out = response.body().size_hint().lower();
        self.metrics.command(route as usize, outcome, start.elapsed());
        self.metrics.bytes(in_memory(bytes_in), in_memory(bytes_out));
        response
    }

    async fn change(
        &self,
        client: &KvClient,
        key: Bytes,
        change: Change,
    ) -> Result<Response, Problem> {
        change::respond(
            change.shows,
            client.change(key, Change { sizes: self.limits.sizes(), ..change }).await?,
        )
    }

    /// Parses a request, and checks that its sender has `rights` on its key.
    fn asked(
        &self,
        (by, rights): (&Requester, Rights),
        uri: &Uri,
        headers: &HeaderMap,
        known: &[&str],
    ) -> Result<(Target, Query), Problem> {
        let target = Target::read(uri, headers)?;
        by.require_on(rights, &target.namespace, &target.key)?;
        self.limits.check_key(&target.key)?;
        Ok((target, Query::read(uri.query(), known)?))
    }

    /// The client of the namespace `name`. A node that is not ready, or is cut off, may not know yet that it exists.
    pub fn client_in(&self, name: &str) -> Result<KvClient, Problem> {
        let find = || self.client.clone().namespace(name);
        match find() {
            Ok(client) => Ok(client),
            Err(_) if self.handle.can_serve().is_err() => Err(Failure::NotReady.into()),
            // It may have become ready just now.
            Err(_) => Ok(find()?),
        }
    }

    fn client_of(&self, target: &Target, query: Query, quorum: &str) -> Result<KvClient, Problem> {
        let client = self.client_in(&target.namespace)?;
        let replicas = client.replicas_max().unwrap_or(NonZeroU8::MAX);
        let query = query.check(quorum, client.settings(), replicas)?;
        Ok(client.replicas(query.n).quorum(query.q))
    }

    /// Reads a request body of `declared` bytes.
    pub(super) async fn body(
        &self,
        declared: Option<u64>,
        body: Body,
        bytes_max: u64,
    ) -> Result<Bytes, Problem> {
        let too_large = |bytes| Failure::TooLarge { what: SizeOf::Value, bytes, bytes_max };
        if let Some(declared) = declared.filter(|it| *it > bytes_max) {
            return Err(too_large(declared).into());
        }
        match read_body(body, in_memory(bytes_max), self.body_timeout).await {
            Ok(value) => Ok(value),
            // The body is cut off one byte past the limit.
            Err(it) if it.status == StatusCode::PAYLOAD_TOO_LARGE => {
                Err(too_large(bytes_max + 1).into())
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Rejects a cross-origin write from a browser.
pub(super) fn check_origin(headers: &HeaderMap) -> Result<(), Problem> {
    if is_cross_origin(headers) { Err(HttpError::CROSS_ORIGIN.into()) } else { Ok(()) }
}

/// Converts a byte count that is known to fit in memory.
fn in_memory(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

/// The declared length of the request body, if any.
pub(super) fn declared_bytes(headers: &HeaderMap) -> Option<u64> {
    let length = headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok());
    length.and_then(|length| length.parse().ok())
}

/// The response with a value. A browser must not run it as a page of this origin.
pub(super) fn raw(value: Bytes) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, value).into_response()
}

pub(super) fn etag(tag: Tag) -> HeaderValue {
    HeaderValue::try_from(format!("\"{tag}\"")).expect("digits and dashes")
}

/// A version as clients see it.
fn version_text(version: Version) -> String {
    format!("{:016x}-{}", version.stamp.0, version.node)
}

/// Conditions and request ids would make a request a change.
fn unguarded(guards: &Guards, verb: Verb) -> Result<Verb, Problem> {
    if guards.are_none() { Ok(verb) } else { Err(Problem::Rejected(Rejection::NoChanges)) }
}

/// The response to a delete.
pub(super) fn deleted(written: Written) -> Response {
    let mut response = acknowledge(written);
    let existed = if written.existed { "true" } else { "false" };
    response.headers_mut().insert("peer-ring-existed", HeaderValue::from_static(existed));
    response
}

/// The response to a write.
pub(super) fn acknowledge(written: Written) -> Response {
    let mut response = StatusCode::NO_CONTENT.into_response();
    describe(response.headers_mut(), written.version, written.expires);
    if written.hints > 0 {
        response.headers_mut().insert("peer-ring-hints", u16::from(written.hints).into());
    }
    response
}

/// Sets the version and expiry headers.
pub(super) fn describe(headers: &mut HeaderMap, version: Version, expires: Option<Expiry>) {
    let version = HeaderValue::try_from(version_text(version)).expect("digits and a dash");
    headers.insert("peer-ring-version", version);
    if let Some(Expiry(millis)) = expires {
        headers.insert("peer-ring-expires", HeaderValue::from(millis));
    }
}
