//! The flight recorder, which writes the inputs of this node's actors to disk for replay.
//!
//! The recorder is off unless [`crate::Config::flight`] is set. When off, it costs one branch per
//! turn. When it is on, each actor's host appends every turn to its own buffer before it performs
//! the turn's effects. One thread drains the buffers every few milliseconds into a file, in the
//! format of [`peer_ring_proto::flight`]. The command `peer-ring flight replay` runs the same
//! actors through the same turns.
//!
//! A recording has a **head**, the beginning of the run, and a **tail** of numbered files, of which the oldest
//! are removed. A replay needs every input since startup, so it ends at the first gap. What follows the gap can
//! be listed, but not replayed. A client request takes about 200 bytes plus its payload, and about as much for
//! each peer involved.
//!
//! The recorder never harms the node. An unusable directory, a full disk or a slow disk ends the
//! recording with one warning, and the node continues. Nothing is synced, so a killed process loses
//! the last few milliseconds, and a power failure loses more.
//!
//! A recording begins with the records that the node found on disk. If they fill the head, it
//! contains nothing else: raise the limit.
//!
//! Recordings contain everything that clients wrote. Anyone who can read a recording can read that
//! data.

mod file;
mod parts;
pub(crate) mod settings;
mod tape;

use peer_ring_core::actor::{Actor, Now, Outbox};
use peer_ring_core::app::Apps;
use peer_ring_core::id::{ActorId, PartitionId};
use peer_ring_core::identity::Identity;
use peer_ring_core::record::RecordRef;
use peer_ring_core::storage::{Durability, PersistedPlace};
use peer_ring_core::wiring::ControlSettings;
use peer_ring_proto::flight::{
    Digested, Recorded, Recorder, RecordingHeader, held_place, held_record,
};

use crate::clock::wall;
use crate::config::Config;
pub use parts::Parts;
pub use settings::{BYTES_MIN, FlightSettings};
use tape::{Tape, Track};

/// A node's recorder.
#[derive(Clone)]
pub(crate) struct Flight(Tape);

impl Flight {
    /// Starts a recording. Returns `None` if recording is off or cannot be started.
    pub(crate) fn begin(
        config: &Config,
        control: &ControlSettings,
        who: Identity,
        durability: Option<Durability>,
        apps: &Apps,
    ) -> Option<Self> {
        let settings = config.flight.as_ref()?;
        let header = header(config, control, who, durability, apps);
        let began = file::File::create(settings, &header).and_then(|file| {
            let path = file.path().to_owned();
            Ok((Tape::start(file, header.shards())?, path))
        });
        match began {
            Ok((tape, path)) => {
                tracing::info!(path = %path.display(), "recording this node's actor inputs");
                Some(Self(tape))
            }
            Err(error) => {
                let directory = settings.directory.display();
                tracing::warn!(%directory, %error, "this node's actors are not recorded");
                None
            }
        }
    }

    /// Appends a record that shard `index` loaded at startup. Returns whether the recording
    /// continues.
    pub(crate) fn hold(
        &self,
        index: u8,
        partition: PartitionId,
        key: &[u8],
        record: RecordRef<'_>,
    ) -> bool {
        let held = held_record(partition, key, record);
        self.0.track(ActorId::Shard(index)).append(&held)
    }

    /// Records the states that the replicas had before the restart.
    pub(crate) fn hold_places(&self, places: &[(PartitionId, PersistedPlace)]) {
        let track = self.0.track(ActorId::Control);
        for (partition, place) in places {
            track.append(&held_place(*partition, *place));
        }
    }

    /// The witness of the actor at `actor`.
    pub(crate) fn witness<A: Actor>(&self, actor: ActorId) -> Box<dyn TurnObserver<A>>
    where
        A::In: Recorded,
        A::Out: Digested,
    {
        Box::new(TurnRecorder { recorder: Recorder::new(actor), track: self.0.track(actor) })
    }

    /// Flushes and ends the recording, after the node's actors have stopped.
    pub(crate) fn end(&self) {
        self.0.end();
    }
}

/// Builds the header that describes the recorded node.
fn header(
    config: &Config,
    control: &ControlSettings,
    who: Identity,
    durability: Option<Durability>,
    apps: &Apps,
) -> RecordingHeader {
    RecordingHeader {
        cluster: config.cluster.clone(),
        started: wall(),
        control: control.clone(),
        coordinator: config.coordinator.clone(),
        transfers: config.transfers.clone(),
        durability,
        cache_bytes_max: config.cache_bytes_max,
        run: who.run,
        has_records: who.has_records,
        apps: apps.names().map(str::to_owned).collect(),
    }
}

/// Observes an actor's turns.
pub(crate) trait TurnObserver<A: Actor>: Send {
    /// Called before the actor handles `input`, or before it is woken if `input` is `None`.
    fn begin(&mut self, now: Now, input: Option<&A::In>);

    /// Called after the actor has emitted its orders and before they are performed. Returns whether
    /// to keep observing.
    fn end(&mut self, orders: &Outbox<A::Out>, is_panicked: bool) -> bool;
}

/// Records an actor's turns.
struct TurnRecorder {
    recorder: Recorder,
    track: Track,
}

impl<A: Actor> TurnObserver<A> for TurnRecorder
where
    A::In: Recorded,
    A::Out: Digested,
{
    fn begin(&mut self, now: Now, input: Option<&A::In>) {
        self.recorder.begin(now, input);
    }

    fn end(&mut self, orders: &Outbox<A::Out>, is_panicked: bool) -> bool {
        let goes_on = self.track.append(self.recorder.end(orders.iter(), is_panicked));
        if is_panicked {
            // The process may exit before the writer thread runs again.
            self.track.flush();
        }
        goes_on
    }
}
