//! Converts the actions on [long keys](crate::long_key) to their stored form, and their replies back.

use peer_ring_core::failure::Failure;

use crate::app::{Action, Found, Reply};
use crate::long_key::{PLAIN_BYTES_MAX, kept_key, kept_value, split};

/// Whether the action's key is too long to store unchanged.
#[inline]
pub fn is_long(action: &Action) -> bool {
    match action {
        Action::Get { key }
        | Action::Put { key, .. }
        | Action::Delete { key }
        | Action::Touch { key, .. } => key.len() > PLAIN_BYTES_MAX,
        // A change converts its keys where it runs.
        Action::Change { .. }
        | Action::Redis(_)
        | Action::History { .. }
        | Action::Collection(_) => false,
        // These take no long keys.
        Action::Causal(_) | Action::Siblings { .. } => false,
        Action::Keys { .. }
        | Action::Count { .. }
        | Action::Clear { .. }
        | Action::ClearAll { .. } => false,
    }
}

/// Converts a client's action on a long key to the stored form.
#[must_use]
pub fn kept(action: Action) -> Action {
    match action {
        Action::Get { key } => Action::Get { key: kept_key(&key) },
        Action::Delete { key } => Action::Delete { key: kept_key(&key) },
        Action::Put { key, value, expires } => {
            Action::Put { value: kept_value(&key, &value), key: kept_key(&key), expires }
        }
        Action::Touch { key, version, value, expires } => {
            let value = kept_value(&key, &value);
            Action::Touch { key: kept_key(&key), version, value, expires }
        }
        Action::Keys { .. }
        | Action::Count { .. }
        | Action::Clear { .. }
        | Action::ClearAll { .. }
        | Action::Change { .. }
        | Action::Causal(_)
        | Action::Siblings { .. }
        | Action::History { .. }
        | Action::Collection(_)
        | Action::Redis(_) => action,
    }
}

/// Converts the store's reply for a long key to the reply for the client.
///
/// # Errors
/// [`Failure::BadCommand`] if the record is not a long-key record.
pub fn opened(reply: Reply) -> Result<Reply, Failure> {
    match reply {
        Reply::Value(Some(found)) => {
            let (_, value) = split(found.value).ok_or(Failure::BadCommand)?;
            Ok(Reply::Value(Some(Found { value, ..found })))
        }
        Reply::Value(None)
        | Reply::Done { .. }
        | Reply::Keys(_)
        | Reply::Count(_)
        | Reply::Changed(_)
        | Reply::Causal(_)
        | Reply::Siblings(_)
        | Reply::Unmerged(_)
        | Reply::Rejected(_)
        | Reply::History(_)
        | Reply::Collection(_)
        | Reply::Publishing(_)
        | Reply::Redis(_) => Ok(reply),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::long_key::*;

    fn put(key: &[u8]) -> (Bytes, Bytes) {
        let (key, value) = (Bytes::copy_from_slice(key), Bytes::from_static(b"value"));
        match kept(Action::Put { key, value, expires: None }) {
            Action::Put { key, value, .. } => (key, value),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_long_key_is_kept_under_a_shorter_one_and_comes_back() {
        let long = [7; 1_000_000];
        let (key, value) = put(&long);
        assert!(stands_for_longer(&key));
        let get = kept(Action::Get { key: long.to_vec().into() });
        assert_eq!(get, Action::Get { key: key.clone() });
        assert_eq!(name(&key, value.clone()).unwrap(), &long[..]);
        assert_eq!(value.len(), extra_bytes(long.len()) + b"value".len());
        let found =
            |value| Reply::Value(Some(Found { value, version: Default::default(), expires: None }));
        assert_eq!(opened(found(value)), Ok(found(Bytes::from_static(b"value"))));
    }

    #[test]
    fn only_keys_beyond_the_bound_are_long_and_differ_by_their_ends() {
        let is_long = |bytes| is_long(&Action::Get { key: vec![1; bytes].into() });
        assert!(!is_long(PLAIN_BYTES_MAX) && is_long(PLAIN_BYTES_MAX + 1));
        assert_ne!(put(&[1; PLAIN_BYTES_MAX + 1]).0, put(&[1; PLAIN_BYTES_MAX + 2]).0);
    }

    #[test]
    fn a_record_that_is_of_no_long_key_is_not_taken_for_one() {
        for value in [&b""[..], b"\0\0", b"\0\0\0\x09short"] {
            let value = Bytes::from_static(value);
            assert_eq!(name(&[0; KEPT_BYTES_MAX], value.clone()), None);
            let found = Found { value, version: Default::default(), expires: None };
            assert_eq!(opened(Reply::Value(Some(found))), Err(Failure::BadCommand));
        }
    }
}
