//! An HTTP client for querying a running node: one request, one response of limited size.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use axum::body::Body;
use bytes::Bytes;
use futures::StreamExt;
use hyper::client::conn::http1;
use hyper::{Request, Version};
use hyper_util::rt::TokioIo;
use peer_ring::admin::api::{ErrorBody, NODE_HEADER, OperatePort};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use tokio::io::{self, AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::access::AccessArgs;
use crate::address::{self, AddressReach};
use crate::exit::{CommandFailure, Exit};

const JSON: (&str, &str) = ("content-type", "application/json");

/// How much may be on its way between hyper and the connection.
const PIPE_BYTES_MAX: usize = 64 * 1024;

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

/// A response, or what has come in its place.
type Received = Result<NodeAnswer<Bytes>, &'static str>;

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
        self.ask(self.address, path, self.request("GET", path, &[], b"")?, limit).await
    }

    /// Sends an order, whose body is JSON or empty. If the node takes orders on another port, the
    /// order goes there.
    ///
    /// # Errors
    /// As [`NodeClient::get`].
    pub async fn order(self, method: &str, path: &str, body: &str) -> Result<NodeAnswer, AskError> {
        let request = self.request(method, path, &[JSON], body.as_bytes())?;
        let answer = self.ask(self.address, path, request, TIMEOUT).await?;
        let Ok(Redirection { operate_port }) = serde_json::from_str(&answer.body) else {
            return Ok(answer);
        };
        let address = reachable(self.address, operate_port.address).map_err(AskError::Odd)?;
        // Behind a forwarded port, that address may belong to another node.
        let headers = [JSON, (NODE_HEADER, &segment(&operate_port.node))];
        let request = self.request(method, path, &headers, body.as_bytes())?;
        self.ask(&address, path, request, TIMEOUT).await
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
        let request = self.request(method, path, &[], body)?;
        let answer = self.send(self.address, path, request, BINARY_TIMEOUT, BINARY_BYTES_MAX);
        answer.await?.map_err(|instead| AskError::Odd(anyhow!(instead)))
    }

    fn request(
        self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> Result<Request<Body>, AskError> {
        let login = self.access.header();
        let common = [("host", self.address)].into_iter().chain(login.trim_end().split_once(": "));
        let mut request = Request::builder().method(method).uri(path).version(Version::HTTP_10);
        for (name, value) in common.chain(headers.iter().copied()) {
            request = request.header(name, value);
        }
        let request = request.header("content-length", body.len()).body(body.to_vec().into());
        request.context("cannot make the request").map_err(AskError::Odd)
    }

    async fn ask(
        self,
        address: &str,
        path: &str,
        request: Request<Body>,
        limit: Duration,
    ) -> Result<NodeAnswer, AskError> {
        let answer = self.send(address, path, request, limit, ANSWER_BYTES_MAX).await?;
        text(answer).with_context(|| format!("{address}{path}")).map_err(AskError::Odd)
    }

    /// Sends a request to `address`, which is one of this node's.
    async fn send(
        self,
        address: &str,
        path: &str,
        request: Request<Body>,
        limit: Duration,
        bytes_max: u64,
    ) -> Result<Received, AskError> {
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
        let in_doubt = match request.method() != "GET" {
            true => "; the operation may still take effect",
            false => "",
        };
        match timeout_at(deadline, exchange(connection, request, bytes_max)).await {
            Ok(Ok(answer)) => match answer.as_ref().ok().and_then(refusal) {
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
fn refusal(NodeAnswer { status, body }: &NodeAnswer<Bytes>) -> Option<String> {
    let body = [400, 401].contains(status).then_some(body)?;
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

/// Sends the request, and returns as much of the response as arrives. It stops reading once that is over `bytes_max`.
///
/// A node may answer before it has read the request, and then hang up. hyper would take either for a failure, and
/// does not show an answer that is not HTTP. So it gets a pipe in place of the connection.
async fn exchange(
    connection: impl AsyncRead + AsyncWrite + Send + 'static,
    request: Request<Body>,
    bytes_max: u64,
) -> anyhow::Result<Received> {
    let (pipe, end) = io::duplex(PIPE_BYTES_MAX);
    let ((from_hyper, mut to_hyper), (from_node, mut to_node)) =
        (io::split(end), io::split(connection));
    let (mut from_hyper, mut from_node) = (BufReader::new(from_hyper), BufReader::new(from_node));
    let (mut sender, hyper) =
        http1::Builder::new().title_case_headers(true).handshake(TokioIo::new(pipe)).await?;
    let (response, mut tasks) = (sender.send_request(request), JoinSet::new());
    tasks.spawn(async move { drop(hyper.await) });
    from_hyper.fill_buf().await?;
    tasks.spawn(async move { drop(io::copy(&mut from_hyper, &mut to_node).await) });
    let instead = match from_node.fill_buf().await {
        Ok(beginning @ [_, ..]) => not_http(beginning),
        // A TLS port that hangs up sends no closing record.
        Err(error) if error.kind() != ErrorKind::UnexpectedEof => return Err(error.into()),
        Ok([]) | Err(_) => bail!(
            "the connection was closed without an answer; is this the port for Redis clients, \
             listen.resp? Use listen.http"
        ),
    };
    tasks.spawn(async move {
        let _ = io::copy(&mut from_node, &mut to_hyper).await;
        let _ = to_hyper.shutdown().await;
    });
    let Ok(response) = response.await else { return Ok(Err(instead)) };
    let (status, mut body) = (response.status().as_u16(), Vec::new());
    let mut parts = Body::new(response.into_body()).into_data_stream();
    while body.len() as u64 <= bytes_max
        && let Some(Ok(part)) = parts.next().await
    {
        body.extend_from_slice(&part);
    }
    Ok(Ok(NodeAnswer { status, body: body.into() }))
}

fn text(received: Received) -> anyhow::Result<NodeAnswer> {
    let NodeAnswer { status, body } = received.map_err(anyhow::Error::msg)?;
    if body.len() as u64 > ANSWER_BYTES_MAX {
        bail!("the answer is larger than {ANSWER_BYTES_MAX} bytes");
    }
    Ok(NodeAnswer { status, body: String::from_utf8(body.into()).ok().context(not_http(b""))? })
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
