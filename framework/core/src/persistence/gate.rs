//! Holds back a replica's messages until the data that they reflect is persisted.
//!
//! Each turn ends with an order to persist its changes. Replica responses, to peers or to the local
//! coordinator, wait for that order and all earlier ones, since they may expose a recent write.
//! Messages that let other nodes delete data also wait for a disk sync: progress reports, and
//! responses to handoff requests.
//!
//! The coordinator's messages never wait, since they only expose responses that have already
//! waited. To the coordinator, a replica with a stalled disk is silent, and the other owners
//! execute the commands.

use std::collections::VecDeque;
use std::time::Duration;

use crate::actor::{Instant, Outbox};
use crate::coordinator;
use crate::peer::{Body, Message, Request, Response};
use crate::reconfiguration::node_status::Report;
use crate::storage::{Change, Durability, Order};
use crate::wiring::ShardOut;

/// Maximum number of waiting messages. While the disk is stalled, further responses are dropped.
/// The replica appears silent to the requesters either way.
const WAITING_MAX: usize = 65_536;

/// The condition for releasing a message.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WaitsFor {
    Nothing,
    Kept,
    Synced,
}

/// A message that passes through the valve.
pub(crate) enum Word {
    /// An output of the shard.
    Out(ShardOut),
    /// A replica's answer to the shard's own coordinator.
    Answer(coordinator::In),
}

/// A shard's persist orders, and the messages that wait for them.
pub(crate) struct Valve {
    durability: Durability,
    /// The number of the last order, and of the last that has changes in it.
    ordered: u64,
    changed: u64,
    /// All orders up to this number have completed.
    kept: u64,
    /// Whether something has changed since the last order that syncs.
    is_unsynced: bool,
    /// Messages that wait for persistence, each with the number of its order.
    waiting: VecDeque<(u64, Word)>,
    /// Messages that wait for a disk sync, each with the number of its order.
    waiting_for_sync: VecDeque<(u64, Word)>,
    /// The order that is being timed, and since when a message waits for it.
    timed: Option<(u64, Instant)>,
}

impl Valve {
    /// The number of the last order that has changes in it.
    pub fn last_change(&self) -> u64 {
        self.changed
    }

    pub fn new(durability: Durability) -> Self {
        let (waiting, waiting_for_sync) = (VecDeque::new(), VecDeque::new());
        Self {
            durability,
            ordered: 0,
            changed: 0,
            kept: 0,
            is_unsynced: false,
            waiting,
            waiting_for_sync,
            timed: None,
        }
    }

    /// Begins to time the order that the last message waits for, unless one is being timed.
    pub fn start_timing(&mut self, now: Instant) {
        self.timed = self.timed.or(self.waiting.back().map(|(number, _)| (*number, now)));
    }

    /// How long the timed order has taken, if it is among those up to `number`.
    pub fn end_timing(&mut self, now: Instant, number: u64) -> Option<Duration> {
        self.timed.take_if(|(timed, _)| *timed <= number).map(|(_, since)| now.since(since))
    }

    /// The number that the next order gets.
    pub fn next_number(&self) -> u64 {
        self.ordered + 1
    }

    /// Whether any message waits.
    pub fn holds_any(&self) -> bool {
        !self.waiting.is_empty() || !self.waiting_for_sync.is_empty()
    }

