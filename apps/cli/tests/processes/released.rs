//! A node still has every route, field, metric and Redis command that a release offered: `tests/released`.

use std::collections::BTreeSet;

use peer_ring_testkit::golden;
use serde_json::Value;

use crate::harness::binary::run;
use crate::harness::growing::Growing;

/// Two nodes with all that adds metrics: a peer, a certificate and a rule.
fn nodes() -> (Growing, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let shown = folder.path().to_str().unwrap();
    assert_eq!(run(&["certs", shown, "--cluster", "test"]).0, Some(0));
    let rules = "{domain: shop, descriptors: [{key: user, rate_limit: {limit: 3, period: hour}}]}";
    std::fs::write(folder.path().join("rules"), rules).unwrap();
    let mut cluster = Growing::new(&format!(
        "ring: {{partitions: 4, bootstrap_expect: 2}}\nlimiter: {{rules: {shown}/rules}}\n\
         tls: {{peers: required, certificate: {shown}/node.pem, key: {shown}/node.key, \
         authority: {shown}/authority.pem}}\n"
    ));
    (0..2).for_each(|at| cluster.launch(at));
    cluster.wait_replicated();
    (cluster, folder)
}

#[test]
fn every_released_route_is_served() {
    let (cluster, _folder) = nodes();
    let is_served = |line: &str| {
        let (method, path) = line.split_once(' ').unwrap();
        let answer = cluster.client(0).ask(method, path, "").expect(line);
        !["unknown_route", "unknown_method"].iter().any(|code| answer.body.contains(code))
    };
    assert!(!is_served("GET /v1/nothing") && !is_served("DELETE /v1/ring"));
    let routes = include_str!("../released/routes.txt").lines();
    let gone: Vec<_> = routes.filter(|line| !is_served(line)).collect();
    assert!(gone.is_empty(), "released routes are gone: {gone:?}");
}

/// A line for each field of `json`, at any depth.
fn collect_fields(before: &str, json: &Value, lines: &mut BTreeSet<String>) {
    json.as_array().into_iter().flatten().for_each(|it| collect_fields(before, it, lines));
    for (name, value) in json.as_object().into_iter().flatten() {
        let path = format!("{before}.{name}");
        collect_fields(&path, value, lines);
        lines.insert(path);
    }
}

#[test]
fn every_released_field_of_a_route_is_taken_or_answered() {
    let ((cluster, _folder), mut fields) = (nodes(), BTreeSet::new());
    for line in include_str!("../released/requests.txt").lines() {
        let (method, rest) = line.split_once(' ').unwrap();
        let (path, body) = rest.split_once(' ').unwrap_or((rest, ""));
        let answer = cluster.client(0).ask(method, path, body).expect(line);
        let reads_deleted_key = line == "GET /v1/kv/default/k";
        let is_right = if reads_deleted_key { answer.status == 404 } else { answer.status < 300 };
        assert!(is_right, "{line}: {} {}", answer.status, answer.body);
        let route = path.split('?').next().unwrap();
        collect_fields(&format!("{method} {route} "), &answer.json(), &mut fields);
    }
    golden::check_offered("tests/released/answers.txt", &fields);
}

#[test]
fn every_released_metric_has_its_type_and_labels() {
    let (cluster, _folder) = nodes();
    let mut shown = BTreeSet::new();
    for line in cluster.client(0).get("/metrics").unwrap().body.lines() {
        if let Some(name_and_type) = line.strip_prefix("# TYPE ") {
            shown.insert(name_and_type.to_owned());
        } else if let Some((name, labels)) = line.split_once('{').filter(|_| !line.starts_with('#'))
        {
            for (label, value) in labels.split("\",").filter_map(|label| label.split_once("=\"")) {
                shown.insert(format!("{name}{{{label}}}"));
                if !["command", "le", "peer", "rule"].contains(&label) {
                    let value = value.split('"').next().unwrap();
                    shown.insert(format!("{name}{{{label}={value}}}"));
                }
            }
        }
    }
    golden::check_offered("tests/released/metrics.txt", &shown);
}

#[test]
fn every_released_redis_command_is_known() {
    let (cluster, _folder) = nodes();
    let is_known = |name: &str| !cluster.redis(0).ask(name).contains("unknown command");
    assert!(!is_known("nothing"));
    let commands = include_str!("../released/commands.txt").lines();
    let gone: Vec<_> = commands.filter(|name| !is_known(name)).collect();
    assert!(gone.is_empty(), "released commands are gone: {gone:?}");
}
