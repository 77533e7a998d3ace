//! A backup holds what was acknowledged, and a restore writes it into any cluster.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use peer_ring_kv::Expiry;
use peer_ring_kv::backup::Entry;
use peer_ring_kv::backup::file::{BackupBlock, BackupHeader, BackupReader, BackupWriter};
use peer_ring_testkit::http::Client;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};
use tempfile::TempDir;

use crate::harness::binary;
use crate::harness::cluster::Cluster;
use crate::harness::growing::Growing;

/// A backup file, alone in its folder.
pub struct Backup(TempDir);

impl Backup {
    pub fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// A file with these entries in the default namespace.
    fn of(entries: &[Entry]) -> Self {
        let backup = Self::new();
        let file = File::create(backup.path()).unwrap();
        let mut writer = BackupWriter::new(file, &BackupHeader::default()).unwrap();
        writer
            .block(&BackupBlock { namespace: "default".into(), entries: entries.into() })
            .unwrap();
        writer.finish().unwrap();
        backup
    }

    pub fn path(&self) -> PathBuf {
        self.0.path().join("test.backup")
    }

    fn files(&self) -> usize {
        fs::read_dir(&self.0).unwrap().count()
    }

    /// The entries of all namespaces, sorted by key.
    fn entries(&self) -> Vec<Entry> {
        let (_, mut reader) = BackupReader::open(File::open(self.path()).unwrap()).unwrap();
        let blocks = std::iter::from_fn(|| reader.block().unwrap());
        let mut entries: Vec<_> = blocks.flat_map(|block| block.entries).collect();
        entries.sort_by_key(|entry| entry.key.clone());
        entries
    }

    pub fn start(&self, command: &str, node: SocketAddr) -> Process {
        let (path, node) = (self.path(), node.to_string());
        let words = command.split(' ').chain([path.to_str().unwrap(), "--address", &node]);
        binary::start(&words.collect::<Vec<_>>(), &[])
    }

    /// Runs a command on the file, and checks its exit code and a part of its output.
    #[track_caller]
    pub fn expect(&self, command: &str, node: SocketAddr, code: i32, output: &str) {
        let (exit, said) = self.start(command, node).ended(2 * PATIENCE);
        assert!(exit == Some(code) && said.contains(output), "{exit:?}: {said}");
    }
}

fn entry(key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) -> Entry {
    Entry { key: key.into().into(), value: value.into().into(), expires: None }
}

fn numbered(count: u32) -> Vec<Entry> {
    (0..count).map(|number| entry(format!("k{number:05}"), number.to_string())).collect()
}

pub fn cluster_of(nodes: usize, settings: &str) -> Growing {
    let mut cluster = Growing::new(settings);
    (0..nodes).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    cluster
}

/// Starts or restarts three nodes that keep their records in `data`.
fn restart(cluster: &mut Cluster, data: &TempDir, settings: &str) {
    for at in 0..3 {
        let data = format!("data: {{directory: '{}/{at}'}}", data.path().display());
        cluster.kill(at);
        cluster.write_config(at, &format!("{data}\nring: {{partitions: 8}}\n{settings}"));
    }
    (0..3).for_each(|at| cluster.launch(at));
    (0..3).for_each(|at| cluster.wait_ready(at));
}

fn put(client: &mut Client, path: &str, value: &str) {
    let path = format!("/v1/kv/{path}");
    until("a write succeeds", PATIENCE, || client.put(&path, value).unwrap().status == 204);
}

