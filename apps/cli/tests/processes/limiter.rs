//! The rate limiter, through each of its fronts, while nodes are replaced.

use std::time::Duration;

use peer_ring_limiter::envoy::messages::{
    Code, Entry, PATH, RateLimitDescriptor, RateLimitOverride, RateLimitRequest, RateLimitResponse,
};
use peer_ring_testkit::http::Answer;
use peer_ring_testkit::{PATIENCE, ports, until};
use serde_json::Value;
use tonic::codegen::Service;
use tonic::transport::Channel;
use tonic_prost::ProstCodec;

use crate::harness::binary::{self, run};
use crate::harness::growing::Growing;
use crate::security::add_user;
use crate::sidecar::{redis, sidecar, three};

const RULES: &str = "
domain: shop
descriptors:
  - key: user
    rate_limit: {limit: 3, period: hour, algorithm: sliding-window}
  - {key: path, rate_limit: {limit: 100, period: 50y, mode: global}, shadow_mode: true}
  - {key: site, rate_limit: {limit: 40, period: 50y}}
  - {key: tokens, rate_limit: {limit: 100, period: 50y}}
  - {key: leased, rate_limit: {limit: 100, period: 50y, algorithm: gcra, mode: leased}}
  - {key: api, value: 'se\"cret', rate_limit: {limit: 1, period: 1s}}
---
domain: old
independent: true
descriptors:
  - {key: user, rate_limit: {limit: 3, period: 50y}}
  - {key: site, rate_limit: {limit: 40, period: 50y}}
---
domain: models
descriptors:
  - {key: user, rate_limit: {name: usual, limit: 1, period: 50y}, detailed_metric: true}
  - {key: plan, value: gold, rate_limit: {unlimited: True, replaces: [{name: usual}]}}
  - {key: fast, rate_limit: {limit: 1, period: 50y}, quota_mode: true, metadata: {model: fast}}
  - {key: slow, rate_limit: {limit: 3, period: 50y}, quota_mode: true, metadata: {model: slow}}
";

/// One node with the [`RULES`], its port for gRPC, and the folder of its files.
fn with_rules(more: impl FnOnce(&std::path::Path) -> String) -> (Growing, u16, tempfile::TempDir) {
    let (folder, grpc) = (tempfile::tempdir().unwrap(), ports::free(1));
    std::fs::write(folder.path().join("rules"), RULES).unwrap();
    let shown = folder.path().display();
    let mut cluster = Growing::new(&format!(
        "ring: {{partitions: 4}}\nlimiter: {{rules: {shown}/rules}}\n{}",
        more(folder.path())
    ));
    cluster.launch_with(0, &[("PEER_RING_LISTEN_GRPC", &format!("127.0.0.1:{grpc}"))]);
    until("it is ready", PATIENCE, || {
        cluster.client(0).get("/readyz").is_some_and(|it| it.status == 200)
    });
    (cluster, grpc, folder)
}

fn json(answer: Option<Answer>) -> Value {
    serde_json::from_str(&answer.unwrap().body).unwrap()
}

fn request(descriptors: &[(&str, &str)], hits_addend: u32) -> RateLimitRequest {
    let descriptor = |&(key, value): &(&str, &str)| RateLimitDescriptor {
        entries: vec![Entry { key: key.into(), value: value.into() }],
        ..RateLimitDescriptor::default()
    };
    RateLimitRequest {
        domain: "shop".into(),
        descriptors: descriptors.iter().map(descriptor).collect(),
        hits_addend,
    }
}

fn channel(port: u16) -> Channel {
    Channel::from_shared(format!("http://127.0.0.1:{port}")).unwrap().connect_lazy()
}

async fn should_rate_limit(
    channel: &Channel,
    request: tonic::Request<RateLimitRequest>,
) -> Result<RateLimitResponse, tonic::Code> {
    let mut client = tonic::client::Grpc::new(channel.clone());
    client.ready().await.unwrap();
    let response = client.unary(request, PATH.parse().unwrap(), ProstCodec::default()).await;
    response.map(tonic::Response::into_inner).map_err(|status| status.code())
}

