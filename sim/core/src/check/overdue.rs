//! No overdue command: a forwarded command starts before its deadline or not at all.
//!
//! After the deadline, the client has been told that the outcome is unknown, and has moved on. A
//! late write with its sender's stamp would be harmless. A late command on a primary, or a late
//! write to all owners, would not.

use peer_ring_core::actor::Instant;
use peer_ring_core::peer::{Body, Message, Request};

use crate::check::Violation;
use crate::topology::NodeIndex;

/// The name of this checker.
pub const NAME: &str = "overdue";

/// The start deadline of a forwarded command, on the receiver's clock; `None` if the message
/// forwards no command or has no deadline.
#[must_use]
pub fn until(message: &Message) -> Option<Instant> {
    match &message.body {
        Body::Request { request: Request::Forward { until, .. }, .. } => *until,
        _ => None,
    }
}

/// The violation of a `node` that has started an overdue command.
#[must_use]
pub fn begun(node: NodeIndex) -> Violation {
    Violation::new(NAME, format!("{node} begins a command whose time is over"))
}
