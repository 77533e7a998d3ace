//! Conditional requests, which run only if a value does or does not match the client's expectation.
//!
//! They follow RFC 9110, with the value's [`Tag`] as the `ETag`. Values have no modification date. So
//! reads ignore dates, and a write with `If-Unmodified-Since` is rejected: ignoring its condition could
//! undo another client's write.

use axum::http::header::{self, HeaderName};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Response};

use super::problem::Problem;
use crate::change::{Condition, Tag};

/// The conditions of a write. Rejects dates and partial writes.
pub(super) fn of_write(method: &Method, headers: &HeaderMap) -> Result<Vec<Condition>, Problem> {
    if headers.contains_key(header::IF_UNMODIFIED_SINCE) && !headers.contains_key(header::IF_MATCH)
    {
        return Err(Problem::ConditionalWrite { header: header::IF_UNMODIFIED_SINCE });
    }
    if method != Method::DELETE && headers.contains_key(header::CONTENT_RANGE) {
        return Err(Problem::PartialWrite);
    }
    for list in [header::IF_MATCH, header::IF_NONE_MATCH] {
        let is_quoted = |text: &str| text.trim_start_matches("W/").starts_with('"');
        if listed(headers, &list).next().is_some_and(|first| first != "*" && !is_quoted(first)) {
            return Err(Problem::bad_parameter(list.as_str(), "not `*`, or an etag in its quotes"));
        }
    }
    let tag = |text: &str| text.strip_prefix('"')?.strip_suffix('"')?.parse::<Tag>().ok();
    let is_any = |list| listed(headers, list).any(|text| text == "*");
    let must = headers.contains_key(header::IF_MATCH).then(|| match is_any(&header::IF_MATCH) {
        true => Condition::Present,
        false => Condition::Tagged(listed(headers, &header::IF_MATCH).filter_map(tag).collect()),
    });
    let must_not = headers.contains_key(header::IF_NONE_MATCH).then(|| {
        let strong = listed(headers, &header::IF_NONE_MATCH).map(|it| it.trim_start_matches("W/"));
        match is_any(&header::IF_NONE_MATCH) {
            true => Condition::Absent,
            false => Condition::NotTagged(strong.filter_map(tag).collect()),
        }
    });
    Ok(must.into_iter().chain(must_not).collect())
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
    headers.contains_key(list).then(|| listed(headers, list).any(|tag| tag == "*" || is_meant(tag)))
}

fn listed<'a>(
    headers: &'a HeaderMap,
    list: &HeaderName,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let texts = headers.get_all(list).into_iter().filter_map(|value| value.to_str().ok());
    texts.flat_map(|text| text.split(',')).map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(name: HeaderName, value: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(name, value.parse().unwrap())])
    }

    #[test]
    fn no_condition_of_a_write_is_ignored() {
        let (date, tag) = ("Wed, 21 Oct 2015 07:28:00 GMT", Tag::of(Default::default(), b"a"));
        let (strong, weak) = (format!("\"b\", \"{tag}\"").leak(), format!("W/\"{tag}\"").leak());
        for (name, value, wanted) in [
            (header::IF_MATCH, &*strong, Some(Condition::Tagged(vec![tag]))),
            (header::IF_MATCH, weak, Some(Condition::Tagged(vec![]))),
            (header::IF_MATCH, "*", Some(Condition::Present)),
            (header::IF_NONE_MATCH, weak, Some(Condition::NotTagged(vec![tag]))),
            (header::IF_NONE_MATCH, "*", Some(Condition::Absent)),
            (header::IF_MODIFIED_SINCE, date, None),
            (header::IF_RANGE, "\"a\"", None),
            (header::RANGE, "bytes=0-1", None),
        ] {
            let conditions = of_write(&Method::DELETE, &headers(name.clone(), value));
            assert_eq!(conditions, Ok(Vec::from_iter(wanted)), "{name}: {value}");
        }
        assert!(of_write(&Method::PUT, &headers(header::IF_UNMODIFIED_SINCE, date)).is_err());
        let part = headers(header::CONTENT_RANGE, "bytes 0-1/5");
        assert_eq!(of_write(&Method::PUT, &part), Err(Problem::PartialWrite));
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
