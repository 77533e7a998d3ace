//! Users, their rights, and the port for orders.

use std::fs;
use std::io::Write;

use peer_ring_testkit::http::Client;
use peer_ring_testkit::redis::inline::{Redis, connect};
use peer_ring_testkit::{PATIENCE, until};
use tempfile::TempDir;

use super::{add_user, fail, succeed};
use crate::backup::Backup;
use crate::harness::growing::Growing;

const ORDERS: [&str; 7] = [
    "/v1/ring/accept",
    "/v1/leave",
    "/v1/ring/finalize",
    "/v1/ring/apply",
    "/v1/ring/cancel",
    "/v1/ring/recover",
    "/v1/repair",
];

/// One node, and the passwords of its users. The default user is shut.
pub(super) struct Guarded {
    pub cluster: Growing,
    pub folder: TempDir,
    reader: String,
    writer: String,
    /// May do anything but give orders to the cluster.
    pub tenant: String,
    admin: String,
}

impl Guarded {
    pub fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let users = [
            "reader read:default",
            "writer write:default",
            "tenant read,write:* operate:default",
            "admin operate:*",
        ];
        let [reader, writer, tenant, admin] = users.map(|user| add_user(folder.path(), user));
        let mut cluster = Growing::new(&format!(
            "users: {{file: {}/users}}\nnamespaces: {{other: {{}}}}\nring: {{partitions: 4}}\n\
             fronts: {{resp: {{allow_flush: true}}}}\nlog: {{level: debug}}\n",
            folder.path().display()
        ));
        cluster.launch(0);
        until("it is ready", PATIENCE, || {
            cluster.client(0).get("/readyz").is_some_and(|it| it.status == 200)
        });
        Self { cluster, folder, reader, writer, tenant, admin }
    }

    pub fn http(&self, password: &str) -> Client {
        self.cluster.client(0).with_header(&format!("authorization: Bearer {password}"))
    }

    pub fn redis(&self) -> Redis {
        Redis(connect(self.cluster.resp(0)))
    }

    /// Adds a user, and returns its password once the node knows it.
    pub fn add(&self, name_and_grants: &str) -> String {
        let password = add_user(self.folder.path(), name_and_grants);
        until("it is known", PATIENCE, || {
            self.http(&password).get("/metrics").unwrap().status == 200
        });
        password
    }

    pub fn has_logged(&self, words: &[&str]) -> bool {
        self.cluster.said(0).lines().any(|line| words.iter().all(|word| line.contains(word)))
    }

    pub fn redis_as(&self, user: &str, password: &str) -> Redis {
        let mut redis = self.redis();
        assert_eq!(redis.ask(&format!("AUTH {user} {password}")), "+OK");
        redis
    }
}

#[test]
fn over_http_each_user_has_its_own_rights_and_no_others() {
    let node = Guarded::start();
    let statuses = |mut client: Client| {
        let answers = [
            client.put("/v1/kv/default/k", "v"),
            client.get("/v1/kv/default/k"),
            client.get("/v1/kv/default"),
            client.get("/v1/backup/0/default/0"),
            // An empty batch is invalid.
            client.post("/v1/restore/default/all", ""),
            client.delete("/v1/kv/default?key=j"),
            client.get("/v1/kv/%6Fther/k"),
            client.get("/metrics"),
            client.get("/readyz"),
        ];
        answers.map(|answer| answer.unwrap().status)
    };
    assert_eq!(statuses(node.http(&node.writer)), [204, 403, 403, 403, 400, 204, 403, 200, 200]);
    assert_eq!(statuses(node.http(&node.reader)), [403, 200, 200, 200, 403, 403, 403, 200, 200]);
    assert_eq!(statuses(node.http(&node.tenant)), [204, 200, 200, 200, 400, 204, 404, 200, 200]);
    assert_eq!(statuses(node.http(&node.admin)), [403, 403, 403, 403, 403, 403, 403, 200, 200]);
    for stranger in [node.cluster.client(0), node.http("wrong")] {
        assert_eq!(statuses(stranger), [401, 401, 401, 401, 401, 401, 401, 401, 200]);
    }
    let take = |user: &String| node.http(user).post("/v1/kv/default/k/change?fn=take", "");
    let users = [&node.writer, &node.reader, &node.tenant];
    assert_eq!(users.map(|user| take(user).unwrap().status), [403, 403, 200]);
    for order in ORDERS {
        assert_eq!(node.cluster.client(0).post(order, "{}").unwrap().status, 401, "{order}");
        assert_eq!(node.http(&node.tenant).post(order, "{}").unwrap().status, 403, "{order}");
    }
    let at = format!("--address {}", node.cluster.http(0));
    fail(&format!("status {at}"), "see --user");
    fail(&format!("status {at} --user admin --password {}", node.reader), "missing or wrong");
    fail(
        &format!("leave {at} --user tenant --password {}", node.tenant),
        "lacks the right operate:*",
    );
    fail(&format!("repair {at} --user admin --password {}", node.admin), "no other owner");

    let has_line = |words: [&str; 3]| node.has_logged(&words);
    until("the order is logged", PATIENCE, || has_line(["ordered", "admin", "POST /v1/repair"]));
    assert!(has_line(["refused", "tenant", "POST /v1/leave"]));
    assert!(!has_line(["ordered", "tenant", ""]));
}

