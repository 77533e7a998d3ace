//! The errors of exports and imports.

use std::fmt::Display;

use peer_ring::Failure;

use crate::namespace::Namespace;

/// Why an export or an import has failed.
pub(crate) enum BackupError {
    Failed(Failure),
    /// Names a collection, and says what is wrong with it.
    OfCollection(String),
}

impl BackupError {
    pub(super) fn about(namespace: &Namespace, key: &[u8], why: &dyn Display) -> Self {
        let key = key[..key.len().min(128)].escape_ascii();
        Self::OfCollection(format!("the collection \"{key}\" in {}: {why}", namespace.name()))
    }
}

impl From<Failure> for BackupError {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}
