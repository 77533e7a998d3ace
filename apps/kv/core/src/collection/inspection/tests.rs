mod memory;

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::collection::{Progress, damaged_keys};
use crate::head::Head;
use crate::head::page::Page;
use crate::namespace::Namespace;
use crate::open_collection::tree::Entry;
use crate::open_collection::{Store, split_page_key};
use crate::queue::{self, Message, Origin, Settings, Task, Verdict};
use crate::redis::command::find;
use crate::redis::{CommandError, Value, Words};
use memory::{Memory, Records};

const KEY: Bytes = Bytes::from_static(b"k");
const HEAD: &[u8] = b"\0k";

impl Memory {
    /// A collection of this kind after so many writes that add something.
    fn filled(kind: Kind, count: u16) -> Self {
        let memory = Self::default();
        let groups = vec!["a".to_owned(), "b".to_owned()];
        match kind {
            Kind::Stream => ["a", "b"].iter().for_each(|it| {
                _ = memory.redis(&format!("XGROUP CREATE k {it} 0 MKSTREAM")).unwrap()
            }),
            Kind::Queue => drop(memory.queue(Task::Configure(Settings {
                shards: 1,
                groups,
                dedup_ms: 150,
                visibility_ms: 40,
                ..Settings::default()
            }))),
            _ => {}
        }
        (0..count).for_each(|number| memory.act(kind, (9, number, 200)));
        memory
    }

    fn redis(&self, line: &str) -> Result<Value, CommandError> {
        let words: Vec<_> = line.split(' ').map(|it| Bytes::from(it.to_owned())).collect();
        Words::new(find(&words[0]).unwrap(), words).run(self)
    }

    fn queue(&self, task: Task) -> queue::Answer {
        queue::Step { shard: 0, shards: 1, task }.run(self, &Namespace::default(), &KEY).unwrap()
    }

    /// One of a client's writes. The choices from 4 on add something.
    fn act(&self, kind: Kind, (choice, number, size): (u8, u16, usize)) {
        let (text, group) = (format!("{number:0>size$}"), ["a", "b"][usize::from(number % 2)]);
        let line = match (kind, choice) {
            (Kind::List, 0) => format!("LPOP k {}", number % 9),
            (Kind::List, 1) => format!("LPUSH k {text}"),
            (Kind::List, 2) => format!("LINSERT k BEFORE {number:0>200} {text}"),
            (Kind::List, _) => format!("RPUSH k {text}"),
            (Kind::Hash, 0..3) => format!("HDEL k {number}"),
            (Kind::Hash, _) => format!("HSET k {number} {text}"),
            (Kind::Set, 0..3) => format!("SPOP k {}", number % 5),
            (Kind::Set, _) => format!("SADD k {text}"),
            (Kind::SortedSet, 0..2) => format!("ZPOPMIN k {}", number % 5),
            (Kind::SortedSet, _) => format!("ZADD k {size}.{number} {number:0>200}"),
            (Kind::Stream, 0) => format!("XTRIM k MAXLEN {number}"),
            (Kind::Stream, 1..3) => {
                format!("XREADGROUP GROUP {group} c{choice} COUNT 30 STREAMS k >")
            }
            (Kind::Stream, 3) => format!("XGROUP DELCONSUMER k {group} c1"),
            (Kind::Stream, _) => format!("XADD k * f {text}"),
            (Kind::Queue, _) => return self.act_on_queue(choice, number, text, group.to_owned()),
        };
        // A repair may have dropped the group.
        let outcome = self.redis(&line);
        assert!(
            matches!(outcome, Ok(_) | Err(CommandError::Coded("NOGROUP", _))),
            "{line}: {outcome:?}"
        );
    }