#[test]
fn a_window_of_ten_outlives_the_replacement_of_every_node() {
    let mut cluster = three("");
    // The window is so long that no test meets its end.
    let modes = [
        ("exact", 10..=10),
        ("leased&slack=3&lease=1m", 7..=10),
        ("global&slack=3&lease=1m", 10..=13),
    ];
    let mut admitted = [0; 3];
    let mut hit = |cluster: &Growing, at| {
        for ((mode, _), admitted) in modes.iter().zip(&mut admitted) {
            let path = format!("/v1/limiter/keys/{}?limit=10&period=50y&mode={mode}", &mode[..5]);
            let status = cluster.client(at).post(&path, "").unwrap().status;
            assert!([200, 429].contains(&status), "{status}");
            *admitted += u64::from(status == 200);
        }
    };
    for at in 0..3 {
        (0..2).for_each(|_| hit(&cluster, at));
        assert!(
            at > 0 || cluster.metric(at, "peer_ring_limiter_unused") == Some(2),
            "it dies with two shares"
        );
        cluster.kill(at);
        cluster.launch(at);
        cluster.wait_replicated();
    }
    (0..30).for_each(|turn| hit(&cluster, turn % 3));
    for ((mode, bounds), admitted) in modes.into_iter().zip(admitted) {
        assert!(bounds.contains(&admitted), "{mode}: {admitted}");
    }
}

#[test]
fn a_sidecar_decides_from_its_share_without_owners_and_returns_it_when_it_stops() {
    let mut cluster = three("");
    let path = "/v1/limiter/keys/k?limit=1000&period=50y&mode=leased&lease=1m";
    let (process, mut client, _) = sidecar(&cluster, "");
    assert!((0..20).all(|_| client.post(path, "").unwrap().status == 200));
    let remaining =
        |cluster: &Growing| json(cluster.client(0).get(path))["remaining"].as_u64().unwrap();
    assert!(remaining(&cluster) < 980);
    process.signal("TERM");
    assert_eq!((process.ended(PATIENCE).0, remaining(&cluster)), (Some(0), 980));

    let (folder, grpc) = (tempfile::tempdir().unwrap(), ports::free(1));
    let file = folder.path().join("sidecar.yml");
    std::fs::write(&file, format!("listen: {{grpc: '127.0.0.1:{grpc}'}}")).unwrap();
    let (_process, mut client, _) = sidecar(&cluster, &format!("--config {}", file.display()));
    assert!((0..16).all(|_| client.post(path, "").unwrap().status == 200));
    let share = 980 - 16 - remaining(&cluster);
    (0..3).for_each(|at| cluster.kill(at));
    assert!(share > 0 && (0..share).all(|_| client.post(path, "").unwrap().status == 200));
    assert_eq!(client.post(path, "").unwrap().status, 503);
    assert_eq!(client.post(&format!("{path}&shadow=true"), "").unwrap().status, 200);
    let asked = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let mut own = request(&[("user", "ann")], 1);
        own.descriptors[0].limit =
            Some(RateLimitOverride { requests_per_unit: 9, unit: 6, unit_multiplier: None });
        should_rate_limit(&channel(grpc), tonic::Request::new(own)).await
    });
    assert_eq!(asked.unwrap_err(), tonic::Code::Unavailable);
}

#[test]
fn a_share_that_has_ended_is_returned_without_another_hit() {
    let (cluster, _, _folder) = with_rules(|_| String::new());
    let (mut client, path) =
        (cluster.client(0), "/v1/limiter/keys/k?limit=1000&period=50y&mode=leased&lease=500ms");
    assert!((0..20).all(|_| client.post(path, "").unwrap().status == 200));
    until("it is returned", PATIENCE, || json(client.get(path))["remaining"] == 980);
    until("the key is dropped", PATIENCE, || {
        cluster.metric(0, "peer_ring_limiter_keys") == Some(0)
    });
}

