//! The features together under the default swarm: silent as they are, and not with any of their planted bugs.

use std::path::{Path, PathBuf};

use peer_ring_sim::all::{BUGS, Product, STORIES};
use peer_ring_sim::plan::{Plan, Swarm};
use peer_ring_sim::run::swarm::{self, Options};
use peer_ring_sim::schedule::Schedule;
use peer_ring_sim::{run, schedule};

use crate::planted::planted_build;

fn kept(bug: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("schedules/all/{bug}.schedule"))
}

/// What the swarm with all bugs prints, in fields.
fn said(arguments: &[&str]) -> Vec<String> {
    let output = planted_build().swarm().args(arguments).arg("--all").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    text.split([':', '\t']).map(|field| field.trim().to_owned()).collect()
}

#[test]
fn no_run_breaks_a_claim_and_the_pairs_are_counted() {
    let product = Product::default();
    let report = swarm::run(&product, &Options { seeds: 20, ..Options::default() }, |_| {});
    assert!(report.failures.is_empty(), "{:?}", report.failures);
    let coverage = product.coverage();
    assert!(coverage.pairs.contains_key(&("scripts", "crash")), "{coverage:?}");
    assert!(coverage.missed().contains(&("scripts", "upgrade")));
}

#[test]
fn a_schedule_gives_the_run_of_its_seed() {
    let product = Product::default();
    let plan = Plan::draw(&product, 3, &Swarm::default());
    let text = schedule::write(&product, &Schedule { plan: plan.clone(), found: None });
    let read = schedule::read(&product, &text).unwrap().plan;
    assert_eq!(run::run(&product, &read), run::run(&product, &plan));
}

#[test]
fn the_schedule_of_each_bug_is_silent_without_it() {
    let product = Product::default();
    assert!(BUGS.iter().all(|it| kept(it.0).exists()));
    for file in std::fs::read_dir(kept("").parent().unwrap()).unwrap() {
        let bug = file.unwrap().path();
        let text = std::fs::read_to_string(&bug).unwrap();
        let (watched, _) = run::record(&product, &schedule::read(&product, &text).unwrap().plan);
        assert_eq!(watched.outcomes.violation, None, "{bug:?}");
    }
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn each_bug_is_found_by_the_swarm_and_by_its_schedule() {
    for (bug, claims) in BUGS {
        let found = said(&["0", "2000", "--jobs", "1", "--planted", bug]);
        assert!(found.get(1).is_some_and(|it| claims.contains(&it.as_str())), "{bug}: {found:?}");
        let shown = said(&["--replay", kept(bug).to_str().unwrap(), "--planted", bug]);
        assert!(claims.contains(&shown[0].as_str()), "{bug}: {shown:?}");
    }
}

#[test]
fn two_histories_are_never_merged() {
    for (bug, tell) in STORIES {
        assert_eq!((0..3).try_for_each(tell), Ok(()), "{bug}");
    }
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn each_story_shows_its_bug() {
    for (bug, _) in STORIES {
        assert_eq!(said(&["0", "10", "--forks", "--planted", bug])[1], "fork", "{bug}");
    }
}
