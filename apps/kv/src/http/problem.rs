//! HTTP error responses.

use axum::http::{HeaderName, StatusCode, header};
use axum::response::{IntoResponse, Response};
use peer_ring_core::failure::Failure;
use peer_ring_fronts::HttpError;

use crate::change::Unmet;
use crate::client::{QueueError, UnknownNamespace};
use crate::collection::CollectionError;
use crate::queue::Refusal;
use crate::rejection::{Rejection, Unserved};

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Problem {
    /// There is no such key.
    NoSuchKey,
    /// There is no such namespace.
    NoSuchNamespace(UnknownNamespace),
    /// One that any route may have.
    Front(HttpError),
    /// The path has invalid percent-encoding.
    BadPath,
    /// A query parameter is unknown, repeated or invalid.
    BadParameter {
        /// Its name.
        name: String,
        /// What is wrong with it.
        problem: String,
    },
    /// The key is specified in more than one place.
    KeyNamedTwice,
    /// The query announces a key header that is missing, or the header is present but not
    /// announced.
    BadKeyHeader,
    /// The value does not match the request's condition.
    ConditionFailed,
    /// A change was not made.
    Unmet(Unmet),
    /// A namespace that is causal or has siblings did nothing.
    Rejected(Rejection),
    /// A call to a queue has failed.
    Queue(QueueError),
    /// A collection cannot be backed up or restored, for this reason.
    OfCollection(String),
    /// The request id is empty or too long.
    BadRequestId {
        /// The limit.
        bytes_max: usize,
    },
    /// The write depends on a date.
    ConditionalWrite {
        /// The header that contains the condition.
        header: HeaderName,
    },
    /// The write covers only part of a value.
    PartialWrite,
    /// The body of a restore is not a list of entries.
    BadBatch,
    /// The body of a check or a repair is malformed.
    BadKeyRequest,
    /// An owner lacks the command that checks collections.
    OldOwner,
    /// The cluster failed during a batch, so some entries may have been written.
    BatchFailed(Failure),
    /// The cluster could not execute the request.
    Failed(Failure),
}

impl Problem {
    /// The error for an invalid query parameter.
    pub(super) fn bad_parameter(name: &str, problem: &str) -> Self {
        Self::BadParameter { name: name.to_owned(), problem: problem.to_owned() }
    }

    /// Whether this is a client error.
    pub(super) fn is_refusal(&self) -> bool {
        match self {
            Self::Front(error) => error.status.is_client_error(),
            Self::NoSuchKey
            | Self::NoSuchNamespace(_)
            | Self::BadPath
            | Self::BadParameter { .. }
            | Self::KeyNamedTwice
            | Self::BadKeyHeader
            | Self::BadBatch
            | Self::BadKeyRequest
            | Self::ConditionFailed
            | Self::Unmet(_)
            | Self::BadRequestId { .. }
            | Self::ConditionalWrite { .. }
            | Self::PartialWrite
            | Self::Failed(Failure::TooLarge { .. }) => true,
            Self::Rejected(rejection) => *rejection != Rejection::Behind,
            Self::Queue(error) => of_queue(error).0.is_client_error(),
            Self::OfCollection(_) | Self::OldOwner | Self::BatchFailed(_) | Self::Failed(_) => {
                false
            }
        }
    }

    fn status(&self) -> StatusCode {
        match self {
            Self::Front(error) => error.status,
            Self::NoSuchKey | Self::NoSuchNamespace(_) => StatusCode::NOT_FOUND,
            Self::BadPath
            | Self::BadParameter { .. }
            | Self::KeyNamedTwice
            | Self::BadKeyHeader
            | Self::BadBatch
            | Self::BadKeyRequest
            | Self::BadRequestId { .. }
            | Self::PartialWrite => StatusCode::BAD_REQUEST,
            Self::ConditionFailed | Self::Unmet(Unmet::Condition) => {
                StatusCode::PRECONDITION_FAILED
            }
            Self::Unmet(Unmet::NotAnInteger | Unmet::Overflow | Unmet::WrongType) => {
                StatusCode::CONFLICT
            }
            Self::Unmet(Unmet::Reserved) => StatusCode::BAD_REQUEST,
            Self::Queue(error) => of_queue(error).0,
            Self::OfCollection(_) | Self::OldOwner => StatusCode::CONFLICT,
            Self::Unmet(Unmet::TooLarge(_)) => StatusCode::PAYLOAD_TOO_LARGE,
            Self::Unmet(Unmet::IdReused) => StatusCode::UNPROCESSABLE_ENTITY,
            Self::Rejected(rejection) => rejected(*rejection).0,
            Self::ConditionalWrite { .. } => StatusCode::NOT_IMPLEMENTED,
            Self::BatchFailed(failure) | Self::Failed(failure) => HttpError::status_of(failure),
        }
    }

