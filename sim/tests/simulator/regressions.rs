//! Every schedule in a `regressions` folder replays without a violation.

use std::fs;
use std::path::Path;

use peer_ring_sim::entities::bank;
use peer_ring_sim::limiter::Limits;
use peer_ring_sim::pubsub::Hubs;
use peer_ring_sim::queue::Queues;
use peer_ring_sim::queue::blocking::Blocking;
use peer_ring_sim::run;
use peer_ring_sim::schedule;
use peer_ring_sim::store::Store;
use peer_ring_sim::story::explain::explain;
use peer_ring_sim::subject::Subject;

#[test]
fn every_schedule_that_was_kept_keeps_its_promises() {
    replay(&Store::default(), "regressions");
}

#[test]
fn so_do_those_of_queues() {
    replay(&Queues, "queue/regressions");
}

#[test]
fn so_do_those_of_blocked_consumers() {
    replay(&Blocking::default(), "blocking/regressions");
}

#[test]
fn so_do_those_of_the_limiter() {
    replay(&Limits, "limiter/regressions");
}

#[test]
fn so_do_those_of_topics_and_watches() {
    replay(&Hubs, "pubsub/regressions");
}

#[test]
fn so_do_those_of_entities() {
    replay(&bank::subject(), "entities/regressions");
}

fn replay<S: Subject>(subject: &S, folder: &str) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("schedules").join(folder);
    let mut replayed = 0;
    for file in fs::read_dir(directory).unwrap() {
        let path = file.unwrap().path();
        let text = fs::read_to_string(&path).unwrap();
        let schedule = schedule::read(subject, &text);
        let plan = schedule.unwrap_or_else(|why| panic!("{}: {why}", path.display())).plan;
        let violation = run::run(subject, &plan).violation;
        assert_eq!(violation, None, "{}:\n{}", path.display(), explain(subject, &plan));
        replayed += 1;
    }
    assert!(replayed > 0, "there is nothing to replay");
}
