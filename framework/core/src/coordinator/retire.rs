//! Retiring: the records that a [sibling](crate::app::Siblings) replaces are deleted once every replica
//! has confirmed that sibling.
//!
//! No client waits for this, and nothing is sent again. A record that stays is never shown, and the
//! next write of its key retires it.

use std::collections::VecDeque;
use std::time::Duration;

use smallvec::SmallVec;

use crate::actor::{Instant, Now, Outbox};
use crate::coordinator::op::Op;
use crate::coordinator::{Coordinator, Out};
use crate::entry::Entry;
use crate::id::{Epoch, PartitionId, RequestId, Seat};
use crate::peer::Request;

/// The maximum number of writes whose confirmations are awaited.
const WRITES_MAX: usize = 1_024;

/// Later than this, the tombstones could be below the partition's fence.
const RETIRED_WITHIN: Duration = Duration::from_secs(1);

/// The writes that have something to retire, oldest first.
#[derive(Default)]
pub(super) struct Retiring(VecDeque<Successor>);

struct Successor {
    id: RequestId,
    until: Instant,
    partition: PartitionId,
    layout_epoch: Epoch,
    replicas: SmallVec<[Seat; 4]>,
    silent: SmallVec<[Seat; 4]>,
    tombstones: Vec<Entry>,
}

impl Coordinator {
    /// Keeps `tombstones` until all replicas have confirmed the writes of `op`, which this node has led.
    pub(super) fn retire(
        &mut self,
        now: Now,
        id: RequestId,
        op: &Op,
        tombstones: Vec<Entry>,
        out: &mut Outbox<Out>,
    ) {
        if self.retiring.0.len() == WRITES_MAX {
            self.retiring.0.pop_front();
        }
        self.retiring.0.push_back(Successor {
            id,
            until: now.tick + RETIRED_WITHIN,
            partition: op.partition,
            layout_epoch: op.layout_epoch,
            replicas: op.replicas.clone(),
            silent: op.replicas.clone(),
            tombstones,
        });
        if !self.hears_of_own {
            self.successor_applied(now, id, self.seat, out);
        }
    }

    /// Notes that the replica on `seat` has applied the records of the request `id`.
    pub(super) fn successor_applied(
        &mut self,
        now: Now,
        id: RequestId,
        seat: Seat,
        out: &mut Outbox<Out>,
    ) {
        let waiting = &mut self.retiring.0;
        while waiting.front().is_some_and(|it| it.until <= now.tick) {
            waiting.pop_front();
        }
        let Some(at) = waiting.iter().position(|it| it.id == id) else {
            return;
        };
        waiting[at].silent.retain(|silent| *silent != seat);
        if crate::planted!("retired-too-early", !waiting[at].silent.is_empty(), false) {
            return;
        }
        let Successor { partition, layout_epoch, replicas, tombstones, .. } =
            waiting.remove(at).expect("it was just found");
        if self.view.ring.as_ref().is_some_and(|it| it.layout_epoch(partition) == layout_epoch) {
            let id = self.ids.draw();
            for seat in replicas {
                let records = tombstones.clone();
                let request =
                    Request::Apply { partition, records, as_primary: false, is_write: false };
                self.send(partition, seat, id, request, out);
            }
        }
    }
}