    /// Issues a persist order for `changes`, and releases or queues the messages of the same turn.
    pub fn pass(
        &mut self,
        (changes, must_sync): (Vec<Change>, bool),
        said: impl Iterator<Item = Word>,
        out: &mut Outbox<ShardOut>,
        mut hear: impl FnMut(coordinator::In),
    ) {
        if !changes.is_empty() {
            self.is_unsynced = true;
            let is_synced = self.durability == Durability::Synced || must_sync;
            self.order(changes, is_synced, out);
            self.changed = self.ordered;
        }
        for word in said {
            let waits_for = waits_for(&word);
            if waits_for == WaitsFor::Synced && self.is_unsynced {
                self.order(Vec::new(), true, out);
            }
            // A response that only exposes records does not wait for another message's sync.
            let (number, waiting) = match waits_for {
                WaitsFor::Nothing => (0, &mut self.waiting),
                WaitsFor::Kept => (self.changed, &mut self.waiting),
                WaitsFor::Synced => (self.ordered, &mut self.waiting_for_sync),
            };
            if crate::planted!("said-before-it-is-kept", self.kept < number, false) {
                let is_report = matches!(word, Word::Out(ShardOut::Report(_)));
                if is_report || waiting.len() < WAITING_MAX {
                    waiting.push_back((number, word));
                }
                continue;
            }
            match word {
                Word::Out(word) => out.push(word),
                Word::Answer(answer) => hear(answer),
            }
        }
    }

    /// Releases the messages that waited for the order `number`.
    pub fn kept(
        &mut self,
        number: u64,
        out: &mut Outbox<ShardOut>,
        mut hear: impl FnMut(coordinator::In),
    ) {
        self.kept = crate::planted!("kept-with-the-first", self.kept.max(number), self.ordered);
        for waiting in [&mut self.waiting, &mut self.waiting_for_sync] {
            while waiting.front().is_some_and(|(number, _)| *number <= self.kept)
                && let Some((_, word)) = waiting.pop_front()
            {
                match word {
                    Word::Out(word) => out.push(word),
                    Word::Answer(answer) => hear(answer),
                }
            }
        }
    }

    fn order(&mut self, changes: Vec<Change>, is_synced: bool, out: &mut Outbox<ShardOut>) {
        self.ordered += 1;
        self.is_unsynced &= !is_synced;
        out.push(ShardOut::Persist(Order { number: self.ordered, changes, is_synced }));
    }
}

