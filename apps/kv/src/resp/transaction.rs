//! `MULTI` and related commands. Transactions are not supported yet, so every command inside one is
//! rejected.
//!
//! A client sends `MULTI`, its commands and `EXEC`, often together, and treats the reply to `EXEC`
//! as the outcome. So no command in between may run. `MULTI` itself succeeds. Otherwise the client
//! would assume that no transaction is open and never end it, and its later commands would be
//! rejected. Redis behaves the same way when it rejects each command at queue time, and client
//! libraries know how to report that.

use super::command::Name;
use super::refusal::RequestRefusal;
use super::reply::Writer;

/// Whether a client is between `MULTI` and `EXEC`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Transaction {
    /// No transaction is open.
    #[default]
    None,
    /// No transaction is open, but the client is watching keys for the next one.
    Watching,
    /// A transaction is open and has no commands yet.
    Open,
    /// A transaction is open, but a command was rejected or watched keys may have changed.
    Aborted,
}

impl Transaction {
    /// Whether this command may run now. In a transaction, only commands that end or control it may
    /// run.
    #[inline]
    pub(super) fn admits(self, name: Name) -> bool {
        matches!(self, Self::None | Self::Watching)
            || matches!(
                name,
                Name::Multi | Name::Exec | Name::Discard | Name::Watch | Name::Reset | Name::Quit
            )
    }

    /// Records that a command was rejected.
    pub(super) fn abort(&mut self) {
        if *self == Self::Open {
            *self = Self::Aborted;
        }
    }

    /// Answers `MULTI`, `EXEC`, `DISCARD`, `WATCH` and `UNWATCH`.
    ///
    /// # Errors
    /// [`RequestRefusal`] if the request is rejected. No reply has been written.
    pub(super) fn say(
        &mut self,
        name: Name,
        writer: &mut Writer<'_>,
    ) -> Result<(), RequestRefusal> {
        let is_open = matches!(self, Self::Open | Self::Aborted);
        *self = match name {
            Name::Multi if is_open => return Err(RequestRefusal::NestedMulti),
            Name::Multi if *self == Self::Watching => Self::Aborted,
            Name::Multi => Self::Open,
            Name::Exec if !is_open => return Err(RequestRefusal::WithoutMulti { command: "EXEC" }),
            Name::Exec if *self == Self::Aborted => {
                *self = Self::None;
                return Err(RequestRefusal::TransactionAborted);
            }
            Name::Exec => {
                *self = Self::None;
                writer.array(0);
                return Ok(());
            }
            Name::Discard if !is_open => {
                return Err(RequestRefusal::WithoutMulti { command: "DISCARD" });
            }
            Name::Watch if is_open => return Err(RequestRefusal::WatchInsideMulti),
            Name::Watch => Self::Watching,
            // Only DISCARD and UNWATCH remain.
            _ => Self::None,
        };
        writer.simple("OK");
        Ok(())
    }
}
