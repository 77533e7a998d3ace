//! Entities under the default swarm: silent as they are, and not with any of their planted bugs.

use std::path::{Path, PathBuf};

use peer_ring_sim::entities::bank::{self, BUGS};
use peer_ring_sim::run::swarm::{self, Options};
use peer_ring_sim::{run, schedule};

use crate::planted::planted_build;

fn kept(bug: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("schedules/entities/{bug}.schedule"))
}

/// What the swarm with all bugs prints, in fields.
fn said(arguments: &[&str]) -> Vec<String> {
    let output = planted_build().swarm().args(arguments).arg("--entities").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    text.split([':', '\t']).map(|field| field.trim().to_owned()).collect()
}

#[test]
fn no_run_breaks_a_claim_and_few_are_excused() {
    let bank = bank::subject();
    let report = swarm::run(&bank, &Options { seeds: 50, ..Options::default() }, |_| {});
    assert!(report.failures.is_empty(), "{:?}", report.failures);
    assert!(bank.excused() <= 10, "{} of 50 runs are excused", bank.excused());
}

#[test]
fn the_schedule_of_each_bug_is_silent_without_it_and_has_a_story() {
    let bank = bank::subject();
    for (bug, _) in BUGS {
        let text = std::fs::read_to_string(kept(bug)).unwrap();
        let (watched, _) = run::record(&bank, &schedule::read(&bank, &text).unwrap().plan);
        assert_eq!(watched.outcomes.violation, None, "{bug}");
    }
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn each_bug_is_found_by_the_swarm_and_by_its_schedule() {
    for (bug, claims) in BUGS {
        let found = said(&["0", "10000", "--jobs", "1", "--planted", bug]);
        assert!(found.get(1).is_some_and(|it| claims.contains(&it.as_str())), "{bug}: {found:?}");
        let shown = said(&["--replay", kept(bug).to_str().unwrap(), "--planted", bug]);
        assert!(claims.contains(&shown[0].as_str()), "{bug}: {shown:?}");
    }
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn five_hundred_seeds_are_silent() {
    let report = said(&["100", "500", "--report"]);
    assert_eq!((&*report[0], &*report[2]), ("500", "-"), "{report:?}");
}

#[test]
#[ignore = "it takes a minute; .ci/long runs it"]
fn a_contest_between_owners_with_slow_disks_ends() {
    let bank = bank::subject();
    let text = std::fs::read_to_string(kept("regressions/detours-keep-a-contest-alive")).unwrap();
    let slower = text.replace("disks 100us to 50ms", "disks 100us to 80ms");
    assert_ne!(slower, text);
    for seed in 1..=60 {
        let text = slower.replace("seed 18715", &format!("seed {seed}"));
        let plan = schedule::read(&bank, &text).unwrap().plan;
        assert_eq!(run::run(&bank, &plan).violation, None, "seed {seed}");
    }
}
