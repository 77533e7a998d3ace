//! The encoding of commands, replies and values.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use thiserror::Error;

/// The bytes cannot be decoded as the expected type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("not decodable")]
pub struct Undecodable;

/// Most commands and replies are this small. They are encoded on the stack, and others are measured first.
const USUAL_BYTES: usize = 256;

/// The bytes of a command, reply or value: postcard, a compact positional format.
///
/// # Panics
/// When the type's own `Serialize` fails, which derived ones do not.
#[must_use]
pub fn encode<T: Serialize>(value: &T) -> Bytes {
    if let Ok(bytes) = postcard::to_slice(value, &mut [0; USUAL_BYTES]) {
        return Bytes::copy_from_slice(bytes);
    }
    let size = postcard::serialized_size(value).unwrap_or(0);
    encode_after(Vec::with_capacity(size), value).into()
}

/// `bytes`, followed by the encoding of `value`. It panics as [`encode`] does.
#[doc(hidden)]
#[must_use]
pub fn encode_after(mut bytes: Vec<u8>, value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, &mut bytes).expect("a derived Serialize does not fail");
    bytes
}

/// Decodes the output of [`encode`].
///
/// # Errors
/// [`Undecodable`] when the bytes are not exactly one `T`.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Undecodable> {
    postcard::from_bytes_exact(bytes).or(Err(Undecodable))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn bytes_beyond_the_value_are_refused() {
        assert_eq!(decode::<u8>(&[1]), Ok(1));
        assert_eq!(decode::<u8>(&[1, 2]), Err(Undecodable));
        assert_eq!(decode::<u8>(&[]), Err(Undecodable));
    }

    proptest! {
        #[test]
        fn what_was_encoded_is_decoded(value in any::<(u64, String, Option<Vec<u8>>)>()) {
            prop_assert_eq!(decode(&encode(&value)), Ok(value));
        }

        #[test]
        fn noise_is_refused_or_read(noise in any::<Vec<u8>>()) {
            let _ = decode::<(String, Vec<String>)>(&noise);
        }
    }
}
