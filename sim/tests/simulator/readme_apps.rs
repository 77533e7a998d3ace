//! Tests the README's counter and a simple notes app with every node count and ring replica count.
//! Only their plans set the number of copies, which is three. No acknowledged write is lost under
//! network partitions.

use std::time::Duration;

use peer_ring_core::app::{App, Plan, Records};
use peer_ring_core::key::Key;
use peer_ring_sim::{Seen, Simulation};
use serde::{Deserialize, Serialize};

/// Every combination of node count and replica count that allows a quorum of two out of three.
fn sizes() -> impl Iterator<Item = (u8, u8)> {
    (2..=7).flat_map(|nodes| (2..=7).map(move |replicas| (nodes, replicas)))
}

#[derive(Clone)]
struct Counters;

#[derive(Clone, Serialize, Deserialize)]
struct Add {
    name: String,
    by: u64,
}

impl App for Counters {
    const NAME: &'static str = "counters";
    type Command = Add;
    type Reply = u64;

    fn key(command: &Add) -> Key {
        Key::from(&command.name)
    }

    fn plan(&self, _: &Add) -> Plan {
        Plan::primary(3, 2)
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Add) -> u64 {
        let total = records.get_as::<u64>(&command.name).unwrap_or(0) + command.by;
        records.put_as(&command.name, &total);
        total
    }
}

#[derive(Clone)]
struct Notes;

#[derive(Clone, Serialize, Deserialize)]
enum Note {
    Write { page: u8, text: u64 },
    Read { page: u8 },
}

impl App for Notes {
    const NAME: &'static str = "notes";
    type Command = Note;
    type Reply = Option<u64>;

    fn key(command: &Note) -> Key {
        let (Note::Write { page, .. } | Note::Read { page }) = command;
        Key::new(&[*page])
    }

