//! `KEYS` and `RANDOMKEY`: list the database until enough keys are found.

use bytes::Bytes;
use peer_ring_core::failure::Failure;
use peer_ring_core::key::Partitions;
use peer_ring_fronts::Writer;
use peer_ring_fronts::class::Outcome;
use peer_ring_fronts::resp::failure::fail;
use peer_ring_fronts::resp::refusal::Refusal;

use super::node::NodeRequests;
use super::refusal::RequestRefusal;
use super::reply_format::{StoreResult, write_value};
use crate::cursor::Cursor;
use crate::glob::{self, TooCostly};
use crate::listing::{Listed, Listing};

/// How many keys are listed at once for `KEYS`, and for `RANDOMKEY`.
const ALL_AT_ONCE: u32 = 10_000;
const ANY_AT_ONCE: u32 = 1;
/// What a key in the reply takes besides its bytes.
const KEY_OVERHEAD_BYTES: usize = size_of::<Bytes>();

/// A search in progress.
pub struct KeySearch {
    wanted: Wanted,
    partitions: Partitions,
    generation: u32,
    /// `None` when the search has ended.
    listing: Option<Listing>,
    keys: Vec<Bytes>,
    held_bytes: usize,
    problem: Option<Problem>,
}

enum Wanted {
    Matching(Bytes),
    /// The search begins anywhere, and may have to go on from the start.
    Any {
        has_wrapped: bool,
    },
}

enum Problem {
    Failed(Failure),
    Refused(RequestRefusal),
}

impl KeySearch {
    pub fn matching(partitions: (Partitions, u32), pattern: Bytes) -> Self {
        Self::new(
            Wanted::Matching(pattern),
            partitions,
            Listing::new(partitions.0, Cursor::START, ALL_AT_ONCE),
        )
    }

    pub fn any(partitions: (Partitions, u32), random: u64) -> Self {
        let from = Cursor::anywhere(partitions.0, random);
        Self::new(
            Wanted::Any { has_wrapped: false },
            partitions,
            Listing::new(partitions.0, from, ANY_AT_ONCE),
        )
    }

    fn new(wanted: Wanted, (partitions, generation): (Partitions, u32), listing: Listing) -> Self {
        Self {
            wanted,
            partitions,
            generation,
            listing: Some(listing),
            keys: Vec::new(),
            held_bytes: 0,
            problem: None,
        }
    }

    /// Requests the next page, if one is needed.
    pub fn ask(&mut self, requests: &mut NodeRequests<'_>) {
        while let Some(listing) = self.listing.take() {
            if let Some(action) = listing.next() {
                self.listing = Some(listing);
                return requests.ask_as_kept(0, action);
            }
            self.listing = self.take(listing.finish(), requests);
        }
    }

    pub fn answer(&mut self, answer: StoreResult, requests: &mut NodeRequests<'_>) {
        let listing = self.listing.as_mut().expect("it has asked");
        match answer.and_then(|reply| listing.answer(reply).ok_or(Failure::BadCommand)) {
            Ok(_) => self.ask(requests),
            Err(failure) => (self.listing, self.problem) = (None, Some(Problem::Failed(failure))),
        }
    }

    /// Keeps the wanted keys, and returns the listing to go on with.
    fn take(
        &mut self,
        Listed { keys, next }: Listed,
        requests: &mut NodeRequests<'_>,
    ) -> Option<Listing> {
        if let Some(others) = requests.other_partitions(self.generation) {
            (self.partitions, self.generation) = others;
            requests.flow.release(std::mem::take(&mut self.held_bytes));
            self.keys.clear();
            return Some(Listing::new(self.partitions, Cursor::START, ANY_AT_ONCE));
        }
        let pattern = match &mut self.wanted {
            Wanted::Matching(pattern) => pattern,
            Wanted::Any { has_wrapped } => {
                let wrap = || (!std::mem::replace(has_wrapped, true)).then_some(Cursor::START);
                self.keys = keys;
                let next = next.or_else(wrap).filter(|_| self.keys.is_empty())?;
                return Some(Listing::new(self.partitions, next, ANY_AT_ONCE));
            }
        };
        let matching = glob::matching(pattern, keys, |key| key, &mut { glob::COMPARISONS_MAX });
        let refuse = |why: &TooCostly| Some(Problem::Refused(Refusal::from(*why).into()));
        for key in matching.inspect_err(|why| self.problem = refuse(why)).ok()? {
            self.held_bytes += key.len() + KEY_OVERHEAD_BYTES;
            requests.flow.hold(key.len() + KEY_OVERHEAD_BYTES);
            self.keys.push(key);
        }
        let bytes_max = requests.flow.values_bytes_max();
        if self.held_bytes > bytes_max as usize {
            self.problem = Some(Problem::Refused(RequestRefusal::ReplyTooLarge { bytes_max }));
            return None;
        }
        Some(Listing::new(self.partitions, next?, ALL_AT_ONCE))
    }

    pub fn is_done(&self) -> bool {
        self.listing.is_none()
    }

    pub fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    pub fn write(&self, writer: &mut Writer<'_>) -> Outcome {
        match (&self.problem, &self.wanted) {
            (Some(Problem::Failed(failure)), _) => return fail(failure, writer),
            (Some(Problem::Refused(refusal)), _) => {
                writer.error(refusal.code(), refusal);
                return Outcome::Refused;
            }
            (None, Wanted::Any { .. }) => {
                write_value(self.keys.first().map(|key| &key[..]), writer)
            }
            (None, Wanted::Matching(_)) => {
                writer.array(self.keys.len());
                self.keys.iter().for_each(|key| writer.bulk(key));
            }
        }
        Outcome::Done
    }
}
