//! Collections and queues, as an operator meets them: memory, backups, failures and `peer-ring queue`.

use peer_ring_testkit::redis::inline::Redis;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::{Value, json};

use crate::harness::binary::run;
use crate::harness::growing::Growing;
use crate::security::add_user;

fn cluster_of(nodes: usize, more: &str) -> Growing {
    let mut cluster = Growing::new(&format!("ring: {{partitions: 4}}\n{more}"));
    for at in 0..nodes {
        cluster.launch(at);
        cluster.wait_replicated();
    }
    cluster
}

fn order(cluster: &Growing, line: &str) -> String {
    let line = format!("{line} --address {}", cluster.http(cluster.running()[0]));
    let (code, said) = run(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, Some(0), "{line}: {said}");
    said
}

fn post(cluster: &Growing, path: &str, body: &Value) -> Value {
    let answer = cluster.client(0).post(&format!("/v1/queues/default/{path}"), &body.to_string());
    serde_json::from_str(&answer.unwrap().body).unwrap()
}

/// Sends so many commands. In `form`, `@` stands for a number, and `#` for an element of 500 bytes.
fn fill(redis: &mut Redis, form: &str, count: usize) {
    let line =
        |at: usize| form.replace('@', &(at + 1).to_string()).replace('#', &format!("{at:0>500}"));
    redis.send(&(0..count).map(line).collect::<Vec<_>>().join("\r\n"));
    assert_eq!(redis.take(count).into_iter().find(|reply| reply.starts_with('-')), None);
}

#[test]
fn the_pages_of_a_collection_go_with_it_however_it_goes() {
    let cluster = cluster_of(1, "fronts: {resp: {allow_flush: true}}");
    let (mut redis, records) =
        (cluster.redis(0), || cluster.metric(0, "peer_ring_records").unwrap());
    assert_eq!(redis.ask("SELECT 5"), "+OK");
    fill(&mut redis, "RPUSH elsewhere #", 100);
    assert_eq!(redis.ask("SELECT 0"), "+OK");
    fill(&mut redis, "RPUSH {t}stays #", 100);
    assert_eq!(redis.ask("RENAME {t}stays {t}renamed"), "+OK");
    let before = records();
    for key in ["deleted", "replaced", "expired", "popped"] {
        fill(&mut redis, &format!("RPUSH {key} #"), if key == "deleted" { 5_000 } else { 100 });
    }
    assert_eq!(redis.ask("SELECT 3"), "+OK");
    fill(&mut redis, "ZADD flushed @ #", 100);
    assert!(records() > before + 1_300);
    let lines = "FLUSHDB\r\nSELECT 0\r\nDEL deleted\r\nSET replaced string\r\nPEXPIRE expired 1\r\nLTRIM popped 1 0";
    assert_eq!(redis.send(lines).take(6), ["+OK", "+OK", ":1", "+OK", ":1", "+OK"]);
    until("only the string and the lists from before are left", PATIENCE, || {
        records() == before + 1
    });
    assert_eq!(redis.ask("LINDEX {t}renamed 50"), format!("{:0>500}", 50));
    assert_eq!(redis.ask("DBSIZE"), ":2");
    assert_eq!(redis.send("SELECT 5\r\nLINDEX elsewhere 50").take(2)[1], format!("{:0>500}", 50));
}

#[test]
fn a_backlog_of_more_pages_than_a_command_may_free_is_trimmed_at_once_and_freed_later() {
    let cluster = cluster_of(1, "");
    let (mut redis, records) =
        (cluster.redis(0), || cluster.metric(0, "peer_ring_records").unwrap());
    fill(&mut redis, "RPUSH list #", 45_000);
    fill(&mut redis, "ZADD sorted @ #", 3_000);
    assert!(records() > 10_000);
    let lines = "EXPIRE sorted 1000\r\nLTRIM list 20000 20009\r\nZREMRANGEBYRANK sorted 5 -6";
    assert_eq!(redis.send(lines).take(3), [":1", "+OK", ":2990"]);
    until("only the pages of twenty elements are left", PATIENCE, || records() < 40);
    assert_eq!([redis.ask("LLEN list"), redis.ask("ZCARD sorted")], [":10", ":10"]);
    assert_eq!(redis.ask("LINDEX list 9"), format!("{:0>500}", 20_009));
    assert_eq!(redis.ask(&format!("ZRANK sorted {:0>500}", 2_999)), ":9");
    assert_ne!(redis.ask("TTL sorted"), ":-1");
}

