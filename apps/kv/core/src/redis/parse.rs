//! Parses a command into an [`Op`], by the handler in its row.

use bytes::Bytes;
use peer_ring_core::actor::Wall;
use peer_ring_fronts::Request;
use peer_ring_fronts::resp::arguments::Arguments;

use crate::redis::row::{Handler, Row};
use crate::redis::times::integer;
use crate::redis::{Call, CommandError, KeyOp, Op, Query, Words};

/// A command that is to be parsed. It has as many words as its row takes.
pub struct Input<'a> {
    pub row: &'static Row,
    pub source: Source<'a>,
    /// The time from which a time to live counts.
    pub wall: Wall,
}

/// Who has sent a command's words.
pub enum Source<'a> {
    Client(&'a Request),
    Script(&'a [Bytes]),
}

impl Input<'_> {
    /// Parses it. `None` if it is a script, or needs a connection or the whole cluster.
    #[inline]
    pub fn op(&self) -> Result<Option<Op>, CommandError> {
        match self.row.handler {
            Handler::Parse(parse) | Handler::Spread(parse, _) => parse(self).map(Some),
            Handler::Run(_) | Handler::RunOnKeys(_) => {
                Ok(Some(Op::Collection(Words::new(self.row, self.all(0..self.count())).into())))
            }
            Handler::Script(_) | Handler::Plan(_) | Handler::Level(_) | Handler::Session(_) => {
                Ok(None)
            }
        }
    }

    /// `op` on its first argument.
    #[inline]
    pub(super) fn on_key(&self, op: KeyOp) -> Result<Op, CommandError> {
        Ok(Op::Key(self.kept(1), op))
    }

    /// `query` about its first argument.
    #[inline]
    pub(super) fn read(&self, query: Query) -> Result<Op, CommandError> {
        self.on_key(KeyOp::Read(query))
    }

    /// All its arguments.
    pub(super) fn keys(&self) -> Vec<Bytes> {
        self.all(1..self.count())
    }

    pub(super) fn integer(&self, index: usize) -> Result<i64, CommandError> {
        integer(self.word(index))
    }
}

impl Arguments for Input<'_> {
    #[inline]
    fn count(&self) -> usize {
        match self.source {
            Source::Client(request) => request.count(),
            Source::Script(words) => words.count(),
        }
    }

    #[inline]
    fn word(&self, index: usize) -> &[u8] {
        match self.source {
            Source::Client(request) => request.word(index),
            Source::Script(words) => words.word(index),
        }
    }

    #[inline]
    fn kept(&self, index: usize) -> Bytes {
        match self.source {
            Source::Client(request) => request.kept(index),
            Source::Script(words) => words.kept(index),
        }
    }
}

/// Parses the keys and arguments of `EVAL` or a variant. `source` gives the script.
pub fn call(
    words: &Input<'_>,
    source: impl FnOnce() -> Result<Bytes, CommandError>,
) -> Result<Call, CommandError> {
    let count = usize::try_from(integer(words.word(2))?).map_err(|_| CommandError::NegativeKeys)?;
    if count > words.count() - 3 {
        return Err(CommandError::TooManyKeys);
    }
    let (keys, arguments) = (words.all(3..3 + count), words.all(3 + count..words.count()));
    let (source, may_write) = (source()?, words.row.writes());
    // A script that says that it only reads is a query too.
    #[cfg(feature = "lua")]
    let may_write = may_write && !matches!(super::script::may_write(&source), Ok(false));
    Ok(Call { source, keys, arguments, may_write })
}
