//! A **run**: neighbours in a pipeline that travel as one change. Each has its own reply, and its own errors.
//!
//! The store refuses a change as a whole, for instance when one of its commands needs memory that is not there, or
//! together they are too much work. Nothing
//! has then happened, so the commands are sent again, one after the other.

use peer_ring_core::failure::Failure;

use super::node::NodeRequests;
use super::reply_format::StoreResult;
use crate::app::Reply;
use crate::redis::{Op, PIPELINE, Program, is_too_much_work};

/// The part in the tag of a command that is sent again. That of a whole run is its length, which is less.
const ALONE: u32 = 1 << 16;

/// A run of several commands, of which all or one are in flight.
pub struct SentRun {
    /// The whole run, or else the commands that wait for the one in flight.
    program: Box<Program>,
}

impl SentRun {
    /// Sends the ops of `program` as a run. A single one is an ordinary request, of which nothing is kept.
    #[inline]
    pub fn send(program: Program, requests: &mut NodeRequests<'_>) -> Option<Self> {
        let count = program.ops.len() as u32;
        let program = requests.ask_run(count, sealed(program), &[]);
        (count > 1).then_some(Self { program })
    }

    /// Gives `take` the answer to each command that this one settles, in order. Returns the run if it has others.
    pub fn answer(
        mut self,
        part: u32,
        answer: StoreResult,
        mut take: impl FnMut(StoreResult),
    ) -> Option<Self> {
        let ops = &mut self.program.ops;
        if part == ALONE {
            take(answer);
        } else if answer.as_ref().map_or_else(may_be_of_one_command, was_too_much_work) {
            ops.drain(..ops.len() - part as usize);
        } else {
            share_out(answer, part as usize, take);
            return None;
        }
        (!ops.is_empty()).then_some(self)
    }

    /// Sends the first of those others. No later request on one of their keys can overtake the rest.
    #[cold]
    pub fn send_next(&mut self, requests: &mut NodeRequests<'_>) {
        let ops = vec![self.program.ops.remove(0)];
        let alone = Program { ops, watched: Vec::new(), ..*self.program };
        requests.ask_run(ALONE, alone.into(), &self.program.ops);
    }
}

/// The change for a run whose ops are those of `program`.
pub(super) fn sealed(mut program: Program) -> Box<Program> {
    if program.ops.len() > 1 && !program.ops.iter().all(|op| matches!(op, Op::Collection(_))) {
        program.ops.insert(0, Op::Say(PIPELINE));
    }
    program.into()
}

/// Whether nothing has happened, and the same commands might succeed without one of them. `BadCommand` may also
/// stand for a reply that could not be read.
fn may_be_of_one_command(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::OutOfMemory { may_have_happened: false }
            | Failure::UnreadableRecord
            | Failure::Panicked
    )
}

fn was_too_much_work(reply: &Reply) -> bool {
    matches!(reply, Reply::Redis(Some(replies)) if replies.first().is_some_and(is_too_much_work))
}

/// Gives `take` the answer to each of the `count` commands of a run, in order.
pub(super) fn share_out(answer: StoreResult, count: usize, take: impl FnMut(StoreResult)) {
    match answer {
        Ok(Reply::Redis(Some(replies))) if (count..=count + 1).contains(&replies.len()) => {
            // The first may be that of the mark.
            let marks = peer_ring_core::planted!("mark-is-a-reply", replies.len() - count, 0);
            let own = |reply| Ok(Reply::Redis(Some(vec![reply])));
            replies.into_iter().skip(marks).take(count).map(own).for_each(take);
        }
        other => std::iter::repeat_n(other, count).for_each(take),
    }
}