#[test]
fn a_backup_has_collections_and_queues_whole() {
    let (from, to) = (cluster_of(1, ""), cluster_of(1, ""));
    let mut redis = from.redis(0);
    for form in
        ["LPUSH list #", "HSET hash @ #", "SADD set #", "ZADD sorted @ #", "XADD stream @ field #"]
    {
        fill(&mut redis, form, 2_500);
    }
    redis.send("EXPIREAT hash 33333333333\r\nXGROUP CREATE stream g 0\r\nXREADGROUP GROUP g c COUNT 9 STREAMS stream >").take(3);
    from.client(0).put("/v1/queues/default/q", r#"{"shards": 2, "groups": ["default", "b"]}"#);
    for at in 0..8 {
        let message =
            |number| json!({ "body": format!("{at}{number:>900}"), "key": format!("{number}") });
        post(&from, "q/messages", &json!({ "messages": Vec::from_iter((0..100).map(message)) }));
    }
    let leased = post(&from, "q/receive", &json!({ "count": 2 }));
    post(&from, "q/reject", &json!({ "receipts": [leased["messages"][0]["receipt"]] }));
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("backup").display().to_string();
    order(&from, &format!("backup {file}"));
    let mut restored = to.redis(0);
    restored.ask("RPUSH list mine");
    to.client(0).put("/v1/queues/default/mine", "{}");
    assert!(order(&to, &format!("restore {file} --only-missing")).contains("restored 7 keys"));
    assert_eq!(restored.ask("LRANGE list 0 -1"), "*[mine]");
    assert!(order(&to, &format!("restore {file}")).contains("restored 8 keys"));
    let reads = "LRANGE list 0 -1|HGETALL hash|EXPIRETIME hash|SMEMBERS set|ZRANGE sorted 0 -1 WITHSCORES|XINFO STREAM stream FULL COUNT 0";
    for line in reads.split('|') {
        assert!(redis.ask(line) == restored.ask(line), "{line}");
    }
    let stats: Value = serde_json::from_str(&order(&to, "queue list --json")).unwrap();
    let counts = |group: usize| {
        ["ready", "leased", "behind", "dead"].map(|it| stats["q"]["groups"][group][it].clone())
    };
    assert_eq!(
        (counts(0), counts(1)),
        ([100, 0, 699, 1].map(Value::from), [100, 0, 700, 0].map(Value::from))
    );
    assert_eq!((&stats["q"]["bytes"], &stats["mine"]["bytes"]), (&json!(800 * 901), &json!(0)));
    let dead = to.client(0).get("/v1/queues/default/q/messages?dead=true").unwrap().body;
    assert!(dead.contains(r#""deliveries":1"#), "{dead}");
}

#[test]
fn a_backup_does_not_mix_collections_that_swap_their_keys() {
    [1_500, 20, 20, 20].into_iter().for_each(back_up_while_swapping);
}

fn back_up_while_swapping(members: usize) {
    let (from, to, folder) = (cluster_of(1, ""), cluster_of(1, ""), tempfile::tempdir().unwrap());
    let mut redis = from.redis(0);
    fill(&mut redis, "SADD {t}a a#", members);
    fill(&mut redis, "SADD {t}b b#", members);
    assert_eq!(redis.ask("EXPIREAT {t}a 33333333333"), ":1");
    let (file, address) =
        (folder.path().join("backup").display().to_string(), from.http(0).to_string());
    let (code, said) = std::thread::scope(|scope| {
        let backup = scope.spawn(|| run(&["backup", &file, "--address", &address]));
        while !backup.is_finished() {
            redis
                .send("MULTI\r\nRENAME {t}a {t}c\r\nRENAME {t}b {t}a\r\nRENAME {t}c {t}b\r\nEXEC")
                .take(5);
        }
        backup.join().unwrap()
    });
    // Only a set of several chunks may have to be read again.
    if code != Some(0) && members > 500 {
        return assert!(said.contains("it is replaced too often"), "{said}");
    }
    order(&to, &format!("restore {file}"));
    let mut restored = to.redis(0);
    for key in ["{t}a", "{t}b"] {
        let all = restored.ask(&format!("SMEMBERS {key}"));
        let counts = ['a', 'b'].map(|it| all.matches(it).count());
        let found = (counts, restored.ask(&format!("EXPIRETIME {key}")));
        let whole = [([members, 0], ":33333333333".into()), ([0, members], ":-1".into())];
        assert!(whole.contains(&found), "{found:?}");
    }
}

#[test]
fn collections_outlast_a_failover_other_partitions_and_a_restart() {
    let mut cluster = cluster_of(3, "data: {directory: '{folder}/{at}'}");
    let keys = ["a", "b", "c", "d", "e", "f"];
    keys.iter().for_each(|key| fill(&mut cluster.redis(0), &format!("RPUSH {key} #"), 40));
    order(&cluster, "ring apply --partitions 16");
    cluster.wait_replicated();
    let mut waiters = keys.map(|key| (cluster.redis(1), key));
    waiters.iter_mut().for_each(|(redis, key)| _ = redis.send(&format!("BLPOP {{{key}}}next 0")));
    until("all wait", PATIENCE, || {
        cluster.redis(1).ask("INFO clients").contains("blocked_clients:6")
    });
    cluster.kill(0);
    for (waiter, key) in &mut waiters {
        cluster.redis(2).ask(&format!("LMOVE {key} {{{key}}}next LEFT LEFT"));
        assert_eq!(waiter.next(), format!("*[{{{key}}}next {:0>500}]", 0));
    }
    (1..3).for_each(|at| cluster.kill(at));
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    let wanted =
        format!("*[{}]", Vec::from_iter((1..40).map(|at| format!("{at:0>500}"))).join(" "));
    keys.iter()
        .for_each(|key| assert!(cluster.redis(0).ask(&format!("LRANGE {key} 0 -1")) == wanted));
}

#[test]
fn a_backup_has_the_collections_of_a_namespace_that_has_become_causal() {
    let (from, to, folder) = (cluster_of(1, ""), cluster_of(1, ""), tempfile::tempdir().unwrap());
    fill(&mut from.redis(0), "RPUSH list #", 600);
    order(&from, "namespace set default --consistency causal");
    let file = folder.path().join("backup").display().to_string();
    order(&from, &format!("backup {file}"));
    order(&to, &format!("restore {file}"));
    assert_eq!(to.redis(0).ask("LLEN list"), ":600");
    let (code, said) = run(&["restore", &file, "--address", &from.http(0).to_string()]);
    assert!(code != Some(0) && said.contains(r#"the collection "list" in default"#), "{said}");
}

#[test]
fn a_pop_waits_through_a_lost_quorum() {
    let mut cluster = cluster_of(3, "");
    let (others, mut redis) = ([1, 2].map(|at| cluster.take(at)), cluster.redis(0));
    // The quorum may be lost in the middle of an attempt, and that is an error.
    let outlasts = |key| {
        let mut waiter = cluster.redis(0);
        waiter.send(&format!("BLPOP {key} 0"));
        until("it waits", PATIENCE, || redis.ask("INFO clients").contains("blocked_clients:1"));
        // Its first two attempts come before these.
        for _ in 0..3 {
            until("it is empty", PATIENCE, || redis.ask(&format!("LLEN {key}")) == ":0");
        }
        others.iter().for_each(|node| node.signal("STOP"));
        for _ in 0..3 {
            let failed = redis.ask("LLEN other");
            assert!(failed.starts_with('-') && !failed.contains("may have happened"), "{failed}");
        }
        others.iter().for_each(|node| node.signal("CONT"));
        until("it is pushed", PATIENCE, || redis.ask(&format!("RPUSH {key} e")).starts_with(':'));
        let popped = waiter.next();
        assert!(
            popped == format!("*[{key} e]") || popped.ends_with("may have happened"),
            "{popped}"
        );
        popped.starts_with('*')
    };
    assert!(["a", "b", "c"].into_iter().any(outlasts));
}

#[test]
fn a_user_that_is_removed_while_it_waits_gets_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let (password, file) =
        (add_user(folder.path(), "worker read,write:*"), folder.path().join("users"));
    let open = "default nopass read,write,operate:*\n";
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap() + open).unwrap();
    let cluster = cluster_of(1, &format!("users: {{file: {}}}", file.display()));
    cluster.client(0).put("/v1/queues/default/q", "{}");
    let [mut waiter, mut redis] = [0, 0].map(|at| cluster.redis(at));
    let log_in = format!("AUTH worker {password}");
    assert_eq!(waiter.ask(&log_in), "+OK");
    waiter.send("BLPOP l 0");
    let mut consumer = cluster.client(0).with_header(&format!("authorization: Bearer {password}"));
    let received = std::thread::spawn(move || {
        consumer.post("/v1/queues/default/q/receive", r#"{"wait_ms": 9000}"#)
    });
    until("both wait", PATIENCE, || redis.ask("INFO clients").contains("blocked_clients:2"));
    std::fs::write(&file, open).unwrap();
    until("it is removed", PATIENCE, || cluster.redis(0).ask(&log_in) != "+OK");
    redis.ask("RPUSH l e");
    post(&cluster, "q/messages", &json!({ "messages": [{ "body": "m" }] }));
    assert_eq!(waiter.next(), "");
    assert_eq!(received.join().unwrap().unwrap().body, r#"{"messages":[]}"#);
    assert_eq!(redis.ask("LLEN l"), ":1");
}

#[test]
fn a_namespace_at_its_limit_takes_no_more_jobs_and_can_be_drained() {
    let cluster = cluster_of(1, "");
    order(&cluster, "namespace set default --memory 1MiB");
    let mut redis = cluster.redis(0);
    cluster.client(0).put("/v1/queues/default/q", "{}");
    let job = json!({ "messages": [{ "body": "j".repeat(3_000) }] });
    post(&cluster, "q/messages", &job);
    redis.send("XADD s 1 a b\r\nXGROUP CREATE s g 0").take(2);
    until("it is full", PATIENCE, || {
        redis.ask(&format!("RPUSH {{t}}l {}", "e".repeat(9_000))).starts_with("-OOM")
    });
    // The limit is shared out among the node's threads, of which it has one.
    assert_eq!(post(&cluster, "q/messages", &job)["error"]["code"], "out_of_memory");
    assert_eq!(redis.ask("XREADGROUP GROUP g c STREAMS s >"), "*[*[s *[*[1-0 *[a b]]]]]");
    let leased = post(&cluster, "q/receive", &json!({}));
    assert_eq!(
        post(&cluster, "q/ack", &json!({ "receipts": [leased["messages"][0]["receipt"]] }))["applied"]
            [0],
        true
    );
    assert_eq!(redis.ask("LMOVE {t}l {t}doing LEFT LEFT").len(), 9_000);
    // A refused neighbour in a pipeline stops neither a pop nor a read. Those join it once replies have been small.
    (0..50).for_each(|_| _ = redis.ask("LLEN {t}doing"));
    let told =
        redis.send("LLEN {t}doing\r\nRPUSH {t}done e\r\nLPOP {t}doing\r\nLLEN {t}doing").take(4);
    assert!(told[1].starts_with("-OOM"), "{}", told[1]);
    assert_eq!((&*told[0], told[2].len(), &*told[3]), (":1", 9_000, ":0"));
}

#[test]
fn an_operator_lists_queues_and_puts_dead_messages_back() {
    let cluster = cluster_of(1, "");
    assert_eq!(order(&cluster, "queue list").trim(), "the namespace default has no queues");
    cluster.client(0).put("/v1/queues/default/mails", "{}");
    post(
        &cluster,
        "mails/messages",
        &json!({ "messages": [{ "body": "a\n\u{1b}b" }, { "body": "c" }, { "body": "d" }] }),
    );
    let leased = post(&cluster, "mails/receive", &json!({ "count": 2 }));
    let receipts = [0, 1].map(|at| &leased["messages"][at]["receipt"]);
    post(&cluster, "mails/reject", &json!({ "receipts": receipts }));
    let row =
        || order(&cluster, "queue list").split_whitespace().skip(10).collect::<Vec<_>>().join(" ");
    assert_eq!(row(), "mails 1 6 B 0 default 1 0 0 0 2");
    assert!(order(&cluster, "queue peek mails --dead --count 1").trim().ends_with(r"a\n\u{1b}b"));
    assert_eq!(
        order(&cluster, "queue redrive mails --count 1").trim(),
        "dead messages put back: 1"
    );
    assert_eq!(order(&cluster, "queue discard mails --yes").trim(), "dead messages dropped: 1");
    assert_eq!(row(), "mails 1 5 B 0 default 2 0 0 0 0");
}

#[test]
fn scripts_publish_and_collections_have_their_notifications() {
    let cluster =
        cluster_of(1, "namespaces: {default: {history_ms: 1h}}\npubsub: {keyspace_events: KA}");
    let [mut listener, mut redis] = [0, 0].map(|at| cluster.redis(at));
    listener.send("SUBSCRIBE news __keyspace@0__:l").take(2);
    assert_eq!(redis.ask(r#"EVAL "return redis.call('publish', 'news', ARGV[1])" 0 hello"#), ":0");
    assert_eq!(listener.next(), "*[message news hello]");
    let events = ["rpush", "lpop", "del"].map(|it| format!("*[message __keyspace@0__:l {it}]"));
    redis.send("RPUSH l a\r\nLPOP l").take(2);
    assert_eq!(listener.take(3), events);
    redis.send("MULTI\r\nRPUSH l a\r\nLPOP l\r\nEXEC").take(4);
    assert_eq!(listener.take(3), events);
}
