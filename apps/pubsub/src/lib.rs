//! Pub/sub for a peer-ring cluster: **topics**, which keep nothing, and **watches**, which miss no update of a key.
//!
//! Each node has one [`Hub`]. Its broker tells the other nodes what its subscribers want, and sends a message only
//! where it is wanted (`broker.rs`). Its followers read the [history](peer_ring_kv_core::history) of the store for its
//! watches (`follower.rs`). The hub is pure, and runs in the simulator as it does in production.
//!
//! `PubSub` runs it on a node. The feature `fronts` adds Redis's commands and server-sent events.
//!
//! ```no_run
//! # #[cfg(feature = "node")]
//! # async fn example(config: peer_ring::Config) -> Result<(), Box<dyn std::error::Error>> {
//! use futures::StreamExt;
//! use peer_ring::Node;
//! use peer_ring_kv::Kv;
//! use peer_ring_pubsub::{Filter, PubSub, Settings, Watch};
//!
//! let node = Node::builder().config(config).app(Kv::default()).start().await?;
//! let pubsub = PubSub::start(node.handle(), Settings::default());
//!
//! let mut news = pubsub.subscribe([Filter::pattern("news.*")]).await?;
//! pubsub.publish("news.rust", "a new release").await?;
//! println!("{:?}", news.next().await);
//!
//! let mut settings = pubsub.watch(Watch::prefix("settings/")).await?;
//! while let Some(event) = settings.next().await {
//!     println!("{:?}", event?);
//! }
//! # Ok(())
//! # }
//! ```

#![deny(missing_docs)]

mod broker;
mod follower;
pub mod hub;
mod message;
mod settings;
mod shared;
mod watch;

#[cfg(feature = "fronts")]
pub mod fronts;
#[cfg(feature = "node")]
mod node;

pub use hub::Hub;
pub use message::{Delivery, Filter, Message, Refusal, Space};
#[cfg(feature = "node")]
pub use node::{PubSub, Subscription, TooSlow, Watching};
pub use peer_ring_kv_core::history::{Cursor, Event, Update, Value};
pub use settings::Settings;
pub use watch::{Watch, WatchError, WatchEvent};
