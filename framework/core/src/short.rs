//! Bytes that are usually short, and then need no allocation.

use std::ops::Deref;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

/// A copy of some bytes. Up to `N` lie in the value itself, so that reading them follows no pointer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ShortBytes<const N: usize = 32>(SmallVec<[u8; N]>);

impl<const N: usize> From<&[u8]> for ShortBytes<N> {
    #[inline]
    fn from(bytes: &[u8]) -> Self {
        Self(SmallVec::from_slice(bytes))
    }
}

impl<const N: usize> Deref for ShortBytes<N> {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl<const N: usize> Serialize for ShortBytes<N> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(self)
    }
}

impl<'a, const N: usize> Deserialize<'a> for ShortBytes<N> {
    fn deserialize<D: Deserializer<'a>>(from: D) -> Result<Self, D::Error> {
        <&[u8]>::deserialize(from).map(Self::from)
    }
}
