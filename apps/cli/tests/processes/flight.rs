//! The flight recorder: replays the recording of a killed node.

use std::path::{Path, PathBuf};

use peer_ring_proto::flight::{Recording, record};
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until};

use crate::harness::QUORUM;
use crate::harness::binary::{self, run};
use crate::harness::cluster::Cluster;

/// Starts three nodes. The first has a flight recorder, a data directory and several shards, and
/// its process is returned separately.
fn recording_cluster(flight: &Path, more: &str) -> (Cluster, Process) {
    let mut cluster = Cluster::stopped();
    (1..3).for_each(|at| cluster.write_config(at, more));
    record_to(&cluster, flight, more);
    let config = cluster.config(0);
    let arguments = ["node", "--config", config.to_str().unwrap()];
    let recording = binary::start(&arguments, &[("PEER_RING_NODE_THREADS", "3")]);
    (1..3).for_each(|at| cluster.launch(at));
    (0..3).for_each(|at| cluster.wait_ready(at));
    (cluster, recording)
}

/// Lets the first node record in this directory from its next start on.
fn record_to(cluster: &Cluster, flight: &Path, more: &str) {
    let (flight, data) = (flight.display(), cluster.config(0).with_file_name("data"));
    let data = data.display();
    let more = format!("{more}flight: {{directory: '{flight}'}}\ndata: {{directory: '{data}'}}\n");
    cluster.write_config(0, &more);
}

/// Puts 300 keys at the first node while another one dies and comes back, and kills it.
fn load_and_kill(flight: &Path, more: &str) {
    let (mut cluster, recording) = recording_cluster(flight, more);
    let mut client = cluster.http(0);
    for number in 0..300 {
        match number {
            100 => cluster.kill(2),
            200 => cluster.launch(2),
            _ => {}
        }
        let path = format!("/v1/kv/default/key-{number}");
        let answer = client.put(&path, &format!("value-{number}")).unwrap();
        assert_eq!(answer.status, 204, "{path}: {answer:?}");
        assert_eq!(client.get(&path).unwrap().body, format!("value-{number}"));
    }
    cluster.wait_ready(2);
    until_recorded(&cluster, flight);
    // As does `kill -9`.
    drop(recording);
}

/// Waits until the first node's recording has all that the node has taken so far.
fn until_recorded(cluster: &Cluster, flight: &Path) {
    let last = "the-last-request";
    cluster.http(0).get(&format!("/v1/kv/default/{last}")).unwrap();
    let has_it = |file: PathBuf| {
        let bytes = std::fs::read(file).unwrap_or_default();
        bytes.windows(last.len()).any(|it| it == last.as_bytes())
    };
    until("it is recorded", PATIENCE, || {
        flight.read_dir().unwrap().any(|it| has_it(it.unwrap().path()))
    });
}

fn replay(path: &Path, more: &[&str]) -> (Option<i32>, String) {
    run(&[&["flight", "replay", path.to_str().unwrap()], more].concat())
}

fn only_file(directory: &Path) -> PathBuf {
    let mut files = std::fs::read_dir(directory).unwrap();
    files.next().unwrap().unwrap().path()
}

/// Copies a recording and alters the entry that contains `part`. Returns that entry's number.
fn edit(file: &Path, copy: &Path, part: &[u8]) -> usize {
    let bytes = std::fs::read(file).unwrap();
    let recording = Recording::read(bytes.clone().into()).unwrap();
    let mut at = recording.header().encode().len();
    let mut edited = bytes[..at].to_vec();
    let mut tick = None;
    while let Some(payload) = record::first(&bytes[at..]) {
        let mut entry = bytes[at..][payload.clone()].to_vec();
        at += payload.end;
        if tick.is_none() && entry.windows(part.len()).any(|window| window == part) {
            tick = Some(u64::from_le_bytes(entry[1..9].try_into().unwrap()));
            // Shifts the wall clock by about ten minutes, so the write gets a different stamp.
            entry[11] ^= 8;
        }
        record::put(&mut edited, &entry);
    }
    std::fs::write(copy, edited).unwrap();
    let now = |number: usize| recording.entry(number).unwrap().now.tick.0;
    (0..recording.len()).find(|number| now(*number) == tick.unwrap()).unwrap()
}

