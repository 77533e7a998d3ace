//! A running node, as a session sees it.

use std::hash::{BuildHasher, RandomState};

use peer_ring::{Client, Handle, Route};
use peer_ring_core::actor::Wall;
use peer_ring_core::id::Epoch;
use peer_ring_core::key::{Key, Partitions};
use peer_ring_kv_core::resp::node::SessionNode;
use peer_ring_kv_core::resp::tag::Tag;
use peer_ring_kv_core::resp::terms::NamespaceTerms;

use crate::app::plain::PlainAction;
use crate::app::{Command, Kv};
use crate::namespace::Namespace;

/// A running node, and one session's commands in flight to it.
pub(super) struct SessionPort {
    /// The node.
    pub handle: Handle<Kv>,
    /// The commands in flight. `flush` submits the queued commands.
    pub client: Client<Kv>,
    /// The epoch of the namespaces that the session knows.
    defined_at: Epoch,
    /// The routes of the last plain read and write, with their namespaces. Neither depends on a key or a value.
    routes: [Option<(Namespace, Route)>; 2],
}

impl SessionPort {
    /// A port for one session.
    pub(super) fn new(handle: Handle<Kv>) -> Self {
        Self { client: handle.client(), handle, defined_at: Epoch::NONE, routes: [None, None] }
    }

    #[inline]
    fn route(&mut self, namespace: &Namespace, action: PlainAction<'_>) -> Route {
        let known = &mut self.routes[usize::from(action.writes())];
        if let Some((of, route)) = known
            && of == namespace
            && self.client.is_current(route)
        {
            return *route;
        }
        known.insert((namespace.clone(), self.client.route(&action.to_command(namespace)))).1
    }
}

impl SessionNode for SessionPort {
    #[inline]
    fn ask(&mut self, tag: Tag, command: &Command) {
        if let Some(action) = PlainAction::of(command) {
            return self.ask_plain(tag, &command.namespace, action);
        }
        let timeout = self.handle.timeout_for(command.action.value_bytes());
        self.client.queue(tag.0, command, timeout);
    }

    fn ask_plain(&mut self, tag: Tag, namespace: &Namespace, action: PlainAction<'_>) {
        let (key, route) = (Key::new(action.key()), self.route(namespace, action));
        let timeout = self.handle.timeout_for(action.value_bytes());
        self.client.queue_encoded(tag.0, (key, &route), action.encode(namespace), timeout);
    }

    fn wall(&self) -> Wall {
        self.handle.wall()
    }

    fn random(&self) -> u64 {
        RandomState::new().hash_one(())
    }

    fn partitions(&self) -> Option<Partitions> {
        self.handle.view().ring.as_ref().map(|ring| ring.partitions())
    }

    fn generation(&self) -> u32 {
        self.handle.view().ring.as_ref().map_or(0, |ring| ring.partitioning().generation)
    }

    #[inline]
    fn new_terms(&mut self, namespace: &Namespace) -> Option<NamespaceTerms> {
        let (store, at) = self.client.current_app();
        let is_new = std::mem::replace(&mut self.defined_at, at) != at;
        is_new.then(|| NamespaceTerms::of(namespace, store.namespaces()))
    }

    fn memory_bytes_max(&self) -> Option<u64> {
        self.handle.memory_bytes_max()
    }

    fn has_old_wire(&self) -> bool {
        self.handle.view().health.has_old_wire()
    }

    fn is_finalized(&self) -> bool {
        self.handle.view().ring.as_ref().is_some_and(|ring| ring.is_finalized())
    }
}
