//! A custom placement, whose partitions have different numbers of owners that grow and shrink.

use peer_ring_core::app::{App, Plan, Records};
use peer_ring_core::key::Key;
use peer_ring_core::quorum::Need;
use peer_ring_core::ring::Placement;
use peer_ring_sim::{Kind, Seen, Simulation, Swarm};

#[derive(Clone)]
struct Counters;

/// A counter, and whether it is raised or only read.
type Command = (u64, bool);

impl App for Counters {
    const NAME: &'static str = "counters";
    type Command = Command;
    type Reply = u64;

    fn key((counter, _): &Command) -> Key {
        Key::new(&counter.to_le_bytes())
    }

    fn plan(&self, (_, raises): &Command) -> Plan {
        if *raises { Plan::change(5) } else { Plan { need: Need::Majority, ..Plan::read(5, 1) } }
    }

    fn handle(&mut self, records: &mut Records<'_>, (counter, raises): Command) -> u64 {
        let count = records.get_as(counter.to_le_bytes()).unwrap_or(0) + u64::from(raises);
        if raises {
            records.put_as(counter.to_le_bytes(), &count);
        }
        count
    }
}

fn no_count_goes_back(seen: &Seen<Counters>) -> Result<(), String> {
    for ((earlier, before), (later, after)) in
        seen.done().flat_map(|one| seen.done().map(move |other| (one, other)))
    {
        let follows = earlier.returned().is_some_and(|it| it.event < later.invoked.event);
        if follows && earlier.call.0 == later.call.0 && *after < before + u64::from(later.call.1) {
            return Err(format!("counter {} is {after} after {before}", later.call.0));
        }
    }
    Ok(())
}

fn run(seeds: u64) {
    // Two to five owners, and another number whenever a member comes or goes.
    let placement = Placement::new(|placing| {
        let (partition, count) = (usize::from(placing.partition.0), placing.members.len());
        let length = (2 + (partition + count) % 4).min(count);
        placing.members.iter().cycle().skip(partition).take(length).collect()
    });
    let campaign =
        Simulation::new(1).nodes(5).spares(2).replicas(5).app(Counters).placement(placement);
    campaign
        .workload(|draw| (draw.below(6), draw.below(2) == 0))
        .check(no_count_goes_back)
        // A primary whose messages trickle in counts as busy, and changes wait longer than `prompt` allows.
        .faults(Swarm::default().without(Kind::Reorder))
        .seeds(seeds)
        .run();
}

#[test]
fn lists_of_changing_lengths_lose_nothing() {
    run(20);
}

#[test]
#[ignore = "it takes long"]
fn lists_of_changing_lengths_lose_nothing_in_many_runs() {
    run(500);
}
