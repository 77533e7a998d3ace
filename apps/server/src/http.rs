//! An HTTP client for querying a running node: one request, one response of limited size.
//!
//! It uses HTTP/1.0, so the response ends with the connection and is never chunked. That is enough
//! for operator commands.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, anyhow};
use bytes::Bytes;
use peer_ring::admin::api::{ErrorBody, NODE_HEADER, OperatePort};
use peer_ring::security::Stream;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use crate::access::AccessArgs;
use crate::address::{self, AddressReach};
use crate::exit::{CommandFailure, Exit};

const JSON: &str = "Content-Type: application/json\r\n";

/// The maximum size of a response.
const ANSWER_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// The default timeout for the whole exchange.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The limits of a [binary](NodeClient::binary) exchange, which may carry the largest value that a node stores.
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
    /// The TLS handshake fails, or the node asks for TLS or for a login.
    Refused(anyhow::Error),
}

impl AskError {
    /// Converts the error into a command failure.
    #[must_use]
    pub fn into_failure(self) -> CommandFailure {
        match self {
            Self::Nobody(cause) => CommandFailure { exit: Exit::Unavailable, cause },
            Self::Odd(cause) | Self::Refused(cause) => CommandFailure { exit: Exit::Failed, cause },
        }
    }
}

/// A node's HTTP port, and how to get in.
#[derive(Clone, Copy)]
pub struct NodeClient<'a> {
    /// `host:port`.
    pub address: &'a str,
    /// TLS and the login.
    pub access: &'a AccessArgs,
}

impl NodeClient<'_> {
    /// Sends a GET for `path`.
    ///
    /// # Errors
    /// [`AskError`] distinguishes no response from an invalid response and from a refused login.
    pub async fn get(self, path: &str) -> Result<NodeAnswer, AskError> {
        self.get_within(path, TIMEOUT).await
    }

    /// Like [`NodeClient::get`], with an explicit timeout.
    ///
    /// # Errors
    /// As [`NodeClient::get`].
    pub async fn get_within(self, path: &str, limit: Duration) -> Result<NodeAnswer, AskError> {
        self.ask(self.address, path, &self.request("GET", path, "", b""), limit).await
    }

    /// Sends an order, whose body is JSON or empty. If the node takes orders on another port, the
    /// order goes there.
    ///
    /// # Errors
    /// As [`NodeClient::get`].
    pub async fn order(self, method: &str, path: &str, body: &str) -> Result<NodeAnswer, AskError> {
        let request = |headers: &str| self.request(method, path, headers, body.as_bytes());
        let answer = self.ask(self.address, path, &request(JSON), TIMEOUT).await?;
        let Ok(Redirection { operate_port }) = serde_json::from_str(&answer.body) else {
            return Ok(answer);
        };
        let address = reachable(self.address, operate_port.address).map_err(AskError::Odd)?;
        // Behind a forwarded port, that address may belong to another node.
        let headers = format!("{JSON}{NODE_HEADER}: {}\r\n", segment(&operate_port.node));
        self.ask(&address, path, &request(&headers), TIMEOUT).await
    }

    /// Sends a request whose body and response are any bytes. The caller must detect a response that
    /// was cut short.
    ///
    /// # Errors
    /// As [`NodeClient::get`].
    pub async fn binary(
        self,
        method: &str,
        path: &str,
        body: &[u8],
    ) -> Result<NodeAnswer<Bytes>, AskError> {
        let request = self.request(method, path, "", body);
        let answer = self.send(self.address, path, &request, BINARY_TIMEOUT, BINARY_BYTES_MAX);
        let answer = Bytes::from(answer.await?);
        let (status, body) = split(&answer).context(not_http(&answer)).map_err(AskError::Odd)?;
        Ok(NodeAnswer { status, body: answer.slice_ref(body) })
    }

    fn request(self, method: &str, path: &str, headers: &str, body: &[u8]) -> Vec<u8> {
        let (host, login, length) = (self.address, self.access.header(), body.len());
        let head = format!(
            "{method} {path} HTTP/1.0\r\nHost: {host}\r\n{login}{headers}Content-Length: {length}\r\n\r\n"
        );
        [head.as_bytes(), body].concat()
    }

    async fn ask(
        self,
        address: &str,
        path: &str,
        request: &[u8],
        limit: Duration,
    ) -> Result<NodeAnswer, AskError> {
        let answer = self.send(address, path, request, limit, ANSWER_BYTES_MAX).await?;
        parse(&answer).with_context(|| format!("{address}{path}")).map_err(AskError::Odd)
    }

    /// Sends a request to `address`, which is one of this node's.
    async fn send(
        self,
        address: &str,
        path: &str,
        request: &[u8],
        limit: Duration,
        bytes_max: u64,
    ) -> Result<Vec<u8>, AskError> {
        let deadline = Instant::now() + limit;
        let connect = async {
            let tcp = TcpStream::connect(address).await;
            let tcp = tcp.map_err(|error| AskError::Nobody(unreachable(address, &error)))?;
            self.access.secure(self.address, tcp).await.map_err(AskError::Refused)
        };
        let connection = timeout_at(deadline, connect).await;
        let connection = connection
            .map_err(|_| AskError::Nobody(anyhow!("{address}: no connection in {limit:.0?}")))??;
        let place = || format!("{address}{path}");
        let in_doubt = match !request.starts_with(b"GET") {
            true => "; the operation may still take effect",
            false => "",
        };
        match timeout_at(deadline, exchange(connection, request, bytes_max)).await {
            Ok(Ok(answer)) => match refusal(&answer) {
                Some(why) => Err(AskError::Refused(anyhow!("{address}: {why}"))),
                None => Ok(answer),
            },
            Ok(Err(error)) => Err(AskError::Nobody(anyhow!("{}: {error:#}{in_doubt}", place()))),
            Err(_) => {
                Err(AskError::Nobody(anyhow!("{}: no answer in {limit:.0?}{in_doubt}", place())))
            }
        }
    }
}

