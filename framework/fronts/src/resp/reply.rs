//! Encodes Redis replies directly into the output buffer.
//!
//! Each call writes one value, or the header of a container whose elements the next calls write.
//! RESP3 has a type for each method. If the client has not sent `HELLO 3`, the same call writes the
//! RESP2 equivalent.

#[cfg(test)]
mod tests;

use std::fmt::{self, Write};

use bytes::BytesMut;

use super::value::{Shape, Value};

/// A connection's protocol version. Every connection starts with RESP2.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Protocol {
    /// The protocol before Redis 6: strings, errors, integers and arrays.
    #[default]
    Resp2,
    /// The protocol after `HELLO 3`.
    Resp3,
}

impl Protocol {
    /// The version number that clients use.
    pub fn number(self) -> u8 {
        match self {
            Self::Resp2 => 2,
            Self::Resp3 => 3,
        }
    }
}

/// Appends replies to a connection's outgoing bytes.
#[derive(Debug)]
pub struct Writer<'a> {
    buffer: &'a mut BytesMut,
    protocol: Protocol,
}

impl<'a> Writer<'a> {
    /// A writer at the end of `buffer`.
    #[inline]
    pub fn new(buffer: &'a mut BytesMut, protocol: Protocol) -> Self {
        Self { buffer, protocol }
    }

    /// The writer's protocol version.
    pub fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// A status such as `OK`. Line endings are replaced with spaces.
    #[inline]
    pub fn simple(&mut self, text: &str) {
        self.line(b'+', |buffer| buffer.extend_from_slice(text.as_bytes()));
    }

    /// The status `OK`.
    #[doc(hidden)]
    #[inline]
    pub fn ok(&mut self) {
        self.buffer.extend_from_slice(b"+OK\r\n");
    }

    /// An error: a machine-readable code (`ERR`, `WRONGTYPE`) and a message. Line endings in either
    /// are replaced with spaces.
    pub fn error(&mut self, code: &str, message: impl fmt::Display) {
        // Appending can fail only for lack of memory. A message whose formatting fails is
        // truncated.
        self.line(b'-', |buffer| {
            let _ = write!(buffer, "{code} {message}");
        });
    }

    /// An error whose message contains a client's bytes, which may not be valid text.
    pub fn error_bytes(&mut self, code: &str, message: &[u8]) {
        self.line(b'-', |buffer| {
            buffer.extend_from_slice(code.as_bytes());
            buffer.extend_from_slice(b" ");
            buffer.extend_from_slice(message);
        });
    }

    /// An integer.
    #[inline]
    pub fn integer(&mut self, number: i64) {
        self.header(b':', number < 0, number.unsigned_abs());
    }

    /// A binary string.
    #[inline]
    pub fn bulk(&mut self, bytes: &[u8]) {
        self.buffer.reserve(HEADER_BYTES_MAX + bytes.len() + CRLF.len());
        self.header(b'$', false, bytes.len() as u64);
        self.buffer.extend_from_slice(bytes);
        self.buffer.extend_from_slice(CRLF);
    }

    /// Begins a string of `length` bytes that follows in [pieces](Writer::piece). Nothing else may be written meanwhile.
    #[doc(hidden)]
    pub fn begin_bulk(&mut self, length: usize) {
        self.header(b'$', false, length as u64);
    }

    /// The next bytes of such a string.
    #[doc(hidden)]
    pub fn piece(&mut self, bytes: &[u8], is_last: bool) {
        self.buffer.extend_from_slice(bytes);
        self.buffer.extend_from_slice(if is_last { CRLF } else { &[] });
    }

    /// No value.
    #[inline]
    pub fn null(&mut self) {
        self.buffer.extend_from_slice(match self.protocol {
            Protocol::Resp2 => b"$-1\r\n",
            Protocol::Resp3 => b"_\r\n",
        });
    }

    /// No array, as from a transaction that did not run.
    pub fn null_array(&mut self) {
        match self.protocol {
            Protocol::Resp2 => self.header(b'*', true, 1),
            Protocol::Resp3 => self.null(),
        }
    }

    /// The reply of a command on keys.
    pub fn value(&mut self, value: &Value) {
        match value {
            Value::Null => self.null(),
            Value::Integer(number) => self.integer(*number),
            Value::Bulk(bytes) => self.bulk(bytes),
            Value::Status(text) => self.line(b'+', |buffer| buffer.extend_from_slice(text)),
            Value::Error(text) => self.line(b'-', |buffer| buffer.extend_from_slice(text)),
            Value::Array(values) => {
                self.array(values.len());
                values.iter().for_each(|value| self.value(value));
            }
            Value::NullArray => self.null_array(),
            Value::Double(bits) => self.double(f64::from_bits(*bits)),
            Value::Shaped(shape, values) => self.shaped(*shape, values),
        }
    }

    fn shaped(&mut self, shape: Shape, values: &[Value]) {
        let has_pairs = matches!(
            (shape, self.protocol),
            (Shape::Pairs, Protocol::Resp3) | (Shape::Keyed, Protocol::Resp2)
        );
        match shape {
            _ if has_pairs => self.array(values.len() / 2),
            Shape::Set => self.set(values.len()),
            Shape::Map | Shape::Keyed => self.map(values.len() / 2),
            Shape::Pairs => self.array(values.len()),
        }
        for (at, value) in values.iter().enumerate() {
            if has_pairs && at % 2 == 0 {
                self.array(2);
            }
            self.value(value);
        }
    }

    /// The header of an array; its `elements` follow.
    #[inline]
    pub fn array(&mut self, elements: usize) {
        self.header(b'*', false, elements as u64);
    }

