//! `CLIENT TRACKING`: client-side caching with invalidation messages.
//!
//! A node is not notified of writes through other nodes, so it cannot assume that any key is
//! unchanged. After each reply to a read, it invalidates all keys, as Redis does after flushing its
//! tracking table. No client keeps a stale value, and clients that always enable tracking still
//! work.

use super::refusal::RequestRefusal;
use super::reply::{Protocol, Writer};
use super::request::Request;

/// Whether a client caches reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Tracking {
    /// No caching.
    #[default]
    Off,
    /// The client caches all reads.
    On,
    /// The client caches only reads that follow `CLIENT CACHING YES`.
    OptIn,
    /// The client caches all reads except those that follow `CLIENT CACHING NO`.
    OptOut,
}

impl Tracking {
    /// Parses the arguments of `CLIENT TRACKING`.
    ///
    /// # Errors
    /// [`RequestRefusal`] for invalid arguments, and for options that need write notifications:
    /// `BCAST`, and `REDIRECT` to a connection that reads nothing.
    pub(super) fn read(request: &Request) -> Result<Self, RequestRefusal> {
        let (mut is_opt_in, mut is_opt_out, mut unsupported) = (false, false, None);
        let mut options = request.iter().skip(3);
        while let Some(option) = options.next() {
            match &option.to_ascii_uppercase()[..] {
                b"OPTIN" => is_opt_in = true,
                b"OPTOUT" => is_opt_out = true,
                b"NOLOOP" => {}
                b"BCAST" => unsupported = Some("CLIENT TRACKING with BCAST"),
                b"PREFIX" | b"REDIRECT" if options.next().is_some() => {
                    unsupported = Some("CLIENT TRACKING with PREFIX or REDIRECT");
                }
                _ => return Err(RequestRefusal::Syntax),
            }
        }
        let is = |word: &[u8]| request.get(2).is_some_and(|given| given.eq_ignore_ascii_case(word));
        match (is_opt_in, is_opt_out, unsupported) {
            _ if is(b"off") => Ok(Self::Off),
            _ if !is(b"on") => Err(RequestRefusal::Syntax),
            (_, _, Some(command)) => Err(RequestRefusal::Unsupported { command }),
            (true, true, None) => Err(RequestRefusal::OptInAndOut),
            (true, false, None) => Ok(Self::OptIn),
            (false, true, None) => Ok(Self::OptOut),
            (false, false, None) => Ok(Self::On),
        }
    }

    /// Validates the argument of `CLIENT CACHING`. The command has no effect, because extra
    /// invalidations are harmless.
    ///
    /// # Errors
    /// [`RequestRefusal`] if the argument is not valid in this client's mode.
    pub(super) fn check_caching(self, answer: &[u8]) -> Result<(), RequestRefusal> {
        let is = |word: &[u8]| answer.eq_ignore_ascii_case(word);
        match self {
            Self::Off => Err(RequestRefusal::NothingTracked),
            Self::OptIn if is(b"yes") => Ok(()),
            Self::OptOut if is(b"no") => Ok(()),
            _ if is(b"yes") => Err(RequestRefusal::OnlyWith { answer: "YES", mode: "OPTIN" }),
            _ if is(b"no") => Err(RequestRefusal::OnlyWith { answer: "NO", mode: "OPTOUT" }),
            Self::On | Self::OptIn | Self::OptOut => Err(RequestRefusal::Syntax),
        }
    }

    /// The connection that receives invalidations: 0 for this one, -1 for none.
    pub(super) fn redirection(self) -> i64 {
        if self == Self::Off { -1 } else { 0 }
    }

    /// Answers `CLIENT TRACKINGINFO`.
    pub(super) fn say_info(self, writer: &mut Writer<'_>) {
        let flags: &[&str] = match self {
            Self::Off => &["off"],
            Self::On => &["on"],
            Self::OptIn => &["on", "optin"],
            Self::OptOut => &["on", "optout"],
        };
        writer.map(3);
        writer.bulk(b"flags");
        writer.set(flags.len());
        for flag in flags {
            writer.bulk(flag.as_bytes());
        }
        writer.bulk(b"redirect");
        writer.integer(self.redirection());
        writer.bulk(b"prefixes");
        writer.array(0);
    }
}

/// Writes an invalidation of all keys. RESP2 has no such message.
pub(super) fn say_changed(writer: &mut Writer<'_>) {
    if writer.protocol() == Protocol::Resp3 {
        writer.push(2);
        writer.bulk(b"invalidate");
        writer.null();
    }
}
