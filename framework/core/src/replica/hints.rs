//! Hints: the writes that a fallback holds for a partition that it does not own.
//!
//! A fallback runs a sloppy write on its own table of the partition. That table is then orphaned,
//! like a former owner's. So it is persisted, and [outgoing handoff](crate::handoff::outgoing) gives
//! it to whoever owns the partition by then. It is dropped only when every owner holds all of it.
//! The window and the bound on bytes refuse new hints. They never drop one that was acknowledged.
//!
//! An owner ignores a record below its fence, since the key may have been deleted (`collect.rs`).
//! So the fence must not pass a hint. Before an owner raises it, it [polls](crate::handoff::poll)
//! all members that are no owners. A member agrees when it has no records of the partition, and
//! from then on treats a hint below that fence as superseded.
//!
//! A member that restarts or joins after a poll does not know the fence. It may take a hint below
//! it, if the writer's clock lags by more than the grace period of tombstones.

use std::time::Duration;

use crate::actor::{Instant, Now, Outbox};
use crate::app::Grant;
use crate::change::ReadVote;
use crate::hlc::Stamp;
use crate::peer::{Execute, Request, Response, Summarized};
use crate::rare::{Mark, reached};
use crate::record::Version;
use crate::refusal::Refusal;
use crate::replica::execute::Run;
use crate::replica::{NotDone, Out, ReplicaStore, Room};
use crate::table::tree::Summary;
use crate::watermarks::{Watermark, Watermarks};

/// One replica's state as a fallback.
#[derive(Default)]
pub(super) struct Hints {
    /// How long new hints are taken; `None` if no app has sloppy writes.
    pub window: Option<Duration>,
    /// When the oldest hint was taken, or the first one since a restart.
    pub since: Option<Instant>,
    /// Has the highest fence that this replica has agreed to. It is not raised yet, so it must not
    /// reach the owners from here.
    pub marks: Watermarks,
    pub stored: u64,
    pub refused: u64,
}

impl ReplicaStore {
    /// Lets this replica take hints for `window`, and makes its fences wait for those of others.
    pub fn take_hints_for(&mut self, window: Option<Duration>) {
        self.hints.window = window;
    }

    /// Whether the replica may hold hints. After a restart they look like a former owner's records.
    #[must_use]
    pub fn has_hints(&self) -> bool {
        self.hints.window.is_some() && self.is_orphaned()
    }

    /// Answers a request under the current layout, in which this node has no replica.
    pub(super) fn answer_as_fallback(
        &mut self,
        now: Now,
        request: &Request,
        out: &mut Outbox<Out>,
    ) -> Result<Response, NotDone> {
        match request {
            Request::Execute(execute @ Execute { stamp: Some(stamp), .. })
                if self.is_hintable(execute) =>
            {
                self.store_hint(now, execute, *stamp, out)
            }
            Request::Summarize(poll) => Ok(self.answer_poll(poll.marks.fence)),
            _ => Err(Refusal::NotOwner.into()),
        }
    }

    fn is_hintable(&self, execute: &Execute) -> bool {
        let is_hintable =
            self.hints.window.is_some() && self.apps.is_sloppy(execute.app, &execute.command);
        crate::planted!("hint-counted-as-strict", is_hintable, true)
    }

    fn store_hint(
        &mut self,
        now: Now,
        execute: &Execute,
        stamp: Version,
        out: &mut Outbox<Out>,
    ) -> Result<Response, NotDone> {
        let held_for = self.hints.since.map_or(Duration::ZERO, |since| now.tick.since(since));
        let is_too_late = self.hints.window.is_some_and(|window| held_for >= window);
        let has_no_room = self.pressure.are_hints_full || self.pressure.room < Room::Free;
        // A switch of shape counts on there being no hint. Records that predate a merge may all be set aside.
        if is_too_late || has_no_room || self.place.is_paused() || self.provenance().predates_merge
        {
            reached(Mark::HintRefused);
            self.hints.refused += 1;
            return Err(Refusal::Overloaded.into());
        }
        // Any fence of an earlier layout may have been raised without this node.
        self.agree_to(Watermark { epoch: self.place.layout_epoch(), stamp: Stamp::ZERO });
        let (app, command, grant) = (execute.app, &execute.command, Grant::Write(stamp));
        let run = Run { app, command, grant, wants_seen: false, is_change: false, pending: &[] };
        let reply = self.run(now, run, out)?;
        if self.effects.has_looked.get() {
            return Err(Refusal::BadCommand.into());
        }
        if let Some(by) = self.effects.superseded {
            return Ok(Response::superseded(by));
        }
        if self.store_writes()? > 0 {
            reached(Mark::HintStored);
            self.hints.stored += 1;
            self.hints.since.get_or_insert(now.tick);
            out.push(Out::Hinted);
        }
        Ok(Response::Executed { reply, seen: self.effects.take_seen(), vote: ReadVote::default() })
    }

    fn answer_poll(&mut self, fence: Watermark) -> Response {
        if crate::planted!("fence-passes-hints", self.is_orphaned(), false) {
            reached(Mark::HintHoldsFence);
            return Response::Refused(Refusal::Overloaded);
        }
        if !crate::planted!("hint-below-the-fence") {
            self.agree_to(fence);
        }
        Response::Summarized(
            Summarized { summary: Summary::Same, marks: Watermarks::NONE, is_settled: false }
                .into(),
        )
    }

    fn agree_to(&mut self, fence: Watermark) {
        let agreed = &mut self.hints.marks.fence;
        *agreed = fence.max(*agreed).max(self.collector.marks.fence);
    }
}
