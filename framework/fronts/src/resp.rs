//! The Redis protocol, without any I/O: [requests](request) are parsed, and [replies](reply) are written.

#[doc(hidden)]
pub mod arguments;
#[doc(hidden)]
pub mod connection_specs;
#[doc(hidden)]
pub mod failure;
#[doc(hidden)]
pub mod flags;
#[doc(hidden)]
pub mod other_protocols;
#[doc(hidden)]
pub mod refusal;
pub mod reply;
pub mod request;
#[doc(hidden)]
pub mod spec;
pub(crate) mod value;

/// What a module does after a transaction or script.
#[doc(hidden)]
#[non_exhaustive]
pub struct Effect {
    /// The index of its command among those of the modules.
    pub command: usize,
    /// About how much memory it holds until it has run.
    pub bytes: usize,
    pub run: Box<dyn FnOnce()>,
}

impl Effect {
    /// What it holds beside a copy of its request.
    const OVERHEAD_BYTES: usize = 128;

    #[must_use]
    pub fn new(command: usize, request: &request::Request, run: Box<dyn FnOnce()>) -> Self {
        Self { command, bytes: request.frame_bytes() + Self::OVERHEAD_BYTES, run }
    }
}
