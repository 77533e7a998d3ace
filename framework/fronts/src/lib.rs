//! The ports at which clients reach a node, or **fronts**: the Redis protocol, HTTP and gRPC.
//!
//! An app adds its commands and routes as a [`Module`], and gets the fronts' limits, TLS, users and metrics. The HTTP
//! front also has the node's probes, dashboard and admin routes. `examples/redis_command.rs` is a whole program.
//!
//! ```no_run
//! # #[cfg(feature = "server")]
//! # async fn example<A: peer_ring::App + Sync>(handle: peer_ring::Handle<A>) -> Result<(), Box<dyn std::error::Error>> {
//! use peer_ring_fronts::{FrontConfig, FrontSecurity, HttpConfig, Module, serve};
//!
//! let mut module = Module::new("greeter");
//! module.http = axum::Router::new().route("/v1/greeter/hello", axum::routing::get(async || "hello"));
//! let config = FrontConfig { http: Some(HttpConfig::default()), ..FrontConfig::default() };
//! let serving = serve(handle, config, FrontSecurity::default(), vec![module]).await?;
//! println!("http at {:?}", serving.http());
//! serving.stop().await;
//! # Ok(())
//! # }
//! ```
//!
//! Without the feature `server` the crate is pure. It then has the codec ([`resp`]), the [`Limits`], [`glob`] and
//! [`time`]. The hidden modules are for the key-value store, whose fronts are built on these.

#![deny(missing_docs)]

#[doc(hidden)]
pub mod class;
pub mod glob;
mod limits;
#[doc(hidden)]
pub mod namespace;
pub mod resp;
pub mod time;

#[cfg(feature = "server")]
mod closing;
#[cfg(feature = "server")]
mod config;
#[cfg(feature = "server")]
#[doc(hidden)]
pub mod http;
#[cfg(feature = "server")]
#[doc(hidden)]
pub mod listener;
#[cfg(feature = "server")]
#[doc(hidden)]
pub mod metrics;
#[cfg(feature = "server")]
mod module;
#[cfg(feature = "server")]
mod node;
#[cfg(feature = "server")]
mod options;
#[cfg(feature = "server")]
#[doc(hidden)]
pub mod redis;
#[cfg(feature = "server")]
mod security;
#[cfg(feature = "server")]
mod serving;

pub use limits::{BadLimit, Limits, Sizes};
#[doc(inline)]
pub use namespace::Namespace;
pub use resp::reply::{Protocol, Writer};
pub use resp::request::Request;
#[doc(inline)]
pub use resp::spec::{CommandSpec, KeyPositions};
pub use resp::value::{Shape, Value};

#[cfg(feature = "server")]
#[doc(hidden)]
pub use serving::{AppFronts, serve_app};
#[cfg(feature = "server")]
#[doc(inline)]
pub use {
    config::{FrontConfig, HttpConfig, RedisConfig},
    http::{HttpError, Requester, read_body},
    module::Module,
    options::{FrontOptions, FrontSettings, HttpSettings, RespSettings},
    redis::command::{Deferred, RedisCommand},
    redis::events::KeyspaceEvents,
    redis::pushes::{Pushes, Subscriber},
    redis::replies::Replies,
    redis::tracking::{Tracking, TrackingMode},
    security::FrontSecurity,
    serving::{ServeError, Serving, serve},
};
