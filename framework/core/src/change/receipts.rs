//! Tickets and receipts: a command that is sent to several owners takes effect once.
//!
//! A node numbers the commands of its own clients. With each one it says which of its earlier commands
//! in that partition have ended, so only the receipts of commands in flight are kept.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::actor::Instant;
use crate::id::NodeId;
use crate::short::ShortBytes;

/// A longer reply is not kept. If its command is sent again, the outcome is reported as unknown.
const REPLY_BYTES_MAX: usize = 8 * 1024;
/// How much longer than its command's deadline a receipt is kept, since clocks drift.
const MARGIN: Duration = Duration::from_secs(5);

/// The identity of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    /// Stands for the run of the node that the client asked, and for the partition at that time.
    pub origin: NodeId,
    /// The command's number at that node.
    pub number: u64,
    /// All lower numbers of that origin have ended, and must not run any more.
    pub floor: u64,
}

/// The proof that a command has run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// Which command.
    pub ticket: Ticket,
    /// Its reply, unless that is long.
    pub reply: Option<Bytes>,
    /// How long a copy of the command may still arrive, in milliseconds.
    pub keep_ms: u32,
}

impl Receipt {
    /// The receipt of a command whose deadline is `left` away.
    pub(crate) fn new(ticket: Ticket, reply: &Bytes, left: Duration) -> Self {
        let reply = Self::has_room_for(reply).then(|| reply.clone());
        let keep_ms = u32::try_from(left.saturating_add(MARGIN).as_millis()).unwrap_or(u32::MAX);
        Self { ticket, reply, keep_ms }
    }

    pub(crate) fn has_room_for(reply: &[u8]) -> bool {
        reply.len() <= REPLY_BYTES_MAX
    }
}

/// What the receipts say about a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    /// It has not run.
    Never,
    /// It has run, with this reply.
    Replied(Bytes),
    /// It may have run, and must not run now.
    Ended,
}

/// The receipts of one register.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Receipts {
    /// In the order of their origins.
    sessions: Vec<Session>,
    #[serde(skip)]
    tidy_at: Instant,
}

/// The receipts of one origin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Session {
    origin: NodeId,
    floor: u64,
    /// Numbers from the floor on, in order, with their replies.
    replies: VecDeque<(u64, Option<ShortBytes>)>,
    keep_ms: u32,
    /// When the last receipt was added; `None` after a restart.
    #[serde(skip)]
    since: Option<Instant>,
}

impl Session {
    /// The index of the reply to the command `number`, or where it belongs. That is usually the end.
    #[inline]
    fn place_of(&self, number: u64) -> Result<usize, usize> {
        match self.replies.back() {
            Some((last, _)) if *last >= number => {
                self.replies.binary_search_by_key(&number, |(number, _)| *number)
            }
            Some(_) | None => Err(self.replies.len()),
        }
    }
}

impl Receipts {
    pub fn seen(&self, ticket: Ticket) -> Seen {
        let Ok(at) = self.sessions.binary_search_by_key(&ticket.origin, |it| it.origin) else {
            return Seen::Never;
        };
        let session @ Session { floor, replies, .. } = &self.sessions[at];
        match session.place_of(ticket.number) {
            Ok(at) => match &replies[at].1 {
                Some(reply) => Seen::Replied(Bytes::copy_from_slice(reply)),
                None => Seen::Ended,
            },
            Err(_) if crate::planted!("ended-change-runs", ticket.number < *floor, false) => {
                Seen::Ended
            }
            Err(_) => Seen::Never,
        }
    }

    /// Adds receipts, and drops those that are no longer needed.
    pub fn add(&mut self, now: Instant, receipts: &[Receipt]) {
        receipts.iter().for_each(|receipt| self.add_one(now, receipt));
        if now >= self.tidy_at {
            self.tidy_at = now + Duration::from_secs(1);
            self.sessions.retain_mut(|session| {
                let held_for = now.since(*session.since.get_or_insert(now));
                held_for < Duration::from_millis(session.keep_ms.into())
            });
        }
    }

    /// Keeps the last `most` replies of each origin, and at least one. Earlier commands count as ended.
    pub fn trim(&mut self, most: usize) {
        for Session { floor, replies, .. } in &mut self.sessions {
            if replies.len() > most.max(1) {
                replies.drain(..replies.len() - most.max(1));
                *floor = replies[0].0;
            }
        }
    }

