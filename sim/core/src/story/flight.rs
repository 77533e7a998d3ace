//! Replays a real node's flight recording: runs the same actors through the same turns.
//!
//! A [`Recording`] holds the initial state of a node's actors and each input with its time.
//! [`Replay`] builds the actors from the production code, feeds them the same inputs turn by turn,
//! and compares their outputs with the recorded ones. While the outputs match, the actors are in
//! the same state as the node was, and can be inspected up to the exact turn of an incident. A
//! mismatch means that the recording is from another build, or that an actor depended on something
//! other than its inputs. The replay then reports the entry.
//!
//! [`Words`] formats turns, [`Follow`] finds the turns that involve a key, and [`state`] describes
//! the node's state. The app formats its own keys and values through
//! [`story::Words`](crate::story::Words). `peer-ring flight replay` does this for the key-value
//! store. For your own app:
//!
//! ```
//! # use peer_ring_sim_core as peer_ring_sim;
//! use peer_ring_core::app::Apps;
//! use peer_ring_proto::flight::Recording;
//! use peer_ring_sim::story;
//! use peer_ring_sim::story::flight::{Replay, Words};
//!
//! /// `apps` are yours, as they were given to the node.
//! fn tell(file: Vec<u8>, apps: &Apps, yours: &dyn story::Words) -> Result<(), Box<dyn std::error::Error>> {
//!     let recording = Recording::read(file.into())?;
//!     let mut words = Words::new(&recording.header().clone(), yours);
//!     let mut replay = Replay::new(recording, apps)?;
//!     while let Some(turn) = replay.turn()? {
//!         words.learn(&turn);
//!         println!("{} {}", turn.number, words.input(&turn.entry.step));
//!         // replay.shards() and replay.control() are now where the node was after this turn.
//!     }
//!     Ok(())
//! }
//! ```

mod follow;
pub mod state;
#[cfg(test)]
mod tests;
mod words;

use std::panic::{AssertUnwindSafe, catch_unwind};

use peer_ring_core::actor::{Actor, Now, Outbox};
use peer_ring_core::app::Apps;
use peer_ring_core::id::ActorId;
use peer_ring_core::panic::text_of;
use peer_ring_core::storage::Change;
use peer_ring_core::view::View;
use peer_ring_core::wiring::{
    Control, ControlIn, ControlOut, RepartitionBatch, Shard, ShardIn, ShardOut, ShardSettings,
    shard_of,
};
use peer_ring_proto::flight::{
    Digest, Digested, FlightError, Recording, TurnEntry, TurnInput, TurnOutcome,
};
use thiserror::Error;

pub use follow::Follow;
pub use words::Words;

/// Replays the turns of a recorded node's actors.
pub struct Replay {
    recording: Recording,
    next: usize,
    control: Control,
    shards: Vec<Shard>,
    /// The views that the control actor has published.
    views: Vec<View>,
    /// The number of views that each shard has received.
    given: Vec<usize>,
    /// The parcels that shards have sent, each with its receiver.
    parcels: Vec<(u8, Box<RepartitionBatch>)>,
    scratch: Vec<u8>,
}

/// One turn of one actor.
#[derive(Debug)]
pub struct Turn {
    /// The number of its entry, from zero.
    pub number: usize,
    /// The recorded input and outcome.
    pub entry: TurnEntry,
    /// The actor's outputs in the replay.
    pub orders: Orders,
    /// The panic message, if the actor panics in the replay.
    pub panic: Option<String>,
}

/// An actor's outputs in one turn.
#[derive(Debug)]
pub enum Orders {
    /// The control actor.
    Control(Vec<ControlOut>),
    /// A shard.
    Shard(Vec<ShardOut>),
}

/// Why a recording cannot be replayed by these actors.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CannotReplay {
    /// The recorded node ran different apps.
    #[error("the recording is of a node with the apps {recorded:?}, and here are {here:?}")]
    OtherApps {
        /// The recorded node's apps.
        recorded: Vec<String>,
        /// The apps passed to the replay.
        here: Vec<String>,
    },
    /// The node's initial state cannot be read.
    #[error("{0}")]
    Unreadable(FlightError),
}

