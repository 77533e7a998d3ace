//! The id of an entity, with its type.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;

use serde::{Deserialize, Deserializer, Serialize};

use crate::error::EntityError;

const BYTES_MAX: usize = 512;
/// The name by which a deserializer knows an id.
pub(crate) const SERDE_NAME: &str = "peer_ring::Id";

/// The id of an entity of type `E`: any text of 1 to 512 bytes. It is encoded as that text.
///
/// The default is empty, and names no entity.
#[derive(Serialize)]
#[serde(transparent, bound = "")]
pub struct Id<E>(String, #[serde(skip)] PhantomData<fn() -> E>);

/// A text, or an [`Id`] of the right type.
pub trait IntoId<E> {
    /// The id.
    fn into_id(self) -> Id<E>;
}

impl<E> Id<E> {
    /// The id with this text.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into(), PhantomData)
    }

    /// Its text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

pub(crate) fn check(text: &str) -> Result<(), EntityError> {
    EntityError::check_name("an entity's id", text, BYTES_MAX)
}

impl<'de, E> Deserialize<'de> for Id<E> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(rename = "peer_ring::Id", expecting = "the text of an id")]
        struct Text(String);
        Text::deserialize(from).map(|it| Self::new(it.0))
    }
}

impl<E> IntoId<E> for Id<E> {
    fn into_id(self) -> Self {
        self
    }
}

impl<E> IntoId<E> for &Id<E> {
    fn into_id(self) -> Id<E> {
        self.clone()
    }
}

impl<E> IntoId<E> for &str {
    fn into_id(self) -> Id<E> {
        Id::new(self)
    }
}

impl<E> IntoId<E> for String {
    fn into_id(self) -> Id<E> {
        Id::new(self)
    }
}

impl<E> IntoId<E> for &String {
    fn into_id(self) -> Id<E> {
        Id::new(self)
    }
}

impl<E> From<&str> for Id<E> {
    fn from(text: &str) -> Self {
        Self::new(text)
    }
}

impl<E> From<String> for Id<E> {
    fn from(text: String) -> Self {
        Self::new(text)
    }
}

impl<E> From<Id<E>> for String {
    fn from(id: Id<E>) -> Self {
        id.0
    }
}

// Derived, these would ask the same of `E`.

impl<E> Default for Id<E> {
    fn default() -> Self {
        Self::new("")
    }
}

impl<E> Clone for Id<E> {
    fn clone(&self) -> Self {
        Self::new(&self.0)
    }
}

impl<E> PartialEq for Id<E> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<E> Eq for Id<E> {}

impl<E> PartialOrd for Id<E> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> Ord for Id<E> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.cmp(&other.0)
    }
}

impl<E> Hash for Id<E> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

impl<E> fmt::Display for Id<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<E> fmt::Debug for Id<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
