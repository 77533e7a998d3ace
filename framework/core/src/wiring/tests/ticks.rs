//! The ticks of a shard with a disk, on a node that is a cluster by itself or whose peers never answer.

use std::sync::Arc;

use super::*;
use crate::actor::{Actor, Now, Outbox};
use crate::app::{App, Apps, Records};
use crate::ring::{Member, Ring};
use crate::storage::Durability;
use crate::view::{Health, PeerHealth, PeerState, View};

/// An app that ticks every second. The command says whether to write.
#[derive(Clone)]
struct Ticking(Plan, bool);

impl App for Ticking {
    const NAME: &'static str = "ticking";
    type Command = bool;
    type Reply = ();

    fn key(_: &bool) -> Key {
        Key::at(0)
    }

    fn plan(&self, _: &bool) -> Plan {
        self.0
    }

    fn handle(&mut self, records: &mut Records<'_>, writes: bool) {
        let count = records.get_as("count").unwrap_or(0_u64);
        if writes {
            records.put_as("count", &(count + 1));
        }
    }

    fn tick(&self) -> Option<(Duration, bool)> {
        Some((Duration::from_secs(1), self.1))
    }
}

/// The orders to persist and the failed ticks of ten seconds, after the first three.
fn run(app: Ticking, members: &[&str]) -> (usize, Vec<&'static str>) {
    let (ring, mut apps) = (Ring::clone(&sample::ring_of(8, members)).finalized(), Apps::new());
    apps.add(app).unwrap();
    let (partitions, node, durability) =
        (ring.partitions(), NodeId::default(), Some(Durability::Written));
    let mut shard =
        Shard::new(ShardSettings { partitions, node, durability, apps, ..shard_settings() });
    let alive =
        |it: &Member| PeerHealth { seat: it.seat(), state: PeerState::Alive, id: Some(it.id) };
    let health = Arc::new(Health::new(ring.members().iter().map(alive).collect()));
    let (mut out, mut persisted, mut failed) = (Outbox::new(), 0, Vec::new());
    shard.handle(
        Now::default(),
        ShardIn::View(View { ring: Some(Arc::new(ring)), health }),
        &mut out,
    );
    for span in (0..13_000).step_by(10).map(Duration::from_millis) {
        let now = Now { tick: Instant::default() + span, wall: Now::default().wall.after(span) };
        let counts = span.as_secs() >= 3;
        shard.wake(now, &mut out);
        while let Some(order) = out.pop() {
            if let ShardOut::Persist(order) = order {
                persisted += usize::from(counts);
                shard.handle(now, ShardIn::Persisted(order.number), &mut out);
            } else if let ShardOut::TickFailed { app, .. } = order {
                failed.extend(counts.then_some(app));
            }
        }
    }
    (persisted, failed)
}

#[test]
fn a_tick_that_writes_nothing_persists_nothing() {
    for plan in [Plan::change(3), Plan::primary(3, 1), Plan::write(3, 1)] {
        assert_eq!(run(Ticking(plan, false), &["a"]), (0, Vec::new()), "{plan:?}");
        assert!(run(Ticking(plan, true), &["a"]).0 >= 80, "{plan:?}");
    }
}

#[test]
fn a_tick_that_fails_is_reported_with_its_app() {
    for plan in [Plan::change(3), Plan::primary(3, 2)] {
        let (_, failed) = run(Ticking(plan, true), &NODES);
        assert!(
            failed.len() >= 10 && failed.iter().all(|app| *app == "ticking"),
            "{plan:?}: {failed:?}"
        );
    }
}
