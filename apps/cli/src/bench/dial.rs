//! Connects to a Redis port, and logs in.

use anyhow::{Context, bail};
use peer_ring::security::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::access::AccessArgs;
use crate::http;

/// The rest of a longer line is left unread.
const LINE_BYTES_MAX: usize = 256;

/// A connection that is ready for commands.
///
/// # Errors
/// Nobody listens there, or the server does not let this client in.
pub async fn dial(address: &str, access: &AccessArgs) -> anyhow::Result<Stream> {
    let tcp = TcpStream::connect(address).await;
    let tcp = tcp.map_err(|error| http::unreachable(address, &error))?;
    tcp.set_nodelay(true)?;
    let mut stream = access.secure(address, tcp).await?;
    if let Some((user, password)) = access.login() {
        let words = [user, &password].map(|word| format!("${}\r\n{word}\r\n", word.len()));
        let auth = format!("*3\r\n$4\r\nAUTH\r\n{}", words.concat());
        let reply = ask(&mut stream, &auth).await.with_context(|| address.to_owned())?;
        if reply != "+OK" {
            bail!("{address}: cannot log in: {reply}");
        }
    }
    Ok(stream)
}

/// Sends a request, and returns the first line of the reply.
///
/// # Errors
/// The connection breaks.
pub async fn ask(stream: &mut Stream, request: &str) -> anyhow::Result<String> {
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    let mut line = Vec::new();
    while !line.contains(&b'\n') && line.len() < LINE_BYTES_MAX {
        if stream.read_buf(&mut line).await? == 0 {
            break;
        }
    }
    let line = String::from_utf8_lossy(&line);
    Ok(line.lines().next().context("the connection was closed without an answer")?.to_owned())
}
