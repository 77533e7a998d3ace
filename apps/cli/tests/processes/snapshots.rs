//! A backup is a state that all apps had at one moment.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fs, thread};

use peer_ring::{App, Failure, Key, Plan, Records, Wall};
use peer_ring_core::backup::RawRecord;
use peer_ring_server::{RunningServer, Server};
use peer_ring_testkit::PATIENCE;
use peer_ring_testkit::http::Client;
use peer_ring_testkit::ports::free_address;
use peer_ring_testkit::until;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::backup::{Backup, cluster_of};
use crate::harness::binary;
use crate::harness::growing::Growing;
use crate::security::add_user;

const IN_2100: u64 = 4_102_444_800_000;

/// Moves money and jobs within their hash tags, and counts up keys of many partitions in turn.
fn work(cluster: &Growing, (round, at): (usize, usize), is_over: &AtomicBool) {
    let mut redis = cluster.redis(at);
    for turn in (0_usize..).take_while(|_| !is_over.load(Ordering::SeqCst)) {
        let (from, to, list) = (turn % 10, (turn * 7 + 3) % 10, turn % 2);
        let script = "redis.call('DECRBY', KEYS[1], 7) return redis.call('INCRBY', KEYS[2], 7)";
        redis.ask(&format!("EVAL \"{script}\" 2 {{bank}}{from} {{bank}}{to}"));
        redis.ask(&format!("LMOVE {{jobs}}{list} {{jobs}}{} LEFT RIGHT", 1 - list));
        while redis.ask(&format!("SET turn{round}-{at}-{} {}", turn % 8, turn / 8 + 1)) != "+OK" {}
    }
}

#[test]
fn twenty_backups_under_load_are_each_of_one_moment() {
    let mut source = cluster_of(3, "ring: {bootstrap_expect: 3, partitions: 8}");
    let mut redis = source.redis(0);
    (0..10).for_each(|at| assert_eq!(redis.ask(&format!("SET {{bank}}{at} 100")), "+OK"));
    // So many that the lists have pages.
    let jobs = Vec::from_iter((0..1_000).map(|it| format!("job{it}"))).join(" ");
    assert_eq!(redis.ask(&format!("RPUSH {{jobs}}0 {jobs}")), ":1000");
    let backups: Vec<_> = (0..20).map(|_| Backup::new()).collect();
    for (round, half) in backups.chunks(10).enumerate() {
        let is_over = AtomicBool::new(false);
        let outcomes: Vec<_> = thread::scope(|scope| {
            let (source, is_over) = (&source, &is_over);
            (0..2).for_each(|at| _ = scope.spawn(move || work(source, (round, at), is_over)));
            let make = |it: &Backup| it.start("backup", source.http(0)).ended(2 * PATIENCE);
            let outcomes = scope.spawn(move || half.iter().map(make).collect()).join();
            is_over.store(true, Ordering::SeqCst);
            outcomes.unwrap()
        });
        assert!(outcomes.iter().all(|(code, _)| *code == Some(0)), "{outcomes:?}");
        source.kill(2);
    }

    let target = cluster_of(2, "ring: {partitions: 32}\nfronts: {resp: {allow_flush: true}}");
    let mut redis = target.redis(1);
    for backup in backups {
        assert_eq!(redis.ask("FLUSHALL"), "+OK");
        backup.expect("restore", target.http(0), 0, "restored");
        let mut number =
            |line: String| redis.ask(&line).trim_start_matches(':').parse::<i64>().unwrap_or(0);
        assert_eq!((0..10).map(|at| number(format!("GET {{bank}}{at}"))).sum::<i64>(), 1_000);
        assert_eq!((0..2).map(|at| number(format!("LLEN {{jobs}}{at}"))).sum::<i64>(), 1_000);
        for worker in ["0-0", "0-1", "1-0", "1-1"] {
            let turns: Vec<_> = (0..8).map(|at| number(format!("GET turn{worker}-{at}"))).collect();
            assert!(turns.is_sorted_by(|a, b| a >= b) && turns[0] - turns[7] <= 1, "{turns:?}");
        }
    }
}

