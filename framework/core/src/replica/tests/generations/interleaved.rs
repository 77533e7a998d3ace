//! Three heirs from any moments of one history copy each other, a record at a time and in any order.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::collections::{collected, past};
use super::*;

const KEYS: [&str; 3] = ["a", "b", "c"];
const BATCHES: u64 = 6;

/// What a batch does with each key: nothing, a delete, or a write.
type Writes = [Option<bool>; 3];

/// The batches after `a=1 b=1`. The stamp of a batch is ten times its number, and that is also what it writes.
#[derive(Debug)]
struct History(Vec<Writes>);

impl History {
    fn batch(&self, number: u64) -> Arc<Batch> {
        let writes = KEYS.iter().zip(self.0[number as usize - 2]).filter_map(|(key, is_write)| {
            let mut entry = entry(key, number, 10 * number);
            entry.record.value.take_if(|_| is_write == Some(false));
            is_write.map(|_| entry)
        });
        Arc::new(Batch { writes: writes.collect(), latest: Stamp(10 * number), ..Batch::default() })
    }

    /// The values after so many batches.
    fn state(&self, batches: u64) -> [Option<u64>; 3] {
        let first = if batches == 0 { [None; 3] } else { FIRST };
        (2..=batches).zip(&self.0).fold(first, |before, (number, writes)| {
            std::array::from_fn(|at| writes[at].map_or(before[at], |it| it.then_some(number)))
        })
    }
}

/// What the disk of an heir has: so many batches, if any, and watermarks past so many of them.
#[derive(Clone, Copy, Debug)]
struct Disk {
    applied: u64,
    /// The fence at its last start.
    fence: u64,
    complete: u64,
    collected: u64,
    has_accepted_the_next: bool,
    /// Whether it is that of a former owner, which has no registers.
    has_left: bool,
}

/// One pass over the records of another heir.
#[derive(Default)]
struct Pass {
    pages: usize,
    is_from_recovering: bool,
    in_flight: Option<(Vec<Entry>, PageSource)>,
}

struct Heir {
    world: World,
    passes: [Pass; 2],
}

impl Heir {
    fn with(disk: Disk, history: &History) -> Self {
        let mut world = World::agreed();
        for number in 2..=disk.applied {
            world.decide(number, Previous::Slot(slot(number - 1)), history.batch(number));
        }
        if disk.collected > 0 {
            world.store.learn(world.now, collected(10 * disk.collected), &mut Outbox::new());
        }
        if disk.complete > 0 {
            let marks = &mut world.store.collector.marks;
            (marks.fence, marks.complete) = (past(10 * disk.complete), past(10 * disk.complete));
        }
        if disk.fence > 0 {
            world.store.collector.first_fence = past(10 * disk.fence);
        }
        if disk.has_accepted_the_next && (1..BATCHES).contains(&disk.applied) {
            let next = disk.applied + 1;
            world.store.acceptor.registers.entry(3).accept(slot(next), Some(history.batch(next)));
        }
        if disk.has_left {
            world.store.acceptor.registers.0.clear();
            world.store.checkpointer.provenance.had_registers = true;
        }
        world.roll_back(3);
        let absent = [world.store.seat];
        world.renew(if disk.applied == 0 { &absent } else { &[] });
        Self { world, passes: Default::default() }
    }

    /// Asks `source` for a page, or takes the one that it has asked for.
    fn step(&mut self, which: usize, source: &mut World) {
        let pass = &mut self.passes[which];
        if self.world.store.has_caught_up() || pass.pages == KEYS.len() {
            return;
        }
        let Some((records, page)) = pass.in_flight.take() else {
            pass.in_flight = Some(source.page(pass.pages));
            return;
        };
        // A pass begins again when its source has caught up.
        if std::mem::replace(&mut pass.is_from_recovering, page.is_recovering) != page.is_recovering
            && pass.pages > 0
        {
            pass.pages = 0;
            return;
        }
        pass.pages += 1;
        let told = self.world.tell(In::Merge { id: ID, records, source: page });
        if told.iter().any(|it| matches!(it, Out::CopyAnew)) {
            self.passes = Default::default();
        }
        if self.passes.iter().all(|it| it.pages == KEYS.len()) {
            self.world.tell(In::CaughtUp(ReplicaCounts::ALL));
        }
    }
}

impl World {
    /// The page that has the key `at`, and no other.
    fn page(&mut self, at: usize) -> (Vec<Entry>, PageSource) {
        let after = at.checked_sub(1).map(|it| table_key_of(KEYS[it]));
        let until = (at + 1 < KEYS.len()).then(|| table_key_of(KEYS[at]));
        let partition = PartitionId(0);
        let request =
            Request::Copy { partition, after: after.clone(), until, digest: 0, node: None };
        let Response::Copied { records, upto, is_recovering, marks } = self.asked(request) else {
            panic!("no page")
        };
        (records, PageSource { after, upto, is_recovering, marks })
    }
}

/// Takes `steps`, each of which names one of the six passes.
fn copy(heirs: &mut [Heir; 3], steps: impl IntoIterator<Item = usize>) {
    for step in steps {
        let (to, which) = (step % 3, step / 3 % 2);
        let [to, from] = heirs.get_disjoint_mut([to, (to + 1 + which) % 3]).unwrap();
        to.step(which, &mut from.world);
    }
}

fn finish(heirs: &mut [Heir; 3]) {
    copy(heirs, 0..240);
    assert!(heirs.iter().all(|it| it.world.store.has_caught_up()));
}

