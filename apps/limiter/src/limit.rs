//! A limit: how much a key may use, by which algorithm, and who decides.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::period::{self, Period};

/// The largest count and burst. JSON and HTTP's structured fields carry it exactly.
pub(crate) const COUNT_MAX: u64 = 999_999_999_999_999;
/// The longest period, and the longest time to refill a burst: a century.
const TIME_MAX_MS: u64 = 36_525 * 86_400_000;
/// The largest count of a sliding window that logs each hit.
pub(crate) const LOG_MAX: u64 = 128;
/// The most slots. They are all in one record.
const SLOTS_MAX: u64 = 1_000;
const LEASES_MS: std::ops::RangeInclusive<u64> = 10..=60_000;

/// How much a key may use. [`Limit::of`] makes one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limit {
    pub(crate) algorithm: Algorithm,
    pub(crate) count: u64,
    pub(crate) period: Period,
    pub(crate) burst: u64,
    pub(crate) mode: Mode,
    pub(crate) slack: u64,
    pub(crate) lease_ms: u64,
    pub(crate) is_shadow: bool,
}

/// How hits are counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Algorithm {
    /// `count` in each window of the clock or the calendar.
    #[default]
    FixedWindow,
    /// `count` in any period. Up to a count of 128 each hit is logged. Above that the last window is
    /// weighted by how much of it the period still covers.
    SlidingWindow,
    /// `burst` at once, and one more after each `period / count`.
    Gcra,
    /// A bucket of `burst` tokens, which gains `count` at the end of each period.
    TokenBucket,
    /// A queue of `burst` places. An admitted hit has a delay, so that one leaves each `period / count`.
    LeakyBucket,
    /// `count` slots. A hit takes some until it releases them, for a period at most.
    Concurrency,
}

/// Who decides on a hit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// A majority of the key's owners.
    #[default]
    Exact,
    /// The node that is asked, from a share that the budget has paid for. Hits may be refused early.
    Leased,
    /// The node that is asked, which reports its count later. Too many hits may be admitted.
    Global,
}

/// A limit that has not been checked.
#[derive(Clone, Debug)]
#[must_use]
pub struct LimitBuilder {
    count: u64,
    period: Period,
    algorithm: Algorithm,
    burst: Option<u64>,
    zone: Option<String>,
    mode: Mode,
    slack: Option<u64>,
    lease: Option<Duration>,
    is_shadow: bool,
}

/// A setting that makes no limit.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{field}: {problem}")]
pub struct BadLimit {
    /// The setting.
    pub field: Cow<'static, str>,
    /// What is wrong with it.
    pub problem: &'static str,
}

impl BadLimit {
    pub(crate) const fn new(field: &'static str, problem: &'static str) -> Self {
        Self { field: Cow::Borrowed(field), problem }
    }
}

impl Limit {
    /// Begins a limit of `count` in each `period`. By default it has fixed windows, and is exact.
    pub fn of(count: u64, period: Period) -> LimitBuilder {
        LimitBuilder {
            count,
            period,
            algorithm: Algorithm::default(),
            burst: None,
            zone: None,
            mode: Mode::default(),
            slack: None,
            lease: None,
            is_shadow: false,
        }
    }

    /// How hits are counted.
    #[must_use]
    pub fn algorithm(&self) -> Algorithm {
        self.algorithm
    }

    /// How much a key may use in a period.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The time that the count is for.
    #[must_use]
    pub fn period(&self) -> &Period {
        &self.period
    }

    /// How much an idle key may use at once.
    #[must_use]
    pub fn burst(&self) -> u64 {
        self.burst
    }

    /// Who decides.
    #[must_use]
    pub fn mode(&self) -> Mode {
        self.mode
    }

    /// The most that all unsettled shares of one key add up to.
    #[must_use]
    pub fn slack(&self) -> u64 {
        self.slack
    }

    /// The longest that a node uses a share, or repeats a refusal.
    #[must_use]
    pub fn lease(&self) -> Duration {
        Duration::from_millis(self.lease_ms)
    }

    /// Whether hits that are over it are admitted all the same.
    #[must_use]
    pub fn is_shadow(&self) -> bool {
        self.is_shadow
    }

    /// How much more than the algorithm allows may be admitted within one period, whatever fails.
    #[must_use]
    pub fn overshoot_max(&self) -> u64 {
        // Such a share ends with the window that paid for it.
        let is_paid = self.mode == Mode::Leased && self.algorithm == Algorithm::FixedWindow;
        if is_paid { 0 } else { self.slack }
    }

    /// How much of the budget may lie unused while a hit is refused, whatever fails.
    #[must_use]
    pub fn undershoot_max(&self) -> u64 {
        // Elsewhere the hits of a global share count from when it is settled, and so for too long.
        let is_timely = self.mode == Mode::Global && self.algorithm == Algorithm::FixedWindow;
        if is_timely { 0 } else { self.slack }
    }

    pub(crate) fn has_log(&self) -> bool {
        self.algorithm == Algorithm::SlidingWindow && self.count <= LOG_MAX
    }

