//! The commands of the Redis front.

use peer_ring_testkit::redis::{Redis, request};
use peer_ring_testkit::{PATIENCE, until};

use crate::server::Server;

#[test]
fn a_pipeline_is_answered_in_order() {
    let server = Server::start();
    let mut redis = Redis::to(server.redis);
    let round =
        [&[&b"COUNT"[..], b"a"][..], &[b"count", b"a"], &[b"COUNT"], &[b"PING"], &[b"TOTAL", b"a"]];
    redis.send(&round.map(request).concat().repeat(100));
    let arity = "-ERR wrong number of arguments for 'count' command";
    for last in (2..=200).step_by(2) {
        let (first, last) = (format!(":{}", last - 1), format!(":{last}"));
        assert_eq!([(); 5].map(|()| redis.told()), [&first[..], &last, arity, "+PONG", &last]);
    }
}

#[test]
fn a_client_that_has_hung_up_still_gets_its_replies() {
    let server = Server::start();
    let mut redis = Redis::to(server.redis);
    redis.send(b"COUNT a\r\nCOUNT a\r\nECHO end\r\n");
    redis.hang_up();
    assert_eq!([(); 3].map(|()| redis.told()), [":1", ":2", "end"]);
    assert!(redis.is_closed());
}

#[test]
fn it_has_what_a_client_library_sends_when_it_connects() {
    let server = Server::start();
    let mut redis = Redis::to(server.redis);
    assert!(redis.ask("HELLO 3").starts_with("{server redis version 7.2.0 proto :3 "));
    for (line, reply) in [
        ("CLIENT SETINFO LIB-NAME test", "+OK"),
        ("CLIENT SETNAME worker", "+OK"),
        ("CLIENT GETNAME", "worker"),
        ("SELECT 0", "+OK"),
        ("PING hello", "hello"),
        ("RESET", "+RESET"),
        ("CLIENT GETNAME", "nil"),
        ("QUIT", "+OK"),
    ] {
        assert_eq!(redis.ask(line), reply, "{line}");
    }
    assert!(redis.is_closed());
}

#[test]
fn command_reports_the_rows_of_modules() {
    let server = Server::start();
    let mut redis = Redis::to(server.redis);
    assert_eq!(redis.ask("COMMAND COUNT"), ":11");
    assert!(
        redis
            .ask("COMMAND INFO total")
            .starts_with("[[total :2 [+readonly] :1 :1 :1 [+@read +@slow]")
    );
    assert_eq!(redis.ask("COMMAND GETKEYS count a"), "[a]");
    assert_eq!(redis.ask("COMMAND LIST FILTERBY ACLCAT write"), "[count]");
    assert_eq!(redis.ask("COMMAND INFO get"), "[nil]");
}

#[test]
fn a_bad_request_is_refused_and_the_connection_lives() {
    let server = Server::start();
    let mut redis = Redis::to(server.redis);
    for (line, error) in [
        ("GET a", "-ERR unknown command 'GET', with args beginning with: 'a' "),
        ("SELECT 1", "-ERR DB index is out of range"),
        ("SELECT one", "-ERR value is not an integer or out of range"),
        ("ECHO", "-ERR wrong number of arguments for 'echo' command"),
        ("PING a b", "-ERR wrong number of arguments for 'ping' command"),
        ("HELLO 4", "-NOPROTO unsupported protocol version"),
        ("CLIENT DANCE", "-ERR unknown subcommand 'DANCE'. Try CLIENT HELP."),
    ] {
        assert_eq!(redis.ask(line), error, "{line}");
    }
    assert_eq!(redis.ask("PING"), "+PONG");
}

#[test]
fn input_that_is_no_request_ends_the_connection_after_the_earlier_replies() {
    let server = Server::start();
    let mut redis = Redis::to(server.redis);
    redis.send(b"COUNT a\r\n*1\r\n$x\r\n");
    assert_eq!([redis.told(), redis.told()], [":1", "-ERR Protocol error: invalid bulk length"]);
    assert!(redis.is_closed());
}

#[test]
fn the_body_of_an_http_request_runs_no_command() {
    let server = Server::start();
    let mut browser = Redis::to(server.redis);
    browser.send(b"POST / HTTP/1.1\r\nHost: x\r\n\r\nCOUNT a\r\n");
    assert!(browser.is_closed());
    assert_eq!(Redis::to(server.redis).ask("TOTAL a"), ":0");
}

#[test]
fn commands_are_counted_by_name_and_outcome() {
    let server = Server::start();
    let mut redis = Redis::to(server.redis);
    for line in ["COUNT a", "COUNT", "PING", "GET a"] {
        redis.ask(line);
    }
    for (command, outcome) in
        [("count", "done"), ("count", "refused"), ("ping", "done"), ("unknown", "refused")]
    {
        let name =
            format!(r#"commands_total{{front="redis",command="{command}",outcome="{outcome}"}}"#);
        until(&name, PATIENCE, || server.metric(&name) == Some(1));
    }
}
