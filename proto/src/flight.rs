//! The flight recorder's format: the inputs of a node's actors, and digests of their outputs.
//!
//! An actor's decisions depend only on its inputs and the time passed with each. All inputs since
//! the node's start are therefore enough to replay the same turns. A recording is one file:
//!
//! ```text
//! "peer-ring flight"  version    16 bytes, then the version as 4
//! record: header                 the node's identity and its actors' settings
//! record: held                   a record that the node found on its disk, or a replica's place
//! ...
//! record: entry                  one turn of one actor
//! ...
//! record: end                    why the recording ended; missing when the process was killed
//! ```
//!
//! A **record** is the payload's length and checksum, 4 bytes each, then the payload. A truncated
//! file is read up to its last complete [`record`]. An **entry** has the actor's
//! [`ActorId`](peer_ring_core::id::ActorId), the time, the input, and a [`TurnOutcome`]: the number
//! of orders that the actor emitted, and their hash. A peer's message is stored in its wire
//! encoding. A view passed to a shard is not stored: it is always the next view that the control
//! actor published, which a replay recomputes. Numbers are little-endian. Byte strings and text
//! have a 4-byte length prefix.
//!
//! Each actor's entries are stored in order. Entries of different actors are sorted by time when a
//! [`Recording`] is read. On a tie the control actor comes first, because only its messages to
//! shards stay within a node.
//!
//! ```
//! use std::time::Duration;
//!
//! use peer_ring_core::actor::{Actor, Now, Outbox};
//! use peer_ring_core::id::{ActorId, NodeId, NodeName};
//! use peer_ring_core::membership::Fact;
//! use peer_ring_core::wiring::{Control, ControlIn};
//! use peer_ring_proto::flight::{Ending, Recorder, Recording, RecordingHeader};
//!
//! let mut header = RecordingHeader::new("cluster", NodeName::new("n1")?, NodeId(7));
//! // It founds its cluster at once, by itself.
//! header.control.policy.alone_for = Duration::ZERO;
//! let mut control = Control::new(header.control.clone());
//!
//! let mut file = header.encode();
//! let mut recorder = Recorder::new(ActorId::Control);
//! let (now, input, mut out) = (Now::default(), ControlIn::Fact(Fact::Settled), Outbox::new());
//! recorder.begin(now, Some(&input));
//! control.handle(now, input, &mut out);
//! file.extend_from_slice(recorder.end(out.iter(), false));
//!
//! let recording = Recording::read(file.into())?;
//! assert_eq!(recording.header(), &header);
//! assert_eq!(recording.len(), 1);
//! assert_eq!(recording.entry(0)?.outcome.digest.count, 1);
//! assert_eq!(recording.ending(), &Ending::Cut { lost_bytes: 0 });
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod cursor;
mod digest;
mod entry;
mod error;
mod header;
mod held;
mod input;
mod order;
pub mod record;
mod recorder;
mod recording;
mod settings;

pub use digest::{Digest, Digested};
pub use entry::{TurnEntry, TurnInput, TurnOutcome};
pub use error::FlightError;
pub use header::{RecordingHeader, VERSION};
pub use held::{held_place, held_record};
pub use input::Recorded;
pub use recorder::Recorder;
pub use recording::{End, Ending, Recording};