    /// The period of any algorithm but fixed windows, in milliseconds.
    pub(crate) fn period_ms(&self) -> u64 {
        self.period.millis().expect("only fixed windows follow the calendar")
    }
}

impl LimitBuilder {
    /// Sets how hits are counted.
    pub fn algorithm(self, algorithm: Algorithm) -> Self {
        Self { algorithm, ..self }
    }

    /// Sets how much an idle key may use at once, with GCRA or a bucket. The default is the count.
    pub fn burst(self, burst: u64) -> Self {
        Self { burst: Some(burst), ..self }
    }

    /// Sets the time zone of a period of the calendar, such as `Europe/Berlin`. The default is UTC.
    pub fn zone(self, zone: impl Into<String>) -> Self {
        Self { zone: Some(zone.into()), ..self }
    }

    /// Sets who decides.
    pub fn mode(self, mode: Mode) -> Self {
        Self { mode, ..self }
    }

    /// Sets the bound on the error of a limit that is not exact. The default is a tenth of the burst, rounded down.
    pub fn slack(self, slack: u64) -> Self {
        Self { slack: Some(slack), ..self }
    }

    /// Sets how long a node may use a share. The default is a second.
    pub fn lease(self, lease: Duration) -> Self {
        Self { lease: Some(lease), ..self }
    }

    /// Counts and reports as usual, but admits every hit.
    pub fn shadow(self, is_shadow: bool) -> Self {
        Self { is_shadow, ..self }
    }

    /// Checks the settings.
    ///
    /// # Errors
    /// The first that is wrong.
    pub fn build(self) -> Result<Limit, BadLimit> {
        use Algorithm::{Concurrency, FixedWindow, Gcra, LeakyBucket, TokenBucket};
        let Self { count, mut period, algorithm, burst, zone, mode, slack, lease, is_shadow } =
            self;
        let require =
            |holds: bool, field, problem| holds.then_some(()).ok_or(BadLimit::new(field, problem));
        require(count <= COUNT_MAX, "limit", "it has at most 15 digits")?;
        require(
            algorithm != Concurrency || count <= SLOTS_MAX,
            "limit",
            "there are at most 1000 slots",
        )?;
        match &mut period {
            Period::Millis(millis) => {
                require(
                    (1..=TIME_MAX_MS).contains(millis),
                    "period",
                    "it is from 1ms to a century",
                )?;
                require(zone.is_none(), "zone", "it needs the period day, week, month or year")?;
            }
            Period::Calendar(_, name) => {
                if let Some(given) = zone.as_deref().or(name.as_deref()) {
                    let unknown = BadLimit::new("zone", "give an IANA name, such as Europe/Berlin");
                    let zone = period::zone(given).ok_or(unknown)?;
                    *name = zone.iana_name().filter(|it| *it != "UTC").map(Into::into);
                }
            }
        }
        let length = period.millis();
        let problem = "only fixed windows take a month, a year or a zone";
        require(algorithm == FixedWindow || length.is_some(), "period", problem)?;
        if let Some(burst) = burst {
            let has_burst = matches!(algorithm, Gcra | TokenBucket | LeakyBucket) && count > 0;
            require(
                has_burst,
                "burst",
                "it needs gcra, token-bucket or leaky-bucket, and a limit above 0",
            )?;
            require(
                (1..=COUNT_MAX).contains(&burst),
                "burst",
                "it is at least 1, with at most 15 digits",
            )?;
            let refill = u128::from(length.unwrap_or(0)) * u128::from(burst) / u128::from(count);
            require(
                refill <= TIME_MAX_MS.into(),
                "burst",
                "it would take over a century to refill",
            )?;
        }
        let (burst, is_exact) = (burst.unwrap_or(count), mode == Mode::Exact);
        let problem = "leaky-bucket and concurrency are always exact";
        require(is_exact || !matches!(algorithm, LeakyBucket | Concurrency), "mode", problem)?;
        require(!is_exact || slack.is_none(), "slack", "it needs the mode leased or global")?;
        require(!is_exact || lease.is_none(), "lease", "it needs the mode leased or global")?;
        let slack = slack.unwrap_or(if is_exact { 0 } else { burst / 10 });
        require(slack <= burst, "slack", "it is at most the limit, or the burst if there is one")?;
        let lease_ms = lease.map_or(1_000, |it| it.as_millis().try_into().unwrap_or(u64::MAX));
        require(LEASES_MS.contains(&lease_ms), "lease", "it is from 10ms to 1m")?;
        Ok(Limit { algorithm, count, period, burst, mode, slack, lease_ms, is_shadow })
    }

