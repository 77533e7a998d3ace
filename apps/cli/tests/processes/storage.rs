//! Persisted data survives restarts.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;
use std::{fs, io};

use peer_ring_core::key::Partitions;
use peer_ring_core::record::RecordRef;
use peer_ring_core::replica::{Provenance, ReplicaMetadata, Watermark, Watermarks};
use peer_ring_core::storage::MetadataKey;
use peer_ring_storage::Database;
use peer_ring_testkit::redis::inline::Redis;
use peer_ring_testkit::{PATIENCE, until};
use tempfile::TempDir;

use crate::failures::write;
use crate::harness::binary::run;
use crate::harness::cluster::Cluster;
use crate::harness::growing::Growing;

/// Three nodes that persist their records in `folder`, with the extra settings in `more`.
pub fn keeping(folder: &TempDir, more: &str) -> Cluster {
    let mut cluster = Cluster::stopped();
    for at in 0..3 {
        let data = format!("data: {{directory: '{}'{more}}}\n", data(folder, at).display());
        cluster.write_config(at, &data);
    }
    (0..3).for_each(|at| cluster.launch(at));
    (0..3).for_each(|at| cluster.wait_ready(at));
    cluster
}

pub fn data(folder: &TempDir, at: usize) -> PathBuf {
    folder.path().join(format!("n{}", at + 1))
}

#[test]
fn five_nodes_that_are_all_killed_at_once_have_all_that_was_acknowledged() {
    for durability in ["always", "interval", "never"] {
        let data = format!("data: {{directory: '{{folder}}/n{{at}}', durability: {durability}}}\n");
        let mut cluster = Growing::new(&data);
        (0..5).for_each(|at| cluster.launch(at));
        cluster.wait_replicated();
        let is_over = AtomicBool::new(false);
        let written = thread::scope(|scope| {
            let writers: Vec<_> = (0..3)
                .map(|at| (cluster.client(at), at, &is_over))
                .map(|(client, at, is_over)| scope.spawn(move || write(client, at, is_over)))
                .collect();
            until("there is something to lose", 4 * PATIENCE, || {
                cluster.metric(0, "peer_ring_records") > Some(300)
            });
            (0..5).for_each(|at| cluster.kill(at));
            is_over.store(true, Ordering::Relaxed);
            writers.into_iter().map(|writer| writer.join().unwrap()).collect::<Vec<_>>()
        });
        (0..5).for_each(|at| cluster.launch(at));
        cluster.wait_replicated();
        let mut clients = [(0, 2), (3, 2), (4, 3)].map(|(at, r)| (cluster.client(at), r));
        for (writer, writes) in written.iter().enumerate() {
            for number in &writes.acknowledged {
                let path = format!("/v1/kv/default/w{writer}-{number}");
                for (client, r) in &mut clients {
                    let answer = client.get(&format!("{path}?r={r}")).unwrap();
                    let found = (answer.status, answer.body.parse().ok());
                    assert_eq!(found, (200, Some(*number)), "{durability}: {path}");
                }
            }
        }
    }
}

#[test]
fn a_write_is_acknowledged_before_or_after_the_disk_has_it_as_was_chosen() {
    for (durability, is_first) in [("always", true), ("interval", false), ("never", false)] {
        let folder = tempfile::tempdir().unwrap();
        let cluster = keeping(&folder, &format!(", durability: {durability}"));
        let syncs =
            || (0..3).map(|at| cluster.metric(at, "records_syncs_total").unwrap()).sum::<u64>();
        let mut client = cluster.http(0);
        let mut write = || {
            for number in 0..50 {
                let answer = client.put(&format!("/v1/kv/default/k{number}"), "value").unwrap();
                assert_eq!(answer.status, 204);
            }
        };
        // The first write to a partition causes syncs of its own.
        write();
        let before = syncs();
        write();
        // Two of three owners acknowledge each.
        assert_eq!(syncs() - before >= 100, is_first, "{durability}: {before}, then {}", syncs());
    }
}

