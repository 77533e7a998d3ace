//! Closes a connection in stages, so that the client receives the last response.
//!
//! Closing a socket with unread bytes makes the client's operating system discard the data it has
//! received. So the server first shuts down its write side, then reads until the client closes too.

use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

/// A client that is silent for this long has had time to read the response.
const QUIET: Duration = Duration::from_secs(1);
/// The maximum total time to keep reading, even if the client is still sending.
const WHOLE: Duration = Duration::from_secs(30);

/// Closes a connection after all responses have been written.
pub(crate) async fn close(stream: &mut (impl AsyncRead + AsyncWrite + Unpin)) {
    // TLS sends a last record, for which a client that reads nothing has no room.
    if !matches!(timeout(WHOLE, stream.shutdown()).await, Ok(Ok(()))) {
        return;
    }
    let discard = async {
        let mut bytes = [0; 4096];
        // Most clients close immediately.
        while matches!(timeout(QUIET, stream.read(&mut bytes)).await, Ok(Ok(1..))) {}
    };
    let _ = timeout(WHOLE, discard).await;
}
