//! Tests a counter app whose commands run one at a time at the primary. Through joins, leaves and
//! network partitions, no acknowledged increment is lost or counted twice.

use peer_ring_core::app::{App, Plan, Records};
use peer_ring_core::key::Key;
use peer_ring_sim::subject::journal::Entry;
use peer_ring_sim::{Seen, Simulation};

/// Counters on three owners, two of which must hold a count before it is returned.
#[derive(Clone)]
struct Counters;

impl App for Counters {
    const NAME: &'static str = "counters";
    type Command = u8;
    type Reply = u64;

    fn key(counter: &u8) -> Key {
        Key::new(&[*counter])
    }

    fn plan(&self, _: &u8) -> Plan {
        Plan::primary(3, 2)
    }

    fn handle(&mut self, records: &mut Records<'_>, counter: u8) -> u64 {
        let name = counter.to_string();
        let count = records.get_as::<u64>(&name).unwrap_or(0) + 1;
        records.put_as(&name, &count);
        count
    }
}

/// Every count is returned once, exceeds all counts returned before its call began, and does not
/// exceed the number of increments so far.
fn no_increment_is_lost_or_counted_twice(seen: &Seen<Counters>) -> Result<(), String> {
    for (entry, count) in seen.done() {
        let others = || seen.entries().iter().filter(|other| other.call == entry.call);
        let told = |other: &&Entry<_, u64>| other.reply() == Some(count) && other.id != entry.id;
        if let Some(other) = others().find(told) {
            return Err(format!("call #{} and call #{} are both told {count}", entry.id, other.id));
        }
        let was_before =
            |other: &Entry<_, u64>| other.returned().is_some_and(|at| at < entry.invoked);
        let lost = others()
            .find(|other| was_before(other) && other.reply().is_some_and(|before| before >= count));
        if let Some(lost) = lost {
            return Err(format!("call #{} is told {count} after call #{}", entry.id, lost.id));
        }
        let returned = entry.returned().unwrap();
        let begun = others().filter(|o| o.invoked <= returned && o.may_have_happened()).count();
        if *count > begun as u64 {
            return Err(format!("call #{} is told {count} after {begun} increments", entry.id));
        }
    }
    Ok(())
}

fn counters(
    nodes: u8,
    spares: u8,
) -> peer_ring_sim::simulation::Campaign<impl peer_ring_sim::subject::Subject> {
    Simulation::new(1)
        .nodes(nodes)
        .spares(spares)
        .app(Counters)
        .workload(|draw| u8::try_from(draw.below(3)).unwrap())
        .check(no_increment_is_lost_or_counted_twice)
}

fn count(nodes: u8, spares: u8, seeds: u64) {
    let report = counters(nodes, spares).seeds(seeds).run();
    assert!(report.totals.operations.done > 1_000, "{:?}", report.totals.operations);
}

#[test]
fn no_acknowledged_increment_is_lost_or_doubled_while_members_come_and_go() {
    count(3, 3, 60);
}

#[test]
fn no_acknowledged_increment_is_lost_or_doubled_while_members_stay() {
    count(5, 0, 40);
}

#[test]
#[ignore = "it takes a minute; .ci/long runs it"]
fn nor_is_one_in_five_hundred_runs() {
    count(3, 3, 300);
    count(5, 0, 200);
}
