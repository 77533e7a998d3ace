//! A disk that is full or damaged costs no acknowledged write, unless the operator has chosen that.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, thread};

use peer_ring_testkit::process::Process;
use peer_ring_testkit::redis::Redis;
use peer_ring_testkit::{PATIENCE, until};

use crate::harness::cluster::Cluster;
use crate::storage::{data, keeping};

/// Names the folder for the disks, in the process that has mounts of its own.
const DISKS: &str = "TEST_DISKS";

/// So many values do not fit a disk.
const VALUES: usize = 200;
const VALUE_BYTES: usize = 50_000;

#[test]
fn a_node_with_a_flipped_bit_amid_its_log_does_not_count_until_it_has_recovered() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = keeping(&folder, ", durability: always");
    let (log, mark) = ["records/1.log", "records.mark"].map(|it| data(&folder, 2).join(it)).into();
    let put = |cluster: &Cluster, path: &str, value: &str| {
        until("it is written", PATIENCE, || {
            cluster.http(1).put(path, value).is_some_and(|it| it.status == 204)
        });
    };
    put(&cluster, "/v1/kv/default/k?w=3", "outdated");
    cluster.kill(0);
    let early_mark = fs::read(&mark).unwrap();
    put(&cluster, "/v1/kv/default/k", "acknowledged");
    put(&cluster, "/v1/kv/default/other", "in a later frame");
    (1..3).for_each(|at| cluster.kill(at));
    // The mark is written once a second, so it need not know of these writes.
    fs::write(&mark, early_mark).unwrap();
    let mut bytes = fs::read(&log).unwrap();
    let at = bytes.windows(12).position(|it| it == b"acknowledged").unwrap();
    bytes[at] ^= 4;
    fs::write(&log, bytes).unwrap();

    [0, 2].into_iter().for_each(|at| cluster.launch(at));
    let link = r#"link_up{peer="n3",lane="foreground"}"#;
    until("they are linked", PATIENCE, || cluster.metric(0, link) == Some(1));
    assert!(cluster.said(2).contains("some records are missing"), "{}", cluster.said(2));
    let read = |cluster: &Cluster| cluster.http(0).get("/v1/kv/default/k").unwrap();
    let early = read(&cluster);
    assert!(early.status >= 500, "{early:?}");
    cluster.launch(1);
    until("it is read", PATIENCE, || read(&cluster).status == 200);
    assert_eq!(read(&cluster).body, "acknowledged");
}

#[test]
fn records_that_are_put_back_with_their_mark_alone_do_not_count() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = keeping(&folder, "");
    let files = ["records.mark", "records/1.log"].map(|it| data(&folder, 2).join(it));
    let noted = || {
        let kept = fs::read(data(&folder, 2).join("node.kept")).unwrap();
        peer_ring_proto::kept::decode(kept.into()).unwrap().1.ledger.records_written
    };
    let put = |value| {
        until("it is written", PATIENCE, || {
            cluster.http(1).put("/v1/kv/default/k?w=3", value).is_some_and(|it| it.status == 204)
        });
    };
    put("outdated");
    let snapshot = files.each_ref().map(|it| fs::read(it).unwrap());
    put("acknowledged");
    // Two more states: the first may have been under way.
    for _ in 0..2 {
        let before = noted();
        until("its state knows of more records", PATIENCE, || {
            cluster.http(1).put("/v1/kv/default/other?w=3", "later");
            noted() > before
        });
    }
    cluster.kill(2);
    files.iter().zip(snapshot).for_each(|(file, bytes)| fs::write(file, bytes).unwrap());
    cluster.launch(2);
    until("it notices", PATIENCE, || cluster.said(2).contains("some records are missing"));
    until("it has recovered", PATIENCE, || {
        cluster.http(2).get("/v1/kv/default/k?r=3").is_some_and(|it| it.body == "acknowledged")
    });
}

#[test]
#[ignore = "it needs user namespaces; .ci/long runs it"]
fn full_disks_refuse_writes_by_default_and_keep_all_that_were_acknowledged() {
    let Some(disks) = small_disks() else { return };
    let mut cluster = Cluster::stopped();
    start(&mut cluster, &disks, "", "");
    let acknowledged = fill(&cluster);
    assert!((1..VALUES).contains(&acknowledged), "{acknowledged}");
    until("a probe says so", PATIENCE, || (0..3).any(|at| status(&cluster, at, "/readyz") == 503));
    (0..3).for_each(|at| cluster.kill(at));
    (0..3).for_each(|at| mount("remount,size=200m", &disks.join(at.to_string())));
    start(&mut cluster, &disks, "", "");
    let mut redis = Redis::to(cluster.resp(0));
    for key in 0..acknowledged {
        assert_eq!(redis.ask(&format!("STRLEN {key}")), format!(":{VALUE_BYTES}"), "{key}");
    }
}

