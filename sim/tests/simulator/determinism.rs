//! A thousand seeds give byte-identical runs wherever they are run.

use std::num::NonZeroUsize;
use std::thread;

use crate::planted_build::PlantedBuild;
use peer_ring_sim::plan::{Plan, Swarm};
use peer_ring_sim::run;
use peer_ring_sim::run::determinism;
use peer_ring_sim::run::swarm::{self, Options};
use peer_ring_sim::schedule::{self, Schedule};
use peer_ring_sim::store::Store;
use peer_ring_sim::world::trace::{self, Trace};

const SEEDS: u64 = 1_000;

fn plan(seed: u64) -> Plan<Store> {
    Plan::draw(&Store::default(), seed, &Swarm::default())
}

/// The hash of each seed in this process, which is a debug build, on two threads.
fn hashes(seeds: u64) -> Vec<(u64, u64)> {
    let jobs = NonZeroUsize::new(2).unwrap();
    let options = Options { seeds, jobs, ..Options::default() };
    let report = swarm::run(&Store::default(), &options, |_| {});
    assert_eq!(report.hashes.len() as u64, seeds);
    report.hashes
}

/// The events of a seed, each with the running hash.
fn events(seed: u64) -> Vec<String> {
    let watched = run::watch(&Store::default(), &plan(seed), Trace::with_lines());
    watched.lines.iter().map(|line| format!("{:016x} {line}", line.hash)).collect()
}

/// Compares the hashes of release builds in other processes with those of this one.
#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn release_builds_in_other_processes_do_the_same_with_one_job_and_with_two() {
    let build = PlantedBuild::build().unwrap();
    let ours = hashes(SEEDS);
    for jobs in ["1", "2"] {
        let theirs = build.hashes(SEEDS, jobs).unwrap();
        assert_eq!(theirs.len() as u64, SEEDS);
        if let Some((&(seed, _), _)) =
            ours.iter().zip(&theirs).find(|(ours, theirs)| ours != theirs)
        {
            let (ours, theirs) = (events(seed), build.events(seed).unwrap());
            let difference = trace::first_difference(&ours, &theirs);
            panic!("seed {seed} does something else in another build: {difference:#?}");
        }
    }
}

#[test]
fn a_second_run_in_one_process_from_a_schedule_that_was_written_and_read_does_the_same() {
    do_the_same_again(SEEDS / 20);
}

#[test]
#[ignore = "it takes a minute; .ci/long runs it"]
fn so_do_second_runs_of_all_seeds() {
    do_the_same_again(SEEDS);
}

fn do_the_same_again(seeds: u64) {
    let again = |(seed, hash): (u64, u64)| {
        let (store, plan) = (Store::default(), plan(seed));
        let text = schedule::write(&store, &Schedule { plan: plan.clone(), found: None });
        let read = schedule::read(&store, &text).unwrap().plan;
        if run::run(&store, &read).hash != hash {
            let same = determinism::compare(&store, &plan, &plan);
            let through_text = determinism::compare(&store, &plan, &read);
            panic!("seed {seed}, again: {same:?}\nand through text: {through_text:?}");
        }
    };
    let hashes = hashes(seeds);
    let (one, other) = hashes.split_at(hashes.len() / 2);
    thread::scope(|scope| {
        scope.spawn(|| one.iter().copied().for_each(again));
        other.iter().copied().for_each(again);
    });
}
