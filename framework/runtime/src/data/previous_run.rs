//! What the data directory tells of the records that the node held when it ran last.

use std::collections::BTreeSet;

use peer_ring_core::id::PartitionId;
use peer_ring_core::key::Partitions;

use crate::data::Marker;

/// Whether the node held records when it ran last.
#[derive(Debug, Default)]
pub(crate) struct PreviousRun {
    /// The marker file. `None` without a data directory.
    pub marker: Option<Marker>,
    /// Whether the node is known to have held records.
    pub had_records: bool,
}

impl PreviousRun {
    /// The partitions of the last run, and those of them that may have had records, if that is known.
    pub fn held(&self) -> Option<(Partitions, BTreeSet<PartitionId>)> {
        let flags = self.marker.as_ref()?.details().filter(|it| it.contains(&1))?;
        let partitions = Partitions::any(u32::try_from(flags.len()).ok()?)?;
        Some((partitions, partitions.iter().filter(|it| flags[usize::from(it.0)] != 0).collect()))
    }
}
