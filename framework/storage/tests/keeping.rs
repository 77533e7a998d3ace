//! Records are persisted in order and read back unchanged.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel, sync_channel};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use peer_ring_core::hlc::Stamp;
use peer_ring_core::id::{NodeId, PartitionId};
use peer_ring_core::key::Partitions;
use peer_ring_core::record::{Freshness, Record};
use peer_ring_core::replica::ReplicaCounts;
use peer_ring_core::storage::{Change, Load, Order, PersistedPlace};
use peer_ring_storage::{
    Database, DiskFindings, DiskWriter, Doubt, Durability, Reliance, SYNC_EVERY, WriterReport,
};
use peer_ring_testkit::until;

const SOON: Duration = Duration::from_secs(20);
const NODE: NodeId = NodeId(7);

const PLACE: PersistedPlace =
    PersistedPlace { is_owner: true, caught_up: ReplicaCounts::ALL, joined: ReplicaCounts::NONE };

fn record(partition: u16, key: &str, value: Option<&str>) -> Change {
    let mut freshness = Freshness::NONE;
    freshness.version.stamp = Stamp(5);
    let value = value.map(|text| Bytes::copy_from_slice(text.as_bytes()));
    let (partition, key) = (PartitionId(partition), Bytes::copy_from_slice(key.as_bytes()));
    Change::Record { partition, key, record: Record { freshness, value } }
}

fn open(directory: &Path) -> Database {
    Database::open(directory, Partitions::default()).unwrap()
}

/// Returns a keeper for `NODE`'s database, and a receiver of the persisted order numbers.
fn keeper(directory: &Path, durability: Durability) -> (DiskWriter, Receiver<(u8, u64)>) {
    let mut database = open(directory);
    let goes_on = database.found(NODE) == DiskFindings::Whole;
    database.begin(NODE, durability == Durability::Always, goes_on).unwrap();
    let (kept, numbers) = channel();
    let kept = move |report| {
        if let WriterReport::Persisted(shard, number) = report {
            // The test may be over.
            let _ = kept.send((shard, number));
        }
    };
    let keeper = DiskWriter::start(database, durability, Reliance::Writes, |_, _| {}, kept);
    (keeper.unwrap(), numbers)
}

fn keep(keeper: &DiskWriter, numbers: &Receiver<(u8, u64)>, number: u64, changes: Vec<Change>) {
    keeper.desk().put(0, Order { number, changes, is_synced: false });
    while numbers.recv_timeout(SOON).unwrap().1 < number {}
}

/// The values in a partition, by key; a tombstone is a dash.
fn values(database: &Database, partition: u16) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    let damaged = database.read(PartitionId(partition), |key, record| {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        found.insert(text(key), record.value.map_or("-".to_owned(), text));
    });
    assert_eq!(damaged.unwrap(), 0);
    found
}

fn pairs(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}

#[test]
fn what_was_kept_last_is_there_at_the_next_start() {
    let folder = tempfile::tempdir().unwrap();
    for durability in [Durability::Always, Durability::Interval, Durability::Never] {
        let directory = folder.path().join(format!("{durability:?}"));
        let (keeper, numbers) = keeper(&directory, durability);
        let changes = vec![
            record(0, "a", Some("1")),
            record(0, "a", Some("2")),
            record(0, "b", None),
            record(255, "a", Some(&"long".repeat(10_000))),
            Change::Place(PartitionId(255), PLACE),
        ];
        keep(&keeper, &numbers, 1, changes);
        assert_eq!(keeper.shown().syncs(), 0, "nobody has asked for it yet");
        keeper.desk().put(0, Order { number: 2, changes: Vec::new(), is_synced: true });
        assert_eq!(numbers.recv_timeout(SOON), Ok((0, 2)));
        assert_eq!(keeper.shown().syncs(), 1, "{durability:?}");
        drop(keeper);
        let database = open(&directory);
        assert_eq!(database.found(NODE), DiskFindings::Whole);
        assert_eq!(values(&database, 0), pairs(&[("a", "2"), ("b", "-")]));
        assert_eq!(values(&database, 255)["a"].len(), 40_000);
        assert_eq!(values(&database, 254), pairs(&[]));
        assert_eq!(database.places().unwrap(), [(PartitionId(255), PLACE)]);
    }
}

