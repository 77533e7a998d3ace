//! An HTTP client for querying a running node: one request, one response of limited size.
//!
//! It uses HTTP/1.0, so the response ends with the connection and is never chunked. That is enough
//! for operator commands.

use std::time::Duration;

use anyhow::{Context, anyhow};
use bytes::Bytes;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use crate::exit::{CommandFailure, Exit};

/// The maximum size of a response.
const ANSWER_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// The default timeout for the whole exchange.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The limits of a [`binary`] exchange, which may carry the largest value that a node stores.
const BINARY_BYTES_MAX: u64 = u32::MAX as u64;
const BINARY_TIMEOUT: Duration = Duration::from_secs(120);

/// A node's response.
#[derive(Debug, PartialEq, Eq)]
pub struct NodeAnswer<Body = String> {
    /// The status code.
    pub status: u16,
    /// The body.
    pub body: Body,
}

/// Why a request failed.
#[derive(Debug)]
pub enum AskError {
    /// The connection is refused, the address is unreachable, or the request times out.
    Nobody(anyhow::Error),
    /// A server responds, but not like a node.
    Odd(anyhow::Error),
}

impl AskError {
    /// Converts the error into a command failure.
    #[must_use]
    pub fn into_failure(self) -> CommandFailure {
        match self {
            Self::Nobody(cause) => CommandFailure { exit: Exit::Unavailable, cause },
            Self::Odd(cause) => CommandFailure { exit: Exit::Failed, cause },
        }
    }
}

/// Sends a GET for `path` to the node at `address` (`host:port`).
///
/// # Errors
/// [`AskError`] distinguishes no response from an invalid response.
pub async fn get(address: &str, path: &str) -> Result<NodeAnswer, AskError> {
    get_within(address, path, TIMEOUT).await
}

/// Like [`get`], with an explicit timeout.
///
/// # Errors
/// As [`get`].
pub async fn get_within(
    address: &str,
    path: &str,
    limit: Duration,
) -> Result<NodeAnswer, AskError> {
    ask(address, path, request("GET", address, path, ""), limit).await
}

/// Sends a POST to the node at `address`. The body is JSON or empty.
///
/// # Errors
/// As [`get`].
pub async fn post(address: &str, path: &str, body: &str) -> Result<NodeAnswer, AskError> {
    ask(address, path, request("POST", address, path, body), TIMEOUT).await
}

/// Sends a request whose body and response are any bytes. The caller must detect a response that
/// was cut short.
///
/// # Errors
/// As [`get`].
pub async fn binary(
    method: &str,
    address: &str,
    path: &str,
    body: &[u8],
) -> Result<NodeAnswer<Bytes>, AskError> {
    let length = body.len();
    let head =
        format!("{method} {path} HTTP/1.0\r\nHost: {address}\r\nContent-Length: {length}\r\n\r\n");
    let request = [head.as_bytes(), body].concat();
    let answer =
        Bytes::from(send(address, path, &request, BINARY_TIMEOUT, BINARY_BYTES_MAX).await?);
    let (status, body) = split(&answer).context(not_http(&answer)).map_err(AskError::Odd)?;
    Ok(NodeAnswer { status, body: answer.slice_ref(body) })
}

async fn ask(
    address: &str,
    path: &str,
    request: String,
    limit: Duration,
) -> Result<NodeAnswer, AskError> {
    let answer = send(address, path, request.as_bytes(), limit, ANSWER_BYTES_MAX).await?;
    parse(&answer).with_context(|| format!("{address}{path}")).map_err(AskError::Odd)
}

async fn send(
    address: &str,
    path: &str,
    request: &[u8],
    limit: Duration,
    bytes_max: u64,
) -> Result<Vec<u8>, AskError> {
    let deadline = Instant::now() + limit;
    let connection = match timeout_at(deadline, TcpStream::connect(address)).await {
        Ok(Ok(connection)) => connection,
        Ok(Err(error)) => return Err(AskError::Nobody(unreachable(address, &error))),
        Err(_) => return Err(AskError::Nobody(anyhow!("{address}: no connection in {limit:.0?}"))),
    };
    let place = || format!("{address}{path}");
    let in_doubt = match request.starts_with(b"POST") {
        true => "; the operation may still take effect",
        false => "",
    };
    match timeout_at(deadline, exchange(connection, request, bytes_max)).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(error)) => Err(AskError::Nobody(anyhow!("{}: {error:#}{in_doubt}", place()))),
        Err(_) => Err(AskError::Nobody(anyhow!("{}: no answer in {limit:.0?}{in_doubt}", place()))),
    }
}

/// Describes a connection failure and its likely cause.
#[must_use]
pub fn unreachable(address: &str, error: &std::io::Error) -> anyhow::Error {
    let hint = match error.kind() {
        std::io::ErrorKind::ConnectionRefused => "; is a node running there?",
        _ => "",
    };
    anyhow!("cannot connect to {address}: {error}{hint}")
}

fn request(method: &str, host: &str, path: &str, body: &str) -> String {
    let mut request =
        format!("{method} {path} HTTP/1.0\r\nHost: {host}\r\nAccept: application/json\r\n");
    if !body.is_empty() {
        let length = body.len();
        request += &format!("Content-Type: application/json\r\nContent-Length: {length}\r\n");
    }
    request + "\r\n" + body
}

