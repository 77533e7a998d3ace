//! Starting a command or a retry: finds its replicas and decides whether this node coordinates.

use std::time::Duration;

use smallvec::SmallVec;

use crate::actor::{Now, Outbox};
use crate::app::Kind;
use crate::coordinator::op::{Client, Op, Stage};
use crate::coordinator::{Ask, Coordinator, Out};
use crate::failure::Failure;
use crate::id::Epoch;
use crate::peer::{GivenStamp, Refusal, Response};
use crate::quorum::{Quorums, Replicas};
use crate::ring::Ring;

impl Coordinator {
    pub(super) fn start(
        &mut self,
        now: Now,
        client: Client,
        ask: Ask,
        given: Option<GivenStamp>,
        ring: &Ring,
        out: &mut Outbox<Out>,
    ) {
        let is_sloppy = self.is_sloppy(client, &ask);
        let op = Box::new(Op {
            client,
            app: ask.app,
            key: ask.key,
            partition: ring.partition(ask.key),
            plan: ask.plan,
            command: ask.command,
            given,
            deadline: now.tick + ask.timeout,
            replicas: SmallVec::new(),
            quorums: Quorums::default(),
            layout_epoch: Epoch::NONE,
            primary: 0,
            is_maybe_written: false,
            is_interrupted: false,
            refusal: None,
            turned_away: Replicas::default(),
            kept: Replicas::default(),
            full: Replicas::default(),
            is_out_of_memory: false,
            was_parked: false,
            pause: Duration::ZERO,
            goes_on_at: None,
            is_sloppy,
            late: Replicas::default(),
            stage: Stage::ExecuteAndReplicate,
        });
        self.begin(now, op, ring, out);
    }

    /// Starts the first attempt or a retry.
    pub(super) fn begin(&mut self, now: Now, mut op: Box<Op>, ring: &Ring, out: &mut Outbox<Out>) {
        if let Err(failure) = lay_out(&mut op, ring) {
            return self.end(&op, Err(failure), out);
        }
        op.refusal = None;
        op.turned_away = Replicas::default();
        let is_here = match op.plan.kind {
            Kind::Read | Kind::Write => op.owners().contains(&self.seat),
            Kind::Primary => op.seat(op.primary) == self.seat,
        };
        if op.is_sloppy && !op.owners().iter().any(|owner| self.is_alive(*owner)) {
            self.take_over(now, op, out);
        } else if is_here {
            let id = self.next_id();
            match op.plan.kind {
                Kind::Read => self.begin_read(now, id, &mut op, out),
                Kind::Write if !self.is_sealed(&op) => self.begin_seal(id, &mut op, out),
                Kind::Write if op.given.is_some_and(|stamp| stamp.is_second) => {
                    self.begin_lead(now, id, &mut op, out);
                }
                Kind::Write => return self.send_write(now, id, op, None, out),
                Kind::Primary => self.begin_lead(now, id, &mut op, out),
            }
            self.keep(id, op);
        } else if op.is_maybe_written && matches!(op.client, Client::Peer(..)) {
            // The forwarding node must not retry it elsewhere as if nothing had happened.
            let failure = Failure::WrongEpoch { may_have_happened: true };
            self.end(&op, Err(failure), out);
        } else if let Client::Peer(to, id) = op.client {
            self.clients.remove(&op.client);
            let response = Response::Refused(Refusal::NotOwner);
            out.push(Out::Respond { to, id, response });
        } else {
            self.begin_forward(now, op, out);
        }
    }

    /// Whether the layout of the partition of `op` has changed since this attempt started.
    pub(super) fn is_outdated(&self, op: &Op) -> bool {
        self.view
            .ring
            .as_ref()
            .is_some_and(|ring| ring.layout_epoch(op.partition) != op.layout_epoch)
    }
}

/// Sets the replicas of a command and its quorums.
///
/// # Errors
/// There are too few replicas for a quorum.
pub(super) fn lay_out(op: &mut Op, ring: &Ring) -> Result<(), Failure> {
    let owners = ring.owners(op.partition, op.plan.n.min(ring.replicas()));
    op.replicas.clear();
    op.replicas.extend_from_slice(owners);
    op.layout_epoch = ring.layout_epoch(op.partition);
    let count = u8::try_from(owners.len()).expect("at most 16 owners");
    op.quorums = Quorums::among(count, op.plan.need);
    let mut targets = ring.targets(op.partition, op.plan.n.min(ring.target_replicas()));
    if crate::planted!("old-layout-only") {
        targets = None;
    }
    if crate::planted!("read-in-one-layout") && !op.plan.writes() {
        targets = None;
    }
    if let Some(targets) = targets {
        let mut members = Replicas::default();
        for target in targets {
            let index = op.index_of(*target).unwrap_or_else(|| {
                op.replicas.push(*target);
                u8::try_from(op.replicas.len() - 1).expect("at most 32 replicas")
            });
            members.insert(index);
        }
        op.quorums = Quorums::joint(count, members, op.plan.need);
    }
    if !op.quorums.are_possible() {
        return Err(op.not_met(false));
    }
    let primary = ring.primary(op.partition, count);
    op.primary = op.index_of(primary).expect("a primary is an owner");
    Ok(())
}
