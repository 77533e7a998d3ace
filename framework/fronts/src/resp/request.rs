//! An incremental parser for Redis requests.
//!
//! A server receives only flat arrays of bulk strings (`*2\r\n$3\r\nGET\r\n$1\r\nk\r\n`) and, from
//! telnet users, plain lines (`GET k\r\n`). The parser accepts only these two forms. There is no
//! nesting, so it needs no recursion or depth limit. Parsed input is not read again, however
//! fragmented the request is. No memory is allocated based on a declared length. Errors use Redis's
//! wording.

mod inline;
mod short;
#[cfg(test)]
mod tests;

use std::fmt;
use std::ops::Range;

use bytes::{Buf, Bytes, BytesMut};
use smallvec::SmallVec;

use super::arguments::Arguments;
use super::other_protocols::TLS_GREETING;

/// Finds the requests in one connection's bytes.
///
/// The parser remembers how far into the unfinished request it has read, so every call must be
/// given the same buffer, to which only new bytes were appended.
#[derive(Debug)]
pub struct RequestParser {
    limits: Limits,
    /// The number of bytes already parsed at the front of the buffer. For an array, these are its
    /// length and the arguments in `arguments`. For a line, they are the prefix known to have no
    /// newline.
    position: usize,
    /// Arguments the array still lacks; 0 while its length is unread.
    missing: usize,
    /// The buffer positions of the arguments parsed so far.
    arguments: ArgumentSpans,
}

impl RequestParser {
    /// A parser at the start of a connection.
    ///
    /// The parser has no state between requests. To change the limits, create a new parser at that
    /// point.
    pub fn new(limits: Limits) -> Self {
        Self { limits, position: 0, missing: 0, arguments: ArgumentSpans::new() }
    }

    /// The next request, taken off the front of `buffer`, or `None` until more bytes arrive.
    ///
    /// After `None`, `buffer` is shorter than `request_bytes_max`. An error is final: no input is
    /// consumed, and the next call returns the same error.
    #[inline]
    pub fn next(&mut self, buffer: &mut BytesMut) -> Result<Option<Request>, ProtocolError> {
        if buffer.is_empty() {
            return Ok(None);
        }
        if self.position == 0
            && let Some((arguments, bytes)) = short::read(buffer, &self.limits)
        {
            return Ok(Some(Request { frame: buffer.split_to(bytes).freeze(), arguments }));
        }
        self.read_on(buffer)
    }

    #[inline(never)]
    fn read_on(&mut self, buffer: &mut BytesMut) -> Result<Option<Request>, ProtocolError> {
        while let Some(first) = buffer.first() {
            let step = match first {
                b'*' => self.read_array(buffer)?,
                _ => self.read_line(buffer)?,
            };
            match step {
                FrontOfBuffer::Whole(request) => return Ok(Some(request)),
                FrontOfBuffer::Empty { bytes } => buffer.advance(bytes),
                FrontOfBuffer::Partial if buffer.len() < self.limits.request_bytes_max as usize => {
                    break;
                }
                FrontOfBuffer::Partial => return Err(ProtocolError::RequestTooBig),
            }
        }
        Ok(None)
    }

