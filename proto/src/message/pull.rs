//! The messages of a pull. They extend those of a comparison, so that older nodes can answer them.

use bytes::Bytes;
use peer_ring_core::id::PartitionId;
use peer_ring_core::peer::{Response, Summarize, Summarized};
use peer_ring_core::replica::{Branch, FANOUT, Summary, Watermarks};

use crate::error::{WireError, check_size, in_range};
use crate::message::record::{from_held, into_held};
use crate::wire;

impl From<Summarize> for wire::Compare {
    fn from(Summarize { partition, branch, hash, marks, asks_back }: Summarize) -> Self {
        let (depth, path) = (branch.depth().into(), branch.path());
        Self {
            partition: partition.0.into(),
            after: None,
            until: Some(Bytes::new()),
            digest: hash,
            asks_back: false,
            pull: Some(wire::Pull { depth, path, watermarks: marks.encode(), asks_back }.into()),
        }
    }
}

pub(super) fn summarize(
    partition: PartitionId,
    hash: u64,
    pull: &wire::Pull,
) -> Result<Summarize, WireError> {
    let depth = in_range("a branch's depth", pull.depth, 0, Branch::DEPTH_MAX.into())?;
    let (branch, marks) = (Branch::new(depth, pull.path), watermarks(&pull.watermarks)?);
    Ok(Summarize { partition, branch, hash, marks, asks_back: pull.asks_back })
}

impl From<Summarized> for wire::Compared {
    fn from(Summarized { summary, marks, is_settled }: Summarized) -> Self {
        let rest = Self { watermarks: marks.encode(), is_settled, ..Self::default() };
        match summary {
            Summary::Same => Self { is_same: true, ..rest },
            Summary::Children(hashes) => {
                Self { children: hashes.iter().flat_map(|it| it.to_le_bytes()).collect(), ..rest }
            }
            Summary::Keys(held) => Self { held: held.into_iter().map(into_held).collect(), ..rest },
        }
    }
}

impl TryFrom<wire::Compared> for Response {
    type Error = WireError;

    fn try_from(compared: wire::Compared) -> Result<Self, WireError> {
        let wire::Compared { is_same, watermarks: marks, children, held, is_settled } = compared;
        if marks.is_empty() {
            return Ok(Self::Compared { is_same });
        }
        let summary = if is_same {
            Summary::Same
        } else if children.is_empty() {
            Summary::Keys(held.into_iter().map(from_held).collect())
        } else {
            let what = "a branch's hashes";
            check_size(what, children.len(), FANOUT * size_of::<u64>())?;
            let hashes = children.as_chunks().0.first_chunk().ok_or(WireError::Missing { what })?;
            Summary::Children(hashes.map(u64::from_le_bytes).into())
        };
        Ok(Self::Summarized(Summarized { summary, marks: watermarks(&marks)?, is_settled }.into()))
    }
}

pub(super) fn watermarks(bytes: &[u8]) -> Result<Watermarks, WireError> {
    Watermarks::decode(bytes).ok_or(WireError::Missing { what: "a valid watermark" })
}
