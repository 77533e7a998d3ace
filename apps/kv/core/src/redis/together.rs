//! Runs commands that follow each other on one collection, such as the pushes of a pipeline, without writing it
//! in between. Reads run together too, but not with writes.

use bytes::Bytes;
use peer_ring_fronts::KeyPositions;

use crate::open_collection::KeptOpen;
use crate::redis::row::Row;
use crate::redis::run::Runner;
use crate::redis::{Op, Value, Words};

/// The most commands that run together. They hold every page that they have read.
const COMMANDS_MAX: usize = 64;

/// Nothing was written, and so many commands are to run one by one.
pub(super) struct OneByOne(pub usize);

impl Runner<'_, '_, '_> {
    /// Runs the first of `ops`, and returns their replies, which have at most `room` bytes.
    pub(super) fn run_together(&mut self, ops: &[Op], room: usize) -> Result<Vec<Value>, OneByOne> {
        // A history has an update for each command.
        let is_worth_it = ops.len() > 1 && !self.keys.is_logged();
        let mut all = ops.iter().take(COMMANDS_MAX).map_while(with_only_key);
        let first @ (_, first_row, key) =
            is_worth_it.then(|| all.next()).flatten().ok_or(OneByOne(1))?;
        let others =
            all.take_while(|(_, row, other)| *other == key && row.writes() == first_row.writes());
        let store = self.lend().reading_at_most(room);
        let (kept, mut replies, mut bytes) = (KeptOpen::new(&store), Vec::new(), 0);
        for (words, row, _) in std::iter::once(first).chain(others) {
            let reply = words.run_as(row, &kept).ok();
            bytes += reply.as_ref().map_or(0, Value::bytes);
            replies.push(reply.filter(|_| bytes <= room).ok_or(OneByOne(replies.len() + 1))?);
            if !kept.takes_more() {
                break;
            }
        }
        kept.close().or(Err(OneByOne(replies.len())))?;
        Ok(replies)
    }
}

/// The words, the row and the key of a command that opens one collection, and commits it.
fn with_only_key(op: &Op) -> Option<(&Words, &'static Row, &Bytes)> {
    let Op::Collection(words) = op else { return None };
    let row = words.row().filter(|row| row.may_run_together)?;
    // If it names several streams, it fails when it opens the second.
    let at = if row.spec.keys == KeyPositions::Streams { words.words.len() - 2 } else { 1 };
    Some((words, row, &words.words[at]))
}