    // Inlining is forced: out of line, the two functions cost a fifth of a request's time.
    #[inline(always)]
    fn read_array(&mut self, buffer: &mut BytesMut) -> Result<FrontOfBuffer, ProtocolError> {
        let request_bytes_max = self.limits.request_bytes_max as usize;
        let bytes = &buffer[..buffer.len().min(request_bytes_max)];
        if self.missing == 0 {
            let Some(header) = read_header(bytes, &MULTIBULK)? else {
                return Ok(FrontOfBuffer::Partial);
            };
            match usize::try_from(header.number) {
                Err(_) | Ok(0) => {
                    return Ok(FrontOfBuffer::Empty { bytes: header.bytes });
                }
                Ok(count) if count > DECLARED_MAX => {
                    return Err(ProtocolError::InvalidMultibulkLength);
                }
                Ok(count) => self.missing = count,
            }
            self.position = header.bytes;
        }
        while self.missing > 0 {
            // Checked here, not at the header, so that malformed input gets its own error first.
            if self.arguments.len() == self.limits.arguments_max as usize {
                return Err(ProtocolError::InvalidMultibulkLength);
            }
            let rest = &bytes[self.position..];
            match rest.first() {
                None => return Ok(FrontOfBuffer::Partial),
                Some(b'$') => {}
                Some(&got) => return Err(ProtocolError::ExpectedBulk { got }),
            }
            let Some(header) = read_header(rest, &BULK)? else {
                return Ok(FrontOfBuffer::Partial);
            };
            let bulk_bytes = usize::try_from(header.number)
                .ok()
                .filter(|bulk_bytes| *bulk_bytes <= self.limits.bulk_bytes_max as usize)
                .ok_or(ProtocolError::InvalidBulkLength)?;
            let start = self.position + header.bytes;
            let end = start + bulk_bytes;
            if end + CRLF.len() > request_bytes_max {
                return Err(ProtocolError::RequestTooBig);
            }
            // These two bytes are skipped unchecked, as in Redis.
            if end + CRLF.len() > bytes.len() {
                return Ok(FrontOfBuffer::Partial);
            }
            self.arguments.push(ArgumentSpan::of(start..end));
            self.position = end + CRLF.len();
            self.missing -= 1;
        }
        let frame = buffer.split_to(std::mem::take(&mut self.position)).freeze();
        Ok(FrontOfBuffer::Whole(Request { frame, arguments: std::mem::take(&mut self.arguments) }))
    }

    fn read_line(&mut self, buffer: &mut BytesMut) -> Result<FrontOfBuffer, ProtocolError> {
        let Limits { inline_bytes_max, request_bytes_max, .. } = self.limits;
        let line_bytes_max = (inline_bytes_max as usize + 1).min(request_bytes_max as usize);
        let bytes = &buffer[..buffer.len().min(line_bytes_max)];
        if bytes.starts_with(TLS_GREETING) {
            return Err(ProtocolError::Tls);
        }
        // As in Redis, a line with a zero byte never ends. It is not text, and none of it runs.
        let ends = |byte: &u8| matches!(byte, b'\n' | 0);
        let unseen = bytes[self.position..].iter().position(ends);
        let newline = self.position + unseen.unwrap_or(bytes.len() - self.position);
        if bytes.get(newline) != Some(&b'\n') {
            if bytes.len() > inline_bytes_max as usize {
                return Err(ProtocolError::InlineTooBig);
            }
            self.position = newline;
            return Ok(FrontOfBuffer::Partial);
        }
        // A carriage return before the newline counts as whitespace.
        let line = inline::split(&bytes[..newline]).ok_or(ProtocolError::UnbalancedQuotes)?;
        if line.arguments.len() > self.limits.arguments_max as usize {
            return Err(ProtocolError::InvalidMultibulkLength);
        }
        if line.arguments.iter().any(|span| span.end - span.start > self.limits.bulk_bytes_max) {
            return Err(ProtocolError::InvalidBulkLength);
        }
        self.position = 0;
        if line.arguments.is_empty() {
            return Ok(FrontOfBuffer::Empty { bytes: newline + 1 });
        }
        buffer.advance(newline + 1);
        Ok(FrontOfBuffer::Whole(line))
    }
}

/// The limits on one request, regardless of the lengths it declares.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Arguments per request, including the name. Each has up to 16 bytes of overhead.
    pub arguments_max: u32,
    /// Bytes of one argument.
    pub bulk_bytes_max: u32,
    /// Bytes of one inline line, its newline excluded.
    pub inline_bytes_max: u32,
    /// Bytes of one request on the wire, headers included.
    pub request_bytes_max: u32,
}

/// One request: a command name and its arguments, backed by the received bytes.
#[derive(Clone)]
pub struct Request {
    frame: Bytes,
    arguments: ArgumentSpans,
}

