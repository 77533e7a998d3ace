//! The hash tree of a table, by which two replicas find the records in which they differ.
//!
//! A record's path is the XXH3-64 of its table key, four bits per level, lowest bits first. The
//! hash of a branch is the XOR of the hashes of its records, so a write updates it without a look
//! at other records. The two top levels are stored. Deeper ones are computed on request.

use std::ops::ControlFlow;

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64;

use crate::rare::{Mark, switched_on};
use crate::record::Freshness;
use crate::table::Table;
use crate::table::page_size::PAGE_BYTES_MAX;

/// The number of children of a branch.
pub const FANOUT: usize = 1 << LEVEL_BITS;
const LEVEL_BITS: u32 = 4;
/// A branch with no more records than this is summarized by its keys.
const KEYS_MAX: usize = 32;

/// The records whose paths begin alike.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Branch {
    depth: u8,
    path: u64,
}

impl Branch {
    /// All records.
    pub const ROOT: Self = Self { depth: 0, path: 0 };
    /// The depth of branches that are not divided further.
    pub const DEPTH_MAX: u8 = 15;

    /// The branch at `depth`, at most [`Branch::DEPTH_MAX`], that `path` leads to.
    #[must_use]
    pub fn new(depth: u8, path: u64) -> Self {
        let branch = Self { depth: depth.min(Self::DEPTH_MAX), path };
        Self { path: path & branch.mask(), ..branch }
    }

    /// The number of levels above it.
    #[must_use]
    pub fn depth(self) -> u8 {
        self.depth
    }

    /// The bits that the paths of its records share.
    #[must_use]
    pub fn path(self) -> u64 {
        self.path
    }

    /// Its child with this index; `None` at the greatest depth.
    pub(crate) fn child(self, index: usize) -> Option<Self> {
        let path = self.path | (index as u64) << self.bits();
        (self.depth < Self::DEPTH_MAX).then_some(Self { depth: self.depth + 1, path })
    }

    /// Whether a path may lead here of which only the bits `known` are given.
    pub(super) fn matches(self, path: u64, known: u64) -> bool {
        (path ^ self.path) & self.mask() & known == 0
    }

    fn child_index(self, path: u64) -> usize {
        usize::from((path >> self.bits()).to_le_bytes()[0]) % FANOUT
    }

    fn bits(self) -> u32 {
        u32::from(self.depth) * LEVEL_BITS
    }

    fn mask(self) -> u64 {
        (1 << self.bits()) - 1
    }
}

/// A replica's description of one branch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Summary {
    /// The branch has the hash that the requester sent.
    Same,
    /// The hashes of its children; zero for an empty child.
    Children(Box<[u64; FANOUT]>),
    /// Its table keys, with the freshness of their records.
    Keys(Vec<(Bytes, Freshness)>),
}

impl Summary {
    /// The keys that it lists, if any.
    #[must_use]
    pub fn keys(&self) -> &[(Bytes, Freshness)] {
        match self {
            Self::Keys(keys) => keys,
            Self::Same | Self::Children(_) => &[],
        }
    }
}

/// The stored levels of a table's hash tree.
pub struct HashTree([[u64; FANOUT]; FANOUT]);

impl HashTree {
    pub(super) const EMPTY: Self = Self([[0; FANOUT]; FANOUT]);

    /// Adds all records of `other`, or removes them if they were added.
    pub(super) fn toggle_all(&mut self, other: &Self) {
        let hashes = self.0.as_flattened_mut().iter_mut().zip(other.0.as_flattened());
        hashes.for_each(|(own, other)| *own ^= other);
    }

    /// Adds the record with this path, or removes it if it was added.
    pub(super) fn toggle(&mut self, path: u64, freshness: Freshness) {
        let (upper, lower) = (Branch::ROOT.child_index(path), Branch::new(1, 0).child_index(path));
        self.0[upper][lower] ^= record_hash(path, freshness);
    }
}

/// The path of a table key.
#[inline]
pub(super) fn path_of(key: &[u8]) -> u64 {
    xxh3_64(key)
}

/// The hashes of the children of `branch`.
pub(crate) fn children(table: &dyn Table, branch: Branch) -> [u64; FANOUT] {
    match branch.depth {
        0 => table.tree().0.each_ref().map(sum),
        1 => table.tree().0[Branch::ROOT.child_index(branch.path)],
        _ => {
            let mut hashes = [0; FANOUT];
            table.scan_branch(branch, &mut |key, record| {
                let path = path_of(key);
                hashes[branch.child_index(path)] ^= record_hash(path, record.freshness);
                ControlFlow::Continue(())
            });
            hashes
        }
    }
}

/// The hash of `branch`.
pub(crate) fn hash(table: &dyn Table, branch: Branch) -> u64 {
    sum(&children(table, branch))
}

/// Describes `branch` to a replica at which it has the hash `theirs`.
pub(crate) fn summarize(table: &dyn Table, branch: Branch, theirs: u64) -> Summary {
    let hashes = children(table, branch);
    if sum(&hashes) == theirs {
        return Summary::Same;
    }
    keys(table, branch).map_or_else(|| Summary::Children(hashes.into()), Summary::Keys)
}

/// The keys of `branch`, if they are few, or if it cannot be divided.
fn keys(table: &dyn Table, branch: Branch) -> Option<Vec<(Bytes, Freshness)>> {
    let (mut keys, mut bytes, mut is_few) = (Vec::new(), 0, true);
    table.scan_branch(branch, &mut |key, record| {
        let is_full = keys.len() == KEYS_MAX
            || bytes >= PAGE_BYTES_MAX
            || !keys.is_empty() && switched_on(Mark::PageCutShort);
        if is_full && branch.depth < Branch::DEPTH_MAX {
            is_few = false;
            return ControlFlow::Break(());
        }
        bytes += key.len();
        keys.push((Bytes::copy_from_slice(key), record.freshness));
        ControlFlow::Continue(())
    });
    is_few.then_some(keys)
}

fn sum(hashes: &[u64; FANOUT]) -> u64 {
    hashes.iter().fold(0, |sum, hash| sum ^ hash)
}

/// The XXH3-64 of a record's path and freshness: six little-endian numbers. The value is left out,
/// as in a [digest](crate::replica::digest).
fn record_hash(path: u64, Freshness { version, mut touched, mut expires }: Freshness) -> u64 {
    if crate::planted!("touch-not-in-the-tree") {
        (touched, expires) = Default::default();
    }
    let numbers = [path, version.epoch.0, version.stamp.0, version.node.0, touched.0, expires];
    xxh3_64(numbers.map(u64::to_le_bytes).as_flattened())
}
