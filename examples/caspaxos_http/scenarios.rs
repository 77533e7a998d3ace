//! Twelve fault scenarios in the simulator, and the story of a ballot that is used twice.
//!
//! A name says how many clients, proposers and keys there are. Each client reads a register, and then
//! sets it if it is unchanged. Every value is unique, and each key's history must be linearizable.

use std::fmt::Write;
use std::time::Duration;

use peer_ring::Plan;
use peer_ring_sim::check::linearizable::{self, Action, Limit, Operation, Verdict};
use peer_ring_sim::run::Outcomes;
use peer_ring_sim::{Seen, Simulation, Stream};
use serde_json::{Value, json};

use crate::function::built_in;
use crate::registers::{Command, Registers, parse};

/// The calls of each client, one every 100 ms.
const CALLS: u64 = 200;
const SEEDS: u64 = 3;

const SHUFFLE: &str = "at 1s for 20s reorder everywhere 100% by 12ms";
const LOSE: &str = "at 1s for 20s drop everywhere 20%";

fn call(name: &str, key: &str, params: &Value) -> Command {
    Command::change(key, &built_in(name).unwrap(), params)
}

/// Whether it is a compare-and-set, its key, and its parameters.
fn parts(command: &Command) -> (bool, &str, Value) {
    let Command::Change { key, function, params } = command else { unreachable!() };
    (function.contains("ver"), key, parse(params.as_bytes()).unwrap())
}

/// A read's parameter is the value that its client will write next.
fn set_what_was_read(read: &Command, reply: &Result<String, String>) -> Option<Command> {
    let ((is_cas, key, next), found) = (parts(read), parse(reply.as_ref().ok()?.as_bytes()).ok()?);
    let params =
        json!({"ver": found["ver"].as_u64().unwrap_or(0), "val": next, "was": found["val"]});
    (!is_cas).then(|| call("cas", key, &params))
}

fn is_linearizable(seen: &Seen<Registers>) -> Result<(), String> {
    let mut history = linearizable::History::new();
    for entry in seen.entries().iter().filter(|entry| entry.may_have_happened()) {
        let action = match (parts(&entry.call), entry.reply()) {
            ((true, _, params), None | Some(Ok(_))) => {
                Action::Swap { from: params["was"].as_u64(), to: params["val"].as_u64() }
            }
            (_, Some(Ok(found))) => {
                Action::Read { value: parse(found.as_bytes())?["val"].as_u64() }
            }
            (_, None | Some(Err(_))) => continue,
        };
        let (invoked, returned) = (entry.invoked.event, entry.returned().map(|it| it.event));
        history.record(
            parts(&entry.call).1,
            Operation { process: entry.client, invoked, returned, action },
        );
    }
    match linearizable::check(&history, Limit::default()) {
        Verdict::Linearizable => Ok(()),
        verdict => Err(format!("{verdict:?}")),
    }
}

/// The schedule of `[clients, proposers, keys]` under `faults`. Nodes beyond three are spares.
fn schedule(
    seed: u64,
    [clients, proposers, keys]: [u64; 3],
    nodes: u8,
    faults: &[String],
) -> String {
    let mut text = format!("peer-ring schedule 2\napp registers\nseed {seed}\nheal at 21s\n");
    writeln!(text, "cluster {nodes} nodes 3 replicas 1 shards\npatience 2s then 2.1s").unwrap();
    if nodes > 3 {
        let spares: Vec<_> = (4..=nodes).map(|node| format!("n{node}")).collect();
        writeln!(
            text,
            "spares {}\nsteward settles in 200ms patience 500ms evicts never",
            spares.join(" ")
        )
        .unwrap();
    }
    for (id, fault) in faults.iter().enumerate() {
        writeln!(text, "fault #{id} {fault}").unwrap();
    }
    let mut draw = Stream::new(seed, "calls", &[]);
    for id in 0..clients * CALLS {
        let (client, at, node) =
            (id % clients, 1_000 + id / clients * 100, 1 + draw.below(proposers));
        let read =
            serde_json::to_string(&call("read", &format!("key{}", draw.below(keys)), &id.into()));
        writeln!(text, "call #{id} client {client} at {at}ms at n{node} {}", read.unwrap())
            .unwrap();
    }
    text
}

fn replay(app: Registers, schedule: &str) -> Outcomes {
    let campaign = Simulation::new(0).app(app).then(set_what_was_read).check(is_linearizable);
    campaign.replay(schedule).unwrap()
}

fn holds(sizes: [u64; 3], nodes: u8, faults: impl IntoIterator<Item = impl ToString>) {
    let faults: Vec<_> = faults.into_iter().map(|fault| fault.to_string()).collect();
    for seed in 0..SEEDS {
        let outcomes = replay(Registers::default(), &schedule(seed, sizes, nodes, &faults));
        assert_eq!(outcomes.violation, None, "seed {seed}");
        assert_eq!(outcomes.over_budget, 0, "seed {seed}: a fault was left out");
        assert!(
            outcomes.operations.done >= sizes[0] * CALLS / 10,
            "seed {seed}: {:?}",
            outcomes.operations
        );
    }
}