    /// Builds a limit from named settings in text, as a query or a file has them.
    ///
    /// # Errors
    /// The first that is unknown or wrong.
    pub fn parse<'a>(
        settings: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Limit, BadLimit> {
        let (mut it, mut count, mut period) = (Limit::of(0, Period::Millis(0)), None, None);
        let mut multiplier = 1;
        for (name, text) in settings {
            let number = |field| text.parse().or(Err(BadLimit::new(field, "give a whole number")));
            match name {
                "limit" | "requests_per_unit" => count = Some(number("limit")?),
                "period" | "unit" => period = Some(text.parse()?),
                "unit_multiplier" => multiplier = number("unit_multiplier")?,
                "algorithm" => it.algorithm = text.parse()?,
                "burst" => it.burst = Some(number("burst")?),
                "zone" => it.zone = Some(text.to_owned()),
                "mode" => it.mode = text.parse()?,
                "slack" => it.slack = Some(number("slack")?),
                "lease" => {
                    let wrong = BadLimit::new("lease", "give a time such as 500ms");
                    it.lease = Some(period::whole_millis(text).ok_or(wrong)?);
                }
                "shadow" => {
                    it.is_shadow =
                        text.parse().or(Err(BadLimit::new("shadow", "give true or false")))?
                }
                _ => {
                    let problem = "unknown; there are limit, period, algorithm, burst, zone, mode, slack, lease and shadow";
                    return Err(BadLimit { field: name.chars().take(40).collect(), problem });
                }
            }
        }
        it.count = count.ok_or(BadLimit::new("limit", "it is missing"))?;
        let period: Period = period.ok_or(BadLimit::new("period", "it is missing"))?;
        it.period = period.times(multiplier)?;
        it.build()
    }
}

impl Algorithm {
    const NAMED: [(&str, Self); 6] = [
        ("fixed-window", Self::FixedWindow),
        ("sliding-window", Self::SlidingWindow),
        ("gcra", Self::Gcra),
        ("token-bucket", Self::TokenBucket),
        ("leaky-bucket", Self::LeakyBucket),
        ("concurrency", Self::Concurrency),
    ];
}

impl Mode {
    const NAMED: [(&str, Self); 3] =
        [("exact", Self::Exact), ("leased", Self::Leased), ("global", Self::Global)];
}

fn named<T: Copy>(all: &[(&str, T)], text: &str) -> Option<T> {
    all.iter().find(|(name, _)| text.eq_ignore_ascii_case(name)).map(|(_, it)| *it)
}

impl FromStr for Algorithm {
    type Err = BadLimit;

    fn from_str(text: &str) -> Result<Self, BadLimit> {
        let problem =
            "give fixed-window, sliding-window, gcra, token-bucket, leaky-bucket or concurrency";
        named(&Self::NAMED, text).ok_or(BadLimit::new("algorithm", problem))
    }
}

impl FromStr for Mode {
    type Err = BadLimit;

    fn from_str(text: &str) -> Result<Self, BadLimit> {
        named(&Self::NAMED, text).ok_or(BadLimit::new("mode", "give exact, leased or global"))
    }
}

impl fmt::Display for Algorithm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::NAMED[*self as usize].0)
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::NAMED[*self as usize].0)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub fn parse(text: &str) -> Result<Limit, BadLimit> {
        LimitBuilder::parse(text.split(' ').map(|pair| pair.split_once('=').unwrap()))
    }

    #[test]
    fn a_wrong_setting_is_named() {
        for (text, field) in [
            ("period=1s", "limit"),
            ("limit=-1 period=1s", "limit"),
            ("limit=1000000000000000 period=1s", "limit"),
            ("limit=1001 period=1s algorithm=concurrency", "limit"),
            ("limit=1 period=0s", "period"),
            ("limit=1 period=1500us", "period"),
            ("limit=1 period=200y", "period"),
            ("limit=1 period=month algorithm=gcra", "period"),
            ("limit=1 period=day zone=Mars/Olympus", "zone"),
            ("limit=1 period=day zone=Etc/Unknown", "zone"),
            ("limit=1 period=1h zone=UTC", "zone"),
            ("limit=1 period=1s burst=2", "burst"),
            ("limit=0 period=1s algorithm=gcra burst=2", "burst"),
            ("limit=1 period=1d algorithm=gcra burst=40000", "burst"),
            ("limit=9 period=1s algorithm=leaky-bucket mode=leased", "mode"),
            ("limit=9 period=1s slack=1", "slack"),
            ("limit=9 period=1s mode=global slack=10", "slack"),
            ("limit=9 period=1s mode=global lease=1h", "lease"),
            ("limit=9 period=1s colour=red", "colour"),
            ("limit=9 period=1M", "period"),
            ("limit=9 period=18446744073709551615s1000ms", "period"),
        ] {
            assert_eq!(parse(text).unwrap_err().field, field, "{text}");
        }
    }

    #[test]
    fn the_bounds_follow_from_the_mode() {
        let bounds = |more: &str| {
            let limit = parse(&format!("limit=100 period=1s {more}")).unwrap();
            (limit.overshoot_max(), limit.undershoot_max())
        };
        assert_eq!(bounds("mode=exact"), (0, 0));
        assert_eq!(bounds("mode=leased"), (0, 10));
        assert_eq!(bounds("mode=leased algorithm=gcra burst=50"), (5, 5));
        assert_eq!(bounds("mode=global slack=7"), (7, 0));
        assert_eq!(bounds("mode=global algorithm=gcra"), (10, 10));
    }
}
