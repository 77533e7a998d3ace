//! Protobuf's fields, for numbers below 16.

use bytes::Bytes;

const VARINT: u8 = 0;
const FIXED64: u8 = 1;
const DELIMITED: u8 = 2;
const FIXED32: u8 = 5;

const fn key(number: u8, kind: u8) -> u8 {
    number << 3 | kind
}

/// What is written as a message.
pub(super) trait Fields {
    fn write(&self, to: &mut impl Sink);

    /// The length of what [`Fields::write`] writes.
    #[inline]
    fn size(&self) -> usize {
        let mut count = Count(0);
        self.write(&mut count);
        count.0
    }
}

/// Where fields go. As in proto3, a number or bytes are left out if they are zero or empty.
pub(super) trait Sink: Sized {
    fn key_and_varint(&mut self, key: u8, value: u64);
    fn raw(&mut self, bytes: &[u8]);
    fn message(&mut self, number: u8, fields: &impl Fields);

    #[inline]
    fn varint(&mut self, number: u8, value: impl Into<u64>) {
        let value = value.into();
        if value != 0 {
            self.key_and_varint(key(number, VARINT), value);
        }
    }

    #[inline]
    fn fixed32(&mut self, number: u8, value: u32) {
        if value != 0 {
            let [a, b, c, d] = value.to_le_bytes();
            self.raw(&[key(number, FIXED32), a, b, c, d]);
        }
    }

    #[inline]
    fn fixed64(&mut self, number: u8, value: u64) {
        self.optional_fixed64(number, (value != 0).then_some(value));
    }

    #[inline]
    fn optional_fixed64(&mut self, number: u8, value: Option<u64>) {
        if let Some([a, b, c, d, e, f, g, h]) = value.map(u64::to_le_bytes) {
            self.raw(&[key(number, FIXED64), a, b, c, d, e, f, g, h]);
        }
    }

    #[inline]
    fn bytes(&mut self, number: u8, bytes: &[u8]) {
        self.optional_bytes(number, (!bytes.is_empty()).then_some(bytes));
    }

    #[inline]
    fn optional_bytes(&mut self, number: u8, bytes: Option<&[u8]>) {
        if let Some(bytes) = bytes {
            self.key_and_varint(key(number, DELIMITED), bytes.len() as u64);
            self.raw(bytes);
        }
    }

    #[inline]
    fn optional_message(&mut self, number: u8, fields: Option<&impl Fields>) {
        if let Some(fields) = fields {
            self.message(number, fields);
        }
    }
}

struct Count(usize);

impl Sink for Count {
    #[inline]
    fn key_and_varint(&mut self, _: u8, value: u64) {
        self.0 += 2 + (value | 1).ilog2() as usize / 7;
    }

    #[inline]
    fn raw(&mut self, bytes: &[u8]) {
        self.0 += bytes.len();
    }

    #[inline]
    fn message(&mut self, number: u8, fields: &impl Fields) {
        let size = fields.size();
        self.key_and_varint(number, size as u64);
        self.0 += size;
    }
}

/// Fills a slice of the right length.
pub(super) struct Writer<'b>(pub &'b mut [u8]);

impl Sink for Writer<'_> {
    #[inline]
    fn key_and_varint(&mut self, key: u8, mut value: u64) {
        let (bytes, mut last) = (std::mem::take(&mut self.0), 1);
        bytes[0] = key;
        while value >= 0x80 {
            bytes[last] = value.to_le_bytes()[0] | 0x80;
            (value, last) = (value >> 7, last + 1);
        }
        bytes[last] = value.to_le_bytes()[0];
        self.0 = &mut bytes[last + 1..];
    }

    #[inline]
    fn raw(&mut self, bytes: &[u8]) {
        let (place, rest) = std::mem::take(&mut self.0).split_at_mut(bytes.len());
        place.copy_from_slice(bytes);
        self.0 = rest;
    }

    #[inline]
    fn message(&mut self, number: u8, fields: &impl Fields) {
        self.key_and_varint(key(number, DELIMITED), fields.size() as u64);
        fields.write(self);
    }
}

