//! Adds to a story what only the run knows: its clients, and the operations behind a violation.

use std::collections::{BTreeMap, BTreeSet};

use crate::check::Violation;
use crate::story::Story;
use crate::story::names::{call, client, says};
use crate::subject::journal::Journal;
use crate::world::time::Time;

/// The minimum length of a word to search for in a checker's message.
const WORD_LETTERS_MIN: usize = 4;

impl Story {
    /// Names the clients and records the violation. Blames the calls that the checker names, as in
    /// `call #12`, and the calls that wrote the versions it mentions. A call's caller id is its
    /// index in the journal.
    pub fn explain<C, R>(&mut self, journal: &Journal<C, R>, violation: Option<&Violation>) {
        let mut guilty = Vec::new();
        for (place, entry) in (0..).zip(journal.entries()) {
            if let Some(operation) = self.operation_mut(place) {
                operation.client = Some(client(entry.client));
                operation.call = Some(entry.id);
            }
            if violation.is_some_and(|violation| says(&violation.text, &call(entry.id))) {
                guilty.push(place);
            }
        }
        let Some(Violation { class, checker, text }) = violation else {
            return;
        };
        let writes = self.names.writes_in(text);
        let wrote: Vec<_> = writes.iter().map(|(_, id, _)| *id).collect();
        let written =
            writes.iter().map(|(version, _, asked)| format!("\nwritten {version}: {asked}"));
        let told = text.to_owned() + &written.collect::<String>();
        self.accuse(class.as_str(), checker, &told, guilty);
        let Some(violation) = &mut self.violation else {
            return;
        };
        for operation in &mut self.operations {
            operation.is_guilty |= wrote.contains(&operation.id);
            if operation.is_guilty || names(text, &operation.text) {
                violation.keys.insert(operation.key);
                violation.partitions.insert(operation.partition);
            }
        }
        let partition = number_after("partition ", text);
        violation.partitions.extend(partition.and_then(|it| u16::try_from(it).ok()));
        if violation.partitions.is_empty() {
            violation.ring = number_after("ring ", text).or_else(|| number_after("epoch ", text));
            self.accuse_votes(&told);
        }
    }

    /// For a wrong vote, blames the voter's messages about the ballots named in `text`. The
    /// detection time is when the voter has sent a message about each ballot.
    fn accuse_votes(&mut self, text: &str) {
        let Some(violation) = self.violation.as_mut().filter(|violation| violation.ring.is_some())
        else {
            return;
        };
        let named: BTreeSet<_> = text.split([' ', ',', ';']).collect();
        let voter = text.split(' ').next();
        let mut first: BTreeMap<String, Time> = BTreeMap::new();
        for message in &mut self.messages {
            let is_by_voter = self.nodes.get(message.from.at()).map(String::as_str) == voter;
            let mut words = message.label.split(' ');
            let ballot = words.find(|word| word.contains('/') && named.contains(word));
            if let Some(ballot) = ballot.filter(|_| is_by_voter && message.ring == violation.ring) {
                first.entry(ballot.to_owned()).or_insert(message.sent);
                message.is_guilty = true;
            }
        }
        violation.at = first.into_values().max().unwrap_or(violation.at);
    }
}

/// The number that follows `word` in `text`.
fn number_after(word: &str, text: &str) -> Option<u64> {
    let (_, rest) = text.split_once(word)?;
    rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

/// Whether a checker's message and an operation share a name with letters and digits, such as a
/// simulated key.
fn names(text: &str, operation: &str) -> bool {
    let ends_word = |letter: char| !letter.is_alphanumeric() && letter != '-' && letter != '_';
    let is_name = |word: &&str| {
        word.len() >= WORD_LETTERS_MIN
            && word.contains(|letter: char| letter.is_ascii_digit())
            && word.contains(char::is_alphabetic)
    };
    let mut wanted = operation.split(ends_word).filter(is_name);
    wanted.any(|word| text.split(ends_word).any(|said| said == word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_not_taken_for_another_that_begins_like_it() {
        assert!(names("record key-12: n1 holds", "get key-12"));
        assert!(!names("record key-12: n1 holds", "get key-1"));
        assert!(names("key-12 and key-1", "put key-1 = 77"));
        assert!(!names("n1 holds 77", "put a = 77"));
    }
}
