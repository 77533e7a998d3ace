//! The hops that a network fault affects.

use std::fmt;

use crate::schedule::words::{Words, Wrong};
use crate::topology::{Hop, NodeIndex};
use crate::world::random::Stream;

/// A set of hops between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// All hops.
    Everywhere,
    /// All hops from this node.
    From(NodeIndex),
    /// All hops to this node.
    To(NodeIndex),
    /// Both ways between these two nodes.
    Between(NodeIndex, NodeIndex),
    /// Only this hop.
    Over(Hop),
}

impl Scope {
    /// Whether the scope includes `hop`.
    #[must_use]
    pub fn covers(self, hop: Hop) -> bool {
        match self {
            Self::Everywhere => true,
            Self::From(node) => hop.from == node,
            Self::To(node) => hop.to == node,
            Self::Between(one, other) => {
                let there = Hop { from: one, to: other };
                hop == there || hop == there.back()
            }
            Self::Over(way) => hop == way,
        }
    }

    /// Parses a scope from `words`.
    ///
    /// # Errors
    /// The words are not a valid scope.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        if words.is_next("everywhere") {
            return Ok(Self::Everywhere);
        }
        if words.is_next("*") {
            words.the("->")?;
            return Ok(Self::To(words.node()?));
        }
        let from = words.node()?;
        if words.is_next("<->") {
            return Ok(Self::Between(from, words.node()?));
        }
        words.the("->")?;
        if words.is_next("*") {
            return Ok(Self::From(from));
        }
        Ok(Self::Over(Hop { from, to: words.node()? }))
    }

    /// Any scope in a cluster of `nodes` nodes, of which there are at least two.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let hop = draw_hop(nodes, stream);
        match stream.below(5) {
            0 => Self::Everywhere,
            1 => Self::From(hop.from),
            2 => Self::To(hop.to),
            3 => Self::Between(hop.from, hop.to),
            _ => Self::Over(hop),
        }
    }
}

/// Any node of a cluster.
pub(super) fn draw_node(nodes: u8, stream: &mut Stream) -> NodeIndex {
    let node = stream.below(nodes.into());
    NodeIndex(u8::try_from(node).expect("below a u8"))
}

/// Any hop between two nodes of a cluster.
pub(super) fn draw_hop(nodes: u8, stream: &mut Stream) -> Hop {
    let from = draw_node(nodes, stream);
    let others: Vec<_> = (0..nodes).map(NodeIndex).filter(|node| *node != from).collect();
    Hop { from, to: *stream.pick(&others) }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Everywhere => write!(f, "everywhere"),
            Self::From(node) => write!(f, "{node} -> *"),
            Self::To(node) => write!(f, "* -> {node}"),
            Self::Between(one, other) => write!(f, "{one} <-> {other}"),
            Self::Over(hop) => hop.fmt(f),
        }
    }
}