/// Sends the request and returns the whole response, which is never empty.
async fn exchange(
    mut connection: TcpStream,
    request: &[u8],
    bytes_max: u64,
) -> anyhow::Result<Vec<u8>> {
    let sent = connection.write_all(request).await;
    let mut answer = Vec::new();
    let received = connection.take(bytes_max + 1).read_to_end(&mut answer).await;
    // A server that responds before reading the whole request may then close the connection.
    if answer.is_empty() {
        sent.and(received)?;
        return Err(anyhow!(
            "the connection was closed without an answer; is this the port for Redis clients, \
             listen.resp? Use listen.http"
        ));
    }
    Ok(answer)
}

fn parse(answer: &[u8]) -> anyhow::Result<NodeAnswer> {
    if answer.len() as u64 > ANSWER_BYTES_MAX {
        return Err(anyhow!("the answer is larger than {ANSWER_BYTES_MAX} bytes"));
    }
    let unlike_http = || not_http(answer);
    let (status, body) = split(answer).with_context(unlike_http)?;
    let body = std::str::from_utf8(body).ok().with_context(unlike_http)?;
    Ok(NodeAnswer { status, body: body.to_owned() })
}

/// The status code and the body of a response; `None` if it is not HTTP.
fn split(answer: &[u8]) -> Option<(u16, &[u8])> {
    let end = answer.windows(4).position(|bytes| bytes == b"\r\n\r\n")?;
    let head = std::str::from_utf8(&answer[..end]).ok()?;
    let mut words = head.split([' ', '\r']);
    let is_http = words.next().is_some_and(|word| word.starts_with("HTTP/1."));
    let status = words.next().and_then(|word| word.parse().ok()).filter(|_| is_http);
    Some((status?, &answer[end + 4..]))
}

/// Guesses from a non-HTTP response which port was reached.
fn not_http(answer: &[u8]) -> &'static str {
    match answer {
        [b'-' | b'+', ..] => {
            "the answer is RESP, not HTTP: this may be listen.resp; use listen.http"
        }
        // The first frame of HTTP/2, which peers speak: its length, then its type.
        [0, 0, _, 4, ..] => {
            "the answer is not HTTP/1: this may be listen.peers, the port for peers; use \
             listen.http"
        }
        _ => "the answer is not HTTP",
    }
}

/// Percent-encodes a path segment: unsafe bytes become `%xx`.
#[must_use]
pub fn segment(text: &str) -> String {
    let mut safe = String::new();
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            safe.push(char::from(byte));
        } else {
            safe += &format!("%{byte:02X}");
        }
    }
    safe
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn an_answer_has_a_status_and_a_body() {
        let answer = parse(b"HTTP/1.0 503 Service Unavailable\r\ncontent-length: 2\r\n\r\nno");
        assert_eq!(answer.unwrap(), NodeAnswer { status: 503, body: "no".to_owned() });
    }

    #[test]
    fn a_body_is_announced() {
        let said = request("POST", "h:1", "/v1/leave", "{}");
        assert!(said.starts_with("POST /v1/leave HTTP/1.0\r\nHost: h:1\r\n"), "{said}");
        assert!(said.ends_with("Content-Length: 2\r\n\r\n{}"), "{said}");
    }

    #[test]
    fn what_is_not_http_is_refused() {
        for odd in [&b"-ERR unknown command\r\n\r\n"[..], b"", b"HTTP/1.1 ok\r\n\r\n", b"\xff\r\n"]
        {
            assert!(parse(odd).is_err());
        }
    }

    #[test]
    fn a_key_cannot_leave_its_segment() {
        assert_eq!(segment("a/b?c=ü"), "a%2Fb%3Fc%3D%C3%BC");
    }

    #[test]
    fn a_port_that_is_not_for_http_is_named() {
        let said = |answer| parse(answer).unwrap_err().to_string();
        assert!(said(b"-ERR unknown command\r\n").contains("may be listen.resp"));
        assert!(said(b"\0\0\x18\x04\0\0\0\0\0\xff").contains("may be listen.peers"));
    }

    #[tokio::test]
    async fn who_does_not_answer_is_nobody() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        // The kernel accepts the connection, as it does for a suspended process.
        let answer = get_within(&address, "/healthz", Duration::from_millis(50)).await;
        let Err(AskError::Nobody(error)) = answer else { panic!("{answer:?}") };
        assert_eq!(error.to_string(), format!("{address}/healthz: no answer in 50ms"));
        let closing = std::thread::spawn(move || {
            (0..3).for_each(|_| drop(listener.accept()));
        });
        let answer = get(&address, "/healthz").await;
        assert!(matches!(answer, Err(AskError::Nobody(_))), "{answer:?}");
        let answer = post(&address, "/v1/leave", "").await;
        let Err(AskError::Nobody(error)) = answer else { panic!("{answer:?}") };
        assert!(error.to_string().ends_with("may still take effect"), "{error}");
        closing.join().unwrap();
    }

    #[tokio::test]
    async fn a_refused_connection_asks_whether_a_node_runs() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        drop(listener);
        let Err(AskError::Nobody(error)) = get(&address, "/healthz").await else {
            panic!("nobody listens there");
        };
        assert!(error.to_string().ends_with("is a node running there?"), "{error}");
    }
}
