//! Requests that run as [changes](crate::change): `POST …/change`, and a `PUT` or `DELETE` with a
//! condition or a request id.

use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use peer_ring::admin::parameter;

use super::conditions;
use super::problem::Problem;
use super::routes::{etag, raw};
use crate::app::Expiry;
use crate::change::{Change, Changed, Condition, Edit, Shown};
use crate::redis::times::integer;

/// The end of the path.
pub(super) const SUFFIX: &str = "/change";
/// The query parameter that names the function.
pub(super) const FUNCTION: &str = "fn";
/// The query parameter of `increment`.
pub(super) const BY: &str = "by";
/// The header with the request id.
const ID: &str = "idempotency-key";
const ID_BYTES_MAX: usize = 256;

const FUNCTIONS: &str = "set, set-if-absent, swap, increment, append, expire, expire-if-equal, \
    persist, take, delete-if-equal";

/// The change that the query names. `expires` is from its `ttl`.
pub(super) fn named(uri: &Uri, body: Bytes, expires: Option<Expiry>) -> Result<Change, Problem> {
    let put = |value| Change::new(Edit::Put { value, expires });
    let function = parameter(uri, FUNCTION).unwrap_or_default();
    let by = parameter(uri, BY);
    if by.is_some() && function != "increment" {
        return Err(Problem::bad_parameter(BY, "only increment takes it"));
    }
    if !body.is_empty() && matches!(function, "increment" | "expire" | "persist" | "take") {
        return Err(Problem::bad_parameter(FUNCTION, &format!("{function} takes no body")));
    }
    let has_ttl = parameter(uri, "ttl").is_some();
    if has_ttl && matches!(function, "persist" | "take" | "delete-if-equal") {
        return Err(Problem::bad_parameter("ttl", &format!("{function} does not take it")));
    }
    if !has_ttl && function.starts_with("expire") {
        return Err(Problem::bad_parameter("ttl", &format!("{function} needs it")));
    }
    Ok(match function {
        "set" => put(body),
        "set-if-absent" => put(body).only_if(Condition::Absent),
        "swap" => put(body).showing(Shown::Before),
        "increment" => {
            let by = by.map_or(Ok(1), |by| integer(by.as_bytes()));
            let by = by.or(Err(Problem::bad_parameter(BY, "not an integer of 64 bits")))?;
            Change::new(Edit::Increment { by, expires })
        }
        "append" => Change::new(Edit::Append { suffix: body, expires }),
        "expire" => Change::new(Edit::Expire(expires)).only_if(Condition::Present),
        "expire-if-equal" => Change::new(Edit::Expire(expires)).only_if(Condition::Equals(body)),
        "persist" => Change::new(Edit::Expire(None)).only_if(Condition::Present),
        "take" => Change::new(Edit::Delete).showing(Shown::Before),
        "delete-if-equal" => Change::new(Edit::Delete).only_if(Condition::Equals(body)),
        _ => {
            return Err(Problem::bad_parameter(FUNCTION, &format!("expected one of: {FUNCTIONS}")));
        }
    })
}

/// The conditions and the request id in the headers of a write.
pub(super) struct Guards {
    conditions: Vec<Condition>,
    id: Option<Bytes>,
}

impl Guards {
    pub(super) fn read(method: &Method, headers: &HeaderMap) -> Result<Self, Problem> {
        let id = headers.get(ID).map(|id| Bytes::copy_from_slice(id.as_bytes()));
        if id.as_ref().is_some_and(|id| !(1..=ID_BYTES_MAX).contains(&id.len())) {
            return Err(Problem::BadRequestId { bytes_max: ID_BYTES_MAX });
        }
        Ok(Self { conditions: conditions::of_write(method, headers)?, id })
    }

    /// Whether a plain write will do.
    pub(super) fn are_none(&self) -> bool {
        self.conditions.is_empty() && self.id.is_none()
    }

    pub(super) fn around(self, mut change: Change) -> Change {
        change.conditions.extend(self.conditions);
        Change { id: self.id, ..change }
    }
}

/// The response to a change: the value that it shows, or 204.
pub(super) fn respond(
    shows: Shown,
    Changed { unmet, existed, found, tag, expires }: Changed,
) -> Result<Response, Problem> {
    if let Some(unmet) = unmet {
        return Err(Problem::Unmet(unmet));
    }
    let is_omitted = shows == Shown::After && tag.is_some() && found.is_none();
    let mut response =
        found.map_or(StatusCode::NO_CONTENT.into_response(), |found| raw(found.value));
    let headers = response.headers_mut();
    headers.insert(
        "peer-ring-existed",
        HeaderValue::from_static(if existed { "true" } else { "false" }),
    );
    if is_omitted {
        headers.insert("peer-ring-value", HeaderValue::from_static("omitted"));
    }
    if let Some(tag) = tag {
        let version = HeaderValue::try_from(tag.version_text()).expect("digits and a dash");
        headers.insert("peer-ring-version", version);
        headers.insert(header::ETAG, etag(tag));
    }
    if let Some(Expiry(millis)) = expires {
        headers.insert("peer-ring-expires", HeaderValue::from(millis));
    }
    Ok(response)
}
