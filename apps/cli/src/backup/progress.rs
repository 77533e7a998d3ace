//! Progress of a backup, a restore or a check: a bar in a terminal, periodic lines otherwise.

use std::cell::Cell;
use std::fmt::Display;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};

use crate::exit::{complain, say};
use crate::table::thousands;

/// How often a line is written where there is no terminal.
const LINE_EVERY: Duration = Duration::from_secs(10);

const SHOWN_KEY_BYTES_MAX: usize = 1_024;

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

    /// Writes a line to standard output, above the bar.
    pub fn say(&self, line: impl Display) {
        self.bar.suspend(|| say(line));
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

/// A number of an app's records in words.
pub fn records(count: u64) -> String {
    format!("{} {}", thousands(count), if count == 1 { "record" } else { "records" })
}

/// A key in words, escaped as `redis-cli` reads it: `"users" in default`. A very long one is cut.
pub fn key_in(namespace: &str, key: &[u8]) -> String {
    let shown = &key[..key.len().min(SHOWN_KEY_BYTES_MAX)];
    let cut = if shown.len() < key.len() { "..." } else { "" };
    format!("\"{}\"{cut} in {namespace}", shown.escape_ascii())
}