fn waits_for(word: &Word) -> WaitsFor {
    match word {
        Word::Answer(_) => {
            crate::planted!("read-before-it-is-kept", WaitsFor::Kept, WaitsFor::Nothing)
        }
        Word::Out(ShardOut::Send {
            message: Message { body: Body::Response { id, response }, .. },
            ..
        }) => match response {
            Response::Forwarded(_) | Response::Refused(_) => WaitsFor::Nothing,
            Response::Voted(_) if crate::planted!("promise-before-disk") => WaitsFor::Nothing,
            Response::Summarized(_) | Response::Fetched { .. } => WaitsFor::Kept,
            _ if id.is_background() => WaitsFor::Synced,
            _ => WaitsFor::Kept,
        },
        Word::Out(ShardOut::Send {
            message: Message { body: Body::Request { request: Request::Summarize(_), .. }, .. },
            ..
        }) => WaitsFor::Kept,
        Word::Out(ShardOut::Report(Report::Progress(_) | Report::Stranded(_))) => WaitsFor::Synced,
        Word::Out(ShardOut::Report(Report::Written)) => WaitsFor::Kept,
        Word::Out(
            ShardOut::Send { .. }
            | ShardOut::Reply { .. }
            | ShardOut::Report(Report::OtherRing(_) | Report::Suspect { .. })
            | ShardOut::Lost(..)
            | ShardOut::AppPanicked(_)
            | ShardOut::RolledBack(_)
            | ShardOut::Persist(_)
            | ShardOut::Parcel { .. }
            | ShardOut::Announce { .. }
            | ShardOut::Load(_),
        ) => WaitsFor::Nothing,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::id::{CallerId, Epoch, PartitionId, RequestId, Seat};
    use crate::peer::Request;
    use crate::reconfiguration::node_status::Progress;

    fn answer() -> Word {
        let (id, response) = (RequestId(1), Response::Applied);
        Word::Answer(coordinator::In::Answer { from: Seat(1), id, response })
    }

    fn send(body: Body) -> Word {
        Word::Out(ShardOut::Send { to: Seat(1), message: Message { epoch: Epoch(1), body } })
    }

    /// The output for these messages in a turn with or without changes: the numbers of orders, with
    /// a `!` if they sync, and `word` for each message.
    fn pass(valve: &mut Valve, has_changed: bool, words: Vec<Word>) -> String {
        let (mut out, mut heard) = (Outbox::new(), Vec::new());
        let changes = has_changed.then_some(Change::Cleared(PartitionId(0)));
        let changes = changes.into_iter().collect();
        valve.pass((changes, false), words.into_iter(), &mut out, |it| heard.push(it));
        in_short(&mut out, &heard)
    }

    fn in_short(out: &mut Outbox<ShardOut>, heard: &[coordinator::In]) -> String {
        let word = |word| match word {
            ShardOut::Persist(Order { number, is_synced: true, .. }) => format!("{number}!"),
            ShardOut::Persist(Order { number, .. }) => number.to_string(),
            _ => "word".to_owned(),
        };
        let heard = heard.iter().map(|_| "answer".to_owned());
        out.drain().map(word).chain(heard).collect::<Vec<_>>().join(" ")
    }

    fn kept(valve: &mut Valve, number: u64) -> String {
        let (mut out, mut heard) = (Outbox::new(), Vec::new());
        valve.kept(number, &mut out, |it| heard.push(it));
        in_short(&mut out, &heard)
    }

    #[test]
    fn an_answer_waits_for_all_that_has_changed_before_it() {
        let mut valve = Valve::new(Durability::Written);
        assert_eq!(pass(&mut valve, false, vec![answer()]), "answer");
        assert_eq!(pass(&mut valve, true, vec![answer()]), "1");
        assert_eq!(pass(&mut valve, false, vec![answer()]), "");
        assert_eq!(pass(&mut valve, true, vec![answer()]), "2");
        assert_eq!(kept(&mut valve, 1), "answer answer");
        assert_eq!(kept(&mut valve, 2), "answer");
    }

    #[test]
    fn what_the_coordinator_says_goes_at_once() {
        let mut valve = Valve::new(Durability::Synced);
        let request = Body::Request { id: RequestId(1), request: Request::Probe };
        let reply = ShardOut::Reply { caller: CallerId(1), result: Ok(Bytes::new()), hints: 0 };
        assert_eq!(pass(&mut valve, true, vec![send(request), Word::Out(reply)]), "1! word word");
    }

    #[test]
    fn what_others_delete_upon_waits_for_the_disk_itself() {
        let mut valve = Valve::new(Durability::Written);
        let progress = || Word::Out(ShardOut::Report(Report::Progress(Progress::default())));
        assert_eq!(pass(&mut valve, true, vec![answer(), progress()]), "1 2!");
        assert_eq!(kept(&mut valve, 1), "answer");
        let applied = Body::Response { id: RequestId(1), response: Response::Applied };
        let said = pass(&mut valve, false, vec![progress(), send(applied)]);
        assert_eq!(said, "word", "the sync is under way, and an answer needs none");
        assert_eq!(kept(&mut valve, 2), "word word");
        assert_eq!(pass(&mut valve, false, vec![progress()]), "word", "nothing has changed");
        assert_eq!((pass(&mut valve, true, vec![]), kept(&mut valve, 3)), ("3".into(), "".into()));
        assert_eq!(
            pass(&mut valve, false, vec![progress()]),
            "4!",
            "it is written, and not synced"
        );
    }

    #[test]
    fn a_write_is_reported_only_once_it_is_persisted() {
        let mut valve = Valve::new(Durability::Written);
        let written = Word::Out(ShardOut::Report(Report::Written));
        assert_eq!(pass(&mut valve, true, vec![written]), "1");
        assert_eq!(kept(&mut valve, 1), "word");
    }

    #[test]
    fn while_a_disk_takes_nothing_no_more_than_so_many_answers_wait() {
        let mut valve = Valve::new(Durability::Written);
        pass(&mut valve, true, (0..WAITING_MAX + 5).map(|_| answer()).collect());
        assert_eq!(valve.waiting.len(), WAITING_MAX);
    }
}
