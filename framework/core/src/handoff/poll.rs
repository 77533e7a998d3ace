//! The poll for hints: before a partition's fence rises, every member that is no owner must agree.
//!
//! A member agrees when it holds no records of the partition (`replica/hints.rs` has the reason).
//! Members are asked one after the other, so a partition has one request in flight. A member that
//! disagrees, or is down, is asked again until it agrees or the ring changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::actor::{Actor, Instant, Now, Outbox};
use crate::id::{ActorId, NodeId, PartitionId, RequestId, RequestIds, Seat};
use crate::peer::{Request, Response, Summarize};
use crate::refusal::Refusal;
use crate::ring::{Member, Ring};
use crate::table::tree::Branch;
use crate::view::{Health, PeerState};
use crate::watermarks::{Watermark, Watermarks};

/// The pause before a member is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The polls of one shard.
pub struct HintPoll {
    ring: Option<Arc<Ring>>,
    health: Arc<Health>,
    ids: RequestIds,
    /// By the id of the request to the next member. A request that is sent again keeps its id.
    polls: BTreeMap<RequestId, Poll>,
    retry_at: Option<Instant>,
}

struct Poll {
    partition: PartitionId,
    fence: Watermark,
    /// The member that is being asked.
    member: Seat,
    /// The members to ask after it.
    others: Vec<Seat>,
}

/// The inputs of the poll.
#[derive(Debug)]
pub enum In {
    /// The ring has changed, which ends all polls.
    Ring(Arc<Ring>),
    /// The peers' health.
    Health(Arc<Health>),
    /// The replica of this partition wants to raise its fence to this.
    Begin(PartitionId, Watermark),
    /// A member's response.
    Answer {
        /// Which member.
        from: Seat,
        /// The request's id.
        id: RequestId,
        /// The response.
        response: Response,
    },
}

/// The outputs of the poll.
#[derive(Debug)]
pub enum Out {
    /// Send a request to a member.
    Send {
        /// Which member.
        to: Seat,
        /// The request's id.
        id: RequestId,
        /// The request.
        request: Request,
    },
    /// All members agree to this fence of this partition.
    Agreed(PartitionId, Watermark),
}

impl HintPoll {
    /// The polls of `actor`, in the run `run` of its node.
    #[must_use]
    pub fn new(run: NodeId, actor: ActorId) -> Self {
        // Far from the ids that the handoffs and the exchange of the same actor draw.
        let ids = RequestIds::new(actor, NodeId(run.0 ^ 1 << 62));
        Self { ring: None, health: Arc::default(), ids, polls: BTreeMap::new(), retry_at: None }
    }

    /// Whether it waits for the response to the request `id`.
    #[must_use]
    pub fn awaits(&self, id: RequestId) -> bool {
        self.polls.contains_key(&id)
    }

    /// Asks the last of the members in `others`, or ends the poll if there is none.
    fn ask_next(
        &mut self,
        partition: PartitionId,
        fence: Watermark,
        mut others: Vec<Seat>,
        out: &mut Outbox<Out>,
    ) {
        let Some(member) = others.pop() else {
            return out.push(Out::Agreed(partition, fence));
        };
        let (id, poll) =
            (self.ids.draw().in_background(), Poll { partition, fence, member, others });
        self.ask(id, &poll, out);
        self.polls.insert(id, poll);
    }

    fn ask(&self, id: RequestId, poll: &Poll, out: &mut Outbox<Out>) {
        let Poll { partition, fence, member, .. } = *poll;
        if self.health.state(member) == PeerState::Alive {
            let marks = Watermarks { fence, ..Watermarks::NONE };
            let empty =
                Summarize { partition, branch: Branch::ROOT, hash: 0, marks, asks_back: false };
            out.push(Out::Send { to: member, id, request: Request::Summarize(empty.into()) });
        }
    }
}

impl Actor for HintPoll {
    type In = In;
    type Out = Out;

    fn handle(&mut self, now: Now, input: In, out: &mut Outbox<Out>) {
        match input {
            In::Ring(ring) => {
                self.polls.clear();
                self.ring = Some(ring);
            }
            In::Health(health) => self.health = health,
            In::Begin(partition, fence) => {
                let ring = self.ring.as_ref().expect("only an owner raises a fence");
                let members = ring.members().iter().map(Member::seat);
                let others =
                    members.filter(|it| !ring.has_replica(partition, *it) && !ring.is_lapsed(*it));
                let others = others.collect();
                self.ask_next(partition, fence, others, out);
            }
            // A release without hints refuses the request as one that is meant for an owner.
            In::Answer {
                from,
                id,
                response: Response::Summarized(_) | Response::Refused(Refusal::NotOwner),
            } if self.polls.get(&id).is_some_and(|poll| poll.member == from) => {
                let Poll { partition, fence, others, .. } =
                    self.polls.remove(&id).expect("it was just found");
                self.ask_next(partition, fence, others, out);
            }
            In::Answer { .. } => {}
        }
        let retry_at = self.retry_at.unwrap_or(now.tick + RETRY_PAUSE);
        self.retry_at = (!self.polls.is_empty()).then_some(retry_at);
    }

    fn deadline(&self) -> Option<Instant> {
        self.retry_at
    }

    fn wake(&mut self, now: Now, out: &mut Outbox<Out>) {
        if self.retry_at.is_some_and(|at| at <= now.tick) {
            self.retry_at = Some(now.tick + RETRY_PAUSE);
            self.polls.iter().for_each(|(id, poll)| self.ask(*id, poll, out));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    #[test]
    fn a_member_that_holds_hints_has_not_agreed() {
        let (mut poll, mut out) = (HintPoll::new(NodeId(1), ActorId::Shard(0)), Outbox::new());
        let from = sample::seat("d");
        poll.ask_next(PartitionId(0), Watermark::NONE, vec![from], &mut out);
        let id = *poll.polls.keys().next().unwrap();
        let response = Response::Refused(Refusal::Overloaded);
        poll.handle(Now::default(), In::Answer { from, id, response }, &mut out);
        assert!(poll.awaits(id));
    }
}
