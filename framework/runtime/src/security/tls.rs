//! TLS, by rustls: mutual between peers, and one-sided between a front and its clients.
//!
//! Each connection uses the files as they were at its handshake, and keeps running when they change.

pub(super) mod client;
mod expiry;
pub(super) mod files;
pub(super) mod front;
pub(super) mod peer;
pub(super) mod problem;
pub(super) mod stream;
#[cfg(test)]
mod tests;

use std::io;
use std::sync::{Arc, LazyLock};

use tokio::net::TcpStream;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};

/// The first byte that a TLS client sends. No request of HTTP or of the Redis protocol starts so.
const HANDSHAKE_RECORD: u8 = 0x16;

/// Given to rustls explicitly, so that a program may install another provider for itself.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, and builds with a C compiler alone"
)]
static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| ring::default_provider().into());

/// Waits for the first byte of an accepted connection, and leaves it unread.
async fn starts_with_tls(tcp: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    match tcp.peek(&mut first).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(first == [HANDSHAKE_RECORD]),
    }
}