impl Request {
    /// The request with these words; `None` if there is none, or they have 4 GiB.
    #[doc(hidden)]
    pub fn of(words: &[Bytes]) -> Option<Self> {
        let (frame, mut end) = (Bytes::from(words.concat()), 0);
        let span = |word: &Bytes| {
            end += word.len();
            ArgumentSpan::of(end - word.len()..end)
        };
        let is_valid = !words.is_empty() && u32::try_from(frame.len()).is_ok();
        is_valid.then(|| Self { frame, arguments: words.iter().map(span).collect() })
    }

    /// The command's name, as the client spelt it.
    #[inline]
    pub fn name(&self) -> &[u8] {
        self.get(0).expect("the parser makes no request without a name")
    }

    /// The number of arguments. It includes the name, so it is never 0.
    #[inline]
    pub fn count(&self) -> usize {
        self.arguments.len()
    }

    /// A lower bound on the bytes of memory that the request keeps alive.
    #[inline]
    pub fn frame_bytes(&self) -> usize {
        self.frame.len()
    }

    /// Borrows an argument. The name has index 0.
    #[inline]
    pub fn get(&self, index: usize) -> Option<&[u8]> {
        self.arguments.get(index).map(|span| &self.frame[span.range()])
    }

    /// Returns an owned argument without copying. The name has index 0.
    ///
    /// The result keeps its whole receive buffer alive. Copy data that will long outlive the
    /// request.
    #[inline]
    pub fn bytes(&self, index: usize) -> Option<Bytes> {
        self.arguments.get(index).map(|span| self.frame.slice(span.range()))
    }

    /// Iterates over all arguments, starting with the name.
    #[inline]
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.arguments.iter().map(|span| &self.frame[span.range()])
    }
}

impl Arguments for Request {
    #[inline]
    fn count(&self) -> usize {
        self.arguments.len()
    }

    #[inline]
    fn word(&self, index: usize) -> &[u8] {
        &self.frame[self.arguments[index].range()]
    }

    #[inline]
    fn kept(&self, index: usize) -> Bytes {
        self.frame.slice(self.arguments[index].range())
    }
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter().map(Bytes::copy_from_slice)).finish()
    }
}

/// Why a client's input is not a valid request. The message is what Redis sends after `-ERR `.
///
/// The rest of the stream cannot be parsed: send the error, then close the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ProtocolError {
    /// The array's length is not a number, or there are more arguments than `arguments_max`.
    #[error("Protocol error: invalid multibulk length")]
    InvalidMultibulkLength,
    /// The array's length has too many digits.
    #[error("Protocol error: too big mbulk count string")]
    MultibulkLengthTooLong,
    /// An argument's length is not a number, is negative, or exceeds `bulk_bytes_max`.
    #[error("Protocol error: invalid bulk length")]
    InvalidBulkLength,
    /// An argument's length has too many digits.
    #[error("Protocol error: too big bulk count string")]
    BulkLengthTooLong,
    /// An element of the array is not a bulk string.
    #[error("Protocol error: expected '$', got '{}'", Printable(*got))]
    ExpectedBulk {
        /// The byte found instead of `$`.
        got: u8,
    },
    /// The line is longer than `inline_bytes_max`.
    #[error("Protocol error: too big inline request")]
    InlineTooBig,
    /// The line ends inside quotes, or text directly follows a closing quote.
    #[error("Protocol error: unbalanced quotes in request")]
    UnbalancedQuotes,
    /// The client speaks TLS.
    #[error("Protocol error: this port does not speak TLS")]
    Tls,
    /// The request is longer than `request_bytes_max`. Redis closes without a reply in this case.
    #[error("Protocol error: too big request")]
    RequestTooBig,
}

/// Displays a byte in readable form.
struct Printable(u8);

impl fmt::Display for Printable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            b' '..=b'~' => write!(f, "{}", char::from(self.0)),
            byte => write!(f, "{}", byte.escape_ascii()),
        }
    }
}

/// What the front of the buffer holds.
enum FrontOfBuffer {
    /// An incomplete request.
    Partial,
    /// An empty request.
    Empty { bytes: usize },
    /// A request.
    Whole(Request),
}

