//! Runs commands that follow each other on one collection, such as the pushes of a pipeline, without writing it
//! in between.

use bytes::Bytes;
use peer_ring_fronts::KeyPositions;

use crate::open_collection::KeptOpen;
use crate::redis::run::Runner;
use crate::redis::{Op, Value, Words};

/// The most commands that run together. They hold every page that they have read.
const COMMANDS_MAX: usize = 64;

/// Nothing was written, and so many commands are to run one by one.
pub(super) struct OneByOne(pub usize);

impl Runner<'_, '_, '_> {
    /// Runs the first of `ops`, and returns their replies, which have at most `room` bytes.
    pub(super) fn run_together(&mut self, ops: &[Op], room: usize) -> Result<Vec<Value>, OneByOne> {
        let all = ops.iter().take(COMMANDS_MAX).map_while(with_only_key);
        // A history has an update for each command.
        let is_worth_it = ops.len() > 1 && !self.keys.is_logged();
        let (_, key) = is_worth_it.then(|| all.clone().next()).flatten().ok_or(OneByOne(1))?;
        let store = self.lend().reading_at_most(room);
        let (kept, mut replies, mut bytes) = (KeptOpen::new(&store), Vec::new(), 0);
        for (words, _) in all.take_while(|(_, other)| *other == key) {
            let reply = words.run(&kept).ok();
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

/// The words and the key of a command that opens one collection, and commits it.
fn with_only_key(op: &Op) -> Option<(&Words, &Bytes)> {
    let Op::Collection(words) = op else { return None };
    let row = words.row().filter(|row| row.may_run_together)?;
    // If it names several streams, it fails when it opens the second.
    let at = if row.spec.keys == KeyPositions::Streams { words.words.len() - 2 } else { 1 };
    Some((words, &words.words[at]))
}