#[test]
#[ignore = "it needs user namespaces; .ci/long runs it"]
fn nodes_that_are_told_to_go_on_in_memory_are_not_safe_to_stop() {
    let Some(disks) = small_disks() else { return };
    let mut cluster = Cluster::stopped();
    start(&mut cluster, &disks, ", when_full: memory", "");
    assert_goes_on_in_memory(&cluster);
}

#[test]
#[ignore = "it needs user namespaces; .ci/long runs it"]
fn directories_that_had_only_votes_go_on_in_memory_by_default() {
    let Some(disks) = small_disks() else { return };
    let (mut cluster, old_wire) = (Cluster::stopped(), "links: {wire_max: 2}");
    start(&mut cluster, &disks, "", old_wire);
    // Leaves what release 7cb4d08 has.
    for at in 0..3 {
        let disk = disks.join(at.to_string());
        cluster.kill(at);
        fs::remove_dir_all(disk.join("records")).unwrap();
        fs::remove_file(disk.join("records.mark")).unwrap();
    }
    for _ in 0..2 {
        (0..3).for_each(|at| cluster.kill(at));
        start(&mut cluster, &disks, "", old_wire);
    }
    assert_goes_on_in_memory(&cluster);
}

fn assert_goes_on_in_memory(cluster: &Cluster) {
    assert_eq!(fill(cluster), VALUES);
    for at in 0..3 {
        until("it says so", PATIENCE, || {
            cluster.metric(at, "records_disk_given_up") == Some(1)
                && [status(cluster, at, "/readyz"), status(cluster, at, "/safe-to-stop")]
                    == [200, 503]
        });
    }
}

/// A folder with three small disks. Outside a mount namespace, it runs the current test in one, and returns `None`.
fn small_disks() -> Option<PathBuf> {
    if let Some(disks) = env::var_os(DISKS).map(PathBuf::from) {
        for disk in (0..3).map(|at| disks.join(at.to_string())) {
            fs::create_dir(&disk).unwrap();
            mount("size=6m", &disk);
        }
        return Some(disks);
    }
    let (folder, mut command) = (tempfile::tempdir().unwrap(), Command::new("unshare"));
    command.args(["--map-root-user", "--mount"]).arg(env::current_exe().unwrap());
    command.args(["--ignored", "--exact", thread::current().name().unwrap()]);
    let (code, said) = Process::start(command.env(DISKS, folder.path())).ended(5 * PATIENCE);
    assert!(code == Some(0) && said.contains(" 1 passed"), "{said}");
    None
}

fn mount(options: &str, disk: &Path) {
    let words = ["--options-mode", "ignore", "-t", "tmpfs", "-o", options, "tmpfs"];
    assert!(Command::new("mount").args(words).arg(disk).status().unwrap().success());
}

/// Starts the nodes, with `data` added to that section and `more` to the file.
fn start(cluster: &mut Cluster, disks: &Path, data: &str, more: &str) {
    for at in 0..3 {
        let disk = disks.join(at.to_string());
        let data = format!("data: {{directory: '{}'{data}}}", disk.display());
        cluster.write_config(at, &format!("{data}\nring: {{partitions: 8}}\n{more}\n"));
        cluster.launch(at);
    }
    until("all is replicated", PATIENCE, || {
        (0..3).all(|at| status(cluster, at, "/v1/replicated") == 200)
    });
}

/// Writes values until one fails three times, and returns how many were acknowledged.
fn fill(cluster: &Cluster) -> usize {
    let (mut redis, value) = (Redis::to(cluster.resp(0)), "v".repeat(VALUE_BYTES));
    let is_taken = |key: &usize| (0..3).any(|_| redis.ask(&format!("SET {key} {value}")) == "+OK");
    (0..VALUES).take_while(is_taken).count()
}

fn status(cluster: &Cluster, at: usize, path: &str) -> u16 {
    cluster.http(at).get(path).unwrap_or_default().status
}
