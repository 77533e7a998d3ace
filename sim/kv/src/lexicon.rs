//! The former name of the store's formatter for flight recordings.

pub use crate::KvWords as KvLexicon;
