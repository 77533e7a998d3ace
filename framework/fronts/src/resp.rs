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

/// What a module does after a transaction or script, with the index of its command.
pub type Effect = (usize, Box<dyn FnOnce()>);
