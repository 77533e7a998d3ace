//! A node's client-facing servers, or fronts: the Redis protocol and HTTP.
//!
//! They are those of [`peer_ring_fronts`], with the store's commands and routes built in.
//!
//! ```no_run
//! # async fn example(handle: peer_ring::Handle<peer_ring_kv::Kv>) -> Result<(), Box<dyn std::error::Error>> {
//! use peer_ring_kv::fronts::{FrontConfig, HttpConfig, RedisConfig, serve};
//!
//! let config = FrontConfig {
//!     redis: Some(RedisConfig::default()),
//!     http: Some(HttpConfig::default()),
//!     ..FrontConfig::default()
//! };
//! let serving = serve(handle, config).await?;
//! println!("redis at {:?}, http at {:?}", serving.redis(), serving.http());
//! serving.stop().await;
//! # Ok(())
//! # }
//! ```

use std::io;

use peer_ring::Handle;
use peer_ring_fronts::{AppFronts, ServeError, serve_app};
use thiserror::Error;

#[doc(inline)]
pub use peer_ring_fronts::{
    BadLimit, Deferred, FrontConfig, FrontOptions, FrontSecurity, HttpConfig, KeyspaceEvents,
    Limits, Module, Pushes, RedisCommand, RedisConfig, Replies, Requester, Serving, Subscriber,
    Tracking, TrackingMode,
};

use crate::admin::NamespaceAdmin;
use crate::app::Kv;
use crate::client::UnknownNamespace;
use crate::namespace::Namespace;
use crate::{http, resp};

/// Why the fronts failed to start. After this error, no front is running.
#[derive(Debug, Error)]
pub enum FrontError {
    /// Listening on an address failed.
    #[error("{field}: cannot listen on {address}: {source}")]
    Listen {
        /// The configuration field.
        field: &'static str,
        /// The configured address.
        address: String,
        /// The cause.
        source: io::Error,
    },
    /// A front is configured with a namespace that does not exist.
    #[error("redis.namespace: {0}")]
    Namespace(#[from] UnknownNamespace),
    /// A limit is invalid.
    #[error("limits.{0}")]
    Limit(#[from] BadLimit),
}

/// Serves clients of `handle`'s node, until it stops. There is no TLS, and everybody has every right.
///
/// All addresses are bound before any connection is accepted.
///
/// # Errors
/// [`FrontError`] names the configuration field that caused the error.
pub async fn serve(handle: Handle<Kv>, config: FrontConfig) -> Result<Serving, FrontError> {
    serve_secured(handle, config, FrontSecurity::default()).await
}

/// Like [`serve`], with TLS, users or a port for admin operations.
///
/// # Errors
/// As [`serve`].
pub async fn serve_secured(
    handle: Handle<Kv>,
    config: FrontConfig,
    security: FrontSecurity,
) -> Result<Serving, FrontError> {
    serve_with(handle, config, security, Vec::new()).await
}

/// Like [`serve_secured`], with the commands and routes of other apps.
///
/// # Errors
/// As [`serve`].
pub async fn serve_with(
    handle: Handle<Kv>,
    config: FrontConfig,
    security: FrontSecurity,
    modules: Vec<Module>,
) -> Result<Serving, FrontError> {
    serve_with_options(handle, config.into(), security, modules).await
}

/// Like [`serve_with`], with the settings that a [`FrontConfig`] lacks.
///
/// # Errors
/// As [`serve`].
pub async fn serve_with_options(
    handle: Handle<Kv>,
    options: FrontOptions,
    security: FrontSecurity,
    modules: Vec<Module>,
) -> Result<Serving, FrontError> {
    let settings = &options.settings;
    settings.limits.check()?;
    let namespace = options.redis.as_ref().map(|_| find(&handle, &settings.resp.namespace));
    let namespace = namespace.transpose()?;
    let namespace = namespace.unwrap_or_default();
    let store = resp::StoreFront::new(&settings.resp, &namespace, handle.app().namespaces());
    let app = AppFronts {
        routes: http::routes(&handle, settings),
        commands: resp::commands(namespace),
        serve_redis: resp::acceptor(store, handle.clone()),
    };
    let serving = serve_app(handle.clone(), &options, &security, modules, app).await;
    let serving = serving.map_err(front_error)?;
    let (admin, stopping) = (NamespaceAdmin::new(handle.clone()), handle.stopping());
    handle.spawn(move || async move {
        tokio::select! {
            () = stopping => {}
            never = admin.purge() => match never {},
        }
    });
    Ok(serving)
}

fn find(handle: &Handle<Kv>, name: &str) -> Result<Namespace, UnknownNamespace> {
    let unknown = || UnknownNamespace { name: name.to_owned() };
    let find = |store: &Kv| store.namespaces().find(name);
    find(handle.app()).or_else(|| find(&handle.current_app())).ok_or_else(unknown)
}

fn front_error(error: ServeError) -> FrontError {
    match error {
        ServeError::Listen { field, address, source } => {
            FrontError::Listen { field, address, source }
        }
        ServeError::Limit(limit) => FrontError::Limit(limit),
        // `FrontError` is closed, so it has no variant for a later cause.
        other => FrontError::Listen {
            field: "fronts",
            address: String::new(),
            source: io::Error::other(other),
        },
    }
}
