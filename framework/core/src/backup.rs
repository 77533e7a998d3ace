//! Snapshots of all partitions at one moment, and the loading of an app's records.
//!
//! The [`Command`]s belong to no app. They travel under the id [`APP`] as ordinary [changes](crate::change), so each runs at
//! the proposer of its register, between two batches, and its reply counts only once a majority has accepted it.
//!
//! # A snapshot
//!
//! A [`Barrier`] takes it in three rounds. Each round goes to all registers, and begins when the one before has ended.
//!
//! 1. **Prepare** waits until the proposer's table has all that was decided.
//! 2. **Mark** notes the ballot. The table is now the register's part of the snapshot. For a short time the proposer
//!    **holds** back the commands that write.
//! 3. **Confirm** ends the hold. It fails if the ballot is another, or if a write has run since the mark.
//!
//! So at the moment between the last two rounds, every register was as at its mark. The hold only makes that likely: no
//! clock is trusted. From then on the proposer keeps the old value of each record that a change overwrites
//! (`replica/cuts.rs`), and **Read** shows those in place of the table's. A read under another ballot fails, since a rival's
//! writes were not seen.
//!
//! Plain writes pass no proposer. After a **Refresh**, a snapshot has those that a majority had acknowledged before, and
//! maybe later ones.
//!
//! # A restore
//!
//! A **gate** is a record that says that an app is being restored in a partition (`replica/restoring.rs`). All gates are
//! closed before the first record is loaded, and opened after the last. Its key is [`APP`], the app's id, and the partition's
//! first position. Its value names the restore, and has an `l` added by the first load. Numbers are big-endian.
//!
//! An opened gate may leave the [era](crate::app::Records::era) under its key and an `e`: the number of changes of partitions
//! so far, and the restore, in postcard. After a further change it is ignored, since only some partitions would have it.
//!
//! A split would leave the gate to only one of the parts, so a change of partitions waits for a restore. A snapshot of an app
//! behind a closed gate cannot be read.

mod barrier;
mod page;

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use thiserror::Error;

pub use barrier::{Barrier, Register};
pub use page::{RawRecord, unpack};

use crate::id::AppId;
use crate::key::Key;

/// The id under which the commands travel. An earlier release refuses it as that of an unknown app.
pub const APP: AppId = AppId(1);

/// A snapshot is dropped when no command has named it for so long.
pub const IDLE_MAX: Duration = Duration::from_secs(60);

/// A command to the proposer of one register. Each may be sent twice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Command {
    /// Copy from a majority again.
    Refresh,
    /// Answer when the table is complete, with [`Reply::Registers`].
    Prepare {
        /// The apps whose replica counts are not known. If one has records, all registers are reported.
        undeclared: Vec<u32>,
    },
    /// Begin the register's part of a snapshot.
    Mark {
        /// The snapshot.
        id: u64,
        /// The number of partitions that the sender knows.
        partitions: u32,
        /// For how long writes are held back at most.
        hold_ms: u32,
    },
    /// End the hold of this snapshot.
    Confirm(u64),
    /// Answer with a [`Reply::Page`] of this snapshot.
    Read(u64, Range),
    /// Keep this snapshot, and say whether the register's part still holds.
    Keep(u64),
    /// Drop this snapshot.
    End(u64),
    /// Do a step of a restore.
    Restore {
        /// The restore.
        id: u64,
        /// The id of the app.
        app: u32,
        /// The number of partitions that the sender knows.
        partitions: u32,
        /// The step.
        step: Step,
    },
}

/// Some records of one app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Range {
    /// The id of the app.
    pub app: u32,
    /// The lowest key.
    pub from: Bytes,
    /// The key above all of them, if any.
    pub before: Option<Bytes>,
    /// The registers in which they are written. `None` stands for all that the replica has.
    pub registers: Option<Vec<u8>>,
}

/// A step of a restore, in one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Step {
    /// Answer with [`Reply::Found`].
    Survey,
    /// Close the gate. If the app has records that are not to be replaced, answer as to a survey instead.
    Close {
        /// Whether they are.
        replaces: bool,
    },
    /// Delete some records from this key on, and answer with an empty [`Reply::Page`].
    Clear(Bytes),
    /// Write these [packed](RawRecord::pack) records.
    Load(Bytes),
    /// Open the gate.
    Open,
}

/// The reply to a [`Command`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Reply {
    /// It is done.
    Done,
    /// The replica counts of further registers to mark.
    Registers(Vec<u8>),
    /// Live records, in the order of their keys.
    Page {
        /// They are [packed](RawRecord::pack). There may be none, even if more follow.
        records: Bytes,
        /// The lowest key of the next page, if there is one.
        next: Option<Bytes>,
    },
    /// What a partition has of an app.
    Found {
        /// Whether it has records.
        has_records: bool,
        /// Whether its gate is closed.
        is_closed: bool,
    },
    /// The snapshot or the restore cannot go on, and must begin again.
    Lost(Lost),
}

/// Why a snapshot or a restore cannot go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Lost {
    /// The proposer has no such snapshot under its ballot.
    #[error("a partition has changed its proposer or its owners")]
    Proposer,
    /// A write has run between the mark and its confirmation.
    #[error("not all partitions were marked while writes were held back")]
    Late,
    /// The old values have exceeded their bound.
    #[error("a node lacks the memory for the values that were overwritten meanwhile")]
    Memory,
    /// Records may be written in a register that is not marked at this proposer.
    #[error("the replica counts of an app have different proposers, or one is new")]
    Register,
    /// The sender knows another number of partitions.
    #[error("the number of partitions has changed")]
    Partitions,
    /// The gate is not that of this restore.
    #[error("another restore of this app has begun")]
    Gate,
    /// The snapshot has found the app's gate closed.
    #[error("it is being restored, or its restore was interrupted and must be run again")]
    Restoring,
}

/// The table key of the gate of `app`, in the partition that begins at `start`.
pub(crate) fn gate_key(app: AppId, start: u64) -> [u8; 16] {
    (u128::from(APP.0) << 96 | u128::from(app.0) << 64 | u128::from(start)).to_be_bytes()
}

/// The table key of the era behind that gate.
pub(crate) fn era_key(app: AppId, start: u64) -> [u8; 17] {
    let mut key = [b'e'; 17];
    key[..16].copy_from_slice(&gate_key(app, start));
    key
}

/// The app and the position of the gate or the era under a table key; `None` for any other record.
pub(crate) fn split_gate_key(key: &[u8]) -> Option<(AppId, Key)> {
    let (app, start) = key.strip_prefix(&APP.0.to_be_bytes())?.split_first_chunk()?;
    Some((AppId(u32::from_be_bytes(*app)), Key::at(u64::from_be_bytes(*start.first_chunk()?))))
}
