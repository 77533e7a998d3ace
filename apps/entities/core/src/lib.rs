//! Entities: an actor for each key, with typed state, durable timers, and messages that arrive exactly once.
//!
//! Authors use `peer-ring-entities`. This is its pure part, which production and the simulator share.
//!
//! All entity types form one [`App`](peer_ring_core::app::App). A **turn** runs one method as one change, so the state, the
//! timers, the outgoing messages and the receipt commit together. An idle entity is only a record. Each node has a
//! [`Courier`], which hears of the work that turns have left, and has it done:
//!
//! ```text
//!  call --> turn --+--> state
//!            ^     +--> timer   --(due)--------> courier --.
//!            |     +--> outbox  --(announced)--> courier --+
//!            |     '--> effect  --(claimed)----> courier --|--> the author's function
//!            '---------------------------------------------'
//! ```
//!
//! A courier holds nothing that the records lack, and two at once are harmless. `app/outbox.rs` argues why a message
//! arrives once.

#![deny(missing_docs)]

mod app;
mod codec;
mod courier;
mod cx;
mod entities;
mod entity;
mod error;
#[cfg(test)]
mod golden;
mod id;
mod keys;
mod records;

pub use app::EntityApp;
pub use cx::{Cx, Effect, EffectId};
pub use entities::Entities;
pub use entity::{AnyCall, Call, EffectResult, Entity, Handles, Message, Methods, Sink};
pub use error::EntityError;
pub use id::{Id, IntoId};
pub use peer_ring_core::actor::Wall;
pub use peer_ring_entities_macros::{Effect, entity};

/// What the macros, the server and the simulator need. It may change at any time.
#[doc(hidden)]
pub mod internal {
    pub use serde;

    pub use crate::app::Coverage;
    pub use crate::app::command::{Command, Mend, Outcome, Reply};
    pub use crate::app::inspect::{Pending, Shown, Stuck};
    pub use crate::codec::{decode, describe, encode};
    pub use crate::courier::{
        BUSY_WAIT_MAX, Counts, Courier, CourierSettings, Event, Request, StartedEffect,
    };
    pub use crate::entity::{IsResult, NoResult, Unsent};
    pub use crate::keys::{Address, JobKey, JobName, Stored};
    pub use crate::records::{Channel, Job, Letter, Mark, PARKED, read};
}

#[cfg(doc)]
use internal::Courier;