    /// The header of a map; its `pairs` follow, each a key and then a value. RESP2: an array of
    /// twice as many elements.
    pub fn map(&mut self, pairs: usize) {
        match self.protocol {
            Protocol::Resp2 => self.array(2 * pairs),
            Protocol::Resp3 => self.header(b'%', false, pairs as u64),
        }
    }

    /// The header of a set; its `elements` follow. RESP2: an array.
    pub fn set(&mut self, elements: usize) {
        match self.protocol {
            Protocol::Resp2 => self.array(elements),
            Protocol::Resp3 => self.header(b'~', false, elements as u64),
        }
    }

    /// The header of a push message; its `elements` follow. RESP2: an array.
    pub fn push(&mut self, elements: usize) {
        match self.protocol {
            Protocol::Resp2 => self.array(elements),
            Protocol::Resp3 => self.header(b'>', false, elements as u64),
        }
    }

    /// A boolean. RESP2: 1 or 0.
    pub fn boolean(&mut self, is_true: bool) {
        match (self.protocol, is_true) {
            (Protocol::Resp2, _) => self.integer(i64::from(is_true)),
            (Protocol::Resp3, true) => self.buffer.extend_from_slice(b"#t\r\n"),
            (Protocol::Resp3, false) => self.buffer.extend_from_slice(b"#f\r\n"),
        }
    }

    /// A floating-point number, with the fewest digits that round-trip. RESP2: a bulk.
    pub fn double(&mut self, number: f64) {
        let text = DoubleText::of(number);
        match self.protocol {
            Protocol::Resp2 => self.bulk(text.bytes()),
            Protocol::Resp3 => self.line(b',', |buffer| buffer.extend_from_slice(text.bytes())),
        }
    }

    /// Text that clients display with its line endings, such as `INFO` output. RESP2: a bulk.
    pub fn verbatim(&mut self, text: &str) {
        const FORMAT: &[u8] = b"txt:";
        match self.protocol {
            Protocol::Resp2 => self.bulk(text.as_bytes()),
            Protocol::Resp3 => {
                self.header(b'=', false, (FORMAT.len() + text.len()) as u64);
                self.buffer.extend_from_slice(FORMAT);
                self.buffer.extend_from_slice(text.as_bytes());
                self.buffer.extend_from_slice(CRLF);
            }
        }
    }

    /// Writes a type byte, what `write` appends, and the only line ending of the line.
    #[inline]
    fn line(&mut self, kind: u8, write: impl FnOnce(&mut BytesMut)) {
        let start = self.buffer.len();
        self.buffer.extend_from_slice(&[kind]);
        write(self.buffer);
        for byte in &mut self.buffer[start..] {
            if matches!(byte, b'\r' | b'\n') {
                *byte = b' ';
            }
        }
        self.buffer.extend_from_slice(CRLF);
    }

    /// Writes a type byte, a number and a line ending.
    #[inline]
    fn header(&mut self, kind: u8, is_negative: bool, number: u64) {
        let digit = |number: u64| b'0' + number as u8;
        // A line of a fixed size is copied without a call.
        match (is_negative, number) {
            (false, ..10) => self.buffer.extend_from_slice(&[kind, digit(number), b'\r', b'\n']),
            (false, ..100) => {
                let line = [kind, digit(number / 10), digit(number % 10), b'\r', b'\n'];
                self.buffer.extend_from_slice(&line);
            }
            (false, ..1_000) => {
                let (hundreds, tens) = (digit(number / 100), digit(number / 10 % 10));
                let line = [kind, hundreds, tens, digit(number % 10), b'\r', b'\n'];
                self.buffer.extend_from_slice(&line);
            }
            _ => self.long_header(kind, is_negative, number),
        }
    }

    fn long_header(&mut self, kind: u8, is_negative: bool, mut number: u64) {
        let mut header = [0; HEADER_BYTES_MAX];
        let mut start = HEADER_BYTES_MAX - CRLF.len();
        header[start..].copy_from_slice(CRLF);
        loop {
            start -= 1;
            header[start] = b'0' + (number % 10) as u8;
            number /= 10;
            if number == 0 {
                break;
            }
        }
        if is_negative {
            start -= 1;
            header[start] = b'-';
        }
        start -= 1;
        header[start] = kind;
        self.buffer.extend_from_slice(&header[start..]);
    }
}

const CRLF: &[u8] = b"\r\n";

/// A type byte, a sign, the twenty digits of the largest `u64` and a line ending.
const HEADER_BYTES_MAX: usize = 24;

/// A formatted double, buffered on the stack because RESP2 needs its length first.
struct DoubleText {
    bytes: [u8; Self::BYTES_MAX],
    filled: usize,
}

impl DoubleText {
    /// Enough for a sign, `0.0000`, seventeen digits and an exponent.
    const BYTES_MAX: usize = 32;

    fn of(number: f64) -> Self {
        let mut text = Self { bytes: [0; Self::BYTES_MAX], filled: 0 };
        let written = if number.is_nan() {
            text.write_str("nan")
        } else if number == 0.0 || (1e-5..1e17).contains(&number.abs()) {
            write!(text, "{number}")
        } else {
            // Without an exponent, very large or small numbers take hundreds of digits. hiredis
            // reads at most 325 for a double.
            write!(text, "{number:e}")
        };
        written.expect("the text of any double fits");
        text
    }

    fn bytes(&self) -> &[u8] {
        &self.bytes[..self.filled]
    }
}

impl Write for DoubleText {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let end = self.filled + text.len();
        self.bytes.get_mut(self.filled..end).ok_or(fmt::Error)?.copy_from_slice(text.as_bytes());
        self.filled = end;
        Ok(())
    }
}
