//! The encoding of a ring's shape: see `Shape` in `peer.proto`.

use std::num::NonZeroU8;
use std::sync::Arc;

use bytes::Bytes;
use peer_ring_core::id::{AppId, Epoch};
use peer_ring_core::key::Partitions;
use peer_ring_core::quorum::REPLICAS_MAX;
use peer_ring_core::ring::{DEFINITIONS_MAX, Definition, Definitions, Goal, Partitioning, Shape};

use crate::error::{WireError, check_count, in_range};
use crate::walk::fields;
use crate::wire;

/// Refuses an encoded shape with too many definitions, before they take memory.
pub(super) fn count_definitions(bytes: &[u8]) -> Result<(), WireError> {
    const DEFINITIONS: u32 = 2;
    let mut count = 0;
    for field in fields("a ring's shape", bytes) {
        count += usize::from(field?.number == DEFINITIONS);
        check_count("namespaces of a ring", count, DEFINITIONS_MAX)?;
    }
    Ok(())
}

impl From<Shape> for wire::Shape {
    fn from(shape: Shape) -> Self {
        let all = shape.definitions.iter().flat_map(|it| it.iter());
        Self {
            defined_at: shape.defined_at.0,
            definitions: all.map(|(name, it)| from_definition(name, it)).collect(),
            replicas_min: shape.replicas_min.into(),
            fills_all_owners: shape.fills_all_owners,
            partitioning: shape.partitioning.map(|it| wire::Partitioning {
                founded: it.founded.count(),
                generation: it.generation,
                since: it.since.0,
            }),
            goal: shape.goal.map(from_goal),
            is_altering: shape.is_altering,
            is_paused: shape.is_paused,
            late_pauses: shape.late_pauses.into(),
        }
    }
}

/// Decodes the shape of the ring of `epoch`.
pub(super) fn to_shape(shape: wire::Shape, epoch: Epoch) -> Result<Shape, WireError> {
    let defined_at =
        in_range("the epoch of definitions", shape.defined_at, 0, epoch.0).map(Epoch)?;
    let all: Definitions =
        shape.definitions.into_iter().map(to_definition).collect::<Result<_, _>>()?;
    let to_partitioning = |it: wire::Partitioning| {
        Ok::<_, WireError>(Partitioning {
            founded: to_partitions(it.founded)?,
            generation: in_range("a generation of partitions", it.generation, 1, u32::MAX.into())?,
            since: in_range("the epoch of partitions", it.since, 1, epoch.0).map(Epoch)?,
        })
    };
    Ok(Shape {
        definitions: (defined_at != Epoch::NONE).then(|| Arc::new(all)),
        defined_at,
        replicas_min: to_count(shape.replicas_min, 0)?,
        fills_all_owners: shape.fills_all_owners,
        partitioning: shape.partitioning.map(to_partitioning).transpose()?,
        goal: shape.goal.map(to_goal).transpose()?,
        is_altering: shape.is_altering,
        is_paused: shape.is_paused,
        late_pauses: in_range("late pauses", shape.late_pauses, 0, u8::MAX.into())?,
    })
}

pub(crate) fn from_definition(name: &str, definition: &Definition) -> wire::Definition {
    let Definition { app, n, r, w, settings, logged_since } = definition;
    let [r, w] = [r, w].map(|quorum| quorum.map_or(0, |it| it.get().into()));
    let settings = settings.clone();
    wire::Definition {
        name: name.to_owned(),
        app: app.0,
        n: (*n).into(),
        r,
        w,
        settings,
        logged_since: logged_since.0,
    }
}

pub(crate) fn to_definition(it: wire::Definition) -> Result<(String, Definition), WireError> {
    let quorum = |count| in_range("a quorum", count, 0, u8::MAX.into()).map(NonZeroU8::new);
    let n = in_range("a namespace's replicas", it.n, 1, u8::MAX.into())?;
    // A slice would keep the whole frame alive for as long as the definition.
    let settings = Bytes::copy_from_slice(&it.settings);
    Ok((
        it.name,
        Definition {
            app: AppId(it.app),
            n,
            r: quorum(it.r)?,
            w: quorum(it.w)?,
            settings,
            logged_since: Epoch(it.logged_since),
        },
    ))
}

pub(crate) fn to_partitions(count: u32) -> Result<Partitions, WireError> {
    let count = in_range("the number of partitions", count, 1, Partitions::MAX.into())?;
    Ok(Partitions::any(count).expect("it is in its range"))
}

fn to_count(count: u32, min: u64) -> Result<u8, WireError> {
    in_range("the number of owners", count, min, REPLICAS_MAX.into())
}

fn from_goal(goal: Goal) -> wire::shape::Goal {
    match goal {
        Goal::Partitions { from, to } => wire::shape::Goal::Partitions(wire::PartitionsGoal {
            from: from.count(),
            to: to.count(),
        }),
        Goal::Namespace { name, definition, is_agreed } => {
            let definition = Some(from_definition(&name, &definition));
            wire::shape::Goal::Namespace(wire::NamespaceGoal { definition, is_agreed })
        }
        Goal::Balance => wire::shape::Goal::Balance(true),
    }
}

fn to_goal(goal: wire::shape::Goal) -> Result<Goal, WireError> {
    Ok(match goal {
        wire::shape::Goal::Partitions(wire::PartitionsGoal { from, to }) => {
            Goal::Partitions { from: to_partitions(from)?, to: to_partitions(to)? }
        }
        wire::shape::Goal::Namespace(wire::NamespaceGoal { definition, is_agreed }) => {
            let definition = definition.ok_or(WireError::Missing { what: "a goal's namespace" })?;
            let (name, definition) = to_definition(definition)?;
            to_count(definition.n.into(), 1)?;
            Goal::Namespace { name, definition, is_agreed }
        }
        wire::shape::Goal::Balance(_) => Goal::Balance,
    })
}
