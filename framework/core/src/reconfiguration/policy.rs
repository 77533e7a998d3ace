//! The policy: what the next ring should be, and when it is time to propose it.
//!
//! Every voter computes this independently, from its peers' statuses and reachability
//! ([`PeerStatuses`]). The reachable voter with the smallest name proposes immediately. Each of the
//! others proposes a little later if nothing has been decided by then. So an unresponsive voter
//! blocks nothing, and concurrent proposals are safe ([`crate::reconfiguration::paxos`]).
//!
//! A member counts as down, or is evicted, only if a majority of the voters report it unreachable.
//! A change waits until no node has joined or left for a while, so nodes that start together cause
//! a single change. No automatic change leaves too few owners, or moves data where it does not fit ([`HeldBack`]).

mod held_back;
mod history;
mod known;
mod next;
mod order;
mod plan;
mod settings;
mod stuck;

pub use held_back::HeldBack;
pub(crate) use held_back::{held_back, misfit};
pub use history::History;
pub use known::PeerStatuses;
pub use next::{Next, Target, can_evict, deposed, starves_without, target};
pub(crate) use next::{
    may_have_lapsed, may_lapse, missing_movers, outnumbered, stranded_without, voters,
};
pub use order::{Change, Define, Order, OrderRefused, Past, Plan};
pub use plan::{MEMBER_DOWN, has_left, ordered, plan, plan_goal, waits};
pub use settings::{ChangeMode, Housekeeping, Settings};
pub use stuck::{Stuck, Wish};
