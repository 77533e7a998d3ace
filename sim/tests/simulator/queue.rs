//! Queues under the default swarm: silent as they are, and not with any of their planted bugs.

use std::path::{Path, PathBuf};

use peer_ring_sim::plan::{Plan, Swarm};
use peer_ring_sim::queue::blocking::{self, Blocking};
use peer_ring_sim::queue::{BUGS, Queues};
use peer_ring_sim::run::swarm::{self, Options};
use peer_ring_sim::{run, schedule};

use crate::planted::planted_build;

fn kept(bug: &str) -> PathBuf {
    let is_of_waiters = blocking::BUGS.iter().any(|(name, _)| *name == bug);
    let subject = if is_of_waiters { "blocking" } else { "queue" };
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("schedules/{subject}/{bug}.schedule"))
}

/// What the swarm with all bugs prints, in fields.
fn said(arguments: &[&str]) -> Vec<String> {
    let output = planted_build().swarm().args(arguments).arg("--queue").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    text.split([':', '\t']).map(|field| field.trim().to_owned()).collect()
}

#[test]
fn no_run_breaks_a_claim() {
    let report = swarm::run(&Queues, &Options { seeds: 30, ..Options::default() }, |_| {});
    assert!(report.failures.is_empty(), "{:?}", report.failures);
}

#[test]
fn the_schedule_of_each_bug_is_silent_without_it() {
    for (bug, _) in BUGS {
        let text = std::fs::read_to_string(kept(bug)).unwrap();
        let (watched, _) = run::record(&Queues, &schedule::read(&Queues, &text).unwrap().plan);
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
fn seven_hundred_seeds_are_silent() {
    let report = said(&["0", "700", "--report"]);
    assert_eq!((&*report[0], &*report[2]), ("700", "-"), "{report:?}");
}

#[test]
fn more_groups_than_a_run_has_are_refused() {
    let text = std::fs::read_to_string(kept(BUGS[0].0)).unwrap();
    let text = text.replace("groups=1", "groups=3").replace("groups=2", "groups=3");
    let mistake = schedule::read(&Queues, &text).err().unwrap().to_string();
    assert!(mistake.contains("groups: a run has at most 2"), "{mistake}");
}

#[test]
fn no_run_leaves_a_blocked_consumer_asleep() {
    let options = Options { seeds: 20, ..Options::default() };
    let report = swarm::run(&Blocking::default(), &options, |_| {});
    assert!(report.failures.is_empty(), "{:?}", report.failures);
}

#[test]
fn a_schedule_of_blocked_consumers_names_its_subject_and_is_read_back() {
    let subject = Blocking::default();
    let plan = Plan::draw(&subject, 0, &Swarm::default());
    let text = schedule::write(&subject, &schedule::Schedule { plan, found: None });
    assert_eq!(schedule::app_of(&text).unwrap(), "blocking");
    assert_eq!(schedule::write(&subject, &schedule::read(&subject, &text).unwrap()), text);
}

#[test]
fn the_schedule_of_each_bug_of_the_waiters_is_silent_without_it() {
    for (bug, _) in blocking::BUGS {
        let (subject, text) = (Blocking::default(), std::fs::read_to_string(kept(bug)).unwrap());
        let (watched, _) = run::record(&subject, &schedule::read(&subject, &text).unwrap().plan);
        assert_eq!(watched.outcomes.violation, None, "{bug}");
    }
}

#[test]
#[ignore = "it builds the simulator anew; .ci/long runs it"]
fn each_bug_of_the_waiters_is_found_by_the_swarm_and_by_its_schedule() {
    for (bug, claims) in blocking::BUGS {
        let found = said(&["0", "1000", "--blocking", "--jobs", "1", "--planted", bug]);
        assert!(found.get(1).is_some_and(|it| claims.contains(&it.as_str())), "{bug}: {found:?}");
        let schedule = kept(bug);
        let shown = said(&["--replay", schedule.to_str().unwrap(), "--blocking", "--planted", bug]);
        assert!(claims.contains(&shown[0].as_str()), "{bug}: {shown:?}");
    }
}
