//! The listeners to which links pass casts, and shards pass announced records.

use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

use bytes::Bytes;
use peer_ring_core::id::{AppId, Seat};
use peer_ring_core::peer::Entry;

/// The listeners of a node.
#[derive(Default)]
pub(crate) struct Listeners {
    casts: RwLock<BTreeMap<AppId, Box<OnCast>>>,
    announced: RwLock<Vec<(AppId, Box<OnAnnounced>)>>,
}

type OnCast = dyn Fn(Seat, Bytes) + Send + Sync;
type OnAnnounced = dyn Fn(&[Entry]) + Send + Sync;

impl Listeners {
    /// Gives `listener` the casts of the service `name`. Returns `false` if another one has them.
    pub fn serve(
        &self,
        name: &str,
        listener: impl Fn(Seat, Bytes) + Send + Sync + 'static,
    ) -> bool {
        let mut all = self.casts.write().unwrap_or_else(PoisonError::into_inner);
        let is_new = !all.contains_key(&AppId::of(name));
        all.entry(AppId::of(name)).or_insert_with(|| Box::new(listener));
        is_new
    }

    pub fn take_cast(&self, service: AppId, from: Seat, payload: Bytes) {
        let all = self.casts.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(listener) = all.get(&service) {
            listener(from, payload);
        }
    }

    /// Gives `listener` the announced records of `app`.
    pub fn on_announced(&self, app: AppId, listener: impl Fn(&[Entry]) + Send + Sync + 'static) {
        let mut all = self.announced.write().unwrap_or_else(PoisonError::into_inner);
        all.push((app, Box::new(listener)));
    }

    pub fn announce(&self, app: AppId, records: &[Entry]) {
        let all = self.announced.read().unwrap_or_else(PoisonError::into_inner);
        all.iter().filter(|(of, _)| *of == app).for_each(|(_, listener)| listener(records));
    }
}
