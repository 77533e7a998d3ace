//! Three heirs from any moments of one history copy each other, a record at a time and in any order.

mod others;
mod outbid;
mod pages;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::collections::{collected, past};
use super::outbid::Neighbour;
use super::*;

const KEYS: [&str; 3] = ["a", "b", "c"];
const BATCHES: u64 = 6;

/// What a batch does with each key: nothing, a delete, or a write.
type Writes = [Option<bool>; 3];
type Values = [Option<u64>; 3];

/// The batches after `a=1 b=1`. The stamp of a batch is ten times its number, and it writes that number.
#[derive(Debug)]
struct History {
    batches: Vec<Writes>,
    /// The last batch of the first ballot. That ballot has then proposed `outbid`, which writes zero.
    first_ballot_until: u64,
    outbid: Writes,
    /// Whether the app tells the namespace of its records.
    is_told: bool,
    /// Whether plain writes go to another agreed namespace than the batches.
    has_neighbour: bool,
}

fn batch_of(writes: Writes, value: u64, stamp: u64) -> Arc<Batch> {
    let writes = KEYS.iter().zip(writes).filter_map(|(key, is_write)| {
        let mut entry = entry(key, value, stamp);
        entry.record.value.take_if(|_| is_write == Some(false));
        is_write.map(|_| entry)
    });
    Arc::new(Batch { writes: writes.collect(), latest: Stamp(stamp), ..Batch::default() })
}

fn after(before: Values, writes: Writes, value: u64) -> Values {
    std::array::from_fn(|at| writes[at].map_or(before[at], |it| it.then_some(value)))
}

impl History {
    fn batch(&self, number: u64) -> (Slot, Arc<Batch>) {
        let ballot = Ballot(1 + u64::from(number > self.first_ballot_until));
        let writes = self.batches[usize::try_from(number).unwrap() - 2];
        (Slot { ballot, number }, batch_of(writes, number, 10 * number))
    }

    /// The values after so many batches.
    fn state(&self, batches: u64) -> Values {
        let first = if batches == 0 { [None; 3] } else { FIRST };
        (2..=batches)
            .zip(&self.batches)
            .fold(first, |it, (number, writes)| after(it, *writes, number))
    }

    /// Whether the partition had these values, or would have had them without the second ballot.
    fn allows(&self, values: Values) -> bool {
        (0..=BATCHES).any(|it| self.state(it) == values)
            || after(self.state(self.first_ballot_until), self.outbid, 0) == values
    }
}

#[derive(Clone, Copy, Debug)]
enum Undecided {
    Next,
    /// With a stamp that is so much above that of the batch before.
    Outbid(u64),
}

/// What the disk of an heir has: so many batches, if any, and watermarks past so many of them.
#[derive(Clone, Copy, Debug)]
struct Disk {
    applied: u64,
    /// How many of the last ones it has only pulled, so that its register is behind its records.
    pulled: u64,
    complete: u64,
    collected: u64,
    undecided: Option<Undecided>,
    /// Whether it is that of a former owner, which has no registers.
    has_left: bool,
    /// Whether it has a plain write that is later than all batches.
    has_plain_write: bool,
    /// Whether its node has lost nothing, and so copies nothing.
    survives: bool,
}

const BLANK: Disk = Disk {
    applied: 0,
    pulled: 0,
    complete: 0,
    collected: 0,
    undecided: None,
    has_left: false,
    has_plain_write: false,
    survives: false,
};

/// The history in which the second batch deletes `a`, and each later one writes `c`.
fn history() -> History {
    let later = [[None, None, Some(true)]; BATCHES as usize - 2];
    let batches = [[Some(false), None, None]].into_iter().chain(later).collect();
    History {
        batches,
        first_ballot_until: BATCHES,
        outbid: [None; 3],
        is_told: false,
        has_neighbour: false,
    }
}