    fn code(&self) -> &'static str {
        match self {
            Self::Front(error) => error.code,
            Self::NoSuchKey => "not_found",
            Self::NoSuchNamespace(_) => "unknown_namespace",
            Self::BadPath => "bad_path",
            Self::BadBatch => "bad_batch",
            Self::BadKeyRequest => "bad_key_request",
            Self::OldOwner => "old_owner",
            Self::BadParameter { .. } => "bad_parameter",
            Self::KeyNamedTwice => "key_named_twice",
            Self::BadKeyHeader => "bad_key_header",
            Self::ConditionFailed | Self::Unmet(Unmet::Condition) => "condition_failed",
            Self::Unmet(Unmet::NotAnInteger) => "not_an_integer",
            Self::Unmet(Unmet::Overflow) => "overflow",
            Self::Unmet(Unmet::TooLarge(_)) => "too_large",
            Self::Unmet(Unmet::IdReused) => "id_reused",
            Self::Unmet(Unmet::WrongType) => "wrong_type",
            Self::Unmet(Unmet::Reserved) => "reserved",
            Self::Queue(error) => of_queue(error).1,
            Self::OfCollection(_) => "bad_collection",
            Self::Rejected(rejection) => rejected(*rejection).1,
            Self::BadRequestId { .. } => "bad_request_id",
            Self::ConditionalWrite { .. } => "conditional_write",
            Self::PartialWrite => "partial_write",
            Self::BatchFailed(failure) | Self::Failed(failure) => failure.code(),
        }
    }

    fn message(&self) -> String {
        match self {
            Self::Front(error) => error.message.to_string(),
            Self::NoSuchKey => "there is no such key".to_owned(),
            Self::NoSuchNamespace(unknown) => unknown.to_string(),
            Self::BadBatch => "nothing was written: the body is not a list of entries".to_owned(),
            Self::BadKeyRequest => "the body must be JSON, with a key in Base64 and perhaps a cursor".to_owned(),
            Self::OldOwner => "a node of this cluster runs a release or a wire version that cannot check collections; upgrade all nodes first, and remove links.wire_max where it was set".to_owned(),
            Self::BadPath => "the path is not correctly percent-encoded".to_owned(),
            Self::BadParameter { name, problem } => format!("query parameter {name:?}: {problem}"),
            Self::KeyNamedTwice => {
                "the key is given in more than one of path, query and headers".to_owned()
            }
            Self::BadKeyHeader => {
                "the peer-ring-key header must appear once, percent-encoded, with key_in=header \
                 in the query"
                    .to_owned()
            }
            Self::ConditionFailed => "the value's version does not match If-Match".to_owned(),
            Self::ConditionalWrite { header } => {
                format!("nothing was written: values have no date for {header}; use If-Match")
            }
            Self::Queue(error) => error.to_string(),
            Self::OfCollection(why) => why.clone(),
            Self::Unmet(unmet @ Unmet::WrongType) => unmet.to_string(),
            Self::Unmet(unmet) => format!("nothing was written: {unmet}"),
            Self::Rejected(rejection) => rejection.to_string(),
            Self::BadRequestId { bytes_max } => {
                format!("nothing was written: Idempotency-Key has 1 to {bytes_max} bytes")
            }
            Self::PartialWrite => {
                "nothing was written: a value is written as a whole, without Content-Range"
                    .to_owned()
            }
            Self::BatchFailed(failure) | Self::Failed(failure) => failure.to_string(),
        }
    }

    fn may_have_happened(&self) -> bool {
        match self {
            Self::Front(error) => error.may_have_happened,
            Self::BatchFailed(_) | Self::OfCollection(_) | Self::OldOwner => true,
            Self::Queue(error) => error.may_have_happened(),
            Self::Failed(failure) => failure.may_have_happened(),
            Self::NoSuchKey
            | Self::Rejected(_)
            | Self::NoSuchNamespace(_)
            | Self::BadPath
            | Self::BadParameter { .. }
            | Self::KeyNamedTwice
            | Self::BadKeyHeader
            | Self::BadBatch
            | Self::BadKeyRequest
            | Self::ConditionFailed
            | Self::Unmet(_)
            | Self::BadRequestId { .. }
            | Self::ConditionalWrite { .. }
            | Self::PartialWrite => false,
        }
    }
}

