//! Reads the body of a request, within a size and a time.

use std::error::Error;
use std::time::Duration;

use axum::body::{Body, HttpBody, to_bytes};
use axum::http::StatusCode;
use bytes::Bytes;
use http_body_util::LengthLimitError;

use crate::http::HttpError;

/// The whole of `body`. One that declares too great a length is not read.
///
/// # Errors
/// 413 `too_large` above `bytes_max`, and 408 `no_body` if it is cut off, malformed or late.
pub async fn read_body(
    body: Body,
    bytes_max: usize,
    timeout: Duration,
) -> Result<Bytes, HttpError> {
    let too_large = || {
        let message = format!("nothing was done: the body has more than {bytes_max} bytes");
        HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", message)
    };
    if body.size_hint().lower() > bytes_max as u64 {
        return Err(too_large());
    }
    match tokio::time::timeout(timeout, to_bytes(body, bytes_max)).await {
        Ok(Ok(bytes)) => Ok(bytes),
        Ok(Err(why)) if why.source().is_some_and(|it| it.is::<LengthLimitError>()) => {
            Err(too_large())
        }
        Ok(Err(_)) | Err(_) => Err(HttpError::no_body(timeout)),
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use futures::{StreamExt, stream};

    use super::*;

    async fn status_of(chunks: Vec<io::Result<&'static str>>, stalls: bool) -> Result<Bytes, u16> {
        let rest = stream::pending().take(usize::from(stalls));
        let body = Body::from_stream(stream::iter(chunks).chain(rest));
        read_body(body, 4, Duration::from_millis(10)).await.map_err(|it| it.status.as_u16())
    }

    #[actix_rt::test]
    async fn a_body_without_a_length_is_whole_or_too_large_or_incomplete() {
        assert_eq!(status_of(vec![Ok("ab"), Ok("cd")], false).await, Ok("abcd".into()));
        assert_eq!(status_of(vec![Ok("ab"), Ok("cde")], true).await, Err(413));
        assert_eq!(status_of(vec![Ok("ab"), Err(io::Error::other("cut"))], false).await, Err(408));
        assert_eq!(status_of(vec![Ok("ab")], true).await, Err(408));
    }
}
