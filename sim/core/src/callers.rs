//! The numbers reserved for the clients that open and close a run.

/// The client that makes the last calls, after the others have finished.
pub const AUDITOR: u32 = u32::MAX;
/// The client that makes the opening calls, before all others.
pub const OPENER: u32 = AUDITOR - 1;
/// The maximum number of calls of the auditor, and of the opener.
pub const EXTRA_CALLS_MAX: u32 = 1 << 16;