/// Why a replay stopped.
#[derive(Debug, Error)]
pub enum Halt {
    /// The actor's outputs differ from the recording.
    #[error("{0}")]
    Diverged(Box<Divergence>),
    /// A shard received a view that the control actor has not published. The entry that published
    /// it was lost at the end of the recording.
    #[error("entry {number}: a view whose making is not in the recording")]
    NoView {
        /// The entry.
        number: usize,
    },
    /// The entry cannot be read.
    #[error("entry {number}: {error}")]
    Unreadable {
        /// The entry.
        number: usize,
        /// The cause.
        error: FlightError,
    },
}

/// A turn whose outcome differs from the recording.
#[derive(Debug, Error)]
#[error(
    "entry {}: the node {}, and the replay {}",
    .turn.number, told(.turn.entry.outcome), told(*.here)
)]
pub struct Divergence {
    /// The replayed turn.
    pub turn: Turn,
    /// The outcome in the replay.
    pub here: TurnOutcome,
}

fn told(outcome: TurnOutcome) -> String {
    let TurnOutcome { digest: Digest { count, hash }, is_panicked } = outcome;
    let panicked = if is_panicked { " and panicked" } else { "" };
    let s = if count == 1 { "" } else { "s" };
    format!("gave {count} order{s} (hash {hash:016x}){panicked}")
}

impl Replay {
    /// Builds the recorded node's actors in their initial state.
    ///
    /// # Errors
    /// [`CannotReplay`] if the actors cannot be rebuilt.
    pub fn new(recording: Recording, apps: &Apps) -> Result<Self, CannotReplay> {
        let header = recording.header();
        let here: Vec<_> = apps.names().map(str::to_owned).collect();
        if header.apps != here {
            return Err(CannotReplay::OtherApps { recorded: header.apps.clone(), here });
        }
        let shard = |index| {
            Shard::new(ShardSettings {
                seat: header.name().seat(),
                node: header.node(),
                run: header.run,
                index,
                shards: header.shards(),
                partitions: header.control.shelves(),
                coordinator: header.coordinator.clone(),
                durability: header.durability,
                cache_bytes_max: header.cache_bytes_max,
                transfers: header.transfers.clone(),
                apps: apps.clone(),
            })
        };
        let mut shards: Vec<_> = (0..header.shards()).map(shard).collect();
        let mut places = Vec::new();
        for held in recording.held() {
            match held.map_err(CannotReplay::Unreadable)? {
                Change::Record { partition, key, record } => {
                    let index = shard_of(partition, header.shards());
                    shards[usize::from(index)].load(partition, &key, record.view());
                }
                Change::Place(partition, place) => places.push((partition, place)),
                Change::Removed { .. }
                | Change::Copied { .. }
                | Change::SetAside { .. }
                | Change::Cleared(_)
                | Change::Partitions(_) => {}
            }
        }
        if header.has_records {
            shards.iter_mut().for_each(|shard| shard.restore(places.iter().copied()));
        }
        let control = Control::new(header.control.clone());
        let keeps_records = header.durability.is_some();
        Ok(Self {
            control: if keeps_records { control.keeping_records() } else { control },
            given: vec![0; shards.len()],
            shards,
            views: Vec::new(),
            parcels: Vec::new(),
            next: 0,
            recording,
            scratch: Vec::new(),
        })
    }

    /// The recording being replayed.
    #[must_use]
    pub fn recording(&self) -> &Recording {
        &self.recording
    }

    /// How many turns were replayed.
    #[must_use]
    pub fn replayed(&self) -> usize {
        self.next
    }

    /// The control actor, as it is now.
    #[must_use]
    pub fn control(&self) -> &Control {
        &self.control
    }

    /// The shards, as they are now.
    #[must_use]
    pub fn shards(&self) -> &[Shard] {
        &self.shards
    }