#[test]
fn over_the_redis_protocol_each_user_has_its_own_rights_and_no_others() {
    let node = Guarded::start();
    let commands = [
        "SET k v",
        "DEL j",
        "EXPIRE j 9",
        "GET k",
        "MGET k",
        "SCAN 0",
        "DBSIZE",
        "GETDEL j",
        "FLUSHALL",
        "CLIENT KILL ID 999",
        "ACL LIST",
        "CONFIG SET requirepass hunter2",
        "PING",
    ];
    let allowed = |mut redis: Redis, refusal: &str| -> Vec<_> {
        let allowed =
            commands.into_iter().filter(|it| !redis.ask(it).starts_with(refusal)).collect();
        assert_ne!(redis.ask("PING"), "", "the connection has lasted");
        allowed
    };
    assert_eq!(allowed(node.redis(), "-NOAUTH"), [""; 0]);
    let zadd = format!("ZADD z {}INCR 0 m", "XX ".repeat(20));
    for line in
        ["INCR n", "SET k v GET", "GETSET k v", "GETEX k", "RENAME k k", "EVAL return 0", &zadd]
    {
        for (user, password) in [("writer", &node.writer), ("reader", &node.reader)] {
            assert!(
                node.redis_as(user, password).ask(line).starts_with("-NOPERM"),
                "{user}: {line}"
            );
        }
    }
    let as_user = |user, password| allowed(node.redis_as(user, password), "-NOPERM");
    assert_eq!(as_user("writer", &node.writer), [&commands[..3], &["PING"]].concat());
    assert_eq!(as_user("reader", &node.reader), [&commands[3..7], &["PING"]].concat());
    assert_eq!(as_user("admin", &node.admin), commands[8..]);
    assert_eq!(as_user("tenant", &node.tenant), commands);

    let mut redis = node.redis();
    assert!(redis.ask("HELLO 2").starts_with("-NOAUTH HELLO must be called"));
    assert!(redis.ask(&format!("HELLO 2 AUTH admin {}", node.reader)).starts_with("-WRONGPASS"));
    assert!(redis.ask(&format!("AUTH {} reader", node.reader)).starts_with("-WRONGPASS"));
    assert!(
        redis.ask(&format!("HELLO 2 AUTH admin {}", node.admin)).starts_with("*[server redis ")
    );
    assert_eq!(redis.ask("ACL WHOAMI"), "admin");
    assert!(
        redis.ask("ACL LIST").contains(" user reader on ~* &* -@all +@connection +@read user ")
    );
    assert!(
        redis.ask("ACL CAT").contains(" write ") && redis.ask("ACL CAT write").contains(" set ")
    );
    assert_eq!(redis.ask("RESET"), "+RESET");
    assert!(redis.ask("ACL WHOAMI").starts_with("-NOAUTH"));
    write!(redis.0.get_mut(), "*2\r\n$4\r\nAUTH\r\n$9000000\r\n{}", "x".repeat(20_000)).unwrap();
    assert!(redis.next().starts_with("-NOAUTH"), "a stranger gets no room for a large request");

    let config = node.cluster.config(0);
    let printed = succeed(&format!("node --print-config --config {}", config.display()));
    let shown = node.cluster.said(0) + &printed;
    assert!(
        ![&node.reader, &node.admin, "sha256", "hunter2"]
            .iter()
            .any(|secret| shown.contains(secret))
    );
}

