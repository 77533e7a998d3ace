//! What a client has prepared for its next `EXEC`: the keys that it watches, and the commands that it has
//! sent since `MULTI`.

use bytes::Bytes;
use peer_ring_fronts::Request;

use super::refusal::RequestRefusal;
use crate::namespace::Namespace;
use crate::redis::row::Row;
use crate::redis::{Watched, WatchedState};

/// The maximum number of keys that one connection watches.
const WATCHED_KEYS_MAX: usize = 10_000;
/// What a queued command takes besides its text.
const QUEUED_OVERHEAD_BYTES: usize = size_of::<(Queued, Request)>();

/// An open transaction.
#[derive(Debug, Default)]
pub struct Transaction {
    queued: Vec<(Queued, Request)>,
    bytes: usize,
    /// Whether a command was rejected, so that none will run.
    is_aborted: bool,
}

/// A command in a transaction.
#[derive(Clone, Copy, Debug)]
pub enum Queued {
    Own(&'static Row),
    /// By its index among those of all modules.
    OfModule(usize),
}

/// The keys that a client watches.
#[derive(Debug, Default)]
pub struct Watches {
    watched: Vec<Watched>,
    bytes: usize,
    /// Whether the state of some key is unknown, so that it must count as changed.
    is_spoilt: bool,
    /// The database of the first keys, while another one is selected.
    left: Option<Namespace>,
    /// Whether keys of several databases are watched.
    is_scattered: bool,
}

impl Transaction {
    /// Adds a command.
    ///
    /// # Errors
    /// The transaction would have more than `bytes_max` bytes.
    pub fn queue(
        &mut self,
        command: Queued,
        request: Request,
        bytes_max: u32,
    ) -> Result<(), RequestRefusal> {
        if self.is_aborted {
            return Ok(());
        }
        self.bytes += request.frame_bytes() + QUEUED_OVERHEAD_BYTES;
        self.queued.push((command, request));
        let fits = self.bytes <= bytes_max as usize;
        if fits { Ok(()) } else { Err(RequestRefusal::TransactionTooLarge { bytes_max }) }
    }

    pub fn abort(&mut self) {
        *self = Self { is_aborted: true, ..Self::default() };
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Its commands.
    ///
    /// # Errors
    /// It was aborted.
    pub fn into_commands(self) -> Result<Vec<(Queued, Request)>, RequestRefusal> {
        if self.is_aborted { Err(RequestRefusal::TransactionAborted) } else { Ok(self.queued) }
    }
}

impl Watches {
    /// Checks that `more` keys may be watched.
    pub fn check_room(&self, more: usize) -> Result<(), RequestRefusal> {
        let fits = self.watched.len() + more <= WATCHED_KEYS_MAX;
        if fits {
            Ok(())
        } else {
            Err(RequestRefusal::TooManyWatched { keys_max: WATCHED_KEYS_MAX })
        }
    }

    pub fn add(&mut self, key: &[u8], state: WatchedState) {
        self.is_scattered |= self.left.is_some();
        self.bytes += key.len();
        self.watched.push(Watched { key: Bytes::copy_from_slice(key), state });
    }

    pub fn spoil(&mut self) {
        self.is_spoilt = true;
    }

    /// Notes that the client goes `from` one database `to` another.
    pub fn select(&mut self, from: &Namespace, to: &Namespace) {
        let first = self.left.take().or_else(|| (!self.watched.is_empty()).then(|| from.clone()));
        self.left = first.filter(|first| first != to);
    }

    /// Checks that all keys are in the selected database. A change cannot look at another.
    pub fn check_database(&self) -> Result<(), RequestRefusal> {
        let is_elsewhere = self.left.is_some() || self.is_scattered;
        if is_elsewhere { Err(RequestRefusal::WatchedElsewhere) } else { Ok(()) }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Ends all watches, and returns them; `None` if a key counts as changed.
    pub fn take(&mut self) -> Option<Vec<Watched>> {
        let Self { watched, is_spoilt, .. } = std::mem::take(self);
        (!is_spoilt).then_some(watched)
    }
}
