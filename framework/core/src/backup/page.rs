//! An app's records without their versions, as messages and backup files hold them.
//!
//! Records follow each other. Each is its expiry time (8 bytes, zero for none), its key and its value. Key and value each
//! follow their length (4 bytes). Numbers are big-endian.

use bytes::{Buf, BufMut};

/// A live record of an app.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RawRecord<'a> {
    /// Its key, without the app's id.
    pub key: &'a [u8],
    /// Its value.
    pub value: &'a [u8],
    /// When it expires, in milliseconds since the Unix epoch; zero for never.
    pub expires: u64,
}

impl RawRecord<'_> {
    /// Appends it to the records in `to`.
    pub fn pack(self, to: &mut Vec<u8>) {
        to.put_u64(self.expires);
        for field in [self.key, self.value] {
            to.put_u32(u32::try_from(field.len()).expect("records are bounded at the door"));
            to.put_slice(field);
        }
    }
}

/// The records in `packed`; `None` unless all are whole.
#[must_use]
pub fn unpack(mut packed: &[u8]) -> Option<Vec<RawRecord<'_>>> {
    fn field<'a>(packed: &mut &'a [u8]) -> Option<&'a [u8]> {
        let length = packed.try_get_u32().ok()?;
        packed.split_off(..length as usize)
    }
    let mut records = Vec::new();
    while !packed.is_empty() {
        let expires = packed.try_get_u64().ok()?;
        records.push(RawRecord { expires, key: field(&mut packed)?, value: field(&mut packed)? });
    }
    Some(records)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_records_are_unpacked() {
        let (record, mut packed) = (RawRecord { key: b"k", value: b"vv", expires: 7 }, Vec::new());
        record.pack(&mut packed);
        assert!((1..packed.len()).all(|end| unpack(&packed[..end]).is_none()));
        assert_eq!(unpack(&packed.repeat(2)), Some(vec![record; 2]));
    }
}
