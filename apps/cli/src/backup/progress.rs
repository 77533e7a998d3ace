//! Progress of a backup or a restore: a bar in a terminal, periodic lines otherwise.

use std::cell::Cell;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};

use crate::exit::complain;
use crate::table::thousands;

/// How often a line is written where there is no terminal.
const LINE_EVERY: Duration = Duration::from_secs(10);

/// A progress display on standard error. Dropping it clears the bar.
pub struct BackupProgress {
    bar: ProgressBar,
    goal: String,
    last_line: Cell<Instant>,
}

impl BackupProgress {
    /// A display that counts up to `total` `units`.
    pub fn new(total: u64, units: &str) -> Self {
        let goal = format!("{} {units}", thousands(total));
        let style = ProgressStyle::with_template("[{bar:40}] {human_pos} of {msg}, {eta} left");
        let style = style.expect("the template is valid").progress_chars("=> ");
        let bar = ProgressBar::new(total).with_style(style).with_message(goal.clone());
        Self { bar, goal, last_line: Cell::new(Instant::now()) }
    }

    /// Counts `more` units as done.
    pub fn advance(&self, more: u64) {
        self.bar.inc(more);
        if self.bar.is_hidden() && self.last_line.get().elapsed() >= LINE_EVERY {
            self.last_line.set(Instant::now());
            complain(format_args!("{} of {}", thousands(self.bar.position()), self.goal));
        }
    }
}

/// A number of keys in words: `1 key`, `2,000 keys`.
pub fn keys(count: u64) -> String {
    format!("{} {}", thousands(count), if count == 1 { "key" } else { "keys" })
}
