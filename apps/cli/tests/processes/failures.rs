//! Node failures: acknowledged writes survive, and requests that cannot succeed fail in time.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use peer_ring_testkit::http::{Answer, Client};
use peer_ring_testkit::redis::inline::Redis;
use peer_ring_testkit::{PATIENCE, until};

use crate::harness::QUORUM;
use crate::harness::binary::run;
use crate::harness::cluster::{Cluster, DOWN_AFTER, TIMEOUT};

/// Between the writes of one writer.
const PAUSE: Duration = Duration::from_millis(2);

/// What one writer did.
pub struct Writes {
    /// Numbers of the writes that were acknowledged.
    pub acknowledged: Vec<u64>,
    /// The time and response of each failed write.
    failed: Vec<(Instant, Option<Answer>)>,
}

/// Writes one key after the other at one node, until told to stop.
pub fn write(mut client: Client, node: usize, is_over: &AtomicBool) -> Writes {
    let mut writes = Writes { acknowledged: Vec::new(), failed: Vec::new() };
    for number in 0.. {
        if is_over.load(Ordering::Relaxed) {
            break;
        }
        let answer = client.put(&format!("/v1/kv/default/w{node}-{number}"), &number.to_string());
        match answer {
            Some(answer) if answer.status == 204 => writes.acknowledged.push(number),
            answer => writes.failed.push((Instant::now(), answer)),
        }
        thread::sleep(PAUSE);
    }
    writes
}

/// Kills and restarts the third node during writes. Returns the time of the kill.
fn kill_and_restart(cluster: &mut Cluster) -> Instant {
    let before = await_more_records(cluster, 300);
    let killed_at = Instant::now();
    cluster.kill(2);
    until("it is known to be gone", PATIENCE, || killed_at.elapsed() > DOWN_AFTER);
    await_more_records(cluster, 300);
    cluster.launch(2);
    cluster.wait_ready(2);
    let after = await_more_records(cluster, 300);
    assert!(after > before);
    killed_at
}

/// Waits until the first node has `more` additional records. Returns the total.
fn await_more_records(cluster: &Cluster, more: u64) -> u64 {
    let before = cluster.records(0).unwrap();
    until("some more is written", PATIENCE, || {
        cluster.records(0).is_some_and(|records| records >= before + more)
    });
    before + more
}

#[test]
fn no_acknowledged_write_is_lost_when_a_node_is_killed_and_comes_back() {
    let mut cluster = Cluster::start();
    let is_over = &AtomicBool::new(false);
    let (writes, killed_at): (Vec<Writes>, Instant) = thread::scope(|scope| {
        let clients = [0, 1, 2].map(|node| (node, cluster.http(node)));
        let writers =
            clients.map(|(node, client)| scope.spawn(move || write(client, node, is_over)));
        // Else a panic here would wait for the writers for ever.
        let outcome = catch_unwind(AssertUnwindSafe(|| kill_and_restart(&mut cluster)));
        is_over.store(true, Ordering::Relaxed);
        let writes = writers.into_iter().map(|writer| writer.join().unwrap()).collect();
        let killed_at = outcome.unwrap_or_else(|panic| resume_unwind(panic));
        (writes, killed_at)
    });
    for (node, writes) in writes.iter().enumerate() {
        assert!(!writes.acknowledged.is_empty(), "n{}", node + 1);
        // The client of the killed node gets no responses for a while.
        let late = writes.failed.iter().find(|(at, _)| *at > killed_at + DOWN_AFTER);
        assert!(node == 2 || late.is_none(), "n{}, {killed_at:?}: {late:?}", node + 1);
        let mut client = cluster.http(node);
        for number in &writes.acknowledged {
            let path = format!("/v1/kv/default/w{node}-{number}?r=2");
            let answer = client.get(&path).unwrap();
            assert_eq!((answer.status, answer.body), (200, number.to_string()), "{path}");
        }
    }
}