    fn act_on_queue(&self, choice: u8, number: u16, body: String, group: String) {
        let verdicts = [Verdict::Ack, Verdict::Nack(20), Verdict::Reject];
        let task = match verdicts.get(usize::from(choice)) {
            Some(verdict) => {
                let task = Task::Receive { group: group.clone(), count: 6, visibility_ms: None };
                let queue::Answer::Messages { deliveries, .. } = self.queue(task) else { panic!() };
                let receipts = deliveries.iter().skip(1).map(|it| it.receipt).collect();
                Task::Settle { group, receipts, verdict: *verdict }
            }
            None if choice == 3 => {
                Task::Redrive { group, count: 2, died_by: None, discards: false }
            }
            None => Task::Publish(vec![Message {
                key: ["", "", "x", "y"][usize::from(number % 4)].into(),
                priority: (number % 3) as u8,
                origin: Some(Origin {
                    publisher: "p".into(),
                    incarnation: 0,
                    sequence: number.into(),
                }),
                ..Message::new(body)
            }]),
        };
        self.queue(task);
    }

    fn step(&self, from: Cursor, repairs: bool) -> Finding {
        Inspection { key: Some(KEY), from, repairs }.run(self)
    }

    /// The last finding of a check or a repair, and the most bytes that one step has read and written.
    fn inspect(&self, repairs: bool) -> (Finding, usize) {
        let (mut from, mut bytes_max) = (Cursor::default(), 0);
        for _ in 0..10_000 {
            self.work_bytes.set(0);
            let finding = self.step(from, repairs);
            bytes_max = bytes_max.max(self.work_bytes.get());
            let Finding::Next(next) = finding else { return (finding, bytes_max) };
            from = next;
        }
        panic!("it does not end");
    }

    fn damage(&self) -> Option<String> {
        let damage = damaged_keys(&self.records.borrow()).remove(HEAD);
        assert_eq!(self.inspect(false).0, damage.clone().map_or(Finding::Sound, Finding::Damaged));
        damage
    }

    /// Repairs it, checks that it is then sound and has no page too many, and returns the report.
    fn repair(&self) -> String {
        let (Finding::Repaired(report), _) = self.inspect(true) else {
            panic!("{:?}", self.inspect(true))
        };
        assert_eq!(self.damage(), None, "{report}");
        let branches = self.pages_and_root().into_iter().filter(|it| it.height() > 0);
        let named: usize = branches.map(|it| it.entries().count()).sum();
        assert_eq!(self.pages().len(), named, "a page has leaked");
        report
    }

    fn with(&self, change: impl FnOnce(&mut Records)) -> Self {
        let changed = self.clone();
        change(&mut changed.records.borrow_mut());
        changed
    }

    fn pages(&self) -> Vec<(Vec<u8>, Page)> {
        let is_page = |key: &[u8]| split_page_key(key).is_some_and(|(_, _, number)| number > 0);
        let records = self.records.borrow().clone();
        records
            .into_iter()
            .filter(|it| is_page(&it.0))
            .map(|(key, page)| (key, page.into()))
            .collect()
    }

    fn pages_and_root(&self) -> Vec<Page> {
        let root = self.value(&KEY).map(|it| Page::from(Head::read(&it).unwrap().1.to_vec()));
        self.pages().into_iter().map(|it| it.1).chain(root).collect()
    }

    fn without_page(&self, is_meant: impl Fn(&Page) -> bool) -> Self {
        let (key, _) = self.pages().into_iter().find(|it| is_meant(&it.1)).unwrap();
        self.with(|records| drop(records.remove(&key)))
    }

    /// The same with the head of `other`.
    fn with_head_of(&self, other: &Self) -> Self {
        self.with(|records| drop(records.insert(HEAD.into(), other.records.borrow()[HEAD].clone())))
    }

    /// What the tree has, if it can be read.
    fn entries(&self, kind: Kind) -> Result<Vec<Entry>, CollectionError> {
        self.open(&KEY, kind)?.entries(0..u64::MAX)
    }

    /// What names each element in any leaf, whether or not the tree leads there.
    fn elements_in_leaves(&self, kind: Kind) -> BTreeSet<Vec<u8>> {
        let pages = self.pages_and_root();
        let entries = pages.iter().filter(|it| it.height() == 0).flat_map(Page::entries);
        let elements = entries.filter_map(|it| match (kind, it.key) {
            (Kind::List, _) => Some(it.value),
            (Kind::SortedSet, [b's', rest @ ..]) => Some(&rest[8..]),
            (Kind::Hash | Kind::Set | Kind::SortedSet, key) => Some(&key[5..]),
            (Kind::Stream, [b'x' | b'g', ..]) | (Kind::Queue, [b'm', ..]) => Some(it.key),
            (Kind::Stream | Kind::Queue, _) => None,
        });
        elements.map(<[u8]>::to_vec).collect()
    }
}