#[test]
fn a_node_that_was_killed_is_replayed_to_where_it_was() {
    let directory = tempfile::tempdir().unwrap();
    let flight = directory.path().join("flight");
    load_and_kill(&flight, QUORUM);

    let (code, said) = replay(&flight, &["--key", "key-42", "--state"]);
    assert_eq!(code, Some(0), "{said}");
    for part in [
        "of cluster test, started 20",
        "the process was killed, or still runs",
        "asks: put key-42 = \"value-42\", written at 2 of 3, within ",
        "-> to n2: ",
        "      -> answer caller ",
        "n2: alive, id ",
        "key-42 in partition ",
        ": \"value-42\", written by ",
        ": the replay matches the recording",
    ] {
        assert!(said.contains(part), "{part} in {said}");
    }
    assert!(!said.contains("key-43"), "{said}");

    let (code, said) = replay(&flight, &["--json", "--from", "2", "--to", "3"]);
    assert_eq!(code, Some(0), "{said}");
    let lines: Vec<serde_json::Value> =
        said.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let entries: Vec<_> = lines.iter().filter_map(|line| line["entry"].as_u64()).collect();
    assert_eq!(entries, [2, 3], "{said}");
    assert_eq!(lines[0]["node"], "n1");
    assert_eq!(lines[3]["replayed"], 4);
    assert!(lines[3]["diverged_at"].is_null());

    let (code, said) = replay(&flight, &["--desk", "shard-2", "--to", "2500"]);
    assert_eq!(code, Some(0), "{said}");
    assert!(said.contains(" shard-2  caller "), "{said}");
    assert!(!said.contains(" shard-1  "), "{said}");

    let edited = directory.path().join("edited.flight");
    let number = edit(&only_file(&flight), &edited, b"value-42");
    let (code, said) = replay(&edited, &["--quiet"]);
    assert_eq!(code, Some(4), "{said}");
    assert!(said.contains(&format!(": DIVERGED at entry {number}: the node gave ")), "{said}");
}

#[test]
fn a_node_that_starts_with_its_records_is_replayed_from_there() {
    let directory = tempfile::tempdir().unwrap();
    let (mut cluster, first) = recording_cluster(&directory.path().join("first"), "");
    let put = |cluster: &Cluster, key: &str, value: &str| {
        let answer = cluster.http(0).put(&format!("/v1/kv/default/{key}"), value).unwrap();
        assert_eq!(answer.status, 204, "{answer:?}");
    };
    (0..100).for_each(|number| put(&cluster, &format!("key-{number}"), "before"));
    drop(first);
    let second = directory.path().join("second");
    record_to(&cluster, &second, "");
    cluster.launch(0);
    cluster.wait_ready(0);
    put(&cluster, "key-7", "after");
    until_recorded(&cluster, &second);
    cluster.kill(0);
    for (key, value) in [("key-42", "before"), ("key-7", "after")] {
        let (code, said) = replay(&second, &["--key", key, "--state"]);
        assert_eq!(code, Some(0), "{said}");
        assert!(said.contains(&format!(": \"{value}\", written by ")), "{said}");
    }
}