/// Applies the last batch of the highest slot everywhere, as the next proposer does.
fn settle(heirs: &mut [Heir; 3]) {
    let all = heirs.iter().flat_map(|it| it.world.store.snapshots().unwrap());
    let Some((_, last)) = all.max_by_key(|(_, it)| (it.slot, it.undecided.is_some())) else {
        return;
    };
    for Heir { world: World { store, .. }, .. } in heirs {
        let writes = &last.undecided.as_deref().unwrap_or(&last.decided).writes;
        store.merge(writes, store.watermarks().collected).unwrap();
    }
}

fn histories() -> impl Strategy<Value = History> {
    prop::collection::vec(any::<Writes>(), BATCHES as usize - 1).prop_map(History)
}

fn disks() -> impl Strategy<Value = [Disk; 3]> {
    let disk = (0..=BATCHES, 0..=BATCHES, 0..=BATCHES, any::<bool>(), prop::bool::weighted(0.2));
    let disk = disk.prop_map(|(applied, complete, collected, has_accepted_the_next, has_left)| {
        let complete = complete % (applied + 1);
        Disk {
            applied,
            fence: 0,
            complete,
            collected: collected.min(complete),
            has_accepted_the_next,
            has_left,
        }
    });
    // An owner that is complete has all that another one had before it knew that fence.
    prop::array::uniform3(disk).prop_map(|all| {
        all.map(|disk| {
            let earlier = all.iter().filter(|it| it.applied < disk.applied);
            Disk { fence: earlier.map(|it| it.complete).max().unwrap_or(0), ..disk }
        })
    })
}

fn steps() -> impl Strategy<Value = Vec<usize>> {
    prop::collection::vec(0..6_usize, 0..60)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(1_000) })]

    #[test]
    fn all_end_in_the_latest_state(history in histories(), disks in disks(), steps in steps()) {
        let mut heirs = disks.map(|disk| Heir::with(disk, &history));
        copy(&mut heirs, steps);
        finish(&mut heirs);
        let latest = history.state(disks.iter().map(|it| it.applied).max().unwrap());
        prop_assert_eq!(heirs.map(|it| it.world.values()), [latest; 3]);
    }

    #[test]
    fn if_one_is_lost_meanwhile_each_ends_in_a_state_of_the_history_or_says_that_it_may_not(
        history in histories(), disks in disks(), before in steps(), after in steps()
    ) {
        let mut heirs = disks.map(|disk| Heir::with(disk, &history));
        copy(&mut heirs, before);
        let mut is_unchecked = false;
        for (at, heir) in heirs.iter_mut().enumerate() {
            let absent = [heir.world.store.seat];
            let (_, loss) = heir.world.renew(if at == 0 { &absent } else { &[] });
            is_unchecked |= loss == Some(Loss::Unchecked);
            heir.passes = Default::default();
        }
        copy(&mut heirs, after);
        finish(&mut heirs);
        settle(&mut heirs);
        for values in heirs.map(|it| it.world.values()) {
            let was_once = (0..=BATCHES).any(|it| history.state(it) == values);
            prop_assert!(was_once || is_unchecked, "{values:?}");
        }
    }
}

const BLANK: Disk = Disk {
    applied: 0,
    fence: 0,
    complete: 0,
    collected: 0,
    has_accepted_the_next: false,
    has_left: false,
};

/// The history in which the second batch deletes `a`, and each later one writes `c`.
fn history() -> History {
    let later = [[None, None, Some(true)]; BATCHES as usize - 2];
    History([[Some(false), None, None]].into_iter().chain(later).collect())
}

fn heir(disk: Disk) -> World {
    Heir::with(disk, &history()).world
}

impl World {
    fn take(&mut self, (records, source): (Vec<Entry>, PageSource)) {
        self.tell(In::Merge { id: ID, records, source });
    }
}

#[test]
fn an_heir_that_has_copied_an_undecided_batch_and_not_its_state_drops_it_for_a_generation() {
    let mut blank = heir(BLANK);
    let source =
        Disk { applied: 2, complete: 2, collected: 2, has_accepted_the_next: true, ..BLANK };
    blank.take(heir(source).page(0));
    assert!(blank.store.table().stats().is_empty() && !blank.store.is_settled());
    blank.renew(&[]);
    assert!(blank.store.is_settled());
}

#[test]
fn any_page_of_an_heir_shows_that_its_records_are_agreed() {
    for (has_left, at) in [(false, 1), (true, 1), (true, 0)] {
        let mut blank = heir(BLANK);
        blank.take(heir(Disk { applied: 1, has_left, ..BLANK }).page(at));
        assert!(blank.has(KEYS[at]));
        assert_eq!(blank.restarted().renew(&[]).0, [None; 3], "{has_left} {at}");
    }
}

#[test]
fn of_an_owner_that_has_caught_up_only_the_first_page_shows_that() {
    let mut owner = heir(Disk { applied: 1, has_left: true, ..BLANK });
    owner.tell(In::CaughtUp(ReplicaCounts::ALL));
    let registers = [0, 1].map(|at| owner.page(at).1.marks.map_or(0, |it| it.registers.len()));
    assert_eq!(registers, [1, 0]);
}

#[test]
fn an_heir_takes_nothing_from_the_page_for_which_it_gives_up_its_state() {
    let mut stale = heir(Disk { applied: 1, ..BLANK });
    stale.take(heir(Disk { applied: 3, complete: 2, collected: 2, ..BLANK }).page(2));
    assert_eq!((stale.values(), stale.store.watermarks().collected), ([None; 3], past(20)));
}
