//! Logs app panics: the first immediately, then at most one per second.

use std::time::Duration;

use peer_ring_core::actor::{Instant, Now};
use peer_ring_core::app::AppPanic;

const PAUSE: Duration = Duration::from_secs(1);
/// The maximum bytes of a command that are logged.
const COMMAND_BYTES_MAX: usize = 64;

/// The rate limiter for logging panics.
#[derive(Debug, Default)]
pub(crate) struct AppPanics {
    told_at: Option<Instant>,
    untold: u64,
}

impl AppPanics {
    /// Logs a panic, or only counts it if another was logged within `PAUSE`.
    pub fn tell(&mut self, now: Now, panic: &AppPanic) {
        if self.told_at.is_some_and(|at| now.tick.since(at) < PAUSE) {
            self.untold += 1;
            return;
        }
        self.told_at = Some(now.tick);
        let AppPanic { app, command, message } = panic;
        let command = command[..command.len().min(COMMAND_BYTES_MAX)].escape_ascii();
        let not_logged = std::mem::take(&mut self.untold);
        tracing::error!(app, %command, message, not_logged, "an app panicked; its command has failed");
    }
}