#[test]
fn a_node_sees_its_own_refunds_and_resets_at_once() {
    let (cluster, _, _folder) = with_rules(|_| String::new());
    for mode in ["leased", "global"] {
        let path =
            format!("/v1/limiter/keys/{mode}?limit=10&period=50y&mode={mode}&slack=9&lease=1m");
        let admitted = |hits| {
            (0..hits).filter(|_| cluster.client(0).post(&path, "").unwrap().status == 200).count()
        };
        assert_eq!(admitted(3), 3);
        assert_eq!(json(cluster.client(0).patch(&format!("{path}&cost=3"), ""))["remaining"], 10);
        assert_eq!(admitted(12), 10);
        cluster.client(0).delete(&path);
        assert_eq!(admitted(12), 10);
    }
    let by_node = || {
        cluster.metric(0, r#"peer_ring_limiter_hits_total{rule="",by="node",outcome="admitted"}"#)
    };
    let before = by_node();
    redis(cluster.resp(0).port(), &"CL.THROTTLE k 99 1 9 1 LEASED\r\nPING\r\n".repeat(20));
    assert!(by_node() > before);
    let mut browser = cluster.client(0).with_header("origin: http://example.org");
    assert_eq!(browser.post("/v1/limiter/rules/shop/user/ann", "").unwrap().status, 403);
}

#[test]
fn throttle_answers_as_redis_cell_in_the_order_of_its_pipeline() {
    let (cluster, _, _folder) = with_rules(|_| String::new());
    let ask = |commands: &str| redis(cluster.resp(0).port(), &commands.replace(';', "\r\n"));
    assert_eq!(ask("CL.THROTTLE user123 15 30 60 1"), "*5 :0 :16 :15 :-1 :2 +OK ");
    assert_eq!(
        ask(
            "SET a 1;cl.throttle a 1 1 1000;CL.THROTTLE a x 1 1;CL.THROTTLE a 1 1 1000;CL.THROTTLE a 1 1 1000;GET a;CL.THROTTLE b 1 1 9 3"
        ),
        "+OK *5 :0 :2 :1 :-1 :1000 -ERR max_burst: give a whole number *5 :0 :2 :0 :-1 :2000 \
         *5 :1 :2 :0 :1000 :2000 $1 1 *5 :1 :2 :2 :-1 :0 +OK "
    );
    assert_eq!(
        ask("CL.THROTTLE c 4 1 9 0;CL.THROTTLE c 99 1 9 1 LEASED"),
        "*5 :0 :5 :5 :-1 :0 *5 :0 :100 :99 :-1 :9 +OK "
    );
    let long = format!("CL.THROTTLE {} 1 1 1", "k".repeat(1_025));
    for wrong in [
        "CL.THROTTLE a 1 1",
        "CL.THROTTLE a 1 0 1",
        "CL.THROTTLE a 1 1 1 -1",
        "CL.THROTTLE a 1 1 1 1 fast",
        &long,
    ] {
        assert!(ask(wrong).starts_with('-'), "{wrong}");
    }
    assert!(ask("MULTI;CL.THROTTLE a 1 1 1;EXEC").contains("-EXECABORT"));
    assert!(ask("INFO commandstats").contains("cmdstat_cl.throttle:calls="));
}

#[test]
fn http_tells_the_budget_in_headers_and_amends_it() {
    let (cluster, _, _folder) = with_rules(|_| String::new());
    let (mut client, path) = (cluster.client(0), "/v1/limiter/rules/shop/user/a%2Fb");
    let first = client.post(&format!("{path}?cost=3"), "").unwrap();
    assert_eq!(first.header("ratelimit-policy"), Some(r#""shop.user";q=3;w=3600"#));
    assert_eq!(
        (first.header("ratelimit"), first.header("retry-after")),
        (Some(r#""shop.user";r=0;t=3600"#), None)
    );
    let refused = client.post(path, "").unwrap();
    assert!(refused.status == 429 && refused.header("retry-after").is_some());
    assert_eq!(json(client.get(path))["admitted"], false);
    assert_eq!(json(client.patch(&format!("{path}?cost=1"), ""))["remaining"], 1);
    assert_eq!(json(client.get(path))["remaining"], 1);
    assert_eq!(json(client.delete(path))["remaining"], 3);

    let shadowed = client.post("/v1/limiter/rules/shop/path/a?cost=101", "").unwrap();
    assert_eq!((shadowed.status, shadowed.header("ratelimit")), (200, None));
    assert_eq!(json(Some(shadowed))["over"], true);
    assert_eq!(json(client.post("/v1/limiter/rules/shop/other/a", ""))["rule"], Value::Null);

    let slots = "/v1/limiter/keys/job?limit=1&period=1h&algorithm=concurrency";
    let slot = json(client.post(slots, ""))["slot"].as_str().unwrap().to_owned();
    assert_eq!(client.post(slots, "").unwrap().status, 429);
    let renewed =
        json(client.post(&format!("{slots}&slot={slot}"), ""))["slot"].as_str().unwrap().to_owned();
    let mut patch = |query: String| client.patch(&format!("{slots}&{query}"), "").unwrap().status;
    assert_eq!(
        [patch("cost=1".into()), patch(format!("slot={slot}")), patch(format!("slot={renewed}"))],
        [400, 404, 200]
    );
    assert_eq!(client.post(slots, "").unwrap().status, 200);

    for (wrong, status) in [
        ("keys/k?limit=1", 400),
        ("keys/k?limit=1&limit=2&period=1s", 400),
        ("rules/shop/user", 400),
        ("rules/shop/user/a?limit=9", 400),
        ("rules/mail/to/a", 404),
    ] {
        assert_eq!(
            cluster.client(0).post(&format!("/v1/limiter/{wrong}"), "").unwrap().status,
            status,
            "{wrong}"
        );
    }
    let hits = |labels| cluster.metric(0, &format!("peer_ring_limiter_hits_total{{{labels}}}"));
    assert_eq!(hits(r#"rule="shop.user",by="owners",outcome="refused""#), Some(1));
    assert_eq!(hits(r#"rule="shop.path",by="owners",outcome="shadowed""#), Some(1));
    assert_eq!(cluster.metric(0, r#"peer_ring_limiter_overshoot_max{rule="shop.path"}"#), Some(10));
    let (metrics, page) =
        (client.get("/metrics").unwrap().body, include_str!("../../../../docs/rate-limits.md"));
    let names = metrics
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE peer_ring_limiter_")?.split(' ').next());
    assert!(
        names
            .map(|name| assert!(page.contains(&format!("`peer_ring_limiter_{name}")), "{name}"))
            .count()
            > 0
    );
}

#[test]
fn changed_rules_keep_what_was_used_and_wrong_ones_change_nothing() {
    let (cluster, _, folder) = with_rules(|_| String::new());
    let (mut client, path, file) =
        (cluster.client(0), "/v1/limiter/rules/shop/user/ann", folder.path().join("rules"));
    client.post(&format!("{path}?cost=2"), "");
    std::fs::write(&file, RULES.replace("limit: 3", "limit: 5")).unwrap();
    until("the limit is 5", PATIENCE, || {
        json(client.get("/v1/limiter/rules"))["rules"][0]["limit"] == 5
    });
    std::fs::write(&file, RULES.replace("hour", "fortnight")).unwrap();
    until("it has seen them", PATIENCE, || {
        cluster.metric(0, "peer_ring_limiter_rules_stale") == Some(1)
    });
    assert_eq!(json(client.post(path, ""))["remaining"], 2);
    let admitted =
        r#"peer_ring_limiter_hits_total{rule="shop.user",by="owners",outcome="admitted"}"#;
    assert_eq!(cluster.metric(0, admitted), Some(2));
    let rules = [("PEER_RING_LIMITER_RULES", file.to_str().unwrap())];
    assert_eq!(
        binary::start(&["sidecar", "--check", "--member", "127.0.0.1:1"], &rules).ended(PATIENCE).0,
        Some(78)
    );
    let (code, said) = run(&["node", "--check", "--config", cluster.config(0).to_str().unwrap()]);
    assert!(
        code == Some(78) && said.contains("limiter.rules") && said.contains("shop.user: period"),
        "{said}"
    );
}

#[cfg(feature = "sim")]
#[test]
fn the_binary_simulates_it_and_explains_its_schedules() {
    let (code, said) = run(&["sim", "run", "--app", "limiter", "--seeds", "2"]);
    assert_eq!(code, Some(0), "{said}");
    let kept = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../sim/schedules/limiter/share-never-ends.schedule"
    );
    let (code, said) = run(&["sim", "diagram", kept]);
    assert!(code == Some(0) && said.contains("hit "), "{said}");
}

#[tokio::test]
async fn envoy_is_told_of_each_descriptor() {
    let (mut cluster, port, _folder) = with_rules(|_| String::new());
    let channel = channel(port);
    let ask = async |request| {
        let response = should_rate_limit(&channel, tonic::Request::new(request)).await?;
        let statuses: Vec<_> =
            response.statuses.iter().map(|it| (it.code(), it.limit_remaining)).collect();
        Ok((response.overall_code(), statuses))
    };
    let (fine, over, all) =
        (Code::Ok, Code::OverLimit, [("other", "x"), ("user", "ann"), ("user", "bob")]);
    assert_eq!(ask(request(&all[1..2], 0)).await, Ok((fine, vec![(fine, 2)])));
    assert_eq!(ask(request(&all, 3)).await, Ok((over, vec![(fine, 0), (over, 2), (fine, 3)])));
    assert_eq!(ask(request(&[("path", "/")], 101)).await, Ok((fine, vec![(fine, 100)])));
    assert_eq!(json(cluster.client(0).get("/v1/limiter/rules/shop/user/ann"))["remaining"], 2);

    let mut own = request(&all[..2], 1);
    own.descriptors[0].limit =
        Some(RateLimitOverride { requests_per_unit: 9, unit: 6, unit_multiplier: None });
    own.descriptors[1].is_negative_hits = true;
    own.descriptors[0].hits_addend = Some(2);
    assert_eq!(ask(own).await, Ok((fine, vec![(fine, 7), (fine, 3)])));
    assert_eq!(ask(request(&[("user", &"x".repeat(2_000))], 1)).await, Ok((over, vec![(over, 0)])));
    let astray = RateLimitRequest { domain: "shp".into(), ..request(&all, 1) };
    assert_eq!(ask(astray).await, Ok((fine, vec![(fine, 0); 3])));
    assert_eq!(cluster.metric(0, "peer_ring_limiter_unknown_domains_total"), Some(1));
    assert_eq!(ask(request(&[], 1)).await, Err(tonic::Code::InvalidArgument));

    let node = cluster.take(0);
    node.signal("TERM");
    let ended = tokio::task::spawn_blocking(|| node.ended(Duration::from_secs(4)).0);
    assert_eq!(ended.await.unwrap(), Some(0), "an open connection does not hold it up");
}

/// Whether Envoy is told to serve a request whose descriptors all have `cost`.
async fn serves(channel: &Channel, domain: &str, descriptors: &[(&str, &str)], cost: u64) -> bool {
    let mut request = RateLimitRequest { domain: domain.into(), ..request(descriptors, 0) };
    request.descriptors.iter_mut().for_each(|it| it.hits_addend = Some(cost));
    let response = should_rate_limit(channel, tonic::Request::new(request)).await;
    response.unwrap().overall_code() == Code::Ok
}

#[tokio::test]
async fn a_refused_request_of_envoy_costs_nothing_unless_its_domain_is_independent() {
    let (cluster, port, _folder) = with_rules(|_| String::new());
    let channel = channel(port);
    for (domain, left) in [("shop", 37), ("old", 20)] {
        for turn in 0..20 {
            let is_served = serves(&channel, domain, &[("site", "s"), ("user", "ann")], 1).await;
            assert_eq!(is_served, turn < 3);
        }
        let site = json(cluster.client(0).get(&format!("/v1/limiter/rules/{domain}/site/s")));
        assert_eq!(site["remaining"], left);
    }
    let hits = r#"peer_ring_limiter_hits_total{rule="shop.site",by="owners",outcome="admitted"}"#;
    assert_eq!(cluster.metric(0, hits), Some(4), "only the first refused request reaches the site");
    assert!(serves(&channel, "old", &[("user", "ann")], 0).await);
}

#[tokio::test]
async fn a_rule_replaces_another_and_quotas_refuse_only_together() {
    let (cluster, port, _folder) = with_rules(|_| String::new());
    let (channel, both) = (channel(port), [("user", "ann"), ("plan", "gold")]);
    for (descriptors, is_served) in
        [(&both[..], true), (&both[..1], true), (&both[..1], false), (&both, true)]
    {
        assert_eq!(serves(&channel, "models", descriptors, 1).await, is_served);
    }
    let refused =
        r#"peer_ring_limiter_detailed_hits_total{descriptor="models.user_ann",outcome="refused"}"#;
    assert_eq!(cluster.metric(0, refused), Some(1));

    for model in [Some("fast"), Some("slow"), Some("slow"), None] {
        let quotas = RateLimitRequest {
            domain: "models".into(),
            ..request(&[("fast", ""), ("slow", "")], 1)
        };
        let response = should_rate_limit(&channel, tonic::Request::new(quotas)).await.unwrap();
        assert_eq!(response.overall_code() == Code::Ok, model.is_some());
        let told = format!("{:?}", response.dynamic_metadata);
        assert_eq!(["fast", "slow"].into_iter().find(|it| told.contains(it)), model);
    }
}

#[test]
fn a_sliding_window_keeps_its_use_when_its_limit_crosses_that_of_the_log() {
    let (cluster, _, _folder) = with_rules(|_| String::new());
    let mut client = cluster.client(0);
    let path = |key: &str, limit: u64, cost: u64| {
        format!(
            "/v1/limiter/keys/{key}?limit={limit}&period=50y&algorithm=sliding-window&cost={cost}"
        )
    };
    let mut hit = |key, limit, cost| {
        let answer = json(client.post(&path(key, limit, cost), ""));
        (answer["admitted"] == true, answer["remaining"].as_u64().unwrap())
    };
    assert_eq!(
        [hit("up", 100, 90), hit("up", 200, 1), hit("up", 200, 110), hit("up", 200, 9)],
        [(true, 10), (true, 109), (false, 109), (true, 100)]
    );
    assert_eq!([hit("down", 200, 150), hit("down", 100, 1)], [(true, 50), (false, 0)]);
    assert_eq!(hit("peeked", 100, 90), (true, 10));
    for _ in 0..2 {
        assert_eq!(json(client.get(&path("peeked", 200, 1)))["remaining"], 110);
    }
    client.post(&path("refunded", 100, 60), "");
    assert_eq!(json(client.patch(&path("refunded", 200, 20), ""))["remaining"], 160);
    client.post(&path("peeked", 100, 5), "");
    assert_eq!(json(client.post(&path("peeked", 200, 1), ""))["remaining"], 104);
    let back = [(100, 1), (200, 90), (100, 90), (200, 100), (100, 1)];
    let back =
        back.map(|(limit, cost)| client.post(&path("back", limit, cost), "").unwrap().status);
    assert_eq!(back, [200, 200, 429, 200, 429]);
    assert_eq!(json(client.patch(&path("back", 100, 100), ""))["remaining"], 9);
    assert_eq!(json(client.get(&path("back", 200, 1)))["remaining"], 109);

    // A share is reported to the record that has opened it.
    client.post(&path("shared", 100, 10), "");
    let global = format!("{}&mode=global&lease=200ms", path("shared", 1_000, 1));
    (0..60).for_each(|_| assert_eq!(client.post(&global, "").unwrap().status, 200));
    until("all is reported", PATIENCE, || {
        json(client.get(&path("shared", 100, 1)))["remaining"] == 30
    });

    // A node does not repeat its refusal after a reset under the other limit.
    let leased = format!("{}&mode=leased&lease=1m", path("down", 100, 1));
    assert_eq!(client.post(&leased, "").unwrap().status, 429);
    client.delete(path("down", 200, 0).trim_end_matches("&cost=0"));
    assert_eq!(client.post(&leased, "").unwrap().status, 200);

    client.delete(path("up", 200, 0).trim_end_matches("&cost=0"));
    assert_eq!(json(client.post(&path("up", 200, 1), ""))["remaining"], 199);
}

#[tokio::test]
async fn a_cost_that_envoy_reports_after_the_response_counts_in_every_budget() {
    let (cluster, port, _folder) = with_rules(|_| String::new());
    let channel = channel(port);
    for key in ["tokens", "leased"] {
        let (both, mut served) = ([(key, "ann"), ("tokens", &format!("all {key}"))], 0);
        // Another client of hers, so that her budget ends first.
        assert!(serves(&channel, "shop", &both[..1], 50).await);
        for _ in 0..10 {
            if serves(&channel, "shop", &both, 0).await {
                served += 1;
                serves(&channel, "shop", &both, 30).await;
            }
        }
        let all = cluster.client(0).get(&format!("/v1/limiter/rules/shop/tokens/all%20{key}"));
        assert_eq!((served, &json(all)["remaining"]), (2, &40.into()), "{key}");
    }
}

#[tokio::test]
async fn every_front_asks_for_rights_in_the_limiter() {
    let mut passwords = Vec::new();
    let (cluster, port, _folder) = with_rules(|folder| {
        passwords.extend(
            ["proxy write:limiter", "viewer read:limiter read,write:default"]
                .map(|user| add_user(folder, user)),
        );
        format!("users: {{file: {}/users}}\n", folder.display())
    });
    let mut channel = channel(port);
    for (user, password, (reply, hit, peek, code)) in [
        ("proxy", &*passwords[0], ("*5", 200, 403, None)),
        ("viewer", &passwords[1], ("-NOPERM", 403, 200, Some(tonic::Code::PermissionDenied))),
        ("proxy", "wrong", ("-NOAUTH", 401, 401, Some(tonic::Code::Unauthenticated))),
    ] {
        let replies = redis(
            cluster.resp(0).port(),
            &format!("AUTH {user} {password}\r\nCL.THROTTLE k 1 1 1"),
        );
        assert!(replies.contains(reply), "{replies}");
        let http = || cluster.client(0).with_header(&format!("authorization: Bearer {password}"));
        let path = "/v1/limiter/rules/shop/user/ann";
        assert_eq!(
            [http().post(path, ""), http().get(path)].map(|it| it.unwrap().status),
            [hit, peek]
        );
        let mut request = tonic::Request::new(request(&[("user", "bob")], 1));
        request
            .metadata_mut()
            .insert("authorization", format!("Bearer {password}").parse().unwrap());
        assert_eq!(should_rate_limit(&channel, request).await.err(), code);
    }

    for (password, label) in passwords.iter().zip([r#""shop.api#6""#, r#""shop.api_se\"cret""#]) {
        let mut http = cluster.client(0).with_header(&format!("authorization: Bearer {password}"));
        let metrics = http.get("/metrics").unwrap().body;
        assert!(
            metrics.contains(&format!("peer_ring_limiter_limit{{rule={label}}} 1")),
            "{metrics}"
        );
        assert_eq!(metrics.contains("cret"), label.contains("cret"));
    }

    // A wrapped text and a wrapped number have the fields of the health service's messages.
    for (service, expected) in
        [("", Ok(1_i32)), ("ratelimit", Ok(1)), ("x", Err(tonic::Code::NotFound))]
    {
        let mut probe = tonic::client::Grpc::new(channel.clone());
        probe.ready().await.unwrap();
        let (asked, path) =
            (tonic::Request::new(service.to_owned()), "/grpc.health.v1.Health/Check");
        let told = probe.unary(asked, path.parse().unwrap(), ProstCodec::default()).await;
        assert_eq!(told.map(tonic::Response::into_inner).map_err(|it| it.code()), expected);
    }

    let get = tonic::codegen::http::Request::get(PATH);
    let get = get
        .header("authorization", format!("Bearer {}", passwords[1]))
        .body(tonic::body::Body::empty());
    std::future::poll_fn(|context| channel.poll_ready(context)).await.unwrap();
    assert_eq!(
        channel.call(get.unwrap()).await.unwrap().headers()["grpc-status"],
        "7",
        "a GET is a hit too"
    );
}

#[test]
fn use_counts_once_however_many_find_their_record_empty() {
    let (cluster, _, _folder) = with_rules(|_| String::new());
    let mut clients = Vec::from_iter((0..8).map(|_| cluster.client(0)));
    for key in 0..20 {
        let path = format!("/v1/limiter/keys/{key}?period=50y&algorithm=sliding-window");
        clients[0].post(&format!("{path}&limit=100&cost=90"), "");
        let (peek, start) = (&format!("{path}&limit=200"), &std::sync::Barrier::new(8));
        std::thread::scope(|scope| {
            for client in &mut clients {
                scope.spawn(move || (start.wait(), client.get(peek)));
            }
        });
        assert_eq!(json(clients[0].get(peek))["remaining"], 110);
    }
}

#[test]
fn a_share_does_not_hide_that_the_window_was_empty() {
    let (cluster, _, _folder) = with_rules(|_| String::new());
    let (mut client, path) =
        (cluster.client(0), "/v1/limiter/keys/k?period=50y&algorithm=sliding-window");
    let leased = format!("{path}&limit=200&mode=leased&lease=1m");
    // So the next hit asks for a share.
    client.post(&leased, "");
    client.delete(&leased);
    client.post(&format!("{path}&limit=100&cost=90"), "");
    assert_eq!(json(client.post(&leased, ""))["remaining"], 109);
}

#[tokio::test]
async fn a_quota_with_room_does_not_overrule_an_ordinary_rule() {
    let (_cluster, port, _folder) = with_rules(|_| String::new());
    let (channel, both) = (channel(port), [("user", "ann"), ("slow", "")]);
    for is_served in [true, false, false] {
        assert_eq!(serves(&channel, "models", &both, 1).await, is_served);
    }
}
