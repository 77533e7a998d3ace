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
use crate::shard::message::ShardOut;
use crate::storage::{Change, Durability, Order};

/// Maximum number of waiting messages. While the disk is stalled, further responses are dropped.
/// The replica appears silent to the requesters either way.
const WAITING_MAX: usize = 65_536;

/// The condition for releasing a message.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WaitsFor {
    Nothing,
    Persisted,
    Synced,
}

/// A message that passes through the gate.
pub(super) enum HeldMessage {
    /// An output of the shard.
    Out(ShardOut),
    /// A replica's answer to the shard's own coordinator.
    Answer(coordinator::In),
}

/// A shard's persist orders, and the messages that wait for them.
pub(super) struct DurabilityGate {
    durability: Durability,
    /// The number of the last order, and of the last that has changes in it.
    ordered: u64,
    changed: u64,
    /// All orders up to this number have completed.
    persisted: u64,
    /// Whether something has changed since the last order that syncs.
    is_unsynced: bool,
    /// Messages that wait for persistence, each with the number of its order.
    waiting: VecDeque<(u64, HeldMessage)>,
    /// Messages that wait for a disk sync, each with the number of its order.
    waiting_for_sync: VecDeque<(u64, HeldMessage)>,
    /// The order that is being timed, and since when a message waits for it.
    timed: Option<(u64, Instant)>,
}

