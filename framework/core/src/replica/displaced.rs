//! What the latest tombstones that came from other replicas have replaced.
//!
//! A repair, or a mixed change that writes back what it has read, may overtake the delete that wrote its tombstone. The
//! delete then reads what the tombstone has replaced, as if it had arrived with it. That is late enough: the delete had
//! begun by then. If that record is not kept, the delete reads itself, and its answer is an echo (see
//! `coordinator/first_reply.rs`).

use bytes::Bytes;

use crate::entry::Entry;
use crate::hlc::Stamp;
use crate::record::{Freshness, Record};
use crate::replica::ReplicaStore;

/// How many records a replica keeps. Only deletes in flight need one.
const KEPT_MAX: usize = 64;

impl ReplicaStore {
    /// Keeps what the plain deletes among `records` replace, which a repair is about to merge. They must be credible.
    pub(super) fn note_displaced(&mut self, records: &[Entry]) {
        // Any other replica may lack a write that it has acknowledged.
        let place = &self.place;
        if place.is_outsider() || !place.is_whole() || !place.has_caught_up() {
            return;
        }
        for Entry { key, record: Record { freshness, value } } in records {
            let is_plain = freshness.touched == Stamp::ZERO && freshness.expires == 0;
            if value.is_some() || !is_plain {
                continue;
            }
            let (held, has_value) = match self.table.get(key) {
                Some(held) => (held.freshness, held.value.is_some()),
                None => (Freshness::NONE, false),
            };
            // An undecided change may be acknowledged already, and would never reach the table.
            let mut undecided = self.acceptor.registers.0.iter().flat_map(|it| &it.undecided);
            if held >= *freshness || undecided.any(|it| it.writes.iter().any(|it| it.key == key)) {
                continue;
            }
            let record = Record { freshness: held, value: has_value.then(Bytes::new) };
            // A slice would keep the whole message.
            self.displaced.0.insert((freshness.version, Bytes::copy_from_slice(key)), record);
            if self.displaced.0.len() > KEPT_MAX {
                self.displaced.0.pop_first();
            }
        }
    }
}
