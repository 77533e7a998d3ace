//! Bringing a healed cluster to rest: outboxes drain, clocks move on to distant timers, and nodes are upgraded.

use std::time::Duration;

use peer_ring_core::actor::Wall;
use peer_ring_core::record::Record;
use peer_ring_entities::internal::{Channel, Job, PARKED, Stored, read};
use peer_ring_sim_core::check::Violation;
use peer_ring_sim_core::world::time::Time;
use peer_ring_sim_core::world::{NodeIndex, World};

use crate::at_rest::{self, Records};
use crate::couriers::Couriers;

const STEP: Duration = Duration::from_millis(250);
/// Longer than a courier may take to find work that nobody has announced, and to retry it.
const DRAINED_WITHIN: Duration = Duration::from_secs(90);
/// A timer that is due so soon is awaited.
const AWAITED: Duration = Duration::from_secs(3);
/// Timers that set themselves again never end. They are held after so many moves of the clocks, or so much time.
const MOVES_MAX: u32 = 40;
const TIMERS_FOR: Duration = Duration::from_secs(120);
/// Longer than the rest of a run. A record that expires in it would keep the disks busy.
const REST: Duration = Duration::from_secs(60);

/// How far a cluster has come to rest.
#[derive(Default)]
pub(crate) struct Settling {
    began: Option<Time>,
    /// When it last had nothing due, or was last helped on.
    since: Option<Time>,
    moves: u32,
    /// The nodes that are still to be restarted with the newest release, once that has begun.
    to_upgrade: Option<Vec<NodeIndex>>,
    was_empty: bool,
}

/// What the run does next.
pub(crate) enum Step {
    Wait(Duration),
    /// The clocks have moved.
    WakeCouriers,
    HoldTimers,
    Done,
}

/// A channel or a job that is not parked.
struct Work {
    what: String,
    due: Wall,
    is_timer: bool,
    has_failed: bool,
}

impl Settling {
    /// Whether each node that starts from now on has the newest release.
    pub fn is_upgrading(&self) -> bool {
        self.to_upgrade.is_some()
    }

    pub fn step(
        &mut self,
        world: &mut World,
        has_two_releases: bool,
        couriers: &Couriers,
    ) -> Result<Step, Violation> {
        let (now, holds_timers) = (world.now().at, couriers.holds_timers);
        let (began, since) = (*self.began.get_or_insert(now), *self.since.get_or_insert(now));
        let records = at_rest::records(world);
        let mut work = Vec::from_iter(records.iter().filter_map(Work::of));
        work.retain(|it| !(it.is_timer && holds_timers));
        work.sort_by_key(|it| it.due);
        if now.since(since) > DRAINED_WITHIN
            && (holds_timers || work.iter().any(|it| it.due <= world.earliest_wall(since)))
        {
            let what = work
                .first()
                .map_or("the couriers or the upgrade do not come to an end", |it| &it.what);
            return Err(Violation::of_liveness(
                "drained",
                format!("{DRAINED_WITHIN:?} after all faults: {what}"),
            ));
        }
        if !holds_timers && now.since(began) > TIMERS_FOR {
            self.since = Some(now);
            return Ok(Step::HoldTimers);
        }
        // What an older release cannot handle waits for the upgrade.
        if has_two_releases && self.to_upgrade.is_none() && work.iter().any(|it| it.has_failed) {
            self.to_upgrade = Some(
                world.up().filter(|it| world.has_former_apps(*it) && world.is_named(*it)).collect(),
            );
            world.set_former_apps(None);
        }
        if !world.is_whole() {
            return Ok(Step::Wait(STEP));
        }
        if let Some(node) = self.to_upgrade.as_mut().and_then(Vec::pop) {
            world.crash(node);
            world.start(node);
            (self.began, self.since) = (Some(now), Some(now));
            return Ok(Step::Wait(4 * STEP));
        }
        // A batch may be undecided just now.
        let was_empty = std::mem::replace(&mut self.was_empty, work.is_empty());
        let walls = Vec::from_iter(world.up().map(|node| world.clock(node).wall));
        let wall = walls.iter().copied().min().unwrap_or_default();
        let Some(first) = work.first() else {
            if !was_empty || !couriers.are_idle(world) {
                return Ok(Step::Wait(STEP));
            }
            let end = walls.into_iter().max().unwrap_or_default().after(REST);
            let expiries = records.iter().filter_map(|it| it.1.freshness.expiry());
            let Some(last) = expiries.filter(|at| wall < *at && *at <= end).max() else {
                return Ok(Step::Done);
            };
            world.nodes().for_each(|node| world.jump_clock(node, (last.0 - wall.0).cast_signed()));
            return Ok(Step::WakeCouriers);
        };
        if first.due <= wall.after(AWAITED) {
            return Ok(Step::Wait(STEP));
        }
        (self.since, self.moves) = (Some(now), self.moves + 1);
        // Further than a century is never.
        let by_ms =
            i64::try_from(first.due.0 - wall.0).ok().filter(|it| *it < 100 * 365 * 86_400_000);
        match by_ms.filter(|_| holds_timers || self.moves <= MOVES_MAX) {
            Some(by_ms) => world.nodes().for_each(|node| world.jump_clock(node, by_ms)),
            None => return Ok(Step::HoldTimers),
        }
        Ok(Step::WakeCouriers)
    }
}

impl Work {
    fn of(record: &(Stored, Record)) -> Option<Self> {
        Self::of_any(record).filter(|it| it.due != PARKED)
    }

    fn of_any((stored, record): &(Stored, Record)) -> Option<Self> {
        let value = record.value.as_ref()?;
        let (what, due, is_timer, trouble) = match stored {
            Stored::Channel(pair) => {
                let Channel { count, due, trouble, .. } = read(value).ok()?;
                (format!("{} has {count} messages for {}", pair.from, pair.to), due, false, trouble)
            }
            Stored::Job(key) => {
                let Job { letter, trouble, .. } = read(value).ok()?;
                let kind = if key.is_timer() { "a timer for" } else { "an effect" };
                (
                    format!("{} has {kind} {}", key.of, letter.name),
                    key.when,
                    key.is_timer(),
                    trouble,
                )
            }
            _ => return None,
        };
        let has_failed = trouble.is_some() && !matches!(stored, Stored::Job(it) if !it.is_timer());
        let what = trouble.map_or(what.clone(), |it| format!("{what}: {}", it.error));
        Some(Self { what, due, is_timer, has_failed })
    }
}

/// Checks that nothing is parked, and that the channels have left nothing.
pub(crate) fn check_leftovers(records: &Records, has_lost: bool) -> Result<(), Violation> {
    if let Some(parked) =
        records.iter().filter_map(Work::of_any).find(|it| it.due == PARKED && !has_lost)
    {
        return Err(Violation::new("parked", parked.what));
    }
    let left = records.iter().find_map(|(stored, record)| match stored {
        Stored::Page(pair) => Some(("a page", pair)),
        Stored::Mark(pair) if record.freshness.expires == 0 => Some(("a mark", pair)),
        _ => None,
    });
    left.filter(|_| !has_lost).map_or(Ok(()), |(what, pair)| {
        Err(Violation::new(
            "leftover",
            format!("{what} is left of the messages from {} to {}", pair.from, pair.to),
        ))
    })
}
