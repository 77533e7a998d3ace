//! The algorithms: how much of a limit is used, as time passes.
//!
//! Times are milliseconds since 1970. Call [`Meter::advance`] first, with a time that never goes back.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use peer_ring_core::planted;
use serde::{Deserialize, Serialize};

use crate::limit::{Algorithm, LOG_MAX, Limit};

/// The bits of a millisecond's fraction. With so many, no rate is rounded by a whole hit.
const FRACTION: u32 = 64;
/// The serial of a log's entry that has all hits of a weighted window.
const MERGED: u64 = u64::MAX;

/// What an algorithm remembers. It is stored, so its variants and fields must stay as they are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Meter {
    Window {
        start: u64,
        end: u64,
        used: u64,
    },
    /// The time and the cost of each hit in the last period, oldest first. A slot also has a serial.
    Log(VecDeque<Logged>),
    /// Two fixed windows.
    Weighted {
        start: u64,
        before: u64,
        used: u64,
    },
    /// The theoretical arrival time of GCRA, with a fraction: when all that was admitted has drained.
    Cells {
        drained_at: u128,
        /// The count at which it drains.
        count: u64,
    },
    Tokens {
        filled_at: u64,
        used: u64,
        /// What it gains in a period.
        count: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Logged {
    at: u64,
    cost: u64,
    serial: u64,
}

impl Meter {
    pub fn new(limit: &Limit) -> Self {
        match limit.algorithm {
            Algorithm::FixedWindow => Self::Window { start: 0, end: 0, used: 0 },
            Algorithm::SlidingWindow if !limit.has_log() => {
                Self::Weighted { start: 0, before: 0, used: 0 }
            }
            Algorithm::SlidingWindow | Algorithm::Concurrency => Self::Log(VecDeque::new()),
            Algorithm::Gcra | Algorithm::LeakyBucket => {
                Self::Cells { drained_at: 0, count: limit.count }
            }
            Algorithm::TokenBucket => Self::Tokens { filled_at: 0, used: 0, count: limit.count },
        }
    }

    /// Whether it regains its room at a rate, and no more once it is full.
    pub fn is_bucket(&self) -> bool {
        matches!(self, Self::Cells { .. } | Self::Tokens { .. })
    }

    /// Forgets what no longer counts at `now`. A bucket does not regain what is `reserved`, so all of that can be refunded.
    pub fn advance(&mut self, limit: &Limit, now: u64, reserved: u64) {
        let reserved = planted!("reserved-share-drains", reserved.min(limit.burst), 0);
        match self {
            Self::Window { start, end, used } => {
                if !(*start..*end).contains(&now) {
                    ((*start, *end), *used) = (limit.period.window(now), 0);
                }
            }
            Self::Log(log) => {
                let ended = log.partition_point(|hit| hit.at + limit.period_ms() <= now);
                log.drain(..ended);
            }
            Self::Weighted { start, before, used } => {
                let period = limit.period_ms();
                let current = now - now % period;
                if current != *start {
                    *before = if current == *start + period { *used } else { 0 };
                    (*start, *used) = (current, 0);
                }
            }
            Self::Cells { drained_at, .. } => *drained_at = fine(now).max(*drained_at),
            Self::Tokens { filled_at, used, count } => {
                let fills = now.saturating_sub(*filled_at) / limit.period_ms();
                *used = used.saturating_sub(fills.saturating_mul(*count)).max(reserved);
                // The first hit on a full bucket begins a period.
                *filled_at = if *used == 0 { now } else { *filled_at + fills * limit.period_ms() };
            }
        }
        if matches!(self, Self::Cells { count, .. } | Self::Tokens { count, .. } if *count < limit.count)
        {
            self.adopt(limit, now);
        }
        if let Self::Cells { drained_at, count } = self
            && reserved > 0
        {
            let floor = fine(now) + interval(limit, *count) * u128::from(reserved);
            *drained_at = floor.max(*drained_at);
        }
    }

    /// Lets a bucket gain at the limit's rate from now on, and keeps what it lacks.
    ///
    /// A lower rate must wait until there is room under it. Otherwise the bucket could be in debt for years.
    pub fn adopt(&mut self, limit: &Limit, now: u64) {
        match self {
            Self::Cells { drained_at, count } if *count != limit.count => {
                let used = (*drained_at - fine(now)).div_ceil(interval(limit, *count));
                (*drained_at, *count) =
                    (fine(now) + used * interval(limit, limit.count), limit.count);
            }
            Self::Tokens { count, .. } => *count = limit.count,
            Self::Window { .. } | Self::Log(_) | Self::Weighted { .. } | Self::Cells { .. } => {}
        }
    }

    /// The highest cost that the limit admits now.
    pub fn room(&self, limit: &Limit, now: u64) -> u64 {
        limit.burst.saturating_sub(self.used(limit, now))
    }

    /// What counts now. It may be more than the burst.
    pub fn used(&self, limit: &Limit, now: u64) -> u64 {
        match self {
            Self::Window { used, .. } | Self::Tokens { used, .. } => *used,
            Self::Log(log) => log.iter().map(|hit| hit.cost).sum(),
            Self::Weighted { start, before, used } => {
                let period = limit.period_ms();
                let weighted = u128::from(*before) * u128::from(start + period - now);
                used + whole(weighted.div_ceil(period.into()))
            }
            Self::Cells { drained_at, count } => {
                whole((drained_at - fine(now)).div_ceil(interval(limit, *count)))
            }
        }
    }

    /// Counts `cost`, even if there is no room for it. A slot has a `serial` above zero.
    pub fn charge(&mut self, limit: &Limit, now: u64, cost: u64, serial: u64) {
        if cost > 0 && limit.algorithm == Algorithm::SlidingWindow {
            self.take_form(limit, now);
        }
        match self {
            _ if cost == 0 => {}
            Self::Window { used, .. } | Self::Weighted { used, .. } | Self::Tokens { used, .. } => {
                *used += cost;
            }
            Self::Log(log) => match log.back_mut() {
                Some(last) if (last.at, last.serial) == (now, serial) => last.cost += cost,
                Some(_) | None => log.push_back(Logged { at: now, cost, serial }),
            },
            Self::Cells { drained_at, count } => {
                *drained_at += interval(limit, *count) * u128::from(cost)
            }
        }
    }

    /// Gives a sliding window the form that its limit needs, and keeps what counts at `now`.
    ///
    /// A log is exact, so it stays for as long as it is short.
    fn take_form(&mut self, limit: &Limit, now: u64) {
        let (period, all) = (limit.period_ms(), self.used(limit, now));
        match self {
            Self::Log(log) if !limit.has_log() && log.len() as u64 >= LOG_MAX => {
                let start = now - now % period;
                let used = log.iter().filter(|hit| hit.at >= start).map(|hit| hit.cost).sum();
                let unweighted = u128::from(all - used) * u128::from(period);
                let before = whole(unweighted / u128::from(start + period - now));
                *self = Self::Weighted { start, before, used };
            }
            Self::Weighted { start, used, .. } if limit.has_log() => {
                // Each window's hits get the latest time that they can have had.
                let hits = [(start.saturating_sub(1), all - *used), (now, *used)];
                let hits = hits.map(|(at, cost)| Logged { at, cost, serial: MERGED });
                *self = Self::Log(hits.into_iter().filter(|hit| hit.cost > 0).collect());
            }
            _ => {}
        }
    }

    /// Takes back up to `cost` of the latest hits.
    pub fn refund(&mut self, limit: &Limit, now: u64, mut cost: u64) {
        let mut take = |used: &mut u64| {
            let taken = cost.min(*used);
            (*used, cost) = (*used - taken, cost - taken);
        };
        match self {
            Self::Window { used, .. } | Self::Tokens { used, .. } => take(used),
            Self::Weighted { before, used, .. } => [used, before].into_iter().for_each(take),
            Self::Log(log) => {
                log.iter_mut().rev().for_each(|hit| take(&mut hit.cost));
                log.retain(|hit| hit.cost > 0);
            }
            Self::Cells { drained_at, count } => {
                let refunded = interval(limit, *count).saturating_mul(cost.into());
                *drained_at = drained_at.saturating_sub(refunded).max(fine(now));
            }
        }
    }

    /// Takes back `cost` that was charged `at` a time, as far as it certainly still counts.
    ///
    /// A bucket may have been full since then. So what it has gained meanwhile is not given back.
    pub fn undo(&mut self, limit: &Limit, now: u64, cost: u64, at: u64) {
        let less = |used: &mut u64| *used = used.saturating_sub(cost);
        match self {
            _ if planted!("share-returned-as-a-refund") => self.refund(limit, now, cost),
            Self::Window { start, used, .. } | Self::Weighted { start, used, .. }
                if at >= *start =>
            {
                less(used)
            }
            Self::Weighted { start, before, .. } if at + limit.period_ms() >= *start => {
                less(before)
            }
            Self::Window { .. } | Self::Weighted { .. } => {}
            Self::Log(log) => {
                // A refund may have taken it in place of earlier hits. These go instead.
                let period = limit.period_ms();
                let may_have_it = |hit: &&mut Logged| {
                    hit.at <= at || hit.serial == MERGED && hit.at / period == at / period
                };
                log.iter_mut().rev().filter(may_have_it).fold(cost, |left, hit| {
                    let taken = left.min(hit.cost);
                    hit.cost -= taken;
                    left - taken
                });
                log.retain(|hit| hit.cost > 0);
            }
            Self::Cells { drained_at, count } => {
                let charged = interval(limit, *count).saturating_mul(cost.into());
                let left = charged.saturating_sub(fine(now.saturating_sub(at)));
                *drained_at = drained_at.saturating_sub(left).max(fine(now));
            }
            Self::Tokens { filled_at, count, .. } => {
                let gained =
                    filled_at.saturating_sub(at).div_ceil(limit.period_ms()).saturating_mul(*count);
                self.refund(limit, now, cost.saturating_sub(gained));
            }
        }
    }

    /// Frees a slot. Returns whether it was held.
    pub fn release(&mut self, at: u64, serial: u64) -> bool {
        let Self::Log(log) = self else { return false };
        let place = log.iter().position(|hit| serial > 0 && (hit.at, hit.serial) == (at, serial));
        place.and_then(|place| log.remove(place)).is_some()
    }

    /// How long it takes until there is room for `cost`, which is at most the burst.
    pub fn wait_for(&self, limit: &Limit, now: u64, cost: u64) -> u64 {
        let may_stay = limit.burst - cost;
        let until = match self {
            Self::Window { end, used, .. } if *used > may_stay => *end,
            Self::Window { .. } => now,
            Self::Log(log) => {
                let mut stays = 0;
                let last_to_go = log.iter().rev().find(|hit| {
                    stays += hit.cost;
                    stays > may_stay
                });
                last_to_go.map_or(now, |hit| hit.at + limit.period_ms())
            }
            Self::Weighted { start, before, used } => {
                let period = limit.period_ms();
                let (end, fading, may_stay) = match may_stay.checked_sub(*used) {
                    Some(may_stay) => (start + period, *before, may_stay),
                    None => (start + 2 * period, *used, may_stay),
                };
                let covered =
                    (u128::from(may_stay) * u128::from(period)).checked_div(fading.into());
                covered.map_or(now, |covered| end.saturating_sub(whole(covered)))
            }
            Self::Cells { drained_at, count } => {
                let until =
                    drained_at.saturating_sub(interval(limit, *count) * u128::from(may_stay));
                whole(until.div_ceil(fine(1)))
            }
            Self::Tokens { filled_at, used, count } => {
                let fills = used.saturating_sub(may_stay).div_ceil(1.max(*count));
                filled_at.saturating_add(fills.saturating_mul(limit.period_ms()))
            }
        };
        until.saturating_sub(now)
    }

    /// When a fixed window ends.
    pub fn end(&self) -> Option<u64> {
        if let Self::Window { end, .. } = self { Some(*end) } else { None }
    }
}

fn fine(millis: u64) -> u128 {
    u128::from(millis) << FRACTION
}

fn whole(number: u128) -> u64 {
    number.try_into().unwrap_or(u64::MAX)
}

/// The time that a cost of one takes to drain, at `count` in a period.
fn interval(limit: &Limit, count: u64) -> u128 {
    fine(limit.period_ms()) / u128::from(count.max(1))
}
