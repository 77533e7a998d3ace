//! The members of a ring.

use std::sync::Arc;

use crate::id::{NodeId, NodeName, Seat};

/// A node that may hold partitions, and its share of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The name of its seat.
    pub name: NodeName,
    /// Its zone. A partition's owners are in distinct zones if there are enough.
    pub zone: Option<Arc<str>>,
    /// Its share of partitions in proportion to the others'; zero owns nothing.
    pub weight: u32,
    /// The identity of its data. A node with the same name and another id is assumed to have none.
    pub id: NodeId,
    /// The identity of its voting state.
    pub vote: NodeId,
    /// Its last known address, as `host:port`; empty if unknown.
    pub address: Arc<str>,
    /// Whether it is joining, staying or leaving.
    pub tenure: Tenure,
}

/// Whether a member is joining, staying or leaving.
///
/// A new node is **joining** while partitions move to it, and a **member** once they have arrived.
/// A departing node is **leaving** until all its partitions have moved, and is then removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Tenure {
    /// It is and stays a member.
    #[default]
    Member,
    /// Partitions are being moved to it.
    Joining,
    /// Its partitions are being moved elsewhere.
    Leaving,
}

impl Tenure {
    /// The tenure as a lower-case word.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Joining => "joining",
            Self::Leaving => "leaving",
        }
    }
}

impl Member {
    /// A member of weight 1 with only a name.
    #[must_use]
    pub fn new(name: NodeName) -> Self {
        Self {
            name,
            zone: None,
            weight: 1,
            id: NodeId::default(),
            vote: NodeId::default(),
            address: "".into(),
            tenure: Tenure::Member,
        }
    }

    /// Its seat.
    #[must_use]
    pub fn seat(&self) -> Seat {
        self.name.seat()
    }
}