#[test]
fn budgets_and_namespaces_come_back_and_budgets_in_use_stop_no_restore() {
    let source = cluster_of(1, "namespaces: {sessions: {ttl_ms: 3600000, consistency: quorum}}");
    let (target, backup) = (cluster_of(1, "ring: {partitions: 4}"), Backup::new());
    let hit = |cluster: &Growing| {
        let answer = cluster.client(0).post("/v1/limiter/keys/k?limit=9&period=99y", "");
        answer.unwrap().json()["remaining"].as_u64()
    };
    assert_eq!([hit(&source), hit(&source)], [Some(8), Some(7)]);
    assert_eq!(source.client(0).put("/v1/kv/sessions/k", "v").unwrap().status, 204);
    backup.expect("backup", source.http(0), 0, "app limiter: 1 record");
    backup.expect("restore", target.http(0), 1, "use --create-namespaces");
    backup.expect("restore --create-namespaces", target.http(0), 0, "created namespace sessions");
    let settings = |it: &Growing| it.client(0).get("/v1/namespaces/sessions").unwrap().json();
    assert_eq!((settings(&target), hit(&target)), (settings(&source), Some(6)));
    backup.expect("restore", target.http(0), 0, "skipping app limiter: it has records");
    assert_eq!(hit(&target), Some(5));
    backup.expect("restore --replace-app limiter", target.http(0), 0, "app limiter: 1 record");
    assert_eq!(hit(&target), Some(6));

    backup.expect("backup --overwrite --no-snapshot", source.http(0), 0, "1 key ");
    assert!(fs::read(backup.path()).unwrap().starts_with(b"peer-ring backup\n\0\0\0\x01"));
    backup.expect("restore", target.http(0), 0, "which is no snapshot");
}

#[test]
fn a_namespace_is_created_with_its_settings_unless_it_is_skipped() {
    let pages = "{consistency: quorum, r: 1, w: 1, cache: true, memory_bytes_max: 16777216}";
    let source = cluster_of(1, &format!("namespaces: {{pages: {pages}, other: {{}}}}"));
    let (target, backup) = (cluster_of(1, ""), Backup::new());
    backup.expect("backup", source.http(0), 0, "0 keys");
    let restore = "restore --create-namespaces --skip-namespace other";
    backup.expect(restore, target.http(0), 0, "created namespace pages");
    let settings = |it: &Growing| it.client(0).get("/v1/namespaces/pages").unwrap().json();
    assert_eq!(settings(&target), settings(&source));
    assert_eq!(target.client(0).get("/v1/namespaces/other").unwrap().status, 404);
}

#[test]
fn a_refused_restore_says_that_it_has_created_namespaces() {
    let source =
        cluster_of(1, "namespaces: {pages: {}}\nfronts: {limits: {key_bytes_max: 131072}}");
    let (target, backup) =
        (cluster_of(1, "fronts: {limits: {key_bytes_max: 65536}}"), Backup::new());
    let mut redis = peer_ring_testkit::redis::Redis::to(source.resp(0));
    assert_eq!(redis.ask_bytes(&[b"SET", &[b'k'; 65_537], b"v"]), "+OK");
    backup.expect("backup", source.http(0), 0, "1 key");
    backup.expect("restore --create-namespaces", target.http(0), 1, "namespaces were created, but");
}

#[test]
fn an_abandoned_snapshot_holds_nobody_up_and_keeps_its_state() {
    let cluster = cluster_of(1, "ring: {partitions: 1}");
    let (mut redis, mut client) = (cluster.redis(0), cluster.client(0));
    redis.ask("MSET {t}kept first {t}gone second");
    let scope = r#"{"apps":["kv"],"namespaces":[],"partitions":[0],"among":1,"hold_ms":1000}"#;
    let snapshot = client.post("/v1/backup/snapshots", scope).unwrap();
    assert_eq!(
        redis.send("SET {t}kept third\r\nDEL {t}gone\r\nSET new fourth").take(3),
        ["+OK", ":1", "+OK"]
    );
    let path = format!("/v1/backup/snapshots/{}/0/apps/kv", snapshot.json()["id"]);
    let page = client.post(&path, "").unwrap().body;
    assert_eq!(
        ["first", "second", "third", "fourth"].map(|it| page.contains(it)),
        [true, true, false, false]
    );
    assert_eq!(client.post("/v1/backup/snapshots/end", &snapshot.body).unwrap().status, 200);
    assert_eq!(client.post(&path, "").unwrap().status, 409);
}

/// An author's app, with a `POSITION` or without. The second has plain writes.
#[derive(Clone)]
struct Notes<const IS_PLACED: bool>;

#[derive(Serialize, Deserialize)]
enum Note {
    Put(String),
    Get(String),
    Era(String),
}

