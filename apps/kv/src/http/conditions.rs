//! Conditional requests, which run only if a value does or does not match the client's expectation.
//!
//! Reads follow RFC 9110, with the value's version as the `ETag`. Conditional writes are not
//! supported yet and are rejected: ignoring the condition could undo another client's write.
//! `If-Modified-Since` and `If-Range` do not apply to writes. Values have no modification date, so
//! reads ignore dates.

use axum::http::header::{self, HeaderName};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Response};

use super::problem::Problem;

/// The headers that make a write conditional.
const OF_WRITES: [HeaderName; 3] =
    [header::IF_MATCH, header::IF_NONE_MATCH, header::IF_UNMODIFIED_SINCE];

/// Rejects conditional and partial writes.
pub(super) fn check_write(method: &Method, headers: &HeaderMap) -> Result<(), Problem> {
    if let Some(header) = OF_WRITES.iter().find(|name| headers.contains_key(*name)) {
        return Err(Problem::ConditionalWrite { header: header.clone() });
    }
    if method == Method::PUT && headers.contains_key(header::CONTENT_RANGE) {
        return Err(Problem::PartialWrite);
    }
    Ok(())
}

/// Evaluates a read's conditions against `etag`. Returns the response to send instead of the value,
/// if any.
pub(super) fn check_read(etag: &str, headers: &HeaderMap) -> Result<Option<Response>, Problem> {
    if names(headers, &header::IF_MATCH, |tag| tag == etag) == Some(false) {
        return Err(Problem::ConditionFailed);
    }
    let is_known = |tag: &str| tag.strip_prefix("W/").unwrap_or(tag) == etag;
    let is_held = names(headers, &header::IF_NONE_MATCH, is_known) == Some(true);
    Ok(is_held.then(|| StatusCode::NOT_MODIFIED.into_response()))
}

/// Whether the header `list` contains a matching tag or `*`; `None` if the header is absent.
fn names(headers: &HeaderMap, list: &HeaderName, is_meant: impl Fn(&str) -> bool) -> Option<bool> {
    headers.contains_key(list).then(|| {
        let texts = headers.get_all(list).iter().filter_map(|value| value.to_str().ok());
        let mut tags = texts.flat_map(|text| text.split(',')).map(str::trim);
        tags.any(|tag| tag == "*" || is_meant(tag))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(name: HeaderName, value: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(name, value.parse().unwrap())])
    }

    #[test]
    fn a_write_under_a_condition_is_refused() {
        let date = "Wed, 21 Oct 2015 07:28:00 GMT";
        for (name, value, is_refused) in [
            (header::IF_MATCH, "\"a\"", true),
            (header::IF_NONE_MATCH, "*", true),
            (header::IF_UNMODIFIED_SINCE, date, true),
            (header::IF_MODIFIED_SINCE, date, false),
            (header::IF_RANGE, "\"a\"", false),
            (header::RANGE, "bytes=0-1", false),
        ] {
            let refusal = check_write(&Method::DELETE, &headers(name.clone(), value));
            assert_eq!(refusal.is_err(), is_refused, "{name}");
        }
        let part = headers(header::CONTENT_RANGE, "bytes 0-1/5");
        assert_eq!(check_write(&Method::PUT, &part), Err(Problem::PartialWrite));
    }

    #[test]
    fn a_read_heeds_its_conditions() {
        let answer = |name, value| {
            let answer = check_read("\"a\"", &headers(name, value));
            answer.map(|it| it.map_or(200, |response| response.status().as_u16()))
        };
        for (value, status) in [
            ("\"a\"", 304),
            ("W/\"a\"", 304),
            ("*", 304),
            ("\"b\", \"a\"", 304),
            ("\"b\"", 200),
            ("a", 200),
        ] {
            assert_eq!(answer(header::IF_NONE_MATCH, value), Ok(status), "{value}");
        }
        for value in ["\"a\"", "*", "\"b\",\"a\""] {
            assert_eq!(answer(header::IF_MATCH, value), Ok(200), "{value}");
        }
        for value in ["\"b\"", "W/\"a\"", ""] {
            assert_eq!(answer(header::IF_MATCH, value), Err(Problem::ConditionFailed), "{value}");
        }
    }
}
