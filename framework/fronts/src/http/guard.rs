//! Lets a request in, or refuses it: who sends it, and whether it is an admin operation that they may run.
//!
//! Probes are open to all. Any other request needs a user. An **admin operation** is any request that may
//! change something and is neither the app's nor a module's, so a route that is added later is guarded too.
//! The app's own routes check rights themselves, with [`Requester::require`].

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::extract::{Extension, Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Method, StatusCode, Uri, Version, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use base64::prelude::{BASE64_STANDARD, Engine};
use peer_ring::admin::api::{NODE_HEADER, OperatePort};
use peer_ring::admin::is_cross_origin;
use peer_ring::security::{EVERY_NAMESPACE, Login, Rights, Users, Watched, audit};
use peer_ring_core::buffers::Budget;

use super::app::AppPaths;
use super::error::HttpError;
use super::{charged, traces};
use crate::http::read_body;
use crate::namespace::configured_name;
use crate::node::Node;

const PROBES: [&str; 4] = ["/healthz", "/readyz", "/can-serve", "/safe-to-stop"];
const GRPC_PROBE: &str = "/grpc.health.v1.Health/Check";
/// The largest body that axum gives to a route.
const OPERATION_BYTES_MAX: usize = 2 * 1024 * 1024;

/// What a port needs to know to let requests in.
pub(super) struct Guard {
    pub users: Watched<Users>,
    /// The port that takes admin operations, unless it is this one.
    pub operate_at: Option<SocketAddr>,
    pub node_id: String,
    pub node: Arc<dyn Node>,
    pub paths: AppPaths,
    pub body_timeout: Duration,
    pub buffers: Arc<Budget>,
    pub modules: Vec<GuardedModule>,
}

pub(super) struct GuardedModule {
    /// How its paths begin.
    pub path: String,
    pub name: &'static str,
    /// See [`Module::has_prefixes`](crate::Module::has_prefixes).
    pub has_prefixes: bool,
}

/// Where a request comes from.
#[derive(Clone, Copy)]
pub(super) struct ClientAddress(pub SocketAddr);

/// Who sends a request.
#[derive(Clone)]
pub struct Requester {
    users: Watched<Users>,
    from: SocketAddr,
    login: Login,
    method: Method,
    uri: Uri,
}

/// The middleware in front of all routes.
pub(super) async fn admit(
    State(guard): State<Arc<Guard>>,
    Extension(ClientAddress(from)): Extension<ClientAddress>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    charged::run(&guard.buffers, request, |request| run(&guard, from, request, next)).await
}

async fn run(
    guard: &Guard,
    from: SocketAddr,
    mut request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    // A gRPC service runs whatever the method.
    let is_safe = request.method().is_safe() && request.version() != Version::HTTP_2;
    if is_safe && PROBES.contains(&request.uri().path()) || request.uri().path() == GRPC_PROBE {
        return Ok(next.run(request).await);
    }
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let login = guard.identify(from, (&method, &uri), request.headers()).await?;
    let users = guard.users.clone();
    let requester = Requester { users, from, login, method, uri };
    let path = request.uri().path();
    if let Some(module) = guard.modules.iter().find(|it| path.starts_with(&it.path)) {
        if !is_safe && is_cross_origin(request.headers()) {
            return Err(HttpError::CROSS_ORIGIN);
        }
        let rights = if is_safe { Rights::READ } else { Rights::WRITE };
        if !(module.has_prefixes
            && requester.login.user.prefixes(rights, module.name).next().is_some())
        {
            requester.require(rights, module.name)?;
        }
    } else if !is_safe && !guard.paths.has(request.uri()) {
        request = guard.admit_operation(&requester, request).await?;
    }
    if request.uri().path() == "/metrics" {
        request.extensions_mut().insert(requester.login.clone());
    }
    request.extensions_mut().insert(requester);
    Ok(traces::run(&*guard.node, &guard.paths, request, next).await)
}

impl Guard {
    async fn identify(
        &self,
        from: SocketAddr,
        (method, uri): (&Method, &Uri),
        headers: &HeaderMap,
    ) -> Result<Login, HttpError> {
        let users = self.users.current();
        // Without users, the header is meant for a proxy in front of the node.
        let given = headers.get(header::AUTHORIZATION).filter(|_| users.has_file());
        let login = match given.map(|it| Credentials::read(it.as_bytes())) {
            None => users.anonymous().ok_or((None, "not logged in")),
            Some(None) => Err((None, "the header is neither Basic nor Bearer")),
            Some(Some(Credentials::Bearer(token))) => {
                users.authenticate(from, None, token).await.ok_or((None, "wrong token"))
            }
            Some(Some(Credentials::Basic(name, password))) => {
                let known = || users.find(&name).map(|user| user.name());
                let login = users.authenticate(from, Some(&name), &password).await;
                login.ok_or_else(|| (known(), "wrong user or password"))
            }
        };
        login.map_err(|(user, why)| {
            audit::refused(from, user, &route(method, uri), why);
            HttpError::NOT_LOGGED_IN
        })
    }

    /// Checks an admin operation, and logs it with its body.
    async fn admit_operation(
        &self,
        by: &Requester,
        request: Request,
    ) -> Result<Request, HttpError> {
        let (head, body) = request.into_parts();
        self.check_operation(&by.login, &head.headers).map_err(|error| by.refused(error))?;
        self.check_port(&head.headers)?;
        if body.size_hint().lower() > OPERATION_BYTES_MAX as u64 {
            // No route carries it out, and each has its own error. For the real body it would wait without a limit.
            return Ok(Request::from_parts(head, vec![0; OPERATION_BYTES_MAX + 1].into()));
        }
        let body = read_body(body, OPERATION_BYTES_MAX, self.body_timeout).await?;
        let line = format!("{} {}", route(&by.method, &by.uri), String::from_utf8_lossy(&body));
        audit::ordered(by.from, by.login.user.name(), line.trim_end());
        Ok(Request::from_parts(head, Body::from(body)))
    }

    fn check_operation(&self, login: &Login, headers: &HeaderMap) -> Result<(), HttpError> {
        let is_unproven = self.users.current().has_file() && !login.has_password;
        if is_cross_origin(headers) || (is_unproven && may_be_rebound(headers)) {
            return Err(HttpError::CROSS_ORIGIN);
        }
        check(login, Rights::OPERATE, EVERY_NAMESPACE)
    }

    /// Checks that an admin operation has come to the right place. An error is no refusal: it is sent
    /// again.
    fn check_port(&self, headers: &HeaderMap) -> Result<(), HttpError> {
        if let Some(address) = self.operate_at {
            return Err(HttpError::operate_at(OperatePort { address, node: self.node_id.clone() }));
        }
        match headers.get(NODE_HEADER) {
            Some(meant) if *meant != self.node_id => Err(HttpError::ANOTHER_NODE),
            Some(_) | None => Ok(()),
        }
    }
}

impl Requester {
    /// Checks that the user has `rights` in `namespace`, and returns the response if not.
    #[must_use]
    pub fn refusal(&self, rights: Rights, namespace: &str) -> Option<Response> {
        self.require(rights, namespace).err().map(IntoResponse::into_response)
    }

    /// Whether the login still holds, and has `rights` in `namespace`, as the users' file is now.
    #[must_use]
    pub fn still_has(&self, rights: Rights, namespace: &str) -> bool {
        let renewed = self.users.current().renew(&self.login);
        renewed.is_some_and(|login| check(&login, rights, namespace).is_ok())
    }

    /// Checks that the user has `rights` in `namespace`, whether or not that exists.
    ///
    /// # Errors
    /// The response for a user who lacks them. The refusal is in the audit log.
    pub fn require(&self, rights: Rights, namespace: &str) -> Result<(), HttpError> {
        check(&self.login, rights, namespace).map_err(|it| self.refused(it))
    }

    /// As [`Requester::require`] for the key, queue or topic `name`, so that a grant on a prefix of it will do.
    ///
    /// # Errors
    /// The response for a user who lacks them. The refusal is in the audit log.
    pub fn require_on(
        &self,
        rights: Rights,
        namespace: &str,
        name: &[u8],
    ) -> Result<(), HttpError> {
        if has_on(&self.login, rights, namespace, name) {
            Ok(())
        } else {
            self.require(rights, namespace)
        }
    }

    /// As [`Requester::still_has`] for `name`.
    #[must_use]
    pub fn still_has_on(&self, rights: Rights, namespace: &str, name: &[u8]) -> bool {
        let renewed = self.users.current().renew(&self.login);
        renewed.is_some_and(|login| has_on(&login, rights, namespace, name))
    }

    /// Writes to the audit log that the user is about to do `what`.
    pub fn audit(&self, what: impl fmt::Display) {
        audit::accessed(self.from, self.login.user.name(), &what.to_string());
    }

    /// Whether the user has `rights` in `namespace`.
    #[must_use]
    pub fn has(&self, rights: Rights, namespace: &str) -> bool {
        check(&self.login, rights, namespace).is_ok()
    }

    fn refused(&self, error: HttpError) -> HttpError {
        let request = route(&self.method, &self.uri);
        audit::refused(self.from, Some(self.login.user.name()), &request, &error.message);
        error
    }
}

/// A request as the log shows it. The rest of the path may be a key.
fn route(method: &Method, uri: &Uri) -> String {
    format!("{method} {}", uri.path().split('/').take(4).collect::<Vec<_>>().join("/"))
}

fn has_on(login: &Login, rights: Rights, namespace: &str, name: &[u8]) -> bool {
    login.user.rights_on(configured_name(namespace), name).contains(rights)
}

fn check(login: &Login, rights: Rights, namespace: &str) -> Result<(), HttpError> {
    let namespace = configured_name(namespace);
    if login.user.rights_in(namespace).contains(rights) {
        return Ok(());
    }
    let namespace: String = namespace.escape_default().take(64).collect();
    let message = format!("the user {} lacks the right {rights}:{namespace}", login.user.name());
    // A client that has not logged in is asked to.
    let status = if login.has_password { StatusCode::FORBIDDEN } else { StatusCode::UNAUTHORIZED };
    Err(HttpError::new(status, "no_right", message))
}

/// Whether a browser sends the request for a page that names the node by a DNS name. The page's
/// owner may have pointed that name at the node. The browser then takes both for the same origin.
fn may_be_rebound(headers: &HeaderMap) -> bool {
    let is_fixed = |authority: Authority| {
        let host = authority.host().trim_matches(['[', ']']);
        host == "localhost" || host.parse::<IpAddr>().is_ok()
    };
    let host = || Authority::try_from(headers.get(header::HOST)?.as_bytes()).ok();
    headers.contains_key(header::ORIGIN) && !host().is_some_and(is_fixed)
}

/// The value of the header `Authorization`.
enum Credentials<'a> {
    /// A name and a password.
    Basic(Vec<u8>, Vec<u8>),
    /// A password alone.
    Bearer(&'a [u8]),
}

impl<'a> Credentials<'a> {
    fn read(header: &'a [u8]) -> Option<Self> {
        let (scheme, rest) = split_at_first(b' ', header)?;
        if scheme.eq_ignore_ascii_case(b"bearer") {
            return Some(Self::Bearer(rest.trim_ascii()));
        }
        let pair = BASE64_STANDARD.decode(rest.trim_ascii()).ok()?;
        let (name, password) = split_at_first(b':', &pair)?;
        scheme.eq_ignore_ascii_case(b"basic").then(|| Self::Basic(name.into(), password.into()))
    }
}

fn split_at_first(separator: u8, bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let at = bytes.iter().position(|byte| *byte == separator)?;
    Some((&bytes[..at], &bytes[at + 1..]))
}
