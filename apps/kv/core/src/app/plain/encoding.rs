//! The bytes that postcard makes of a plain command or reply, written and read directly.
//!
//! A variant is its index, and so is an option. A number is a varint: seven bits to a byte, the lowest first.

use bytes::Bytes;
use peer_ring_core::app::decode;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{Epoch, NodeId};
use peer_ring_core::record::Version;

use super::{Expiry, Namespace, PlainAction, PlainReply};

/// What follows the namespace of a command: a quorum without `n` and `q`, and the variant of its action.
const GET: [u8; 3] = [0, 0, 0];
const PUT: [u8; 3] = [0, 0, 1];

/// How a reply begins.
const MISSING: [u8; 2] = [0, 0];
const FOUND: [u8; 2] = [0, 1];
const DONE: [u8; 1] = [1];

const NONE: [u8; 1] = [0];
const SOME: [u8; 1] = [1];
const FALSE: [u8; 1] = [0];

/// In each byte of a word, the bit that says that a varint goes on.
const GOES_ON: u64 = 0x8080_8080_8080_8080;

impl<'a> PlainAction<'a> {
    /// The bytes of [its command](Self::to_command).
    #[inline]
    pub fn encode(self, namespace: &Namespace) -> Bytes {
        encode(&(namespace, self))
    }

    /// `None` if the command is not plain, or not valid.
    #[inline]
    pub(super) fn decode(command: &'a [u8]) -> Option<(Namespace, Self)> {
        let mut input = Input(command);
        let name = input.bytes()?;
        let encoded_name = &command[..command.len() - input.0.len()];
        let action = match input.fixed()? {
            GET => Self::Get { key: input.bytes()? },
            PUT => {
                Self::Put { key: input.bytes()?, value: input.bytes()?, expires: input.expiry()? }
            }
            _ => return None,
        };
        let namespace =
            if name.is_empty() { Namespace::default() } else { decode(encoded_name).ok()? };
        input.0.is_empty().then_some((namespace, action))
    }
}

impl<'a> PlainReply<'a> {
    #[inline(always)]
    pub(super) fn encode(self) -> Bytes {
        if matches!(self, Self::Missing) { Bytes::from_static(&MISSING) } else { encode(&self) }
    }

    /// `None` if the reply is not plain, or not valid.
    #[inline(always)]
    pub fn decode(reply: &'a [u8]) -> Option<Self> {
        if let Some(found) = reply.strip_prefix(&FOUND) {
            let mut input = Input(found);
            let (value, version, expires) = (input.bytes()?, input.version()?, input.expiry()?);
            return input.0.is_empty().then_some(Self::Found { value, version, expires });
        }
        if let Some(done) = reply.strip_prefix(&DONE) {
            let mut input = Input(done);
            let version = input.version()?;
            return (input.0 == FALSE).then_some(Self::Written(version));
        }
        (reply == MISSING).then_some(Self::Missing)
    }
}

trait Fields {
    fn write(&self, output: &mut impl Output);
}

impl Fields for (&Namespace, PlainAction<'_>) {
    #[inline(always)]
    fn write(&self, output: &mut impl Output) {
        match self.0.stored_name() {
            "" => output.number(0),
            name => output.bytes(name.as_bytes()),
        }
        match self.1 {
            PlainAction::Get { key } => {
                output.fixed(GET);
                output.bytes(key);
            }
            PlainAction::Put { key, value, expires } => {
                output.fixed(PUT);
                output.bytes(key);
                output.bytes(value);
                output.expiry(expires);
            }
        }
    }
}

impl Fields for PlainReply<'_> {
    #[inline(always)]
    fn write(&self, output: &mut impl Output) {
        match *self {
            Self::Missing => output.fixed(MISSING),
            Self::Found { value, version, expires } => {
                output.fixed(FOUND);
                output.bytes(value);
                output.version(version);
                output.expiry(expires);
            }
            Self::Written(version) => {
                output.fixed(DONE);
                output.version(version);
                output.fixed(FALSE);
            }
        }
    }
}

/// Measures first: with room to spare, [`Bytes`] would take a second allocation.
#[inline(always)]
fn encode(fields: &impl Fields) -> Bytes {
    let mut size = Size(0);
    fields.write(&mut size);
    let mut bytes = vec![0; size.0];
    fields.write(&mut &mut bytes[..]);
    bytes.into_boxed_slice().into()
}

// Inlining is forced below: a call would cost as much as most of these functions do.
trait Output {
    fn raw(&mut self, bytes: &[u8]);

    fn fixed<const N: usize>(&mut self, bytes: [u8; N]);

    fn number(&mut self, number: u64);

