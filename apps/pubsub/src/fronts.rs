//! What pub/sub adds to the fronts of the store: Redis's commands and pushes, and server-sent events.

mod commands;
mod http;
mod keyspace;
mod notice;
mod subscriber;
mod tracker;

use std::ops::Deref;
use std::sync::Arc;

use peer_ring_fronts::glob;
use peer_ring_fronts::redis::work;
use peer_ring_kv::fronts::{KeyspaceEvents, Module};

use crate::hub::Hub;
use crate::hub::service::NAME;
use crate::message::{Refusal, Space};
use crate::node::{PubSub, Shared};

impl PubSub {
    /// Its module, for [`serve_with`](peer_ring_kv::fronts::serve_with). `events` selects the keyspace
    /// notifications, until a client sets others.
    #[must_use]
    pub fn module(&self, events: KeyspaceEvents) -> Module {
        let mut module = Module::new(NAME);
        module.redis = commands::all(self);
        module.pushes = Some(Arc::new(keyspace::Keyspace::new(self.clone(), events)));
        (module.http, module.has_prefixes) = (http::router(self.clone()), true);
        module
    }
}

/// How all topics begin that a subscription to `name` gets. A right on that covers them.
fn beginning(name: &[u8], is_pattern: bool) -> Vec<u8> {
    if is_pattern { glob::literal_start(name).0 } else { name.to_vec() }
}

impl Shared {
    /// Publishes without waiting for a peer.
    fn publish(&self, message: (Space, &[u8], &[u8])) -> Result<u64, Refusal> {
        self.hub.call(|state, _| {
            charged(&mut state.service, |hub| hub.publish(message, &mut state.out))
        })
    }
}

/// Calls the hub, and charges the calling task for its work.
#[inline]
fn charged<H: Deref<Target = Hub>, T>(mut hub: H, call: impl FnOnce(&mut H) -> T) -> T {
    let before = hub.comparisons();
    let result = call(&mut hub);
    work::charge((hub.comparisons() - before) / glob::COMPARISONS_A_STEP);
    result
}