#[test]
fn an_order_that_lingers_is_kept_alone_in_the_end_or_shares_the_next_sync() {
    let folder = tempfile::tempdir().unwrap();
    let (keeper, numbers) = keeper(folder.path(), Durability::Always);
    let order =
        |number| Order { number, changes: vec![record(0, "a", Some("1"))], is_synced: true };
    keeper.desk().put_lingering(0, order(1));
    assert_eq!((numbers.recv_timeout(SOON), keeper.shown().syncs()), (Ok((0, 1)), 1));
    // A busy machine may take longer between two orders than the first lingers.
    let shares_a_sync = |first| {
        let before = keeper.shown().syncs();
        keeper.desk().put_lingering(0, order(first));
        thread::sleep(Duration::from_millis(2));
        keeper.desk().put(0, order(first + 1));
        while numbers.recv_timeout(SOON).unwrap().1 <= first {}
        keeper.shown().syncs() == before + 1
    };
    assert_eq!((2..200).step_by(2).filter(|first| shares_a_sync(*first)).take(20).count(), 20);
}

#[test]
fn what_is_cleared_is_gone_and_what_comes_after_it_is_not() {
    let folder = tempfile::tempdir().unwrap();
    let (keeper, numbers) = keeper(folder.path(), Durability::Interval);
    let before = ["a", "b", "c"].map(|key| record(3, key, Some("before")));
    keep(&keeper, &numbers, 1, before.into_iter().chain([record(4, "a", Some("other"))]).collect());
    let again = vec![record(3, "d", Some("lost")), Change::Cleared(PartitionId(3))];
    let after = ["b", "e"].map(|key| record(3, key, Some("after")));
    keep(&keeper, &numbers, 2, again.into_iter().chain(after).collect());
    drop(keeper);
    let database = open(folder.path());
    assert_eq!(values(&database, 3), pairs(&[("b", "after"), ("e", "after")]));
    assert_eq!(values(&database, 4), pairs(&[("a", "other")]));
}

#[test]
fn a_log_that_is_merged_in_slices_has_the_same_effect() {
    merge_in_slices(32);
}

#[test]
fn so_has_one_with_a_frame_that_is_larger_than_a_slice() {
    merge_in_slices(256);
}

fn merge_in_slices(large_in_a_frame: usize) {
    let folder = tempfile::tempdir().unwrap();
    let each =
        |key: &str, value: &str| Vec::from_iter((0..256).map(|it| record(it, key, Some(value))));
    let (first, numbers) = keeper(folder.path(), Durability::Never);
    keep(&first, &numbers, 1, [each("old", "1"), each("again", "1")].concat());
    drop(first);
    // There are three slices. The bounds between them lie within the partitions 85 and 170.
    let (keeper, numbers) = keeper(folder.path(), Durability::Never);
    let mut number = 0;
    let mut keep_next = |changes| {
        number += 1;
        keep(&keeper, &numbers, number, changes);
    };
    each("large", &"x".repeat(80_000)).chunks(large_in_a_frame).for_each(|it| keep_next(it.into()));
    let cleared = [0, 84, 85, 86, 170, 255];
    keep_next(cleared.map(|it| Change::Cleared(PartitionId(it))).into());
    let places = Vec::from_iter((0..256).map(|it| (PartitionId(it), PLACE)));
    keep_next(places.iter().map(|(it, place)| Change::Place(*it, *place)).collect());
    keep_next(each("again", "2"));
    drop(keeper);
    let database = open(folder.path());
    for partition in 0..256 {
        let found = values(&database, partition);
        let kept = if cleared.contains(&partition) { 1 } else { 3 };
        assert_eq!((found.len(), &*found["again"]), (kept, "2"), "{partition}");
    }
    assert_eq!((database.places().unwrap(), database.found(NODE)), (places, DiskFindings::Whole));
}

#[test]
fn a_removed_record_is_gone_from_the_log_and_from_the_tables() {
    let folder = tempfile::tempdir().unwrap();
    let long = "k".repeat(66_000);
    let removed =
        |key: &str| Change::Removed { partition: PartitionId(3), key: key.to_owned().into() };
    let first = ["a", "b", &long].map(|key| record(3, key, None)).to_vec();
    let second = vec![
        record(3, "c", None),
        removed("a"),
        removed("b"),
        removed("c"),
        removed(&long),
        record(3, "b", Some("again")),
    ];
    for changes in [first, second] {
        let (keeper, numbers) = keeper(folder.path(), Durability::Interval);
        keep(&keeper, &numbers, 1, changes);
    }
    assert_eq!(values(&open(folder.path()), 3), pairs(&[("b", "again")]));
}

