//! The call `DROP`: an operator drops the second namespace, its node purges it, and the operator creates it again.
//!
//! If another call has left the drop unfinished, this one goes on with it.

use bytes::Bytes;
use peer_ring_core::app::App;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::Epoch;
use peer_ring_core::reconfiguration::policy::{Define, Order};
use peer_ring_core::ring::Ring;
use peer_ring_kv_core::namespace::Definition;
use peer_ring_kv_core::{Kv, purge};
use peer_ring_sim_core::subject::dialogue::{Dialogue, Turn};
use peer_ring_sim_core::subject::{Asking, ask};

use crate::settings::limited;
use crate::{Reply, Settings, Told};

const PAUSES_MAX: u32 = 50;

/// A call in flight.
pub(crate) struct DropCall {
    store: Kv,
    /// The namespace while it serves.
    open: Definition,
    /// The ring under which the purge began, and how many of its steps are done: two for each partition.
    purge: Option<(Ring, usize)>,
    /// The ring of its last order.
    ordered_under: Option<Epoch>,
    was_closed: bool,
    is_purged: bool,
    pauses: u32,
}

impl DropCall {
    pub fn new(settings: &Settings) -> Self {
        let (store, open) = (settings.store(), settings.limited());
        Self {
            store,
            open,
            purge: None,
            ordered_under: None,
            was_closed: false,
            is_purged: false,
            pauses: 0,
        }
    }

    fn order(&mut self, ring: &Ring, next: Option<Definition>) -> Turn<Reply> {
        // The same order again would give up the proposal that is in flight.
        if self.ordered_under.replace(ring.epoch()) == Some(ring.epoch()) {
            return self.pause(None);
        }
        let order = Define {
            defined_at: ring.defined_at(),
            name: limited().name().to_owned(),
            definition: next.map(|it| it.in_ring()),
            is_agreed: next.is_some_and(|it| it.is_agreed()),
            waits: false,
        };
        self.pause(Some(Order::Define(order.into())))
    }

    fn pause(&mut self, order: Option<Order>) -> Turn<Reply> {
        self.pauses += 1;
        if self.pauses > PAUSES_MAX { Turn::InDoubt } else { Turn::Pause(order) }
    }

    fn purge(&mut self, ring: &Ring, asking: &Asking<'_, Reply>) -> Turn<Reply> {
        if self.purge.is_none() && ring.is_changing() {
            return self.pause(None);
        }
        let (began, done) = self.purge.get_or_insert_with(|| (ring.clone(), 0));
        let partitions = began.partitions();
        let command = match partitions.iter().nth(*done / 2).map(|it| partitions.start(it)) {
            Some(at) if *done % 2 == 0 => purge::settle(&limited(), at.position()),
            Some(at) => purge::clear(began, &limited(), at.position()),
            None if purge::is_still_clear(began, ring) => {
                self.is_purged = true;
                return self.order(ring, None);
            }
            None => return Turn::InDoubt,
        };
        let mut ask = ask::of(&self.store, &command, asking.timeout);
        ask.defined_at = ring.defined_at();
        Turn::Ask(ask)
    }
}

impl Dialogue<Reply> for DropCall {
    fn turn(
        &mut self,
        answer: Option<&Result<Bytes, Failure>>,
        asking: Asking<'_, Reply>,
    ) -> Turn<Reply> {
        let Some(ring) = asking.ring else { return Turn::InDoubt };
        ring.definitions().into_iter().for_each(|all| self.store.define(all));
        if let (Some(answer), Some((_, done))) = (answer, &mut self.purge) {
            match answer.as_ref().map(|it| Kv::decode_reply(it)) {
                Ok(Ok(peer_ring_kv_core::Reply::Count(count))) => *done += usize::from(count == 0),
                Ok(_) => {
                    self.purge = None;
                    return self.pause(None);
                }
                Err(_) => return Turn::InDoubt,
            }
        }
        let definition = self.store.namespaces().definition(&limited());
        self.was_closed |= definition.is_none_or(|it| it.is_dropped);
        match definition {
            None => self.order(ring, Some(self.open)),
            Some(it) if it.is_dropped && self.is_purged => self.pause(None),
            Some(it) if it.is_dropped => self.purge(ring, &asking),
            Some(_) if self.is_purged => Turn::Done(Reply::Store(Told::word("OK"))),
            // Another call has purged it, perhaps before this one began.
            Some(_) if self.was_closed => Turn::InDoubt,
            Some(it) => self.order(ring, Some(purge::closed(it))),
        }
    }
}
