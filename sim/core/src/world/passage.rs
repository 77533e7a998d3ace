//! What faults do to one message in flight, and when it arrives.

use std::time::Duration;

use crate::world::damage::Damage;
use crate::world::random::Stream;
use crate::world::time::Time;

/// The effect of faults on one message in flight.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Passage {
    /// Whether it is lost.
    pub is_lost: bool,
    /// How much later than usual it arrives.
    pub late_by: Duration,
    /// Whether the message may overtake earlier ones and be overtaken by later ones.
    pub may_overtake: bool,
    /// How long after it the same message arrives again, if it does.
    pub again_after: Option<Duration>,
    /// How its bytes are changed, if they are.
    pub damage: Option<Damage>,
    /// Whether the message is rejected before it leaves its node. The node is notified.
    pub is_refused: bool,
}

/// What a fault remembers from one message to the next.
#[derive(Clone, Debug)]
pub struct Memory {
    /// The fault's random stream.
    pub stream: Stream,
    /// When it began.
    pub began: Time,
    /// The time until which the bandwidth is used up.
    pub busy_until: Time,
}

/// When a message and its duplicate arrive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Arrivals {
    /// When it arrives; `None` when it is lost.
    pub first: Option<Time>,
    /// When it arrives again, if it does.
    pub again: Option<Time>,
    /// The corruption applied in flight, if any.
    pub damage: Option<Damage>,
    /// Whether the message was rejected before it left its node.
    pub is_refused: bool,
}
