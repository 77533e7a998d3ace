//! Computes the position of every element.
//!
//! Events are sorted by time. Each gets the smallest y coordinate that is not above the previous
//! event and that leaves room for labels between the same two lanes, boxes in the same column, and
//! text beside the faults. So nothing overlaps by construction, and no search for free space is
//! needed.

mod across;
mod down;

use std::time::Duration;

use crate::story::diagram::scene::Scene;
use crate::world::time::Time;

/// The height of a line of text, in pixels.
pub const LINE: i32 = 15;
/// The width of a monospace character in pixels, rounded up.
pub const LETTER: i32 = 7;
/// The width of the box of an operation.
pub const BOX: i32 = 200;
/// The distance from the sender to the cross that marks a lost message.
pub const LOST_AFTER: i32 = 26;

/// The positions of a scene's elements. The origin is the top left corner.
pub struct DiagramLayout {
    /// The right edge.
    pub width: i32,
    /// The bottom edge.
    pub height: i32,
    /// The lanes of nodes.
    pub lanes: Vec<i32>,
    /// The columns of operations: their left edges and names.
    pub columns: Vec<(i32, String)>,
    /// The operations.
    pub boxes: Vec<OperationBox>,
    /// The messages.
    pub arrows: Vec<Arrow>,
    /// The spans.
    pub bars: Vec<Bar>,
    /// Where text beside the faults begins.
    pub faults_text: i32,
    /// The time labels and their positions.
    pub ticks: Vec<(i32, Time)>,
    /// The positions and durations of compressed idle periods.
    pub idle: Vec<(i32, Duration)>,
    /// The position at which the violation was detected.
    pub violation: Option<i32>,
}

/// An operation's box.
#[derive(Clone, Default)]
pub struct OperationBox {
    /// The column index.
    pub column: usize,
    /// The top edge, at the invocation time.
    pub top: i32,
    /// Its bottom.
    pub bottom: i32,
    /// Whether the bottom edge marks the reply.
    pub is_answered: bool,
    /// The text in the box.
    pub lines: Vec<String>,
}

/// A message's arrow.
#[derive(Clone, Default)]
pub struct Arrow {
    /// Where it starts.
    pub sent: i32,
    /// One end per arrival, or a single end if the message is lost.
    pub ends: Vec<i32>,
    /// The label at each end.
    pub labels: Vec<String>,
}

/// The bar of a span.
#[derive(Clone, Default)]
pub struct Bar {
    /// Where it begins.
    pub top: i32,
    /// Where it ends.
    pub bottom: i32,
    /// Where the text beside it begins.
    pub text: i32,
    /// The horizontal centre.
    pub x: i32,
    /// The text at its start.
    pub lines: Vec<String>,
    /// Whether its end is shown with its own label.
    pub has_end: bool,
}

impl DiagramLayout {
    /// Lays out a scene.
    pub fn new(scene: &Scene<'_>) -> Self {
        let mut layout = Self::across(scene);
        layout.go_down(scene);
        layout
    }
}

/// Converts a count for pixel arithmetic.
pub fn count(count: usize) -> i32 {
    i32::try_from(count.min(1 << 16)).expect("at most 65,536")
}
