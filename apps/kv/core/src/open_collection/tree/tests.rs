use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::*;
use crate::open_collection::detached::{DETACHED, release};

/// A stored tree.
#[derive(Default)]
struct Disk {
    root: Vec<u8>,
    pages: BTreeMap<u64, Vec<u8>>,
    next_number: u64,
    reads: Cell<usize>,
    evicted: RefCell<BTreeSet<u64>>,
    /// How often a command would have started again.
    loads: Cell<usize>,
}

impl Source for Disk {
    fn page(&self, _: &Id, number: u64, others: &mut dyn Iterator<Item = u64>) -> Option<Vec<u8>> {
        if self.evicted.borrow().contains(&number) {
            self.prefetch(&Id::default(), &Vec::from_iter(others.chain([number])));
        }
        self.reads.update(|reads| reads + 1);
        self.pages.get(&number).cloned()
    }

    fn has_evicted(&self) -> bool {
        !self.evicted.borrow().is_empty()
    }

    fn prefetch(&self, _: &Id, numbers: &[u64]) {
        let loaded = numbers.iter().filter(|it| self.evicted.borrow_mut().remove(it)).count();
        self.loads.update(|loads| loads + usize::from(loaded > 0));
    }

    fn read_bytes_max(&self) -> u64 {
        u64::MAX
    }
}

impl Disk {
    fn tree(&self) -> Tree<'_> {
        Tree::new(self, self.root.clone().into(), Some((Id::default(), self.next_number.max(1))))
    }

    /// Runs one command. Returns how many pages it has read, and how many bytes it has written.
    fn run(&mut self, command: impl FnOnce(&mut Tree<'_>)) -> (usize, usize) {
        self.reads.set(0);
        let mut tree = self.tree();
        command(&mut tree);
        let Writes { root, pages, next_number } = tree.into_writes();
        let bytes = root.end() + pages.iter().flat_map(|it| &it.1).map(Page::end).sum::<usize>();
        (self.root, self.next_number) = (root.into_bytes(), next_number);
        self.write(pages);
        // What the sweep does.
        while let Some((&marker, _)) = self.pages.range(DETACHED..).next() {
            self.write(release(marker, |number| self.pages.get(&number).cloned()));
        }
        (self.reads.get(), bytes)
    }

    fn write(&mut self, pages: impl IntoIterator<Item = (u64, Option<Page>)>) {
        for (number, page) in pages {
            match page {
                Some(page) => drop(self.pages.insert(number, page.into_bytes())),
                None => drop(self.pages.remove(&number).expect("only a stored page is deleted")),
            }
        }
    }

    /// Checks the weights and sizes under `page`, and returns the number of pages there.
    fn check(&self, page: &Page) -> usize {
        let count = page.entries().count();
        if page.height() == 0 {
            assert!(count <= 1 || page.end() <= LEAF_BYTES_MAX + 8, "{count} in {}", page.end());
            return 0;
        }
        let below = page.entries().map(|entry| {
            let below = Page::from(self.pages[&entry.child().number].clone());
            assert_eq!(below.weight(), entry.child().weight);
            1 + self.check(&below)
        });
        below.sum()
    }

    fn check_all(&self) {
        assert_eq!(self.check(&self.root.clone().into()), self.pages.len(), "a page has leaked");
    }
}

/// Commands of steps, each a choice and three numbers.
fn commands() -> impl Strategy<Value = Vec<Vec<(u8, u16, u16, usize)>>> {
    let size = prop_oneof![4 => 0_usize..20, 4 => 200_usize..700, 1 => 900_usize..3_000];
    let step = (0_u8..20, 0_u16..600, any::<u16>(), size);
    prop::collection::vec(prop::collection::vec(step, 1..40), 1..40)
}

