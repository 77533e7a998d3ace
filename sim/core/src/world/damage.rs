//! The corruption of the bytes of one message.

use bytes::Bytes;

use crate::world::random::Stream;

/// The maximum number of consecutive bytes with flipped bits.
const BURST_BYTES_MAX: u64 = 4;

/// How a message is changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum How {
    /// Some bits of one byte, or of a few in a row, are flipped.
    Flip,
    /// Its end is cut off.
    Truncate,
}

/// The corruption of one message. It always changes the bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Damage {
    /// How it is changed.
    pub how: How,
    /// An arbitrary number that selects the position.
    pub place: u64,
}

impl How {
    /// All variants.
    pub const ALL: [Self; 2] = [Self::Flip, Self::Truncate];

    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Flip => "flip",
            Self::Truncate => "truncate",
        }
    }
}

impl Damage {
    /// Returns a corrupted copy of `bytes`, which must not be empty.
    #[must_use]
    pub fn apply(self, bytes: &[u8]) -> Bytes {
        let mut stream = Stream::new(self.place, "damage", &[]);
        let at = stream.index(bytes.len());
        match self.how {
            How::Truncate => Bytes::copy_from_slice(&bytes[..at]),
            How::Flip => {
                let mut bytes = bytes.to_vec();
                let burst = usize::try_from(stream.within(1..=BURST_BYTES_MAX)).expect("a few");
                for byte in bytes[at..].iter_mut().take(burst) {
                    *byte ^= u8::try_from(stream.within(1..=255)).expect("a byte");
                }
                bytes.into()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_damaged_is_never_as_it_was() {
        for place in 0..2_000 {
            for how in How::ALL {
                let bytes = vec![7; 1 + place % 40];
                let damage = Damage { how, place: place as u64 };
                let damaged = damage.apply(&bytes);
                assert_ne!(damaged, bytes, "{damage:?}");
                assert_eq!(damaged, damage.apply(&bytes), "it is the same each time");
            }
        }
    }
}
