//! Rights on the keys, queues and topics whose names begin with a prefix.

use peer_ring_testkit::{PATIENCE, until};

use super::users::Guarded;

#[test]
fn no_command_shows_or_changes_a_key_outside_the_prefix() {
    let node = Guarded::start();
    let password = node.add("ann read,write:default/{t}ann*");
    let mut all = node.redis_as("tenant", &node.tenant);
    let made = [
        "SET {t}string secret",
        "RPUSH {t}list secret",
        "HSET {t}hash secret secret",
        "SADD {t}set secret",
        "ZADD {t}sorted 1 secret",
        "XADD {t}stream 1-1 secret secret",
    ];
    assert!(made.iter().all(|line| !all.ask(line).starts_with('-')));
    let keys = made.map(|line| line.split(' ').nth(1).unwrap());
    let reads = "GET {t}string;LRANGE {t}list 0 -1;HGETALL {t}hash;SMEMBERS {t}set;\
        ZRANGE {t}sorted 0 -1 WITHSCORES;XRANGE {t}stream - +;XINFO GROUPS {t}stream";
    let ttls = keys.map(|key| format!("TTL {key}")).join(";");
    let mut state = || all.send(&format!("{reads};{ttls}").replace(';', "\r\n")).take(13);
    let before = state();

    // `@` is the foreign key. Each command meets each shape in which any command takes its keys.
    let shapes = "@|@ 0|@ 1|@ secret|@ 0 -1|@ 1 x|@ x x|@ {t}ann|{t}ann @|@ {t}ann 0.01|{t}ann @ 0.01|{t}ann x @ x|1 @|1 @ MIN|\
        1 @ LEFT|2 {t}ann @|2 {t}ann @ LEFT|0.01 2 {t}ann @ MIN|0.01 2 {t}ann @ LEFT|{t}ann 1 @|{t}ann 2 {t}ann @|{t}ann @ 0 -1|\
        @ {t}ann LEFT LEFT|@ {t}ann LEFT LEFT 0.01|@ {t}ann secret|STREAMS {t}ann @ 0 0|STREAM @|CREATE @ g 0|@ - +|@ * x x|\
        \"return redis.call('GET','@')\" 1 {t}ann";
    let names = node.redis_as("tenant", &node.tenant).ask("COMMAND LIST");
    let names = Vec::from_iter(names.trim_matches(['*', '[', ']']).split(' '));
    assert!(names.len() > 150);
    let mut ann = node.redis_as("ann", &password);
    let is_of_the_connection = |name: &str| {
        ["quit", "reset", "auth", "hello", "multi", "select", "echo", "ping"].contains(&name)
    };
    for name in names.into_iter().filter(|it| !is_of_the_connection(it)) {
        let lines = Vec::from_iter(keys.iter().flat_map(|key| {
            shapes.split('|').map(move |shape| {
                format!("DEL {{t}}ann\r\n{name} {}\r\nEXISTS {{t}}ann", shape.replace('@', key))
            })
        }));
        for (line, told) in
            lines.iter().zip(ann.send(&lines.join("\r\n")).take(3 * lines.len()).chunks(3))
        {
            let is_copied = told[2] == ":1"
                && (name.ends_with("store")
                    || ["copy", "rename", "renamenx"].contains(&name)
                    || name.contains("move"));
            assert!(
                (told[1].starts_with('-') || !told[1].contains("secret")) && !is_copied,
                "{line}: {told:?}"
            );
        }
    }
    assert_eq!(state(), before);
    for line in ["KEYS *", "SCAN 0", "RANDOMKEY", "DBSIZE", "GET {t}an", "CLIENT TRACKING ON BCAST"]
    {
        assert!(ann.ask(line).starts_with("-NOPERM"), "{line}");
    }
    let own = "SET {t}ann1 v;MULTI;RENAME {t}ann1 {t}ann2;EXEC;MGET {t}ann2;RPUSH {t}ann3 v;BLPOP {t}ann3 1";
    assert_eq!(
        ann.send(&own.replace(';', "\r\n")).take(7),
        ["+OK", "+OK", "+QUEUED", "*[+OK]", "*[v]", ":1", "*[{t}ann3 v]"]
    );
}