    /// Replays the next turn; `None` when there is none.
    ///
    /// # Errors
    /// [`Halt`] if the replay cannot continue.
    pub fn turn(&mut self) -> Result<Option<Turn>, Halt> {
        let number = self.next;
        if number == self.recording.len() {
            return Ok(None);
        }
        let unreadable = |error| Halt::Unreadable { number, error };
        // Decode twice: the actor consumes one copy, and the other is for display.
        let given = self.recording.entry(number).map_err(unreadable)?;
        let entry = self.recording.entry(number).map_err(unreadable)?;
        let done = self.perform(given.now, given.step).ok_or(Halt::NoView { number })?;
        self.next += 1;
        let TurnResult { orders, digest, panic } = done;
        let here = TurnOutcome { digest, is_panicked: panic.is_some() };
        let agrees = here == entry.outcome;
        let turn = Turn { number, entry, orders, panic };
        if agrees {
            Ok(Some(turn))
        } else {
            Err(Halt::Diverged(Box::new(Divergence { turn, here })))
        }
    }

    /// Gives the control actor an input, or wakes it, and saves the views that it publishes.
    fn tell_control(&mut self, now: Now, input: Option<ControlIn>) -> TurnResult<Orders> {
        let given = give(&mut self.control, now, input, &mut self.scratch);
        for order in &given.orders {
            if let ControlOut::View(view) = order {
                self.views.push(view.clone());
            }
        }
        given.by(Orders::Control)
    }

    /// Gives a shard an input, or wakes it.
    fn tell_shard(&mut self, index: u8, now: Now, input: Option<ShardIn>) -> TurnResult<Orders> {
        let shard = &mut self.shards[usize::from(index)];
        let mut given = give(shard, now, input, &mut self.scratch);
        for order in &mut given.orders {
            if let ShardOut::Parcel { to, parcel } = order {
                self.parcels.push((*to, parcel.take().into()));
            }
        }
        given.by(Orders::Shard)
    }

    /// Gives an actor its recorded input. Returns `None` if the input is unavailable.
    fn perform(&mut self, now: Now, step: TurnInput) -> Option<TurnResult<Orders>> {
        Some(match step {
            TurnInput::Control(input) => self.tell_control(now, Some(input)),
            TurnInput::Shard(index, input) => self.tell_shard(index, now, Some(input)),
            TurnInput::Wake(ActorId::Control) => self.tell_control(now, None),
            TurnInput::Wake(ActorId::Shard(index)) => self.tell_shard(index, now, None),
            TurnInput::NextParcel { from, to } => {
                let at = self
                    .parcels
                    .iter()
                    .position(|(it, parcel)| (parcel.from, *it) == (from, to))?;
                let (_, parcel) = self.parcels.remove(at);
                self.tell_shard(to, now, Some(ShardIn::Parcel(parcel)))
            }
            TurnInput::NextView(index) => {
                let given = &mut self.given[usize::from(index)];
                let view = self.views.get(*given)?.clone();
                *given += 1;
                self.tell_shard(index, now, Some(ShardIn::View(view)))
            }
        })
    }
}

/// The result of a replayed turn.
struct TurnResult<O> {
    orders: O,
    digest: Digest,
    panic: Option<String>,
}

impl<O> TurnResult<O> {
    fn by<P>(self, actor: impl FnOnce(O) -> P) -> TurnResult<P> {
        TurnResult { orders: actor(self.orders), digest: self.digest, panic: self.panic }
    }
}

/// Gives an actor an input, or wakes it when there is none.
fn give<A: Actor>(
    actor: &mut A,
    now: Now,
    input: Option<A::In>,
    scratch: &mut Vec<u8>,
) -> TurnResult<Vec<A::Out>>
where
    A::Out: Digested,
{
    let mut out = Outbox::new();
    let turn = || match input {
        Some(input) => actor.handle(now, input, &mut out),
        None => actor.wake(now, &mut out),
    };
    let panic = catch_unwind(AssertUnwindSafe(turn)).err();
    let digest = Digest::of(out.iter(), scratch);
    let panic = panic.map(|panic| text_of(panic.as_ref()));
    TurnResult { orders: out.drain().collect(), digest, panic }
}
