//! Lets a request in, or refuses it: who sends it, and whether it is an order that they may give.
//!
//! Probes are open to all. Any other request needs a user. An **order** is any request that may
//! change something and is not about keys or for a module, so a route that is added later is guarded too.
//! The routes for keys check the rights in their namespace themselves, with [`Requester::require`].

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::{Extension, Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Method, Uri, Version, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use base64::prelude::{BASE64_STANDARD, Engine};
use peer_ring::Handle;
use peer_ring::admin::api::{NODE_HEADER, OperatePort};
use peer_ring::admin::is_cross_origin;
use peer_ring::security::{EVERY_NAMESPACE, Login, Rights, Users, Watched, audit};
use tokio::time::timeout;

use super::problem::Problem;
use super::target::is_about_keys;
use super::traces;
use crate::app::Kv;
use crate::fronts::{FrontConfig, FrontSecurity};
use crate::namespace::configured_name;

const PROBES: [&str; 4] = ["/healthz", "/readyz", "/can-serve", "/safe-to-stop"];
/// The largest body that axum gives to a route.
const ORDER_BYTES_MAX: usize = 2 * 1024 * 1024;

/// What a port needs to know to let requests in.
pub(super) struct Guard {
    pub users: Watched<Users>,
    /// The port that takes orders, unless it is this one.
    pub orders_at: Option<SocketAddr>,
    /// This node's id.
    pub node: String,
    pub handle: Handle<Kv>,
    pub body_timeout: Duration,
    /// The beginnings of the paths of modules, each with the name of its module.
    pub modules: Vec<(String, &'static str)>,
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
    mut request: Request,
    next: Next,
) -> Result<Response, Problem> {
    // A gRPC service runs whatever the method.
    let is_safe = request.method().is_safe() && request.version() != Version::HTTP_2;
    if is_safe && PROBES.contains(&request.uri().path()) {
        return Ok(next.run(request).await);
    }
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let (users, login) = (guard.users.clone(), guard.identify(from, &request)?);
    let requester = Requester { users, from, login, method, uri };
    let path = request.uri().path();
    if let Some((_, module)) = guard.modules.iter().find(|(prefix, _)| path.starts_with(prefix)) {
        if !is_safe && is_cross_origin(request.headers()) {
            return Err(Problem::CrossOrigin);
        }
        requester.require(if is_safe { Rights::READ } else { Rights::WRITE }, module)?;
    } else if !is_safe && !is_about_keys(request.uri()) {
        request = guard.admit_order(&requester, request).await?;
    }
    request.extensions_mut().insert(requester);
    Ok(traces::run(&guard.handle, request, next).await)
}

impl Guard {
    /// The guard of a port that takes orders, and has no modules.
    pub fn new(handle: &Handle<Kv>, config: &FrontConfig, security: &FrontSecurity) -> Self {
        let (users, node) = (security.users.clone(), handle.id().to_string());
        let body_timeout = config.http_or_default().body_timeout();
        Self {
            users,
            orders_at: None,
            node,
            handle: handle.clone(),
            body_timeout,
            modules: Vec::new(),
        }
    }

    fn identify(&self, from: SocketAddr, request: &Request) -> Result<Login, Problem> {
        let users = self.users.current();
        // Without users, the header is meant for a proxy in front of the node.
        let given = request.headers().get(header::AUTHORIZATION).filter(|_| users.has_file());
        let login = match given.map(|it| Credentials::read(it.as_bytes())) {
            None => users.anonymous().ok_or((None, "not logged in")),
            Some(None) => Err((None, "the header is neither Basic nor Bearer")),
            Some(Some(Credentials::Bearer(token))) => {
                users.log_in_by_token(token).ok_or((None, "wrong token"))
            }
            Some(Some(Credentials::Basic(name, password))) => {
                let known = || users.find(&name).map(|user| user.name());
                users.log_in(&name, &password).ok_or_else(|| (known(), "wrong user or password"))
            }
        };
        login.map_err(|(user, why)| {
            audit::refused(from, user, &route(request.method(), request.uri()), why);
            Problem::NotLoggedIn
        })
    }

    /// Checks an order, and logs it with its body.
    async fn admit_order(&self, by: &Requester, request: Request) -> Result<Request, Problem> {
        let (head, body) = request.into_parts();
        self.check_order(&by.login, &head.headers).map_err(|problem| by.refused(problem))?;
        self.check_port(&head.headers)?;
        if body.size_hint().lower() > ORDER_BYTES_MAX as u64 {
            // No route carries it out, and each has its own error.
            return Ok(Request::from_parts(head, body));
        }
        let Ok(Ok(body)) = timeout(self.body_timeout, to_bytes(body, ORDER_BYTES_MAX)).await else {
            return Err(Problem::NoBody { timeout_ms: self.body_timeout.as_millis() });
        };
        let order = format!("{} {}", route(&by.method, &by.uri), String::from_utf8_lossy(&body));
        audit::ordered(by.from, by.login.user.name(), order.trim_end());
        Ok(Request::from_parts(head, Body::from(body)))
    }

    fn check_order(&self, login: &Login, headers: &HeaderMap) -> Result<(), Problem> {
        let is_unproven = self.users.current().has_file() && !login.has_password;
        if is_cross_origin(headers) || (is_unproven && may_be_rebound(headers)) {
            return Err(Problem::CrossOrigin);
        }
        check(login, Rights::OPERATE, EVERY_NAMESPACE)
    }

    /// Checks that an order has come to the right place. An error is no refusal: the order is sent
    /// again.
    fn check_port(&self, headers: &HeaderMap) -> Result<(), Problem> {
        if let Some(address) = self.orders_at {
            return Err(Problem::OrdersElsewhere(OperatePort { address, node: self.node.clone() }));
        }
        match headers.get(NODE_HEADER) {
            Some(meant) if *meant != self.node => Err(Problem::AnotherNode),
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
    pub(super) fn require(&self, rights: Rights, namespace: &str) -> Result<(), Problem> {
        check(&self.login, rights, namespace).map_err(|it| self.refused(it))
    }

    /// Whether the user has `rights` in `namespace`.
    pub(super) fn has(&self, rights: Rights, namespace: &str) -> bool {
        check(&self.login, rights, namespace).is_ok()
    }

    fn refused(&self, problem: Problem) -> Problem {
        let request = route(&self.method, &self.uri);
        audit::refused(self.from, Some(self.login.user.name()), &request, problem.message());
        problem
    }
}

/// A request as the log shows it. The rest of the path may be a key.
fn route(method: &Method, uri: &Uri) -> String {
    format!("{method} {}", uri.path().split('/').take(4).collect::<Vec<_>>().join("/"))
}

fn check(login: &Login, rights: Rights, namespace: &str) -> Result<(), Problem> {
    let namespace = configured_name(namespace);
    if login.user.rights_in(namespace).contains(rights) {
        return Ok(());
    }
    let namespace: String = namespace.escape_default().take(64).collect();
    let (user, grant) = (login.user.name().to_owned(), format!("{rights}:{namespace}"));
    Err(Problem::NoRight { user, grant, has_password: login.has_password })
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
