//! What is left to one run of a script, and why it was stopped.
//!
//! Work is counted in **steps**: one for each instruction of Lua, and more for the bytes that a command or a library
//! function handles. So a node that is paused or starved stops no script.
//!
//! Lua cannot report what joining or comparing two strings costs. A server bounds that by the thread's CPU time.

use std::cell::Cell;

use super::{error, failure};
use crate::redis::Value;

pub(super) const STEPS_MAX: u64 = 5_000_000;
/// So many bytes take about as long as an instruction.
pub(super) const COPIED_BYTES_A_STEP: u64 = 256;
pub(super) const PARSED_BYTES_A_STEP: u64 = 8;
const CPU_MS_MAX: u64 = 400;

#[derive(Default)]
pub(super) struct Budget {
    steps: Cell<u64>,
    cpu: cpu::Meter,
    /// The error reply, once the script is stopped.
    stop: Cell<Option<Value>>,
    has_missed: Cell<bool>,
}

impl Budget {
    pub fn new() -> Self {
        let budget = Self::default();
        budget.renew();
        budget
    }

    pub fn renew(&self) {
        self.steps.set(STEPS_MAX);
        self.cpu.start();
        self.stop.take();
        self.has_missed.set(false);
    }

    /// # Errors
    /// The script is stopped, by this call or an earlier one.
    pub fn spend(&self, steps: u64) -> mlua::Result<()> {
        self.steps.set(self.steps.get().saturating_sub(steps));
        if self.steps.get() > 0 && !self.cpu.is_over(CPU_MS_MAX) {
            return Ok(());
        }
        Err(self.stop(error(format_args!(
            "ERR the script was stopped: it may take {STEPS_MAX} steps, and {CPU_MS_MAX} ms of CPU"
        ))))
    }

    /// Stops the script, and returns the error that unwinds it. The first reason counts.
    pub fn stop(&self, reply: Value) -> mlua::Error {
        self.steps.set(0);
        self.stop.set(self.stop.take().or(Some(reply)));
        mlua::Error::runtime("stopped")
    }

    /// Stops the script if `result` is a lack of memory or a [limit](super::limit).
    pub fn guard<T>(&self, result: mlua::Result<T>) -> mlua::Result<T> {
        result.map_err(|cause| if is_a_limit(&cause) { self.stop(failure(&cause)) } else { cause })
    }

    pub fn take_stop(&self) -> Option<Value> {
        self.stop.take()
    }

    /// Notes that the script has asked for something that only Redis may have or do.
    pub fn note_missed(&self) {
        self.has_missed.set(true);
    }

    pub fn has_missed(&self) -> bool {
        self.has_missed.get()
    }
}

fn is_a_limit(cause: &mlua::Error) -> bool {
    match cause {
        mlua::Error::CallbackError { cause, .. } => is_a_limit(cause),
        other => matches!(other, mlua::Error::MemoryError(_) | mlua::Error::ExternalError(_)),
    }
}

#[cfg(all(feature = "cpu-limit", unix))]
#[expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the feature asks for a clock"
)]
mod cpu {
    use std::cell::Cell;
    use std::time::{Duration, Instant};

    use rustix::time::{ClockId, clock_gettime};

    /// Reading the CPU time is a system call. Most scripts end before this, and never make it.
    const READ_AFTER: Duration = Duration::from_millis(10);

    #[derive(Default)]
    pub struct Meter {
        began: Cell<Option<Instant>>,
        first_reading: Cell<Option<Duration>>,
    }

    impl Meter {
        pub fn start(&self) {
            self.began.set(Some(Instant::now()));
            self.first_reading.take();
        }

        pub fn is_over(&self, ms_max: u64) -> bool {
            let read =
                || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default();
            let (elapsed, max) =
                (self.began.get().map(|it| it.elapsed()), Duration::from_millis(ms_max));
            match self.first_reading.get() {
                Some(first) => elapsed > Some(max) && read() > first + max,
                None => {
                    self.first_reading.set((elapsed > Some(READ_AFTER)).then(read));
                    false
                }
            }
        }
    }
}

#[cfg(not(all(feature = "cpu-limit", unix)))]
mod cpu {
    #[derive(Default)]
    pub struct Meter;

    impl Meter {
        pub fn start(&self) {}

        pub fn is_over(&self, _: u64) -> bool {
            false
        }
    }
}
