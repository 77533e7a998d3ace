//! The reply of a write that reads what it replaces, such as a delete, after several attempts.
//!
//! A later attempt may not see what the write has replaced. A replica that runs it again reads the write itself: its
//! answer is an **echo**. And an owner that leads it reads only its own copy, which may have missed a write. So the
//! first answer of each replica is kept. Under the same stamp it stands in for that replica's echo. Under a later stamp
//! the freshest of them goes to the app with the last reply, since only the app knows which part of a reply it needs.

use bytes::Bytes;
use smallvec::SmallVec;

use crate::app::{Answers, Reconcile, seen};
use crate::coordinator::Coordinator;
use crate::coordinator::op::{Op, ReplicaAnswer, Stage};
use crate::coordinator::read::{all_saw_the_same, freshest};
use crate::failure::Failure;
use crate::id::Seat;
use crate::record::Version;

/// The first answer of each replica to each stamp of a write, oldest first.
#[derive(Debug, Default)]
pub struct FirstAnswers(Vec<FirstAnswer>);

#[derive(Debug)]
struct FirstAnswer {
    stamp: Version,
    from: Seat,
    reply: Bytes,
    seen: Bytes,
}

impl FirstAnswers {
    fn find(&self, stamp: Version, from: Seat) -> Option<&FirstAnswer> {
        self.0.iter().find(|it| (it.stamp, it.from) == (stamp, from))
    }

    /// Keeps an answer, unless that replica has answered under this stamp before.
    pub fn note(&mut self, stamp: Version, from: Seat, reply: Bytes, seen: Bytes) {
        if self.find(stamp, from).is_none() {
            self.0.push(FirstAnswer { stamp, from, reply, seen });
        }
    }

    /// A replica's reply and read set, or its first ones if these are an echo.
    pub fn before(&self, stamp: Version, from: Seat, reply: Bytes, seen: Bytes) -> (Bytes, Bytes) {
        let first = self.find(stamp, from).filter(|_| is_echo(&seen, stamp));
        first.map_or((reply, seen), |it| (it.reply.clone(), it.seen.clone()))
    }

    fn stamp(&self) -> Option<Version> {
        self.0.first().map(|it| it.stamp)
    }

    /// The freshest reply under the first stamp.
    pub fn reply(&self) -> Option<Bytes> {
        let stamp = self.stamp()?;
        let first = (0..).zip(self.0.iter().filter(|it| it.stamp == stamp));
        let mut answers = first
            .map(|(replica, it)| ReplicaAnswer {
                replica,
                reply: it.reply.clone(),
                seen: it.seen.clone(),
            })
            .collect();
        drop_echoes(&mut answers, stamp);
        Some(answers.swap_remove(freshest(&answers)).reply)
    }
}

impl Coordinator {
    /// The reply of `op`, whose last attempt has replied `last`.
    #[inline]
    pub(super) fn with_first_reply(&mut self, op: &Op, last: Bytes) -> Result<Bytes, Failure> {
        let Some(stamp) = op.first_answers.stamp() else {
            return Ok(last);
        };
        let has_one_stamp = matches!(&op.stage, Stage::Write(it) if it.stamp == stamp);
        if has_one_stamp
            || op.plan.reconcile == Reconcile::Freshest
            || crate::planted!("leader-replies-alone")
        {
            return Ok(last);
        }
        let others = op.first_answers.reply().into_iter().collect();
        // The write succeeded, even if its reply cannot be determined.
        self.reconcile(op, Answers { freshest: last, others }).map_err(|_| op.not_met(true))
    }
}

/// Whether the read set `seen` has a record of the write `stamp`.
fn is_echo(seen: &Bytes, stamp: Version) -> bool {
    let reads = seen::entries(seen.clone()).unwrap_or_default();
    reads.iter().any(|(_, freshness)| freshness.version == stamp)
}

/// Drops the echoes of the write `stamp`, if there is another answer.
pub(super) fn drop_echoes(answers: &mut SmallVec<[ReplicaAnswer; 3]>, stamp: Version) {
    if !all_saw_the_same(answers) && !answers.iter().all(|it| is_echo(&it.seen, stamp)) {
        answers.retain(|it| !is_echo(&it.seen, stamp));
    }
}