#[test]
fn with_two_of_three_down_a_write_at_two_fails_in_time_and_one_at_one_is_done() {
    let mut cluster = Cluster::start_with(QUORUM);
    cluster.kill(1);
    cluster.kill(2);
    let mut client = cluster.http(0);
    let since = Instant::now();
    let answer = client.put("/v1/kv/default/a?w=2", "1").unwrap();
    assert!(since.elapsed() < TIMEOUT + Duration::from_millis(500), "{:?}", since.elapsed());
    assert!((500..600).contains(&answer.status), "{answer:?}");
    assert!(answer.body.contains("1 of 2 owners answered"), "{answer:?}");
    assert!(answer.body.contains("\"may_have_happened\":true"), "{answer:?}");
    let answer = client.put("/v1/kv/default/b?w=1", "1").unwrap();
    assert_eq!(answer.status, 204, "{answer:?}");
    assert_eq!(client.get("/v1/kv/default/b?r=1").unwrap().body, "1");
}

#[test]
fn a_write_that_waits_for_one_puts_three_copies() {
    let cluster = Cluster::start();
    let mut client = cluster.http(0);
    for number in 0..100 {
        let answer = client.put(&format!("/v1/kv/default/k{number}?n=3&w=1"), "v").unwrap();
        assert_eq!(answer.status, 204, "{answer:?}");
    }
    for at in 0..3 {
        until("every node has every record", PATIENCE, || cluster.records(at) == Some(100));
    }
}

#[test]
fn a_node_that_is_told_to_stop_finishes_what_it_has_and_ends_well() {
    let mut cluster = Cluster::start();
    let process = cluster.take(0);
    process.signal("TERM");
    let (code, said) = process.ended(PATIENCE);
    assert_eq!(code, Some(0), "{said}");
    assert!(said.contains("stopping") && said.contains("stopped"), "{said}");
    // The node announced its shutdown, so nothing has to time out.
    let since = Instant::now();
    let answer = cluster.http(1).put("/v1/kv/default/a", "1").unwrap();
    assert_eq!(answer.status, 204, "{answer:?}");
    assert!(since.elapsed() < TIMEOUT);
}

#[test]
fn a_second_signal_stops_at_once() {
    let mut cluster = Cluster::start();
    // An unfinished request delays a graceful shutdown.
    let mut endless = cluster.http(0).raw();
    endless.write_all(b"PUT /v1/kv/default/a HTTP/1.1\r\nhost: x\r\n").unwrap();
    endless.write_all(b"content-length: 100\r\nexpect: 100-continue\r\n\r\n").unwrap();
    endless.read_exact(&mut [0; b"HTTP/1.1 100 Continue\r\n\r\n".len()]).unwrap();
    let process = cluster.take(0);
    process.signal("TERM");
    until("it stops", PATIENCE, || process.said().contains("stopping"));
    // Two signals in quick succession count as one.
    thread::sleep(Duration::from_millis(300));
    let since = Instant::now();
    process.signal("TERM");
    let (code, said) = process.ended(PATIENCE);
    assert_eq!(code, Some(143), "{said}");
    assert!(since.elapsed() < Duration::from_secs(2), "{:?}", since.elapsed());
}

#[test]
fn the_log_says_once_that_a_member_is_down_and_once_that_it_is_back() {
    let mut cluster = Cluster::start();
    let count = |cluster: &Cluster, what: &str| cluster.said(0).matches(what).count();
    cluster.kill(2);
    until("n1 says so", PATIENCE, || count(&cluster, "n3 is down") == 1);
    thread::sleep(2 * DOWN_AFTER);
    cluster.launch(2);
    until("n1 says so", PATIENCE, || count(&cluster, "n3 is back") == 1);
    cluster.wait_ready(2);
    assert_eq!(count(&cluster, "n3 is down"), 1, "{}", cluster.said(0));
    assert_eq!(count(&cluster, ": founded; members: n1, n2, n3"), 1, "{}", cluster.said(0));
}

