//! An operator's order to continue without lost nodes is executed if no ring could be decided
//! otherwise, or if a partition has lost most of its owners. In other cases it is rejected.
//!
//! Such an order discards any state that only the lost nodes had, so it must never do more than
//! necessary.

use peer_ring_core::id::{Epoch, NodeName, Seat};
use peer_ring_core::reconfiguration::policy::OrderRefused;
use peer_ring_core::ring::{Ring, Tenure};

use crate::check::Violation;
use crate::topology::NodeIndex;

/// The name of this checker.
pub const NAME: &str = "orders";

/// The outcomes of orders.
#[derive(Debug, Default)]
pub struct Orders {
    /// The remaining and total voters at the last order; `None` if there is no ring.
    left: Option<(usize, usize)>,
    /// Whether the last one left some partition with a minority of its copies.
    lacks_copies: bool,
    /// Whether an owner that lacks records waits for a lost one. In a move it may wait for others.
    is_starved: bool,
    /// The joining and leaving members that the last one did not name. Only they may be asked for.
    movers: Vec<NodeName>,
    asks_for_movers: bool,
    is_to_be_tried_again: bool,
    wrong: Option<String>,
}

impl Orders {
    /// Records that a node which knows `ring` is about to be ordered to continue without `lost`. It
    /// has been told that the members `incomplete` lack records while some of the lost are away.
    pub fn expect(&mut self, ring: Option<&Ring>, lost: &[NodeName], incomplete: &[Seat]) {
        self.expect_with_back(ring, lost, &[], incomplete);
    }

    /// As [`Self::expect`], where the nodes `back` are among the lost and have returned empty. The order may then be
    /// refused, since an owner that recovers need not be waiting for those that are still away.
    pub(crate) fn expect_with_back(
        &mut self,
        ring: Option<&Ring>,
        lost: &[NodeName],
        back: &[Seat],
        incomplete: &[Seat],
    ) {
        (self.is_to_be_tried_again, self.asks_for_movers) = (false, false);
        let is_lost = |seat: &Seat| lost.iter().any(|name| name.seat() == *seat);
        self.lacks_copies = ring.is_some_and(|ring| {
            ring.partitions().iter().any(|partition| {
                let owners = ring.owners(partition, ring.replicas());
                let waits = owners.iter().any(|seat| is_lost(seat) && !back.contains(seat));
                let lacks = |seat: &&Seat| is_lost(seat) || waits && incomplete.contains(seat);
                owners.iter().filter(lacks).count() * 2 > owners.len()
            })
        });
        let is_settled = ring.is_some_and(|ring| !ring.is_moving());
        self.is_starved =
            self.lacks_copies && is_settled && !incomplete.is_empty() && back.is_empty();
        let members = ring.iter().flat_map(|ring| ring.members());
        let movers = members.filter(|it| it.tenure != Tenure::Member && !is_lost(&it.seat()));
        self.movers = movers.map(|it| it.name.clone()).collect();
        self.left = ring.map(|ring| {
            let voters = ring.voters();
            let stays = |seat: &&_| !lost.iter().any(|name| name.seat() == **seat);
            (voters.iter().filter(stays).count(), voters.len())
        });
    }

    /// Records the response of `node`.
    pub fn answer(&mut self, node: NodeIndex, result: &Result<Epoch, OrderRefused>) {
        self.is_to_be_tried_again = match result {
            Err(OrderRefused::NotLost { .. } | OrderRefused::Unreachable { .. }) => true,
            // No cluster is founded without a node until that node is seen to be missing.
            Err(_) => self.left.is_none(),
            Ok(_) => false,
        };
        self.asks_for_movers = matches!(result, Err(OrderRefused::Unreachable { .. }));
        let Some((left, voters)) = self.left else {
            return;
        };
        let is_needed = left * 2 <= voters;
        let what = match result {
            Ok(_) if !is_needed && !self.lacks_copies => "goes on without the others",
            Err(OrderRefused::NotNeeded) if is_needed || self.is_starved => {
                "does not go on without the others"
            }
            Err(OrderRefused::Unreachable { members })
                if !members.iter().all(|it| self.movers.contains(it)) =>
            {
                "waits for a node that is named, or neither joins nor leaves"
            }
            Ok(_) | Err(_) => return,
        };
        self.wrong.get_or_insert(format!("{left} of {voters} voters are left, and {node} {what}"));
    }

    /// Whether the last order came too early.
    #[must_use]
    pub fn is_to_be_tried_again(&self) -> bool {
        self.is_to_be_tried_again
    }

    /// Whether the last order was refused for want of a joining or leaving member.
    pub(crate) fn asks_for_movers(&self) -> bool {
        self.asks_for_movers
    }

    /// Checks that each order was correctly executed or rejected.
    ///
    /// # Errors
    /// The first order that was not.
    pub fn check(&self) -> Result<(), Violation> {
        match &self.wrong {
            None => Ok(()),
            Some(text) => Err(Violation::new(NAME, text.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(
        left: usize,
        voters: usize,
        result: Result<Epoch, OrderRefused>,
    ) -> Result<(), Violation> {
        let mut orders = Orders { left: Some((left, voters)), ..Orders::default() };
        orders.answer(NodeIndex(0), &result);
        orders.check()
    }

    #[test]
    fn an_order_is_needed_where_no_more_than_half_are_left() {
        let refused = || Err(OrderRefused::NotNeeded);
        assert_eq!((verdict(1, 2, Ok(Epoch(7))), verdict(2, 3, refused())), (Ok(()), Ok(())));
        assert!(
            verdict(2, 4, refused())
                .unwrap_err()
                .text
                .ends_with("n1 does not go on without the others")
        );
        assert!(
            verdict(3, 5, Ok(Epoch(7))).unwrap_err().text.starts_with("3 of 5 voters are left")
        );
    }

    #[test]
    fn an_order_waits_for_no_settled_member() {
        let members = vec![NodeName::new("n2").unwrap()];
        assert!(verdict(1, 3, Err(OrderRefused::Unreachable { members })).is_err());
    }

    #[test]
    fn who_is_not_missed_yet_is_spoken_of_again() {
        let mut orders = Orders::default();
        let name = NodeName::new("n2").unwrap();
        orders.answer(NodeIndex(0), &Err(OrderRefused::NotLost { name }));
        assert!(orders.is_to_be_tried_again());
        orders.expect(None, &[], &[]);
        assert!(!orders.is_to_be_tried_again());
    }
}
