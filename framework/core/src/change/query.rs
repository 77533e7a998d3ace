//! Queries: reads that run once, at the proposer, and need no slot, no receipt and no disk.
//!
//! A proposer is **steady** if its table has all that was decided: the first slot of its ballot is applied, the copy that
//! began then has ended, and its own acceptor has accepted each later decision and promised nothing higher.
//!
//! A query runs on the table of a steady proposer. *Afterwards* enough other acceptors report their promises to make a
//! majority with it. If none is higher than the proposer's ballot, no rival had prepared when the query ran, since a rival's
//! majority would meet this one. Only the proposer decides ([rule 5](crate::change)), so the query has seen every decided
//! batch, and nothing else. It takes effect at the moment that it ran. No clock is involved, except that those acceptors
//! must agree on an expiry that it has found (rule 13).
//!
//! A query that is declined or late has had no effect. It starts again as an ordinary read or change.

use bytes::Bytes;

use crate::actor::Wall;
use crate::change::Ballot;
use crate::id::{AppId, Epoch, PartitionId};

/// What one acceptor is asked for a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// The register's partition.
    pub partition: PartitionId,
    /// The register's replica count.
    pub n: u8,
    /// The partition's layout epoch at the sender.
    pub epoch: Epoch,
    /// The command to run, and its app; `None` asks only for the promise.
    pub command: Option<(AppId, Bytes)>,
}

/// An acceptor's answer to a [`Query`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueryAnswer {
    /// It may not vote, is no steady proposer, or cannot run the command at once.
    Declined,
    /// The highest ballot that it has promised.
    Promised(Ballot),
    /// The command has run.
    Ran(QueryResult),
}

/// What a query has found at a steady proposer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueryResult {
    /// The proposer's ballot.
    pub ballot: Ballot,
    /// The app's reply.
    pub reply: Bytes,
    /// The latest expiry of the records that it took for expired; zero if there is none.
    pub expired: Wall,
}

/// One shard's answers to a list of queries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueryAnswers {
    /// One for each query, in order.
    pub answers: Vec<QueryAnswer>,
    /// The node's wall clock.
    pub wall: Wall,
    /// The node's number of shards. A shard declines the partitions of the others.
    pub shards: u8,
}

impl Query {
    /// The most queries in one list.
    pub const LIST_MAX: usize = 128;
}

impl QueryResult {
    /// Whether an acceptor that gives `answer` at the time `wall` confirms it.
    pub(crate) fn is_confirmed_by(&self, answer: &QueryAnswer, wall: Wall) -> bool {
        let QueryAnswer::Promised(promised) = answer else { return false };
        *promised <= self.ballot
            && crate::planted!("lock-expires-by-a-fast-clock", self.expired <= wall, true)
    }
}
