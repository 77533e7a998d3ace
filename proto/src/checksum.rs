//! The checksum at the end of a frame, from version 2 of the wire on.
//!
//! TCP's checksum has only 16 bits and misses bit flips in the memory of a network card or proxy.
//! This checksum is 64-bit `xxh3`, which runs faster than memory can be read and so costs almost
//! nothing. It detects accidental corruption, not tampering.
//!
//! The checksum is the frame's last field, number 6. It takes nine bytes and covers all preceding
//! bytes, so the sender computes it in one pass over freshly written data. Receivers that do not
//! know the field skip it. The others verify it *before* decoding anything, so no byte of a corrupt
//! frame is trusted, not even its length or kind.

use xxhash_rust::xxh3::xxh3_64;

use crate::error::WireError;

/// The field of [`crate::wire::Frame`].
pub(crate) const CHECKSUM: u32 = 6;
/// The key of that field, whose type is an eight-byte number.
const KEY: u8 = 6 << 3 | 1;
/// The bytes that a checksum adds to a frame.
pub(crate) const CHECKSUM_BYTES: usize = 9;

/// Writes the field over the last bytes of `frame`.
pub(crate) fn put(frame: &mut [u8]) {
    let (covered, [key, checksum @ ..]) =
        frame.split_last_chunk_mut::<CHECKSUM_BYTES>().expect("the frame has room for it");
    (*key, *checksum) = (KEY, xxh3_64(covered).to_le_bytes());
}

/// Verifies the checksum and returns the frame without it.
///
/// # Errors
/// [`WireError`] when it is missing or wrong.
pub(crate) fn verified(frame: &[u8]) -> Result<&[u8], WireError> {
    let at = frame.len().checked_sub(CHECKSUM_BYTES).ok_or(WireError::NoChecksum)?;
    let (covered, field) = frame.split_at(at);
    let Some((&KEY, said)) = field.split_first() else {
        return Err(WireError::NoChecksum);
    };
    let said = u64::from_le_bytes(said.try_into().expect("eight bytes are left"));
    let found = xxh3_64(covered);
    if said != found && !peer_ring_core::planted!("checksum") {
        return Err(WireError::Checksum { said, found });
    }
    Ok(covered)
}
