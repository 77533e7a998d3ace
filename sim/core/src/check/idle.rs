//! A cluster without faults or requests is idle.
//!
//! Needless work breaks no other guarantee, but costs every node: repeated messages, repeated
//! comparisons, unwanted proposals. So once the cluster has healed and settled, this checker
//! listens for a while. Nodes may still probe each other and send periodic statuses. Owners may
//! find, once a round, that they hold the same. No other message is allowed.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_ring_core::key::Partitions;
use peer_ring_core::peer::{Body, Request, Response};

use crate::check::Violation;
use crate::topology::Hop;

/// The name of this checker.
pub const NAME: &str = "idle";

/// How long the checker listens.
pub const LISTENED_FOR: Duration = Duration::from_secs(2);
/// The maximum number of statuses from one node to another in that time. A node sends one every two
/// seconds.
const STATUSES_MAX: u32 = 2;

/// The messages sent since listening began.
#[derive(Debug, Default)]
pub struct IdleTraffic {
    is_heard: bool,
    statuses: BTreeMap<Hop, u32>,
    /// The number of requests of the exchange.
    pulls: BTreeMap<Hop, u32>,
    needless: Option<String>,
}

impl IdleTraffic {
    /// Begins to listen.
    #[must_use]
    pub fn begin() -> Self {
        Self { is_heard: true, ..Self::default() }
    }

    /// Records a message sent over `hop`.
    pub fn hear(&mut self, hop: Hop, body: &Body) {
        if !self.is_heard || self.needless.is_some() {
            return;
        }
        let what = match body {
            Body::Request { request: Request::Probe, .. }
            | Body::Response { response: Response::Alive { .. }, .. }
            | Body::Leaving
            | Body::Testimony(_)
            | Body::Cast { .. } => return,
            Body::Request { id, request: Request::Summarize(_) | Request::Fetch { .. } }
                if id.is_background() =>
            {
                *self.pulls.entry(hop).or_default() += 1;
                return;
            }
            // Background work is judged by its requests.
            Body::Response { id, .. } if id.is_background() => return,
            Body::NodeStatus(_) => {
                let count = self.statuses.entry(hop).or_default();
                *count += 1;
                if *count <= STATUSES_MAX {
                    return;
                }
                format!("says how it is {count} times in {LISTENED_FOR:?}")
            }
            Body::Request { request, .. } => format!("asks for {}", of_request(request)),
            Body::Response { .. } => "answers".to_owned(),
            Body::Ring(ring) => format!("tells ring {}", ring.epoch()),
            Body::Paxos(_) => "speaks of another ring".to_owned(),
        };
        self.needless = Some(format!("{}, which nobody needs: {hop}", what));
    }

    /// Checks that an exchange with this interval needed one request a round for each partition.
    ///
    /// # Errors
    /// The first link that carried more.
    pub fn check_pulls(&self, every: Duration, partitions: Partitions) -> Result<(), Violation> {
        // Clocks drift, and a round may be under way when listening begins.
        let rounds = LISTENED_FOR.as_nanos() / every.as_nanos() + 2;
        let most = rounds * u128::from(partitions.count());
        match self.pulls.iter().find(|(_, count)| u128::from(**count) > most) {
            None => Ok(()),
            Some((hop, count)) => Err(Violation::new(
                NAME,
                format!("at rest a node sends {count} requests of the exchange: {hop}"),
            )),
        }
    }

    /// Checks that no unnecessary message was sent.
    ///
    /// # Errors
    /// The first unnecessary message.
    pub fn check(&self) -> Result<(), Violation> {
        match &self.needless {
            None => Ok(()),
            Some(text) => Err(Violation::new(NAME, format!("at rest a node {text}"))),
        }
    }
}

fn of_request(request: &Request) -> &'static str {
    match request {
        Request::Execute(_) | Request::Query(_) | Request::Forward { .. } => "a command",
        Request::Apply { .. } => "a write",
        Request::Change(_) => "a change",
        Request::Fetch { .. } => "records",
        Request::Copy { .. } => "a copy",
        Request::Compare { .. } | Request::Offer { .. } | Request::Summarize(_) => "a comparison",
        Request::Cancel { .. } | Request::Probe => "nothing",
    }
}

#[cfg(test)]
mod tests {
    use peer_ring_core::id::{ActorId, NodeId, PartitionId, RequestIds};

    use super::*;
    use crate::world::NodeIndex;

    const HOP: Hop = Hop { from: NodeIndex(0), to: NodeIndex(1) };

    fn said(request: Request) -> Result<(), Violation> {
        let id = RequestIds::new(ActorId::Control, NodeId(1)).draw();
        let mut talk = IdleTraffic::begin();
        talk.hear(HOP, &Body::Request { id, request });
        talk.check()
    }

    #[test]
    fn who_is_at_rest_asks_only_whether_others_are_there() {
        assert_eq!(said(Request::Probe), Ok(()));
        let fetch = Request::Compare {
            partition: PartitionId(0),
            after: None,
            until: None,
            digest: 0,
            asks_back: false,
        };
        assert!(said(fetch).unwrap_err().text.ends_with("n1 -> n2"));
    }
}
