//! The audit log: who has logged in, who was refused, and who gave which order.
//!
//! The lines go to the node's log, under the target `audit`. Orders and accesses are always logged. The others are
//! limited, because a client can cause any number of them.

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::lock::lock;

const PERIOD: Duration = Duration::from_secs(10);
/// Requests are cut to this length.
const REQUEST_CHARS_MAX: usize = 256;

static REFUSED_CLIENTS: Mutex<LineBudget> = Mutex::new(LineBudget::new(100));
static LOGINS: Mutex<LineBudget> = Mutex::new(LineBudget::new(100));
/// A refused peer dials again and again.
static REFUSED_PEERS: Mutex<LineBudget> = Mutex::new(LineBudget::new(10));

/// Logs a refused request or connection. `user` must be a known user: an unknown name may be a
/// password in the wrong place.
pub fn refused(from: SocketAddr, user: Option<&str>, request: &str, why: impl Display) {
    if let Some(skipped) = take_line(&REFUSED_CLIENTS) {
        let (request, skipped) = (cut(request), (skipped > 0).then_some(skipped));
        tracing::warn!(target: "audit", %from, user, ?request, %why, skipped, "refused");
    }
}

/// Logs an order before it is carried out.
pub fn ordered(from: SocketAddr, user: &str, request: &str) {
    tracing::info!(target: "audit", %from, user, request = ?cut(request), "ordered");
}

/// Logs that a user is about to copy or destroy much data at once.
pub fn accessed(from: SocketAddr, user: &str, request: &str) {
    tracing::info!(target: "audit", %from, user, request = ?cut(request), "accessed");
}

/// Logs that a client has given a user's password.
pub(super) fn logged_in(from: SocketAddr, user: &str) {
    if let Some(skipped) = take_line(&LOGINS) {
        let skipped = (skipped > 0).then_some(skipped);
        tracing::info!(target: "audit", %from, user, skipped, "logged in");
    }
}

/// Logs a connection to the port for peers that did not prove to be one.
pub(crate) fn refused_peer(from: SocketAddr, why: impl Display) {
    if let Some(skipped) = take_line(&REFUSED_PEERS) {
        let skipped = (skipped > 0).then_some(skipped);
        tracing::warn!(target: "audit", %from, %why, skipped, "a peer is refused");
    }
}

fn cut(text: &str) -> &str {
    text.char_indices().nth(REQUEST_CHARS_MAX).map_or(text, |(end, _)| &text[..end])
}

fn take_line(budget: &Mutex<LineBudget>) -> Option<u64> {
    lock(budget).take(Instant::now())
}

/// Limits the lines of one kind in each period.
struct LineBudget {
    lines_max: u32,
    lines: u32,
    skipped: u64,
    since: Option<Instant>,
}

impl LineBudget {
    const fn new(lines_max: u32) -> Self {
        Self { lines_max, lines: 0, skipped: 0, since: None }
    }

    /// If a line may be logged, returns how many were skipped before it.
    fn take(&mut self, now: Instant) -> Option<u64> {
        if self.since.is_none_or(|since| now.duration_since(since) >= PERIOD) {
            (self.since, self.lines) = (Some(now), 0);
        }
        if self.lines == self.lines_max {
            self.skipped += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.skipped))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_counted_and_not_logged() {
        let (mut budget, now) = (LineBudget::new(2), Instant::now());
        assert_eq!([now; 5].map(|at| budget.take(at)), [Some(0), Some(0), None, None, None]);
        assert_eq!([now + PERIOD; 3].map(|at| budget.take(at)), [Some(3), Some(0), None]);
    }
}
