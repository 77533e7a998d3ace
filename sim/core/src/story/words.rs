//! Formats an app's bytes in the app's own terms.
//!
//! Nodes exchange only bytes, so describing a command requires knowledge of its app. The fallback
//! is [`Plain`], which shows bytes that are text.

use std::marker::PhantomData;

use bytes::Bytes;
use peer_ring_core::app::App;
use peer_ring_core::id::AppId;
use serde::Serialize;

/// The maximum number of bytes shown of a value.
const SHOWN_BYTES_MAX: usize = 48;

/// The names of checkers, each with its claim.
pub type Claims = &'static [(&'static str, &'static str)];

/// Formats an app's bytes as short descriptions.
pub trait Words {
    /// A command.
    fn command(&self, _: AppId, bytes: &[u8]) -> String {
        plain(bytes)
    }

    /// Whether a command is a service's routine, which stories leave out.
    fn is_routine(&self, _: AppId, _: &[u8]) -> bool {
        false
    }

    /// A reply.
    fn reply(&self, _: AppId, bytes: &[u8]) -> String {
        plain(bytes)
    }

    /// The app's own key of a record.
    fn key(&self, _: AppId, bytes: &[u8]) -> String {
        plain(bytes)
    }

    /// The value of a record.
    fn value(&self, _: AppId, bytes: &[u8]) -> String {
        plain(bytes)
    }

    /// What the app's own checkers claim.
    fn claims(&self) -> Claims {
        &[]
    }

    /// The client-visible key of a command; `None` unless the command has exactly one key.
    fn key_of_command(&self, _: AppId, _: &[u8]) -> Option<Bytes> {
        None
    }

    /// The client-visible key for the app's record key.
    fn key_of_record(&self, _: AppId, _: &[u8]) -> Option<Bytes> {
        None
    }
}

/// Shows text unchanged, and only the length of other data.
#[derive(Clone, Copy, Debug, Default)]
pub struct Plain;

impl Words for Plain {}

/// Shows commands and replies of an app as JSON, as schedules do.
#[derive(Clone, Copy, Debug)]
pub struct AppWords<A>(PhantomData<fn() -> A>);

impl<A> Default for AppWords<A> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<A: App> Words for AppWords<A> {
    fn command(&self, _: AppId, bytes: &[u8]) -> String {
        json(A::decode_command(bytes), bytes)
    }

    fn reply(&self, _: AppId, bytes: &[u8]) -> String {
        json(A::decode_reply(bytes), bytes)
    }
}

fn json<T: Serialize, E>(decoded: Result<T, E>, bytes: &[u8]) -> String {
    let json = decoded.ok().and_then(|decoded| serde_json::to_string(&decoded).ok());
    json.unwrap_or_else(|| plain(bytes))
}

/// Returns text unchanged, and only the length of other data.
#[must_use]
pub fn plain(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.is_empty() && !text.contains(char::is_control) => text.to_owned(),
        Ok(_) | Err(_) => format!("{} bytes", bytes.len()),
    }
}

/// Formats bytes as quoted text, truncated if long.
#[must_use]
pub fn quoted(bytes: &[u8]) -> String {
    let head = &bytes[..bytes.len().min(SHOWN_BYTES_MAX)];
    let more = match bytes.len() - head.len() {
        0 => String::new(),
        _ => format!("... ({} bytes)", bytes.len()),
    };
    format!("\"{}\"{more}", head.escape_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_text_is_counted() {
        assert_eq!(Plain.value(AppId(1), b"\xff\xfe"), "2 bytes");
        assert_eq!(Plain.key(AppId(1), b"line\n"), "5 bytes");
    }

    #[test]
    fn a_long_value_is_cut_and_that_is_said() {
        assert_eq!(quoted(b"a\n"), "\"a\\n\"");
        assert!(quoted(&[b'a'; 99]).ends_with("aa\"... (99 bytes)"));
    }
}