impl<const IS_PLACED: bool> App for Notes<IS_PLACED> {
    const NAME: &'static str = if IS_PLACED { "notes" } else { "scraps" };
    const POSITION: Option<fn(&[u8]) -> Key> = if IS_PLACED { Some(Key::new) } else { None };
    const HAS_ERAS: bool = IS_PLACED;
    type Command = Note;
    /// The note's expiry time, and whether the app is being restored.
    type Reply = (Option<u64>, bool);

    fn key((Note::Put(name) | Note::Get(name) | Note::Era(name)): &Note) -> Key {
        Key::from(name)
    }

    fn plan(&self, note: &Note) -> Plan {
        match note {
            _ if IS_PLACED => Plan::change(3),
            Note::Put(_) => Plan::write(3, 2),
            Note::Get(_) | Note::Era(_) => Plan::read(3, 2),
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, note: Note) -> Self::Reply {
        match note {
            Note::Put(name) => {
                records.put_until(name, "text", Some(Wall(IN_2100)));
                (None, false)
            }
            Note::Get(name) => {
                let record = records.record(name).filter(|it| it.value.is_some());
                (record.map(|it| it.freshness.expires), records.is_restoring())
            }
            Note::Era(_) => (Some(records.era()), false),
        }
    }
}

/// One node of a server without the store.
struct Desk {
    server: RunningServer,
    http: SocketAddr,
    runtime: Runtime,
    _folder: TempDir,
}

impl Desk {
    fn start(partitions: u32) -> Self {
        Self::of(Server::new().app(Notes::<true>).app(Notes::<false>), partitions)
    }

    fn of(server: Server, partitions: u32) -> Self {
        Self::with(server, partitions, "")
    }

    fn with(server: Server, partitions: u32, more: &str) -> Self {
        let desk = Self::among(server, (&[free_address()], 0), partitions, more);
        desk.runtime.block_on(desk.server.ready()).unwrap();
        desk
    }

    /// The node `at` one of these addresses, which is not ready yet.
    fn among(
        server: Server,
        (all, at): (&[SocketAddr], usize),
        partitions: u32,
        more: &str,
    ) -> Self {
        let (folder, runtime) = (tempfile::tempdir().unwrap(), Runtime::new().unwrap());
        let (peers, http, file) = (all[at], free_address(), folder.path().join("node.yml"));
        let member = |(it, address)| format!("{{name: n{it}, address: '{address}'}}");
        let members = Vec::from_iter(all.iter().enumerate().map(member)).join(", ");
        let text = format!(
            "node: {{name: n{at}, threads: 1}}\nlisten: {{peers: '{peers}', http: '{http}'}}\n\
             ring: {{partitions: {partitions}}}\n\
             discovery: {{static: {{members: [{members}]}}}}\n{more}"
        );
        fs::write(&file, text).unwrap();
        let server = server.variables(&[]).config(file);
        let server = runtime.block_on(server.start()).unwrap();
        Self { server, http, runtime, _folder: folder }
    }

    fn ask<const IS_PLACED: bool>(&self, note: Note) -> (Option<u64>, bool) {
        self.runtime.block_on(self.server.handle::<Notes<IS_PLACED>>().ask(note)).unwrap()
    }

