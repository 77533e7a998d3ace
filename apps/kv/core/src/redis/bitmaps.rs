//! The commands on the bits of a string.

use bytes::Bytes;
use peer_ring_fronts::resp::arguments::Arguments;

use crate::head::CollectionError;
use crate::keyspace::Keyspace;
use crate::redis::parse::Input;
use crate::redis::row::{Row, rows};
use crate::redis::times::integer;
use crate::redis::{CommandError, KeyOp, Op, Query, Value};

/// Redis's limit on the offset of a bit.
const BITS_MAX: u64 = 1 << 32;

pub(super) const ROWS: &[Row] = rows! { Bitmap;
    "bitcount" -2 Read First Read "2.6.0" []
        "Counts the bits that are set in a value."
        => Parse(|words| words.read(ones(words)?));
    "bitpos" -3 Read First Read "2.8.7" []
        "Finds the first bit that is set, or clear, in a value."
        => RunOnKeys(|keys, words, _| first_bit(keys, words));
    "getbit" 3 Read First Read "2.2.0" [FAST]
        "Reads a bit of a value."
        => Parse(|words| words.read(Query::Bit(bit_offset(words.word(2))?)));
    "setbit" 4 Write First ReadWrite "2.2.0" [DENYOOM]
        "Sets or clears a bit of a value."
        => Parse(set_bit);
};

fn set_bit(words: &Input<'_>) -> Result<Op, CommandError> {
    match (bit_offset(words.word(2))?, words.word(3)) {
        (offset, bit @ (b"0" | b"1")) => {
            words.on_key(KeyOp::SetBit { offset, is_set: bit == b"1" })
        }
        _ => Err(CommandError::Bit),
    }
}

fn bit_offset(word: &[u8]) -> Result<u64, CommandError> {
    let offset = integer(word).ok().and_then(|offset| u64::try_from(offset).ok());
    offset.filter(|offset| *offset < BITS_MAX).ok_or(CommandError::BitOffset)
}

fn ones(words: &Input<'_>) -> Result<Query, CommandError> {
    let (from, to) = match words.count() {
        2 => (0, -1),
        4 | 5 => (integer(words.word(2))?, integer(words.word(3))?),
        _ => return Err(CommandError::Syntax),
    };
    let are_bits = words.count() == 5 && words.is(4, "BIT");
    if words.count() == 5 && !are_bits && !words.is(4, "BYTE") {
        return Err(CommandError::Syntax);
    }
    Ok(Query::Ones { from, to, are_bits })
}

fn first_bit(keys: &mut Keyspace<'_, '_>, words: &[Bytes]) -> Result<Value, CommandError> {
    let is_set = match integer(&words[2])? {
        bit @ (0 | 1) => bit == 1,
        _ => return Err(CommandError::Said("The bit argument must be 1 or 0.")),
    };
    let unit = match words.get(5..).unwrap_or_default() {
        [] => 8,
        [unit] if unit.eq_ignore_ascii_case(b"BYTE") => 8,
        [unit] if unit.eq_ignore_ascii_case(b"BIT") => 1,
        _ => return Err(CommandError::Syntax),
    };
    let bound = |at: usize| words.get(at).map(|word| integer(word)).transpose();
    let (from, to) = (bound(3)?, bound(4)?);
    let bytes = match keys.get(&words[1]) {
        None => return Ok(Value::Integer(if is_set { -1 } else { 0 })),
        Some(found) if found.kind().is_some() => return Err(CollectionError::WrongType.into()),
        Some(found) => found.value,
    };
    let length = bytes.len() * 8 / unit;
    let index = |at: i64| {
        let distance = usize::try_from(at.unsigned_abs()).unwrap_or(usize::MAX).min(length);
        if at < 0 { length - distance } else { distance }
    };
    let start = index(from.unwrap_or(0)) * unit;
    let end = (index(to.unwrap_or(-1)) + 1).min(length) * unit;
    // After the first byte, whole blocks without the bit are skipped.
    let (without, rest) =
        ([if is_set { 0 } else { 0xff }; 32], bytes.get(start / 8 + 1..end.div_ceil(8)));
    let blocks = rest.unwrap_or_default().as_chunks().0.iter().take_while(|it| **it == without);
    let (skipped, mut all) = (blocks.count() * without.len(), start / 8..end.div_ceil(8));
    let first = all.next().into_iter().chain(all.skip(skipped)).find_map(|at| {
        let before = if at == start / 8 { start % 8 } else { 0 };
        let wanted = (if is_set { bytes[at] } else { !bytes[at] }) & (0xff >> before);
        (wanted != 0).then(|| at * 8 + wanted.leading_zeros() as usize)
    });
    Ok(match first.filter(|first| *first < end) {
        Some(first) => Value::count(first),
        // Without an end, clear bits follow the value.
        None if !is_set && to.is_none() && start < end => Value::count(end),
        None => Value::Integer(-1),
    })
}
