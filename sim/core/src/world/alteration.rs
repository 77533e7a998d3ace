//! The changes that an operator may order for a namespace.

use std::fmt;

/// What a namespace is to become.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alteration {
    /// It has so many replicas, and quorums of a majority.
    Replicas(u8),
    /// Its consistency is `agreed`.
    Agreed,
    /// Its consistency is `quorum`.
    Quorum,
    /// Its consistency is `causal`.
    Causal,
}

pub(crate) const CONSISTENCIES: [(Alteration, &str); 3] = [
    (Alteration::Agreed, "agreed"),
    (Alteration::Quorum, "quorum"),
    (Alteration::Causal, "causal"),
];

impl fmt::Display for Alteration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replicas(n) => write!(f, "n={n}"),
            _ => CONSISTENCIES
                .iter()
                .filter(|(it, _)| it == self)
                .try_for_each(|(_, name)| f.write_str(name)),
        }
    }
}
