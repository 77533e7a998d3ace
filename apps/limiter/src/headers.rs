//! A decision as HTTP headers: those of the IETF's draft "RateLimit header fields for HTTP", and `Retry-After`.

use std::fmt::Write;

use http::header::RETRY_AFTER;
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::decision::{Decision, seconds};
use crate::limit::Algorithm;
use crate::limiter::Target;

const POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");
const STATE: HeaderName = HeaderName::from_static("ratelimit");

/// Adds the headers beside those of other limits. A shadow has none, since clients would obey them.
pub(crate) fn add(headers: &mut HeaderMap, target: &Target, decision: &Decision) {
    let limit = target.limit();
    if limit.is_shadow() {
        return;
    }
    let is_plain = |it: char| matches!(it, ' '..='~') && !matches!(it, '"' | '\\');
    let name = target.rule().unwrap_or("default").replace(|it| !is_plain(it), "_");
    let mut policy = format!("\"{name}\";q={}", limit.count());
    let _ = match limit.period().millis() {
        _ if limit.algorithm() == Algorithm::Concurrency => {
            write!(policy, ";qu=\"concurrent-requests\"")
        }
        Some(millis) if millis % 1_000 == 0 => write!(policy, ";w={}", millis / 1_000),
        Some(_) | None => Ok(()),
    };
    let wait = seconds(decision.retry_after.unwrap_or(decision.reset_after));
    let state = format!("\"{name}\";r={};t={wait}", decision.remaining);
    for (header, text) in [(POLICY, policy), (STATE, state)] {
        headers.append(header, HeaderValue::try_from(text).expect("it is printable"));
    }
    if decision.retry_after.is_some() {
        headers.insert(RETRY_AFTER, wait.into());
    }
}
