//! The actix system for a node's threads. This is the system of the thread that starts the node. If
//! that thread has none, as under `#[tokio::main]`, a process-wide system is used.

use std::sync::{OnceLock, mpsc};
use std::thread;

use actix_rt::System;

use crate::node::StartError;

/// Runs `start` on a thread that has an actix system, and waits for the result.
pub fn start_in_one<T: Send + 'static>(
    start: impl FnOnce() -> T + Send + 'static,
) -> Result<T, StartError> {
    if System::try_current().is_some() {
        return Ok(start());
    }
    let system = own().ok_or(StartError::NoSystem)?;
    let (sender, started) = mpsc::channel();
    system.arbiter().spawn_fn(move || {
        let _ = sender.send(start());
    });
    started.recv().map_err(|_| StartError::NoSystem)
}

/// The process-wide system. It runs on a mostly idle thread until the process exits.
fn own() -> Option<&'static System> {
    static OWN: OnceLock<Option<System>> = OnceLock::new();
    let run = || {
        let (sender, system) = mpsc::channel();
        let run = move || {
            let runner = System::new();
            let _ = sender.send(System::current());
            let _ = runner.run();
        };
        thread::Builder::new().name("actix-system".to_owned()).spawn(run).ok()?;
        system.recv().ok()
    };
    OWN.get_or_init(run).as_ref()
}
