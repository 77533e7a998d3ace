//! Namespaces: each with its own replicas, quorums and time to live.

mod definition;
mod namespaces;
#[doc(hidden)]
pub mod purge;
mod report;

use std::borrow::Borrow;
use std::num::NonZeroU8;
use std::time::Duration;

use peer_ring_core::id::{BadName, NAME_BYTES_MAX, check_name};
use serde::{Deserialize, Serialize};

pub use definition::{Definition, Flaw, Patch};
pub use namespaces::Namespaces;
pub use report::{NamespaceList, NamespaceReport};

/// The namespace that always exists. It is used when a client names none.
pub const DEFAULT: &str = "default";

/// The name of [`Namespace::index`]. Clients cannot use it, because it is not a valid name.
const INDEX: &str = "*";

/// The number of databases of a namespace, as in Redis.
pub const DATABASES: u8 = 16;

/// What the writes of a namespace are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Consistency {
    /// Every write is a [change](peer_ring_core::change), so all commands on a key are linearizable.
    Agreed,
    /// Writes go to all owners at once, and the last one wins.
    Quorum,
    /// As [`Consistency::Quorum`], and a write first asks a quorum for its versions. So it takes effect
    /// once, and plain reads and writes are linearizable.
    #[serde(rename = "quorum-clock")]
    QuorumClock,
    /// [Sessions](crate::causal) see causes before their effects, even at a single owner.
    Causal,
    /// Concurrent writes are [all kept](crate::siblings).
    Siblings,
}

impl Consistency {
    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Agreed => "agreed",
            Self::Quorum => "quorum",
            Self::QuorumClock => "quorum-clock",
            Self::Causal => "causal",
            Self::Siblings => "siblings",
        }
    }
}

/// The name of a namespace, or of one of its databases.
///
/// A namespace is its own database 0. The others are called `NAME:1` to `NAME:15`. They have keys of
/// their own, and the settings of their namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Namespace(String);

impl Namespace {
    /// The namespace with this name.
    ///
    /// # Errors
    /// [`BadName`] if the name is invalid.
    pub fn new(name: &str) -> Result<Self, BadName> {
        if let Some((configured, _)) = name.split_once(':') {
            let database = Self::new(configured)?.databases().find(|it| it.name() == name);
            return database.ok_or(BadName::Character { found: ':' });
        }
        check_name(name)?;
        Ok(Self(if name == DEFAULT { String::new() } else { name.to_owned() }))
    }

    /// Its database with this number; `None` if there is none, or its name would be too long.
    #[must_use]
    pub fn database(&self, number: u8) -> Option<Self> {
        let name = match number {
            0 => self.configured().to_owned(),
            _ => format!("{}:{number}", self.configured_name()),
        };
        (number < DATABASES && name.len() <= NAME_BYTES_MAX).then_some(Self(name))
    }

    /// Its number among the databases of its namespace.
    #[must_use]
    pub fn number(&self) -> u8 {
        self.0.split_once(':').and_then(|(_, number)| number.parse().ok()).unwrap_or(0)
    }

    /// All its databases.
    pub fn databases(&self) -> impl Iterator<Item = Self> + use<> {
        let namespace = self.clone();
        (0..DATABASES).filter_map(move |number| namespace.database(number))
    }

    /// The name under which it is configured: that of a database's namespace.
    #[must_use]
    pub fn configured_name(&self) -> &str {
        if self.0.is_empty() { DEFAULT } else { configured_name(&self.0) }
    }

    /// The same in its stored form.
    #[must_use]
    pub fn configured(&self) -> &str {
        Some(configured_name(&self.0)).filter(|name| *name != DEFAULT).unwrap_or_default()
    }

    /// A virtual namespace that can only be listed. Its keys are the names of the namespaces that
    /// have keys, configured or not. Nodes of earlier releases list it as empty.
    pub(crate) fn index() -> Self {
        Self(INDEX.to_owned())
    }

    /// A virtual database that can only be cleared. That deletes the keys of all databases while the
    /// namespace is being dropped, and is refused otherwise.
    pub(crate) fn remains(&self) -> Self {
        Self(format!("{}:{INDEX}", self.configured_name()))
    }

    pub(crate) fn is_remains(&self) -> bool {
        self.0.ends_with(":*")
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> &str {
        if self.0.is_empty() { DEFAULT } else { &self.0 }
    }

    /// The name as stored in record keys: empty for the default namespace.
    pub(crate) fn stored_name(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for Namespace {
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// `name` without the number of a database.
#[must_use]
pub fn configured_name(name: &str) -> &str {
    name.bytes().position(|byte| byte == b':').map_or(name, |at| &name[..at])
}

/// The replication and expiry settings of a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// The number of replicas.
    pub n: NonZeroU8,
    /// The number of replicas that must respond to a read. Defaults to a majority of `n`.
    pub r: Option<NonZeroU8>,
    /// The number of replicas that must acknowledge a write. Defaults to a majority of `n`.
    pub w: Option<NonZeroU8>,
    /// The time to live in milliseconds for writes that specify none. Defaults to no expiry.
    pub ttl_ms: Option<u64>,
}

impl Default for Settings {
    fn default() -> Self {
        let n = NonZeroU8::new(3).expect("three is not zero");
        Self { n, r: None, w: None, ttl_ms: None }
    }
}

impl Settings {
    /// The time to live for writes that specify none.
    #[must_use]
    pub fn ttl(&self) -> Option<Duration> {
        self.ttl_ms.map(Duration::from_millis)
    }
}