#[test]
fn the_routes_of_queues_ask_for_their_rights() {
    let node = Guarded::start();
    let queue = "/v1/queues/default/q";
    let users = || [&node.reader, &node.writer, &node.tenant].map(|it| node.http(it));
    let may = |answer: Option<peer_ring_testkit::http::Answer>| answer.unwrap().status != 403;
    assert_eq!(users().map(|mut it| may(it.put(queue, "{}"))), [false, false, true]);
    for path in ["/v1/queues/default", queue, &format!("{queue}/messages")] {
        assert_eq!(users().map(|mut it| may(it.get(path))), [true, false, true], "{path}");
    }
    for verb in ["messages", "receive", "ack", "nack", "extend", "reject", "redrive"] {
        let allowed = users().map(|mut it| may(it.post(&format!("{queue}/{verb}"), "{}")));
        assert_eq!(allowed, [false, verb == "messages", true], "{verb}");
    }
}

#[test]
fn a_restore_without_every_right_that_it_needs_writes_nothing() {
    let node = Guarded::start();
    let put = |key: &str, value| node.http(&node.tenant).put(&format!("/v1/kv/{key}"), value);
    assert!(["default/k", "other/k"].iter().all(|key| put(key, "old").unwrap().status == 204));
    let command = |verb: &str, user: &str, password: &str| {
        let (file, http) = (node.folder.path().join("backup"), node.cluster.http(0));
        format!("{verb} {} --address {http} --user {user} --password {password}", file.display())
    };
    succeed(&command("backup", "tenant", &node.tenant));
    put("default/k", "new").unwrap();
    fail(&command("restore", "writer", &node.writer), "nothing was restored");
    assert_eq!(node.http(&node.reader).get("/v1/kv/default/k").unwrap().body, "new");
    fail(&command("backup --overwrite", "reader", &node.reader), "lacks the right read:other");
    succeed(&command("backup --overwrite --skip-namespace other", "reader", &node.reader));
    assert!(succeed(&command("restore", "writer", &node.writer)).contains("restored 1 key"));
}

#[test]
fn a_restore_skips_the_budgets_that_its_user_may_not_write() {
    let (node, backup) = (Guarded::start(), Backup::new());
    node.http(&node.tenant).post("/v1/limiter/keys/k?limit=9&period=99y", "").unwrap();
    let (command, http) =
        (format!("backup --user tenant --password {}", node.tenant), node.cluster.http(0));
    backup.expect(&command, http, 0, "app limiter: 1 record");
    let command = format!("restore --user writer --password {}", node.writer);
    backup.expect(
        &command,
        http,
        0,
        "skipping app limiter: this user lacks the right write:limiter",
    );
}

#[test]
fn open_connections_follow_the_file() {
    let node = Guarded::start();
    let file = node.folder.path().join("users");
    let before = fs::read_to_string(&file).unwrap();
    let (mut writer, mut reader) =
        (node.redis_as("writer", &node.writer), node.redis_as("reader", &node.reader));
    let mut anybody = node.redis();
    let kept: Vec<_> = before.lines().filter(|line| !line.starts_with("writer")).collect();
    assert_eq!(["MULTI", "SET k w"].map(|line| writer.ask(line)), ["+OK", "+QUEUED"]);
    fs::write(&file, kept.join("\n") + "\nreader write:*\ndefault nopass read:*").unwrap();
    until("the reader may write", PATIENCE, || reader.ask("SET k v") == "+OK");
    assert!(writer.ask("EXEC").starts_with("-NOPERM"));
    assert!(writer.ask("SET k w").starts_with("-NOPERM User default"));
    assert_eq!(anybody.ask("GET k"), "v");

    fs::write(&file, "reader hunter2").unwrap();
    until("the log says so", PATIENCE, || node.cluster.said(0).contains("line 1, word 2"));
    assert_eq!(anybody.ask("GET k"), "v");
    fs::write(&file, before).unwrap();
    until("the default user is shut", PATIENCE, || anybody.ask("GET k").starts_with("-NOAUTH"));
    assert_eq!(node.redis_as("admin", &node.admin).ask("CLIENT KILL USER reader"), ":1");
    assert!(!node.cluster.said(0).contains("hunter2"));
}

