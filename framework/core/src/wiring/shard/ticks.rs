//! Ticks: periodic app commands in each partition, issued by the partition's primary.
//!
//! A node's partitions take turns, so a tick is many small commands spread over its interval
//! instead of one burst. The wall clock says when a partition has its turn, so a new primary keeps the
//! schedule of the last. The wait for a turn runs on the monotonic clock, so a jump of the wall clock
//! moves only the turn after it: two ticks are due a half to one and a half intervals apart.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::time::Duration;

use crate::actor::{Instant, Now, Wall};
use crate::app::Tick;
use crate::coordinator::Ask;
use crate::id::{AppId, CallerId, Epoch, PartitionId, Seat};
use crate::ring::Ring;

/// The shortest interval: an app that asks for less gets this.
const EVERY_MIN: Duration = Duration::from_millis(10);

/// The tick schedule of one shard.
pub(super) struct Ticks {
    seat: Seat,
    ticks: Vec<(AppId, Tick)>,
    /// Which tick is due next, in which partition.
    due: BinaryHeap<Reverse<(Instant, usize, PartitionId)>>,
    /// The entries in `due`.
    planned: BTreeSet<(usize, PartitionId)>,
}

impl Ticks {
    /// The schedule for the apps on `seat`.
    pub fn new(seat: Seat, mut ticks: Vec<(AppId, Tick)>) -> Self {
        ticks.iter_mut().for_each(|(_, tick)| tick.every = tick.every.max(EVERY_MIN));
        Self { seat, ticks, due: BinaryHeap::new(), planned: BTreeSet::new() }
    }

    /// Plans ticks for those of `partitions` whose primary this node has become.
    pub fn set_ring(
        &mut self,
        now: Now,
        ring: &Ring,
        partitions: impl Iterator<Item = PartitionId>,
    ) {
        if self.ticks.is_empty() {
            return;
        }
        for partition in partitions {
            for at in 0..self.ticks.len() {
                if self.is_primary(at, ring, partition) && self.planned.insert((at, partition)) {
                    let wait = until_turn(now.wall, self.ticks[at].1.every, ring, partition);
                    self.due.push(Reverse((now.tick + wait, at, partition)));
                }
            }
        }
    }

    /// Forgets the partitions, which have changed.
    pub fn regroup(&mut self) {
        self.due.clear();
        self.planned.clear();
    }

    /// Cancels all ticks.
    pub fn stop(&mut self) {
        self.ticks.clear();
        self.due.clear();
    }

    /// When the next tick is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.due.peek().map(|Reverse((at, ..))| *at)
    }

    /// The app whose tick `caller` stands for, unless the ticks are cancelled.
    pub fn app_of(&self, caller: CallerId) -> Option<AppId> {
        Some(self.ticks.get(caller.tick()?)?.0)
    }

    /// The caller and the command for a tick that is due under `ring`.
    pub fn next(&mut self, now: Now, ring: &Ring) -> Option<(CallerId, Ask)> {
        while let Some(&Reverse((due, at, partition))) = self.due.peek() {
            if due > now.tick {
                return None;
            }
            self.due.pop();
            if !self.is_primary(at, ring, partition) {
                self.planned.remove(&(at, partition));
                continue;
            }
            let (app, tick) = &self.ticks[at];
            // Several overdue ticks, as after a pause, collapse into one. The next tick is back on
            // schedule.
            let rest = (tick.every / 2).saturating_sub(now.tick.since(due));
            let wait = rest + until_turn(now.wall.after(rest), tick.every, ring, partition);
            self.due.push(Reverse((now.tick + wait, at, partition)));
            let ask = Ask {
                app: *app,
                key: ring.partitions().start(partition),
                plan: tick.plan,
                namespace: tick.namespace,
                defined_at: Epoch::NONE,
                command: tick.command.clone(),
                timeout: tick.every,
            };
            return Some((CallerId::of_tick(at), ask));
        }
        None
    }

    fn is_primary(&self, at: usize, ring: &Ring, partition: PartitionId) -> bool {
        ring.primary(partition, self.ticks[at].1.plan.n) == self.seat
    }
}

