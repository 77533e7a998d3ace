//! The names of namespaces, in which users have their rights, and of their databases.

use std::borrow::Borrow;

use peer_ring_core::id::{BadName, NAME_BYTES_MAX, check_name};
use serde::{Deserialize, Serialize};

/// The namespace that always exists. It is used when a client names none.
pub const DEFAULT: &str = "default";

/// The name of `Namespace::index`. Clients cannot use it, because it is not a valid name.
const INDEX: &str = "*";

/// The number of databases of a namespace, as in Redis.
pub const DATABASES: u8 = 16;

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
    #[inline]
    pub fn configured_name(&self) -> &str {
        if self.0.is_empty() { DEFAULT } else { configured_name(&self.0) }
    }

    /// The same in its stored form.
    #[must_use]
    #[inline]
    pub fn configured(&self) -> &str {
        Some(configured_name(&self.0)).filter(|name| *name != DEFAULT).unwrap_or_default()
    }

    /// A virtual namespace that can only be listed. Its keys are the names of the namespaces that
    /// have keys, configured or not. Nodes of earlier releases list it as empty.
    #[doc(hidden)]
    pub fn index() -> Self {
        Self(INDEX.to_owned())
    }

    /// A virtual database that can only be cleared. That deletes the keys of all databases while the
    /// namespace is being dropped, and is refused otherwise.
    #[doc(hidden)]
    pub fn remains(&self) -> Self {
        Self(format!("{}:{INDEX}", self.configured_name()))
    }

    #[doc(hidden)]
    #[inline]
    pub fn is_remains(&self) -> bool {
        self.0.ends_with(":*")
    }

    /// Its name.
    #[must_use]
    #[inline]
    pub fn name(&self) -> &str {
        if self.0.is_empty() { DEFAULT } else { &self.0 }
    }

    /// The name as stored in record keys: empty for the default namespace.
    #[doc(hidden)]
    #[inline]
    pub fn stored_name(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for Namespace {
    #[inline]
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// `name` without the number of a database.
#[must_use]
#[inline]
pub fn configured_name(name: &str) -> &str {
    name.bytes().position(|byte| byte == b':').map_or(name, |at| &name[..at])
}