    #[inline(always)]
    fn bytes(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.raw(bytes);
    }

    #[inline(always)]
    fn version(&mut self, Version { epoch, stamp, node }: Version) {
        self.number(epoch.0);
        self.number(stamp.0);
        self.number(node.0);
    }

    #[inline(always)]
    fn expiry(&mut self, expires: Option<Expiry>) {
        let Some(Expiry(at)) = expires else { return self.fixed(NONE) };
        self.fixed(SOME);
        self.number(at);
    }
}

struct Size(usize);

impl Output for Size {
    #[inline(always)]
    fn raw(&mut self, bytes: &[u8]) {
        self.0 += bytes.len();
    }

    #[inline(always)]
    fn fixed<const N: usize>(&mut self, _: [u8; N]) {
        self.0 += N;
    }

    #[inline(always)]
    fn number(&mut self, number: u64) {
        self.0 += if number < 0x80 { 1 } else { number.ilog2() as usize / 7 + 1 };
    }
}

impl Output for &mut [u8] {
    #[inline(always)]
    fn raw(&mut self, bytes: &[u8]) {
        self.split_off_mut(..bytes.len()).expect("its room was measured").copy_from_slice(bytes);
    }

    #[inline(always)]
    fn fixed<const N: usize>(&mut self, bytes: [u8; N]) {
        let (first, rest) =
            std::mem::take(self).split_first_chunk_mut().expect("its room was measured");
        (*first, *self) = (bytes, rest);
    }

    #[inline(always)]
    fn number(&mut self, mut number: u64) {
        // Stamps and node ids are this large.
        if number >> 56 != 0 {
            self.fixed((spread(number) | GOES_ON).to_le_bytes());
            number >>= 56;
        }
        while number >= 0x80 {
            self.fixed([number as u8 | 0x80]);
            number >>= 7;
        }
        self.fixed([number as u8]);
    }
}

/// The bytes that are not read yet.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    #[inline(always)]
    fn fixed<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (fixed, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*fixed)
    }

    #[inline(always)]
    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = usize::try_from(self.small_number()?).ok()?;
        self.0.split_off(..length)
    }

    #[inline(always)]
    fn version(&mut self) -> Option<Version> {
        let epoch = Epoch(self.small_number()?);
        Some(Version { epoch, stamp: Stamp(self.number()?), node: NodeId(self.number()?) })
    }

    #[inline(always)]
    fn expiry(&mut self) -> Option<Option<Expiry>> {
        match self.fixed()? {
            NONE => Some(None),
            SOME => Some(Some(Expiry(self.number()?))),
            _ => None,
        }
    }

    /// A number that mostly takes one byte.
    #[inline(always)]
    fn small_number(&mut self) -> Option<u64> {
        match self.0 {
            [..0x80, ..] => self.fixed().map(|[byte]| byte.into()),
            _ => self.number(),
        }
    }

    #[inline(always)]
    fn number(&mut self) -> Option<u64> {
        if let Some((word, rest)) = self.0.split_first_chunk()
            && let word = u64::from_le_bytes(*word)
            && word & GOES_ON == GOES_ON
        {
            let (high, rest) = match rest {
                [high @ ..0x80, rest @ ..] => (*high, rest),
                [low, top @ ..2, rest @ ..] => (low & 0x7f | top << 7, rest),
                _ => return None,
            };
            self.0 = rest;
            return Some(u64::from(high) << 56 | gather(word));
        }
        // It ends within eight bytes, or the input does.
        let (mut number, mut shift) = (0, 0);
        loop {
            let [byte] = self.fixed()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
            shift += 7;
        }
    }
}

/// Moves the lowest 56 bits apart, seven into each byte.
#[inline(always)]
fn spread(bits: u64) -> u64 {
    let bits = bits & 0x0000_0000_0fff_ffff | (bits & 0x00ff_ffff_f000_0000) << 4;
    let bits = bits & 0x0000_3fff_0000_3fff | (bits & 0x0fff_c000_0fff_c000) << 2;
    bits & 0x007f_007f_007f_007f | (bits & 0x3f80_3f80_3f80_3f80) << 1
}

/// The inverse of [`spread`]. It ignores the highest bit of each byte.
#[inline(always)]
fn gather(bits: u64) -> u64 {
    let bits = bits & 0x007f_007f_007f_007f | (bits >> 1) & 0x3f80_3f80_3f80_3f80;
    let bits = bits & 0x0000_3fff_0000_3fff | (bits >> 2) & 0x0fff_c000_0fff_c000;
    bits & 0x0000_0000_0fff_ffff | (bits >> 4) & 0x00ff_ffff_f000_0000
}
