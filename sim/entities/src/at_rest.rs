//! What the cluster holds, as an author's types.

use std::collections::BTreeMap;
use std::iter::Sum;
use std::ops::{Bound, ControlFlow};

use peer_ring_core::app::{App, table_key};
use peer_ring_core::id::AppId;
use peer_ring_core::record::{Record, RecordRef};
use peer_ring_entities::internal::{Letter, Stored, decode};
use peer_ring_entities::{Effect, EffectId, Entities, Entity, EntityApp, Id, IntoId};
use peer_ring_sim_core::world::World;

/// The entities when all faults are healed, and all messages and effects are carried out.
#[non_exhaustive]
pub struct AtRest<'a> {
    pub(crate) entities: &'a Entities,
    pub(crate) records: &'a Records,
    pub(crate) effects: &'a BTreeMap<EffectId, Letter>,
}

/// What a check returns: a `bool`, or a `Result` whose error says what is wrong.
pub trait Verdict {
    /// The same as a `Result`.
    fn into_result(self) -> Result<(), String>;
}

/// The newest value under each of the app's keys.
pub(crate) type Records = Vec<(Stored, Record)>;

impl AtRest<'_> {
    /// All entities of a type that have a state.
    ///
    /// # Panics
    /// When the newest release cannot read one.
    #[must_use]
    pub fn all<E: Entity>(&self) -> BTreeMap<Id<E>, E> {
        let state = |(stored, record): &(Stored, Record)| match stored {
            Stored::State(it) if it.kind == E::NAME => {
                let state = self.entities.state_of(record.value.as_ref()?);
                Some((Id::new(&it.id), state.unwrap_or_else(|why| panic!("{it}: {why}"))))
            }
            _ => None,
        };
        self.records.iter().filter_map(state).collect()
    }

    /// One entity, if it has a state.
    pub fn get<E: Entity>(&self, id: impl IntoId<E>) -> Option<E> {
        self.all().remove(&id.into_id())
    }

    /// The sum of `term` over all entities of a type.
    pub fn sum<E: Entity, T: Sum>(&self, term: impl Fn(&E) -> T) -> T {
        self.all().values().map(term).sum()
    }

    /// The effects of a type that the outside world has seen, each once.
    ///
    /// # Panics
    /// When the newest release cannot read one.
    #[must_use]
    pub fn effects<F: Effect>(&self) -> Vec<F> {
        let all = self.effects.values().filter(|it| it.name == F::NAME);
        all.map(|it| decode(&it.arguments).unwrap_or_else(|why| panic!("{}: {why}", F::NAME)))
            .collect()
    }
}

impl Verdict for bool {
    fn into_result(self) -> Result<(), String> {
        if self { Ok(()) } else { Err("it is false".to_owned()) }
    }
}

impl Verdict for Result<(), String> {
    fn into_result(self) -> Self {
        self
    }
}

/// The records that the running owners hold. Tombstones are left out.
pub(crate) fn records(world: &World) -> Records {
    let (prefix, mut newest) = (table_key(AppId::of(EntityApp::NAME), b""), BTreeMap::new());
    for partition in world.partitions().iter() {
        for owner in world.first_owners(partition, world.holders()) {
            let Some(replica) = world.replica(owner, partition) else { continue };
            replica.table().scan(Bound::Included(&prefix), &mut |key, held| {
                let Some(own) = key.strip_prefix(&prefix[..]) else {
                    return ControlFlow::Break(());
                };
                if newest.get(own).is_none_or(|it: &Record| it.freshness < held.freshness) {
                    let record = held
                        .cached()
                        .or_else(|| world.on_disk(owner, partition, key).map(Record::view));
                    newest.extend(
                        record.as_ref().map(RecordRef::to_record).map(|it| (own.to_vec(), it)),
                    );
                }
                ControlFlow::Continue(())
            });
        }
    }
    newest
        .into_iter()
        .filter(|it| it.1.value.is_some())
        .map(|(key, it)| (Stored::of(&key), it))
        .collect()
}
