//! The body of every HTTP error.

use std::borrow::Cow;
use std::time::Duration;

use axum::Json;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use peer_ring::Failure;
use peer_ring::admin::api::OperatePort;
use serde_json::{Value, json};
use thiserror::Error;

/// An error response: `{"error": {"code": …, "message": …, "may_have_happened": …}}`.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct HttpError {
    /// The status of the response.
    pub status: StatusCode,
    /// What programs read, such as `bad_parameter`.
    pub code: &'static str,
    /// What people read.
    pub message: Cow<'static, str>,
    /// Whether a write may have taken effect although it has failed.
    pub may_have_happened: bool,
    /// Where to send an admin operation that this port does not take.
    operate_port: Option<Box<OperatePort>>,
}

impl HttpError {
    /// There is no such route.
    pub const UNKNOWN_ROUTE: Self =
        Self::fixed(StatusCode::NOT_FOUND, "unknown_route", "there is no such route");
    /// The route does not support the method.
    pub const UNKNOWN_METHOD: Self = Self::fixed(
        StatusCode::METHOD_NOT_ALLOWED,
        "unknown_method",
        "this route does not support this method",
    );
    /// A browser sends the write for a page of another origin.
    pub const CROSS_ORIGIN: Self = Self::fixed(
        StatusCode::FORBIDDEN,
        "cross_origin",
        "nothing was done: the request comes from a page of another site",
    );
    pub(super) const NOT_LOGGED_IN: Self = Self::fixed(
        StatusCode::UNAUTHORIZED,
        "not_logged_in",
        "the user or the password is missing or wrong",
    );
    pub(super) const ANOTHER_NODE: Self = Self::fixed(
        StatusCode::MISDIRECTED_REQUEST,
        "another_node",
        "nothing was done: the order is meant for another node",
    );
    pub(super) const TOO_MANY_CONNECTIONS: Self = Self::fixed(
        StatusCode::SERVICE_UNAVAILABLE,
        "too_many_connections",
        "max number of clients reached",
    );

    /// The error of a request that has changed nothing.
    #[must_use]
    pub fn new(
        status: StatusCode,
        code: &'static str,
        message: impl Into<Cow<'static, str>>,
    ) -> Self {
        Self { status, code, message: message.into(), may_have_happened: false, operate_port: None }
    }

    /// The error of a request that the cluster has not carried out.
    #[must_use]
    pub fn failed(status: StatusCode, failure: &Failure) -> Self {
        let may_have_happened = failure.may_have_happened();
        Self { may_have_happened, ..Self::new(status, failure.code(), failure.to_string()) }
    }

    /// The usual status of a failure.
    #[must_use]
    pub fn status_of(failure: &Failure) -> StatusCode {
        match failure {
            Failure::TimedOut { .. } => StatusCode::GATEWAY_TIMEOUT,
            Failure::OutOfMemory { .. } => StatusCode::INSUFFICIENT_STORAGE,
            Failure::Overloaded => StatusCode::TOO_MANY_REQUESTS,
            Failure::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            Failure::UnknownApp { .. }
            | Failure::BadCommand
            | Failure::UnreadableRecord
            | Failure::Panicked => StatusCode::INTERNAL_SERVER_ERROR,
            Failure::QuorumNotMet { .. }
            | Failure::PrimaryDown { .. }
            | Failure::OwnersDown { .. }
            | Failure::NotReady
            | Failure::OldWire
            | Failure::PrimaryBlank { .. }
            | Failure::WrongEpoch { .. }
            | Failure::Stopping { .. } => StatusCode::SERVICE_UNAVAILABLE,
        }
    }

    /// The body of a request was cut off, or did not arrive within `timeout`.
    #[must_use]
    pub fn no_body(timeout: Duration) -> Self {
        let ms = timeout.as_millis();
        let message = format!("the request body was incomplete, or did not arrive within {ms} ms");
        Self::new(StatusCode::REQUEST_TIMEOUT, "no_body", message)
    }

    /// The response body.
    #[must_use]
    pub fn json(&self) -> Value {
        let error = json!({
            "code": self.code,
            "message": self.message,
            "may_have_happened": self.may_have_happened,
        });
        match &self.operate_port {
            Some(port) => json!({ "error": error, "operate_port": port }),
            None => json!({ "error": error }),
        }
    }

    /// Only another port takes admin operations.
    pub(super) fn operate_at(port: OperatePort) -> Self {
        let message = format!("nothing was done: this node takes orders only at {}", port.address);
        let error = Self::new(StatusCode::FORBIDDEN, "operate_port", message);
        Self { operate_port: Some(port.into()), ..error }
    }

    const fn fixed(status: StatusCode, code: &'static str, message: &'static str) -> Self {
        let message = Cow::Borrowed(message);
        Self { status, code, message, may_have_happened: false, operate_port: None }
    }
}

impl From<Failure> for HttpError {
    fn from(failure: Failure) -> Self {
        Self::failed(Self::status_of(&failure), &failure)
    }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        let mut response = (self.status, Json(self.json())).into_response();
        if self.status == StatusCode::UNAUTHORIZED {
            let challenge = HeaderValue::from_static("Basic realm=\"peer-ring\"");
            response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
        }
        response
    }
}
