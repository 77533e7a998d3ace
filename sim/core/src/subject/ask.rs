//! Converts typed commands into requests to a node.

use std::time::Duration;

use peer_ring_core::app::App;
use peer_ring_core::coordinator::Ask;
use peer_ring_core::id::{AppId, Epoch, NamespaceId};
use peer_ring_core::ring::Ring;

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

/// Builds the request for a command at a node with this ring, whose namespaces `app` takes first.
#[must_use]
pub fn under<A: App>(
    mut app: A,
    ring: Option<&Ring>,
    command: &A::Command,
    timeout: Duration,
) -> Ask {
    ring.and_then(Ring::definitions).into_iter().for_each(|all| app.define(all));
    Ask { defined_at: ring.map(Ring::defined_at).unwrap_or_default(), ..of(&app, command, timeout) }
}
