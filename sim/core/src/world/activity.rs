//! Activities: the purposes of messages that faults can target.

use peer_ring_core::peer::{Body, Request, Response};
use peer_ring_core::reconfiguration::paxos::PaxosMessage;
use peer_ring_core::ring::{Reason, Ring};

/// The purpose of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Activity {
    /// A write.
    Write,
    /// A node coordinates a command for a node that is not an owner.
    Forward,
    /// Stale replicas are brought up to date.
    Repair,
    /// A recovering replica is filled.
    Fill,
    /// A node proposes the next ring.
    Propose,
    /// The ring is about to start moving, or has started.
    Move,
    /// Replicas are copied while the ring moves.
    Sync,
    /// The ring is about to settle, or has settled.
    Settle,
    /// A replica that the node no longer owns is compared with those of the new owners.
    Drain,
    /// Changes are about to pause for a switch of shape, or have paused.
    Pause,
    /// The shape is about to switch, or has switched.
    Switch,
}

impl Activity {
    /// All activities.
    pub const ALL: [Self; 11] = [
        Self::Write,
        Self::Forward,
        Self::Repair,
        Self::Fill,
        Self::Propose,
        Self::Move,
        Self::Sync,
        Self::Settle,
        Self::Drain,
        Self::Pause,
        Self::Switch,
    ];
    /// The activities of a cluster whose members change.
    pub const CHURN: [Self; 9] = [
        Self::Write,
        Self::Forward,
        Self::Repair,
        Self::Fill,
        Self::Propose,
        Self::Move,
        Self::Sync,
        Self::Settle,
        Self::Drain,
    ];
    /// The activities of a cluster with fixed membership.
    pub const USUAL: [Self; 4] = [Self::Write, Self::Forward, Self::Repair, Self::Fill];

    /// The activity of a message, if any. `is_moving` returns whether the sender's ring is moving.
    #[must_use]
    pub fn of(body: &Body, is_moving: impl FnOnce() -> bool) -> Option<Self> {
        match body {
            Body::Request { id, request } => match request {
                Request::Execute(execute) if execute.stamp.is_some() => Some(Self::Write),
                Request::Apply { .. } if id.is_background() => Some(Self::Drain),
                Request::Apply { .. } | Request::Change(_) => Some(Self::Write),
                Request::Forward { .. } => Some(Self::Forward),
                Request::Fetch { .. } => Some(Self::Repair),
                Request::Copy { .. } => Some(Self::of_copy(is_moving())),
                Request::Compare { .. } | Request::Offer { .. } => Some(Self::Drain),
                Request::Execute(_)
                | Request::Query(_)
                | Request::Summarize(_)
                | Request::Cancel { .. }
                | Request::Probe => None,
            },
            Body::Response { id, response } => match response {
                Response::Forwarded(_) => Some(Self::Forward),
                Response::Fetched { .. } => Some(Self::Repair),
                Response::Copied { .. } => Some(Self::of_copy(is_moving())),
                Response::Compared { .. } | Response::Lacking { .. } => Some(Self::Drain),
                Response::Applied if id.is_background() => Some(Self::Drain),
                Response::Applied | Response::Voted(_) => Some(Self::Write),
                Response::Executed { .. }
                | Response::Queried(_)
                | Response::Superseded { .. }
                | Response::Summarized(_)
                | Response::Alive { .. }
                | Response::Refused(_) => None,
            },
            Body::Paxos(
                PaxosMessage::Prepare { .. }
                | PaxosMessage::Promise { .. }
                | PaxosMessage::Reject { .. },
            ) => Some(Self::Propose),
            Body::Paxos(PaxosMessage::Accept { ring, .. }) | Body::Ring(ring) => {
                Some(Self::of_ring(ring))
            }
            Body::Paxos(PaxosMessage::Accepted { .. }) => {
                Some(if is_moving() { Self::Settle } else { Self::Move })
            }
            Body::Leaving | Body::Testimony(_) | Body::Cast { .. } | Body::NodeStatus(_) => None,
        }
    }

    fn of_copy(is_moving: bool) -> Self {
        if is_moving { Self::Sync } else { Self::Fill }
    }

    fn of_ring(ring: &Ring) -> Self {
        match ring.reason() {
            Reason::Paused => Self::Pause,
            Reason::Reshaped => Self::Switch,
            _ if ring.is_moving() => Self::Move,
            _ => Self::Settle,
        }
    }

    /// Whether the activity is rare.
    #[must_use]
    pub fn is_rare(self) -> bool {
        match self {
            Self::Write => false,
            Self::Forward
            | Self::Repair
            | Self::Fill
            | Self::Propose
            | Self::Move
            | Self::Sync
            | Self::Settle
            | Self::Pause
            | Self::Switch
            | Self::Drain => true,
        }
    }

    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Write => "write",
            Self::Forward => "forward",
            Self::Repair => "repair",
            Self::Fill => "fill",
            Self::Propose => "propose",
            Self::Move => "move",
            Self::Sync => "sync",
            Self::Settle => "settle",
            Self::Drain => "drain",
            Self::Pause => "pause",
            Self::Switch => "switch",
        }
    }
}