impl DurabilityGate {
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
            persisted: 0,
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
        messages: impl Iterator<Item = HeldMessage>,
        out: &mut Outbox<ShardOut>,
        mut hear: impl FnMut(coordinator::In),
    ) {
        if !changes.is_empty() {
            self.is_unsynced = true;
            let is_synced = self.durability == Durability::Synced || must_sync;
            self.order(changes, is_synced, out);
            self.changed = self.ordered;
        }
        for message in messages {
            let waits_for = waits_for(&message);
            if waits_for == WaitsFor::Synced && self.is_unsynced {
                self.order(Vec::new(), true, out);
            }
            // A response that only exposes records does not wait for another message's sync.
            let (number, waiting) = match waits_for {
                WaitsFor::Nothing => (0, &mut self.waiting),
                WaitsFor::Persisted => (self.changed, &mut self.waiting),
                WaitsFor::Synced => (self.ordered, &mut self.waiting_for_sync),
            };
            if crate::planted!("said-before-it-is-kept", self.persisted < number, false) {
                let is_report = matches!(message, HeldMessage::Out(ShardOut::Report(_)));
                if is_report || waiting.len() < WAITING_MAX {
                    waiting.push_back((number, message));
                }
                continue;
            }
            match message {
                HeldMessage::Out(message) => out.push(message),
                HeldMessage::Answer(answer) => hear(answer),
            }
        }
    }

    /// Releases the messages that waited for the order `number`.
    pub fn persisted(
        &mut self,
        number: u64,
        out: &mut Outbox<ShardOut>,
        mut hear: impl FnMut(coordinator::In),
    ) {
        self.persisted =
            crate::planted!("kept-with-the-first", self.persisted.max(number), self.ordered);
        for waiting in [&mut self.waiting, &mut self.waiting_for_sync] {
            while waiting.front().is_some_and(|(number, _)| *number <= self.persisted)
                && let Some((_, message)) = waiting.pop_front()
            {
                match message {
                    HeldMessage::Out(message) => out.push(message),
                    HeldMessage::Answer(answer) => hear(answer),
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

fn waits_for(message: &HeldMessage) -> WaitsFor {
    match message {
        HeldMessage::Answer(_) => {
            crate::planted!("read-before-it-is-kept", WaitsFor::Persisted, WaitsFor::Nothing)
        }
        HeldMessage::Out(
            ShardOut::Send {
                message: Message { body: Body::Response { id, response }, .. }, ..
            }
            | ShardOut::SendSoon {
                message: Message { body: Body::Response { id, response }, .. },
                ..
            },
        ) => match response {
            Response::Forwarded(_) | Response::Refused(_) => WaitsFor::Nothing,
            // A query sees only decided batches, which a majority has persisted. A promise that is not yet persisted confirms less.
            Response::Queried(_) => WaitsFor::Nothing,
            // It must be ahead of the records that it announces.
            Response::Alive { held_up_ms: 1.., .. } => WaitsFor::Nothing,
            Response::Voted(_) if crate::planted!("promise-before-disk") => WaitsFor::Nothing,
            Response::Summarized(_) | Response::Fetched { .. } => WaitsFor::Persisted,
            _ if id.is_background() => WaitsFor::Synced,
            _ => WaitsFor::Persisted,
        },
        HeldMessage::Out(
            ShardOut::Send {
                message: Message { body: Body::Request { request: Request::Summarize(_), .. }, .. },
                ..
            }
            | ShardOut::SendSoon {
                message: Message { body: Body::Request { request: Request::Summarize(_), .. }, .. },
                ..
            },
        ) => WaitsFor::Persisted,
        HeldMessage::Out(ShardOut::Report(Report::Progress(_) | Report::Stranded(_))) => {
            WaitsFor::Synced
        }
        HeldMessage::Out(ShardOut::Report(Report::Written)) => WaitsFor::Persisted,
        HeldMessage::Out(
            ShardOut::Send { .. }
            | ShardOut::SendSoon { .. }
            | ShardOut::Reply { .. }
            | ShardOut::Report(Report::OtherRing(_) | Report::Suspect { .. })
            | ShardOut::Lost(..)
            | ShardOut::AppPanicked(_)
            | ShardOut::TickFailed { .. }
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

    fn answer() -> HeldMessage {
        let (id, response) = (RequestId(1), Response::Applied);
        HeldMessage::Answer(coordinator::In::Answer { from: Seat(1), id, response })
    }

    fn send(body: Body) -> HeldMessage {
        HeldMessage::Out(ShardOut::Send { to: Seat(1), message: Message { epoch: Epoch(1), body } })
    }

    /// The output for these messages in a turn with or without changes: the numbers of orders, with
    /// a `!` if they sync, and "word" for each message.
    fn pass(gate: &mut DurabilityGate, has_changed: bool, messages: Vec<HeldMessage>) -> String {
        let (mut out, mut heard) = (Outbox::new(), Vec::new());
        let changes = has_changed.then_some(Change::Cleared(PartitionId(0)));
        let changes = changes.into_iter().collect();
        gate.pass((changes, false), messages.into_iter(), &mut out, |it| heard.push(it));
        in_short(&mut out, &heard)
    }

    fn in_short(out: &mut Outbox<ShardOut>, heard: &[coordinator::In]) -> String {
        let message = |message| match message {
            ShardOut::Persist(Order { number, is_synced: true, .. }) => format!("{number}!"),
            ShardOut::Persist(Order { number, .. }) => number.to_string(),
            _ => "word".to_owned(),
        };
        let heard = heard.iter().map(|_| "answer".to_owned());
        out.drain().map(message).chain(heard).collect::<Vec<_>>().join(" ")
    }

    fn persisted(gate: &mut DurabilityGate, number: u64) -> String {
        let (mut out, mut heard) = (Outbox::new(), Vec::new());
        gate.persisted(number, &mut out, |it| heard.push(it));
        in_short(&mut out, &heard)
    }

    #[test]
    fn an_answer_waits_for_all_that_has_changed_before_it() {
        let mut gate = DurabilityGate::new(Durability::Written);
        assert_eq!(pass(&mut gate, false, vec![answer()]), "answer");
        assert_eq!(pass(&mut gate, true, vec![answer()]), "1");
        assert_eq!(pass(&mut gate, false, vec![answer()]), "");
        assert_eq!(pass(&mut gate, true, vec![answer()]), "2");
        assert_eq!(persisted(&mut gate, 1), "answer answer");
        assert_eq!(persisted(&mut gate, 2), "answer");
    }

    #[test]
    fn what_the_coordinator_says_goes_at_once() {
        let mut gate = DurabilityGate::new(Durability::Synced);
        let request = Body::Request { id: RequestId(1), request: Request::Probe };
        let reply = ShardOut::Reply { caller: CallerId(1), result: Ok(Bytes::new()), hints: 0 };
        assert_eq!(
            pass(&mut gate, true, vec![send(request), HeldMessage::Out(reply)]),
            "1! word word"
        );
    }

    #[test]
    fn so_does_the_notice_of_large_records() {
        let mut gate = DurabilityGate::new(Durability::Synced);
        let response = Response::Alive { wall: None, tick: None, held_up_ms: 1 };
        let notice = send(Body::Response { id: RequestId(1), response });
        assert_eq!(pass(&mut gate, true, vec![notice]), "1! word");
    }

    #[test]
    fn what_others_delete_upon_waits_for_the_disk_itself() {
        let mut gate = DurabilityGate::new(Durability::Written);
        let progress = || HeldMessage::Out(ShardOut::Report(Report::Progress(Progress::default())));
        assert_eq!(pass(&mut gate, true, vec![answer(), progress()]), "1 2!");
        assert_eq!(persisted(&mut gate, 1), "answer");
        let applied = Body::Response { id: RequestId(1), response: Response::Applied };
        let passed = pass(&mut gate, false, vec![progress(), send(applied)]);
        assert_eq!(passed, "word", "the sync is under way, and an answer needs none");
        assert_eq!(persisted(&mut gate, 2), "word word");
        assert_eq!(pass(&mut gate, false, vec![progress()]), "word", "nothing has changed");
        assert_eq!(
            (pass(&mut gate, true, vec![]), persisted(&mut gate, 3)),
            ("3".into(), "".into())
        );
        assert_eq!(pass(&mut gate, false, vec![progress()]), "4!", "it is written, and not synced");
    }

    #[test]
    fn a_write_is_reported_only_once_it_is_persisted() {
        let mut gate = DurabilityGate::new(Durability::Written);
        let written = HeldMessage::Out(ShardOut::Report(Report::Written));
        assert_eq!(pass(&mut gate, true, vec![written]), "1");
        assert_eq!(persisted(&mut gate, 1), "word");
    }

    #[test]
    fn while_a_disk_takes_nothing_no_more_than_so_many_answers_wait() {
        let mut gate = DurabilityGate::new(Durability::Written);
        pass(&mut gate, true, (0..WAITING_MAX + 5).map(|_| answer()).collect());
        assert_eq!(gate.waiting.len(), WAITING_MAX);
    }
}
