//! What a user may do in a namespace.

use std::fmt;
use std::ops::BitOr;
use std::str::FromStr;

use peer_ring_core::id::check_name;

/// Stands for all namespaces in a grant. Orders to the cluster need [`Rights::OPERATE`] on it.
pub const EVERY_NAMESPACE: &str = "*";

/// A set of rights. None of them implies another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rights(u8);

impl Rights {
    /// No right.
    pub const NONE: Self = Self(0);
    /// To read values, and to list keys.
    pub const READ: Self = Self(1);
    /// To write and delete keys.
    pub const WRITE: Self = Self(2);
    /// To give orders that affect other clients.
    pub const OPERATE: Self = Self(4);
    /// Every right.
    pub const ALL: Self = Self(7);

    const NAMED: [(&str, Self); 3] =
        [("read", Self::READ), ("write", Self::WRITE), ("operate", Self::OPERATE)];

    /// Whether these rights include all of `wanted`.
    #[inline]
    #[must_use]
    pub fn contains(self, wanted: Self) -> bool {
        self.0 & wanted.0 == wanted.0
    }
}

impl BitOr for Rights {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl fmt::Display for Rights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let held = Self::NAMED.iter().filter(|(_, right)| self.contains(*right));
        f.write_str(&held.map(|(name, _)| *name).collect::<Vec<_>>().join(","))
    }
}

/// Rights in one namespace or in all, written as `read,write:carts` or `read:*`. With `read:carts/ann:*` they hold only for the
/// keys, queues or topics whose names begin with `ann:`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// The rights.
    pub rights: Rights,
    /// A namespace's name or [`EVERY_NAMESPACE`], and then any prefix; see [`Grant::scope`].
    pub namespace: String,
}

impl Grant {
    /// The namespace, and the prefix that the grant is limited to, which may be empty.
    #[must_use]
    pub fn scope(&self) -> (&str, &str) {
        let (namespace, pattern) = self.namespace.split_once('/').unwrap_or((&self.namespace, ""));
        (namespace, pattern.strip_suffix('*').unwrap_or(pattern))
    }

    /// Its prefix, if it is for `namespace`.
    #[must_use]
    pub fn prefix_in(&self, namespace: &str) -> Option<&str> {
        let (own, prefix) = self.scope();
        (own == namespace || own == EVERY_NAMESPACE).then_some(prefix)
    }
}

impl FromStr for Grant {
    /// Does not quote the text, which may be a misplaced password.
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (names, namespace) =
            text.split_once(':').ok_or("a grant is RIGHTS:NAMESPACE, such as read,write:carts")?;
        let (name, pattern) = namespace.split_once('/').unwrap_or((namespace, "any*"));
        if name != EVERY_NAMESPACE && check_name(name).is_err() {
            return Err("a grant ends with the name of a namespace, or with *");
        }
        let is_odd = |it: char| matches!(it, '*' | '#') || it.is_whitespace();
        if pattern
            .strip_suffix('*')
            .is_none_or(|prefix| prefix.is_empty() || prefix.contains(is_odd))
        {
            return Err(
                "a prefix ends with its only *, as in read:carts/ann:*, and has no space or #",
            );
        }
        let add = |rights: Rights, name: &str| {
            Rights::NAMED.iter().find(|(it, _)| *it == name).map(|(_, right)| rights | *right)
        };
        let rights = names.split(',').try_fold(Rights::NONE, add);
        let rights = rights.ok_or("the rights are read, write and operate")?;
        Ok(Self { rights, namespace: namespace.to_owned() })
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.rights, self.namespace)
    }
}
