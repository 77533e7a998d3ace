//! A ring's **shape**: its namespaces and its number of partitions, and how far a change of them is.
//!
//! `reshape.rs` has the transitions, and explains why they are safe.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroU8;
use std::sync::Arc;

use bytes::Bytes;

use crate::id::{AppId, Epoch, NamespaceId, check_name};
use crate::key::Partitions;
use crate::quorum::{Need, REPLICAS_MAX};
use crate::ring::{Ring, Strategy};

/// The first wire version whose rings have a shape.
pub const SHAPE_WIRE_MIN: u32 = 5;
/// The first wire version whose nodes [log](Definition::logged_since) changes.
pub const LOG_WIRE_MIN: u32 = 6;
/// The maximum number of namespaces in a ring.
pub const DEFINITIONS_MAX: usize = 10_000;

/// The settings of a [namespace](crate::app::App::namespace), as all nodes know them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    /// The app that it belongs to.
    pub app: AppId,
    /// The number of replicas.
    pub n: u8,
    /// How many of them must answer a read; `None` for a majority.
    pub r: Option<NonZeroU8>,
    /// How many of them must acknowledge a write; `None` for a majority.
    pub w: Option<NonZeroU8>,
    /// All other settings, in the app's own encoding.
    pub settings: Bytes,
    /// The first ring since which the app logs every change in it; [`Epoch::NONE`] if it does not. In an
    /// order, [`Definition::FROM_NOW`] stands for the ring in which the order takes effect.
    ///
    /// A logged namespace stays agreed, and keeps out nodes before [`LOG_WIRE_MIN`].
    pub logged_since: Epoch,
}

/// The definitions of namespaces, by name.
pub type Definitions = BTreeMap<String, Definition>;

/// The parts of a ring that nodes before wire version 5 cannot read. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shape {
    /// `None` while each node takes its namespaces from its own configuration.
    pub definitions: Option<Arc<Definitions>>,
    /// The epoch at which they last changed.
    pub defined_at: Epoch,
    /// The number of owners that the cluster was founded with; zero until that first changes.
    pub replicas_min: u8,
    /// Whether the exchange goes on although a namespace has fewer replicas than there are owners.
    pub fills_all_owners: bool,
    /// `None` while the cluster has had one number of partitions.
    pub partitioning: Option<Partitioning>,
    /// The change in progress.
    pub goal: Option<Goal>,
    /// Whether the ring moves to other replica counts or quorums, with the same lists.
    pub is_altering: bool,
    /// Whether changes wait, so that all registers can be closed.
    pub is_paused: bool,
    /// How many pauses for this step have taken too long.
    pub late_pauses: u8,
}

/// How often the number of partitions has changed, and when.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Partitioning {
    /// The number that the cluster was founded with. Disks keep to it.
    pub founded: Partitions,
    /// The number of changes so far.
    pub generation: u32,
    /// The epoch of the last one.
    pub since: Epoch,
}

/// What a ring is on its way to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Goal {
    /// Another number of partitions.
    Partitions {
        /// The number to return to if the change is given up.
        from: Partitions,
        /// The wanted number.
        to: Partitions,
    },
    /// Another definition of a namespace.
    Namespace {
        /// Its name.
        name: String,
        /// Its future definition.
        definition: Definition,
        /// Whether it is to be agreed.
        is_agreed: bool,
    },
    /// As many owners as the namespaces need, placed as the strategy would.
    Balance,
}

impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Partitions { to, .. } => write!(f, "{} partitions", to.count()),
            Self::Namespace { name, definition: Definition { n, r, w, .. }, .. } => {
                let [r, w] = [r, w].map(|it| it.map_or("majority".to_owned(), |it| it.to_string()));
                write!(f, "other settings for the namespace {name} (n {n}, r {r}, w {w})")
            }
            Self::Balance => f.write_str("an even placement"),
        }
    }
}

impl Definition {
    /// See [`Definition::logged_since`].
    pub const FROM_NOW: Epoch = Epoch(u64::MAX);

    /// Whether its app logs every change in it.
    #[must_use]
    pub fn is_logged(&self) -> bool {
        self.logged_since != Epoch::NONE
    }

    /// The quorum of a write, or of a read.
    #[must_use]
    pub fn need(&self, writes: bool) -> Need {
        if writes { self.w } else { self.r }.map_or(Need::Majority, Need::Exactly)
    }

    /// Whether `n` is possible, and the quorums fit into it.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let fits = |quorum: &NonZeroU8| quorum.get() <= self.n;
        (1..=REPLICAS_MAX).contains(&self.n) && self.r.iter().chain(&self.w).all(fits)
    }
}

