//! A request about the whole namespace, partition by partition: `SCAN`, `DBSIZE` and `FLUSHALL`.

use bytes::Bytes;
use peer_ring_core::failure::Failure;
use peer_ring_core::id::PartitionId;
use peer_ring_core::key::Partitions;
use peer_ring_fronts::Writer;
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::resp::failure::fail;
use peer_ring_fronts::resp::refusal::Refusal;

use super::node::NodeRequests;
use super::reply_format::StoreResult;
use crate::app::{Action, CLEAR_LOGGED_KEYS_MIN, Reply};
use crate::cursor::Cursor;
use crate::glob;
use crate::head::Kind;
use crate::listing::Listing;
use crate::record::CLEAR_KEYS_MAX;

/// The maximum number of partitions in flight for one request.
const PARALLEL_MAX: u32 = 32;
/// The same if they are cleared. Each then has a full batch in memory, several times over.
const CLEARED_PARALLEL_MAX: u32 = 8;
/// See [`Sweep::doubts_left`]: so many for each partition.
const DOUBTS_MAX: u32 = 16;

/// `SCAN`: lists keys from a cursor, fetching one partition page at a time.
pub struct Scan {
    listing: Listing,
    pattern: Option<Bytes>,
    failure: Option<Failure>,
    /// The generation of the partitions when it ended; `None` until then.
    ended_under: Option<u32>,
    held_bytes: usize,
}

/// `DBSIZE` or `FLUSHALL`: every partition, several at once.
pub struct Sweep {
    partitions: Partitions,
    generation: u32,
    what: SweepOperation,
    /// How many more batches may be taken for full although this node knows of no history. It may be the last to hear.
    doubts_left: u32,
    next: u32,
    under_way: u32,
    sum: u64,
    failure: Option<Failure>,
}

/// The operation on each partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SweepOperation {
    /// Its keys are counted.
    Count,
    /// Its keys are deleted.
    Clear,
    /// Its keys in all databases are deleted.
    ClearAll,
}

impl Scan {
    /// Scans about `keys` keys from `cursor`. The reply contains those that match `pattern`.
    pub fn new(
        (partitions, generation): (Partitions, u32),
        cursor: Cursor,
        keys: u32,
        pattern: Option<Bytes>,
    ) -> Self {
        let listing = Listing::new(partitions, cursor.under(generation), keys);
        Self { listing, pattern, failure: None, ended_under: None, held_bytes: 0 }
    }

    /// See [`Listing::only`].
    pub fn only(self, kind: Option<Kind>) -> Self {
        Self { listing: self.listing.only(kind), ..self }
    }

    /// Requests the next page, if one is needed.
    pub fn ask(&mut self, requests: &mut NodeRequests<'_>) {
        match self.listing.next() {
            Some(action) => requests.ask_as_kept(0, action),
            None => self.ended_under = Some(requests.generation()),
        }
    }

    /// Handles a page, and requests the next.
    pub fn answer(&mut self, answer: StoreResult, requests: &mut NodeRequests<'_>) {
        match answer {
            Ok(reply) => match self.listing.answer(reply) {
                Some(bytes) => {
                    self.held_bytes += bytes;
                    requests.flow.hold(bytes);
                    return self.ask(requests);
                }
                None => self.failure = Some(Failure::BadCommand),
            },
            // Return the keys found so far. The next SCAN will hit the failure.
            Err(_) if self.listing.has_moved() => {}
            Err(failure) => self.failure = Some(failure),
        }
        self.ended_under = Some(requests.generation());
    }

    /// Whether the reply is ready.
    pub fn is_done(&self) -> bool {
        self.ended_under.is_some()
    }

    /// The bytes of the keys that it holds.
    pub fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// Writes the reply: the next cursor and the keys.
    pub fn write(self, writer: &mut Writer<'_>) -> Outcome {
        if let Some(failure) = &self.failure {
            return fail(failure, writer);
        }
        let mut listed = self.listing.finish_under(self.ended_under.unwrap_or_default());
        if let Some(pattern) = &self.pattern {
            match glob::matching(pattern, listed.keys, |key| key, &mut { glob::COMPARISONS_MAX }) {
                Ok(keys) => listed.keys = keys,
                Err(why) => return Refusal::from(why).write(writer),
            }
        }
        write_page(listed.next, &listed.keys, writer);
        Outcome::Done
    }
}