    fn has<const IS_PLACED: bool>(&self, name: &str) -> bool {
        self.ask::<IS_PLACED>(Note::Get(name.into())) == (Some(IN_2100), false)
    }
}

#[test]
fn the_apps_of_a_server_without_the_store_are_restored_as_a_whole() {
    let (source, backup) = (Desk::start(2), Backup::new());
    let names = || (0..1_500).map(|it| format!("note{it}"));
    names().for_each(|name| _ = source.ask::<true>(Note::Put(name)));
    names().take(20).for_each(|name| _ = source.ask::<false>(Note::Put(name)));
    backup.expect("backup", source.http, 0, "1,520 records from 2 of 2 partitions");

    let other = Desk::start(8);
    backup.expect(
        "restore",
        other.http,
        1,
        "scraps: it has no POSITION, and so needs 2 partitions",
    );
    assert!(!other.has::<true>("note0"));
    backup.expect("restore --skip-app scraps", other.http, 0, "app notes: 1,500 records");
    assert!(names().all(|name| other.has::<true>(&name)));

    source.ask::<true>(Note::Put("later".into()));
    source.ask::<false>(Note::Put("later".into()));
    backup.expect("restore", source.http, 1, "it has records, which --replace-app");
    backup.expect("restore --only-missing", source.http, 0, "skipping app notes");
    backup.expect("restore --replace-app nodes", source.http, 64, "no app nodes");
    assert!(source.has::<true>("later"));
    backup.expect("restore --replace-app notes --replace-app scraps", source.http, 0, "scraps: 20");
    assert!(!source.has::<true>("later") && !source.has::<false>("later"));
    assert!(names().all(|name| source.has::<true>(&name)));
    assert!(names().take(20).all(|name| source.has::<false>(&name)));
}

#[test]
fn an_app_that_the_cluster_lacks_stops_a_restore_unless_the_backup_has_skipped_it() {
    let (source, backup) = (Desk::start(1), Backup::new());
    let target = Desk::of(Server::new().app(Notes::<true>), 1);
    source.ask::<true>(Note::Put("saved".into()));
    source.ask::<false>(Note::Put("saved".into()));
    backup.expect("backup", source.http, 0, "2 records");
    backup.expect("restore", target.http, 1, "app scraps: the node does not run it");
    assert!(!target.has::<true>("saved"));
    backup.expect("backup --overwrite --skip-app scraps", source.http, 0, "backed up 1 record ");
    backup.expect("restore", target.http, 0, "app notes: 1 record");
}

#[test]
fn an_app_that_was_empty_is_emptied_only_if_it_is_replaced() {
    let (desk, backup) = (Desk::start(1), Backup::new());
    backup.expect("backup", desk.http, 0, "0 records");
    desk.ask::<true>(Note::Put("later".into()));
    backup.expect("restore", desk.http, 0, "restored");
    assert!(desk.has::<true>("later"));
    backup.expect("restore --replace-app notes", desk.http, 0, "restored");
    assert_eq!(desk.ask::<true>(Note::Get("later".into())), (None, false));
}

/// An app that writes a sibling. It has the name that all entities have in a backup.
#[derive(Clone)]
struct Entities;

impl App for Entities {
    const NAME: &'static str = "entities";
    type Command = ();
    type Reply = ();

    fn key((): &()) -> Key {
        Key::new(b"k")
    }

    fn plan(&self, (): &()) -> Plan {
        Plan::led(3, 1)
    }

    fn handle(&mut self, records: &mut Records<'_>, (): ()) {
        records.put_sibling("k", &Default::default(), b"v").unwrap();
    }
}

#[test]
fn an_app_with_siblings_is_not_restored() {
    let [source, target] = [(); 2].map(|()| Desk::of(Server::new().app(Entities), 1));
    source.runtime.block_on(source.server.handle::<Entities>().ask(())).unwrap();
    let backup = Backup::new();
    backup.expect("backup", source.http, 0, "has siblings, and so cannot be restored");
    backup.expect("restore", target.http, 1, "nothing was restored: app entities: it has siblings");
}

#[test]
fn a_backup_leaves_out_an_app_that_its_user_may_not_read_but_not_entities() {
    let (folder, backup) = (tempfile::tempdir().unwrap(), Backup::new());
    let password = add_user(folder.path(), "reader read:default");
    let users = format!("users: {{file: {}/users}}", folder.path().display());
    let desk = Desk::with(Server::new().store().app(Notes::<true>).app(Entities), 1, &users);
    let command = format!("backup --user reader --password {password}");
    backup.expect(&command, desk.http, 1, "app entities: this user lacks the right read:entities");
    backup.expect(&format!("{command} --skip-app entities"), desk.http, 0, "leaving out app notes");
}

#[test]
fn an_interrupted_restore_shows_to_its_app_and_is_run_again_without_a_flag() {
    let (desk, backup) = (Desk::start(1), Backup::new());
    desk.ask::<true>(Note::Put("saved".into()));
    backup.expect("backup", desk.http, 0, "1 record ");
    desk.ask::<true>(Note::Put("later".into()));
    let step = |step: &str| {
        Client::new(desk.http)
            .post(&format!("/v1/backup/restores/7/0/1/notes/{step}"), "")
            .unwrap()
            .status
    };
    until("the gate is closed", PATIENCE, || step("replace") == 200);
    assert_eq!(desk.ask::<true>(Note::Get("saved".into())), (Some(IN_2100), true));
    assert_eq!(desk.ask::<false>(Note::Get("saved".into())), (None, false));
    backup.expect("restore", desk.http, 0, "app notes: 1 record");
    assert!(desk.has::<true>("saved") && !desk.has::<true>("later"));
    assert_eq!(step("clear"), 409);
}

#[test]
fn only_an_app_that_has_asked_for_eras_is_told_one() {
    let desk = Desk::start(1);
    assert_eq!(desk.ask::<true>(Note::Era("any".into())), (Some(0), false));
    let scraps = desk.server.handle::<Notes<false>>();
    let asked = desk.runtime.block_on(scraps.ask(Note::Era("any".into())));
    assert_eq!(asked, Err(Failure::Panicked));
}

#[test]
fn a_late_copy_of_a_step_undoes_no_later_one() {
    repeat_steps::<true>();
    repeat_steps::<false>();
}

fn repeat_steps<const IS_PLACED: bool>() {
    let desk = Desk::start(1);
    let step = |step: &str, body: &[u8]| {
        let (path, body) = (
            format!("/v1/backup/restores/7/0/1/{}/{step}", Notes::<IS_PLACED>::NAME),
            body.iter().map(|it| char::from(*it)),
        );
        Client::new(desk.http).post(&path, &String::from_iter(body)).unwrap().status
    };
    let mut note = Vec::new();
    RawRecord { key: b"saved", value: b"text", expires: 0 }.pack(&mut note);
    until("the gate is closed", PATIENCE, || step("replace", b"") == 200);
    assert_eq!(
        [step("clear", b""), step("load", &note[1..]), step("load", &note)],
        [200, 400, 200]
    );
    assert_eq!(["replace", "clear", "open", "replace"].map(|it| step(it, b"")), [200; 4]);
    assert_eq!(desk.ask::<IS_PLACED>(Note::Get("saved".into())), (Some(0), false));
}

/// An app with plain writes, which a deaf node acknowledges and does not store, as if they had not reached it.
#[derive(Clone)]
struct Hearsay {
    is_deaf: bool,
}

impl App for Hearsay {
    const NAME: &'static str = "hearsay";
    type Command = u8;
    type Reply = ();