#[test]
fn a_backup_under_load_survives_a_kill_and_fits_a_cluster_of_another_shape() {
    let mut source = Cluster::start();
    Backup::of(&numbered(5_000)).expect("restore", source.http_address(0), 0, "restored 5,000");
    let acknowledged = Arc::new(AtomicU64::new(0));
    let (mut client, count) = (source.http(1), Arc::downgrade(&acknowledged));
    let writer = thread::spawn(move || {
        while let Some(count) = count.upgrade() {
            put(&mut client, &format!("default/w{}", count.load(Ordering::SeqCst)), "written");
            count.fetch_add(1, Ordering::SeqCst);
        }
    });
    until("there is load", PATIENCE, || acknowledged.load(Ordering::SeqCst) > 200);
    let (backup, before) = (Backup::new(), acknowledged.load(Ordering::SeqCst));
    let running = backup.start("backup", source.http_address(0));
    until("the backup has begun", PATIENCE, || backup.files() == 1);
    source.kill(2);
    let (code, said) = running.ended(PATIENCE);
    assert_eq!(code, Some(0), "{said}");
    drop(acknowledged);
    writer.join().unwrap();

    let target = cluster_of(4, "ring: {partitions: 16}");
    backup.expect("restore", target.http(0), 0, "restored");
    let mut client = target.client(3);
    for number in 0..before {
        assert_eq!(client.get(&format!("/v1/kv/default/w{number}")).unwrap().body, "written");
    }
    backup.expect("backup --overwrite", target.http(1), 0, "16 of 16 partitions");
    assert!(backup.entries().starts_with(&numbered(5_000)));
}

#[test]
fn unusual_entries_come_back_unchanged_and_expired_ones_do_not() {
    let cluster = cluster_of(1, "ring: {partitions: 2}\nnamespaces: {default: {ttl_ms: 1}}");
    let mut entries = vec![entry("", ""), entry(*b"\0\xff\r\n", *b"\xfe\0")];
    entries.extend(numbered(5_000));
    entries.extend((0..5).map(|number| entry([b'l', number], vec![number; 5 << 20])));
    entries.push(entry(vec![b'm'; 300_000], "of a long key"));
    entries.push(Entry { expires: Some(Expiry(4_102_444_800_000)), ..entry("until", "2100") });
    entries.push(Entry { expires: Some(Expiry(1_000)), ..entry("was", "1970") });
    let backup = Backup::of(&entries);
    backup.expect("restore", cluster.http(0), 0, "skipped 1 expired");
    backup.expect("backup --overwrite", cluster.http(0), 0, "5,009 keys");
    assert!(backup.entries() == entries[..5_009]);
    backup.expect("restore --only-missing", cluster.http(0), 0, "skipped 5,009 already present");
}

#[test]
fn a_stale_replica_neither_hides_a_write_nor_revives_a_delete() {
    let (mut cluster, data) = (Cluster::stopped(), tempfile::tempdir().unwrap());
    restart(&mut cluster, &data, "namespaces: {default: {r: 1}}");
    put(&mut cluster.http(0), "default/deleted?w=3", "old");
    cluster.kill(2);
    put(&mut cluster.http(0), "default/added", "new");
    assert_eq!(cluster.http(0).delete("/v1/kv/default/deleted").unwrap().status, 204);
    cluster.kill(0);
    cluster.launch(2);
    until("n3 answers", PATIENCE, || cluster.http(2).get("/healthz").is_some());
    let backup = Backup::new();
    backup.expect("backup", cluster.http_address(2), 0, "1 key ");
    assert_eq!(backup.entries(), [entry("added", "new")]);
}

#[test]
fn a_write_quorum_of_one_makes_the_backup_wait_for_every_owner() {
    let (mut cluster, data) = (Cluster::stopped(), tempfile::tempdir().unwrap());
    restart(&mut cluster, &data, "namespaces: {fast: {w: 1}}");
    cluster.kill(2);
    let (backup, node) = (Backup::new(), cluster.http_address(0));
    backup.expect("backup --retry-for 1", node, 1, "cannot back up namespace fast");
    assert_eq!(backup.files(), 0);

    let interrupted = backup.start("backup", node);
    until("the backup has begun", PATIENCE, || backup.files() == 1);
    interrupted.signal("INT");
    assert_eq!((interrupted.ended(PATIENCE).0, backup.files()), (Some(1), 0));

    let waiting = backup.start("backup", node);
    until("the backup has begun", PATIENCE, || backup.files() == 1);
    cluster.launch(2);
    assert_eq!(waiting.ended(PATIENCE).0, Some(0));
}