/// The status and the code of a rejection.
fn rejected(rejection: Rejection) -> (StatusCode, &'static str) {
    match rejection {
        Rejection::Behind => (StatusCode::SERVICE_UNAVAILABLE, "behind"),
        Rejection::Lost => (StatusCode::GONE, "write_lost"),
        Rejection::BadToken => (StatusCode::BAD_REQUEST, "bad_token"),
        Rejection::BadContext => (StatusCode::BAD_REQUEST, "bad_context"),
        Rejection::NotCausal
        | Rejection::NoSiblings
        | Rejection::NoChanges
        | Rejection::NoExpiry => (StatusCode::BAD_REQUEST, "wrong_consistency"),
        Rejection::NoNamespace => (StatusCode::NOT_FOUND, "unknown_namespace"),
        Rejection::Overflow => (StatusCode::CONFLICT, "overflow"),
        Rejection::LongKey | Rejection::LargeValue => (StatusCode::PAYLOAD_TOO_LARGE, "too_large"),
        Rejection::TooManySiblings | Rejection::Conflict(_) => {
            (StatusCode::CONFLICT, "too_many_siblings")
        }
        Rejection::Reserved => (StatusCode::BAD_REQUEST, "reserved"),
        Rejection::Unmergeable(_) => (StatusCode::BAD_REQUEST, "unmergeable"),
    }
}

/// The same of a queue's error.
fn of_queue(error: &QueueError) -> (StatusCode, &'static str) {
    match error {
        QueueError::Failed(failure) => (HttpError::status_of(failure), failure.code()),
        QueueError::Partial(error) => of_queue(error),
        QueueError::Rejected(rejection) => rejected(*rejection),
        QueueError::Refused(Refusal::NoQueue) => (StatusCode::NOT_FOUND, "unknown_queue"),
        QueueError::Refused(Refusal::Incomplete) => (StatusCode::CONFLICT, "incomplete_queue"),
        QueueError::Refused(Refusal::NoGroup(_)) => (StatusCode::NOT_FOUND, "unknown_group"),
        QueueError::Refused(Refusal::Invalid(_)) => (StatusCode::BAD_REQUEST, "bad_parameter"),
        QueueError::Refused(Refusal::Collection(error)) => match error {
            CollectionError::WrongType | CollectionError::CrossSlot => {
                (StatusCode::CONFLICT, "wrong_type")
            }
            CollectionError::TooLarge(_) | CollectionError::ReadsTooMuch(_) => {
                (StatusCode::PAYLOAD_TOO_LARGE, "too_large")
            }
            CollectionError::Damaged => (StatusCode::INTERNAL_SERVER_ERROR, "unreadable_record"),
        },
    }
}

impl From<QueueError> for Problem {
    fn from(error: QueueError) -> Self {
        Self::Queue(error)
    }
}

impl From<HttpError> for Problem {
    fn from(error: HttpError) -> Self {
        Self::Front(error)
    }
}

impl From<Unserved> for Problem {
    fn from(unserved: Unserved) -> Self {
        match unserved {
            Unserved::Failed(failure) => Self::Failed(failure),
            Unserved::Rejected(rejection) => Self::Rejected(rejection),
        }
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<UnknownNamespace> for Problem {
    fn from(unknown: UnknownNamespace) -> Self {
        Self::NoSuchNamespace(unknown)
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let mut error = HttpError::new(self.status(), self.code(), self.message());
        error.may_have_happened = self.may_have_happened();
        let mut response = error.into_response();
        let passes = [Failure::Overloaded, Failure::NotReady].map(Self::Failed).contains(&self);
        if passes {
            let soon = axum::http::HeaderValue::from_static("1");
            response.headers_mut().insert(header::RETRY_AFTER, soon);
        }
        response
    }
}
