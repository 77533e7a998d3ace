//! A **run**: neighbours in a pipeline that travel as one change. Each has its own reply, and its own errors.

use super::reply_format::StoreResult;
use crate::app::{Action, Reply};
use crate::redis::{Op, PIPELINE, Program};

/// The command for a run whose ops are those of `program`, and their number.
#[must_use]
pub fn sealed(mut program: Program) -> (u32, Action) {
    let count = program.ops.len() as u32;
    if count > 1 && !program.ops.iter().all(|op| matches!(op, Op::Collection(_))) {
        program.ops.insert(0, Op::Say(PIPELINE));
    }
    (count, Action::Redis(program.into()))
}

/// Gives `take` the answer to each of the `count` commands of a run, in order.
pub fn share_out(answer: StoreResult, count: usize, take: impl FnMut(StoreResult)) {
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
