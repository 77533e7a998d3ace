//! Entities: an actor for each key, with typed state, durable timers, exactly-once messages, and effects on the outside world.
//!
//! ```no_run
//! use peer_ring_entities::prelude::*;
//!
//! #[derive(Default, Serialize, Deserialize)]
//! struct Wallet { balance: u64 }
//!
//! #[entity("wallet")]
//! impl Wallet {
//!     pub fn deposit(&mut self, amount: u64) { self.balance += amount }
//!
//!     pub fn pay(&mut self, cx: &mut Cx<Self>, to: Id<Wallet>, amount: u64) -> Result<(), String> {
//!         self.balance = self.balance.checked_sub(amount).ok_or("too little")?;
//!         cx.tell(&to).deposit(amount);
//!         Ok(())
//!     }
//! }
//!
//! fn main() -> ExitCode {
//!     Server::new().entities(Entities::new("bank").with::<Wallet>()).main()
//! }
//! ```
//!
//! That program is a whole server: `cargo run -- dev` starts three nodes, which serve `POST /v1/bank/wallet/ann/deposit`.
//! [`Cx`] has all that a method may order, [`Remote`] calls entities from Rust, and `Simulation::new(1).entities(..)` runs the
//! same code under faults.

#![deny(missing_docs)]

mod admin;
mod commands;
mod effects;
mod host;
mod http;
mod metrics;
mod remote;
mod server;

pub use effects::{EffectError, Effects};
pub use host::{EntitySettings, RunningCourier};
#[doc(hidden)]
pub use peer_ring_entities_core::internal;
pub use peer_ring_entities_core::{
    AnyCall, Call, Cx, Effect, EffectId, EffectResult, Entities, Entity, EntityApp, EntityError,
    Handles, Id, IntoId, Message, Methods, Sink, Wall, entity,
};
pub use peer_ring_server;
#[cfg(feature = "sim")]
pub use peer_ring_sim_entities::{
    AtRest, DrawId, EntityCampaign, EntityReport, SimulateEntities, Verdict,
};
#[doc(hidden)]
pub use remote::Through;
pub use remote::{ConnectError, PendingCall, Remote, RemoteOptions};
pub use server::{EntityServer, ServeEntities};

/// All that a program of entities usually needs. The derives of serde also need `serde` among its dependencies.
pub mod prelude {
    pub use std::process::ExitCode;
    pub use std::time::Duration;

    pub use peer_ring_server::Server;
    #[cfg(feature = "sim")]
    pub use peer_ring_sim_core::{Simulation, Stream};
    pub use serde::{Deserialize, Serialize};

    pub use crate::{
        AnyCall, Cx, Effect, EffectId, Entities, Entity, EntityError, Id, Remote, ServeEntities,
        Wall, entity,
    };
    #[cfg(feature = "sim")]
    pub use crate::{AtRest, DrawId, SimulateEntities};
}