fn has_only(letter: u8) -> impl Fn(&Page) -> bool {
    move |page| page.height() == 0 && page.entries().all(|it| it.key[0] == letter)
}

fn writes() -> impl Strategy<Value = Vec<(u8, u16, usize)>> {
    let size = prop_oneof![3 => 1_usize..20, 5 => 100_usize..500, 1 => 1_500_usize..3_000];
    prop::collection::vec((0_u8..8, 0_u16..500, size), 1..120)
}

fn kinds() -> impl Strategy<Value = Kind> {
    prop::sample::select(Kind::ALL.to_vec())
}

fn config() -> ProptestConfig {
    let rng_seed = proptest::test_runner::RngSeed::Fixed(3);
    ProptestConfig { cases: 60, rng_seed, max_shrink_iters: 50, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn what_clients_write_between_its_steps_is_no_damage(kind in kinds(), count in prop_oneof![0_u16..30, 1_000_u16..1_400], writes in writes()) {
        let (memory, mut from) = (Memory::filled(kind, count), Cursor::default());
        for some in writes.chunks(10) {
            some.iter().for_each(|write| memory.act(kind, *write));
            let before = memory.records.borrow().clone();
            from = match memory.step(from, true) {
                Finding::Next(next) => next,
                Finding::Sound => Cursor::default(),
                other => panic!("{other:?}"),
            };
            assert!(*memory.records.borrow() == before, "a sound collection was written");
        }
        assert_eq!(memory.damage(), None);
    }

    #[test]
    fn a_mix_of_two_histories_is_sound_or_repaired_with_all_that_its_leaves_have(
        kind in kinds(),
        count in 30_u16..400,
        histories in [writes(), writes()],
        (taken, missing) in (any::<u64>(), any::<[u64; 4]>()),
    ) {
        let common = Memory::filled(kind, count);
        let [one, other] = histories.map(|writes| {
            let memory = common.clone();
            writes.into_iter().for_each(|write| memory.act(kind, write));
            memory
        });
        let (others, missing) = (other.records.borrow(), missing.into_iter().fold(u64::MAX, |all, it| all & it));
        let keys: BTreeSet<_> = one.records.borrow().keys().chain(others.keys()).cloned().collect();
        let torn = one.with(|records| for (at, key) in keys.into_iter().enumerate() {
            match (taken >> (at % 64) & 1, others.get(&key)) {
                _ if missing >> (at % 64) & 1 == 1 && count % 2 == 0 && key != HEAD => records.remove(&key),
                (1, Some(value)) => records.insert(key, value.clone()),
                (1, None) if key != HEAD => records.remove(&key),
                _ => None,
            };
        });
        let id = torn.value(&KEY).and_then(|it| Head::read(&it).unwrap().0.pages).map(|it| it.0);
        let torn = torn.with(|records| records.retain(|key, _| split_page_key(key).is_none_or(|it| Some(it.1) == id)));
        if torn.damage().is_some() {
            let left = torn.elements_in_leaves(kind);
            torn.repair();
            assert!(torn.elements_in_leaves(kind) == left);
        }
        assert_eq!(torn.entries(kind).unwrap().len() as u64, torn.open(&KEY, kind).unwrap().len());
        (0..40).for_each(|number| torn.act(kind, ((number % 8) as u8, number, 300)));
    }

    #[test]
    fn any_bytes_in_a_page_make_nothing_panic(kind in kinds(), (page, at, byte) in any::<(usize, usize, u8)>()) {
        let memory = Memory::filled(kind, 60);
        let (key, page) = memory.pages().swap_remove(page % memory.pages().len());
        let spoiled = memory.with(|records| records.get_mut(&key).unwrap()[at % page.end().min(40)] = byte);
        if spoiled.damage().is_some() {
            spoiled.repair();
        }
    }
}

#[test]
fn every_missing_page_is_found() {
    for kind in Kind::ALL {
        let memory = Memory::filled(kind, 400);
        assert!(memory.pages().iter().any(|(_, page)| page.height() > 0));
        for key in memory.records.borrow().keys().filter(|key| *key != HEAD) {
            assert!(memory.with(|records| drop(records.remove(key))).damage().is_some());
        }
    }
}

#[test]
fn every_record_that_has_missed_an_addition_is_found() {
    for kind in Kind::ALL {
        let old = Memory::filled(kind, 403);
        let new = old.clone();
        (403..420).for_each(|number| new.act(kind, (9, number, 200)));
        let (old, now) = (old.records.take(), new.records.borrow());
        for (key, stale) in old.iter().filter(|(key, stale)| now.get(*key) != Some(stale)) {
            let torn = new.with(|records| drop(records.insert(key.clone(), stale.clone())));
            assert_eq!(torn.damage().is_some(), now.contains_key(key), "{kind:?} {key:?}");
        }
    }
}

#[test]
fn a_stale_leaf_is_an_error_that_names_the_check_and_no_write_hides_it() {
    let (old, new) = (Memory::filled(Kind::List, 31), Memory::filled(Kind::List, 32));
    let torn = old.with_head_of(&new);
    assert_eq!(torn.damage().unwrap(), "page 4 has 1 entries, and its parent counts 2");
    for line in ["LRANGE k 0 -1", "RPUSH k more"] {
        assert!(torn.redis(line).unwrap_err().to_string().contains("peer-ring check"));
    }
    assert_eq!(torn.repair(), "elements saved: 31; elements lost, at least: 1");
}

#[test]
fn a_stale_root_or_a_missing_branch_loses_no_leaf() {
    for kind in Kind::ALL {
        let whole = Memory::filled(kind, 405);
        let torn = [
            whole.with_head_of(&Memory::filled(kind, 47)),
            whole.without_page(|it| it.height() > 0),
        ];
        for torn in torn {
            assert!(!torn.repair().contains("lost"));
            assert!(torn.elements_in_leaves(kind) == whole.elements_in_leaves(kind), "{kind:?}");
        }
    }
}

#[test]
fn a_list_keeps_the_order_of_what_is_left() {
    let whole = Memory::filled(Kind::List, 400);
    let torn = whole.without_page(|it| it.height() == 0);
    assert_eq!(torn.repair(), "elements saved: 390; elements lost, at least: 10; pages missing: 1");
    assert!(torn.entries(Kind::List).unwrap() == whole.entries(Kind::List).unwrap()[10..]);
}

#[test]
fn a_sorted_set_is_rebuilt_from_either_index() {
    let whole = Memory::filled(Kind::SortedSet, 200);
    for torn in b"ms".map(|index| whole.without_page(has_only(index))) {
        assert_eq!(torn.repair(), "members saved: 200; pages missing: 1");
        assert!(torn.entries(Kind::SortedSet) == whole.entries(Kind::SortedSet));
    }
}

#[test]
fn entries_that_contradict_each_other_in_a_sound_tree_are_found() {
    let cases = [
        (Kind::SortedSet, "m", "its members and its index of scores disagree"),
        (Kind::SortedSet, "s", "its members and its index of scores disagree"),
        (Kind::Stream, "g", "a pending entry has no group"),
        (Kind::Queue, "m", "a group has a message whose body is missing"),
        (Kind::Queue, "e", "an index names a message that is gone, or in another state"),
        (Kind::Queue, "r", "a message is missing in the index of its state"),
        (Kind::Queue, "k", "a message is missing in the index of its state"),
        (Kind::Queue, "o", "its two indexes of origins disagree"),
        (Kind::Queue, "p", "its two indexes of origins disagree"),
    ];
    for (kind, section, reason) in cases {
        let memory = Memory::filled(kind, 50);
        memory.act(kind, (1, 0, 1));
        let mut collection = memory.open(&KEY, kind).unwrap();
        let first = collection.first_key_of(section.as_bytes()).unwrap().unwrap();
        collection.remove(&first).unwrap();
        collection.note(crate::history::Event::Del);
        memory.commit(collection).unwrap();
        assert_eq!(memory.damage().as_deref(), Some(reason), "{section}");
        memory.repair();
    }
}

#[test]
fn a_message_whose_state_is_lost_is_delivered_again() {
    let torn = Memory::filled(Kind::Queue, 300).without_page(has_only(b'e'));
    assert!(torn.repair().contains("messages made ready"));
    let queue::Answer::Stats(stats) = torn.queue(Task::Stats) else { panic!() };
    let counts = stats.groups.iter().map(|it| it.ready + it.behind);
    assert_eq!((stats.bytes, Vec::from_iter(counts)), (300 * 200, vec![300, 300]));
}

#[test]
fn clients_cannot_write_during_a_repair_and_damage_to_its_new_tree_is_repaired_too() {
    let torn = Memory::filled(Kind::Hash, 900).without_page(|it| it.height() == 0);
    (0..3).for_each(|_| drop(torn.step(Cursor::default(), true)));
    assert_eq!(torn.damage().unwrap(), "its repair has not ended");
    for line in ["HGET k 1", "HSET k a b", "HGETALL k"] {
        assert!(torn.redis(line).unwrap_err().to_string().contains("peer-ring check"));
    }
    let again = torn.with(|records| drop(records.pop_last()));
    let left = again.elements_in_leaves(Kind::Hash);
    again.repair();
    assert!(again.elements_in_leaves(Kind::Hash) == left);
}

#[test]
fn a_repair_leaves_the_pages_of_a_renamed_collection_alone() {
    let old = Memory::filled(Kind::Hash, 100);
    let new = old.clone();
    new.commit(new.open(&KEY, Kind::Hash).unwrap().moved_to("other".into())).unwrap();
    assert!(new.damage().is_some());
    assert!(
        matches!(new.inspect(true).0, Finding::Repaired(it) if it.ends_with("the key is deleted"))
    );
    assert!(damaged_keys(&new.records.borrow()).is_empty());
    assert!(new.pages() == old.pages());
}

#[test]
fn the_work_of_a_step_does_not_grow_with_the_collection() {
    for kind in Kind::ALL {
        let memory = Memory::filled(kind, 0);
        (0..1_500).for_each(|number| memory.act(kind, (9, number, 3_000)));
        let (checked, check_bytes) = memory.inspect(false);
        let (repaired, repair_bytes) = memory.without_page(|it| it.height() == 0).inspect(true);
        assert!(matches!((checked, repaired), (Finding::Sound, Finding::Repaired(_))));
        assert!(check_bytes.max(repair_bytes) < 2 << 20, "{kind:?}: {check_bytes}, {repair_bytes}");
    }
}

#[test]
fn findings_and_repairs_keep_their_bytes() {
    peer_ring_testkit::golden::check::<Finding>("tests/golden/findings.txt");
    peer_ring_testkit::golden::check::<repair::Rebuild>("tests/golden/repairs.txt");
}

#[test]
fn a_dump_of_a_list_goes_on_at_the_same_element_after_a_change_at_the_left_end() {
    for line in ["LPUSH k a b", "LPOP k 2", "LTRIM k 2 -1"] {
        let memory = Memory::default();
        memory.redis(&format!("RPUSH k{}", " e".repeat(2_010))).unwrap();
        let next = Progress::start(Kind::List).read(&memory, &KEY).unwrap().next.unwrap();
        memory.redis(line).unwrap();
        assert_eq!(next.read(&memory, &KEY).unwrap().chunk.bytes(), 10, "{line}");
    }
}

#[test]
fn a_command_on_many_members_of_a_sorted_set_loads_its_pages_together() {
    let memory = Memory::default();
    let pairs = |step: usize, from: usize| -> String {
        (from..20_000).step_by(step).map(|it| format!(" {} member-{it}", it + step)).collect()
    };
    (0..20).for_each(|from| _ = memory.redis(&format!("ZADD k{}", pairs(20, from))).unwrap());
    let members: String = (1..20_000).step_by(200).map(|it| format!(" member-{it}")).collect();
    for line in
        [format!("ZREM k{members}"), format!("ZADD k{}", pairs(300, 0).replace("00 ", "000 "))]
    {
        memory.evicted.borrow_mut().extend(0..10_000);
        memory.loads.set(0);
        memory.redis(&line).unwrap();
        assert!(memory.loads.get() < 12, "{} loads for {}", memory.loads.get(), &line[..4]);
    }
}
