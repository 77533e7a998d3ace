//! A command that travels as its words, and is parsed where it runs.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::redis::row::Row;

/// The words of one command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Words {
    /// They begin with its name.
    pub words: Vec<Bytes>,
    /// The indices of its keys. They are not sent to the owner.
    #[serde(skip)]
    pub keys: smallvec::SmallVec<[u32; 2]>,
    /// Nor is this: the owner finds it in the first word.
    #[serde(skip)]
    pub name: Option<&'static Row>,
}

impl Words {
    /// `words` are as many as `row` takes.
    pub fn new(row: &'static Row, words: Vec<Bytes>) -> Self {
        let keys = row.spec.keys.of(&words[..]).map(|at| at as u32).collect();
        Self { words, keys, name: Some(row) }
    }

    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.keys.iter().map(|at| &self.words[*at as usize])
    }

    /// Whether it may write. Words that another node has sent are taken to.
    pub fn writes(&self) -> bool {
        self.row().is_none_or(Row::writes)
    }

    pub fn bytes(&self) -> usize {
        self.words.iter().map(|word| word.len() + 4).sum()
    }
}