#[test]
fn writes_that_follow_each_other_take_one_sync_each_at_each_owner() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = keeping(&folder, ", durability: always");
    let syncs = || cluster.metric(0, "records_syncs_total").unwrap();
    let mut client = cluster.http(0);
    until("the machine is quiet enough", PATIENCE, || {
        let before = syncs();
        let is_done = |_| client.put("/v1/kv/default/k", "v").is_some_and(|it| it.status == 204);
        (0..20).all(is_done) && syncs() - before < 25
    });
}

#[test]
fn a_loss_is_reported_also_if_the_lost_logs_had_all_records() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = keeping(&folder, "");
    until("all know that they hold records", PATIENCE, || {
        cluster.http(0).put("/v1/kv/default/k?w=3", "v");
        (0..3).all(|at| data(&folder, at).join("holds-records").exists())
    });
    until("each mark says that something was written", PATIENCE, || {
        let mark = |at| fs::read(data(&folder, at).join("records.mark")).unwrap_or_default();
        (0..3).all(|at| mark(at).iter().any(|byte| *byte != 0))
    });
    (0..3).for_each(|at| cluster.kill(at));
    (0..3).for_each(|at| fs::remove_file(data(&folder, at).join("records/1.log")).unwrap());
    (0..3).for_each(|at| cluster.launch(at));
    until("it says so", PATIENCE, || {
        (0..3).any(|at| cluster.said(at).contains("records are lost"))
    });
}

#[test]
fn a_copy_of_a_directory_is_not_believed_for_what_came_after_it() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = keeping(&folder, "");
    let put = |cluster: &Cluster, value: &str| {
        // A ready node may not be linked to all others yet.
        until("all owners have it", PATIENCE, || {
            let answer = cluster.http(0).put("/v1/kv/default/k?w=3", value);
            answer.is_some_and(|answer| answer.status == 204)
        });
    };
    put(&cluster, "old");
    cluster.kill(2);
    copy(&data(&folder, 2), &folder.path().join("copy")).unwrap();
    cluster.launch(2);
    cluster.wait_ready(2);
    put(&cluster, "new");
    cluster.kill(2);
    fs::remove_dir_all(data(&folder, 2)).unwrap();
    fs::rename(folder.path().join("copy"), data(&folder, 2)).unwrap();
    cluster.launch(2);
    until("it is filled by the others", PATIENCE, || {
        let value = cluster.http(2).get("/v1/kv/default/k?r=1");
        cluster.said(2).contains("the directory is a copy")
            && value.is_some_and(|answer| answer.body == "new")
    });
}

#[test]
fn where_all_directories_were_removed_no_node_may_be_stopped() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = keeping(&folder, "");
    assert_eq!(cluster.http(0).put("/v1/kv/default/k", "v").unwrap().status, 204);
    for at in 0..3 {
        // The node may write something there meanwhile.
        let remove = || fs::remove_dir_all(data(&folder, at)).is_ok();
        until("the directory is gone", PATIENCE, remove);
    }
    for at in 0..3 {
        until("it says so", PATIENCE, || {
            let says = |path| cluster.http(at).get(path).unwrap();
            let (ready, safe) = (says("/readyz"), says("/safe-to-stop"));
            let knows = ready.body.contains("removed while the node ran");
            knows
                && ready.status == 503
                && safe.body.contains("cannot persist records or has lost some")
        });
    }
    assert_eq!(cluster.http(0).get("/v1/kv/default/k").unwrap().body, "v", "all is in memory");
}

#[test]
fn what_may_be_lost_with_the_directories_of_most_owners_is_said() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = keeping(&folder, "");
    for number in 0..50 {
        let path = format!("/v1/kv/default/{number}");
        assert_eq!(cluster.http(0).put(&path, "v").unwrap().status, 204);
    }
    for at in 0..2 {
        cluster.kill(at);
        fs::remove_dir_all(data(&folder, at)).unwrap();
    }
    (0..2).for_each(|at| cluster.launch(at));
    until("they are there", PATIENCE, || {
        (0..3).all(|at| {
            cluster
                .http(at)
                .get("/v1/ring")
                .is_some_and(|ring| ring.body.contains("recover --lost n1 n2"))
        })
    });
    let address = cluster.http_address(2).to_string();
    let order = ["ring", "recover", "--lost", "n1", "n2", "--yes", "--address", &address];
    let (code, said) = run(&order);
    assert_eq!(code, Some(0), "{said}");
    (0..3).for_each(|at| cluster.wait_ready(at));
    let in_doubt = |at| cluster.metric(at, "partitions_in_doubt").unwrap();
    assert!(in_doubt(0) > 0 && in_doubt(1) > 0, "{} {}", in_doubt(0), in_doubt(1));
}

