//! Buffers answers until the end of a turn, then sends each client its answers in one message.
//!
//! A pipelining client has many commands in a turn. Waking it for each would cost more than most
//! commands do.

use tokio::sync::mpsc;

use crate::host::shard_port::CommandResult;

/// One or more answers to one client, each with its command's tag.
pub type Answers = Vec<(u64, CommandResult)>;

/// Where a client's answers go.
pub type Sender = mpsc::UnboundedSender<Answers>;

/// A list begins with room for at most this many answers.
const ROOM_MAX: usize = 64;

/// The answers of a turn.
#[derive(Default)]
pub struct Replies {
    lists: Vec<(Sender, Answers)>,
    /// The length of the last turn's longest list. Clients tend to keep their depth, so lists seldom grow.
    room: usize,
}

impl Replies {
    /// Buffers an answer until the end of the turn.
    #[inline]
    pub fn keep(&mut self, sender: Sender, tag: u64, answer: CommandResult) {
        if self.lists.last().is_none_or(|(last, _)| !last.same_channel(&sender)) {
            self.lists.push((sender, Vec::with_capacity(self.room.clamp(1, ROOM_MAX))));
        }
        let (_, answers) = self.lists.last_mut().expect("there is a list for this sender");
        answers.push((tag, answer));
    }

    /// Sends the buffered answers. The receivers may be gone.
    #[inline]
    pub fn send(&mut self) {
        let Some(longest) = self.lists.iter().map(|(_, answers)| answers.len()).max() else {
            return;
        };
        self.room = longest;
        for (sender, answers) in self.lists.drain(..) {
            drop(sender.send(answers));
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn every_client_gets_its_answers_in_order_and_at_the_end_of_the_turn() {
        let (one, mut first) = mpsc::unbounded_channel();
        let (other, mut second) = mpsc::unbounded_channel();
        let mut replies = Replies::default();
        for (sender, tag) in [(&one, 1), (&one, 2), (&other, 7), (&one, 3)] {
            replies.keep(sender.clone(), tag, Ok(Bytes::new()));
        }
        assert!(first.try_recv().is_err());
        replies.send();
        let tags = |from: &mut mpsc::UnboundedReceiver<Answers>| {
            let messages = std::iter::from_fn(|| from.try_recv().ok());
            messages.map(|it| it.iter().map(|(tag, _)| *tag).collect()).collect::<Vec<Vec<_>>>()
        };
        assert_eq!(tags(&mut first), [vec![1, 2], vec![3]]);
        assert_eq!(tags(&mut second), [vec![7]]);
    }
}
