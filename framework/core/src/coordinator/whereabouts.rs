//! Where a command is, for whoever traces it. Asking changes nothing.

use crate::coordinator::Coordinator;
use crate::coordinator::change::Purpose;
use crate::coordinator::op::{Client, Stage};
use crate::id::RequestId;

/// The stage of a command in flight, and the ids of the requests that serve it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Whereabouts {
    /// What it waits for, in words, if its requests do not show that.
    pub detour: Option<&'static str>,
    /// The id of its own requests.
    pub id: RequestId,
    /// The id of the proposer's round that it waits for. Other changes may share that round.
    pub round: Option<RequestId>,
}

impl Coordinator {
    /// Where the command of `client` is; `None` if it has ended.
    #[must_use]
    pub fn whereabouts(&self, client: Client) -> Option<Whereabouts> {
        if let Some((id, brief)) = self.briefs.iter().find(|(_, it)| it.client == client) {
            let ring = self.view.ring.as_ref()?;
            let register = (ring.partition(brief.ask.key), ring.register(brief.ask.plan.n));
            let round = self.proposers.round_of(register).filter(|_| brief.proposer == self.seat);
            return Some(Whereabouts { detour: None, id, round });
        }
        let Some(&id) = self.clients.get(&client) else {
            let id = self.queries.request_of(client)?;
            return Some(Whereabouts { detour: None, id, round: None });
        };
        let op = self.ops.get(&id)?;
        let detour = match op.stage {
            Stage::Repair(_) => Some("repairs stale replicas"),
            Stage::Seal(_) => Some("waits until the owners know the ring"),
            Stage::Parked(_) => Some("waits for another ring, or for a retry"),
            _ if op.is_for(Purpose::BeforeRead) => {
                Some("waits until an undecided change is settled")
            }
            Stage::Read(_)
            | Stage::Write(_)
            | Stage::ExecuteAndReplicate
            | Stage::Replicate(_)
            | Stage::Forward(_)
            | Stage::Propose
            | Stage::Relay(_) => None,
        };
        let is_proposed = matches!(op.stage, Stage::Propose);
        let round = is_proposed.then(|| self.proposers.round_of(self.register_of(op))).flatten();
        Some(Whereabouts { detour, id, round })
    }
}
