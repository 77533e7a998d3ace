//! A parsed recording: its header, its entries in time order, and its ending.

use std::fmt;
use std::ops::Range;

use bytes::Bytes;
use peer_ring_core::actor::Instant;
use peer_ring_core::id::ActorId;
use peer_ring_core::storage::Change;

use crate::flight::entry::{NO_TURN, peek};
use crate::flight::{FlightError, RecordingHeader, TurnEntry, held, record};

/// A recording in memory.
#[derive(Clone, Debug)]
pub struct Recording {
    header: RecordingHeader,
    file: Bytes,
    /// The payload ranges of the node's initial data.
    held: Vec<Range<usize>>,
    /// The payload ranges of the entries, in time order.
    entries: Vec<Range<usize>>,
    ending: Ending,
}

/// How a recording ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The recorder wrote the reason for ending.
    Said(End),
    /// The file is truncated: the process was killed or is still running. The last `lost_bytes` are
    /// not a complete record, and records that were never written are missing too.
    Cut {
        /// The size of the incomplete tail.
        lost_bytes: usize,
    },
}

/// Why a recorder ended a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The node stopped.
    Stopped,
    /// The recording reached its size limit.
    Full,
    /// The disk could not keep up with the recorder.
    Behind,
}

impl End {
    /// The record that ends a recording.
    #[must_use]
    pub fn encode(self) -> Vec<u8> {
        let reason = match self {
            Self::Stopped => 0,
            Self::Full => 1,
            Self::Behind => 2,
        };
        let mut bytes = Vec::new();
        record::put(&mut bytes, &[NO_TURN, reason]);
        bytes
    }

    fn decode(payload: &[u8]) -> Result<Self, FlightError> {
        match payload {
            [NO_TURN, 0] => Ok(Self::Stopped),
            [NO_TURN, 1] => Ok(Self::Full),
            [NO_TURN, 2] => Ok(Self::Behind),
            _ => Err(FlightError::Malformed { what: "the end", part: "reason" }),
        }
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Said(End::Stopped) => f.write_str("the node stopped"),
            Self::Said(End::Full) => f.write_str("the recording was full, the node went on"),
            Self::Said(End::Behind) => {
                f.write_str("the disk was too slow for the recorder, the node went on")
            }
            Self::Cut { lost_bytes: 0 } => f.write_str("the process was killed, or still runs"),
            Self::Cut { lost_bytes } => {
                write!(
                    f,
                    "the recording is truncated: its last {lost_bytes} bytes are not a complete \
                     entry"
                )
            }
        }
    }
}

impl Recording {
    /// Reads a recording up to its end or the point of truncation.
    ///
    /// # Errors
    /// [`FlightError`] when the file is not a recording, has another version, or was made by hand.
    pub fn read(file: Bytes) -> Result<Self, FlightError> {
        let (header, mut at) = RecordingHeader::decode(&file)?;
        let (mut entries, mut held) = (Vec::<(Instant, ActorId, Range<usize>)>::new(), Vec::new());
        let ending = loop {
            let Some(payload) = record::first(&file[at..]) else {
                break Ending::Cut { lost_bytes: file.len() - at };
            };
            let payload = at + payload.start..at + payload.end;
            at = payload.end;
            if held::is_held(&file[payload.clone()]) {
                held.push(payload);
                continue;
            }
            if file[payload.clone()].first() == Some(&NO_TURN) {
                break Ending::Said(End::decode(&file[payload])?);
            }
            let (actor, tick) = peek(&file.slice(payload.clone()), header.shards())?;
            entries.push((tick, actor, payload));
        };
        // The sort is stable, so each actor's entries keep their order. On a tie, control comes
        // before shards.
        entries.sort_by_key(|(tick, actor, _)| (*tick, *actor != ActorId::Control));
        let entries = entries.into_iter().map(|(.., payload)| payload).collect();
        Ok(Self { header, file, held, entries, ending })
    }

    /// The records and persisted places of the node's replicas at startup.
    ///
    /// # Errors
    /// [`FlightError`] for each item that cannot be read.
    pub fn held(&self) -> impl Iterator<Item = Result<Change, FlightError>> {
        self.held.iter().map(|payload| held::decode(self.file.slice(payload.clone())))
    }

    /// The recorded node's identity and its actors' settings.
    #[must_use]
    pub fn header(&self) -> &RecordingHeader {
        &self.header
    }

    /// How many entries it has.
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the recording has no entries.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// How it ends.
    #[must_use]
    pub fn ending(&self) -> &Ending {
        &self.ending
    }

    /// The entry with this number; they are numbered from zero, in the order of time.
    ///
    /// # Errors
    /// [`FlightError`] when it cannot be read.
    ///
    /// # Panics
    /// When `number` is out of range.
    pub fn entry(&self, number: usize) -> Result<TurnEntry, FlightError> {
        TurnEntry::decode(self.file.slice(self.entries[number].clone()), self.header.shards())
    }
}
