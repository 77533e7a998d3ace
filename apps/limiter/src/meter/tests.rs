//! Each algorithm against a plain model, which lives through every millisecond.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::Period;

#[derive(Clone)]
struct Model {
    limit: Limit,
    now: u64,
    /// The time of each unit that was admitted.
    units: Vec<u64>,
    /// What a bucket lacks: whole tokens, or for GCRA parts of which a token has `period`.
    level: u64,
    /// The milliseconds since a bucket of tokens was full.
    age: u64,
}

impl Model {
    fn pass(&mut self) {
        self.now += 1;
        self.age += 1;
        if self.limit.algorithm != Algorithm::TokenBucket
            || self.age.is_multiple_of(self.limit.period_ms())
        {
            self.level = self.level.saturating_sub(self.limit.count);
        }
        if self.level == 0 {
            self.age = 0;
        }
    }

    fn parts(&self) -> u64 {
        if self.limit.algorithm == Algorithm::TokenBucket { 1 } else { self.limit.period_ms() }
    }

    fn admits(&self, cost: u64) -> bool {
        let (period, now, Limit { count, burst, .. }) =
            (self.limit.period_ms(), self.now, &self.limit);
        let sum =
            |weight: &dyn Fn(u64) -> u64| self.units.iter().map(|at| weight(*at)).sum::<u64>();
        match self.limit.algorithm {
            Algorithm::FixedWindow => {
                sum(&|at| (at / period == now / period).into()) + cost <= *count
            }
            Algorithm::SlidingWindow if *count > 128 => {
                let weight = |at| {
                    [period, period - now % period]
                        .get((now / period - at / period) as usize)
                        .map_or(0, |it| *it)
                };
                sum(&weight) + cost * period <= count * period
            }
            Algorithm::SlidingWindow | Algorithm::Concurrency => {
                sum(&|at| (now - at < period).into()) + cost <= *count
            }
            Algorithm::Gcra | Algorithm::LeakyBucket | Algorithm::TokenBucket => {
                self.level + cost * self.parts() <= burst * self.parts()
            }
        }
    }

    fn wait_for(&self, cost: u64) -> u64 {
        let mut later = self.clone();
        while !later.admits(cost) {
            later.pass();
        }
        later.now - self.now
    }
}

fn limits() -> impl Strategy<Value = Limit> {
    use Algorithm::*;
    let algorithms = vec![FixedWindow, SlidingWindow, Gcra, TokenBucket, LeakyBucket, Concurrency];
    let counts = prop_oneof![1..8_u64, 126..132_u64];
    (prop::sample::select(algorithms), counts, 1..30_u64, 1..12_u64).prop_map(
        |(algorithm, count, period, burst)| {
            let limit = Limit::of(count, Period::Millis(period)).algorithm(algorithm);
            limit.clone().burst(burst * count.div_ceil(4)).build().or(limit.build()).unwrap()
        },
    )
}

fn config() -> ProptestConfig {
    ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(1_500) }
}

/// A pause, a cost in twelfths of the burst, and what is done with it.
fn steps() -> impl Strategy<Value = Vec<(u64, u64, u8)>> {
    prop::collection::vec((prop_oneof![0..3_u64, 0..40_u64], 0..=12_u64, 0..6_u8), 1..40)
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn each_algorithm_equals_its_model(limit in limits(), steps in steps()) {
        let (mut meter, now) = (Meter::new(&limit), 1_800_000_000_000);
        let mut model = Model { limit: limit.clone(), now, units: Vec::new(), level: 0, age: 0 };
        for (pause, twelfths, kind) in steps {
            (0..pause).for_each(|_| model.pass());
            let (now, cost) = (model.now, (limit.burst * twelfths).div_ceil(12));
            meter.advance(&limit, now, 0);
            let room = meter.room(&limit, now);
            prop_assert!(model.admits(room) && !model.admits(room + 1), "the room is not {room}");
            prop_assert_eq!(meter.wait_for(&limit, now, cost), model.wait_for(cost));
            if kind == 0 {
                meter.refund(&limit, now, cost);
                model.units.truncate(model.units.len().saturating_sub(cost as usize));
                model.level = model.level.saturating_sub(cost * model.parts());
                model.age *= u64::from(model.level > 0);
            } else if cost <= room {
                meter.charge(&limit, now, cost, 0);
                model.units.extend((0..cost).map(|_| now));
                model.level += cost * model.parts();
            }
        }
    }

    #[test]
    fn an_undone_charge_leaves_no_more_room_than_none(limit in limits(), share in 1..=12_u64, steps in steps()) {
        let (mut with, mut without, at) = (Meter::new(&limit), Meter::new(&limit), 1_800_000_000_007);
        let (share, mut now) = ((limit.burst * share).div_ceil(12), at);
        // A bucket's periods begin with its first hit, so both get one.
        for meter in [&mut with, &mut without] {
            meter.advance(&limit, at, 0);
            meter.charge(&limit, at, 1, 0);
        }
        let share = share.min(with.room(&limit, at));
        with.charge(&limit, at, share, 0);
        for (pause, twelfths, _) in steps {
            let mut undone = with.clone();
            undone.undo(&limit, now, share, at);
            let (undone, ideal) = (undone.room(&limit, now), without.room(&limit, now));
            prop_assert!(undone == ideal || with.is_bucket() && now > at && undone < ideal, "{undone}, not {ideal}");
            now += pause / 4;
            [&mut with, &mut without].into_iter().for_each(|meter| meter.advance(&limit, now, 0));
            if matches!(without, Meter::Tokens { used: 0, .. }) {
                break;
            }
            let cost = with.room(&limit, now) * twelfths / 12;
            [&mut with, &mut without].into_iter().for_each(|meter| meter.charge(&limit, now, cost, 0));
        }
    }
}