#[test]
fn another_node_and_a_copy_are_not_believed_and_have_the_records_all_the_same() {
    let folder = tempfile::tempdir().unwrap();
    let (first, copy) = (folder.path().join("first"), folder.path().join("copy"));
    let (keeper, numbers) = keeper(&first, Durability::Always);
    keep(
        &keeper,
        &numbers,
        1,
        vec![record(1, "a", Some("1")), Change::Place(PartitionId(1), PLACE)],
    );
    drop(keeper);
    copy_all(&first, &copy);
    assert_eq!(open(&first).found(NodeId(8)), DiskFindings::Doubtful(Doubt::Left));
    let mut database = open(&copy);
    assert_eq!(database.found(NODE), DiskFindings::Doubtful(Doubt::Copied));
    database.begin(NodeId(9), true, false).unwrap();
    assert_eq!(database.places().unwrap(), []);
    assert_eq!(values(&database, 1), pairs(&[("a", "1")]));
    assert_eq!(database.found(NodeId(9)), DiskFindings::Whole);
}

fn copy_all(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_all(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).unwrap();
        }
    }
}

#[test]
fn what_is_set_aside_leaves_an_empty_place() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("records");
    let (keeper, numbers) = keeper(&directory, Durability::Interval);
    keep(&keeper, &numbers, 1, vec![record(1, "a", Some("1"))]);
    drop(keeper);
    let aside = open(&directory).set_aside().unwrap();
    assert_eq!(open(&directory).found(NODE), DiskFindings::Nothing);
    assert_eq!(values(&open(&aside), 1), pairs(&[("a", "1")]));
}

#[test]
fn a_log_that_was_cut_is_not_believed_whether_the_node_stopped_or_was_killed() {
    let folder = tempfile::tempdir().unwrap();
    let (stopped, killed) = (folder.path().join("stopped"), folder.path().join("killed"));
    let (keeper, numbers) = keeper(&stopped, Durability::Always);
    for number in 1..=100 {
        keep(&keeper, &numbers, number, vec![record(1, &number.to_string(), Some("value"))]);
    }
    until("the mark has them all", SOON, || {
        fs::read(stopped.with_extension("mark")).unwrap().first() >= Some(&100)
    });
    // A copy of a running node's files equals what a killed node leaves, except for the location.
    copy_all(&stopped, &killed);
    fs::copy(stopped.with_extension("mark"), killed.with_extension("mark")).unwrap();
    drop(keeper);
    for directory in [stopped, killed] {
        cut(&directory);
        let database = open(&directory);
        assert!(values(&database, 1).len() < 100);
        assert_eq!(database.found(NODE), DiskFindings::Doubtful(Doubt::Cut));
    }
}

/// Cuts the log of a database in half.
fn cut(directory: &Path) {
    let is_log = |path: &PathBuf| path.extension().is_some_and(|it| it == "log");
    let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    for log in files.filter(is_log) {
        let bytes = fs::read(&log).unwrap();
        let used = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
        fs::write(&log, &bytes[..used / 2]).unwrap();
    }
}

#[test]
fn a_directory_that_is_removed_while_the_node_runs_keeps_nothing_any_more() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("records");
    let (keeper, numbers) = keeper(&directory, Durability::Always);
    keep(&keeper, &numbers, 1, vec![record(1, "a", Some("1"))]);
    fs::remove_dir_all(&directory).unwrap();
    let waits = || keeper.shown().trouble();
    until("it waits", SOON, || waits().is_some());
    assert!(waits().unwrap().contains("removed while the node ran"), "{:?}", waits());
}

#[test]
fn what_is_merged_while_the_node_runs_is_there_once_and_in_order() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("records");
    let (keeper, numbers) = keeper(&directory, Durability::Interval);
    let value = "long".repeat(10_000);
    let written = |number: u64| format!("{number}{value}");
    for number in 1..=3_600 {
        let name = (number % 1_000).to_string();
        let mut changes = vec![record(1, &name, Some(&written(number)))];
        // The removal affects records in both the tables and the log.
        if number == 3_500 {
            changes.insert(0, Change::Cleared(PartitionId(1)));
        }
        keep(&keeper, &numbers, number, changes);
    }
    until("the first log is gone", SOON, || !directory.join("1.log").exists());
    drop(keeper);
    let database = open(&directory);
    let expected = (3_500..=3_600).map(|number| ((number % 1_000).to_string(), written(number)));
    assert!(values(&database, 1) == expected.collect());
    assert_eq!(database.found(NODE), DiskFindings::Whole);
}

