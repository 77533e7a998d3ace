//! The history checkers stay within their promised time limit in any build.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the wall clock is the subject here"
)]

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::check::sample::{by, done};
use crate::history::{Call, History, Operation};
use crate::{Promise, Settings};

const OPERATIONS: u64 = 10_000;
const CLIENTS: u64 = 10;

/// A history of ten clients on `keys` registers. Each operation takes effect at its invocation.
fn large(keys: u64) -> History {
    let mut held: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    let mut history = History::default();
    for number in 1..=OPERATIONS {
        // A deterministic pseudo-random number.
        let noise = number.wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(23);
        let key = noise % keys;
        let call = match noise / keys % 10 {
            0 => Call::Delete,
            1..5 => Call::Put { value: number, expires: None },
            _ => Call::Get,
        };
        let (found, stamp) = match call {
            Call::Put { value, .. } => {
                held.insert(key, (value, number));
                (None, number)
            }
            Call::Delete => {
                held.remove(&key);
                (None, number)
            }
            _ => held.get(&key).map_or((None, 0), |(value, at)| (Some(*value), *at)),
        };
        // Most other clients start an operation before this one returns; its own client starts
        // after.
        let span = (number * CLIENTS, number * CLIENTS + CLIENTS * (CLIENTS - 1));
        let client = u32::try_from(number % CLIENTS).expect("a small number");
        let key = u32::try_from(key).expect("a small number");
        history.begin(Operation { key, ..by(client, done(span, call, found, stamp)) });
    }
    history
}

fn timed(what: &str, history: &History) -> Duration {
    let promise = Promise::Linearizable;
    let settings = Settings { n: 3, r: 3, w: 3, promise, counters_on: None };
    let started = Instant::now();
    assert_eq!(super::history(history, &settings), Ok(()));
    let elapsed = started.elapsed();
    println!("{what}: {elapsed:?}");
    elapsed
}

#[test]
fn ten_thousand_operations_of_ten_clients_on_a_hundred_keys_are_checked_in_a_second() {
    assert!(timed("a hundred keys", &large(100)) < Duration::from_secs(1));
    // Not asserted: few keys are harder to check, and no limit is promised for them.
    timed("three keys", &large(3));
}