    fn plan(&self, command: &Note) -> Plan {
        match command {
            Note::Write { .. } => Plan::write(3, 2),
            Note::Read { .. } => Plan::read(3, 2),
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Note) -> Option<u64> {
        match command {
            Note::Write { page, text } => {
                records.put_as(page.to_string(), &text);
                None
            }
            Note::Read { page } => records.get_as(page.to_string()),
        }
    }
}

fn add(name: usize, by: u64) -> Add {
    Add { name: format!("c{name}"), by }
}

/// Adds on both sides of a network partition. The larger side continues without the other.
fn totals_are_kept(nodes: u8, replicas: u8, apart: &[u8]) {
    let name = |node: &u8| format!("n{node}");
    let (one, other): (Vec<_>, Vec<_>) = (1..=nodes).partition(|node| apart.contains(node));
    let [one, other] = [one, other].map(|side| side.iter().map(name).collect::<Vec<_>>());
    let [one, other] =
        [&one, &other].map(|side| side.iter().map(String::as_str).collect::<Vec<_>>());
    let mut sim = Simulation::new(7).nodes(nodes).replicas(replicas).app(Counters).start();
    let mut acked = [0; 8];
    sim.partition(&one, &other);
    for (side, by) in [(&one, 10), (&other, 1)] {
        for (counter, acked) in acked.iter_mut().enumerate() {
            let result = sim.ask_within(side[0], add(counter, by), Duration::from_millis(200));
            *acked += result.map_or(0, |_| by);
        }
        sim.run_for(Duration::from_secs(10));
    }
    sim.heal();
    sim.settle();
    for (counter, acked) in acked.into_iter().enumerate() {
        let total = sim.ask("n1", add(counter, 0)).unwrap_or(0);
        assert!(
            (acked..=11).contains(&total),
            "{nodes} nodes, {replicas} replicas, {apart:?} apart: {acked} were added to counter \
             {counter}, and it shows {total}"
        );
    }
}

#[test]
fn a_counter_keeps_what_was_added_on_either_side_of_a_partition() {
    for nodes in 4..=7 {
        for one in 1..nodes {
            for other in one + 1..=nodes {
                totals_are_kept(nodes, nodes, &[one, other]);
            }
        }
    }
    for (nodes, replicas) in sizes() {
        // Isolate one node, then the largest minority.
        for count in [1, (nodes - 1) / 2] {
            let apart: Vec<_> = (0..count).map(|next| (replicas + next) % nodes + 1).collect();
            if !apart.is_empty() {
                totals_are_kept(nodes, replicas, &apart);
            }
        }
    }
}

/// An add returns at least the total added before it.
fn no_total_is_less_than_was_added(seen: &Seen<Counters>) -> Result<(), String> {
    for (entry, total) in seen.done() {
        let was_before = |returned: Option<_>| returned.is_some_and(|at| at < entry.invoked);
        let before = seen.done().filter(|(other, _)| {
            other.call.name == entry.call.name && was_before(other.returned())
        });
        let added = entry.call.by + before.map(|(other, _)| other.call.by).sum::<u64>();
        if *total < added {
            return Err(format!("call #{} is told {total} where {added} were added", entry.id));
        }
    }
    Ok(())
}

/// No read returns an overwritten note, or finds nothing after a write.
fn no_note_is_lost(seen: &Seen<Notes>) -> Result<(), String> {
    let written = |page: u8| {
        seen.entries().iter().filter_map(move |entry| match *entry.call {
            Note::Write { page: written, text } => (written == page).then_some((entry, text)),
            Note::Read { .. } => None,
        })
    };
    for (entry, found) in seen.done() {
        let Note::Read { page } = *entry.call else {
            continue;
        };
        let before = written(page).filter(|(write, _)| {
            write.reply().is_some() && write.returned().is_some_and(|at| at < entry.invoked)
        });
        let Some((last, _)) = before.max_by_key(|(write, _)| write.invoked) else {
            continue;
        };
        let shown = written(page).find(|(_, text)| Some(*text) == *found).map(|(write, _)| write);
        let is_replaced = |write: &peer_ring_sim::subject::journal::Entry<_, _>| {
            write.reply().is_some() && write.returned().is_some_and(|at| at < last.invoked)
        };
        if shown.is_none_or(is_replaced) {
            return Err(format!("call #{} shows {found:?} after call #{}", entry.id, last.id));
        }
    }
    Ok(())
}

#[test]
#[ignore = "it takes long; .ci/long runs it"]
fn no_increment_is_lost_on_any_number_of_nodes_and_replicas() {
    for (nodes, replicas) in sizes() {
        Simulation::new(u64::from(nodes * 10 + replicas) * 1_000)
            .nodes(nodes)
            .replicas(replicas)
            .app(Counters)
            .workload(|draw| add(draw.index(3), draw.below(3)))
            .check(no_total_is_less_than_was_added)
            .seeds(3)
            .run();
    }
}

#[test]
#[ignore = "it takes long; .ci/long runs it"]
fn no_note_is_lost_on_any_number_of_nodes_and_replicas() {
    for (nodes, replicas) in sizes() {
        Simulation::new(u64::from(nodes * 10 + replicas) * 1_000)
            .nodes(nodes)
            .replicas(replicas)
            .app(Notes)
            .workload(|draw| {
                let page = u8::try_from(draw.below(3)).unwrap();
                let text = draw.below(u64::from(u32::MAX));
                if draw.below(2) == 0 { Note::Write { page, text } } else { Note::Read { page } }
            })
            .check(no_note_is_lost)
            .seeds(3)
            .run();
    }
}

#[test]
fn an_app_without_a_mistake_is_not_blamed() {
    let simulation = Simulation::new(1).app(Notes).seeds(40).workload(|draw| {
        let is_read = draw.below(2) == 1;
        let page = u8::try_from(draw.below(4)).unwrap();
        if is_read { Note::Read { page } } else { Note::Write { page, text: page.into() } }
    });
    assert!(simulation.find().is_none());
}