    pub fn all(&self) -> Vec<Receipt> {
        let mut all = Vec::new();
        for Session { origin, floor, replies, keep_ms, .. } in &self.sessions {
            all.extend(replies.iter().map(|(number, reply)| Receipt {
                ticket: Ticket { origin: *origin, number: *number, floor: *floor },
                reply: reply.as_deref().map(Bytes::copy_from_slice),
                keep_ms: *keep_ms,
            }));
        }
        all
    }

    fn add_one(&mut self, now: Instant, receipt: &Receipt) {
        let Ticket { origin, number, floor } = receipt.ticket;
        let at = self.sessions.binary_search_by_key(&origin, |it| it.origin).unwrap_or_else(|at| {
            let replies = VecDeque::new();
            self.sessions.insert(at, Session { origin, floor, replies, keep_ms: 0, since: None });
            at
        });
        let session = &mut self.sessions[at];
        session.floor = session.floor.max(floor);
        if let Err(at) = session.place_of(number) {
            let reply = (number, receipt.reply.as_deref().map(ShortBytes::from));
            match at == session.replies.len() {
                true => session.replies.push_back(reply),
                false => session.replies.insert(at, reply),
            }
            let held_ms = session.since.replace(now).map_or(0, |it| now.millis_since(it));
            let left_ms = session.keep_ms.saturating_sub(held_ms.try_into().unwrap_or(u32::MAX));
            session.keep_ms = left_ms.max(receipt.keep_ms);
        }
        while session.replies.front().is_some_and(|(number, _)| *number < session.floor) {
            session.replies.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ticket(number: u64, floor: u64) -> Ticket {
        Ticket { origin: NodeId(7), number, floor }
    }

    fn receipt(number: u64, floor: u64) -> Receipt {
        Receipt::new(ticket(number, floor), &Bytes::from(number.to_string()), Duration::ZERO)
    }

    #[test]
    fn a_reply_is_kept_until_its_origin_has_gone_on() {
        let mut receipts = Receipts::default();
        receipts.add(Instant(0), &[receipt(1, 1), receipt(3, 1)]);
        assert_eq!(receipts.seen(ticket(1, 1)), Seen::Replied("1".into()));
        assert_eq!(receipts.seen(ticket(2, 1)), Seen::Never);
        receipts.add(Instant(0), &[receipt(4, 3)]);
        assert_eq!([1, 2].map(|it| receipts.seen(ticket(it, 1))), [Seen::Ended, Seen::Ended]);
        assert_eq!(receipts.all().len(), 2);
    }

    #[test]
    fn no_command_runs_again_whose_receipt_is_trimmed() {
        let (mut receipts, mut heir) = (Receipts::default(), Receipts::default());
        receipts.add(Instant(0), &[1, 2, 4, 5].map(|number| receipt(number, 1)));
        receipts.trim(2);
        heir.add(Instant(0), &receipts.all());
        let seen = [2, 3, 4, 6].map(|number| heir.seen(ticket(number, 1)));
        assert_eq!(seen, [Seen::Ended, Seen::Ended, Seen::Replied("4".into()), Seen::Never]);
    }

    #[test]
    fn a_long_reply_is_not_kept_and_its_command_does_not_run_again() {
        let mut receipts = Receipts::default();
        let long = Bytes::from(vec![0; REPLY_BYTES_MAX + 1]);
        receipts.add(Instant(0), &[Receipt::new(ticket(1, 1), &long, Duration::ZERO)]);
        assert_eq!(receipts.seen(ticket(1, 1)), Seen::Ended);
    }

    #[test]
    fn an_origin_is_forgotten_after_the_last_deadline_of_any_of_its_commands() {
        let (mut receipts, minute) = (Receipts::default(), Duration::from_secs(60));
        receipts.add(Instant(0), &[Receipt::new(ticket(1, 1), &Bytes::new(), minute)]);
        receipts.add(Instant(0), &[receipt(2, 2)]);
        receipts.add(Instant(0) + minute, &[]);
        assert_eq!(receipts.seen(ticket(1, 1)), Seen::Ended);
        receipts.add(Instant(0) + minute + MARGIN, &[]);
        assert_eq!(receipts.all(), []);
    }
}
