//! Diagrams: the story of a run as a picture, or as text for a terminal.
//!
//! Time runs downwards. Client operations are on the left, as in Jepsen's timelines. Next is a lane
//! for each node with the messages between them, as in Lamport's diagrams. Faults are on the right:
//!
//! ```text
//!    time     clients        n1       n2       n3      faults
//!           +----------+      |        |        |
//!   0.2201  | put a=1  |----->|        |        |      # #1 begins
//!           | at n1    |      | \      |        |      #
//!           | ok       |      |   \    |        |      #
//!   0.2203  +----------+<-----|     -> | put    |      #
//! ```
//!
//! A diagram is made in three steps, one file each: selection (`scene`), positioning (`layout`) and
//! drawing (`picture`). A run with hundreds of operations is reduced to those that the violation
//! refers to and their neighbours on the same keys. Unrelated messages are omitted. Idle periods
//! are compressed and marked. The diagram lists what it omits.
//!
//! Time is not to scale. Events are just far enough apart to be legible, and later events are
//! always lower.

mod canvas;
mod layout;
mod picture;
mod scene;
mod terminal;
mod wrap;

use crate::story::Story;

/// What a diagram shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The maximum number of operations. Above it, only the blamed operations and some neighbours
    /// are shown.
    pub operations_max: usize,
    /// The maximum number of neighbours on the same keys, when not all operations are shown.
    pub neighbours_max: usize,
    /// The maximum number of messages.
    pub messages_max: usize,
    /// The maximum number of faults and other spans.
    pub spans_max: usize,
    /// Whether to show messages that belong to no operation: probes and data transfers.
    pub has_background: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            operations_max: 20,
            neighbours_max: 6,
            messages_max: 200,
            spans_max: 40,
            has_background: false,
        }
    }
}

/// Renders the story as a self-contained SVG file.
#[must_use]
pub fn svg(story: &Story, options: &Options) -> String {
    picture::draw(&scene::Scene::new(story, options))
}

/// The story as text, for a terminal.
#[must_use]
pub fn text(story: &Story, options: &Options) -> String {
    terminal::write(&scene::Scene::new(story, options))
}

#[cfg(test)]
mod tests;
