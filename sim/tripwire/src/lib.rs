//! Detects operating system calls in code that must be a function of its seed.
//!
//! A seed reproduces a run only if the run uses nothing external: no clock, random numbers,
//! threads, sockets, files or environment. Types and lints enforce this for peer-ring's own actors.
//! This crate catches what they miss, in an app's actors and their dependencies: [`during`] runs a
//! closure and lists the calls it made.
//!
//! ```
//! use peer_ring_tripwire::{Resource, during};
//!
//! let (sum, touched) = during(|| (1..=10).sum::<u64>());
//! assert_eq!((sum, touched.len()), (55, 0));
//!
//! let (_, touched) = during(std::time::Instant::now);
//! assert_eq!(touched[0].resource, Resource::Clock);
//! ```
//!
//! It works by symbol interposition. The crate defines functions with the same names as the C
//! library's, and the linker prefers them. Each records the call if its thread is being watched,
//! then forwards it to the real function. This catches the standard library and any other code that
//! uses the C library, but not raw system calls. It requires Linux with the GNU C library;
//! elsewhere this crate is empty.

#![cfg(all(target_os = "linux", target_env = "gnu"))]
#![deny(missing_docs)]

mod calls;

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::fmt;

/// The operating system resource that a call used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Resource {
    /// Reading the time, or sleeping.
    Clock,
    /// Random numbers. A `HashMap` uses them to seed its hasher.
    Entropy,
    /// A thread or a process.
    Thread,
    /// A socket or name resolution.
    Socket,
    /// A file.
    File,
    /// An environment variable.
    Environment,
}

impl Resource {
    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Clock => "the clock",
            Self::Entropy => "entropy",
            Self::Thread => "threads",
            Self::Socket => "sockets",
            Self::File => "files",
            Self::Environment => "the environment",
        }
    }
}

/// A detected call.
#[derive(Clone, Debug)]
pub struct Touch {
    /// The resource it used.
    pub resource: Resource,
    /// The C library's function.
    pub call: &'static str,
    /// How often it was called.
    pub count: u64,
    /// The backtrace of the first call. `None` for files, because taking a backtrace opens files.
    pub backtrace: Option<String>,
}

impl fmt::Display for Touch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { resource, call, count, backtrace } = self;
        write!(f, "{}: {call} was called {count} times", resource.as_str())?;
        match backtrace {
            Some(backtrace) => write!(f, ", at first here:\n{backtrace}"),
            None => Ok(()),
        }
    }
}

thread_local! {
    static IS_WATCHED: Cell<bool> = const { Cell::new(false) };
    static TOUCHED: RefCell<Vec<Touch>> = const { RefCell::new(Vec::new()) };
}

/// Returns the result of `run` and the functions it called, each once, in order of first call.
///
/// `run` gets its own thread, because the standard library draws hash map keys only once per
/// thread. Spawning a thread is detected, but the new thread is not watched.
///
/// # Panics
/// If `run` panics.
pub fn during<T: Send>(run: impl FnOnce() -> T + Send) -> (T, Vec<Touch>) {
    let watched = || {
        IS_WATCHED.set(true);
        let returned = run();
        IS_WATCHED.set(false);
        (returned, TOUCHED.take())
    };
    let outcome = std::thread::scope(|scope| scope.spawn(watched).join());
    outcome.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Returns the result of `run` and asserts that it used no operating system resource.
///
/// # Panics
/// If `run` panics or uses a resource. The message lists the calls and their locations.
pub fn untouched<T: Send>(run: impl FnOnce() -> T + Send) -> T {
    let (returned, touched) = during(run);
    let lines: Vec<_> = touched.iter().map(Touch::to_string).collect();
    assert!(
        lines.is_empty(),
        "what must be a function of its seed asked for more:\n{}",
        lines.join("\n")
    );
    returned
}

/// Records a call if this thread is watched.
fn note(resource: Resource, call: &'static str) {
    // Suspend watching, because the code below makes such calls itself.
    if !IS_WATCHED.replace(false) {
        return;
    }
    TOUCHED.with_borrow_mut(|touched| match touched.iter_mut().find(|touch| touch.call == call) {
        Some(touch) => touch.count += 1,
        None => {
            let backtrace = whence(resource, call);
            touched.push(Touch { resource, call, count: 1, backtrace });
        }
    });
    IS_WATCHED.set(true);
}

/// The backtrace, starting at the caller.
fn whence(resource: Resource, call: &str) -> Option<String> {
    // A backtrace opens files while it holds a lock, so a nested backtrace would deadlock.
    if resource == Resource::File || std::thread::panicking() {
        return None;
    }
    let whole = Backtrace::force_capture().to_string();
    // Skip this crate's frames up to the call itself, and the line with the call's location.
    let after =
        whole.split_once(&format!(": {call}\n")).and_then(|(_, rest)| rest.split_once('\n'));
    Some(after.map_or(whole.as_str(), |(_, rest)| rest).to_owned())
}
