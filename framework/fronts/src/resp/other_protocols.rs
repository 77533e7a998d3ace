//! Detects clients of other protocols, which must not be treated as Redis clients.
//!
//! A web page can send a request with a body to any address that the browser can reach. The lines
//! would parse as inline commands, so the page could write to the store. Every HTTP request with a
//! body has `POST` or a `Host:` line before the body. Like Redis, this front closes the connection
//! on either word, before it starts or answers anything else.
//!
//! A TLS client waits for a response to its handshake, which may contain no line ending. The front
//! rejects it immediately.

/// Whether a request of this name is a line of an HTTP request.
pub fn is_http(name: &[u8]) -> bool {
    name.eq_ignore_ascii_case(b"post") || name.eq_ignore_ascii_case(b"host:")
}

/// The first bytes from a TLS client: a handshake record.
pub(super) const TLS_GREETING: &[u8] = &[0x16, 0x03];