#[test]
fn records_that_no_owner_has_any_more_are_said_to_be_lost() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::stopped();
    // A node whose disk has lost its records, and nothing else.
    let lose = |cluster: &mut Cluster, at: usize| {
        cluster.kill(at);
        // There may be none yet.
        let _ = fs::remove_dir_all(folder.path().join(at.to_string()).join("records"));
    };
    let restart = |cluster: &mut Cluster| {
        (0..3).for_each(|at| lose(cluster, at));
        (0..3).for_each(|at| cluster.launch(at));
        (0..3).for_each(|at| cluster.wait_ready(at));
    };
    for at in 0..3 {
        let data = folder.path().join(at.to_string());
        cluster.write_config(at, &format!("data: {{directory: '{}'}}\n", data.display()));
    }
    let count = |cluster: &Cluster, at: usize, what: &str| {
        let metrics = cluster.http(at).get("/metrics").unwrap().body;
        let name = format!("peer_ring_partitions_{what} ");
        metrics.lines().find_map(|line| line.strip_prefix(&name)).unwrap().to_owned()
    };
    let lost = |cluster: &Cluster, at: usize| count(cluster, at, "lost");
    restart(&mut cluster);
    restart(&mut cluster);
    (0..3).for_each(|at| assert_eq!(lost(&cluster, at), "0", "there was nothing"));
    assert_eq!(cluster.http(0).put("/v1/kv/default/a?w=3", "1").unwrap().status, 204);
    until("all remember that they hold records", PATIENCE, || {
        (0..3).all(|at| folder.path().join(at.to_string()).join("holds-records").exists())
    });
    // Two of three nodes lose their records and recover from the third, which may have missed some.
    [1, 2].into_iter().for_each(|at| lose(&mut cluster, at));
    [1, 2].into_iter().for_each(|at| cluster.launch(at));
    [1, 2].into_iter().for_each(|at| cluster.wait_ready(at));
    for at in [1, 2] {
        until("it says so", PATIENCE, || cluster.said(at).contains("records may be lost"));
        assert_eq!(count(&cluster, at, "in_doubt"), "1", "there is one record");
        assert_eq!(lost(&cluster, at), "0", "the third had all the others, and they were empty");
    }
    restart(&mut cluster);
    for at in 0..3 {
        until("it says so", PATIENCE, || cluster.said(at).contains("records are lost"));
        assert_eq!(lost(&cluster, at), "1", "the other partitions were empty");
    }
    let address = cluster.http(0).address().to_string();
    let (code, said) = run(&["status", "--address", &address]);
    assert!(code == Some(0) && said.contains("\nlost: the data in 1 partition of"), "{said}");
}

#[test]
fn what_a_client_gave_up_on_while_a_node_hung_does_not_come_back() {
    let mut cluster = Cluster::start();
    let hung = cluster.take(0);
    let downs = || cluster.said(1).matches("n1 is down").count();
    let before = downs();
    hung.signal("STOP");
    until("n2 misses it", PATIENCE, || downs() > before);
    TcpStream::connect(cluster.resp(0)).unwrap().write_all(b"SET k old\r\n").unwrap();
    let ask = |at: usize, line: &str| Redis::at(cluster.resp(at).port()).ask(line);
    until("the others take a write", PATIENCE, || ask(1, "SET k new") == "+OK");
    hung.signal("CONT");
    let connections =
        |what: &str| cluster.metric(0, &format!("kv_connections{what}{{front=\"redis\"}}"));
    until("it is done with that client", PATIENCE, || {
        connections("_opened_total") == Some(1) && connections("") == Some(0)
    });
    for at in [0, 1] {
        let mut value = String::new();
        until("it is read", PATIENCE, || {
            value = ask(at, "GET k");
            !value.starts_with('-')
        });
        assert_eq!(value, "new");
    }
}
