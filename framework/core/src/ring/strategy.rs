//! The strategies by which partitions are placed on members, and their names.
//!
//! Each is a pure function of the members, their weights and zones, and the numbers of partitions
//! and owners, so every node derives the same ring. Only [`Strategy::Balanced`] also uses the
//! previous ring. Their other guarantees:
//!
//! | name | how even | what a change moves | when |
//! |---|---|---|---|
//! | `balanced` | to one partition | next to the least that evenness allows | always, but for a reason |
//! | `tokens` | by chance, about 1/8 off the mean, and more with few partitions | next to the least | for who knows it from Dynamo, Cassandra or Riak |
//! | `rendezvous` | by chance, as dice fall | the least that there can be | a ring that owes nothing to its past |
//! | `modulo` | nearly to one partition | nearly everything | a fixed set of shards and members |
//! | `full` | all own all | a copy of all to each who joins | small data, read everywhere |
//! | `custom` | as a program's function has it | likewise | shards by hand, or the placement of another system |

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// How partitions are placed on members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Strategy {
    /// Rendezvous with bounded loads, staying as close as possible to the previous ring: see
    /// [`balanced`](crate::ring::balanced).
    #[default]
    Balanced,
    /// Consistent hashing with virtual nodes: see [`tokens`](crate::ring::tokens).
    Tokens,
    /// The highest random weight: see [`rendezvous`](crate::ring::rendezvous).
    Rendezvous,
    /// Shards dealt to members in turn: see [`modulo`](crate::ring::modulo).
    Modulo,
    /// Every member owns everything: see [`full`](crate::ring::full).
    Full,
    /// A program's own function: see [`custom`](crate::ring::custom). No configuration names it.
    #[serde(skip_deserializing)]
    Custom,
}

impl Strategy {
    /// All that are built in.
    pub const ALL: [Self; 5] =
        [Self::Balanced, Self::Tokens, Self::Rendezvous, Self::Modulo, Self::Full];

    /// The name used in configuration.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Balanced => "balanced",
            Self::Tokens => "tokens",
            Self::Rendezvous => "rendezvous",
            Self::Modulo => "modulo",
            Self::Full => "full",
            Self::Custom => "custom",
        }
    }

    /// Whether it supports a partition count that is not a power of two.
    #[must_use]
    pub fn takes_any_number_of_partitions(self) -> bool {
        match self {
            Self::Modulo | Self::Custom => true,
            Self::Balanced | Self::Tokens | Self::Rendezvous | Self::Full => false,
        }
    }
}

impl fmt::Display for Strategy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A name that no strategy has.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("'{name}' is not a strategy; use balanced, tokens, rendezvous, modulo or full")]
pub struct UnknownStrategy {
    /// That name.
    pub name: String,
}

impl FromStr for Strategy {
    type Err = UnknownStrategy;

    fn from_str(name: &str) -> Result<Self, UnknownStrategy> {
        let named = Self::ALL.into_iter().find(|strategy| strategy.as_str() == name);
        named.ok_or_else(|| UnknownStrategy { name: name.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_strategy_is_found_by_its_name() {
        for strategy in Strategy::ALL {
            assert_eq!(strategy.to_string().parse(), Ok(strategy));
        }
        let error = "Tokens".parse::<Strategy>().unwrap_err();
        assert!(error.to_string().starts_with("'Tokens' is not a strategy; use balanced, "));
    }
}