/// Loss and reordering, and each of `cuts` for one second in every two.
fn flapping(cuts: &[&str]) -> Vec<String> {
    let at = |second| cuts.iter().map(move |cut| format!("at {second}s for 1s {cut}"));
    (2..20).step_by(2).flat_map(at).chain([SHUFFLE, LOSE].map(String::from)).collect()
}

#[test]
fn shuffling_c1p1k1() {
    holds([1, 1, 1], 3, [SHUFFLE]);
}

#[test]
fn shuffling_c1p2k2() {
    holds([1, 2, 2], 3, [SHUFFLE]);
}

#[test]
fn shuffling_c2p1k2() {
    holds([2, 1, 2], 3, [SHUFFLE]);
}

#[test]
fn shuffling_c2p2k1() {
    holds([2, 2, 1], 3, [SHUFFLE]);
}

#[test]
fn losing_c1p1k1() {
    holds([1, 1, 1], 3, [SHUFFLE, LOSE]);
}

#[test]
fn losing_c2p2k2() {
    holds([2, 2, 2], 3, [SHUFFLE, LOSE]);
}

#[test]
fn losing_c6p2k2() {
    holds([6, 2, 2], 3, [SHUFFLE, LOSE]);
}

/// The control: with a quorum of one, the checker must object.
#[test]
fn losing_c2p2k1_i() {
    let schedule = schedule(0, [2, 2, 1], 3, &[SHUFFLE, LOSE].map(String::from));
    let violation = replay(Registers { plan: Plan::write(3, 1) }, &schedule).violation;
    assert_eq!(violation.map(|it| it.checker), Some("is_linearizable"));
}

#[test]
fn partitioning_c1p1k1() {
    holds([1, 1, 1], 3, flapping(&["partition n3 | n1 n2"]));
}

#[test]
fn partitioning_c2p2k2() {
    holds([2, 2, 2], 3, flapping(&["cut n1 -> n2", "cut n3 -> n1"]));
}

#[test]
fn membership_c2p2k2_a3_a4() {
    holds([2, 2, 2], 4, [SHUFFLE, LOSE, "at 4s for 0s join n4"]);
}

#[test]
fn membership_c2p2k2_flux() {
    let grow = ["at 1s for 0s join n4", "at 9s for 0s join n5"];
    let shrink = ["at 8s for 1ms leave n3 for good", "at 19s for 1ms leave n4 for good"];
    holds([2, 2, 2], 5, [[SHUFFLE, LOSE], grow, shrink].concat());
}

#[test]
fn a_schedule_replays_to_the_same_events() {
    let hash =
        |seed| replay(Registers::default(), &schedule(seed, [2, 2, 1], 3, &[LOSE.into()])).hash;
    assert_eq!(hash(1), hash(1));
    assert_ne!(hash(1), hash(2));
}

#[test]
fn registers_are_linearizable_under_every_kind_of_fault() {
    Simulation::new(1)
        .spares(2)
        .app(Registers::default())
        .workload(|draw| call("read", "key", &draw.below(1 << 50).into()))
        .then(set_what_was_read)
        .check(is_linearizable)
        .seeds(30)
        .run();
}

/// A proposal reaches one acceptor and times out. If its proposer sent another value under the same
/// ballot, a later proposer could not tell which of the two was decided.
#[test]
fn a_proposal_that_timed_out_never_replaces_the_one_acknowledged_after_it() {
    let nodes = ["n1", "n2", "n3"];
    let cas = |value: &str| call("cas", "key", &json!({"ver": 0, "val": value}));
    let read = || call("read", "key", &Value::Null);
    for (proposer, lost) in nodes.into_iter().flat_map(|one| nodes.map(|other| (one, other))) {
        let mut sim = Simulation::new(1).app(Registers::default()).start();
        sim.ask(proposer, read()).unwrap().unwrap();
        nodes.iter().filter(|it| **it != proposer).for_each(|other| sim.cut(proposer, other));
        assert!(sim.ask_within(proposer, cas("first"), Duration::from_millis(100)).is_err());
        sim.heal();
        let winner =
            if sim.ask(proposer, cas("second")).unwrap().is_ok() { "second" } else { "first" };
        sim.pause(lost);
        for reader in nodes.into_iter().filter(|it| *it != lost) {
            let found = parse(sim.ask(reader, read()).unwrap().unwrap().as_bytes()).unwrap();
            assert_eq!(found["val"], winner, "through {proposer}, without {lost}");
        }
    }
}
