//! The target of a request: a namespace, or a key in it. Keys are arbitrary bytes, percent-encoded.
//!
//! The key is usually in the path. But clients treat `.` and `..` as relative segments and remove
//! them, and a URL is limited to 64 KiB. So the key may also be passed in the query parameter `key`
//! or in a header. The path then ends after the namespace, with or without a slash. The query must
//! announce a key header: otherwise a request that lost its header would address the empty key.

use axum::http::{HeaderMap, Uri};
use bytes::Bytes;
use peer_ring::admin::{parameter, percent_decoded, query_decoded};
use peer_ring_fronts::HttpError;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};

use super::problem::Problem;

/// The prefix of all key-value paths.
pub(super) const PREFIX: &str = "/v1/kv/";

/// The query parameter that contains a key.
pub(super) const KEY: &str = "key";

/// The query parameter that announces a key in [`KEY_HEADER`].
pub(super) const KEY_IN: &str = "key_in";

/// The header that contains the key, if the query announces it.
const KEY_HEADER: &str = "peer-ring-key";

/// The target of a request.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Target {
    /// The namespace.
    pub namespace: String,
    /// The key; empty when the path ends with the namespace and nothing else names one.
    pub key: Bytes,
}

impl Target {
    /// Parses the target of a request to a key-value route.
    pub(super) fn read(uri: &Uri, headers: &HeaderMap) -> Result<Self, Problem> {
        let rest = uri.path().strip_prefix(PREFIX).ok_or(HttpError::UNKNOWN_ROUTE)?;
        let (namespace, key) = rest.split_once('/').unwrap_or((rest, ""));
        let namespace = percent_decoded(namespace).ok_or(Problem::BadPath)?;
        let namespace = String::from_utf8(namespace).map_err(|_| Problem::BadPath)?;
        let in_path = Some(key).filter(|key| !key.is_empty());
        let in_path = in_path.map(|key| percent_decoded(key).ok_or(Problem::BadPath));
        let mut named = [in_path, in_query(uri), in_header(uri, headers)].into_iter().flatten();
        let key = named.next().transpose()?.unwrap_or_default();
        if named.next().is_some() {
            return Err(Problem::KeyNamedTwice);
        }
        Ok(Self { namespace, key: Bytes::from(key) })
    }
}

/// `uri` without the last part of its path, if that is `suffix`. What is left must name a key.
pub(super) fn without_suffix(uri: &Uri, suffix: &str) -> Option<Uri> {
    let path = uri.path().strip_suffix(suffix)?;
    let has_key = path.strip_prefix(PREFIX)?.contains('/') || names_key(uri);
    format!("{path}?{}", uri.query().unwrap_or_default()).parse().ok().filter(|_| has_key)
}

/// Whether the query specifies a key or its location.
pub(super) fn names_key(uri: &Uri) -> bool {
    [KEY, KEY_IN].into_iter().any(|name| parameter(uri, name).is_some())
}

fn in_query(uri: &Uri) -> Option<Result<Vec<u8>, Problem>> {
    let key = query_decoded(parameter(uri, KEY)?);
    let problem = || Problem::bad_parameter(KEY, "not correctly percent-encoded");
    Some(key.ok_or_else(problem))
}

fn in_header(uri: &Uri, headers: &HeaderMap) -> Option<Result<Vec<u8>, Problem>> {
    let keys: Vec<_> = headers.get_all(KEY_HEADER).iter().collect();
    let key = match (parameter(uri, KEY_IN), &keys[..]) {
        (None, []) => return None,
        (Some("header"), [key]) => key.to_str().ok().and_then(percent_decoded),
        (Some(_) | None, _) => None,
    };
    Some(key.ok_or(Problem::BadKeyHeader))
}

/// Encodes a key for use in a URL, after the namespace and a slash.
pub(super) fn in_url(key: &[u8]) -> String {
    const RESERVED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    const ESCAPED: &AsciiSet = &RESERVED.remove(b':').remove(b'@');
    let text = percent_encode(key, ESCAPED).to_string();
    match key {
        b"." | b".." => format!("?{KEY}={text}"),
        _ => text,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(path: &str) -> Result<Target, Problem> {
        Target::read(&path.parse().unwrap(), &HeaderMap::new())
    }

    fn with_header(path: &str, key: &str) -> Result<Bytes, Problem> {
        let headers = HeaderMap::from_iter([(KEY_HEADER.parse().unwrap(), key.parse().unwrap())]);
        Target::read(&path.parse().unwrap(), &headers).map(|target| target.key)
    }

    #[test]
    fn a_slash_may_stand_in_a_key() {
        let target = read("/v1/kv/default/user/1%2F2").unwrap();
        assert_eq!(target.namespace, "default");
        assert_eq!(target.key, "user/1/2");
        assert_eq!(read("/v1/kv/default").unwrap().key, "");
    }

    #[test]
    fn half_an_escape_is_refused() {
        for path in ["/v1/kv/default/%", "/v1/kv/default/%4", "/v1/kv/default/%zz", "/v1/kv/%ff/k"]
        {
            assert_eq!(read(path), Err(Problem::BadPath));
        }
        assert!(matches!(read("/v1/kv/default/?key=%4"), Err(Problem::BadParameter { .. })));
        assert_eq!(with_header("/v1/kv/default/?key_in=header", "%4"), Err(Problem::BadKeyHeader));
    }

    #[test]
    fn a_key_may_stand_in_the_query_or_in_a_header() {
        assert_eq!(read("/v1/kv/default/?n=1&key=..").unwrap().key, "..");
        assert_eq!(read("/v1/kv/default/?key=a+b%2Bc%26").unwrap().key, "a b+c&");
        assert_eq!(read("/v1/kv/default/?key=").unwrap().key, "");
        assert_eq!(with_header("/v1/kv/default/?key_in=header", "a+b%2Fc").unwrap(), "a+b/c");
    }

    #[test]
    fn a_header_that_gets_lost_does_not_make_it_the_empty_key() {
        assert_eq!(read("/v1/kv/default/?key_in=header"), Err(Problem::BadKeyHeader));
        assert_eq!(with_header("/v1/kv/default/", "a"), Err(Problem::BadKeyHeader));
    }

    #[test]
    fn a_key_that_is_named_twice_is_refused() {
        assert_eq!(read("/v1/kv/default/a?key=a"), Err(Problem::KeyNamedTwice));
        for path in ["/v1/kv/default/a?key_in=header", "/v1/kv/default/?key=a&key_in=header"] {
            assert_eq!(with_header(path, "a"), Err(Problem::KeyNamedTwice));
        }
    }

    proptest! {
        #[test]
        fn a_key_of_any_bytes_comes_back(key in prop::collection::vec(any::<u8>(), 0..40)) {
            let target = read(&format!("/v1/kv/ns/{}", in_url(&key))).unwrap();
            prop_assert_eq!(target.key, key);
        }

        #[test]
        fn no_client_takes_a_key_for_a_step(key in "[.%2eE]{0,3}") {
            let text = in_url(key.as_bytes());
            let steps = [".", "..", "%2e", "%2E"];
            prop_assert!(!steps.contains(&&text[..]), "{}", text);
            prop_assert_eq!(read(&format!("/v1/kv/ns/{text}")).unwrap().key, key);
        }
    }
}