/// The part of an error that names the port for orders.
#[derive(Deserialize)]
struct Redirection {
    operate_port: OperatePort,
}

/// The address of the port for orders, from where the node's HTTP port is `asked`.
fn reachable(asked: &str, operate: SocketAddr) -> anyhow::Result<String> {
    match address::to_reach(asked) {
        Some((host, _)) if operate.ip().is_unspecified() => {
            Ok(format!("{host}:{}", operate.port()))
        }
        _ if operate.ip().is_loopback() && address::leads(asked) != AddressReach::Home => {
            Err(anyhow!("{asked} takes orders only at {operate}: run this command on its machine"))
        }
        _ => Ok(operate.to_string()),
    }
}

/// Why a response does not let this client in, with the options that would.
fn refusal(answer: &[u8]) -> Option<String> {
    let (status, body) = split(answer).filter(|(status, _)| [400, 401].contains(status))?;
    let ErrorBody { error } = serde_json::from_slice(body).ok()?;
    let options = match (status, &error.code[..]) {
        (401, _) => "--user and --password-file",
        (_, "tls_required") => "--authority",
        _ => return None,
    };
    Some(format!("{}; see {options}", error.message))
}

/// Describes a connection failure and its likely cause.
#[must_use]
pub fn unreachable(address: &str, error: &std::io::Error) -> anyhow::Error {
    let hint = match error.kind() {
        ErrorKind::ConnectionRefused => "; is a node running there?",
        _ => "",
    };
    anyhow!("cannot connect to {address}: {error}{hint}")
}

/// Sends the request and returns the whole response, which is never empty.
async fn exchange(
    mut connection: Stream,
    request: &[u8],
    bytes_max: u64,
) -> anyhow::Result<Vec<u8>> {
    let sent = connection.write_all(request).await.and(connection.flush().await);
    let mut answer = Vec::new();
    let received = connection.take(bytes_max + 1).read_to_end(&mut answer).await;
    // A server that responds before reading the whole request may then close the connection.
    if answer.is_empty() {
        // A TLS port that hangs up sends no closing record.
        let is_hung_up = received.as_ref().is_err_and(|it| it.kind() == ErrorKind::UnexpectedEof);
        if !is_hung_up {
            sent.and(received)?;
        }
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
    const UNSAFE: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, UNSAFE).to_string()
}

#[cfg(test)]
mod tests;
