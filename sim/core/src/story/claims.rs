//! Each checker's guarantee in one sentence, for violation reports.

use std::collections::BTreeSet;

use crate::check::{
    collected, convergence, dropped, idle, links, liveness, moves, orders, overdue, prompt,
    proposals, recovering, registers, resources, ring, sealed, shape, strays, votes,
};
use crate::story::words::Claims;
use crate::story::{Story, Violation};

/// The guarantees that are checked for every app.
pub const OF_ALL: Claims = &[
    ("panic", "no node panics"),
    (convergence::NAME, "in the end all owners of a key hold the same"),
    (collected::NAME, "no tombstone that is due is left in the end"),
    (dropped::NAME, "nobody drops a record before every owner holds it"),
    (links::NAME, "a hello for another node ends no link, and a peer without a link is down"),
    (liveness::NAME, "a cluster in which nothing is wrong any more works again, and soon"),
    (idle::NAME, "a cluster in which nothing is wrong, and that nobody asks anything, is at rest"),
    (moves::NAME, "a change copies no more than it must, and leaves out no more than may be lost"),
    (
        orders::NAME,
        "nodes go on without others by an operator's order where half or more of the voters are gone, \
         or most owners of a partition, and only there",
    ),
    (overdue::NAME, "a command that is handed on is begun within its time or not at all"),
    (prompt::NAME, "a command is done, and soon, while a quorum is up, linked and awake"),
    (proposals::NAME, "a node proposes only changes that the statuses of its peers support"),
    (
        registers::NAME,
        "a slot has one batch, and no acceptor of changes forgets or invents a decision",
    ),
    (
        recovering::NAME,
        "a recovering replica counts for nothing that a lost record could contradict",
    ),
    (sealed::NAME, "no write is stamped under a layout that most owners have never known"),
    (resources::NAME, "nothing is kept for ever, and nothing grows without bound"),
    (ring::NAME, "all nodes mean the same ring by an epoch, and none goes back to an earlier one"),
    (
        shape::NAME,
        "a switch of partitions or quorums follows a pause that has closed all registers, and moves no record",
    ),
    (strays::NAME, "in the end records lie on the owners of their key, and nowhere else"),
    (votes::NAME, "a voter never goes back behind a ballot that it nor forgets a vote"),
];

impl Story {
    /// Records the violation, its checker, and the operations to blame.
    ///
    /// The detection time is when the last of these operations returned, or the end of the story if
    /// there are none.
    pub fn accuse(
        &mut self,
        class: &str,
        checker: &str,
        text: &str,
        guilty: impl IntoIterator<Item = u64>,
    ) {
        let guilty: Vec<u64> = guilty.into_iter().collect();
        let (mut at, mut keys, mut partitions) = (None, BTreeSet::new(), BTreeSet::new());
        for operation in &mut self.operations {
            if guilty.contains(&operation.id) {
                operation.is_guilty = true;
                keys.insert(operation.key);
                partitions.insert(operation.partition);
                at = at.max(Some(operation.returned.unwrap_or(operation.invoked)));
            }
        }
        self.violation = Some(Violation {
            class: class.to_owned(),
            checker: checker.to_owned(),
            claim: of(checker, self.claims).unwrap_or_default().to_owned(),
            text: text.to_owned(),
            at: at.unwrap_or(self.end),
            keys,
            partitions,
            ring: None,
        });
    }
}

/// What a checker claims, if that is known.
pub fn of(checker: &str, more: Claims) -> Option<&'static str> {
    let mut all = OF_ALL.iter().chain(more);
    all.find(|(name, _)| *name == checker).map(|(_, claim)| *claim)
}