/// A disk that has collected the delete of `a`, and lacks the later batches.
const COLLECTED: Disk = Disk { applied: 2, complete: 2, collected: 2, ..BLANK };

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
        let mut world = Self::before_generation(disk, history);
        let absent = [world.store.seat];
        world.renew(if disk.applied == 0 { &absent } else { &[] });
        Self { world, passes: Default::default() }
    }

    fn before_generation(disk: Disk, history: &History) -> World {
        let mut world = World::agreed();
        if history.is_told {
            world.tell_namespaces();
        }
        let World { store, now, .. } = &mut world;
        if history.has_neighbour {
            store.apps.add(Neighbour).unwrap();
        }
        for number in 2..=disk.applied {
            let (slot, batch) = history.batch(number);
            if number + disk.pulled <= disk.applied {
                store.merge(&batch.writes, Watermark::NONE).unwrap();
                let register = store.acceptor.registers.entry(3);
                register.accept(slot, None);
                register.note_applied(now.tick, &batch);
            } else {
                store.repair(&batch.writes, Watermark::NONE).unwrap();
                store.set_checkpoint(Checkpoint::Whole);
            }
        }
        if disk.collected > 0 {
            store.learn(*now, collected(10 * disk.collected), &mut Outbox::new());
        }
        if disk.has_plain_write && !history.is_told && disk.applied > 0 {
            let write = if history.has_neighbour { Neighbour::entry } else { entry };
            store.merge(&[write("d", 1, 100)], Watermark::NONE).unwrap();
        }
        let last = store.acceptor.registers.entry(3).slot;
        let undecided = match disk.undecided {
            Some(Undecided::Outbid(by)) if last.number == history.first_ballot_until => {
                Some((last.next(), batch_of(history.outbid, 0, 10 * last.number + by)))
            }
            Some(_) if last.number < BATCHES => Some(history.batch(last.number + 1)),
            Some(_) | None => None,
        };
        if let Some((slot, batch)) = undecided {
            let (step, partition) =
                (Step::Propose { slot, previous: Previous::Slot(last), batch }, PartitionId(0));
            // From a peer, it would be refused if it is late.
            let request = Request::Change(ChangeRequest { partition, n: 3, step });
            world.tell(In::Request { from: Origin::Here, id: ID, epoch: world.since(), request });
            assert!(!world.store.is_settled());
        }
        if disk.complete > 0 {
            let marks = &mut world.store.collector.marks;
            (marks.fence, marks.complete) = (past(10 * disk.complete), past(10 * disk.complete));
        }
        if disk.has_left {
            world.store.acceptor.registers.0.clear();
            world.store.checkpointer.provenance.had_registers = true;
        }
        if !disk.survives {
            world.roll_back(3);
        }
        world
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
        let was_recovering = std::mem::replace(&mut pass.is_from_recovering, page.is_recovering);
        let goes_on = pass.pages == 0 || was_recovering == page.is_recovering;
        pass.pages = if goes_on { pass.pages + 1 } else { 0 };
        // After a restart, only the pass over a source that has caught up counts.
        if page.is_recovering && self.world.store.place.wants().generation == Generation::Running {
            pass.pages %= KEYS.len();
        }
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
    fn take(&mut self, (records, source): (Vec<Entry>, PageSource)) {
        self.tell(In::Merge { id: ID, records, source });
    }

    /// The page that has the key `at`, and no other.
    fn page(&mut self, at: usize) -> (Vec<Entry>, PageSource) {
        let after = at.checked_sub(1).map(|it| table_key_of(KEYS[it]));
        let until = (at + 1 < KEYS.len()).then(|| table_key_of(KEYS[at]));
        let partition = PartitionId(0);
        // No page has this digest, not even an empty one.
        let request =
            Request::Copy { partition, after: after.clone(), until, digest: 1, node: None };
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

/// Restarts the `chosen` heir, whose passes begin again. With two, the partition would need another generation.
fn restart(heirs: [Heir; 3], chosen: Option<usize>) -> [Heir; 3] {
    let mut indexes = 0..;
    heirs.map(|mut heir| {
        if indexes.next() != chosen {
            return heir;
        }
        heir.world.store.note_marks_and_registers();
        Heir { world: heir.world.restarted(), passes: Default::default() }
    })
}

/// Tells it of a layout that follows `ring` in the same generation: another owner has a new identity.
fn change_layout(world: &mut World, ring: &Ring) {
    let other = ring.member(ring.preference(PartitionId(0))[1]).unwrap();
    world.ring = ring.replace(Wall(9), &[Member { id: NodeId(5), ..other.clone() }]).into();
    world.tell(In::Ring(world.ring.clone()));
    assert_eq!(world.store.place.wants().generation, Generation::Running);
}

/// What happens to one heir. Afterwards it is not in the layout with which its generation began.
#[derive(Clone, Copy, Debug)]
enum Incident {
    Restart,
    Layout,
    /// It restarts, and recovers again if it had caught up.
    Rollback,
    /// The same before any copy. Until then it takes itself for a survivor, however old its disk is.
    LateRollback,
}

fn incidents() -> impl Strategy<Value = Option<(usize, Incident)>> {
    use Incident::*;
    prop::option::weighted(0.7, (0..3_usize, select(vec![Restart, Layout, Rollback, LateRollback])))
}

/// The heirs with these `disks` after the `steps` and the incident.
fn heirs_after(
    mut disks: [Disk; 3],
    history: &History,
    steps: impl IntoIterator<Item = usize>,
    incident: Option<(usize, Incident)>,
) -> [Heir; 3] {
    if let Some((at, Incident::LateRollback)) = incident {
        disks[at].survives = true;
        return heirs_after(disks, history, Vec::new(), Some((at, Incident::Rollback)));
    }
    let mut heirs = disks.map(|disk| Heir::with(disk, history));
    copy(&mut heirs, steps);
    match incident {
        None => {}
        Some((at, Incident::Layout)) => {
            let Heir { world, passes } = &mut heirs[at];
            change_layout(world, &world.ring.clone());
            *passes = Default::default();
        }
        Some((at, kind)) => {
            heirs = restart(heirs, Some(at));
            if matches!(kind, Incident::Rollback) {
                heirs[at].world.roll_back(3);
            }
        }
    }
    heirs
}

fn finish(heirs: &mut [Heir; 3]) {
    copy(heirs, 0..240);
    assert!(heirs.iter().all(|it| it.world.store.has_caught_up()));
}

/// The values of a proposer that has finished the highest slot of itself and of one other owner, and has copied that owner.
fn settle(heirs: &mut [Heir; 3], majority: [usize; 2]) -> Values {
    let [Heir { world: proposer, .. }, Heir { world: other, .. }] =
        heirs.get_disjoint_mut(majority).unwrap();
    let promises = [&proposer, &other].into_iter().flat_map(|it| it.store.snapshots().unwrap());
    let highest = promises.max_by_key(|(_, it)| (it.slot, it.undecided.is_none()));
    let mut records: Vec<_> = (0..KEYS.len()).flat_map(|at| other.page(at).0).collect();
    records
        .extend(highest.and_then(|(_, it)| it.undecided).iter().flat_map(|it| it.writes.clone()));
    proposer.store.merge(&records, Watermark::NONE).unwrap();
    proposer.values()
}

fn cases() -> impl Strategy<Value = (History, [Disk; 3])> {
    let batches = prop::collection::vec(any::<Writes>(), usize::try_from(BATCHES).unwrap() - 1);
    let history = (batches, 1..=BATCHES, any::<Writes>(), any::<bool>()).prop_map(
        |(batches, first_ballot_until, outbid, is_told)| History {
            batches,
            first_ballot_until,
            outbid,
            is_told,
            has_neighbour: false,
        },
    );
    let undecided = select(vec![
        None,
        Some(Undecided::Next),
        Some(Undecided::Outbid(5)),
        Some(Undecided::Outbid(15)),
    ]);
    let (count, rarely) = (0..=BATCHES, prop::bool::weighted(0.2));
    let (counts, pulled) = (prop::array::uniform3(count), select(vec![0, 0, 1, 2]));
    let disk = (counts, pulled, undecided, [rarely; 2]).prop_map(
        |([applied, complete, collected], pulled, undecided, [has_left, has_plain_write])| {
            let complete = complete % (applied + 1);
            let (collected, survives) = (collected.min(complete), false);
            Disk {
                applied,
                pulled,
                complete,
                collected,
                undecided,
                has_left,
                has_plain_write,
                survives,
            }
        },
    );
    (history, prop::array::uniform3(disk), any::<bool>())
        .prop_map(|(history, disks, survives)| (history, with_survivor(disks, survives)))
}

/// Lets the second disk survive if it `survives`, and if the others have not collected without it.
fn with_survivor(mut disks: [Disk; 3], survives: bool) -> [Disk; 3] {
    let Disk { applied, complete, has_left, .. } = disks[1];
    disks[1].survives =
        survives && applied > 0 && !has_left && disks.iter().all(|it| it.collected <= complete);
    disks
}

fn steps() -> impl Strategy<Value = Vec<usize>> {
    prop::collection::vec(0..6_usize, 0..60)
}

fn majorities() -> impl Strategy<Value = [usize; 2]> {
    (0..3_usize, 1..3_usize).prop_map(|(proposer, further)| [proposer, (proposer + further) % 3])
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(1_000) })]

    #[test]
    fn all_end_in_the_latest_state(
        (history, disks) in cases(), before in steps(), incident in incidents(), after in steps(), majority in majorities()
    ) {
        let mut heirs = heirs_after(disks, &history, before, incident);
        copy(&mut heirs, after);
        finish(&mut heirs);
        let latest = history.state(disks.iter().map(|it| it.applied).max().unwrap());
        for (heir, _) in heirs.iter().zip(disks).filter(|(_, disk)| !disk.survives) {
            prop_assert_eq!(heir.world.values(), latest);
        }
        let values = settle(&mut heirs, majority);
        prop_assert!(history.allows(values), "{values:?}");
    }

    #[test]
    fn if_one_is_lost_meanwhile_the_others_go_on_from_a_state_of_the_history_or_say_that_they_may_not(
        (history, disks) in cases(), before in steps(), incident in incidents(), after in steps(), majority in majorities()
    ) {
        let (mut heirs, mut is_unchecked) = (heirs_after(disks, &history, before, incident), false);
        for (at, heir) in heirs.iter_mut().enumerate() {
            let absent = [heir.world.store.seat];
            let (_, loss) = heir.world.renew(if at == 0 { &absent } else { &[] });
            is_unchecked |= loss == Some(Loss::Unchecked);
            heir.passes = Default::default();
        }
        copy(&mut heirs, after);
        finish(&mut heirs);
        let values = settle(&mut heirs, majority);
        prop_assert!(history.allows(values) || is_unchecked, "{values:?}");
    }
}