impl Shape {
    /// What is wrong with it in a ring of `partitions`, if anything.
    pub(super) fn flaw(&self, partitions: Partitions, is_moving: bool) -> Option<&'static str> {
        let mut all = self.definitions.iter().flat_map(|it| it.iter()).chain(self.future());
        if all.any(|(name, it)| check_name(name).is_err() || it.n == 0) {
            return Some("a namespace has an invalid name, or no replica");
        }
        let is_in_step = match &self.goal {
            Some(Goal::Partitions { to, .. }) => {
                !self.is_altering && partitions.common(*to).is_some()
            }
            Some(Goal::Namespace { .. } | Goal::Balance) => self.is_altering || !self.is_paused,
            None => !self.is_altering && !self.is_paused,
        };
        let has_targets = is_moving || !self.is_altering;
        (!is_in_step || !has_targets).then_some("its goal does not fit its state")
    }

    /// Passes all its fields to `say`, for a fingerprint. The default passes nothing.
    pub(super) fn describe(&self, say: &mut impl FnMut(&[u8])) {
        if *self == Self::default() {
            return;
        }
        let all = self.definitions.iter().flat_map(|it| it.iter()).chain(self.future());
        for (name, Definition { app, n, r, w, settings, logged_since }) in all {
            let [r, w] = [r, w].map(|quorum| quorum.map_or(0, NonZeroU8::get));
            [name.as_bytes(), &app.0.to_le_bytes(), &[*n, r, w], settings]
                .into_iter()
                .for_each(&mut *say);
            if *logged_since != Epoch::NONE {
                say(&logged_since.0.to_le_bytes());
            }
        }
        let partitioning = self
            .partitioning
            .map_or([0; 3], |it| [it.founded.count().into(), it.generation.into(), it.since.0]);
        let goal = match &self.goal {
            None => [0; 3],
            Some(Goal::Partitions { from, to }) => [1, from.count().into(), to.count().into()],
            Some(Goal::Namespace { is_agreed, .. }) => [2, (*is_agreed).into(), 0],
            Some(Goal::Balance) => [3, 0, 0],
        };
        let numbers = partitioning.into_iter().chain(goal).chain([self.defined_at.0]);
        numbers.for_each(|number| say(&number.to_le_bytes()));
        say(&[self.fills_all_owners, self.is_altering, self.is_paused].map(u8::from));
        say(&[self.replicas_min, self.late_pauses]);
    }

    fn future(&self) -> Option<(&String, &Definition)> {
        match &self.goal {
            Some(Goal::Namespace { name, definition, .. }) => Some((name, definition)),
            Some(Goal::Partitions { .. } | Goal::Balance) | None => None,
        }
    }
}

impl Ring {
    /// The definitions of the namespaces; `None` while each node takes them from its own configuration.
    #[must_use]
    pub fn definitions(&self) -> Option<&Definitions> {
        self.parts.shape.definitions.as_deref()
    }

    /// The epoch at which the definitions last changed.
    #[must_use]
    pub fn defined_at(&self) -> Epoch {
        self.parts.shape.defined_at
    }

    /// The change of namespaces or partitions that is in progress.
    #[must_use]
    pub fn goal(&self) -> Option<&Goal> {
        self.parts.shape.goal.as_ref()
    }

    /// Whether partitions move, or the ring has steps left to its goal.
    #[must_use]
    pub fn is_changing(&self) -> bool {
        self.is_moving() || self.goal().is_some()
    }

    /// How the number of partitions has changed. Its generation is zero if it never has.
    #[must_use]
    pub fn partitioning(&self) -> Partitioning {
        let first = Partitioning { founded: self.partitions(), generation: 0, since: Epoch::NONE };
        self.parts.shape.partitioning.unwrap_or(first)
    }

    /// Whether the ring moves to other replica counts or quorums. Every partition then has targets.
    #[must_use]
    pub fn is_altering(&self) -> bool {
        self.parts.shape.is_altering
    }

    /// Whether [changes](crate::change) wait for the next ring.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.parts.shape.is_paused
    }

    /// How many pauses for the next step have taken too long.
    #[must_use]
    pub fn late_pauses(&self) -> u8 {
        self.parts.shape.late_pauses
    }

    /// Whether the exchange gives every owner the records of namespaces with a smaller `n` too.
    #[must_use]
    pub fn fills_all_owners(&self) -> bool {
        self.parts.shape.fills_all_owners
    }

    /// Whether only nodes with [`SHAPE_WIRE_MIN`] can follow this ring.
    #[must_use]
    pub fn has_shape(&self) -> bool {
        self.parts.shape != Shape::default()
    }

    /// Whether only nodes with [`LOG_WIRE_MIN`] can follow this ring.
    #[must_use]
    pub fn has_logs(&self) -> bool {
        let future = self.parts.shape.future().map(|(_, it)| it);
        self.definitions()
            .into_iter()
            .flat_map(|it| it.values())
            .chain(future)
            .any(Definition::is_logged)
    }

    /// `configured` as this ring would adopt them: none has more replicas than there are owners, or
    /// a quorum above that, and none is logged.
    #[must_use]
    pub fn adopted(&self, configured: &Definitions) -> Definitions {
        let mut definitions = configured.clone();
        for it in definitions.values_mut() {
            (it.n, it.logged_since) = (self.register(it.n), Epoch::NONE);
            let all = NonZeroU8::new(it.n);
            (it.r, it.w) = (it.r.min(all), it.w.min(all));
        }
        definitions
    }

    /// The future definition of `namespace`, while the ring moves to it.
    #[must_use]
    pub fn altered(&self, namespace: NamespaceId) -> Option<&Definition> {
        let (name, definition) = self.alteration()?;
        (NamespaceId::of(name) == namespace).then_some(definition)
    }

    /// The register that takes over from the [register](Ring::register) `n` when this ring settles. Its
    /// number is also that of the targets which vote in `n`.
    #[must_use]
    pub fn next_register(&self, n: u8) -> u8 {
        if let Some((name, future)) = self.alteration() {
            let present = self.definitions().and_then(|it| it.get(name));
            let is_altered = present.is_some_and(|it| self.register(it.n) == n);
            return if is_altered { self.register(future.n) } else { n };
        }
        match self.is_altering() && self.changes_replicas() {
            true if n == self.parts.replicas => self.target_replicas(),
            true => n.min(self.target_replicas()),
            false => n,
        }
    }

    /// The namespace whose future definition the targets follow.
    pub(super) fn alteration(&self) -> Option<(&String, &Definition)> {
        let is_its_turn = self.is_altering() && !self.changes_replicas();
        if is_its_turn { self.parts.shape.future() } else { None }
    }

    fn changes_replicas(&self) -> bool {
        self.parts.strategy != Strategy::Full && self.target_replicas() != self.parts.replicas
    }
}
