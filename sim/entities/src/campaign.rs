//! An author's campaign of entities.

use std::io::Write;
use std::num::NonZeroUsize;
use std::panic::Location;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use peer_ring_entities::internal::decode;
use peer_ring_entities::{AnyCall, Effect, EffectId, EffectResult, Entities, Id};
use peer_ring_sim_core::run::Outcomes;
use peer_ring_sim_core::run::swarm::Report;
use peer_ring_sim_core::schedule::Mistake;
use peer_ring_sim_core::simulation::{Builder, Campaign, Found};
use peer_ring_sim_core::{Stream, Swarm};

use crate::at_rest::{AtRest, Verdict};
use crate::subject::EntitySubject;

/// Adds [`entities`](SimulateEntities::entities) to `Simulation::new(seed)`.
pub trait SimulateEntities {
    /// Simulates these entity types, with a courier on each node.
    fn entities(self, entities: Entities) -> EntityCampaign;
}

/// Draws the ids of entities.
pub trait DrawId {
    /// One of `count` ids: `"0"`, `"1"` and so on.
    fn id<E>(&mut self, count: u64) -> Id<E>;
}

/// Many runs of some entity types, each with other calls and faults.
///
/// A run fails if a method panics, a message or a timer is parked, the outboxes do not drain, or a check does not hold.
#[must_use = "a campaign does nothing until it is run"]
pub struct EntityCampaign(pub(crate) Campaign<EntitySubject>);

/// The results of a campaign in which no run has failed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct EntityReport {
    /// The numbers of runs, calls and faults.
    pub runs: Report,
    /// The methods that no run has reached, as `type.method`.
    pub never_ran: Vec<String>,
}

impl SimulateEntities for Builder {
    fn entities(self, entities: Entities) -> EntityCampaign {
        let subject = EntitySubject::new(entities, Some(self.sizes()));
        EntityCampaign(self.subject(subject))
    }
}

impl DrawId for Stream {
    fn id<E>(&mut self, count: u64) -> Id<E> {
        Id::new(self.below(count).to_string())
    }
}

impl EntityCampaign {
    /// Sets the function that draws the clients' calls.
    pub fn workload(mut self, draw: impl Fn(&mut Stream) -> AnyCall + Sync + 'static) -> Self {
        self.0.subject_mut().workload = Some(Box::new(draw));
        self
    }

    /// Adds calls that are made at once at the start, before any other call or fault.
    pub fn first(mut self, calls: impl IntoIterator<Item: Into<AnyCall>>) -> Self {
        self.0.subject_mut().first.extend(calls.into_iter().map(Into::into));
        self
    }

    /// Mocks the function of an effect. Without one, it returns `()`. Either way it fails and repeats while faults last.
    pub fn effect<F: Effect, R: EffectResult>(
        mut self,
        mock: impl Fn(&mut Stream, EffectId, F) -> R + Sync + 'static,
    ) -> Self {
        let mock = move |draw: &mut Stream, id, fields: &[u8]| {
            mock(draw, id, decode(fields)?).into_outcome()
        };
        self.0.subject_mut().mocks.insert(F::NAME, Box::new(mock));
        self
    }

    /// Sets the previous release. Some nodes run it, and each restart may upgrade a node or roll it back.
    ///
    /// # Panics
    /// With fewer than three nodes or replicas.
    #[track_caller]
    pub fn former(mut self, entities: Entities) -> Self {
        let sizes = self.0.subject_mut().sizes;
        assert!(
            sizes.is_none_or(|it| it.founders.min(it.replicas) >= 3),
            "a rolling upgrade needs three nodes and replicas"
        );
        self.0.subject_mut().set_former(entities);
        self
    }

    /// Adds a check of the final state: after the faults, when all messages, effects and timers are done.
    #[track_caller]
    pub fn at_rest<V: Verdict>(self, check: impl Fn(&AtRest<'_>) -> V + Sync + 'static) -> Self {
        let place = Location::caller();
        self.claim("at rest", move |all| {
            check(all).into_result().map_err(|why| format!("the check at {place}: {why}"))
        })
    }

    pub(crate) fn claim(
        mut self,
        name: &'static str,
        check: impl Fn(&AtRest<'_>) -> Result<(), String> + Sync + 'static,
    ) -> Self {
        self.0.subject_mut().checks.push((name, Box::new(check)));
        self
    }

    /// Sets the faults to draw from; all by default.
    pub fn faults(self, faults: Swarm) -> Self {
        Self(self.0.faults(faults))
    }

    /// Sets the number of seeds; 100 by default.
    pub fn seeds(self, seeds: u64) -> Self {
        Self(self.0.seeds(seeds))
    }

    /// Sets the number of threads; one per core by default.
    pub fn jobs(self, jobs: NonZeroUsize) -> Self {
        Self(self.0.jobs(jobs))
    }

    /// Sets the directory for the files of a failure; a temporary one by default.
    pub fn directory(self, directory: impl Into<PathBuf>) -> Self {
        Self(self.0.directory(directory))
    }

    /// Runs the campaign, and names the methods that never ran on standard error.
    ///
    /// # Panics
    /// If a run fails. The message has the seed, the violation, and the shrunk schedule.
    pub fn run(mut self) -> EntityReport {
        let coverage = Arc::clone(&self.0.subject_mut().coverage);
        let runs = self.0.run();
        let never_ran = coverage.iter().filter(|it| !it.1.load(Ordering::Relaxed));
        let never_ran =
            Vec::from_iter(never_ran.map(|((kind, method), _)| format!("{kind}.{method}")));
        if !never_ran.is_empty() {
            // The test harness would capture output printed any other way.
            let _ =
                writeln!(std::io::stderr(), "these methods never ran: {}", never_ran.join(", "));
        }
        EntityReport { runs, never_ran }
    }

    /// Searches for a failing run, and shrinks it.
    #[must_use]
    pub fn find(&self) -> Option<Found> {
        self.0.find()
    }

    /// Replays a saved schedule.
    ///
    /// # Errors
    /// The schedule does not parse.
    pub fn replay(&self, schedule: &str) -> Result<Outcomes, Mistake> {
        self.0.replay(schedule)
    }
}
