//! Wrong passwords, chosen ones, the audit log, and nodes without users.

use peer_ring_testkit::{PATIENCE, until};

use super::users::Guarded;
use super::{fail, succeed};
use crate::backup::Backup;
use crate::harness::growing::Growing;

#[test]
fn wrong_passwords_are_counted_and_then_delayed_on_every_front() {
    let node = Guarded::start();
    let count =
        |name| node.http(&node.tenant).metric(&format!("peer_ring_logins_{name}_total")).unwrap();
    assert_eq!([count("refused"), count("delayed")], [0, 0]);
    let told = node.redis().send(&["AUTH tenant wrong"; 25].join("\r\n")).take(25);
    assert!(told.iter().all(|it| it.starts_with("-WRONGPASS")));
    assert_eq!(node.http("wrong").get("/metrics").unwrap().status, 401);
    assert!(count("refused") == 26 && count("delayed") > 0);
}

#[test]
fn a_chosen_password_is_salted_and_needs_its_user_s_name() {
    let node = Guarded::start();
    let folder = node.folder.path().display();
    std::fs::write(node.folder.path().join("chosen"), "tea\n").unwrap();
    for user in ["ann", "bob"] {
        succeed(&format!(
            "user {user} read:* --file {folder}/users --password-file {folder}/chosen"
        ));
    }
    fail(&format!("user cat --file {folder}/users --password-file {folder}/users"), "one line");
    let file = std::fs::read_to_string(node.folder.path().join("users")).unwrap();
    let hashes = Vec::from_iter(file.split(' ').filter(|it| it.starts_with("$argon2id$")));
    assert!(hashes.len() == 2 && hashes[0] != hashes[1]);

    until("it is known", PATIENCE, || node.redis().ask("AUTH bob tea") == "+OK");
    assert_eq!(node.redis().send("AUTH ann tea\r\nACL WHOAMI").take(2), ["+OK", "ann"]);
    assert!(node.redis().ask("AUTH ann coffee").starts_with("-WRONGPASS"));
    succeed(&format!("ring --address {} --user ann --password tea", node.cluster.http(0)));
    assert_eq!(node.http("tea").get("/metrics").unwrap().status, 401);
}

#[test]
fn logins_backups_and_deleted_queues_are_in_the_audit_log() {
    let (node, backup) = (Guarded::start(), Backup::new());
    let mut tenant = node.http(&node.tenant);
    assert_eq!(tenant.put("/v1/queues/default/q", "{}").unwrap().status, 200);
    let command = format!("backup --user tenant --password {}", node.tenant);
    backup.expect(&command, node.cluster.http(0), 0, "");
    assert_eq!(tenant.delete("/v1/queues/default/q").unwrap().status, 204);
    for what in ["logged in", "snapshot", "DELETE /v1/queues/default/q"] {
        until(what, PATIENCE, || node.has_logged(&["audit", "tenant", what]));
    }
}

#[test]
fn a_port_beyond_loopback_without_users_is_warned_of() {
    let mut cluster = Growing::new("ring: {partitions: 4}\n");
    for (host, is_warned) in [("127.0.0.1", false), ("0.0.0.0", true)] {
        let address = format!("{host}:{}", cluster.resp(0).port());
        cluster.launch_with(0, &[("PEER_RING_LISTEN_RESP", &address)]);
        cluster.wait_replicated();
        let status = succeed(&format!("status --address {}", cluster.http(0)));
        let overview = cluster.client(0).get("/v1/overview").unwrap().body;
        for said in [cluster.said(0), status, overview] {
            assert_eq!(said.contains("users.file"), is_warned, "{said}");
        }
        cluster.kill(0);
    }
}

#[test]
fn a_restore_is_in_the_audit_log() {
    let (node, backup) = (Guarded::start(), Backup::new());
    node.http(&node.tenant).post("/v1/limiter/keys/k?limit=9&period=99y", "").unwrap();
    assert_eq!(node.redis_as("tenant", &node.tenant).ask("SET k v"), "+OK");
    for verb in ["backup", "restore --replace-app limiter"] {
        let command = format!("{verb} --user tenant --password {}", node.tenant);
        backup.expect(&command, node.cluster.http(0), 0, "");
    }
    for what in ["restore of limiter", "restore into default"] {
        until(what, PATIENCE, || node.has_logged(&["audit", "tenant", what]));
    }
}
