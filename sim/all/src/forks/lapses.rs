//! Stories in which tombstones are collected while the third node is down.

use std::time::Duration;

use peer_ring_proto::hello::Protocols;
use peer_ring_sim_core::check::Violation;

use super::story::{NODES, Story};
use crate::Told;

const SETTLED: Duration = Duration::from_secs(20);

/// The hash is deleted without the third node. That lapses, and no tombstone is left.
fn lapse(story: &mut Story) {
    let [first, _, third] = NODES;
    story.world.crash(third);
    story.at = first;
    story.pass(Duration::from_secs(2));
    assert_eq!(story.ask("DEL {0}h"), Some(Told::word(1)));
    story.world.fill_memory(first, true);
    story.pass(Duration::from_secs(3));
    story.world.fill_memory(first, false);
    story.pass(SETTLED);
    assert_eq!(story.world.stats(first).tombstones, 0, "they are collected");
}

/// The third node brings nothing back, and makes a majority with the second. With some seeds it restarts before it has compared.
pub fn returns_after_a_collection(seed: u64) -> Result<(), Violation> {
    let (mut story, [first, second, third]) = (Story::new(seed, Protocols::WITH_LEVEL), NODES);
    lapse(&mut story);
    story.world.crash(first);
    story.world.start(third);
    if !seed.is_multiple_of(3) {
        let end = story.world.now().at + SETTLED;
        let has_lapsed =
            |story: &Story| story.world.ring().is_some_and(|it| !it.lineage().lapsed.is_empty());
        while story.world.now().at < end
            && (story.world.recovering() == 0 || seed % 3 == 2 && has_lapsed(&story))
        {
            story.pass(Duration::from_micros(100));
        }
        story.world.crash(third);
        story.world.start(third);
    }
    story.pass(SETTLED);
    let records = [second, third].map(|node| story.world.stats(node).records);
    story.at = third;
    match story.ask("HLEN {0}h") {
        Some(count) if count == Told::word(0) && records[0] == records[1] => Ok(()),
        count => {
            Err(Violation::new("fork", format!("HLEN is {count:?}, and they hold {records:?}")))
        }
    }
}

/// Only the third node has a plain write, which is older than the collection.
pub fn has_the_only_copy(seed: u64) -> Result<(), Violation> {
    let (mut story, [first, second, third]) = (Story::new(seed, Protocols::WITH_LEVEL), NODES);
    story.make_plain();
    [first, second].into_iter().for_each(|node| story.world.crash(node));
    story.at = third;
    story.pass(Duration::from_secs(2));
    assert_eq!(story.ask("SET {0}q1 #"), Some(Told::word("OK")));
    story.world.crash(third);
    [first, second].into_iter().for_each(|node| story.world.start(node));
    story.pass(Duration::from_secs(5));
    lapse(&mut story);
    story.world.start(third);
    story.pass(SETTLED);
    match story.ask("GET {0}q1") {
        Some(Told::Word(_)) => Ok(()),
        other => Err(Violation::new("fork", format!("the plain write is {other:?}"))),
    }
}
