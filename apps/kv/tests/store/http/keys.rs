//! Every key can be reached, whatever clients do to the path of a URL.

use std::process::Command;

use peer_ring_testkit::http::raw::{ask, get, send};
use peer_ring_testkit::redis::Redis;

use crate::world::World;

fn listed(world: &World) -> Vec<String> {
    let page = get(world.http[0], "/v1/kv/default").json();
    let keys = page["keys"].as_array().unwrap().iter();
    keys.map(|key| key.as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_key_that_clients_leave_out_of_a_path_is_reached_as_it_is_listed() {
    let world = World::alone();
    let (http, mut redis) = (world.http[0], Redis::to(world.redis[0]));
    redis.ask_bytes(&[b"SET", b"", b"empty"]);
    for key in [".", ".."] {
        redis.ask(&format!("SET {key} dots"));
        let wanted = format!("?key={key}");
        assert!(listed(&world).contains(&wanted));
        let path = format!("/v1/kv/default/{wanted}");
        assert_eq!(get(http, &path).body, b"dots");
        assert_eq!(ask(http, "PUT", &format!("{path}&ttl=1h"), b"new").status, 204);
        assert_eq!(redis.ask(&format!("GET {key}")), "new");
        assert_eq!(ask(http, "DELETE", &path, b"").header("peer-ring-existed"), Some("true"));
    }
    let path = "/v1/kv/default?key=..";
    assert_eq!(ask(http, "PUT", path, b"no slash").status, 204);
    assert_eq!(get(http, path).body, b"no slash");
    assert_eq!(redis.ask("GET .."), "no slash");
    assert_eq!(ask(http, "DELETE", path, b"").header("peer-ring-existed"), Some("true"));
    assert_eq!(redis.ask_bytes(&[b"GET", b""]), "empty");
}

#[test]
fn curl_reaches_whatever_is_listed() {
    if !peer_ring_testkit::servers::is_there("curl") {
        return;
    }
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    let keys =
        [&b""[..], b".", b"..", b"../a", b"a/./b", b"?key=.", b"a b+c", b"%2e", b"#", b"\xff"];
    for key in keys {
        redis.ask_bytes(&[b"SET", key, b"v"]);
    }
    let listed = listed(&world);
    assert_eq!(listed.len(), keys.len());
    for key in listed {
        let url = format!("http://{}/v1/kv/default/{key}", world.http[0]);
        let deleted = Command::new("curl").args(["-sf", "-X", "DELETE", &url]).output().unwrap();
        assert!(deleted.status.success(), "{url}");
    }
    assert_eq!(redis.ask("DBSIZE"), ":0");
}

#[test]
fn a_key_that_is_too_long_for_a_url_is_reached_by_a_header() {
    let world = World::alone();
    let mut redis = Redis::to(world.redis[0]);
    redis.ask_bytes(&[b"SET", &[0xff; 64 * 1024], b"v"]);
    let [key] = &listed(&world)[..] else { panic!("one key is listed") };
    let head = "GET /v1/kv/default/?key_in=header HTTP/1.1\r\nhost: x\r\nconnection: close\r\n";
    let told = send(world.http[0], format!("{head}peer-ring-key: {key}\r\n\r\n").as_bytes());
    assert_eq!((told.status, &told.body[..]), (200, &b"v"[..]));
}