/// `tests/golden` has a data directory for each release that changed how records are stored, by the
/// release's commit. Each is of a node that was stopped, started again, and killed: `.ci/golden`.
#[test]
fn what_earlier_releases_stored_opens_whole() {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    for release in fs::read_dir(golden).unwrap() {
        let release = release.unwrap().path();
        let folder = tempfile::tempdir().unwrap();
        copy(&release, &data(&folder, 0)).unwrap();
        let mut cluster = Cluster::stopped();
        let levels = "namespaces: {feed: {consistency: causal}, carts: {consistency: siblings}}";
        let directory = data(&folder, 0);
        cluster.write_config(
            0,
            &format!("data: {{directory: '{}'}}\n{levels}\n", directory.display()),
        );
        cluster.launch(0);
        cluster.wait_ready(0);
        let mut client = cluster.http(0);
        let mut value = |key: &str| {
            let answer = client.get(&format!("/v1/kv/default/{key}")).unwrap();
            (answer.status == 200).then_some(answer.body)
        };
        let numbered = ["table", "log"]
            .into_iter()
            .flat_map(|of| (0..20).map(move |at| (format!("{of}:{at}"), format!("value {at}"))));
        let named = [("replaced", "new"), ("lasting", "year 3000"), ("empty", "")];
        let named = named.map(|(key, stored)| (key.to_owned(), stored.to_owned()));
        for (key, stored) in numbered.chain(named) {
            assert_eq!(value(&key), Some(stored), "{}: {key}", release.display());
        }
        assert_eq!(value("deleted"), None, "{}", release.display());
        // Later directories say how many records they have, since no URL can name their longest key.
        if let Some(records) = value("records") {
            // Request ids are there for the first ten minutes of a directory.
            let (records, ids) = (records.parse().unwrap(), value("ids"));
            let with_ids = records + ids.as_ref().map_or(0, |ids| ids.parse().unwrap());
            let is_right = || [Some(records), Some(with_ids)].contains(&cluster.records(0));
            let patience = if ids.is_some() { PATIENCE } else { Duration::ZERO };
            until(&format!("{} has {records} records", release.display()), patience, is_right);
        }
        let has_budgets = value("budgets").is_some();
        let has_collections = value("collections").is_some();
        let (has_history, has_levels) = (value("history").is_some(), value("levels").is_some());
        let logged = client.get("/v1/namespaces/logged").unwrap().body;
        assert_eq!(logged.contains(r#""history_ms":9000"#), has_history, "{logged}");
        if has_levels {
            assert_eq!(client.get("/v1/kv/feed/post").unwrap().body, "hello");
            assert_eq!(
                client.get("/v1/kv/carts/ada").unwrap().body,
                r#"{"siblings":["dGVh","amFt"]}"#
            );
        }
        if has_collections {
            let mut redis = Redis::at(cluster.resp(0).port());
            for (line, reply) in [
                ("LINDEX list 39", format!("{:0>200}", 39)),
                ("HGET hash 7", format!("{:0>200}", 7)),
                ("SMEMBERS set", "*[a b]".into()),
                ("ZRANGE sorted 0 -1 WITHSCORES", "*[b -1.5 a 2]".into()),
                ("XREADGROUP GROUP g c STREAMS stream 0", "*[*[stream *[*[1-0 *[a b]]]]]".into()),
                ("XREADGROUP GROUP g c STREAMS stream >", "*[*[stream *[*[2-0 *[c d]]]]]".into()),
            ] {
                assert_eq!(redis.ask(line), reply);
            }
            let mut peek =
                |query| client.get(&format!("/v1/queues/default/q/messages?{query}")).unwrap().body;
            assert!(peek("dead=true").contains(r#""body":"dead""#));
            let all = peek("count=9");
            assert!(
                [r#""body":"ready""#, r#""state":"behind""#].iter().all(|it| all.contains(it)),
                "{all}"
            );
        }
        for algorithm in ["fixed-window", "sliding-window", "gcra"] {
            let path = format!("/v1/limiter/keys/k?limit=9&period=99y&algorithm={algorithm}");
            let (answer, left) = (client.get(&path).unwrap().body, if has_budgets { 5 } else { 9 });
            assert!(answer.contains(&format!(r#""remaining":{left},"#)), "{answer}");
        }
    }
}

/// How many replicas of the golden directory `release` have a provenance that `counts`, before and after its merge of
/// partitions.
fn replicas_in(release: &str, counts: impl Fn(Provenance) -> bool) -> [usize; 2] {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(release);
    let (folder, partitions, mut count) =
        (tempfile::tempdir().unwrap(), Partitions::default(), [0; 2]);
    copy(&golden.join("records"), folder.path()).unwrap();
    let database = Database::open(folder.path(), partitions).unwrap();
    for shelf in partitions.iter() {
        let note = |key: &[u8], record: RecordRef<'_>| {
            let metadata = record.value.and_then(|value| match key {
                Watermarks::KEY => ReplicaMetadata::decode(value),
                _ if MetadataKey::matches(key) => {
                    MetadataKey { disk_partition: shelf, key: key.to_vec().into() }.decode(value)
                }
                _ => None,
            });
            count[usize::from(key != Watermarks::KEY)] +=
                usize::from(metadata.is_some_and(|it| counts(it.provenance)));
        };
        database.read(shelf, note).unwrap();
    }
    count
}

#[test]
fn the_deletes_that_a_checkpoint_has_noted_are_read() {
    assert_eq!(replicas_in("11b985a", |it| it.deleted_below > Watermark::NONE), [1, 1]);
}

#[test]
fn the_fence_of_a_check_is_read_after_a_merge_of_partitions() {
    assert_eq!(replicas_in("f70d366", |it| it.checked_fence > Watermark::NONE), [1, 1]);
}

#[test]
fn request_ids_that_an_earlier_release_has_misplaced_leave_the_disk_and_harm_nothing() {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/81d00dc-ids");
    let folder = tempfile::tempdir().unwrap();
    // Counting opens a database, and merges its log. The node is to find it untouched.
    (0..2).for_each(|at| copy(&golden, &data(&folder, at)).unwrap());
    assert_eq!(former_ids(&data(&folder, 1)), 40);
    fs::remove_dir_all(data(&folder, 1)).unwrap();
    let directory = folder.path().join("n{at}");
    let mut cluster = Growing::new(&format!(
        "data: {{directory: '{}', cache_bytes_max: 0}}\n",
        directory.display()
    ));
    for at in 0..2 {
        cluster.launch_with(at, &[("PEER_RING_CLUSTER", "ci")]);
        cluster.wait_replicated();
    }
    for at in 0..2 {
        let metrics = ["records", "records_damaged", "cache_loads_failed_total"];
        let metrics = metrics.map(|name| cluster.metric(at, &format!("peer_ring_{name}")));
        assert_eq!(metrics, [72, 0, 0].map(Some), "n{}", at + 1);
    }
    assert_eq!(cluster.client(1).get("/v1/kv/default/table:7").unwrap().body, "value 7");
    (0..2).for_each(|at| cluster.kill(at));
    assert_eq!([0, 1].map(|at| former_ids(&data(&folder, at))), [0, 0]);
}

/// How many request ids a data directory has in the form of release 81d00dc.
fn former_ids(data: &Path) -> usize {
    let (partitions, mut count) = (Partitions::default(), 0);
    let database = Database::open(&data.join("records"), partitions).unwrap();
    for partition in partitions.iter() {
        // The first four bytes name the app.
        let is_id = |key: &[u8]| key.get(4..6) == Some(&[0xff; 2]);
        database.read(partition, |key, _| count += usize::from(is_id(key))).unwrap();
    }
    count
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let to = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &to)?;
        } else {
            fs::copy(entry.path(), to)?;
        }
    }
    Ok(())
}
