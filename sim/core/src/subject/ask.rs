//! Converts typed commands into requests to a node.

use std::time::Duration;

use peer_ring_core::app::App;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::{AppId, Epoch, NamespaceId};

/// Builds the request for a command.
#[must_use]
pub fn of<A: App>(app: &A, command: &A::Command, timeout: Duration) -> Ask {
    Ask {
        app: AppId::of(A::NAME),
        key: A::key(command),
        plan: app.plan(command),
        namespace: A::namespace(command).map(NamespaceId::of),
        defined_at: Epoch::NONE,
        command: A::encode_command(command),
        timeout,
    }
}
