//! The consistencies whose records are not plain values. `app/levels.rs` runs their commands.

use crate::merge::Merge;

/// A consistency whose records are not plain values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// See [`causal`](crate::causal).
    Causal,
    /// See [`siblings`](crate::siblings).
    Siblings(Option<Merge>),
}
