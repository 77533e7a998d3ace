//! Signal handling. The first SIGINT or SIGTERM requests a graceful stop, and the second stops
//! immediately. SIGHUP requests a configuration reload.

use std::io;
use std::time::{Duration, Instant};

use tokio::signal::unix::{Signal, SignalKind, signal};

/// Signals of the same kind within this interval count as one: `timeout` and some service managers
/// signal the process and then its group.
const ONE: Duration = Duration::from_millis(250);

/// A stop signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopSignal {
    /// Ctrl-C.
    Interrupt,
    /// SIGTERM, which service managers send.
    Terminate,
}

impl StopSignal {
    /// The exit code of a process that a signal ended.
    #[must_use]
    pub fn exit_code(self) -> i32 {
        match self {
            Self::Interrupt => 130,
            Self::Terminate => 143,
        }
    }
}

/// Receives SIGINT and SIGTERM. Once it is created, they no longer terminate the process.
pub struct Signals {
    interrupt: Signal,
    terminate: Signal,
    last: LastSignal,
}

/// The last signal and its arrival time.
#[derive(Default)]
struct LastSignal(Option<(StopSignal, Instant)>);

impl LastSignal {
    /// Returns whether a signal is distinct from the last one, and records it if so.
    fn differs(&mut self, asked: StopSignal, now: Instant) -> bool {
        let is_same = self.0.is_some_and(|(last, at)| last == asked && now - at < ONE);
        if !is_same {
            self.0 = Some((asked, now));
        }
        !is_same
    }
}

impl Signals {
    /// Installs the signal handlers.
    ///
    /// # Errors
    /// The handlers cannot be installed.
    pub fn new() -> io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            last: LastSignal::default(),
        })
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) -> StopSignal {
        loop {
            let asked = tokio::select! {
                biased;
                _ = self.interrupt.recv() => StopSignal::Interrupt,
                _ = self.terminate.recv() => StopSignal::Terminate,
            };
            if self.last.differs(asked, Instant::now()) {
                return asked;
            }
        }
    }
}

/// Receives SIGHUP. Once it is created, SIGHUP no longer terminates the process.
pub struct Hangups(Signal);

impl Hangups {
    /// Installs the signal handler.
    ///
    /// # Errors
    /// The handler cannot be installed.
    pub fn new() -> io::Result<Self> {
        Ok(Self(signal(SignalKind::hangup())?))
    }

    /// Waits for the next SIGHUP.
    pub async fn next(&mut self) {
        // The stream never ends, because the handler is never removed.
        let _ = self.0.recv().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_of_one_kind_within_a_moment_are_one() {
        let (mut last, start) = (LastSignal::default(), Instant::now());
        assert!(last.differs(StopSignal::Terminate, start));
        assert!(!last.differs(StopSignal::Terminate, start + ONE / 2));
        assert!(last.differs(StopSignal::Terminate, start + ONE), "a second one");
        assert!(last.differs(StopSignal::Interrupt, start + ONE), "another one");
    }
}