#[test]
fn keys_of_any_length_are_there_at_the_next_start_and_go_with_their_partition() {
    let folder = tempfile::tempdir().unwrap();
    let lengths = [65_526, 65_527, 65_528, 65_536, 1 << 20];
    let stored = BTreeMap::from(lengths.map(|length| ("k".repeat(length), length.to_string())));
    let records = stored.iter().map(|(key, value)| record(1, key, Some(value))).collect();
    let cleared = vec![Change::Cleared(PartitionId(1))];
    for (changes, expected) in [(records, stored), (cleared, BTreeMap::new())] {
        let (keeper, numbers) = keeper(folder.path(), Durability::Interval);
        keep(&keeper, &numbers, 1, changes);
        drop(keeper);
        assert!(values(&open(folder.path()), 1) == expected);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_merged_log_gives_its_room_back_though_nothing_is_synced() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("records");
    let (keeper, numbers) = keeper(&directory, Durability::Never);
    let log = directory.join("1.log");
    let is_open = || {
        let open = fs::read_dir("/proc/self/fd").unwrap();
        let mut files = open.filter_map(|it| fs::read_link(it.ok()?.path()).ok());
        files.any(|file| file.to_string_lossy().starts_with(log.to_str().unwrap()))
    };
    let large = record(1, "a", Some(&"v".repeat(1 << 20)));
    keep(&keeper, &numbers, 1, vec![large.clone()]);
    assert!(is_open());
    keep(&keeper, &numbers, 2, vec![large; 64]);
    until("the log is gone", SOON, || !log.exists() && !is_open());
}

/// Returns a keeper that also loads values, and a function that loads one from partition 1.
fn loading(directory: &Path) -> (DiskWriter, impl Fn(&str) -> Option<Bytes> + use<>) {
    let mut database = open(directory);
    database.begin(NODE, false, false).unwrap();
    let (sender, loads) = channel();
    let report = move |report| {
        if let WriterReport::Loaded(_, loaded) = report {
            sender.send(loaded).unwrap();
        }
    };
    let reliance = Reliance::WritesAndReads;
    let keeper =
        DiskWriter::start(database, Durability::Never, reliance, |_, _| {}, report).unwrap();
    let desk = keeper.desk();
    let load = move |key: &str| {
        let keys = vec![Bytes::copy_from_slice(key.as_bytes())];
        desk.load(0, Load { number: 1, partition: PartitionId(1), keys });
        let entry = loads.recv_timeout(SOON).unwrap().records.pop()?;
        assert!(entry.key == key);
        entry.record.value
    };
    (keeper, load)
}

fn put(keeper: &DiskWriter, changes: Vec<Change>) {
    keeper.desk().put(0, Order { number: 1, changes, is_synced: false });
}

#[test]
fn the_load_of_a_command_does_not_wait_for_pages() {
    let folder = tempfile::tempdir().unwrap();
    let mut database = open(folder.path());
    database.begin(NODE, false, false).unwrap();
    let ((park, parked), (send, loads)) = (sync_channel(0), channel());
    let report = move |report| match report {
        WriterReport::Loaded(_, loaded) if loaded.number == 1 => _ = park.send(()),
        WriterReport::Loaded(_, loaded) => _ = send.send(loaded.records.len()),
        _ => {}
    };
    let reliance = Reliance::WritesAndReads;
    let keeper =
        DiskWriter::start(database, Durability::Never, reliance, |_, _| {}, report).unwrap();
    put(&keeper, vec![record(1, "a", Some("v"))]);
    // Each page occupies its thread until the test is over.
    for number in [1; 20].into_iter().chain([2]) {
        let keys = vec![Bytes::from_static(b"a")];
        keeper.desk().load(0, Load { number, partition: PartitionId(1), keys });
    }
    let loaded = loads.recv_timeout(SOON);
    drop(parked);
    assert_eq!(loaded, Ok(1));
}

#[test]
fn a_load_finds_what_was_ordered_last_in_the_log_and_in_the_tables() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("records");
    let (keeper, load) = loading(&directory);
    let long = "k".repeat(100_000);
    let keys = ["a", "b", &long];
    for value in ["first", "second"] {
        put(&keeper, keys.map(|key| record(1, key, Some(value))).into());
        put(&keeper, vec![record(2, "a", Some("elsewhere"))]);
        assert_eq!(keys.map(|key| load(key).unwrap()), [value; 3]);
    }
    put(&keeper, vec![record(1, "large", Some(&"v".repeat(1 << 20))); 64]);
    assert_eq!(load("large").unwrap().len(), 1 << 20);
    put(&keeper, vec![record(1, "b", Some("third"))]);
    assert_eq!(load("b").unwrap(), "third", "two files have it");
    until("the first log is gone", SOON, || !directory.join("1.log").exists());
    assert_eq!(keys.map(|key| load(key).unwrap()), ["second", "third", "second"]);
    thread::sleep(SYNC_EVERY * 2);
    assert_eq!(keeper.shown().damage(), None);
}

