//! A reply of the store, as a client reads it.

use std::fmt;

/// What fills up a word that ends with `*`.
pub(crate) const FILLER: char = '.';

/// A reply of the store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Told {
    /// No value.
    Nil,
    /// A string, a status or a number.
    Word(String),
    /// An array.
    List(Vec<Told>),
    /// An error, by its code.
    Error(String),
}

impl Told {
    pub(crate) fn word(word: impl ToString) -> Self {
        Self::Word(word.to_string())
    }

    pub(crate) fn words(words: impl IntoIterator<Item = impl ToString>) -> Self {
        Self::List(words.into_iter().map(Self::word).collect())
    }

    /// Reads RESP2, in which no string has a line break. A word of `value_bytes` gets its `*` back.
    pub(crate) fn read<'a>(lines: &mut impl Iterator<Item = &'a str>, value_bytes: usize) -> Self {
        match lines.next().and_then(|line| line.split_at_checked(1)) {
            Some(("$" | "*", "-1")) => Self::Nil,
            Some(("+" | ":", word)) => Self::word(word),
            Some(("-", error)) => Self::Error(error.split(' ').take(1).collect()),
            Some(("$", _)) => match lines.next().unwrap_or_default() {
                word if word.len() == value_bytes && word.ends_with(FILLER) => {
                    Self::Word(format!("{}*", word.trim_end_matches(FILLER)))
                }
                word => Self::word(word),
            },
            Some(("*", count)) => {
                let count = count.parse().expect("an array has a length");
                Self::List((0..count).map(|_: usize| Self::read(lines, value_bytes)).collect())
            }
            other => panic!("{other:?} is not RESP2"),
        }
    }

    /// Whether `word` is in it.
    pub(crate) fn has(&self, word: &str) -> bool {
        match self {
            Self::Word(it) => it == word,
            Self::List(all) => all.iter().any(|it| it.has(word)),
            Self::Nil | Self::Error(_) => false,
        }
    }
}

impl fmt::Display for Told {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nil => f.write_str("nil"),
            Self::Word(word) => f.write_str(word),
            Self::List(all) => {
                write!(f, "[{}]", all.iter().map(Self::to_string).collect::<Vec<_>>().join(" "))
            }
            Self::Error(code) => write!(f, "-{code}"),
        }
    }
}
