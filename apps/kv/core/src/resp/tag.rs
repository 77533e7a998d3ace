//! A number that matches a response to its request and identifies the kind of read.

/// Identifies the request and part that a response belongs to, and what that part reads.
///
/// From the most significant bit: 40 bits for the request number, 2 for the kind of read, and 22
/// for the part. The request number wraps around, which is safe because far fewer requests are in
/// flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tag(pub u64);

/// What a command reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadKind {
    /// No value: its answer is small.
    NoValue,
    /// The value of one key.
    Key,
    /// The value of one [long key](crate::long_key).
    LongKey,
    /// Keys of a partition.
    Keys,
}

/// The maximum number of parts per request.
pub const PARTS_MAX: u32 = 1 << PART_BITS;

const PART_BITS: u32 = 22;
const KEY_BIT: u64 = 1 << PART_BITS;
const KEYS_BIT: u64 = 1 << (PART_BITS + 1);
const SEQUENCE_SHIFT: u32 = PART_BITS + 2;
const SEQUENCE_MASK: u64 = u64::MAX >> SEQUENCE_SHIFT;

impl Tag {
    /// Part `part` of request number `sequence`.
    #[inline]
    pub fn new(sequence: u64, part: u32, reads: ReadKind) -> Self {
        assert!(part < PARTS_MAX, "arguments are bounded at the door");
        let reads = match reads {
            ReadKind::NoValue => 0,
            ReadKind::Key => KEY_BIT,
            ReadKind::LongKey => KEYS_BIT | KEY_BIT,
            ReadKind::Keys => KEYS_BIT,
        };
        Self(sequence << SEQUENCE_SHIFT | reads | u64::from(part))
    }

    /// The request number, relative to request number `first`.
    #[inline]
    pub fn requests_after(self, first: u64) -> u64 {
        self.sequence().wrapping_sub(first) & SEQUENCE_MASK
    }

    /// The request number.
    #[inline]
    pub fn sequence(self) -> u64 {
        self.0 >> SEQUENCE_SHIFT
    }

    /// The part number.
    #[inline]
    pub fn part(self) -> u32 {
        u32::try_from(self.0 % u64::from(PARTS_MAX)).expect("less than PARTS_MAX")
    }

    /// The kind of read.
    #[inline]
    pub fn reads(self) -> ReadKind {
        if self.0 & KEY_BIT != 0 {
            return if self.0 & KEYS_BIT != 0 { ReadKind::LongKey } else { ReadKind::Key };
        }
        if self.0 & KEYS_BIT != 0 { ReadKind::Keys } else { ReadKind::NoValue }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_knows_its_request_and_part_even_when_the_count_wraps() {
        let first = (1 << 40) - 1;
        for reads in [ReadKind::NoValue, ReadKind::Keys, ReadKind::Key, ReadKind::LongKey] {
            let tag = Tag::new(first, PARTS_MAX - 1, reads);
            assert_eq!((tag.requests_after(first), tag.part()), (0, PARTS_MAX - 1));
            assert_eq!(tag.reads(), reads);
            assert_eq!(Tag::new(first + 1, 7, reads).requests_after(first), 1);
        }
    }
}
