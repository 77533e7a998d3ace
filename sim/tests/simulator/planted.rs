//! Tests the simulator itself: it must find every planted bug, and report nothing without one.
//!
//! One special build contains all planted bugs. The default swarm runs with each in turn, without
//! any hint, until it finds the bug.

use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::OnceLock;

use crate::planted_build::{PlantedBuild, SwarmResult};
use peer_ring_sim::planted;
use peer_ring_sim::run;
use peer_ring_sim::schedule;
use peer_ring_sim::store::Store;

/// The planted build, made once for all tests.
pub fn planted_build() -> &'static PlantedBuild {
    static BUILD: OnceLock<PlantedBuild> = OnceLock::new();
    BUILD.get_or_init(|| PlantedBuild::build().unwrap())
}

/// Runs the swarm with no bug in it.
fn swarm(arguments: &[&str]) -> Output {
    planted_build().swarm().args(arguments).output().unwrap()
}

fn is_found(name: &str) {
    let bug = planted::find(name).unwrap();
    let found = planted_build().find(name, 10_000);
    let (seed, checker) = found.unwrap_or_else(|said| panic!("{name} is not found: {said}"));
    assert!(bug.checkers.contains(&checker.as_str()), "{name} is found by {checker}, seed {seed}");
}

/// Defines one test per listed bug, so that a failure names the missed bug.
macro_rules! each_is_found {
    ($($test:ident: $name:literal, $checkers:expr, $what:literal;)*) => {
        mod is_found {
            $(
                #[test]
                #[ignore = "it builds the simulator anew; .ci/long runs it"]
                fn $test() {
                    super::is_found($name);
                }
            )*
        }

        #[test]
        fn every_bug_that_can_be_made_is_looked_for() {
            let looked_for = [$($name),*];
            let is_missing = |bug: &&planted::Bug| {
                !looked_for.contains(&bug.name)
            };
            assert_eq!(planted::alive().find(is_missing), None);
        }
    };
}

peer_ring_sim::store::with_planted_bugs!(each_is_found);

/// The path of a bug's saved shrunk schedule.
fn kept(name: &str) -> PathBuf {
    let kept = Path::new(env!("CARGO_MANIFEST_DIR")).join("schedules").join("planted");
    kept.join(format!("{name}.schedule"))
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn each_schedule_that_is_kept_still_shows_its_bug() {
    for bug in planted::alive() {
        let found = planted_build().replay(Some(bug.name), &kept(bug.name)).unwrap();
        let is_shown = found.as_deref().is_some_and(|checker| bug.checkers.contains(&checker));
        assert!(is_shown, "the schedule of {} shows {found:?}", bug.name);
    }
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn a_led_write_that_ignores_the_fence_of_a_check_is_seen() {
    let regressions = Path::new(env!("CARGO_MANIFEST_DIR")).join("schedules").join("regressions");
    let schedule = regressions.join("led-write-below-a-check.schedule");
    let found = planted_build().replay(Some("fence-is-ignored"), &schedule).unwrap();
    assert_eq!(found.as_deref(), Some("registers"));
}

#[test]
fn each_schedule_that_is_kept_is_silent_where_its_bug_is_not() {
    for bug in planted::alive() {
        let text = std::fs::read_to_string(kept(bug.name)).unwrap();
        let schedule = schedule::read(&Store::default(), &text).unwrap();
        let violation = run::run(&Store::default(), &schedule.plan).violation;
        assert_eq!(violation, None, "{}", bug.name);
    }
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn a_planted_build_with_no_bug_in_it_is_silent() {
    let SwarmResult { seeds, found, .. } = planted_build().run(None, 500_000, 2_000, None).unwrap();
    assert_eq!((seeds, found), (2_000, None));
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn a_bug_that_does_not_exist_is_refused() {
    let refused = planted_build().run(Some("no-such-bug"), 0, 1, None).unwrap_err();
    assert!(refused.contains("there is no planted bug"), "{refused}");
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn two_thousand_seeds_are_silent() {
    let output = swarm(&["1000000", "2000"]);
    let found = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{found}");
    println!("{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn a_promise_that_one_replica_cannot_keep_is_seen_to_be_broken() {
    let output = swarm(&["0", "1000", "--weak"]);
    assert_eq!(output.status.code(), Some(1), "nobody noticed");
}
