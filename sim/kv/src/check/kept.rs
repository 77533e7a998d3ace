//! Every quorum includes a copy of each acknowledged write, across crashes and restarts.
//!
//! An acknowledged write is held by w of n owners, so at most n - w serving owners lack it: too few
//! for a read quorum. An owner that loses its memory does not serve until it has recovered
//! everything it may have acknowledged. No owner serves before it knows the ring that makes it an
//! owner. So the invariant holds at all times. It is checked whenever an operation on the key ends,
//! and for all keys when the cluster is idle. Detection does not depend on a read that happens to
//! reach exactly the owners that lost the write.
//!
//! An owner that lost its records counts again only when it holds every write that a majority had
//! acknowledged by then.
//!
//! Once the cluster is idle, every owner holds the write, even if it was never read. An owner that
//! missed a write is repaired, even if the node that knew of the miss is gone.

use std::collections::{BTreeMap, BTreeSet};

use peer_ring_core::record::Version;
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::story::nodes;
use peer_ring_sim_core::world::time::Moment;
use peer_ring_sim_core::world::{NodeIndex, World};

use crate::check::durable::Place;
use crate::check::newest;
use crate::history::Operation;

/// The name of this checker.
pub const NAME: &str = "kept";

/// What the owners must keep of each key.
#[derive(Debug, Default)]
pub struct Kept {
    /// The newest acknowledged write, and when it was acknowledged.
    newest: BTreeMap<u32, (Version, Moment)>,
    /// The keys of which a client has tried to delete siblings.
    pub(crate) removed: BTreeSet<u32>,
}

impl Kept {
    /// Records an operation that has just returned.
    pub fn see(&mut self, now: Moment, operation: &Operation) {
        let Some(version) = newest::version(operation) else {
            return;
        };
        if operation.call.writes() {
            let newest = self.newest.entry(operation.key).or_default();
            *newest = (version, now).max(*newest);
        }
    }

    /// Checks that every quorum has a copy of the write to `key` that `w` owners acknowledged.
    ///
    /// # Errors
    /// Too many owners lack the write. The violation lists them.
    pub fn check(&self, world: &World, key: u32, w: u8) -> Result<(), Violation> {
        let Some(&(wanted, acknowledged)) = self.newest.get(&key) else {
            return Ok(());
        };
        let place = Place::of(world, key);
        let owners = place.owners(world);
        let most = owners.len().saturating_sub(w.into());
        let lacks = |owner: &NodeIndex| {
            place.is_current(world, *owner)
                && place.held(world, *owner).is_some_and(|version| version < wanted)
        };
        let lacking: Vec<_> = owners.filter(lacks).collect();
        let is_majority = most < usize::from(w);
        let was_refilled =
            |owner: &&NodeIndex| is_majority && world.blank_at(**owner) > acknowledged;
        let refilled: Vec<_> = lacking.iter().filter(was_refilled).copied().collect();
        // Nothing is collected above a write before every owner holds it.
        let most = if wanted < place.collected(world) { 0 } else { most };
        verdict(key, &lacking, most)
            .and(verdict(key, &refilled, 0))
            .map_err(|text| violation(world, &text, wanted))
    }

    /// Checks that every owner in an idle cluster holds the acknowledged writes. Missed writes must
    /// be repaired without a read.
    ///
    /// # Errors
    /// The first owner that lacks a write.
    pub fn check_repaired(&self, world: &World) -> Result<(), Violation> {
        let mut kept = world.nodes().flat_map(|node| world.kept(node));
        let is_owed = kept.any(|(under_way, _)| under_way.unconfirmed > 0);
        if is_owed {
            return Ok(());
        }
        self.newest.iter().try_for_each(|(key, (wanted, _))| {
            let place = Place::of(world, *key);
            let lacks = |owner: &NodeIndex| place.held(world, *owner).is_none_or(|it| it < *wanted);
            let lacking: Vec<_> = place.owners(world).filter(lacks).collect();
            verdict(*key, &lacking, 0).map_err(|text| violation(world, &text, *wanted))
        })
    }

    /// [`Kept::check`] for every key.
    ///
    /// # Errors
    /// The first key that fails.
    pub fn check_all(&self, world: &World, w: u8) -> Result<(), Violation> {
        self.newest.keys().try_for_each(|key| self.check(world, *key, w))
    }
}

fn verdict(key: u32, lacking: &[NodeIndex], most: usize) -> Result<(), String> {
    if lacking.len() <= most {
        return Ok(());
    }
    let may = match most {
        0 => "no owner may by now".to_owned(),
        most => format!("no more than {most} may"),
    };
    Err(format!("key-{key}: {} can be asked and lack an acknowledged write; {may}", nodes(lacking)))
}

fn violation(world: &World, text: &str, wanted: Version) -> Violation {
    let written = world.names().version(wanted);
    Violation::new(NAME, format!("{text}\n  it was written {written}"))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use peer_ring_kv_core::{Action, Command, Kv, Reply};
    use peer_ring_sim_core::Simulation;

    use super::*;
    use crate::check::sample::{done, put, unknown, version};
    use crate::history::Call;
    use crate::key_name;

    #[test]
    fn the_newest_acknowledged_write_is_what_counts() {
        let (mut kept, now) = (Kept::default(), Moment::default());
        kept.see(now, &done((1, 2), put(1), None, 20));
        kept.see(now, &done((3, 4), Call::Delete, None, 10));
        kept.see(now, &done((5, 6), Call::Get, Some(7), 30));
        kept.see(now, &unknown(7, put(9)));
        assert_eq!(kept.newest, [(0, (version(20), now))].into());
    }

    #[test]
    fn a_quorum_of_owners_that_have_forgotten_is_reported() {
        let (one, two) = (NodeIndex(0), NodeIndex(1));
        assert_eq!(verdict(3, &[one], 1), Ok(()));
        let text = verdict(3, &[one, two], 1).unwrap_err();
        assert!(text.starts_with("key-3: n1, n2 can be asked"), "{text}");
    }

    #[test]
    fn an_owner_that_was_not_given_what_it_missed_is_reported() {
        let mut simulation = Simulation::new(1).app(crate::quorum_store()).start();
        simulation.partition(&["n1", "n2"], &["n3"]);
        let action = Action::Put { key: key_name(0), value: "1".into(), expires: None };
        let (namespace, quorum) = Default::default();
        let reply = simulation.ask("n1", Command { namespace, quorum, action });
        let Ok(Reply::Done { version, .. }) = reply else { panic!("two of three are there") };
        let kept =
            Kept { newest: [(0, (version, simulation.world().now()))].into(), ..Kept::default() };
        let verdict = |simulation: &Simulation<Kv>| kept.check_repaired(simulation.world());
        assert_eq!(verdict(&simulation), Ok(()), "n1 still waits for n3");
        simulation.run_for(Duration::from_secs(4));
        let text = verdict(&simulation).unwrap_err().text;
        assert!(text.starts_with("key-0: n3 can be asked"), "{text}");
        simulation.heal();
        simulation.settle();
        simulation.run_for(Duration::from_secs(4));
        assert_eq!(verdict(&simulation), Ok(()));
    }
}
