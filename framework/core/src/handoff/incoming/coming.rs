//! Handles the response to a page request, or its failure.

use std::time::Duration;

use bytes::Bytes;

use crate::actor::{Now, Outbox};
use crate::entry::Entry;
use crate::handoff::incoming::work::{Scan, Source, Waited};
use crate::handoff::incoming::{IncomingHandoff, Out, PageResult};
use crate::handoff::transfer::{Page, RETRY_PAUSE, Waits, rest_after};
use crate::id::{PartitionId, RequestId, Seat};
use crate::peer::Response;
use crate::rare::{Mark, reached, switched_on};
use crate::replica::PageSource;
use crate::table::page_size::bytes_in;

impl IncomingHandoff {
    pub(super) fn answer(
        &mut self,
        now: Now,
        from: Seat,
        id: RequestId,
        response: Response,
        out: &mut Outbox<Out>,
    ) {
        let Some(page) = self.pages.get_mut(id) else {
            return self.answer_late(now, from, id, &response, out);
        };
        if page.peer != from || page.known.is_some() {
            return;
        }
        let after = page.after.clone();
        self.pages.hear(now.tick, id);
        if switched_on(Mark::PageThrownAway) {
            return self.give_up(now, id, RETRY_PAUSE, None, out);
        }
        if let Response::Copied { records, upto, is_recovering, marks } = response {
            return self.take_in(
                now,
                id,
                records,
                PageSource { after, upto, is_recovering, marks },
                out,
            );
        }
        let (at_least, waits) = rest_after(from, &response);
        self.give_up(now, id, at_least, waits, out);
    }

    /// Uses what is still valid in a response to a page request from an earlier layout.
    fn answer_late(
        &mut self,
        now: Now,
        from: Seat,
        id: RequestId,
        response: &Response,
        out: &mut Outbox<Out>,
    ) {
        if let Response::Copied { records, .. } = response {
            self.pages.allow_for(now.tick, from, bytes_in(records));
        }
        let outdated = self.outdated.remove(&id).filter(|(_, owner)| *owner == from);
        if let Some((partition, _)) = outdated
            && let Response::Copied { is_recovering: true, .. } = response
            && let Some(work) = self.works.get_mut(&partition).filter(|it| it.is_recovering())
        {
            work.learn(from, Source::Recovering);
            self.fulfil(partition, Waited::Little, out);
        }
    }

    fn take_in(
        &mut self,
        now: Now,
        id: RequestId,
        records: Vec<Entry>,
        source: PageSource,
        out: &mut Outbox<Out>,
    ) {
        let Some(page) = self.pages.get_mut(id) else {
            return;
        };
        let partition = page.partition;
        let (upto, is_recovering) = (source.upto.clone(), source.is_recovering);
        let has_lapsed = source.marks.as_ref().is_some_and(|it| it.has_lapsed);
        page.known = Some(PageResult { upto, is_recovering, has_lapsed });
        if records.is_empty() {
            self.counters.pages_same += 1;
            return match source.marks {
                Some(_) => out.push(Out::Merge { partition, id, records, source }),
                None => self.merged(now, id, 0, out),
            };
        }
        let (count, bytes) = (records.len() as u64, bytes_in(&records));
        self.pages.gate.spend(now.tick, bytes);
        self.counters.pages_differing += 1;
        self.counters.records_in += count;
        self.counters.bytes_in += bytes;
        if let Some(work) = self.works.get_mut(&partition) {
            work.records += count;
            work.bytes += bytes;
        }
        out.push(Out::Merge { partition, id, records, source });
    }

    /// Continues after a page's records have been merged.
    pub(super) fn merged(&mut self, now: Now, id: RequestId, news: usize, out: &mut Outbox<Out>) {
        let Some(Page { partition, peer: from, after, known: Some(came), .. }) =
            self.pages.take(id)
        else {
            return;
        };
        let PageResult { upto, is_recovering, has_lapsed } = came;
        let Some(work) = self.works.get_mut(&partition) else {
            return;
        };
        work.end_page(from);
        if has_lapsed {
            work.note_lapsed(from, news > 0);
            self.fulfil(partition, Waited::Little, out);
            let waits = Some(Waits::Recovering(from));
            return self.back_off(now, (partition, from), Duration::ZERO, waits, out);
        }
        if work.salvage(from, &after, is_recovering.then_some(&upto)) {
            self.fulfil(partition, Waited::Little, out);
            return self.go_on(now, partition, Some(from), out);
        }
        let mut walk = match work.source(from) {
            Some(Source::Walking(walk)) => walk.clone(),
            Some(Source::Unknown | Source::Recovering | Source::Copied) | None => Scan::default(),
        };
        // The owner has since reported that it is recovering, which ended that pass.
        if walk.after != after {
            return self.go_on(now, partition, Some(from), out);
        }
        walk.had_news |= news > 0;
        if news > 0 && walk.is_verifying {
            reached(Mark::JoinVerifiedNews);
            self.counters.verify_news += 1;
        }
        work.waits = is_recovering.then_some(Waits::Recovering(from));
        let is_further = |last: &Bytes| after.as_ref().is_none_or(|after| last > after);
        match upto {
            _ if is_recovering => {
                work.learn(from, Source::Recovering);
                work.rest(now.tick, from, RETRY_PAUSE);
            }
            _ if crate::planted!("one-page-is-all") => work.learn(from, Source::Copied),
            None if walk.had_news && !walk.is_verifying => {
                let verifying = Scan { is_verifying: true, ..Scan::default() };
                work.learn(from, Source::Walking(verifying));
            }
            None => work.learn(from, Source::Copied),
            Some(last) if is_further(&last) => {
                reached(Mark::FillManyPages);
                work.learn(from, Source::Walking(Scan { after: Some(last), ..walk }));
            }
            // The owner reports more data, but the page made no progress.
            Some(_) => {
                work.rest(now.tick, from, RETRY_PAUSE);
            }
        }
        self.fulfil(partition, Waited::Little, out);
        self.go_on(now, partition, Some(from), out);
    }

    /// Treats a page as lost and backs off from its owner. Another owner may be tried instead.
    pub(super) fn give_up(
        &mut self,
        now: Now,
        id: RequestId,
        at_least: Duration,
        waits: Option<Waits>,
        out: &mut Outbox<Out>,
    ) {
        if let Some(Page { partition, peer, .. }) = self.pages.take(id) {
            self.back_off(now, (partition, peer), at_least, waits, out);
        }
    }

    fn back_off(
        &mut self,
        now: Now,
        (partition, from): (PartitionId, Seat),
        at_least: Duration,
        waits: Option<Waits>,
        out: &mut Outbox<Out>,
    ) {
        if let Some(work) = self.works.get_mut(&partition) {
            work.waits = waits.or(work.waits);
            if let Some(until) = work.rest(now.tick, from, at_least) {
                self.pages.retry_by(until);
            }
        }
        self.go_on(now, partition, None, out);
    }

    pub(super) fn link_lost(&mut self, now: Now, seat: Seat, out: &mut Outbox<Out>) {
        self.outdated.retain(|_, (_, owner)| *owner != seat);
        for id in self.pages.of(seat) {
            reached(Mark::FillPageLost);
            self.give_up(now, id, RETRY_PAUSE, Some(Waits::Silent(seat)), out);
        }
    }
}
