//! Nodes are permanently lost, and an operator orders the others to continue without them.
//!
//! Before the first request there is no data to lose, so a majority of the voters may be lost. No
//! ring can then be decided without the order. Later, the loss is limited to what the cluster can
//! tolerate, and the order is needed only when one of two is lost. The machines restart with empty
//! disks when the fault ends.
//!
//! Where losses are allowed, all members but one may be lost, and the first returns with its disk. More of them, or a sole owner,
//! would serve their old records until they hear of the order.

use std::fmt;

use crate::faults::budget;
use crate::faults::{Begun, FaultEffect};
use crate::schedule::words::{Words, Wrong};
use crate::topology::NodeIndex;
use crate::world::World;
use crate::world::random::Stream;

/// Nodes are permanently lost, and an operator declares them lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recover {
    /// Which nodes are gone.
    pub lost: Vec<NodeIndex>,
    /// The node that gets the order. If it is unavailable, the next available node does.
    pub at: NodeIndex,
}

impl Recover {
    /// Some lost nodes, and another node to receive the order.
    #[must_use]
    pub fn draw(nodes: u8, stream: &mut Stream) -> Self {
        let mut lost: Vec<_> = (0..nodes).map(NodeIndex).collect();
        stream.shuffle(&mut lost);
        let at = lost.pop().expect("there are nodes");
        lost.truncate(1 + stream.index(lost.len().max(1)));
        Self { lost, at }
    }

    /// Parses the fault from `words`.
    ///
    /// # Errors
    /// The words are not a valid fault.
    pub fn read(words: &mut Words<'_>) -> Result<Self, Wrong> {
        let at = words.node()?;
        words.the("without")?;
        let lost = words.nodes(|_| false)?;
        if lost.contains(&at) {
            return Err(Wrong(format!("{at} is gone, and cannot be told anything")));
        }
        Ok(Self { lost, at })
    }
}

impl FaultEffect for Recover {
    fn begin(&self, world: &mut World) -> Begun {
        // Without any member there is no cluster to go on with.
        let stays = |it: NodeIndex| world.is_member(it) && !world.is_leaving(it);
        if world.allows_losses() && !world.nodes().any(|it| stays(it) && !self.lost.contains(&it)) {
            return Begun::OverBudget;
        }
        let may_lose_all = world.allows_losses() || budget::allows_loss_of_most(world, &self.lost);
        let keeps_a_disk = world.allows_losses() && world.holders() > 1;
        let mut gone = Vec::new();
        for node in self.lost.iter().copied() {
            // It has left, and an order that names it would be refused.
            if world.allows_losses() && !world.is_member(node) {
                continue;
            }
            if may_lose_all || budget::allows_wipe(world, node) {
                world.crash(node);
                if !(keeps_a_disk && gone.is_empty()) {
                    world.wipe(node);
                }
                gone.push(node);
            }
        }
        if gone.is_empty() {
            return Begun::OverBudget;
        }
        world.go_on_without(self.at, gone);
        Begun::Yes
    }

    fn end(&self, world: &mut World) {
        for node in &self.lost {
            // No operator could declare it lost once it is back. With a survivor that has not heard, it would serve on.
            let is_early = world.is_member(*node) || !world.do_all_know_generations();
            let is_lost = !world.is_up(*node) && !world.was_found_back(*node);
            if world.allows_losses() && is_lost && is_early {
                world.wipe(*node);
            }
            world.start(*node);
        }
    }
}

impl fmt::Display for Recover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} without", self.at)?;
        self.lost.iter().try_for_each(|node| write!(f, " {node}"))
    }
}