#[test]
fn other_users_of_the_machine_cannot_read_the_records() {
    use std::os::unix::fs::PermissionsExt;
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let (records, mut cluster) = (data.join("records"), Growing::new(""));
    let mut modes_after_a_start = || {
        cluster.launch_with(0, &[("PEER_RING_DATA_DIRECTORY", data.to_str().unwrap())]);
        cluster.wait_replicated();
        cluster.kill(0);
        [&data, &records].map(|it| it.metadata().unwrap().permissions().mode() & 0o777)
    };
    assert_eq!(modes_after_a_start()[0], 0o700);
    // As an earlier release left them.
    for path in [&data, &records] {
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    assert_eq!(modes_after_a_start(), [0o755, 0o750]);
}

#[test]
fn orders_go_to_their_own_port_and_the_command_finds_it() {
    let mut cluster = Growing::new("ring: {bootstrap_expect: 2, partitions: 4}\n");
    cluster.launch(0);
    cluster.launch_with(1, &[("PEER_RING_LISTEN_OPERATE", "127.0.0.1:0")]);
    cluster.wait_replicated();
    assert_eq!(cluster.said(0).matches("listen.operate is null").count(), 1);
    let refusals = ORDERS.map(|order| cluster.client(1).post(order, "{}").unwrap());
    assert!(refusals.iter().all(|it| it.status == 403), "{refusals:?}");
    let body: serde_json::Value = serde_json::from_str(&refusals[0].body).unwrap();
    let operate = body["operate_port"]["address"].as_str().unwrap().parse().unwrap();
    assert_eq!(Client::new(operate).get("/v1/kv/default").unwrap().status, 404);
    let mut astray = Client::new(operate).with_header("peer-ring-node: another");
    assert_eq!(astray.post("/v1/leave", "").unwrap().status, 421);
    succeed(&format!("leave --wait --address {}", cluster.http(1)));
}

#[test]
fn a_page_whose_name_points_at_the_node_gives_no_order() {
    let users = tempfile::NamedTempFile::new().unwrap();
    fs::write(&users, "default nopass operate:*").unwrap();
    let mut cluster = Growing::new(&format!("users: {{file: {}}}\n", users.path().display()));
    cluster.launch(0);
    cluster.wait_replicated();
    // The harness sends `host: x`, so a browser takes this for one origin. The login is `default:any`.
    let page = cluster.client(0).with_header("origin: http://x");
    let answer =
        page.with_header("authorization: Basic ZGVmYXVsdDphbnk=").post("/v1/leave", "").unwrap();
    assert!(answer.status == 403 && answer.body.contains("cross_origin"), "{answer:?}");
}

#[test]
fn settings_are_for_operators_and_explain_needs_the_rights_of_its_request() {
    let node = Guarded::start();
    for (password, status) in [(&node.tenant, 403), (&node.admin, 200)] {
        assert_eq!(node.http(password).get("/v1/config").unwrap().status, status);
        assert_eq!(node.http(password).post("/v1/config/reload", "").unwrap().status, status);
    }
    assert_eq!(node.http(&node.reader).get("/v1/kv/default/a?explain").unwrap().status, 200);
    assert_eq!(node.http(&node.reader).put("/v1/kv/default/a?explain", "v").unwrap().status, 403);
    for path in ["/dashboard", "/v1/overview", "/v1/traces"] {
        assert_eq!(node.cluster.client(0).get(path).unwrap().status, 401, "{path}");
    }
}
