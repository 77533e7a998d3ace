//! Damaged collections are named, left out of a backup, and repaired. Keys that may be torn are named too.

use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};

use peer_ring::{App, Config, Key, Node, Plan, Records};
use peer_ring_kv::Kv;
use peer_ring_testkit::redis::inline::Redis;
use peer_ring_testkit::{PATIENCE, until};
use serde_json::json;

use crate::harness::binary::run;
use crate::harness::growing::Growing;
use crate::security::add_user;

const SETTINGS: &str =
    "ring: {partitions: 4}\ndata: {directory: '{folder}/{at}', cache_bytes_max: 64KiB}";
const SHARD: &str = "peer-ring:queue:q:0";

/// Stands in for the store, and deletes the second page of the collections under a key.
#[derive(Clone)]
struct PageLoser;

impl App for PageLoser {
    const NAME: &'static str = Kv::NAME;
    const POSITION: Option<fn(&[u8]) -> Key> = Kv::POSITION;
    type Command = String;
    type Reply = bool;

    fn key(key: &String) -> Key {
        Key::new(key.as_bytes())
    }

    fn plan(&self, _: &String) -> Plan {
        Plan::change(3)
    }

    fn handle(&mut self, records: &mut Records<'_>, key: String) -> bool {
        let position = Self::key(&key).position().to_be_bytes();
        let mut page = None;
        records.scan_keys(Bound::Included(b"\xff\xfc"), |key| {
            let is_meant =
                key.windows(8).any(|it| it == position) && key.ends_with(&2_u64.to_be_bytes());
            page = is_meant.then(|| key.to_vec());
            if is_meant { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        page.is_some_and(|page| records.delete(page))
    }
}

/// Stops the only node, takes a page from each of these keys in its directory, and starts it again.
fn lose_pages(cluster: &mut Growing, keys: &[&str]) {
    let node = cluster.take(0);
    node.signal("TERM");
    node.ended(PATIENCE);
    let mut config = Config::new("n1").unwrap();
    (config.cluster, config.listen) = ("test".to_owned(), cluster.peers(0));
    config.data = Some(cluster.config(0).with_file_name("1"));
    actix_rt::System::new().block_on(async {
        let node = Node::builder().config(config).app(PageLoser).start().await.unwrap();
        node.ready().await;
        for key in keys {
            assert_eq!(node.handle().ask((*key).to_owned()).await, Ok(true), "{key}");
        }
        node.stop().await;
    });
    grow(cluster, 0);
}

fn grow(cluster: &mut Growing, at: usize) {
    cluster.launch(at);
    cluster.wait_replicated();
}

/// Runs a command, checks its exit code and that it says all of `parts`, and returns what it says.
#[track_caller]
fn expect(cluster: &Growing, line: &str, code: i32, parts: &[&str]) -> String {
    let line = format!("{line} --address {}", cluster.http(0));
    let (exit, said) = run(&line.split(' ').collect::<Vec<_>>());
    assert!(
        exit == Some(code) && parts.iter().all(|it| said.contains(it)),
        "{line}: {exit:?}: {said}"
    );
    said
}

/// Sends so many commands, in which `#` stands for a number of 500 digits.
fn fill(redis: &mut Redis, form: &str, count: usize) {
    let line = |at: usize| form.replace('#', &format!("{at:0>500}"));
    redis.send(&(0..count).map(line).collect::<Vec<_>>().join("\r\n"));
    assert_eq!(redis.take(count).into_iter().find(|reply| reply.starts_with('-')), None);
}

#[test]
fn damaged_keys_are_named_left_out_of_a_backup_and_repaired() {
    let (mut cluster, folder) = (Growing::new(SETTINGS), tempfile::tempdir().unwrap());
    grow(&mut cluster, 0);
    let mut redis = cluster.redis(0);
    fill(&mut redis, "RPUSH list #", 3_000);
    let forms =
        ["HSET hash # v", "ZADD sorted 1 #", "XADD stream * f #", "SADD deleted #", "SADD sound #"];
    forms.into_iter().for_each(|form| fill(&mut redis, form, 300));
    redis.send("SET string v\r\nHSET small f v\r\nSELECT 3").take(3);
    fill(&mut redis, "SADD elsewhere #", 300);
    cluster.client(0).put("/v1/queues/default/q", r#"{"shards": 1}"#);
    let messages = json!({ "messages": vec![json!({ "body": "b".repeat(500) }); 200] });
    cluster.client(0).post("/v1/queues/default/q/messages", &messages.to_string());
    let file = folder.path().join("backup").display().to_string();
    expect(&cluster, "check --repair", 0, &["checked: 10,", "damaged: 0"]);
    expect(&cluster, &format!("backup {file}"), 0, &["backed up 11 keys"]);

    lose_pages(&mut cluster, &["list", "hash", "sorted", "stream", "deleted", "elsewhere", SHARD]);
    (1..3).for_each(|at| grow(&mut cluster, at));
    let mut redis = cluster.redis(1);
    until("a read fails for good", PATIENCE, || {
        redis.ask("SMEMBERS deleted").contains("peer-ring check")
    });
    assert_eq!(redis.ask("DEL deleted"), ":1");
    let named = [
        "\"list\" in default: page 2 is missing",
        "\"hash\"",
        "\"sorted\"",
        "\"stream\"",
        SHARD,
        "\"elsewhere\" in default:3",
        "6 keys damaged",
    ];
    expect(&cluster, "check", 65, &named);
    expect(&cluster, "check --namespace default:3", 65, &["checked: 1,", "1 key damaged"]);
    expect(&cluster, "check --namespace other", 1, &["there is no namespace other"]);

    let whole = std::fs::read(&file).unwrap();
    expect(&cluster, &format!("backup {file} --overwrite"), 1, &named);
    assert!(std::fs::read(&file).unwrap() == whole, "the last whole backup stays");
    let pages = (0..4).map(|it| cluster.client(0).get(&format!("/v1/backup/{it}/default:3/0")));
    assert_eq!(
        pages.filter(|it| it.as_ref().unwrap().status == 409).count(),
        1,
        "an earlier command fails"
    );
    let mut other = Growing::new("");
    grow(&mut other, 0);
    expect(&other, &format!("restore {file}.incomplete"), 0, &["restored 4 keys"]);
    assert_eq!(other.redis(0).send("SCARD sound\r\nEXISTS list hash").take(2), [":300", ":0"]);

    let saved = [
        "elements saved: 2996; elements lost, at least: 4",
        "members saved: 300; pages missing: 1",
    ];
    let said = expect(&cluster, "check --repair", 0, &saved);
    assert_eq!(said.matches("rebuilt: ").count(), 6, "{said}");
    expect(&cluster, "check", 0, &["checked: 9,", "damaged: 0"]);
    expect(&cluster, &format!("backup {file} --overwrite"), 0, &["backed up 10 keys"]);
    assert_eq!(
        redis.send("RPUSH list last\r\nLINDEX list 4").take(2),
        [":2997".to_owned(), format!("{:0>500}", 8)]
    );
    assert_eq!(cluster.client(2).post("/v1/queues/default/q/receive", "{}").unwrap().status, 200);
}

#[test]
fn a_check_needs_the_right_to_read_and_a_repair_the_right_to_write() {
    let folder = tempfile::tempdir().unwrap();
    let [reader, writer] =
        ["reader read:default", "writer write:default"].map(|it| add_user(folder.path(), it));
    let mut cluster = Growing::new(&format!("users: {{file: {}/users}}", folder.path().display()));
    cluster.launch(0);
    until("it is ready", PATIENCE, || {
        cluster.client(0).get("/readyz").is_some_and(|it| it.status == 200)
    });
    let client = |password: &str| {
        cluster.client(0).with_header(&format!("authorization: Bearer {password}"))
    };
    let status = |password: &str, verb: &str, body: &str| {
        client(password).post(&format!("/v1/check/{verb}/default"), body).unwrap().status
    };
    let statuses = |password: &str| {
        let page = client(password).get("/v1/check/0/default/0").unwrap().status;
        [
            page,
            status(password, "verify", r#"{"key": "aw=="}"#),
            status(password, "repair", r#"{"key": "aw=="}"#),
        ]
    };
    assert_eq!([statuses(&reader), statuses(&writer)], [[200, 200, 403], [403, 403, 200]]);
    assert_eq!(statuses("wrong"), [401; 3]);
    for body in ["", r#"{"key": "?"}"#, r#"{"key": "aw==", "cursor": "/w=="}"#] {
        assert_eq!(status(&reader, "verify", body), 400, "{body}");
    }
}

#[test]
fn keys_that_may_be_torn_are_named_by_another_node_until_they_are_accepted() {
    let mut cluster = Growing::new(
        "ring: {bootstrap_expect: 3, partitions: 8}\ndata: {directory: '{folder}/{at}'}\n\
         transfers: {fill_all_owners: true}\nnamespaces: {default: {}, single: {n: 1}}",
    );
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    for (key, namespace) in (0..40).flat_map(|key| [(key, "default"), (key, "single")]) {
        let put = cluster.client(0).put(&format!("/v1/kv/{namespace}/k{key}"), "v");
        assert_eq!(put.unwrap().status, 204);
    }
    expect(&cluster, "repair", 0, &[]);
    cluster.wait_replicated();
    expect(&cluster, "check --accept", 0, &["nothing to accept"]);
    let is_first_at_n3 = |key: &usize| {
        let owners = cluster.client(0).get(&format!("/v1/ring/owners/k{key}")).unwrap();
        owners.body.contains(r#""owners":["n3""#)
    };
    let of_n3 = (0..40).filter(is_first_at_n3).map(|key| format!(r#"suspect: "k{key}" in single"#));
    let wanted = BTreeSet::from_iter(of_n3);

    cluster.kill(2);
    std::fs::remove_dir_all(cluster.config(2).with_file_name("3")).unwrap();
    grow(&mut cluster, 2);
    (0..3).for_each(|at| cluster.kill(at));
    (0..3).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    expect(&cluster, "status", 0, &["suspect: "]);
    expect(&cluster, "ring apply --partitions 16", 0, &[]);
    cluster.wait_replicated();
    let said = expect(&cluster, "check", 65, &["suspect keys: ", "may be torn", "--accept"]);
    let named = said.lines().filter(|it| it.starts_with("suspect: ")).map(str::to_owned);
    assert_eq!(BTreeSet::from_iter(named), wanted);
    expect(&cluster, "check --namespace default", 0, &[]);

    let before_the_second_loss = cluster.client(1).get("/v1/ring/suspects").unwrap().body;
    cluster.kill(2);
    std::fs::remove_dir_all(cluster.config(2).with_file_name("3")).unwrap();
    grow(&mut cluster, 2);
    cluster.wait_replicated();
    for seen in [r#"{"suspects": []}"#, &before_the_second_loss] {
        let refused = cluster.client(1).post("/v1/ring/accept", seen).unwrap();
        assert_eq!(refused.status, 409, "{refused:?}");
    }
    expect(&cluster, "check --accept", 0, &[&format!("accepted: {} keys", wanted.len())]);
    cluster.wait_replicated();
    assert!(!expect(&cluster, "check", 0, &[]).contains("suspect"));
    assert_eq!(cluster.metric(2, "peer_ring_partitions_suspect"), Some(0));
}