fn config() -> ProptestConfig {
    let rng_seed = proptest::test_runner::RngSeed::Fixed(25);
    ProptestConfig { cases: 60, rng_seed, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn by_keys_it_is_an_ordered_map(commands in commands(), shared in prop_oneof![Just(0), Just(400)]) {
        let (mut disk, mut model) = (Disk::default(), BTreeMap::new());
        for steps in commands {
            disk.run(|tree| for (choice, one, other, size) in steps {
                let key = format!("{}{one}", "k".repeat(shared)).into_bytes();
                let rank = model.range(..key.clone()).count() as u64;
                assert_eq!((tree.rank(&key), tree.get(&key)), (Ok(rank), Ok(model.get(&key).cloned())));
                match choice {
                    0..4 => assert_eq!(tree.remove(&key), Ok(model.remove(&key).is_some())),
                    4 if other % 8 == 0 => {
                        let ranks = rank..rank + u64::from(other % 100);
                        tree.remove_ranks(ranks.clone()).unwrap();
                        let mut all = 0..;
                        model.retain(|_, _| !ranks.contains(&all.next().unwrap()));
                    }
                    _ => {
                        let value = vec![other as u8; size];
                        let cursor = tree.find(&key).unwrap();
                        let (old, is_new) = (cursor.value().map(<[u8]>::to_vec), cursor.put(&value));
                        assert_eq!((is_new, old), (Ok(!model.contains_key(&key)), model.insert(key, value)));
                    }
                }
                assert_eq!(tree.len(), model.len() as u64);
            });
            disk.check_all();
            assert_eq!(disk.tree().entries(0..u64::MAX), Ok(Vec::from_iter(model.clone())));
        }
        disk.run(|tree| tree.remove_ranks(0..tree.len()).unwrap());
        assert_eq!((disk.root, disk.pages.len()), (vec![0], 0));
    }

    #[test]
    fn by_ranks_it_is_a_list(commands in commands()) {
        let (mut disk, mut model) = (Disk::default(), Vec::new());
        for steps in commands {
            disk.run(|tree| for (choice, one, other, size) in steps {
                let value = vec![other as u8; size];
                let at = [0, model.len(), usize::from(one) % (model.len() + 1)][usize::from(other % 3)];
                match choice {
                    0..3 => {
                        let ranks = at.saturating_sub(1)..model.len().min(at + usize::from(one % 4));
                        tree.remove_ranks(ranks.start as u64..ranks.end as u64).unwrap();
                        model.drain(ranks);
                    }
                    3..6 if at < model.len() => {
                        tree.set_at(at as u64, &value).unwrap();
                        model[at] = value;
                    }
                    _ => {
                        tree.insert_at(at as u64, &value).unwrap();
                        model.insert(at, value);
                    }
                }
            });
            disk.check_all();
            let mut backwards = Vec::new();
            let keep = |_: &[u8], value: &[u8]| {
                backwards.push(value.to_vec());
                ControlFlow::Continue(())
            };
            disk.tree().walk(0..u64::MAX, true, keep).unwrap();
            assert!(backwards.iter().rev().eq(&model));
        }
    }

    #[test]
    fn pages_of_different_ages_make_nothing_panic(commands in commands(), stale in any::<u64>()) {
        let (mut disk, mut earlier) = (Disk::default(), BTreeMap::new());
        for steps in &commands {
            earlier = disk.pages.clone();
            disk.run(|tree| for (choice, one, _, size) in steps {
                let key = one.to_be_bytes();
                if *choice < 6 { tree.remove(&key) } else { tree.put(&key, &vec![0; *size]) }.unwrap();
            });
        }
        disk.pages.extend(earlier.into_iter().filter(|(number, _)| stale >> (number % 64) & 1 == 1));
        for (_, one, other, size) in commands.concat() {
            let (key, rank) = (one.to_be_bytes(), u64::from(one));
            let _ = (disk.tree().put(&key, &vec![0; size]), disk.tree().remove(&key), disk.tree().at(rank));
            let _ = (disk.tree().remove_ranks(rank..u64::from(other)), disk.tree().insert_at(rank, b""));
        }
    }
}

#[test]
fn a_command_on_a_large_tree_costs_a_few_pages() {
    let mut disk = Disk::default();
    disk.run(|tree| (0..200_000).for_each(|rank| tree.insert_at(rank, &[7; 40]).unwrap()));
    assert!(disk.pages.len() < 200_000 * 42 / 1_800, "its pages are full");
    let costs = [
        disk.run(|tree| tree.insert_at(tree.len(), b"last").unwrap()),
        disk.run(|tree| tree.insert_at(100_000, b"middle").unwrap()),
        disk.run(|tree| tree.remove_ranks(0..1).unwrap()),
        disk.run(|tree| drop(tree.at(150_000).unwrap())),
    ];
    assert!(costs.iter().all(|(reads, bytes)| *reads <= 3 && *bytes < 6_000), "{costs:?}");
}

#[test]
fn a_large_entry_is_not_written_again_for_its_neighbours() {
    let mut disk = Disk::default();
    disk.run(|tree| (0..2).for_each(|rank| tree.insert_at(rank, &[7; 100_000]).unwrap()));
    for rank in [2, 1, 0] {
        assert!(disk.run(|tree| tree.insert_at(rank, b"small").unwrap()).1 < 1_000);
    }
}

#[test]
fn keys_of_any_length_are_in_the_order_of_their_bytes() {
    let mut keys = BTreeSet::new();
    for (length, byte) in (1..=10).flat_map(|length| [0, 1, 0x80, 0xff].map(|it| (length, it))) {
        keys.extend((0..length).map(|at| [vec![7; at], vec![byte; length - at]].concat()));
    }
    let mut disk = Disk::default();
    disk.run(|tree| keys.iter().for_each(|key| _ = tree.put(key, &[7; 40]).unwrap()));
    assert!(disk.tree().entries(0..u64::MAX).unwrap().into_iter().map(|it| it.0).eq(keys));
}

#[test]
fn a_tree_that_is_emptied_by_keys_leaves_no_page_behind() {
    let mut disk = Disk::default();
    disk.run(|tree| (0..9).for_each(|key| _ = tree.put(&[key], &[7; 700]).unwrap()));
    for key in 0..9 {
        disk.run(|tree| assert!(tree.remove(&[key]).unwrap()));
        disk.check_all();
    }
    assert_eq!((disk.root, disk.pages.len()), (vec![0], 0));
}

#[test]
fn removing_a_key_that_is_not_there_writes_no_page() {
    let mut disk = Disk::default();
    disk.run(|tree| (0..9).for_each(|key| _ = tree.put(&[key], &[7; 700]).unwrap()));
    let (_, bytes) = disk.run(|tree| assert_eq!(tree.remove(&[4, 0]), Ok(false)));
    assert_eq!(bytes, disk.root.len());
}

#[test]
fn a_value_that_keeps_its_length_is_written_without_the_branches_above_it() {
    let mut disk = Disk::default();
    disk.run(|tree| (0..200).for_each(|key| _ = tree.put(&[key], &[7; 700]).unwrap()));
    let pages_written = |length| {
        let mut tree = disk.tree();
        tree.put(&[0], &vec![8; length]).unwrap();
        tree.into_writes().pages.len()
    };
    assert_eq!([700, 699].map(pages_written), [1, 2]);
}

#[test]
fn a_missing_page_is_an_error() {
    let mut disk = Disk::default();
    disk.run(|tree| (0..9).for_each(|rank| tree.insert_at(rank, &[7; 1_500]).unwrap()));
    disk.pages.pop_last();
    assert_eq!(disk.tree().entries(0..9), Err(Damaged));
}

#[test]
fn a_command_that_needs_many_evicted_pages_starts_again_only_a_few_times() {
    let (mut disk, keys) = (Disk::default(), Vec::from_iter((0..20_000_u32).map(u32::to_be_bytes)));
    disk.run(|tree| keys.iter().for_each(|key| _ = tree.put(key, &[0; 900]).unwrap()));
    let loads_of = |command: &dyn Fn(&mut Tree<'_>)| {
        disk.evicted.replace(disk.pages.keys().copied().collect());
        command(&mut disk.tree());
        (disk.loads.take(), disk.pages.len() - disk.evicted.borrow().len())
    };
    for is_backwards in [false, true] {
        let (loads, _) = loads_of(&|tree| {
            let mut seen = Vec::new();
            let see = |key: &[u8], _: &[u8]| {
                seen.push(key.to_vec());
                ControlFlow::Continue(())
            };
            tree.walk(5..u64::MAX, is_backwards, see).unwrap();
            if is_backwards {
                seen.reverse();
            }
            assert!(seen == keys[5..]);
        });
        assert!(loads < 20, "{loads}");
    }
    let (_, pages) =
        loads_of(&|tree| tree.walk(0..20_000, false, |_, _| ControlFlow::Break(())).unwrap());
    assert!(pages < 5, "{pages}");
    let (loads, pages) = loads_of(&|tree| {
        tree.prefetch(keys.iter().step_by(100)).unwrap();
        keys.iter().step_by(100).for_each(|key| assert_eq!(tree.contains(key), Ok(true)));
    });
    assert!(loads < 5 && pages < 500, "{loads} loads of {pages} pages");
}

#[test]
fn with_its_lone_reads_renewed_each_look_up_loads_only_its_own_way_down() {
    let (mut disk, keys) = (Disk::default(), Vec::from_iter((0..2_000_u32).map(u32::to_be_bytes)));
    disk.run(|tree| keys.iter().for_each(|key| _ = tree.put(key, &[0; 900]).unwrap()));
    disk.evicted.replace(disk.pages.keys().copied().collect());
    let mut tree = disk.tree();
    for key in keys.iter().step_by(200) {
        assert_eq!(tree.contains(key), Ok(true));
        tree.renew_lone_reads();
    }
    assert_eq!(disk.pages.len() - disk.evicted.borrow().len(), tree.reads() as usize);
}

#[test]
fn a_new_page_with_the_number_of_one_on_its_way_is_an_error() {
    let mut disk = Disk::default();
    disk.run(|tree| (0..9).for_each(|rank| tree.insert_at(rank, &[7; 1_500]).unwrap()));
    disk.next_number -= 1;
    assert_eq!(disk.tree().insert_at(9, &[7; 1_500]), Err(Damaged));
}