#[test]
fn a_value_that_was_changed_on_the_disk_is_not_loaded_and_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("records");
    let (keeper, load) = loading(&directory);
    put(&keeper, vec![record(1, "a", Some("whole")), record(1, "b", Some("damaged"))]);
    assert_eq!(load("b").unwrap(), "damaged");
    let mut bytes = fs::read(directory.join("1.log")).unwrap();
    *bytes.iter_mut().nth_back(6).unwrap() ^= 1;
    fs::write(directory.join("1.log"), bytes).unwrap();
    assert_eq!((load("a"), load("b")), (Some("whole".into()), None));
    let shown = keeper.shown();
    assert_eq!((shown.loads(), shown.loads_failed()), (3, 1));
    assert!(shown.unreadable().unwrap().contains("damaged"));
    until("damage shows", SOON, || shown.damage().is_some());
}

#[test]
fn a_log_that_is_cut_or_removed_while_the_node_runs_is_reported_and_not_believed() {
    let remove: fn(&Path) = |directory| fs::remove_file(directory.join("1.log")).unwrap();
    for damage in [cut, remove] {
        let folder = tempfile::tempdir().unwrap();
        let directory = folder.path().join("records");
        let (keeper, numbers) = keeper(&directory, Durability::Never);
        keep(&keeper, &numbers, 1, vec![record(1, "a", Some("1"))]);
        damage(&directory);
        keep(&keeper, &numbers, 2, vec![record(1, "b", Some(&"v".repeat(1 << 20))); 64]);
        until("damage shows", SOON, || {
            keeper.shown().damage().is_some_and(|it| it.contains("1.log"))
        });
        drop(keeper);
        assert_eq!(open(&directory).found(NODE), DiskFindings::Doubtful(Doubt::Cut));
    }
}

/// All files and folders below a folder.
fn below(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| below(&path).into_iter().chain([path])).collect()
}

#[test]
fn whichever_file_is_missing_no_record_is_deleted_or_lost_unnoticed() {
    let folder = tempfile::tempdir().unwrap();
    let whole = folder.path().join("whole");
    let (keeper, numbers) = keeper(&whole, Durability::Interval);
    keep(
        &keeper,
        &numbers,
        1,
        vec![record(1, "a", Some("1")), record(1, "b", Some(&"v".repeat(9_999)))],
    );
    drop(keeper);
    drop(open(&whole));
    for (number, path) in below(&whole).iter().enumerate() {
        let copy = folder.path().join(number.to_string());
        copy_all(&whole, &copy);
        let gone = copy.join(path.strip_prefix(&whole).unwrap());
        fs::remove_file(&gone).or_else(|_| fs::remove_dir_all(&gone)).unwrap();
        let tables = below(&copy.join("keyspaces/1/tables"));
        for _start in 0..2 {
            let mut records = 0;
            if let Ok(database) = Database::open(&copy, Partitions::default())
                && database.found(NODE) != DiskFindings::Nothing
                && let Ok(0) = database.read(PartitionId(1), |_, _| records += 1)
            {
                assert_eq!(records, 2, "{gone:?}");
            }
        }
        assert!(tables.iter().all(|table| table.exists()), "{gone:?}");
    }
}

#[test]
fn a_record_is_copied_and_set_aside_as_it_was_at_that_point() {
    let folder = tempfile::tempdir().unwrap();
    let (directory, partition) = (folder.path().join("records"), PartitionId(0));
    let mut database = open(&directory);
    database.begin(NODE, false, false).unwrap();
    let (kept, numbers) = channel();
    let report = move |report| {
        if let WriterReport::Persisted(shard, number) = report {
            let _ = kept.send((shard, number));
        }
    };
    let reliance = Reliance::WritesAndReads;
    let keeper =
        DiskWriter::start(database, Durability::Never, reliance, |_, _| {}, report).unwrap();
    keep(&keeper, &numbers, 1, vec![record(0, "a", Some("logged\t"))]);
    let copy = |to: &'static str| Change::Copied { partition, from: "a".into(), to: to.into() };
    let aside = Change::SetAside { partition, key: "a".into(), record: None };
    keep(&keeper, &numbers, 2, vec![copy("b"), aside, record(0, "a", Some("new")), copy("c")]);
    drop(keeper);
    let wanted = [("a", "new"), ("b", "logged\t"), ("c", "new")];
    assert_eq!(values(&open(&directory), 0), pairs(&wanted));
    assert_eq!(
        fs::read_to_string(directory.with_extension("set-aside")).unwrap(),
        "0\t0\ta\tlogged\\t\n"
    );
}
