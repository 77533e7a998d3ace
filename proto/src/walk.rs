//! Walks over an encoded message, field by field, without decoding it.
//!
//! Two bytes on the wire can become a hundred in memory: an empty record is `12 00`. So repeated
//! fields are counted here and checked against their limits before any allocation.

use std::ops::Range;

use crate::error::WireError;

/// One field of an encoded message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Field {
    /// Its number.
    pub(crate) number: u32,
    /// The payload's range: the content of bytes, strings and messages, or the raw bytes of
    /// numbers.
    pub(crate) at: Range<usize>,
    /// Whether it is of a kind that can hold bytes, a string or a message.
    pub(crate) is_delimited: bool,
}

impl Field {
    /// The payload's range. The field, part of `what`, must hold bytes, a string or a message.
    #[inline]
    pub(crate) fn payload(self, what: &'static str) -> Result<Range<usize>, WireError> {
        if self.is_delimited { Ok(self.at) } else { Err(self.misplaced(what)) }
    }

    #[cold]
    fn misplaced(self, what: &'static str) -> WireError {
        let detail = format!("a number in field {} at byte {}", self.number, self.at.start);
        WireError::Malformed { what, detail }
    }
}

/// The fields of `bytes`, the encoding of `what`; ends after the first error.
#[inline]
pub(crate) fn fields<'a>(what: &'static str, bytes: &'a [u8]) -> Walk<'a> {
    Walk { what, bytes, at: 0 }
}

/// See [`fields`].
pub(crate) struct Walk<'a> {
    what: &'static str,
    bytes: &'a [u8],
    at: usize,
}

impl Iterator for Walk<'_> {
    type Item = Result<Field, WireError>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        let began = self.at;
        if began >= self.bytes.len() {
            return None;
        }
        Some(self.field().map_err(|detail| {
            self.at = self.bytes.len();
            malformed(self.what, detail, began, self.bytes.len())
        }))
    }
}

#[cold]
fn malformed(what: &'static str, detail: &str, at: usize, bytes: usize) -> WireError {
    WireError::Malformed { what, detail: format!("{detail} at byte {at} of {bytes}") }
}

impl Walk<'_> {
    #[inline(always)]
    fn field(&mut self) -> Result<Field, &'static str> {
        let key = self.varint()?;
        let key = u32::try_from(key).map_err(|_| "a key over 32 bits")?;
        let number = key >> 3;
        if number == 0 {
            return Err("field number zero");
        }
        let began = self.at;
        match key & 7 {
            0 => {
                self.varint()?;
                Ok(Field { number, at: began..self.at, is_delimited: false })
            }
            1 => Ok(Field { number, at: self.skip(8)?, is_delimited: false }),
            2 => {
                let bytes = self.varint()?;
                Ok(Field { number, at: self.skip(bytes)?, is_delimited: true })
            }
            5 => Ok(Field { number, at: self.skip(4)?, is_delimited: false }),
            _ => Err("a group or an unknown wire type"),
        }
    }

    #[inline(always)]
    fn skip(&mut self, bytes: u64) -> Result<Range<usize>, &'static str> {
        let began = self.at;
        let left = self.bytes.len() - began;
        let bytes = usize::try_from(bytes).ok().filter(|bytes| *bytes <= left);
        self.at = began + bytes.ok_or("a field that is longer than what is left")?;
        Ok(began..self.at)
    }

    #[inline(always)]
    fn varint(&mut self) -> Result<u64, &'static str> {
        if let Some(&byte @ ..128) = self.bytes.get(self.at) {
            self.at += 1;
            return Ok(byte.into());
        }
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = *self.bytes.get(self.at).ok_or("a number that is cut off")?;
            self.at += 1;
            if shift == 63 && byte > 1 {
                break;
            }
            value |= u64::from(byte & 127) << shift;
            if byte < 128 {
                return Ok(value);
            }
        }
        Err("a number over 64 bits")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn walk(bytes: &[u8]) -> Vec<Result<Field, WireError>> {
        fields("test", bytes).collect()
    }

    #[test]
    fn every_wire_type_is_stepped_over() {
        let bytes = [8, 150, 1, 18, 2, 7, 7, 29, 0, 0, 0, 0, 33, 0, 0, 0, 0, 0, 0, 0, 0];
        let walked: Vec<_> = walk(&bytes).into_iter().map(|f| f.unwrap()).collect();
        let places: Vec<_> = walked.iter().map(|f| (f.number, f.at.clone())).collect();
        assert_eq!(places, [(1, 1..3), (2, 5..7), (3, 8..12), (4, 13..21)]);
        assert!(walked.iter().all(|f| f.is_delimited == (f.number == 2)));
    }

    #[test]
    fn what_is_no_field_is_one_error_and_the_end() {
        for bytes in [&[0][..], &[8], &[18, 5, 1], &[11, 12], &[8, 255, 255], &[15]] {
            assert!(matches!(walk(bytes)[..], [Err(WireError::Malformed { .. })]), "{bytes:?}");
        }
        let over_64_bits = [8, 255, 255, 255, 255, 255, 255, 255, 255, 255, 2];
        assert!(walk(&over_64_bits)[0].is_err());
    }
}