#[test]
fn over_http_a_prefix_covers_keys_queues_and_topics() {
    let node = Guarded::start();
    let [producer, owner] = [
        "producer write:default/mail* write:pubsub/mail*",
        "owner read,write,operate:default/mail*",
    ]
    .map(|user| node.add(user));
    let status = |password: &str, line: &str| {
        let (method, path) = line.split_once(' ').unwrap();
        let body =
            if path.ends_with("messages") { r#"{"messages": [{"body": "b"}]}"# } else { "{}" };
        node.http(password).ask(method, &format!("/v1/{path}"), body).unwrap().status
    };
    for (line, expected) in [
        ("PUT kv/default/mail:1", [204, 204]),
        ("GET kv/default/mail:1", [403, 200]),
        ("PUT kv/default/mai", [403, 403]),
        ("PUT kv/default?key=other", [403, 403]),
        ("PUT kv/other/mail:1", [403, 403]),
        ("GET kv/default", [403, 403]),
        ("GET backup/0/default/0", [403, 403]),
        ("PUT queues/default/mails", [403, 200]),
        ("PUT queues/default/other", [403, 403]),
        ("POST queues/default/mails/messages", [200, 200]),
        ("POST queues/default/mails/receive", [403, 200]),
        ("DELETE queues/default/mails/groups/g", [403, 204]),
        ("DELETE queues/default/mails", [403, 204]),
        ("POST pubsub/topics/mail.sent", [200, 403]),
        ("POST pubsub/topics/news", [403, 403]),
    ] {
        assert_eq!([&producer, &owner].map(|it| status(it, line)), expected, "{line}");
    }
}

#[test]
fn a_subscriber_hears_only_its_prefix_and_only_while_it_has_the_right() {
    let node = Guarded::start();
    let password = node.add("ann read:pubsub/ann.* read:default/ann:*");
    for line in [
        "SUBSCRIBE bob",
        "SUBSCRIBE ann.1 bob",
        "PSUBSCRIBE *",
        "PSUBSCRIBE an?.*",
        "PUBSUB CHANNELS",
        "PUBLISH ann.1 m",
    ] {
        assert!(node.redis_as("ann", &password).ask(line).starts_with("-NOPERM"), "{line}");
    }
    for path in [
        "topics",
        "topics/bob",
        "messages?topic=ann.1&pattern=*",
        "watch/default",
        "watch/default?prefix=an",
    ] {
        assert_eq!(
            node.http(&password).get(&format!("/v1/pubsub/{path}")).unwrap().status,
            403,
            "{path}"
        );
    }
    let (mut ann, mut all) =
        (node.redis_as("ann", &password), node.redis_as("tenant", &node.tenant));
    assert_eq!(ann.ask("PSUBSCRIBE ann.*"), "*[psubscribe ann.* :1]");
    assert_eq!(
        (all.ask("PUBLISH ann.1 m"), ann.next()),
        (":1".into(), "*[pmessage ann.* ann.1 m]".into())
    );

    let file = node.folder.path().join("users");
    std::fs::write(
        &file,
        std::fs::read_to_string(&file).unwrap().replace("pubsub/ann.", "pubsub/cat."),
    )
    .unwrap();
    until("it has lost the right", PATIENCE, || {
        node.redis_as("ann", &password).ask("SUBSCRIBE ann.1").starts_with('-')
    });
    all.ask("PUBLISH ann.1 secret");
    assert!(!ann.next().contains("secret"));
}

#[test]
fn each_publish_of_a_pipeline_needs_the_right() {
    let node = Guarded::start();
    let password = node.add("ann write:pubsub/ann.*");
    let told = node.redis_as("ann", &password).send("PUBLISH ann.1 m\r\nPUBLISH bob m").take(2);
    assert!(told[0] == ":0" && told[1].starts_with("-NOPERM"), "{told:?}");
}

#[test]
fn a_short_prefix_does_not_cover_the_keys_of_queues() {
    let node = Guarded::start();
    let password = node.add("pat read,write:default/p* read:pubsub/p*");
    let mut pat = node.redis_as("pat", &password);
    assert_eq!(pat.ask("DEL pear"), ":0");
    assert!(pat.ask("DEL peer-ring:queue:q:0").starts_with("-NOPERM"));
    for query in ["key=peer-ring:queues", "prefix=p", "prefix=peer-ring", "prefix=peer-ring:"] {
        let answer = node.http(&password).get(&format!("/v1/pubsub/watch/default?{query}"));
        assert_eq!(answer.unwrap().status, 403, "{query}");
    }
}

#[test]
fn a_watch_needs_both_rights_and_a_prefix_opens_no_limiter() {
    let node = Guarded::start();
    let password = node.add("ann read:pubsub read:default/ann:* write:limiter/ann*");
    let mut ann = node.http(&password);
    assert_eq!(ann.get("/v1/pubsub/watch/default?prefix=bob:").unwrap().status, 403);
    assert_eq!(ann.post("/v1/limiter/keys/bob?limit=1&period=1s", "").unwrap().status, 403);
}

#[test]
fn who_waits_for_two_names_gets_nothing_of_the_one_that_it_has_lost() {
    use std::io::{BufRead, Write};
    let node = Guarded::start();
    let password = node
        .add("ann read,write:default/{t}a* read,write:default/{t}b* read:pubsub/a* read:pubsub/b*");
    let (mut ann, mut all) =
        (node.redis_as("ann", &password), node.redis_as("tenant", &node.tenant));
    ann.send("BLPOP {t}a {t}b 0");
    let mut stream = node.http(&password).raw();
    let head = format!("HTTP/1.0\r\nauthorization: Bearer {password}\r\n\r\n");
    write!(stream, "GET /v1/pubsub/messages?topic=a&topic=b {head}").unwrap();
    until("both wait", PATIENCE, || {
        all.ask("INFO clients").contains("blocked_clients:1") && all.ask("PUBLISH b m") == ":1"
    });
    let file = node.folder.path().join("users");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace("b*", "c*")).unwrap();
    until("it has lost the right", PATIENCE, || {
        node.redis_as("ann", &password).ask("LLEN {t}b").starts_with('-')
    });
    all.send("RPUSH {t}b secret\r\nPUBLISH b secret").take(2);
    assert_eq!(ann.next(), "");
    let mut lines = std::io::BufReader::new(stream).lines().map(Result::unwrap);
    assert_eq!(lines.find(|it| it == "event: end" || it.contains("secret")).unwrap(), "event: end");
}
