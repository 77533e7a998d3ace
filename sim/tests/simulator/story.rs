//! Stories of whole runs: recording does not affect the run, and messages are traced to their
//! cause.

use std::time::Duration;

use peer_ring_kv_core::{Action, Command, Consistency, Kv, Namespace, Namespaces};
use peer_ring_sim::plan::Plan;
use peer_ring_sim::store::{Profile, Store};
use peer_ring_sim::story::diagram::{Options, svg, text};
use peer_ring_sim::story::{Fate, KvWords, Outcome, SpanKind};
use peer_ring_sim::{Simulation, Swarm, run};

fn command(action: Action) -> Command {
    Command { namespace: Default::default(), quorum: Default::default(), action }
}

fn put(value: &'static str) -> Command {
    command(Action::Put { key: "cart".into(), value: value.into(), expires: None })
}

fn get() -> Command {
    command(Action::Get { key: "cart".into() })
}

#[test]
fn recording_changes_nothing_of_what_happens() {
    for seed in 0..6 {
        let store = Store::default();
        let plan = Plan::draw(&store, seed, &Swarm::default());
        let (recorded, story) = run::record(&store, &plan);
        assert_eq!(run::run(&store, &plan), recorded.outcomes);
        assert!(story.messages.len() as u64 >= recorded.outcomes.traffic.sent);
        assert_eq!(story, run::record(&store, &plan).1);
    }
}

#[test]
fn all_that_a_command_caused_is_known_to_be_its_own() {
    let quorum = [(Namespace::default(), Consistency::Quorum)];
    let kv = Kv::new(Namespaces::default().with_consistencies(quorum));
    let mut sim = Simulation::new(5).nodes(5).app(kv).start();
    sim.record(KvWords);
    for node in ["n1", "n2", "n3", "n4", "n5"] {
        sim.ask(node, put("apples")).unwrap();
    }
    sim.run_for(Duration::from_secs(3));
    let story = sim.story();
    let labels = |id: u64| -> Vec<&str> {
        let its = story.messages.iter().filter(|message| message.cause == Some(id));
        its.map(|message| message.label.as_str()).collect()
    };
    let forwarded = story.operations.iter().map(|operation| labels(operation.id));
    let forwarded: Vec<_> =
        forwarded.filter(|it| it[0] == "forward put cart = \"apples\"").collect();
    assert_eq!(forwarded.len(), 2, "two of five nodes do not own the key");
    for labels in forwarded {
        assert_eq!(labels[1..3], ["put cart = \"apples\""; 2]);
        assert!(labels.contains(&"forwarded: done"));
    }
    let chatter = story.messages.iter().filter(|message| message.is_chatter);
    assert!(chatter.clone().count() > 0);
    assert!(chatter.clone().all(|message| message.cause.is_none()));
}

#[test]
fn a_story_tells_what_became_of_nodes_messages_and_operations() {
    let mut sim = Simulation::new(3).nodes(3).app(Kv::default()).start();
    sim.record(KvWords);
    sim.partition(&["n1"], &["n2", "n3"]);
    sim.ask("n1", put("pears")).unwrap_err();
    sim.heal();
    sim.crash("n2");
    sim.ask("n2", get()).unwrap_err();
    sim.start("n2");
    sim.pause("n3");
    sim.run_for(Duration::from_secs(1));
    sim.resume("n3");
    let story = sim.story();
    let outcomes: Vec<_> = story.operations.iter().map(|operation| operation.outcome).collect();
    assert_eq!(outcomes, [Outcome::Unknown, Outcome::Failed]);
    let kinds: Vec<_> = story.spans.iter().map(|span| span.kind).collect();
    let down = |kind: &&SpanKind| matches!(kind, SpanKind::Down(node) if node.0 == 1);
    assert_eq!(kinds.iter().filter(down).count(), 1);
    assert!(kinds.iter().any(|kind| matches!(kind, SpanKind::Paused(node) if node.0 == 2)));
    // Each node knows a ring, and a recovering node waits for the paused node.
    let lasting = story.spans.iter().filter(|span| span.end.is_none()).map(|span| span.kind);
    let (rings, others): (Vec<_>, Vec<_>) =
        lasting.partition(|kind| matches!(kind, SpanKind::Ring(_)));
    assert_eq!(rings.len(), 3);
    assert!(others.iter().all(|kind| matches!(kind, SpanKind::Recovering(_))));
    assert!(story.messages.iter().any(|message| message.fate == Fate::Lost));
}

#[test]
fn a_run_that_breaks_a_promise_is_drawn_with_what_is_to_blame() {
    let store = Store { profile: Profile::Weak, ..Store::default() };
    let plans = (0..50).map(|seed| Plan::draw(&store, seed, &Swarm::default()));
    let mut runs = plans.map(|plan| run::record(&store, &plan));
    let (broken, story) = runs.find(|(run, _)| run.outcomes.violation.is_some()).unwrap();
    let checker = broken.outcomes.violation.unwrap().checker;
    assert!(story.operations.iter().any(|operation| operation.is_guilty));
    let text = text(&story, &Options::default());
    assert!(text.starts_with(&format!("BROKEN PROMISE: \"{checker}\"")), "{text}");
    assert!(text.lines().any(|line| line.starts_with("! ")), "{text}");
    assert!(svg(&story, &Options::default()).contains("BROKEN PROMISE seen here"));
}

#[test]
fn a_story_tells_who_owns_a_key_from_one_ring_to_the_next() {
    let mut sim = Simulation::new(3).nodes(3).spares(1).app(Kv::default()).start();
    sim.record(KvWords);
    sim.ask("n1", put("pears")).unwrap();
    sim.start("n4");
    sim.settle();
    sim.crash("n1");
    sim.start("n1");
    sim.settle();
    sim.ask("n2", get()).unwrap();
    let mut story = sim.story();
    let (id, partition) = (story.operations[1].id, story.operations[1].partition);
    assert_eq!(story.operations[1].key_name.as_deref(), Some("cart"));
    let owned = story.ownership(partition, 3);
    assert!(!owned.is_empty() && owned.iter().all(|it| it.owners.len() == 3), "{owned:?}");
    let recovers = |kind| matches!(kind, SpanKind::Recovering(node) if node.0 == 0);
    let recovered = story.spans.iter().find(|span| recovers(span.kind)).unwrap();
    assert!(recovered.end.is_some(), "{recovered:?}");
    story.accuse("correctness", "lost write", "the cart is empty", [id]);
    let text = text(&story, &Options::default());
    assert!(text.contains("cart is owned by "), "{text}");
}

#[test]
fn a_node_that_waits_for_its_disk_is_not_said_to_recover_or_to_drop_anything() {
    let text = "peer-ring schedule 2
app kv n=3 r=2 w=2 last-write-wins
seed 1
cluster 3 nodes 3 replicas 1 shards
heal at 4s
disks 1ms to 5ms
records synced
fault #1 at 1s for 2s replace n3
";
    let store = Store::default();
    let plan = peer_ring_sim::schedule::read(&store, text).unwrap().plan;
    let (watched, story) = peer_ring_sim::run::record(&store, &plan);
    let told = peer_ring_sim::story::explain::tell(&store, &plan, &watched, &story);
    let says = ["n3 is recovering", "n1 is recovering", "drops"].map(|it| told.contains(it));
    assert_eq!(says, [true, false, false], "{told}");
}
