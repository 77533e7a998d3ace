//! The alterations of the store's namespace, and the settings that its checkers follow meanwhile.

use std::num::NonZeroU8;

use peer_ring_core::id::PartitionId;
use peer_ring_core::reconfiguration::policy::Define;
use peer_ring_core::ring::Ring;
use peer_ring_kv_core::namespace::{Consistency, DEFAULT, Definition, Patch};
use peer_ring_sim_core::faults::Alteration;

use crate::{Promise, Settings};

/// The alterations that keep the promise of `settings`.
pub(crate) fn allowed(settings: &Settings) -> Vec<Alteration> {
    let Settings { n, r, w, promise, .. } = *settings;
    if [r, w] != [n / 2 + 1; 2] || promise == Promise::Linearizable {
        return Vec::new();
    }
    let mut all = [n, n + 2, n + 2, n + 1, (n - 1).max(2)].map(Alteration::Replicas).to_vec();
    if matches!(promise, Promise::LastWriteWins | Promise::Mixed) {
        all.extend([Alteration::Agreed, Alteration::Agreed, Alteration::Quorum]);
    }
    // Causal writes without a token are in no order, which only this promise allows.
    if promise == Promise::Mixed {
        all.extend([Alteration::Causal; 3]);
    }
    all
}

/// Changes `order` as the store's own operator's routes would.
pub(crate) fn alter(order: &mut Define, alteration: Alteration) {
    let present =
        order.definition.as_ref().and_then(Definition::of_ring).expect("it is the store's");
    let consistency = |it| Patch { consistency: Some(it), ..Patch::default() };
    let next = present.patched(match alteration {
        Alteration::Replicas(n) => {
            Patch { n: NonZeroU8::new(n), r: Some(None), w: Some(None), ..Patch::default() }
        }
        Alteration::Agreed => consistency(Consistency::Agreed),
        Alteration::Quorum => consistency(Consistency::Quorum),
        Alteration::Causal => consistency(Consistency::Causal),
    });
    if present.obstacle_to(&next).is_none() && next.flaws().is_empty() {
        order.is_agreed = next.consistency.map_or(order.is_agreed, |it| it == Consistency::Agreed);
        (order.definition, order.waits) = (Some(next.in_ring()), present.waits_for(&next));
    }
}

impl Settings {
    /// These settings, with the replica count and the quorums that `ring` defines.
    pub(crate) fn under(self, ring: Option<&Ring>) -> Self {
        let Some((ring, it)) =
            ring.and_then(|ring| Some((ring, ring.definitions()?.get(DEFAULT)?)))
        else {
            return self;
        };
        let n =
            u8::try_from(ring.owners(PartitionId(0), it.n).len()).expect("at most sixteen owners");
        Self { n, r: it.need(false).of(n), w: it.need(true).of(n), ..self }
    }
}