/// Takes fields off the front of a message. A field that is not next, or is malformed, reads as absent and
/// stays. So a message is understood only if nothing of it is left.
pub(super) struct Reader<'b> {
    whole: &'b Bytes,
    rest: &'b [u8],
}

impl<'b> Reader<'b> {
    /// What `read` makes of `bytes`, if it takes them all.
    #[inline]
    pub fn all<T>(bytes: &'b Bytes, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let mut reader = Self { whole: bytes, rest: bytes };
        read(&mut reader).filter(|_| reader.rest.is_empty())
    }

    #[inline]
    pub fn varint<T: TryFrom<u64> + Default>(&mut self, number: u8) -> T {
        let found = self.after(number, VARINT).and_then(varint);
        let found = found.and_then(|(value, rest)| Some((value.try_into().ok()?, rest)));
        self.take(found).unwrap_or_default()
    }

    #[inline]
    pub fn flag(&mut self, number: u8) -> bool {
        self.varint::<u64>(number) != 0
    }

    #[inline]
    pub fn fixed32(&mut self, number: u8) -> u32 {
        let found = self.after(number, FIXED32).and_then(<[u8]>::split_first_chunk);
        self.take(found).map_or(0, |bytes| u32::from_le_bytes(*bytes))
    }

    #[inline]
    pub fn fixed64(&mut self, number: u8) -> Option<u64> {
        let found = self.after(number, FIXED64).and_then(<[u8]>::split_first_chunk);
        self.take(found).map(|bytes| u64::from_le_bytes(*bytes))
    }

    #[inline]
    pub fn bytes(&mut self, number: u8) -> Option<Bytes> {
        let found = self.delimited(number);
        self.take(found).map(|bytes| self.whole.slice_ref(bytes))
    }

    #[inline]
    pub fn message<T>(
        &mut self,
        number: u8,
        read: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<T> {
        let (content, rest) = self.delimited(number)?;
        let mut inner = Self { whole: self.whole, rest: content };
        let message = read(&mut inner).filter(|_| inner.rest.is_empty())?;
        self.rest = rest;
        Some(message)
    }

    #[inline]
    pub fn repeated<T>(&mut self, number: u8, read: impl Fn(&mut Self) -> Option<T>) -> Vec<T> {
        // Most have one.
        let mut all = Vec::with_capacity(self.after(number, DELIMITED).is_some().into());
        while let Some(message) = self.message(number, &read) {
            all.push(message);
        }
        all
    }

    /// The number of the next field.
    #[inline]
    pub fn next_number(&self) -> Option<u8> {
        self.rest.first().map(|key| key >> 3)
    }

    #[inline]
    fn after(&self, number: u8, kind: u8) -> Option<&'b [u8]> {
        self.rest.split_first().filter(|(next, _)| **next == key(number, kind)).map(|it| it.1)
    }

    #[inline]
    fn delimited(&self, number: u8) -> Option<(&'b [u8], &'b [u8])> {
        let (length, rest) = varint(self.after(number, DELIMITED)?)?;
        rest.split_at_checked(length.try_into().ok()?)
    }

    #[inline]
    fn take<T>(&mut self, found: Option<(T, &'b [u8])>) -> Option<T> {
        let (value, rest) = found?;
        self.rest = rest;
        Some(value)
    }
}

#[inline]
fn varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    if let [small @ ..0x80, rest @ ..] = bytes {
        return Some((u64::from(*small), rest));
    }
    let mut value = 0;
    for (at, byte) in bytes.iter().enumerate().take(10) {
        value |= u64::from(byte & 0x7f) << (7 * at);
        if *byte < 0x80 {
            return (at < 9 || *byte < 2).then(|| (value, &bytes[at + 1..]));
        }
    }
    None
}
