//! Tests the results of swarms, which do not depend on the threads that run them.

use std::num::NonZeroUsize;
use std::time::Duration;

use peer_ring_sim_core::run::swarm::{Options, Report, run};

use crate::{Profile, Store};

fn report(jobs: usize) -> Report {
    let jobs = NonZeroUsize::new(jobs).unwrap();
    let options = Options { seeds: 12, jobs, ..Options::default() };
    Report { elapsed: Duration::ZERO, ..run(&Store::default(), &options, |_| {}) }
}

#[test]
fn two_jobs_report_what_one_does() {
    let one = report(1);
    assert_eq!(one, report(2));
    assert_eq!(one.failures, []);
    assert_eq!(one.totals.runs, 12);
}

#[test]
fn a_swarm_stops_at_the_same_failure_with_any_number_of_jobs() {
    let weak = Store { profile: Profile::Weak, ..Store::default() };
    let failed = |jobs| {
        let jobs = NonZeroUsize::new(jobs).unwrap();
        let options = Options { seeds: 1_000, jobs, is_until_failure: true, ..Options::default() };
        Report { elapsed: Duration::ZERO, ..run(&weak, &options, |_| {}) }
    };
    let one = failed(1);
    assert_eq!(one.failures.len(), 1);
    assert!(one.totals.runs < 1_000);
    assert_eq!(one, failed(4));
}

#[test]
fn no_run_is_begun_when_the_time_is_over() {
    let options = Options { time_limit: Some(Duration::ZERO), ..Options::default() };
    assert_eq!(run(&Store::default(), &options, |_| {}).totals.runs, 0);
}
