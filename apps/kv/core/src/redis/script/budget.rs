//! What is left to one run of a script, and why it was stopped.
//!
//! A script has the [steps](peer_ring_core::work) of its command: one for each instruction of Lua, and more for the bytes that
//! a library function handles.
//!
//! Lua cannot report what joining, comparing or converting a string costs. A server bounds that by the thread's CPU time,
//! which the scripts of a transaction share.

use std::cell::Cell;

use peer_ring_core::app::Records;

use super::{error, failure};
use crate::redis::Value;

/// So many bytes take about as long as an instruction.
pub(super) const PARSED_BYTES_A_STEP: u64 = 8;
/// Encoding or decoding one value, besides its bytes.
pub(super) const VALUE_STEPS: u64 = 2;
/// A script gets a millisecond of CPU time for so many steps of its limit. Freeing its state may take as long again.
const STEPS_A_MS: u64 = 20_000;

#[derive(Default)]
pub(super) struct Budget {
    steps: Cell<u64>,
    steps_max: Cell<u64>,
    cpu: cpu::Meter,
    is_stopped: Cell<bool>,
    /// The error reply, until it is taken.
    stop: Cell<Option<Value>>,
    has_missed: Cell<bool>,
}

impl Budget {
    /// Begins a run that has `steps` behind it.
    pub fn renew(&self, (steps, steps_max): (u64, u64), keeps_cpu_time: bool) {
        self.steps.set(steps);
        self.steps_max.set(steps_max);
        if !keeps_cpu_time {
            self.cpu.start();
        }
        self.is_stopped.set(false);
        self.stop.take();
        self.has_missed.set(false);
    }

    /// How many steps are left.
    pub fn left(&self) -> u64 {
        self.steps_max.get().saturating_sub(self.steps.get())
    }

    /// # Errors
    /// The script is stopped, by this call or an earlier one.
    pub fn spend(&self, steps: u64) -> mlua::Result<()> {
        self.steps.update(|before| before.saturating_add(steps));
        let (steps_max, ms_max) = (self.steps_max.get(), self.steps_max.get() / STEPS_A_MS);
        if self.cpu.is_over(ms_max) {
            self.steps.update(|steps| steps.max(steps_max.saturating_add(1)));
        }
        if self.steps.get() <= steps_max && !self.is_stopped.get() {
            return Ok(());
        }
        Err(self.stop(error(format_args!(
            "ERR the script was stopped: it may take {steps_max} steps, and {ms_max} ms of CPU"
        ))))
    }

    /// Lets the script and the commands that it calls know of each other's steps.
    pub fn settle(&self, records: &Records<'_>) {
        let (steps, _) = records.steps();
        steps.update(|steps| steps.max(self.steps.get()));
        self.steps.set(steps.get());
    }

    /// The same at the end of a script, whose CPU time may stand for more steps.
    pub fn settle_finally(&self, records: &Records<'_>) {
        let of_cpu = self.cpu.known_ms().saturating_mul(STEPS_A_MS).min(self.steps_max.get());
        self.steps.update(|steps| steps.max(of_cpu));
        self.settle(records);
    }

    /// Stops the script, and returns the error that unwinds it. The first reason counts.
    pub fn stop(&self, reply: Value) -> mlua::Error {
        self.is_stopped.set(true);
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
            let (elapsed, max) =
                (self.began.get().map(|it| it.elapsed()), Duration::from_millis(ms_max));
            match self.first_reading.get() {
                Some(first) => elapsed > Some(max) && read().saturating_sub(first) > max,
                None => {
                    self.first_reading.set((elapsed > Some(READ_AFTER)).then(read));
                    false
                }
            }
        }

        /// The CPU time since the first reading.
        pub fn known_ms(&self) -> u64 {
            self.first_reading
                .get()
                .map_or(0, |first| read().saturating_sub(first).as_millis() as u64)
        }
    }

    fn read() -> Duration {
        Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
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

        pub fn known_ms(&self) -> u64 {
            0
        }
    }
}
