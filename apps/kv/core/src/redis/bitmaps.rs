//! The commands on the bits of a string.

use peer_ring_fronts::resp::arguments::Arguments;

use crate::redis::parse::Input;
use crate::redis::row::{Row, rows};
use crate::redis::times::integer;
use crate::redis::{CommandError, KeyOp, Op, Query};

/// Redis's limit on the offset of a bit.
const BITS_MAX: u64 = 1 << 32;

pub(super) const ROWS: &[Row] = rows! { Bitmap;
    "bitcount" -2 Read First Read "2.6.0" []
        "Counts the bits that are set in a value."
        => Parse(|words| words.read(ones(words)?));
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
