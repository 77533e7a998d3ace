//! The scripts that this node's clients have sent, by their digests, and `SCRIPT`.
//!
//! They are kept in memory only. A client that gets `NOSCRIPT` sends the text again.

use std::collections::{BTreeMap, VecDeque};
use std::sync::PoisonError;

use bytes::Bytes;
use peer_ring_fronts::Request;
use peer_ring_fronts::resp::arguments::Arguments;

use crate::redis::{CommandError, Value};

/// Beyond this many bytes, the oldest scripts are forgotten.
const BYTES_MAX: usize = 16 << 20;
/// What a script takes besides its text.
const OVERHEAD_BYTES: usize = 256;

#[derive(Default)]
#[expect(
    clippy::disallowed_types,
    reason = "the sessions of a front share it, and no actor has it"
)]
pub struct Scripts(std::sync::RwLock<Known>);

#[derive(Default)]
struct Known {
    sources: BTreeMap<Vec<u8>, Bytes>,
    oldest_first: VecDeque<Vec<u8>>,
    bytes: usize,
}

impl Scripts {
    pub fn find(&self, digest: &[u8]) -> Option<Bytes> {
        let known = self.0.read().unwrap_or_else(PoisonError::into_inner);
        // Clients send it back in lower case, as they got it.
        let source = known.sources.get(digest);
        source.or_else(|| known.sources.get(&digest.to_ascii_lowercase())).cloned()
    }

    /// Keeps a script, and returns its digest. The error is the reply that says why it is none.
    #[cfg(feature = "lua")]
    pub fn add(&self, source: &[u8]) -> Result<String, Value> {
        let digest = crate::redis::script::digest(source);
        if self.find(digest.as_bytes()).is_none() {
            crate::redis::script::check(source)?;
            self.0.write().unwrap_or_else(PoisonError::into_inner).add(digest.as_bytes(), source);
        }
        Ok(digest)
    }

    #[cfg(not(feature = "lua"))]
    pub fn add(&self, _: &[u8]) -> Result<String, Value> {
        Err(CommandError::NoLua.into())
    }

    /// The reply to `SCRIPT`.
    pub fn command(&self, request: &Request) -> Value {
        let is_mode = |at| request.is(at, "ASYNC") || request.is(at, "SYNC");
        match (&request.word(1).to_ascii_uppercase()[..], request.count()) {
            (b"LOAD", 3) => {
                self.add(request.word(2)).map_or_else(|error| error, |it| Value::Bulk(it.into()))
            }
            (b"LOAD", _) => CommandError::WrongArity("script|load").into(),
            (b"EXISTS", 2) => CommandError::WrongArity("script|exists").into(),
            (b"EXISTS", _) => {
                let exists = |digest| Value::Integer(self.find(digest).is_some().into());
                Value::Array(request.iter().skip(2).map(exists).collect())
            }
            (b"FLUSH", count) if count == 2 || count == 3 && is_mode(2) => {
                *self.0.write().unwrap_or_else(PoisonError::into_inner) = Known::default();
                Value::OK
            }
            (b"FLUSH", _) => CommandError::Syntax.into(),
            (b"KILL", _) => Value::Error("NOTBUSY No scripts in execution right now.".into()),
            (b"HELP", _) => {
                let lines = ["SCRIPT EXISTS sha1 ...", "SCRIPT FLUSH", "SCRIPT LOAD script"];
                Value::Array(lines.map(|line| Value::Status(line.into())).into())
            }
            _ => CommandError::UnknownSubcommand { command: "SCRIPT", given: request.quoted(1) }
                .into(),
        }
    }
}

impl Known {
    #[cfg_attr(not(feature = "lua"), expect(dead_code, reason = "no script is ever kept"))]
    fn add(&mut self, digest: &[u8], source: &[u8]) {
        if self.sources.insert(digest.to_vec(), Bytes::copy_from_slice(source)).is_none() {
            self.oldest_first.push_back(digest.to_vec());
            self.bytes += source.len() + OVERHEAD_BYTES;
        }
        while self.bytes > BYTES_MAX
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.bytes -= self.sources.remove(&oldest).map_or(0, |it| it.len() + OVERHEAD_BYTES);
        }
    }
}