/// Six arguments without an allocation: as many as `SET key value NX PX 100`.
const ARGUMENTS_INLINE: usize = 6;

type ArgumentSpans = SmallVec<[ArgumentSpan; ARGUMENTS_INLINE]>;

/// An argument's position in its frame.
#[derive(Debug, Clone, Copy)]
struct ArgumentSpan {
    start: u32,
    end: u32,
}

impl ArgumentSpan {
    /// A range in a frame. `request_bytes_max` keeps it within `u32`.
    #[inline]
    fn of(range: Range<usize>) -> Self {
        Self { start: range.start as u32, end: range.end as u32 }
    }

    #[inline]
    fn range(self) -> Range<usize> {
        self.start as usize..self.end as usize
    }
}

const CRLF: &[u8] = b"\r\n";

/// The maximum declared argument count, as in Redis. The limits bound the actual count.
const DECLARED_MAX: usize = i32::MAX as usize;

/// Enough digits for any length, and few enough to always fit in an `i64`.
const HEADER_DIGITS_MAX: usize = 18;

/// The maximum size of a count or length line, the same as in Redis.
const HEADER_BYTES_MAX: usize = 64 * 1024;

/// A parsed count or length line.
struct LengthLine {
    number: i64,
    /// The line's size, including its type byte and line ending.
    bytes: usize,
}

/// The errors to return for an invalid header.
struct HeaderErrors {
    invalid: ProtocolError,
    too_long: ProtocolError,
}

const MULTIBULK: HeaderErrors = HeaderErrors {
    invalid: ProtocolError::InvalidMultibulkLength,
    too_long: ProtocolError::MultibulkLengthTooLong,
};

const BULK: HeaderErrors = HeaderErrors {
    invalid: ProtocolError::InvalidBulkLength,
    too_long: ProtocolError::BulkLengthTooLong,
};

/// Reads a type byte, a number and a line ending from the front of `bytes`, or `None` while they
/// are not all there.
///
/// Validation is byte by byte, so the result does not depend on how the input was fragmented. As in
/// Redis, a number has no plus sign, spaces or leading zeros.
#[inline(always)]
fn read_header(bytes: &[u8], errors: &HeaderErrors) -> Result<Option<LengthLine>, ProtocolError> {
    let is_negative = bytes.get(1) == Some(&b'-');
    let start = if is_negative { 2 } else { 1 };
    let mut number = 0;
    let mut end = start;
    loop {
        match bytes.get(end) {
            Some(digit @ b'0'..=b'9') if end - start < HEADER_DIGITS_MAX => {
                number = number * 10 + i64::from(digit - b'0');
                end += 1;
            }
            Some(b'0'..=b'9') => return Err(errors.too_long),
            Some(b'\r') => break,
            Some(b'\n') => return endless(&bytes[end..], errors),
            Some(_) => return Err(errors.invalid),
            None => return Ok(None),
        }
    }
    // The byte in the newline's position is skipped unchecked, as in Redis.
    if end + 1 >= bytes.len() {
        return Ok(None);
    }
    match &bytes[start..end] {
        [] => Err(errors.invalid),
        [b'0'] if is_negative => Err(errors.invalid),
        [b'0', _, ..] => Err(errors.invalid),
        _ if is_negative => Ok(Some(LengthLine { number: -number, bytes: end + 2 })),
        _ => Ok(Some(LengthLine { number, bytes: end + 2 })),
    }
}

/// Handles a line with a newline before its carriage return. Like Redis, waits for the carriage
/// return, then reports an invalid number.
#[cold]
fn endless(rest: &[u8], errors: &HeaderErrors) -> Result<Option<LengthLine>, ProtocolError> {
    let rest = &rest[..rest.len().min(HEADER_BYTES_MAX)];
    if rest.contains(&b'\r') {
        return Err(errors.invalid);
    }
    if rest.len() == HEADER_BYTES_MAX { Err(errors.too_long) } else { Ok(None) }
}
