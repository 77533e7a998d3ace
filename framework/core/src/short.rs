//! Bytes that are usually short, and then need no allocation.

use std::ops::Deref;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

/// A copy of some bytes. Up to 32 lie in the value itself, so that reading them follows no pointer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ShortBytes(SmallVec<[u8; 32]>);

impl From<&[u8]> for ShortBytes {
    #[inline]
    fn from(bytes: &[u8]) -> Self {
        Self(SmallVec::from_slice(bytes))
    }
}

impl Deref for ShortBytes {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl Serialize for ShortBytes {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(self)
    }
}

impl<'a> Deserialize<'a> for ShortBytes {
    fn deserialize<D: Deserializer<'a>>(from: D) -> Result<Self, D::Error> {
        <&[u8]>::deserialize(from).map(Self::from)
    }
}
