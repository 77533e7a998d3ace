//! What a snapshot promises.

use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::story::Claims;
use peer_ring_sim_core::subject::{EntryOf, JournalOf};

use super::{Call, Reply, Snapshots, Values};

pub const ONE_MOMENT: &str = "one-moment";
pub const UNCHANGING: &str = "unchanging";

pub const ALL: Claims = &[
    (
        ONE_MOMENT,
        "a finished snapshot is a state that the data had at one moment, across partitions",
    ),
    (UNCHANGING, "each reading of a snapshot shows the same"),
];

pub fn check(journal: &JournalOf<Snapshots>) -> Result<(), Violation> {
    for (entry, reply) in journal.done() {
        let Reply::Read(readings) = reply else { continue };
        if readings.windows(2).any(|pair| pair[0] != pair[1]) {
            let text = format!("the snapshot of call {} reads as {readings:?}", entry.id);
            return Err(Violation::new(UNCHANGING, text));
        }
        readings.iter().try_for_each(|values| check_moment(journal, entry, values))?;
    }
    Ok(())
}

/// The moment lies after the beginning of the call and of each add that it has, and before the end of the call and of each
/// add that it lacks.
fn check_moment(
    journal: &JournalOf<Snapshots>,
    snapshot: &EntryOf<Snapshots>,
    values: &Values,
) -> Result<(), Violation> {
    let violation = |why| {
        Err(Violation::new(
            ONE_MOMENT,
            format!("the snapshot of call {} has {values:?}, but {why}", snapshot.id),
        ))
    };
    let (mut last_begun, mut first_ended) = (snapshot, snapshot);
    for (entry, reply) in journal.done() {
        let (Call::Add(counter), Reply::Added(value)) = (entry.call, reply) else { continue };
        match *value <= values[usize::from(counter)] {
            true if entry.invoked > last_begun.invoked => last_begun = entry,
            false if entry.returned() < first_ended.returned() => first_ended = entry,
            true | false => {}
        }
    }
    if first_ended.returned() < Some(last_begun.invoked) {
        let (lacks, has) = (first_ended.id, last_begun.id);
        return violation(format!(
            "call {lacks}, after its moment, ended before call {has}, before it, began"
        ));
    }
    for (counter, value) in (0..).zip(values) {
        let may_count = |it: &&EntryOf<Snapshots>| {
            matches!(it.call, Call::Add(own) if own == counter)
                && it.may_have_happened()
                && Some(it.invoked) <= first_ended.returned()
        };
        let adds = journal.entries().iter().filter(may_count).count() as u64;
        if adds < *value {
            return violation(format!("only {adds} adds to counter {counter} had begun"));
        }
    }
    Ok(())
}