#[test]
fn a_file_that_appears_during_a_backup_is_not_replaced() {
    let (mut cluster, data) = (Cluster::stopped(), tempfile::tempdir().unwrap());
    restart(&mut cluster, &data, "namespaces: {fast: {w: 1}}");
    cluster.kill(2);
    let backup = Backup::new();
    let waiting = backup.start("backup", cluster.http_address(0));
    until("the backup has begun", PATIENCE, || backup.files() == 1);
    fs::write(backup.path(), "another").unwrap();
    cluster.launch(2);
    let (code, said) = waiting.ended(PATIENCE);
    assert!(code != Some(0) && said.contains("cannot write"), "{said}");
    assert_eq!((fs::read(backup.path()).unwrap(), backup.files()), (b"another".into(), 1));
}

#[test]
fn only_its_owner_may_read_a_backup() {
    let (cluster, backup) = (cluster_of(1, ""), Backup::new());
    backup.expect("backup", cluster.http(0), 0, "0 keys");
    assert_eq!(fs::metadata(backup.path()).unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn nothing_is_restored_from_a_file_with_a_key_that_is_too_long() {
    let cluster = cluster_of(1, "fronts: {limits: {key_bytes_max: 65536}}");
    let backup = Backup::of(&[entry("short", ""), entry(vec![b'k'; 65_537], "")]);
    backup.expect(
        "restore",
        cluster.http(0),
        1,
        "nothing was restored: namespace default has a key",
    );
    assert_eq!(cluster.metric(0, "peer_ring_records"), Some(0));
}

#[test]
fn a_namespace_that_is_no_longer_configured_is_backed_up() {
    let (mut cluster, data) = (Cluster::stopped(), tempfile::tempdir().unwrap());
    // A cluster of this wire version takes its namespaces from the files.
    restart(&mut cluster, &data, "links: {wire_max: 4}\nnamespaces: {old: {}, new: {}}");
    for path in ["default/k", "new/k", "old/k"] {
        put(&mut cluster.http(0), path, path);
    }
    restart(&mut cluster, &data, "namespaces: {new: {}}");
    let (backup, node) = (Backup::new(), cluster.http_address(0));
    backup.expect("backup", node, 0, "old: 1 key");
    backup.expect("restore", node, 1, "nothing was restored: the cluster has no namespace old");
    backup.expect("restore --skip-namespace odl", node, 64, "no namespace odl");
    backup.expect("restore --skip-namespace old", node, 0, "restored 2 keys");
    let target = cluster_of(1, "namespaces: {old: {}, new: {}}");
    backup.expect("restore", target.http(0), 0, "restored 3 keys");
    assert_eq!(target.client(0).get("/v1/kv/old/k").unwrap().body, "old/k");
}

#[test]
fn a_database_is_backed_up_restored_and_skipped_with_its_namespace() {
    let (source, target) = (cluster_of(1, "namespaces: {other: {}}"), cluster_of(1, ""));
    for path in ["default/k", "default:3/k", "other:1/k"] {
        put(&mut source.client(0), path, path);
    }
    let backup = Backup::new();
    backup.expect("backup --skip-namespace default", source.http(0), 0, "1 key ");
    backup.expect("backup --overwrite", source.http(0), 0, "default:3: 1 key");
    backup.expect("restore", target.http(0), 1, "no namespace other;");
    backup.expect("restore --skip-namespace other", target.http(0), 0, "restored 2 keys");
    assert_eq!(target.client(0).get("/v1/kv/default:3/k").unwrap().body, "default:3/k");
}

#[test]
fn the_backup_of_a_node_holds_the_keys_that_it_owns() {
    let cluster = cluster_of(2, "ring: {partitions: 8, replicas: 1}");
    let (backup, mut entries) = (Backup::new(), numbered(100));
    Backup::of(&entries).expect("restore", cluster.http(0), 0, "restored 100 keys");
    backup.expect("backup --node n9", cluster.http(0), 1, "n9 is not a member");
    backup.expect("backup --node n2", cluster.http(0), 0, "leaving out app limiter");
    backup.expect("backup --node n2 --overwrite", cluster.http(0), 0, "4 of 8 partitions");
    let mut client = cluster.client(0);
    entries.retain(|entry| {
        let owners = client.get(&format!("/v1/ring/owners/{}", entry.key.escape_ascii()));
        owners.unwrap().body.contains("n2")
    });
    assert_eq!(backup.entries(), entries);
}

#[test]
fn only_missing_keeps_current_values_and_a_plain_restore_replaces_them() {
    let cluster = cluster_of(1, "");
    let (mut client, backup) = (cluster.client(0), Backup::new());
    put(&mut client, "default/changed", "old");
    put(&mut client, "default/deleted", "old");
    backup.expect("backup", cluster.http(0), 0, "2 keys");
    put(&mut client, "default/changed", "new");
    assert_eq!(client.delete("/v1/kv/default/deleted").unwrap().status, 204);
    backup.expect("backup", cluster.http(0), 1, "exists; --overwrite replaces it");
    backup.expect("restore --only-missing", cluster.http(0), 0, "restored 1 key ");
    assert_eq!(client.get("/v1/kv/default/changed").unwrap().body, "new");
    assert_eq!(client.get("/v1/kv/default/deleted").unwrap().body, "old");
    backup.expect("restore", cluster.http(0), 0, "restored 2 keys");
    assert_eq!(client.get("/v1/kv/default/changed").unwrap().body, "old");
}

#[test]
fn nothing_is_restored_from_a_file_that_is_cut_damaged_or_too_large() {
    let cluster = cluster_of(1, "fronts: {limits: {value_bytes_max: 65536}}");
    let backup = Backup::of(&numbered(10));
    backup.expect("restore --check", cluster.http(0), 0, "default: 10 keys");
    let whole = fs::read(backup.path()).unwrap();
    let (last, cut) = whole.split_last().unwrap();
    let damaged = [cut, &[!last]].concat();
    for (bytes, error) in [(cut, "incomplete"), (&damaged, "damaged"), (b"hi", "not a peer-ring")] {
        fs::write(backup.path(), bytes).unwrap();
        backup.expect("restore", cluster.http(0), 65, error);
    }
    let large = Backup::of(&[entry("small", ""), entry("large", vec![0; 2 << 20])]);
    large.expect("restore", cluster.http(0), 1, "value_bytes_max is 65536");
    assert_eq!(cluster.client(0).post("/v1/restore/default/all", "no batch").unwrap().status, 400);
    assert_eq!(cluster.metric(0, "peer_ring_records"), Some(0));
}

/// A node with the first chunk of a list of 5,000 numbers, as a failed restore leaves it, and the whole backup.
fn restored_in_part() -> (Growing, Backup) {
    let (cluster, whole) = (cluster_of(1, "ring: {partitions: 2}"), Backup::new());
    let numbers = Vec::from_iter((0..5_000).map(|it| it.to_string())).join(" ");
    assert_eq!(cluster.redis(0).ask(&format!("RPUSH list {numbers}")), ":5000");
    whole.expect("backup", cluster.http(0), 0, "1 key ");
    Backup::of(&whole.entries()[..1]).expect("restore", cluster.http(0), 0, "restored");
    (cluster, whole)
}

#[test]
fn the_part_that_a_restore_leaves_does_not_pass_for_the_whole() {
    let (cluster, _) = restored_in_part();
    for command in ["check --repair", "check"] {
        let line = format!("{command} --address {}", cluster.http(0));
        let (code, said) = binary::run(&line.split(' ').collect::<Vec<_>>());
        assert!(code == Some(65) && said.contains("its restore has not ended"), "{said}");
    }
    Backup::new().expect("backup", cluster.http(0), 1, "its restore has not ended");
    assert!(cluster.redis(0).ask("RENAME list {list}2").contains("peer-ring check"));
}

#[test]
fn only_missing_completes_a_part_and_keeps_what_was_written_to_it() {
    let (cluster, whole) = restored_in_part();
    let mut redis = cluster.redis(0);
    assert_eq!(redis.ask("LPUSH list mine"), ":2001");
    whole.expect("restore --only-missing", cluster.http(0), 0, "restored 1 key ");
    let lines = "LLEN list\r\nLINDEX list 0\r\nLINDEX list -1\r\nRENAME list {list}2";
    assert_eq!(redis.send(lines).take(4), [":5001", "mine", "4999", "+OK"]);
}

#[test]
fn a_backup_has_a_key_whose_type_changes_meanwhile() {
    let (cluster, backup) = (cluster_of(1, "ring: {partitions: 2}"), Backup::new());
    let (mut redis, node) = (cluster.redis(0), cluster.http(0));
    // A page reads all its heads before the first collection, so many keys leave much time for a swap.
    let for_pairs = |code: &str| {
        format!(
            r#"EVAL "for n = 1, 30 do local a, b = '{{t}}a' .. n, '{{t}}b' .. n {code} end" 1 t"#
        )
    };
    redis.ask(&for_pairs("redis.call('RPUSH', a, 'kept') redis.call('SET', b, 'kept')"));
    let is_saved = || {
        let (code, said) = backup.start("backup --overwrite", node).ended(PATIENCE);
        assert!(code == Some(0) || said.contains("it is replaced too often"), "{said}");
        code == Some(0)
    };
    let swap =
        for_pairs("local r = redis.call r('RENAME', a, 't') r('RENAME', b, a) r('RENAME', 't', b)");
    thread::scope(|scope| {
        let backups = scope.spawn(|| {
            for _ in 0..10 {
                until("a backup is made", PATIENCE, is_saved);
                let entries = backup.entries();
                let whole = entries.iter().filter(|it| it.value.ends_with(b"kept"));
                assert_eq!(whole.count(), 60);
            }
        });
        while !backups.is_finished() {
            assert!(!redis.ask(&swap).starts_with('-'));
        }
    });
}

#[test]
fn a_restore_drops_no_expiry_time_and_no_sibling_unless_it_is_allowed_to() {
    let expiring = Entry { expires: Some(Expiry(4_102_444_800_000)), ..entry("k", "v") };
    for (consistency, entries, lost) in [
        ("siblings", vec![expiring], "1 of the backup's expiry times"),
        ("agreed", ["a", "b", "c"].map(|it| entry("k", it)).into(), "2 of the backup's siblings"),
    ] {
        let cluster =
            cluster_of(1, &format!("namespaces: {{default: {{consistency: {consistency}}}}}"));
        let backup = Backup::of(&entries);
        backup.expect("restore", cluster.http(0), 1, lost);
        assert_eq!(cluster.client(0).get("/v1/kv/default/k").unwrap().status, 404);
        backup.expect("restore --allow-loss", cluster.http(0), 0, "restored");
    }
}

#[test]
fn a_backup_that_may_lack_hinted_writes_says_so() {
    let mut cluster = cluster_of(
        4,
        "ring: {bootstrap_expect: 4, partitions: 8}\ntransfers: {exchange_every_ms: 1000}\n\
         data: {directory: '{folder}/{at}'}\nnamespaces: {carts: {sloppy: true, w: 3}}",
    );
    cluster.kill(3);
    let (mut client, backup, node) = (cluster.client(0), Backup::new(), cluster.http(0));
    (0..20).for_each(|key| put(&mut client, &format!("carts/k{key}"), "v"));
    backup.expect("backup --retry-for 1", node, 1, "may lack hinted writes to namespace carts");
    backup.expect("backup --overwrite --skip-namespace carts", node, 0, "0 keys");
    cluster.launch(3);
    backup.expect("backup --overwrite", node, 0, "20 keys");
}