#[test]
fn the_largest_settings_do_not_overflow() {
    let (most, century) = (999_999_999_999_999, 36_525 * 86_400_000);
    for algorithm in ["fixed-window", "sliding-window", "gcra", "token-bucket"] {
        for (count, period) in [(most, 1), (most, century), (1, century), (0, 1)] {
            let limit =
                Limit::of(count, Period::Millis(period)).algorithm(algorithm.parse().unwrap());
            let (limit, now) = (limit.build().unwrap(), 1_800_000_000_000);
            let mut meter = Meter::new(&limit);
            meter.advance(&limit, now, 0);
            assert_eq!(meter.room(&limit, now), count);
            meter.charge(&limit, now, count, 0);
            assert_eq!(meter.room(&limit, now), 0);
            assert!(meter.wait_for(&limit, now, count) <= 2 * period);
            meter.refund(&limit, now, u64::MAX);
            assert_eq!(meter.room(&limit, now), count);
        }
    }
}

fn sliding(count: u64) -> Limit {
    Limit::of(count, Period::Millis(1_000)).algorithm(Algorithm::SlidingWindow).build().unwrap()
}

#[test]
fn a_log_under_a_high_limit_is_weighted_once_it_is_long_and_keeps_its_use() {
    let (limit, mut meter) = (sliding(500), Meter::new(&sliding(100)));
    for (now, used) in (5_700..).step_by(3).zip(1..=200) {
        meter.advance(&limit, now, 0);
        meter.charge(&limit, now, 1, 0);
        assert_eq!(matches!(meter, Meter::Log(_)), used <= LOG_MAX);
        assert!(used > LOG_MAX + 1 || meter.used(&limit, now) == used, "{used}: {meter:?}");
    }
    meter.advance(&limit, 7_000, 0);
    assert_eq!(meter.used(&limit, 7_000), 100);
}

#[test]
fn a_weighted_window_under_a_low_limit_becomes_a_log_that_ends_no_hit_early() {
    let (high, low) = (sliding(500), sliding(100));
    let mut meter = Meter::new(&high);
    for (limit, now, cost) in [(&high, 5_900, 40), (&high, 6_100, 7), (&low, 6_500, 1)] {
        meter.advance(limit, now, 0);
        meter.charge(limit, now, cost, 0);
    }
    let used = [6_500, 6_998, 6_999, 7_499, 7_500].map(|now| {
        meter.advance(&low, now, 0);
        meter.used(&low, now)
    });
    assert_eq!(used, [28, 28, 8, 8, 0]);
}

#[test]
fn a_long_log_under_a_low_limit_stays_exact() {
    let (limit, mut meter) = (sliding(LOG_MAX), Meter::new(&sliding(LOG_MAX)));
    (5_000..=5_000 + LOG_MAX).for_each(|now| meter.charge(&limit, now, 1, 0));
    meter.advance(&limit, 6_000 + LOG_MAX, 0);
    assert_eq!(meter.used(&limit, 6_000 + LOG_MAX), 0);
}

#[test]
fn each_of_many_slots_can_be_released() {
    let limit = Limit::of(200, Period::Millis(1_000)).algorithm(Algorithm::Concurrency);
    let limit = limit.build().unwrap();
    let mut meter = Meter::new(&limit);
    (1..=200).for_each(|serial| meter.charge(&limit, 5_000, 1, serial));
    assert!((1..=200).all(|serial| meter.release(5_000, serial)));
}

#[test]
fn a_charge_is_undone_after_a_refund_has_taken_it_but_not_from_later_hits() {
    for (refund, left) in [(15, 8), (99, 3)] {
        let (limit, mut meter) = (sliding(100), Meter::new(&sliding(100)));
        meter.charge(&limit, 5_000, 20, 0);
        meter.charge(&limit, 5_100, 10, 0);
        meter.refund(&limit, 5_200, refund);
        meter.charge(&limit, 5_300, 3, 0);
        meter.undo(&limit, 5_400, 10, 5_100);
        assert_eq!(meter.used(&limit, 5_400), left);
    }
}

#[test]
fn a_charge_is_undone_after_its_window_has_become_a_log_but_not_from_a_later_window() {
    for at in [6_100, 4_100] {
        let (high, low) = (sliding(500), sliding(100));
        let mut meter = Meter::new(&high);
        for (limit, now, cost) in [(&high, at, 50), (&high, 6_200, 20), (&low, 6_500, 1)] {
            meter.advance(limit, now, 0);
            meter.charge(limit, now, cost, 0);
        }
        meter.undo(&low, 6_500, 50, at);
        assert_eq!(meter.used(&low, 6_500), 21);
    }
}