/// The time from `wall` to the next turn of `partition`: more than zero, and at most `every`.
fn until_turn(wall: Wall, every: Duration, ring: &Ring, partition: PartitionId) -> Duration {
    let turn = every / ring.partitions().count() * (u32::from(partition.0) + 1);
    let since_turn =
        (Duration::from_millis(wall.0).as_nanos() + (every - turn).as_nanos()) % every.as_nanos();
    every - Duration::from_nanos(u64::try_from(since_turn).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::app::Plan;
    use crate::sample;

    const SECOND: Duration = Duration::from_secs(1);

    fn now(millis: u64) -> Now {
        Now { tick: Instant::default() + Duration::from_millis(millis), wall: Wall(millis) }
    }

    /// The ticks of a node with one app that ticks every second, and the partitions that it leads.
    fn ticks(ring: &Arc<Ring>, seat: Seat) -> (Ticks, usize) {
        let tick =
            Tick { every: SECOND, plan: Plan::primary(3, 2), command: "x".into(), namespace: None };
        let mut ticks = Ticks::new(seat, vec![(AppId(7), tick)]);
        ticks.set_ring(now(0), ring, ring.partitions().iter());
        let leads = |partition: &PartitionId| ring.primary(*partition, 3) == seat;
        (ticks, ring.partitions().iter().filter(leads).count())
    }

    fn due(ticks: &mut Ticks, ring: &Ring, millis: u64) -> Vec<Ask> {
        std::iter::from_fn(|| ticks.next(now(millis), ring)).map(|it| it.1).collect()
    }

    #[test]
    fn each_partition_ticks_once_an_interval_at_its_primary() {
        let ring = sample::ring_with(16, 3, &["a", "b", "c"]);
        let mut all = 0;
        for member in ring.members() {
            let (mut ticks, leads) = ticks(&ring, member.seat());
            assert!(due(&mut ticks, &ring, 0).is_empty());
            let asked: Vec<_> = (1..=1_000).flat_map(|at| due(&mut ticks, &ring, at)).collect();
            assert!(asked.iter().all(|ask| ask.app == AppId(7) && ask.plan == Plan::primary(3, 2)));
            let places: BTreeSet<_> = asked.iter().map(|it| ring.partitions().of(it.key)).collect();
            assert_eq!((asked.len(), places.len()), (leads, leads));
            all += leads;
        }
        assert_eq!(all, 16);
    }

    #[test]
    fn partitions_take_turns_again_after_a_pause() {
        let ring = sample::ring_with(16, 1, &["a"]);
        let (mut ticks, _) = ticks(&ring, ring.members()[0].seat());
        assert_eq!(due(&mut ticks, &ring, 60_000).len(), 16);
        let at_once = (60_001..=62_000).map(|at| due(&mut ticks, &ring, at).len()).max();
        assert_eq!(at_once, Some(1));
    }

    #[test]
    fn partitions_take_turns_within_an_interval() {
        let ring = sample::ring_with(16, 1, &["a"]);
        let (mut ticks, _) = ticks(&ring, ring.members()[0].seat());
        let at_once = (1..=2_000).map(|at| due(&mut ticks, &ring, at).len()).max();
        assert_eq!(at_once, Some(1));
    }

    #[test]
    fn ticks_that_were_slept_through_are_made_up_for_by_one() {
        let ring = sample::ring_with(1, 1, &["a"]);
        let (mut ticks, _) = ticks(&ring, ring.members()[0].seat());
        assert_eq!(due(&mut ticks, &ring, 60_000).len(), 1);
        assert_eq!(ticks.deadline(), Some(now(61_000).tick));
    }

    #[test]
    fn restarts_do_not_postpone_a_tick() {
        let ring = sample::ring_with(16, 1, &["a"]);
        let (mut ticks, _) = ticks(&ring, ring.members()[0].seat());
        let mut ticked = 0;
        for start in (0..3_000).step_by(100) {
            ticks.regroup();
            ticks.set_ring(now(start), &ring, [PartitionId(9)].into_iter());
            ticked += due(&mut ticks, &ring, start + 100).len();
        }
        assert_eq!(ticked, 3);
    }

    #[test]
    fn a_clock_that_jumps_causes_no_storm_and_no_long_wait() {
        let ring = sample::ring_with(1, 1, &["a"]);
        for jump in [-86_400_123, -999, -300, -1, 1, 300, 999, 86_400_123] {
            let (mut ticks, _) = ticks(&ring, ring.members()[0].seat());
            let wall =
                |at: u64| (at + (1 << 40)).saturating_add_signed(jump * (at / 700).cast_signed());
            let is_due =
                |at: &u64| ticks.next(Now { wall: Wall(wall(*at)), ..now(*at) }, &ring).is_some();
            let times: Vec<_> = (0..20_000).filter(is_due).collect();
            assert!(times.len() >= 13, "{jump}: {times:?}");
            assert!(
                times.windows(2).all(|it| (500..=1_500).contains(&(it[1] - it[0]))),
                "{jump}: {times:?}"
            );
        }
    }

    #[test]
    fn who_is_no_primary_any_more_does_not_tick_and_its_successor_does() {
        let ring = sample::ring_with(1, 3, &["a", "b", "c"]);
        let [first, second] = [0, 1].map(|at| ring.preference(PartitionId(0))[at]);
        let (mut before, _) = ticks(&ring, first);
        let (mut after, _) = ticks(&ring, second);
        let next = Arc::new(ring.depose(Wall(1), vec![first]));
        for each in [&mut before, &mut after] {
            each.set_ring(now(500), &next, next.partitions().iter());
        }
        assert_eq!([&mut before, &mut after].map(|it| due(it, &next, 1_500).len()), [0, 1]);
        before.set_ring(now(2_000), &ring, ring.partitions().iter());
        assert_eq!(due(&mut before, &ring, 3_000).len(), 1, "it leads again");
    }
}
