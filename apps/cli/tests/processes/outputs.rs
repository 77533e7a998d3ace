//! Outputs that cannot be written: lines are lost, and nothing else.

use std::fs::File;
use std::io::{PipeReader, PipeWriter, Write, pipe};
use std::thread;

use peer_ring_testkit::{PATIENCE, until};

use crate::harness::binary;
use crate::harness::cluster::{Cluster, DOWN_AFTER};

/// A device that rejects all writes, like a full disk.
fn full() -> File {
    File::options().write(true).open("/dev/full").unwrap()
}

/// A pipe that is full, for as long as the reader is there and does not read.
fn stuffed() -> (PipeReader, PipeWriter) {
    let (reader, writer) = pipe().unwrap();
    let mut stuffing = writer.try_clone().unwrap();
    thread::spawn(move || while stuffing.write_all(&[b'x'; 4096]).is_ok() {});
    (reader, writer)
}

#[test]
fn a_peer_that_restarts_gets_in_where_nobody_reads_the_log_any_more() {
    let mut cluster = Cluster::stopped();
    let readers = [0, 1].map(|at| {
        let (reader, writer) = pipe().unwrap();
        cluster.launch_logging_to(at, writer);
        reader
    });
    cluster.launch(2);
    (0..3).for_each(|at| cluster.wait_ready(at));
    drop(readers);
    cluster.kill(2);
    thread::sleep(2 * DOWN_AFTER);
    cluster.launch(2);
    cluster.wait_ready(2);
}

#[test]
fn nodes_serve_and_stop_while_their_logs_cannot_be_written() {
    let mut cluster = Cluster::stopped();
    let (_reader, writer) = stuffed();
    cluster.launch_logging_to(0, writer);
    cluster.launch_logging_to(1, full());
    cluster.launch(2);
    (0..3).for_each(|at| cluster.wait_ready(at));
    for at in 0..3 {
        let put = cluster.http(at).put("/v1/kv/default/a?w=3", "1").unwrap();
        assert_eq!(put.status, 204, "{}", put.body);
    }
    for at in 0..2 {
        let process = cluster.take(at);
        process.signal("TERM");
        assert_eq!(process.ended(PATIENCE).0, Some(0));
    }
}

#[test]
fn a_cluster_on_a_terminal_that_is_held_can_be_stopped() {
    let port = peer_ring_testkit::ports::free(9);
    let ports = [0, 3, 6].map(|offset| (port + offset).to_string());
    let [resp, http, peers] = &ports;
    let arguments = ["dev", "--resp-port", resp, "--http-port", http, "--peer-port", peers];
    let (_reader, writer) = stuffed();
    let outputs = [writer.try_clone().unwrap().into(), writer.into()];
    let process = binary::start_writing_to(&arguments, outputs);
    let address = ([127, 0, 0, 1], port + 3).into();
    let mut client = peer_ring_testkit::http::Client::new(address);
    until("it is ready", PATIENCE, || {
        client.get("/readyz").is_some_and(|answer| answer.status == 200)
    });
    process.signal("INT");
    assert_eq!(process.ended(PATIENCE).0, Some(0));
}

#[test]
fn a_command_whose_answer_is_lost_fails_unless_nobody_wants_it() {
    let arguments = ["completions", "bash"];
    let process =
        binary::start_writing_to(&arguments, [full().into(), std::process::Stdio::piped()]);
    let (code, said) = process.ended(PATIENCE);
    assert_eq!(code, Some(71), "{said}");
    assert!(said.starts_with("peer-ring: the standard output: "), "{said}");
    let (reader, writer) = pipe().unwrap();
    drop(reader);
    let process =
        binary::start_writing_to(&arguments, [writer.into(), std::process::Stdio::piped()]);
    assert_eq!(process.ended(PATIENCE), (Some(0), String::new()));
}
