//! Starting a command or a retry: finds its replicas and decides whether this node coordinates.

use smallvec::SmallVec;

use crate::actor::{Now, Outbox};
use crate::app::{Kind, Plan};
use crate::coordinator::change::Change;
use crate::coordinator::op::{Again, Client, Op};
use crate::coordinator::{Ask, Coordinator, Handed, Out};
use crate::failure::Failure;
use crate::id::{Epoch, NamespaceId, PartitionId, Seat};
use crate::peer::Response;
use crate::quorum::{Need, Quorums, Replicas};
use crate::refusal::Refusal;
use crate::ring::Ring;

impl Coordinator {
    pub(super) fn start(
        &mut self,
        now: Now,
        client: Client,
        ask: Ask,
        Handed { stamp: given, change, silent }: Handed,
        ring: &Ring,
        out: &mut Outbox<Out>,
    ) {
        let is_sloppy = self.is_sloppy(client, ask.plan, (ask.app, &ask.command));
        // An older replica would store a probe, and an older owner cannot lead.
        let is_new = matches!(ask.plan.kind, Kind::Clocked | Kind::Led);
        let mut op = Op::new(now.tick, client, ask, ring);
        (op.change, op.given) = (change.map(Change::from), given);
        (op.is_sloppy, op.silent) = (is_sloppy, silent);
        if is_new && self.view.health.has_old_wire() {
            return self.end(&op, Err(Failure::OldWire), out);
        }
        self.plan_anew(&mut op, ring);
        self.begin(now, op, ring, out);
    }

    /// Starts the first attempt or a retry.
    pub(super) fn begin(&mut self, now: Now, mut op: Box<Op>, ring: &Ring, out: &mut Outbox<Out>) {
        // The node that relayed a change chooses its proposer under the new layout.
        if op.is_relayed() && op.layout_epoch != Epoch::NONE && self.is_outdated(&op) {
            return self.end(&op, Err(Failure::WrongEpoch { may_have_happened: false }), out);
        }
        if let Err(failure) = lay_out(&mut op, ring) {
            return self.end(&op, Err(failure), out);
        }
        op.refusal = None;
        op.turned_away = Replicas::default();
        if op.was_early || !self.view.health.added().is_empty() {
            let namespace = self.namespace_of(&op);
            // It would run with another consistency than its app asks for.
            if namespace.is_some_and(|it| self.view.health.added().contains(&it)) {
                op.was_early = true;
                return self.park(now, op, Again::Start, Failure::NotReady, out);
            }
            // The ring may have taken the namespaces of another member's file.
            if std::mem::take(&mut op.was_early) && !namespace.is_some_and(|it| has(ring, it)) {
                return self.end(&op, Err(Failure::NotReady), out);
            }
        }
        let is_change = op.change.is_none() && self.is_change(&op, ring);
        if op.change.is_some() || is_change && matches!(op.client, Client::Caller(_)) {
            return self.begin_change(now, op, out);
        }
        let is_here = match op.plan.kind {
            _ if !self.hosts(op.partition) => false,
            // Only the node that the client asked gives a ticket.
            _ if is_change => false,
            Kind::Change => false,
            Kind::Read | Kind::Write | Kind::Led | Kind::Clocked => {
                op.owners().contains(&self.seat)
            }
            Kind::Primary => op.seat(op.primary) == self.seat,
        };
        if op.is_sloppy && !op.owners().iter().any(|owner| self.is_alive(*owner)) {
            self.take_over(now, op, out);
        } else if is_here && op.plan.kind == Kind::Led && !self.may_reach_quorum(&op) {
            self.end(&op, Err(op.not_met(false)), out);
        } else if is_here && self.awaits_links(&op) {
            let failure = op.not_met(false);
            self.park(now, op, Again::Start, failure, out);
        } else if is_here {
            let id = self.next_id();
            match op.plan.kind {
                Kind::Read => self.begin_read(now, id, &mut op, out),
                Kind::Write if !self.is_sealed(&op) => self.begin_seal(id, &mut op, out),
                Kind::Write if op.given.is_some_and(|stamp| stamp.is_second) => {
                    self.begin_lead(now, id, &mut op, out);
                }
                Kind::Write | Kind::Clocked => return self.send_write(now, id, op, None, out),
                Kind::Primary | Kind::Change | Kind::Led => self.begin_lead(now, id, &mut op, out),
            }
            self.keep(id, op);
        } else if let (Client::Peer(to, id), Some(given)) = (op.client, op.given)
            && is_change
            && op.first_reply.is_some()
        {
            self.hand_back(&op, (to, id), given.version, out);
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

/// Whether `namespace` is agreed or defined in `ring`.
fn has(ring: &Ring, namespace: NamespaceId) -> bool {
    let mut defined = ring.definitions().into_iter().flat_map(|all| all.keys());
    ring.is_agreed(namespace) || defined.any(|name| NamespaceId::of(name) == namespace)
}

/// Sets the replicas of a command and its quorums.
///
/// # Errors
/// There are too few replicas for a quorum.
pub(super) fn lay_out(op: &mut Op, ring: &Ring) -> Result<(), Failure> {
    let is_joint = crate::planted!("read-in-one-layout", true, op.plan.writes());
    let Plan { n, need, .. } = op.plan;
    op.layout_epoch = ring.layout_epoch(op.partition);
    let altered = op.namespace.filter(|_| ring.is_altering()).and_then(|it| ring.altered(it));
    let altered = crate::planted!("altered-with-the-old-quorum", altered, None);
    let then = altered.map_or((n, need), |future| {
        // A command that asks for more than its namespace does so among the targets too.
        let count = future.n.min(u8::try_from(ring.preference(op.partition).len()).unwrap_or(n));
        (future.n, Need::up_to(need.of(count).max(future.need(op.plan.writes()).of(count))))
    });
    let then = Some(then).filter(|_| is_joint);
    op.quorums = replicas_of(ring, op.partition, (n, need), then, &mut op.replicas);
    if !op.quorums.are_possible() {
        return Err(op.not_met(false));
    }
    let primary = ring.primary(op.partition, op.quorums.of_owners().count());
    op.primary = op.index_of(primary).expect("a primary is an owner");
    Ok(())
}

/// Fills `replicas` with the first `n` owners of `partition`, and with as many targets as `then` says.
/// Returns the quorums that are needed among them.
pub(super) fn replicas_of(
    ring: &Ring,
    partition: PartitionId,
    (n, need): (u8, Need),
    then: Option<(u8, Need)>,
    replicas: &mut SmallVec<[Seat; 4]>,
) -> Quorums {
    let owners = ring.owners(partition, n.min(ring.replicas()));
    replicas.clear();
    replicas.extend_from_slice(owners);
    let count = u8::try_from(owners.len()).expect("at most 16 owners");
    let targets = |(n, need): (u8, Need)| {
        Some((ring.targets(partition, n.min(ring.target_replicas()))?, need))
    };
    let then = crate::planted!("old-layout-only", then.and_then(targets), None);
    let Some((targets, target_need)) = then else {
        return Quorums::among(count, need);
    };
    let index = |target: &Seat| {
        let at = replicas.iter().position(|replica| replica == target).unwrap_or_else(|| {
            replicas.push(*target);
            replicas.len() - 1
        });
        u8::try_from(at).expect("at most 32 replicas")
    };
    Quorums::among(count, need).and(targets.iter().map(index).collect(), target_need)
}
