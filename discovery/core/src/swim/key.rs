//! Shared secrets. The first signs outgoing datagrams, and any of them can verify incoming ones.
//!
//! Signatures are HMAC-SHA-256 (RFC 2104). They do not use `ring`, the project's TLS library,
//! because it includes the system's random source, which pure code must not have access to. Packets
//! are signed but not encrypted; they contain names and addresses.

use std::fmt;

use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use thiserror::Error;

/// The minimum key length.
const KEY_BYTES_MIN: usize = 16;

/// The maximum number of keys in use. A foreign datagram costs one verification per key.
const KEYS_MAX: usize = 8;

/// Bytes of a signature.
pub(super) const TAG_BYTES: usize = 32;

/// A shared secret: text, used verbatim. Printing hides it, but serialization writes it out.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key(String);

impl Key {
    /// Takes a secret.
    #[must_use]
    pub fn new(secret: impl Into<String>) -> Self {
        Self(secret.into())
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(hidden)")
    }
}

/// A valid list of secrets: at least one, not too many, and none too short.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GossipKeys(Vec<Key>);

impl GossipKeys {
    /// Validates `keys`. The first key signs.
    ///
    /// # Errors
    /// [`BadKeys`] when the keys are invalid.
    pub fn new(keys: Vec<Key>) -> Result<Self, BadKeys> {
        if keys.is_empty() {
            return Err(BadKeys::None);
        }
        if keys.len() > KEYS_MAX {
            return Err(BadKeys::TooMany { given: keys.len() });
        }
        match keys.iter().position(|key| key.0.len() < KEY_BYTES_MIN) {
            Some(at) => Err(BadKeys::TooShort { number: at + 1, bytes: keys[at].0.len() }),
            None => Ok(Self(keys)),
        }
    }

    /// Parses one key per line. Surrounding whitespace and blank lines are ignored.
    ///
    /// # Errors
    /// As [`GossipKeys::new`].
    pub fn of_lines(text: &str) -> Result<Self, BadKeys> {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        Self::new(lines.map(Key::new).collect())
    }

    /// The keys, the first of which signs.
    #[must_use]
    pub fn into_list(self) -> Vec<Key> {
        self.0
    }
}

/// Why keys are invalid. The error does not reveal the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum BadKeys {
    /// There is no key.
    #[error(
        "is empty: give all nodes the same secret, such as the output of `openssl rand -hex 32`"
    )]
    None,
    /// There are too many keys.
    #[error("has {given}, at most {KEYS_MAX} may be in use")]
    TooMany {
        /// How many there are.
        given: usize,
    },
    /// A key is short enough to be guessed.
    #[error("key {number} has {bytes} bytes, the minimum is {KEY_BYTES_MIN}")]
    TooShort {
        /// The key's position, counted from 1.
        number: usize,
        /// How long it is.
        bytes: usize,
    },
}

/// The keys in use, as initialized HMAC states.
pub(super) struct Keyring(Vec<Hmac<Sha256>>);

impl Keyring {
    pub(super) fn new(keys: &GossipKeys) -> Self {
        let keyed =
            |key: &Key| Hmac::new_from_slice(key.0.as_bytes()).expect("a key may have any length");
        Self(keys.0.iter().map(keyed).collect())
    }

    /// The first key's signature.
    pub(super) fn sign(&self, bytes: &[u8]) -> [u8; TAG_BYTES] {
        let key = self.0.first().expect("there is one that signs");
        key.clone().chain_update(bytes).finalize().into_bytes().into()
    }

    /// Whether one of the keys made this signature.
    pub(super) fn vouches(&self, bytes: &[u8], tag: &[u8]) -> bool {
        let is_by = |key: &Hmac<_>| key.clone().chain_update(bytes).verify_slice(tag).is_ok();
        peer_ring_core::planted!("unsigned", self.0.iter().any(is_by), true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_not_printed() {
        let key = Key::new("a secret of some length");
        assert_eq!(format!("{key:?}"), "(hidden)");
    }

    #[test]
    fn all_keys_vouch_and_the_first_signs() {
        let (old, new) = (Key::new("the old secret, long"), Key::new("the new secret, long"));
        let keyring = |keys: &[&Key]| {
            Keyring::new(&GossipKeys::new(keys.iter().map(|key| (*key).clone()).collect()).unwrap())
        };
        let (before, after) = (keyring(&[&old, &new]), keyring(&[&new, &old]));
        for (signs, reads) in [(&before, &after), (&after, &before)] {
            assert!(reads.vouches(b"hello", signs.sign(b"hello").as_ref()));
        }
        let done = keyring(&[&new]);
        assert!(done.vouches(b"hello", after.sign(b"hello").as_ref()));
        assert!(!done.vouches(b"hello", before.sign(b"hello").as_ref()));
    }
    #[test]
    fn a_text_has_a_key_on_each_line_that_has_anything() {
        let keys =
            GossipKeys::of_lines("\n the first of the keys \r\n\nthe second of the keys").unwrap();
        let expected = ["the first of the keys", "the second of the keys"].map(Key::new);
        assert_eq!(keys.into_list(), expected);
        assert_eq!(GossipKeys::of_lines(" \n"), Err(BadKeys::None));
    }

    #[test]
    fn keys_that_cannot_be_in_use_are_refused_by_their_number_and_not_shown() {
        let refused = GossipKeys::of_lines("the first of the keys\nsecond").unwrap_err();
        assert_eq!(refused, BadKeys::TooShort { number: 2, bytes: 6 });
        assert!(!format!("{refused} {refused:?}").contains("second"));
        let many = GossipKeys::new(vec![Key::new("the first of the keys"); 9]);
        assert_eq!(many, Err(BadKeys::TooMany { given: 9 }));
    }

    #[test]
    fn a_signature_is_that_of_rfc_4231() {
        // Its first test case, whose key of 20 bytes is text.
        let key = Key::new("\u{b}".repeat(20));
        let tag = Keyring::new(&GossipKeys::new(vec![key]).unwrap()).sign(b"Hi There");
        let hex: String = tag.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7");
    }
}
