//! The errors of the HTTP front.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use peer_ring_fronts::HttpError;

use crate::message::Refusal;
use crate::node::TooSlow;
use crate::watch::WatchError;

pub(super) enum Problem {
    Bad(String),
    Denied(HttpError),
    NoBody,
    NoNamespace(String),
    NoRight,
    Refused(Refusal),
    TooSlow,
    Watch(WatchError),
}

impl Problem {
    pub fn bad(why: impl Into<String>) -> Self {
        Self::Bad(why.into())
    }

    pub fn into_error(self) -> HttpError {
        let (status, code) = match &self {
            Self::Bad(_) => (StatusCode::BAD_REQUEST, "bad_parameter"),
            Self::Denied(error) => (error.status, error.code),
            Self::NoBody => (StatusCode::REQUEST_TIMEOUT, "no_body"),
            Self::NoNamespace(_) => (StatusCode::NOT_FOUND, "unknown_namespace"),
            Self::NoRight => (StatusCode::FORBIDDEN, "no_right"),
            Self::Refused(Refusal::NameTooLong) | Self::Watch(WatchError::KeyTooLong) => {
                (StatusCode::URI_TOO_LONG, "too_large")
            }
            Self::Refused(Refusal::TooLarge(_)) => (StatusCode::PAYLOAD_TOO_LARGE, "too_large"),
            Self::Refused(Refusal::TooManySubscriptions(_)) | Self::Watch(WatchError::TooMany) => {
                (StatusCode::SERVICE_UNAVAILABLE, "overloaded")
            }
            Self::Refused(Refusal::NotReady) => (StatusCode::SERVICE_UNAVAILABLE, "not_ready"),
            Self::TooSlow => (StatusCode::SERVICE_UNAVAILABLE, "too_slow"),
            Self::Watch(WatchError::NoHistory) => (StatusCode::CONFLICT, "no_history"),
            Self::Watch(WatchError::TimedOut) => (StatusCode::SERVICE_UNAVAILABLE, "timed_out"),
            Self::Watch(WatchError::Gone) => (StatusCode::GONE, "history_gone"),
            Self::Watch(WatchError::Ahead) => (StatusCode::BAD_REQUEST, "bad_parameter"),
            Self::Watch(WatchError::Unanswered(failure)) => {
                (StatusCode::SERVICE_UNAVAILABLE, failure.code())
            }
        };
        let message = match self {
            Self::Bad(why) => why,
            Self::Denied(error) => error.message.into_owned(),
            Self::NoBody => "the body was incomplete, or did not come in time".to_owned(),
            Self::NoNamespace(name) => format!("there is no namespace {name:.64?}"),
            Self::NoRight => "the user has lost the right to read this".to_owned(),
            Self::Refused(why) => why.to_string(),
            Self::TooSlow => TooSlow.to_string(),
            Self::Watch(why) => why.to_string(),
        };
        HttpError::new(status, code, message)
    }
}

impl From<HttpError> for Problem {
    fn from(error: HttpError) -> Self {
        Self::Denied(error)
    }
}

impl From<Refusal> for Problem {
    fn from(why: Refusal) -> Self {
        Self::Refused(why)
    }
}

impl From<WatchError> for Problem {
    fn from(why: WatchError) -> Self {
        Self::Watch(why)
    }
}

impl From<TooSlow> for Problem {
    fn from(_: TooSlow) -> Self {
        Self::TooSlow
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        self.into_error().into_response()
    }
}
