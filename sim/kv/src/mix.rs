//! The request mixes of the store's clients.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::counters;
use crate::{Call, Promise};
use peer_ring_sim_core::world::random::{Chance, Stream};

/// A request mix.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mix {
    /// A different mix in every run.
    #[default]
    Drawn,
    /// All on one key.
    HotKey,
    /// Spread over many keys.
    Wide,
    /// Mostly reads.
    Reads,
    /// Mostly writes.
    Writes,
    /// As many deletes as writes.
    Deletes,
    /// Mostly values that expire.
    Expiring,
    /// Values of up to 200 kB.
    Big,
}

/// The mixture of one run.
#[derive(Clone, Debug)]
pub(super) struct Drawn {
    keys: u32,
    gets: Chance,
    deletes: Chance,
    expiring: Chance,
    /// The chance that a call after a read changes the expiry of the value read.
    touches: Chance,
    /// The chance that a call is repeated, like a client retry.
    repeats: Chance,
    /// The chance that a call covers all keys of a partition.
    whole: Chance,
    /// The chance that a call is on counters.
    counts: Chance,
    /// The chance that a write is a change.
    changes: Chance,
    /// The chance that a change is an append. An appended value would inherit an expiry.
    appends: Chance,
    bytes: RangeInclusive<u64>,
}

impl Mix {
    /// All mixes.
    pub const ALL: [Self; 8] = [
        Self::Drawn,
        Self::HotKey,
        Self::Wide,
        Self::Reads,
        Self::Writes,
        Self::Deletes,
        Self::Expiring,
        Self::Big,
    ];

    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Drawn => "drawn",
            Self::HotKey => "hot-key",
            Self::Wide => "wide",
            Self::Reads => "reads",
            Self::Writes => "writes",
            Self::Deletes => "deletes",
            Self::Expiring => "expiring",
            Self::Big => "big",
        }
    }

    /// Draws the mix for one run. Linearizable runs use no expiry.
    pub(super) fn draw(self, promise: Promise, stream: &mut Stream) -> Drawn {
        let keys = *stream.pick(&[1, 1, 2, 2, 3, 3, 5, 12, 12, 100]);
        let gets = *stream.pick(&[20, 50, 80]);
        let deletes = *stream.pick(&[0, 10, 40]);
        // Hints meet fences only where there are tombstones to collect.
        let deletes = if promise == Promise::Sloppy { 40 } else { deletes };
        let may_expire = !matches!(promise, Promise::Linearizable | Promise::Clocked);
        let expiring = if stream.below(4) == 0 { 30 } else { 0 };
        let bytes = match stream.below(40) {
            0 => 8..=200_000,
            1..4 => 8..=4_000,
            _ => 8..=64,
        };
        let expiring = if self == Self::Expiring { 80 } else { expiring };
        let touches = *stream.pick(&[0, 0, 0, 30]);
        let whole = *stream.pick(&[0, 0, 0, 0, 0, 5]);
        let counts = *stream.pick(&[0, 0, 0, 30, 90]);
        let repeats = *stream.pick(&[0, 0, 20]);
        let changes = if promise.has_changes() { *stream.pick(&[30, 60, 100]) } else { 0 };
        // A touch names the value by its version, which a mixed change keeps.
        let touches = if promise == Promise::Mixed { 0 } else { touches };
        Drawn {
            changes: Chance::percent(changes),
            appends: Chance::percent(if expiring + touches == 0 { 50 } else { 0 }),
            keys: match self {
                Self::HotKey => 1,
                Self::Wide => 100,
                Self::Drawn
                | Self::Reads
                | Self::Writes
                | Self::Deletes
                | Self::Expiring
                | Self::Big => keys,
            },
            gets: Chance::percent(match self {
                Self::Reads => 90,
                Self::Writes => 10,
                Self::Drawn
                | Self::HotKey
                | Self::Wide
                | Self::Deletes
                | Self::Expiring
                | Self::Big => gets,
            }),
            deletes: Chance::percent(if self == Self::Deletes { 50 } else { deletes }),
            expiring: Chance::percent(if may_expire { expiring } else { 0 }),
            touches: Chance::percent(if may_expire { touches } else { 0 }),
            repeats: Chance::percent(repeats),
            whole: Chance::percent(if may_expire { whole } else { 0 }),
            counts: Chance::percent(if self == Self::Drawn { counts } else { 0 }),
            bytes: if self == Self::Big { 8..=200_000 } else { bytes },
        }
    }
}

impl Drawn {
    /// The next call; `before` is the one before it.
    pub(super) fn call(&self, before: Option<Call>, stream: &mut Stream) -> Call {
        if let Some(before) = before
            && stream.happens(self.repeats)
        {
            return before;
        }
        if let Some(Call::Get { key }) = before
            && stream.happens(self.touches)
        {
            let lives = (stream.below(3) > 0).then(|| lifetime(stream));
            return Call::Expire { key, lives };
        }
        if stream.happens(self.counts) {
            let counter = counters::neighbour(stream.below(self.keys.min(3).into()));
            return match stream.below(10) {
                0..5 => Call::Hit { counter },
                5..9 => Call::Look { counter },
                _ => Call::Survey { counter },
            };
        }
        let key = u32::try_from(stream.below(self.keys.into())).expect("below a u32");
        if stream.happens(self.whole) {
            return if stream.below(3) == 0 { Call::Clear { key } } else { Call::List { key } };
        }
        if stream.happens(self.gets) {
            return Call::Get { key };
        }
        if stream.happens(self.deletes) {
            return Call::Delete { key };
        }
        let lives = stream.happens(self.expiring).then(|| lifetime(stream));
        if self.changes != Chance::percent(0) && stream.happens(self.changes) {
            let is_append = stream.happens(self.appends);
            return if is_append { Call::Append { key } } else { Call::Swap { key, lives } };
        }
        let bytes = u32::try_from(stream.within(self.bytes.clone())).expect("not that long");
        Call::Put { key, bytes, lives }
    }
}

fn lifetime(stream: &mut Stream) -> Duration {
    Duration::from_millis(stream.within(20..=4_000))
}
