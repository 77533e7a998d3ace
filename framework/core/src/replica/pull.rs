//! A pull: one replica fetches the records that another owner has and it lacks.
//!
//! The replica sends the hash of its table. Where hashes differ, it descends the other owner's hash
//! tree (`table/tree.rs`) down to lists of keys, and fetches the fresher records. One request is in flight
//! at a time. The [exchange](crate::handoff::exchange) decides when a pull starts.

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::entry::Entry;
use crate::id::Seat;
use crate::peer::{Request, Response, Summarize, Summarized};
use crate::rare::{Mark, reached};
use crate::record::Freshness;
use crate::refusal::Refusal;
use crate::replica::changes::check_credible;
use crate::replica::checkpoint::Proof;
use crate::replica::{Out, ReplicaStore, Room};
use crate::table::tree::{self, Branch, Summary};
use crate::watermarks::{Lag, Watermark, Watermarks};

/// The state of a pull after a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PullState {
    /// It needs another request.
    Continues,
    /// The replica holds all that the other owner held at the start.
    Done,
    /// It has ended without the records for which there is no memory.
    Partial,
    /// It must start again.
    Failed,
}

/// A pull in progress.
pub(super) struct Pull {
    /// The other owner's watermarks in its first response.
    theirs: Option<Watermarks>,
    /// The branches that may differ. The last one is next.
    branches: Vec<Branch>,
    /// The keys to fetch before that, and what the other owner holds under them.
    keys: Vec<(Bytes, Freshness)>,
    /// This replica's `collected` watermark at the last request.
    collected: (Watermark, Lag),
    /// Whether records were skipped for lack of memory.
    is_partial: bool,
    /// What it will have shown about the replica being whole.
    pub proof: Proof,
}

impl ReplicaStore {
    /// The next request of the pull from `owner`, or the first of a new pull.
    pub(super) fn pull_request(&mut self, owner: Seat, asks_back: bool) -> Request {
        let (partition, marks) = (self.partition, self.collector.marks);
        let mut pull = self.pulls.remove(&owner).unwrap_or_else(|| Pull {
            theirs: None,
            branches: vec![Branch::ROOT],
            keys: Vec::new(),
            collected: Default::default(),
            is_partial: false,
            proof: Proof::Quiet,
        });
        pull.collected = (marks.collected, marks.lag);
        // A pull from another owner may have brought them meanwhile.
        pull.keys.retain(|(key, it)| self.lacks(key, *it, Watermark::NONE));
        let request = match pull.branches.last() {
            Some(&branch) if pull.keys.is_empty() => {
                let hash = tree::hash(self.table.as_ref(), branch);
                Request::Summarize(Summarize { partition, branch, hash, marks, asks_back }.into())
            }
            Some(_) | None => Request::Fetch {
                partition,
                keys: pull.keys.iter().map(|it| it.0.clone()).collect(),
            },
        };
        self.pulls.insert(owner, pull);
        request
    }

    /// Answers another owner's pull.
    pub(super) fn summarize(
        &mut self,
        now: Now,
        request: &Summarize,
        out: &mut Outbox<Out>,
    ) -> Response {
        if !self.place.has_caught_up() || self.is_rolled_back(now, request.marks, out) {
            return Response::Refused(Refusal::Recovering);
        }
        self.learn(now, request.marks, out);
        if self.collector.is_removing() {
            return Response::Refused(Refusal::Overloaded);
        }
        let summary = tree::summarize(self.table.as_ref(), request.branch, request.hash);
        let is_settled =
            self.place.ring().is_some_and(|it| it.has_generations()) && self.is_settled();
        Response::Summarized(Summarized { summary, marks: self.collector.marks, is_settled }.into())
    }

    /// Handles the response of `owner` to the last request of a pull.
    pub(super) fn pulled(
        &mut self,
        now: Now,
        owner: Seat,
        response: Response,
        out: &mut Outbox<Out>,
    ) -> PullState {
        let Some(mut pull) = self.pulls.remove(&owner).filter(|_| self.place.has_caught_up())
        else {
            return PullState::Failed;
        };
        let taken = match response {
            Response::Summarized(it) if self.is_rolled_back(now, it.marks, out) => None,
            Response::Summarized(summarized) => {
                self.learn(now, summarized.marks, out);
                if pull.theirs.is_none() && !summarized.is_settled {
                    pull.proof = pull.proof.min(Proof::Covered);
                }
                pull.theirs.get_or_insert(summarized.marks);
                self.take_summary(now, &mut pull, summarized.summary)
            }
            Response::Fetched { records } => self.take_fetched(&mut pull, records),
            _ => None,
        };
        let has_ended = pull.branches.is_empty() && pull.keys.is_empty();
        match taken.and(pull.theirs) {
            None => PullState::Failed,
            Some(_) if has_ended && pull.is_partial => PullState::Partial,
            Some(theirs) if has_ended => {
                self.note_proof(owner, pull.proof);
                self.note_pull(now, owner, theirs, out);
                PullState::Done
            }
            Some(_) => {
                self.pulls.insert(owner, pull);
                PullState::Continues
            }
        }
    }

    fn take_summary(&self, now: Now, pull: &mut Pull, summary: Summary) -> Option<()> {
        // During a removal most branches differ, for no reason.
        let branch = pull.branches.pop().filter(|_| !self.collector.is_removing())?;
        match summary {
            Summary::Same => {}
            Summary::Keys(mut held) => {
                // The other owner's sweep may not have reached a value that was collected here.
                held.retain(|(key, it)| {
                    !(it.is_expired(now.wall)
                        && self.is_collected(key, *it)
                        && self.table.get(key).is_none())
                });
                held.retain(|(key, it)| self.lacks(key, *it, Watermark::NONE));
                pull.keys = held;
                // A full replica still takes the deletes that free it.
                if self.pressure.room == Room::Full {
                    pull.is_partial |=
                        pull.keys.extract_if(.., |(key, _)| self.table.get(key).is_none()).count()
                            > 0;
                }
            }
            Summary::Children(theirs) => {
                reached(Mark::TreeDescended);
                let own = tree::children(self.table.as_ref(), branch);
                for index in (0..tree::FANOUT).filter(|at| ![0, own[*at]].contains(&theirs[*at])) {
                    pull.branches.push(branch.child(index)?);
                }
            }
        }
        Some(())
    }

    fn take_fetched(&mut self, pull: &mut Pull, mut records: Vec<Entry>) -> Option<()> {
        // The response may be older than a tombstone that was removed since the request.
        if pull.collected != (self.collector.marks.collected, self.collector.marks.lag) {
            return None;
        }
        // A response may end early. It omits the keys whose records are gone.
        let answered = match records.last() {
            Some(last) => pull.keys.iter().position(|(key, _)| *key == last.key)? + 1,
            None => pull.keys.len(),
        };
        pull.keys.drain(..answered);
        if self.pressure.room == Room::Full {
            let grows = |entry: &mut Entry| self.would_grow(std::slice::from_ref(entry));
            pull.is_partial |= records.extract_if(.., grows).count() > 0;
        }
        check_credible(&records).ok()?;
        if self.note_repair(&records) {
            pull.proof = pull.proof.min(Proof::Covered);
        }
        self.note_displaced(&records);
        if self.store_fresher(&records, Watermark::NONE) > 0 {
            reached(Mark::RecordPulled);
        }
        Some(())
    }
}