    fn key(number: &u8) -> Key {
        Key::new(&[*number])
    }

    fn plan(&self, _: &u8) -> Plan {
        Plan::write(3, 3)
    }

    fn handle(&mut self, records: &mut Records<'_>, number: u8) {
        if !self.is_deaf {
            records.put([number], "text");
        }
    }
}

#[test]
fn a_backup_has_the_plain_writes_that_a_proposer_has_missed() {
    let peers = [(); 3].map(|()| free_address());
    let start = |at| {
        let server = Server::new().app(Hearsay { is_deaf: at == 0 });
        Desk::among(server, (&peers, at), 8, "transfers: {exchange_every_ms: 0}")
    };
    let (desks, backup) = ([0, 1, 2].map(start), Backup::new());
    desks.iter().for_each(|it| it.runtime.block_on(it.server.ready()).unwrap());
    // A new proposer copies from a majority anyway.
    backup.expect("backup", desks[1].http, 0, "0 records");
    let hearsay = desks[1].server.handle::<Hearsay>();
    (0..40).for_each(|it| desks[1].runtime.block_on(hearsay.ask(it)).unwrap());
    backup.expect("backup --overwrite", desks[1].http, 0, "40 records");
}

#[test]
fn neither_a_backup_nor_a_split_takes_an_app_that_is_half_restored() {
    let (desk, backup) = (Desk::of(Server::new().app(Notes::<true>), 1), Backup::new());
    let names = || (0..20).map(|it| format!("note{it}"));
    names().for_each(|name| _ = desk.ask::<true>(Note::Put(name)));
    backup.expect("backup", desk.http, 0, "20 records");
    backup.expect("backup --overwrite --no-snapshot", desk.http, 1, "copies only the store");
    let mut client = Client::new(desk.http);
    until("the gate is closed", PATIENCE, || {
        client.post("/v1/backup/restores/7/0/1/notes/replace", "").unwrap().status == 200
    });
    backup.expect("backup --overwrite", desk.http, 1, "app notes: it is being restored");

    let address = desk.http.to_string();
    let split = binary::start(&["ring", "apply", "--partitions", "4", "--address", &address], &[]);
    let mut ring = || client.get("/v1/ring").unwrap().json();
    until("the split is ordered", PATIENCE, || !ring()["goal"].is_null());
    thread::sleep(Duration::from_secs(2));
    assert!(names().all(|name| desk.ask::<true>(Note::Get(name)).1));
    backup.expect("restore", desk.http, 0, "app notes: 20 records");
    until("it is split", 2 * PATIENCE, || ring()["owners"].as_array().unwrap().len() == 4);
    assert!(names().all(|name| desk.has::<true>(&name)));
    assert_eq!(split.ended(PATIENCE).0, Some(0));
}
