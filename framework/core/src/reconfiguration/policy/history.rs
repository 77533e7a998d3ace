//! The past rings that this node has seen.

use std::collections::{BTreeMap, VecDeque};

use crate::id::{NodeName, Seat};
use crate::reconfiguration::policy::Past;
use crate::ring::report::Moves;
use crate::ring::{Member, Reason, Ring};

/// The maximum number of rings remembered.
const PAST_MAX: usize = 64;

/// The latest rings, oldest first.
#[derive(Debug, Default)]
pub struct History(VecDeque<Past>);

impl History {
    /// Adds the ring that follows `before`.
    pub fn add(&mut self, ring: &Ring, before: Option<&Ring>) {
        if self.0.len() == PAST_MAX {
            self.0.pop_front();
        }
        let names = |ring: &Ring| -> BTreeMap<Seat, NodeName> {
            let named = |member: &Member| (member.seat(), member.name.clone());
            ring.members().iter().map(named).collect()
        };
        // The first ring that a node meets does not tell who is new in it, unless it founds the cluster.
        let base = before.or((ring.reason() != Reason::Founded).then_some(ring));
        let (now, then) = (names(ring), base.map(names).unwrap_or_default());
        let joined = now.iter().filter(|(seat, _)| !then.contains_key(seat));
        let left = then.iter().filter(|(seat, _)| !now.contains_key(seat));
        self.0.push_back(Past {
            epoch: ring.epoch(),
            reason: match before {
                Some(before)
                    if ring.reason() == Reason::Held && before.agreed() != ring.agreed() =>
                {
                    Reason::Consistency
                }
                Some(_) | None => ring.reason(),
            },
            decided_at: ring.decided_at(),
            joined: joined.map(|(_, name)| name.clone()).collect(),
            left: left.map(|(_, name)| name.clone()).collect(),
            moves: before.map_or_else(Moves::default, |before| ring.moves(before)),
        });
    }

    /// The rings, oldest first.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Past> {
        self.0.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::actor::Wall;
    use crate::id::NodeId;
    use crate::sample;

    #[test]
    fn nobody_has_joined_in_the_first_ring_after_a_restart() {
        let joined = |ring: &Ring| {
            let mut history = History::default();
            history.add(ring, None);
            history.0[0].joined.len()
        };
        let founded = sample::ring(&["a", "b", "c"]);
        let back = Member { id: NodeId(5), ..founded.members()[0].clone() };
        assert_eq!((joined(&founded), joined(&founded.replace(Wall(1), &[back]))), (3, 0));
    }
}
