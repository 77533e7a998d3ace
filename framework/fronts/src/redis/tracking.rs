//! `CLIENT TRACKING`: client-side caching with invalidation messages.
//!
//! In a namespace with a history, the connection's [subscriber](crate::Subscriber) sends them. Elsewhere a
//! node is not notified of writes through other nodes. So it invalidates all keys after each reply to a read, as
//! Redis does after flushing its tracking table. No client keeps a stale value, and clients that always enable
//! tracking still work.

use bytes::Bytes;

use crate::resp::arguments::integer;
use crate::resp::refusal::Refusal;
use crate::resp::reply::{Protocol, Writer};
use crate::resp::request::Request;

const PREFIXES_MAX: usize = 256;
const PREFIX_BYTES_MAX: usize = 1_024;

/// What a client has asked for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tracking {
    /// Which keys it caches.
    pub mode: TrackingMode,
    /// With [`TrackingMode::Broadcast`]: how those keys begin.
    pub prefixes: Vec<Bytes>,
    /// The id of the connection that gets its invalidations, if that is another.
    pub redirect: Option<u64>,
    /// Whether it needs none for its own writes.
    pub is_no_loop: bool,
}

/// Which keys a client caches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TrackingMode {
    /// None.
    #[default]
    Off,
    /// All that it reads.
    On,
    /// Those that it reads after `CLIENT CACHING YES`.
    OptIn,
    /// All that it reads, except after `CLIENT CACHING NO`.
    OptOut,
    /// Any with one of its prefixes.
    Broadcast,
}

impl Tracking {
    /// The tracking after this request of `CLIENT TRACKING`.
    #[doc(hidden)]
    pub fn after(self, request: &Request) -> Result<Self, Refusal> {
        use TrackingMode::{Broadcast, Off, On, OptIn, OptOut};
        let (mut new, mut modes) = (Self::default(), Vec::new());
        let mut options = request.iter().skip(3);
        while let Some(option) = options.next() {
            let mut argument = || options.next().ok_or(Refusal::Syntax);
            match &option.to_ascii_uppercase()[..] {
                b"OPTIN" => modes.push(OptIn),
                b"OPTOUT" => modes.push(OptOut),
                b"BCAST" => modes.push(Broadcast),
                b"NOLOOP" => new.is_no_loop = true,
                b"PREFIX" => new.prefixes.push(Bytes::copy_from_slice(argument()?)),
                b"REDIRECT" => new.redirect = Some(integer(argument()?)?.cast_unsigned()),
                _ => return Err(Refusal::Syntax),
            }
        }
        let is = |word: &[u8]| request.get(2).is_some_and(|given| given.eq_ignore_ascii_case(word));
        new.mode = modes.first().copied().unwrap_or(On);
        let bad = |text| Err(Refusal::Tracking(text));
        match (self.mode, new.mode) {
            _ if is(b"off") => return Ok(Self::default()),
            _ if !is(b"on") => return Err(Refusal::Syntax),
            _ if !modes.contains(&Broadcast) && !new.prefixes.is_empty() => {
                return bad("PREFIX option requires BCAST mode to be enabled");
            }
            _ if modes.iter().all(|it| *it == new.mode) => {}
            _ if modes.contains(&Broadcast) => {
                return bad("OPTIN and OPTOUT are not compatible with BCAST");
            }
            _ => return Err(Refusal::OptInAndOut),
        }
        if self.mode != Off && (self.mode == Broadcast) != (new.mode == Broadcast) {
            return bad("turn tracking off before you switch BCAST on or off");
        }
        if new.mode == Broadcast && new.prefixes.is_empty() {
            new.prefixes.push(Bytes::new());
        }
        new.prefixes.extend(self.prefixes);
        new.prefixes.sort_unstable();
        new.prefixes.dedup();
        if new.prefixes.len() > PREFIXES_MAX
            || new.prefixes.iter().any(|it| it.len() > PREFIX_BYTES_MAX)
        {
            return bad("a client has at most 256 prefixes, of at most 1024 bytes each");
        }
        Ok(new)
    }

    /// Whether invalidating everything after each read would not do.
    pub(super) fn needs_history(&self) -> bool {
        self.mode == TrackingMode::Broadcast || self.redirect.is_some()
    }

    /// Validates the argument of `CLIENT CACHING`.
    #[doc(hidden)]
    pub fn check_caching(&self, answer: &[u8]) -> Result<(), Refusal> {
        let is = |word: &[u8]| answer.eq_ignore_ascii_case(word);
        match self.mode {
            TrackingMode::Off => Err(Refusal::NothingTracked),
            TrackingMode::OptIn if is(b"yes") => Ok(()),
            TrackingMode::OptOut if is(b"no") => Ok(()),
            _ if is(b"yes") => Err(Refusal::OnlyWith { answer: "YES", mode: "OPTIN" }),
            _ if is(b"no") => Err(Refusal::OnlyWith { answer: "NO", mode: "OPTOUT" }),
            _ => Err(Refusal::Syntax),
        }
    }

    /// The connection that receives invalidations: 0 for this one, -1 for none.
    pub(super) fn redirection(&self) -> i64 {
        if self.mode == TrackingMode::Off { -1 } else { self.redirect.unwrap_or(0).cast_signed() }
    }

    /// Answers `CLIENT TRACKINGINFO`.
    pub(super) fn write_info(&self, writer: &mut Writer<'_>) {
        let flags: &[&str] = match self.mode {
            TrackingMode::Off => &["off"],
            TrackingMode::On => &["on"],
            TrackingMode::OptIn => &["on", "optin"],
            TrackingMode::OptOut => &["on", "optout"],
            TrackingMode::Broadcast => &["on", "bcast"],
        };
        writer.map(3);
        writer.bulk(b"flags");
        writer.set(flags.len() + usize::from(self.is_no_loop));
        for flag in flags.iter().chain(self.is_no_loop.then_some(&"noloop")) {
            writer.bulk(flag.as_bytes());
        }
        writer.bulk(b"redirect");
        writer.integer(self.redirection());
        writer.bulk(b"prefixes");
        writer.array(self.prefixes.len());
        self.prefixes.iter().for_each(|prefix| writer.bulk(prefix));
    }
}

/// Writes an invalidation of all keys. RESP2 has no such message.
pub fn write_changed(writer: &mut Writer<'_>) {
    if writer.protocol() == Protocol::Resp3 {
        writer.push(2);
        writer.bulk(b"invalidate");
        writer.null();
    }
}
