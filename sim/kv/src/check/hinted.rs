//! A sloppy write is held by `w` nodes when it is acknowledged, and reaches the owners if one of
//! those nodes lasts.
//!
//! A node lasts if it has never gone down, and is a member of every ring. The
//! [`dropped`](peer_ring_sim_core::check::dropped) checker follows each single hint.

use std::collections::BTreeMap;

use peer_ring_core::record::Version;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::story::nodes;
use peer_ring_sim_core::world::{NodeIndex, World};

use crate::check::durable::Place;
use crate::check::newest;
use crate::history::Operation;

/// The name of this checker.
pub const NAME: &str = "hinted";

/// The newest acknowledged write of each key, and the nodes that held it then.
#[derive(Debug, Default)]
pub struct Hinted(BTreeMap<u32, (Version, Vec<NodeIndex>)>);

impl Hinted {
    /// Records a write that has just returned.
    ///
    /// # Errors
    /// It was acknowledged, and fewer than `w` nodes hold it.
    pub fn see(&mut self, world: &World, write: &Operation, w: u8) -> Result<(), Violation> {
        let Some(version) = newest::version(write) else {
            return Ok(());
        };
        let place = Place::of(world, write.key);
        let has_it = |node: &NodeIndex| place.may_have_taken(world, *node, write, version);
        let holders: Vec<_> = world.nodes().filter(has_it).collect();
        if holders.len() < usize::from(w).min(place.owners(world).len()) {
            let text = format!("only {} hold this, and {w} should:\n  {write}", nodes(&holders));
            return Err(Violation::new(NAME, text));
        }
        let newest = self.0.entry(write.key).or_default();
        if newest.0 < version {
            *newest = (version, holders);
        }
        Ok(())
    }

    /// Checks that in an idle cluster an owner has each write that a lasting node took.
    ///
    /// # Errors
    /// The first write that all owners lack.
    pub fn check(&self, world: &World) -> Result<(), Violation> {
        self.0.iter().try_for_each(|(key, (version, holders))| {
            let place = Place::of(world, *key);
            let mut owners = world.first_owners(place.partition, world.cluster().ring.replicas);
            let is_there = owners.any(|it| place.held(world, it).is_some_and(|it| it >= *version));
            match holders.iter().find(|node| world.has_lasted(**node)) {
                Some(node) if !is_there => {
                    let written = world.names().version(*version);
                    let text =
                        format!("key-{key}: no owner has what {node} took, written {written}");
                    Err(Violation::new(NAME, text))
                }
                Some(_) | None => Ok(()),
            }
        })
    }
}
