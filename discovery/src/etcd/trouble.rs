//! Classifies the errors of etcd's client.
//!
//! One etcd status code covers many errors: `INVALID_ARGUMENT` can be a wrong password or an
//! oversized request. A watch that ends has no code at all. Errors are therefore classified by
//! message text. Unrecognized errors count as transient, such as a learner member, an upgrade, or a
//! lack of space.

use std::error::Error as _;

use etcd_client::Error;
use peer_ring_discovery_core::retry::Trouble;

/// The lease has run out, or was revoked.
const LEASE_GONE: [&str; 1] = ["lease not found"];
/// Authentication is disabled.
const OPEN: [&str; 1] = ["authentication is not enabled"];
/// The token has expired, or users and roles have changed since it was issued.
const TOKEN_OLD: [&str; 2] = ["invalid auth token", "revision of auth store is old"];
/// The user lacks a permission.
const NO_RIGHT: [&str; 1] = ["permission denied"];
/// The password is wrong, or there is no user and etcd wants one.
const NO_USER: [&str; 2] = ["authentication failed", "user name is empty"];

/// Whether the lease has run out, or was revoked.
pub(super) fn is_lease_gone(error: &Error) -> bool {
    says(error, &LEASE_GONE)
}

/// Whether authentication is disabled in etcd.
pub(super) fn asks_for_no_user(error: &Error) -> bool {
    says(error, &OPEN)
}

/// Whether another token is needed.
pub(super) fn is_token_old(error: &Error) -> bool {
    says(error, &TOKEN_OLD)
}

/// Classifies an error for the retry loop and describes it for the operator.
pub(super) fn trouble(endpoint: &str, error: &Error) -> Trouble {
    let reason = format!("{endpoint}: {}", in_full(error));
    match error {
        Error::InvalidArgs(reason) => Trouble::Misconfigured(reason.clone()),
        Error::InvalidUri(_) => Trouble::Misconfigured(format!("endpoints: {reason}")),
        refused if says(refused, &NO_RIGHT) => Trouble::Refused(format!(
            "{reason}; grant the user a role with readwrite on the prefix: etcdctl role \
             grant-permission ROLE --prefix=true readwrite PREFIX"
        )),
        refused if says(refused, &NO_USER) => {
            Trouble::Refused(format!("{reason}; check user and password_file against etcd's users"))
        }
        _ => Trouble::Outage(reason),
    }
}

/// Whether etcd says one of these.
fn says(error: &Error, words: &[&str]) -> bool {
    let said = match error {
        Error::GRpcStatus(status) => status.message(),
        Error::WatchError(said) | Error::LeaseKeepAliveError(said) => said,
        _ => return false,
    };
    words.iter().any(|words| said.contains(words))
}

/// The error with all that caused it.
fn in_full(error: &Error) -> String {
    let (mut text, mut cause) = match error {
        Error::GRpcStatus(status) => (status.message().to_owned(), status.source()),
        Error::TransportError(transport) => (transport.to_string(), transport.source()),
        other => (other.to_string(), None),
    };
    while let Some(inner) = cause {
        text = format!("{text}: {inner}");
        cause = inner.source();
    }
    text
}
