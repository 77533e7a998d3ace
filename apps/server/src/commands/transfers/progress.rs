//! Progress of a ring change: a bar in a terminal, periodic lines otherwise.

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use peer_ring::admin::api::Moving;

use crate::exit::complain;
use crate::table::thousands;

/// How often a line is written where there is no terminal.
const LINE_EVERY: Duration = Duration::from_secs(3);

/// The progress display of a ring change.
pub struct TransferProgressBars {
    bar: ProgressBar,
    is_terminal: bool,
    /// The highest number of pending replicas seen so far.
    most: u64,
    last_line: Option<Instant>,
}

impl TransferProgressBars {
    /// Creates a display that shows nothing yet.
    pub fn new() -> Self {
        let is_terminal = Self::is_terminal();
        let target = match is_terminal {
            true => ProgressDrawTarget::stderr(),
            false => ProgressDrawTarget::hidden(),
        };
        let style = ProgressStyle::with_template("[{bar:40}] {pos} of {len} replicas  {msg}");
        let style = style.unwrap_or_else(|_| ProgressStyle::default_bar()).progress_chars("=> ");
        let bar = ProgressBar::with_draw_target(Some(0), target).with_style(style);
        Self { bar, is_terminal, most: 0, last_line: None }
    }

    /// Whether there is a terminal for a bar.
    pub fn is_terminal() -> bool {
        std::io::stderr().is_terminal()
    }

    /// Updates the display.
    pub fn show(&mut self, moving: &Moving) {
        let left = moving.pending() + moving.strays();
        self.most = self.most.max(left);
        let told = message(moving);
        if self.is_terminal {
            self.bar.set_length(self.most);
            self.bar.set_position(self.most - left);
            self.bar.set_message(told);
        } else if self.last_line.is_none_or(|at| at.elapsed() >= LINE_EVERY) {
            self.last_line = Some(Instant::now());
            let (done, most) = (thousands(self.most - left), thousands(self.most));
            match self.most {
                0 => complain(told),
                _ => complain(format_args!("{done} of {most} replicas, {told}")),
            }
        }
    }

    /// Ends the display.
    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }
}

/// Describes the ring, the nodes it waits for, and why a transfer is stuck.
fn message(moving: &Moving) -> String {
    let state = if moving.is_moving { "moving" } else { "settled" };
    let waits = moving.nodes().filter(|node| node.pending.is_some_and(|pending| pending > 0));
    let waits: Vec<_> = waits.map(|node| node.name.as_str()).collect();
    let mut text = format!("ring {} {state}", moving.epoch);
    if !waits.is_empty() {
        text += &format!(", filling {}", waits.join(", "));
    }
    if let Some(reason) = &moving.stuck {
        text += &format!("; {reason}");
    } else if let Some((_, waits)) = moving.blocked().next() {
        text += &format!("; {}", waits.reason);
    }
    text
}
