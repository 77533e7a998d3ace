//! What the store's commands cost, in [steps](peer_ring_core::work).
//!
//! A command is charged where it meets data: in the [keyspace](crate::keyspace), and in a collection's tree. Each price also
//! covers what commands usually go on to do with that data, up to writing the reply. `.ci/costliest` checks them.

use peer_ring_core::app::Records;
use peer_ring_core::work::BYTES_A_STEP;

use crate::glob::{self, COMPARISONS_A_STEP};

/// Parsing a command, and making its reply.
pub(crate) const COMMAND: u64 = 8;

/// Carrying and parsing one word of a command.
pub(crate) const WORD: u64 = 6;

/// Keeping a collection open for a union, an intersection or a difference.
pub(crate) const INPUT: u64 = 32;

/// Merging a member into a union, an intersection or a difference.
pub(crate) const MERGE: u64 = 12;

/// Reading a record or a page of so many bytes.
#[inline]
pub(crate) fn read(bytes: usize) -> u64 {
    4 + bytes as u64 / BYTES_A_STEP
}

/// Writing one.
#[inline]
pub(crate) fn write(bytes: usize) -> u64 {
    8 + bytes as u64 / BYTES_A_STEP
}

/// Going down a tree to a leaf of so many bytes, and searching or changing that.
#[inline]
pub(crate) fn descent(leaf_bytes: usize) -> u64 {
    16 + leaf_bytes as u64 / (8 * BYTES_A_STEP)
}

/// Walking over a page of so many bytes.
#[inline]
pub(crate) fn walk(page_bytes: usize) -> u64 {
    4 + page_bytes as u64 / BYTES_A_STEP
}

/// Taking an entry of so many bytes out of a tree, to sort it or reply with it.
#[inline]
pub(crate) fn entry(bytes: u64) -> u64 {
    16 + bytes / BYTES_A_STEP
}

/// Matches a glob, and charges for it.
pub(crate) fn matches(records: &Records<'_>, pattern: &[u8], text: &[u8]) -> bool {
    let (steps, steps_max) = records.steps();
    let granted =
        steps_max.saturating_sub(steps.get()).saturating_add(1).saturating_mul(COMPARISONS_A_STEP);
    let mut left = granted;
    let is_match = glob::matches_within(pattern, text, &mut left);
    records.charge(2 + (granted - left) / COMPARISONS_A_STEP);
    is_match.expect("the charge unwinds a command that has no comparison left")
}
