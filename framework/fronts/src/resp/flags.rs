//! The properties of a command that `COMMAND` reports.

/// A set of properties.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flags(u32);

impl Flags {
    pub const NONE: Self = Self(0);

    // Redis's flags, besides `write` and `readonly`, which follow from a command's class.
    pub const DENYOOM: Self = Self(1);
    pub const NOSCRIPT: Self = Self(1 << 1);
    pub const BLOCKING: Self = Self(1 << 2);
    pub const LOADING: Self = Self(1 << 3);
    pub const STALE: Self = Self(1 << 4);
    pub const SKIP_MONITOR: Self = Self(1 << 5);
    pub const SKIP_SLOWLOG: Self = Self(1 << 6);
    pub const FAST: Self = Self(1 << 7);
    /// A client may run it before it has logged in.
    pub const NO_AUTH: Self = Self(1 << 8);
    pub const NO_MANDATORY_KEYS: Self = Self(1 << 9);
    pub const ALLOW_BUSY: Self = Self(1 << 10);
    pub const MOVABLEKEYS: Self = Self(1 << 11);
    /// It is neither `write` nor `readonly`, whatever its class.
    pub const NO_CLASS: Self = Self(1 << 12);

    // Categories, besides that of its group.
    pub const KEYSPACE: Self = Self(1 << 13);
    pub const DANGEROUS: Self = Self(1 << 14);
    /// It is not in the category of its group.
    pub const NO_CATEGORY: Self = Self(1 << 15);

    // What it does to its keys, unless it just reads or updates their values.
    pub const PROBES: Self = Self(1 << 16);
    pub const DELETES: Self = Self(1 << 17);
    pub const TAKES: Self = Self(1 << 18);
    pub const OVERWRITES: Self = Self(1 << 19);

    // Tips for proxies.
    pub const MULTI_SHARD: Self = Self(1 << 20);
    pub const AGG_SUM: Self = Self(1 << 21);
    pub const ALL_SUCCEEDED: Self = Self(1 << 22);
    pub const NONDETERMINISTIC: Self = Self(1 << 23);

    /// The union of `each`.
    pub const fn of(each: &[Self]) -> Self {
        match each {
            [] => Self::NONE,
            [first, rest @ ..] => Self(first.0 | Self::of(rest).0),
        }
    }

    #[inline]
    pub const fn has(self, flag: Self) -> bool {
        self.0 & flag.0 != 0
    }
}
