//! Plain reads and writes of one key, and their replies, with borrowed bytes.
//!
//! They are most of a store's commands, so they skip [`Command`] and [`Reply`], which own their bytes. Their
//! encoding is the same, so a peer cannot tell which way a command took.

mod encoding;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_core::app::Records;
use peer_ring_core::planted;
use peer_ring_core::record::Version;

use super::{Action, Command, Expiry, Found, Kv, Quorum, Reply, record_key};
use crate::head::MARK;
use crate::long_key;
use crate::namespace::Namespace;

/// An [`Action::Get`] or an [`Action::Put`], at the namespace's own quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlainAction<'a> {
    Get { key: &'a [u8] },
    Put { key: &'a [u8], value: &'a [u8], expires: Option<Expiry> },
}

/// The usual [`Reply`] to one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlainReply<'a> {
    Missing,
    Found { value: &'a [u8], version: Version, expires: Option<Expiry> },
    Written(Version),
}

impl<'a> PlainAction<'a> {
    /// The action of `command`, if it is plain.
    #[inline]
    pub fn of(command: &'a Command) -> Option<Self> {
        match &command.action {
            _ if command.quorum != Quorum::default() => None,
            Action::Get { key } => Some(Self::Get { key }),
            Action::Put { key, value, expires } => {
                Some(Self::Put { key, value, expires: *expires })
            }
            _ => None,
        }
    }

    /// The command that it stands for in `namespace`.
    pub fn to_command(self, namespace: &Namespace) -> Command {
        let copy = Bytes::copy_from_slice;
        let action = match self {
            Self::Get { key } => Action::Get { key: copy(key) },
            Self::Put { key, value, expires } => {
                Action::Put { key: copy(key), value: copy(value), expires }
            }
        };
        Command { namespace: namespace.clone(), quorum: Quorum::default(), action }
    }

    #[inline]
    pub fn key(self) -> &'a [u8] {
        match self {
            Self::Get { key } | Self::Put { key, .. } => key,
        }
    }

    #[inline]
    pub fn writes(self) -> bool {
        matches!(self, Self::Put { .. })
    }

    /// See [`Action::value_bytes`].
    #[inline]
    pub fn value_bytes(self) -> usize {
        match self {
            Self::Get { .. } => 0,
            Self::Put { value, .. } => value.len(),
        }
    }
}

impl From<PlainReply<'_>> for Reply {
    #[inline]
    fn from(reply: PlainReply<'_>) -> Self {
        match reply {
            PlainReply::Missing => Self::Value(None),
            PlainReply::Found { value, version, expires } => {
                Self::Value(Some(Found { value: Bytes::copy_from_slice(value), version, expires }))
            }
            PlainReply::Written(version) => Self::Done { version, existed: false },
        }
    }
}

impl Kv {
    /// Runs an encoded command, if it is plain and nothing else applies: no level, history or rejection.
    pub(super) fn run_plain(&self, records: &mut Records<'_>, command: &[u8]) -> Option<Bytes> {
        let (namespace, action) = PlainAction::decode(command)?;
        let (namespace, namespaces) = (&namespace, &self.namespaces);
        if namespace.is_remains() || namespaces.level(namespace).is_some() {
            return None;
        }
        match action {
            PlainAction::Get { key } => Some(get(records, &record_key(namespace, key)).encode()),
            PlainAction::Put { key, value, expires } => {
                if namespaces.is_closed(namespace)
                    || planted!(
                        "plain-write-is-not-logged",
                        namespaces.history(namespace).is_some(),
                        false
                    )
                    || is_reserved(key, value)
                {
                    return None;
                }
                let (value, expires) =
                    (Bytes::copy_from_slice(value), expires.map(|at| Wall(at.0)));
                records.put_until(&record_key(namespace, key)[..], value, expires);
                Some(PlainReply::Written(records.version().unwrap_or_default()).encode())
            }
        }
    }
}

/// Reads the value under a record key.
#[inline(always)]
pub(super) fn get<'r>(records: &'r mut Records<'_>, key: &[u8]) -> PlainReply<'r> {
    let wall = records.wall();
    let found = records.record(key).and_then(|record| {
        let expires = record.freshness.expiry().map(|at| Expiry(at.0));
        Some(PlainReply::Found {
            value: record.live(wall)?,
            version: record.freshness.version,
            expires,
        })
    });
    found.unwrap_or(PlainReply::Missing)
}

/// Whether the value under a stored key would be taken for the head of a collection.
#[inline]
pub(super) fn is_reserved(key: &[u8], value: &[u8]) -> bool {
    long_key::plain_part(key, value).starts_with(&MARK)
}
