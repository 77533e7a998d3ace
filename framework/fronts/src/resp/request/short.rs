//! Reads the usual request in one pass: it has arrived whole, and has a few short arguments.
//!
//! It refuses nothing. All other input is left to the incremental parser.

use super::{ARGUMENTS_INLINE, ArgumentSpan, ArgumentSpans, CRLF, Limits};

/// The arguments of the request at the front of `bytes`, and its size.
#[inline(always)]
pub(super) fn read(bytes: &[u8], limits: &Limits) -> Option<(ArgumentSpans, usize)> {
    let (count, mut end) = header(bytes, b'*')?;
    let mut spans = [ArgumentSpan::of(0..0); ARGUMENTS_INLINE];
    for span in spans.get_mut(..count)? {
        let (length, header_bytes) = header(bytes.get(end..)?, b'$')?;
        let start = end + header_bytes;
        *span = ArgumentSpan::of(start..start + length);
        end = start + length + CRLF.len();
    }
    let bytes_max = limits.bulk_bytes_max.min(limits.request_bytes_max) as usize;
    (end <= bytes.len().min(bytes_max) && count <= limits.arguments_max as usize)
        .then(|| (ArgumentSpans::from_buf_and_len(spans, count), end))
}

/// The number in a line of this kind, if it is from 1 to 999, and the size of the line.
#[inline(always)]
fn header(bytes: &[u8], kind: u8) -> Option<(usize, usize)> {
    let digit = |byte: u8| byte.is_ascii_digit().then(|| usize::from(byte - b'0'));
    // An argument follows every such line, so a whole request has these bytes.
    let &[first, a, b, c, d] = bytes.first_chunk()?;
    let a = digit(a).filter(|a| first == kind && *a > 0)?;
    match (b, c, d) {
        (b'\r', ..) => Some((a, 4)),
        (_, b'\r', _) => Some((10 * a + digit(b)?, 5)),
        (.., b'\r') => Some((100 * a + 10 * digit(b)? + digit(c)?, 6)),
        _ => None,
    }
}
