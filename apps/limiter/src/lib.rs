//! A rate limiter whose budgets outlive the nodes that hold them.
//!
//! A [`Limit`] says how much a key may use. Its **budget** is a record on the ring, and the app
//! [`Budgets`] changes it. A node may decide on hits by itself while it has a **share** of a budget
//! ([`Holder`]). These parts are pure, and run in the simulator as they do in production.
//!
//! `Limiter` runs them on a node. Its fronts are the features `envoy`, `http`, `redis` and `tower`.
//!
//! ```no_run
//! # #[cfg(feature = "node")]
//! # async fn example(config: peer_ring::Config) -> Result<(), Box<dyn std::error::Error>> {
//! use peer_ring::Node;
//! use peer_ring_limiter::{Algorithm, Budgets, Limit, Limiter, Target};
//!
//! let node = Node::builder().config(config).app(Budgets).start().await?;
//! let limiter = Limiter::new(node.handle());
//! let logins = Limit::of(5, "1m".parse()?).algorithm(Algorithm::SlidingWindow).build()?;
//! if !limiter.hit(&Target::new("alice", logins), 1).await?.is_admitted() {
//!     println!("too many attempts");
//! }
//! # Ok(())
//! # }
//! ```

#![deny(missing_docs)]

pub mod app;
mod budget;
mod decision;
pub mod holder;
mod limit;
mod meter;
mod period;

#[cfg(feature = "node")]
mod crossing;
#[cfg(feature = "envoy")]
pub mod envoy;
#[cfg(feature = "tower")]
mod headers;
#[cfg(feature = "http")]
pub mod http;
#[cfg(feature = "tower")]
mod layer;
#[cfg(feature = "node")]
mod limiter;
#[cfg(feature = "node")]
mod metrics;
#[cfg(feature = "redis")]
pub mod redis;
#[cfg(feature = "envoy")]
mod requests;
#[cfg(feature = "node")]
pub mod rules;

pub use app::Budgets;
pub use decision::{Decision, Ticket};
pub use holder::Holder;
#[cfg(feature = "tower")]
pub use layer::{LimitLayer, Limited};
pub use limit::{Algorithm, BadLimit, Limit, LimitBuilder, Mode};
#[cfg(feature = "node")]
pub use limiter::{KEY_BYTES_MAX, Limiter, Target};
pub use period::{Period, Unit};