/// Writes a `SCAN` reply. Cursor zero marks the end.
pub fn write_page(next: Option<Cursor>, keys: &[Bytes], writer: &mut Writer<'_>) {
    writer.array(2);
    writer.bulk(next.map_or(0, Cursor::number).to_string().as_bytes());
    writer.array(keys.len());
    for key in keys {
        writer.bulk(key);
    }
}

impl Sweep {
    /// Every partition, from the first one on.
    pub fn new((partitions, generation): (Partitions, u32), what: SweepOperation) -> Self {
        Self {
            partitions,
            generation,
            what,
            doubts_left: DOUBTS_MAX * partitions.count(),
            next: 0,
            under_way: 0,
            sum: 0,
            failure: None,
        }
    }

    /// Sends commands to as many partitions as may be in flight.
    pub fn ask(&mut self, requests: &mut NodeRequests<'_>) {
        let most =
            if self.what == SweepOperation::Count { PARALLEL_MAX } else { CLEARED_PARALLEL_MAX };
        while self.has_more()
            && self.under_way < most
            && (self.under_way == 0 || requests.has_room())
        {
            self.ask_one(self.next, requests);
            self.next += 1;
        }
    }

    /// Handles a partition's response, and sends more commands.
    pub fn answer(&mut self, partition: u32, answer: StoreResult, requests: &mut NodeRequests<'_>) {
        self.under_way -= 1;
        match answer {
            Ok(Reply::Count(count)) => {
                self.sum += count;
                // A full batch means that more keys may remain. Repeating ends unless other clients
                // write faster than this deletes.
                let is_cut = self.what != SweepOperation::Count
                    && self.may_be_full(count, requests.has_history);
                if is_cut && self.failure.is_none() {
                    self.ask_one(partition, requests);
                }
            }
            Ok(_) => self.fail(Failure::BadCommand),
            Err(failure) => self.fail(failure),
        }
        if self.is_done()
            && self.failure.is_none()
            && let Some(others) = requests.other_partitions(self.generation)
        {
            *self = Self::new(others, self.what);
        }
        self.ask(requests);
    }

    /// Whether commands remain to be sent.
    pub fn has_more(&self) -> bool {
        self.next < self.partitions.count() && self.failure.is_none()
    }

    /// Whether the reply is ready.
    pub fn is_done(&self) -> bool {
        self.under_way == 0 && !self.has_more()
    }

    /// Writes the reply.
    pub fn write(&self, writer: &mut Writer<'_>) -> Outcome {
        match (&self.failure, self.what) {
            (Some(failure), _) => return fail(failure, writer),
            (None, SweepOperation::Count) => {
                writer.integer(i64::try_from(self.sum).unwrap_or(i64::MAX))
            }
            (None, SweepOperation::Clear | SweepOperation::ClearAll) => writer.simple("OK"),
        }
        Outcome::Done
    }

    /// Where a clear is logged, a few long keys fill its batch. A history may begin at any time.
    fn may_be_full(&mut self, count: u64, has_history: bool) -> bool {
        let is_in_doubt = (CLEAR_LOGGED_KEYS_MIN as u64..CLEAR_KEYS_MAX as u64).contains(&count);
        self.doubts_left = self.doubts_left.saturating_sub(is_in_doubt.into());
        count >= CLEAR_KEYS_MAX as u64 || is_in_doubt && (has_history || self.doubts_left > 0)
    }

    fn ask_one(&mut self, partition: u32, requests: &mut NodeRequests<'_>) {
        let id = PartitionId(u16::try_from(partition).expect("there are at most 32,768"));
        let at = self.partitions.start(id).position();
        let action = match self.what {
            SweepOperation::Count => Action::Count { at },
            SweepOperation::Clear => Action::Clear { at },
            SweepOperation::ClearAll => Action::ClearAll { at },
        };
        requests.ask(partition, action);
        self.under_way += 1;
    }

    fn fail(&mut self, failure: Failure) {
        self.failure.get_or_insert(failure);
    }
}