#[test]
fn a_node_that_evicts_values_is_replayed_with_what_it_read() {
    let directory = tempfile::tempdir().unwrap();
    let [data, flight] = ["data", "flight"].map(|name| directory.path().join(name));
    let mut cluster = Cluster::stopped();
    let more = format!(
        "data: {{directory: {data:?}, cache_bytes_max: 0}}\nflight: {{directory: {flight:?}}}\n"
    );
    cluster.write_config(0, &more);
    (0..3).for_each(|at| cluster.launch(at));
    (0..3).for_each(|at| cluster.wait_ready(at));
    assert_eq!(cluster.http(0).put("/v1/kv/default/k?w=3", "value").unwrap().status, 204);
    assert_eq!(cluster.http(0).get("/v1/kv/default/k?r=3").unwrap().body, "value");
    until_recorded(&cluster, &flight);
    cluster.kill(0);
    let (code, said) = replay(&flight, &[]);
    assert_eq!(code, Some(0), "{said}");
    // A repair that meets the write reads the disk too, so the number of the read's load varies.
    let after = |text: &str, part: &str| text.split_once(part).expect(&said).1.to_owned();
    let load = after(&after(&said, "asks: get k,"), "read the disk, as load ");
    let (number, rest) = load.split_once(':').unwrap();
    assert!(rest.contains(&format!("load {number} is done: 1 values")), "{said}");
}

#[test]
fn a_recording_replays_across_its_files_and_keeps_its_end_when_it_has_a_gap() {
    let cluster = Cluster::start_with(
        "flight: {directory: '{own}', bytes_max: 64KiB, tail_bytes_max: 4MiB}\n",
    );
    let flight = cluster.config(0).with_extension("");
    let put = |key: &str, bytes: usize| {
        let path = format!("/v1/kv/default/{key}");
        until("it is written", PATIENCE, || {
            cluster.http(0).put(&path, &"v".repeat(bytes)).unwrap().status == 204
        });
    };
    let tail = |key: &str| run(&["flight", "tail", flight.to_str().unwrap(), "--key", key]).1;
    put("large", 100_000);
    put("early", 1);
    cluster.write_config(0, "flight: {directory: '{own}'}\nrequests: {inflight_max: 99}\ntransfers: {bytes_per_second: 77}\n");
    cluster.signal(0, "HUP");
    until("the reload is replayed", PATIENCE, || {
        replay(&flight, &[]).1.contains("may take 77 bytes a second")
    });
    let (code, said) = replay(&flight, &["--key", "early", "--state"]);
    assert!(code == Some(0) && said.contains(": \"v\", written by "), "{said}");

    (0..60).for_each(|_| put("large", 100_000));
    put("late", 1);
    until("the last write is listed", PATIENCE, || tail("late").contains("asks: put late"));
    assert!(!tail("early").contains("asks: put early"));
    let files = std::fs::read_dir(&flight).unwrap().filter_map(|file| file.ok()?.metadata().ok());
    assert!(files.map(|it| it.len()).sum::<u64>() <= (4 << 20) + (64 << 10));
    let (code, said) = replay(&flight, &["--quiet"]);
    assert!(code == Some(0) && said.contains("the recording has a gap"), "{said}");
}

#[test]
fn what_is_no_recording_is_refused_by_its_name() {
    let directory = tempfile::tempdir().unwrap();
    let (code, said) = replay(directory.path(), &[]);
    assert_eq!(code, Some(1), "{said}");
    assert!(said.contains("there is no recording in it"), "{said}");
    let file = directory.path().join("x.flight");
    std::fs::write(&file, "something else").unwrap();
    let (code, said) = replay(&file, &[]);
    assert_eq!(code, Some(1), "{said}");
    assert!(said.contains("x.flight: this is not a flight recording"), "{said}");
    let (code, said) = replay(&file, &["--desk", "x"]);
    assert_eq!(code, Some(64), "{said}");
    assert!(said.contains("it must be control, or like shard-0"), "{said}");
}

#[test]
fn a_node_that_cannot_record_warns_and_runs() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("file");
    std::fs::write(&file, "").unwrap();
    let (cluster, recording) = recording_cluster(&file.join("inside"), "");
    assert_eq!(cluster.http(0).put("/v1/kv/default/a", "1").unwrap().status, 204);
    until("it warns", PATIENCE, || {
        recording.said().contains("this node's actors are not recorded")
    });
}
