//! Valid and invalid environment variables.

use super::*;
use crate::config::load::{ProcessEnvironment, load};
use crate::fixture;

fn with(variables: &[(&str, &str)]) -> Result<NodeConfig, EnvironmentError> {
    let owned = |(name, text): &(&str, &str)| ((*name).to_owned(), (*text).to_owned());
    overlay(fixture::defaults(), &variables.iter().map(owned).collect::<Vec<_>>())
}

#[test]
fn a_variable_overrides_its_field_and_no_other() {
    let config = with(&[("PEER_RING_LISTEN_PEERS", "0.0.0.0:9"), ("HOME", "/")]).unwrap();
    let mut expected = fixture::defaults();
    expected.listen.peers = "0.0.0.0:9".parse().unwrap();
    assert_eq!(config, expected);
}

#[test]
fn text_that_looks_like_something_else_stays_text() {
    let config = with(&[("PEER_RING_NODE_NAME", "123"), ("PEER_RING_CLUSTER", "y")]).unwrap();
    assert_eq!(config.node.name.as_deref(), Some("123"));
    assert_eq!(config.cluster, "y");
}

#[test]
fn text_is_taken_as_it_is() {
    let config = with(&[
        ("PEER_RING_LISTEN_PEERS", "[::1]:7601"),
        ("PEER_RING_ADVERTISE", "[::1]:7601\n"),
        ("PEER_RING_DATA_DIRECTORY", "/data: of #1"),
        ("PEER_RING_FLIGHT_DIRECTORY", "'/flight'"),
        ("PEER_RING_NODE_ZONE", "~"),
    ]);
    let config = config.unwrap();
    assert_eq!(config.listen.peers.to_string(), "[::1]:7601");
    assert_eq!(config.advertise.as_deref(), Some("[::1]:7601"));
    assert_eq!(config.data.directory.unwrap().to_str(), Some("/data: of #1"));
    assert_eq!(config.flight.directory.unwrap().to_str(), Some("/flight"), "quotes are YAML's");
    assert_eq!(config.node.zone, None);
}

#[test]
fn text_that_yaml_takes_for_no_value_stays_text() {
    for text in ["!users", "#users", "&users", "!users of today"] {
        let config = with(&[("PEER_RING_DATA_DIRECTORY", text)]).unwrap();
        assert_eq!(config.data.directory.unwrap().to_str(), Some(text));
        assert!(with(&[("PEER_RING_DATA_CACHE_BYTES_MAX", text)]).is_err(), "{text}");
    }
    let error = fixture::parse("data: {directory: !users }").unwrap_err().to_string();
    assert!(error.contains("has a YAML tag"), "{error}");
    let key = "discovery: {swim: {keys: [&0123456789abcdefghij]}}";
    for text in ["data: {directory: &users }", "data:\n  directory: &users\n\nring: {}", key] {
        let error = fixture::parse(text).unwrap_err();
        let line = Some(text.lines().take_while(|it| !it.contains('&')).count() as u64 + 1);
        assert!(error.problem.contains("has a YAML anchor") && error.line == line, "{error}");
    }
    fixture::parse("x-none: &none\ndata: {directory: *none }\ncluster: &name shop").unwrap();
}

#[test]
fn a_variable_may_give_a_value_that_its_block_does_not_serialise() {
    #[derive(Default, PartialEq, serde::Serialize, serde::Deserialize)]
    #[serde(default)]
    struct Mail {
        #[serde(skip_serializing_if = "Vec::is_empty")]
        hosts: Vec<String>,
    }
    impl crate::Section for Mail {
        const NAME: &'static str = "mail";
    }
    let mut config = fixture::defaults();
    config.sections.set(Mail { hosts: vec!["a".to_owned()] });
    let laid = overlay(config, &[("PEER_RING_MAIL_HOSTS".to_owned(), "[]".to_owned())]).unwrap();
    assert!(laid.sections.get::<Mail>().hosts.is_empty());
}

#[test]
fn a_value_of_another_kind_is_told_what_is_wanted() {
    let said = |name, text| with(&[(name, text)]).unwrap_err().to_string();
    let address = said("PEER_RING_LISTEN_PEERS", "[::1]:99999");
    assert!(address.contains("\"[::1]:99999\" is not a valid listen address"), "{address}");
    let list = said("PEER_RING_DISCOVERY_STATIC_MEMBERS", "a:1,b:1");
    assert!(list.contains("must be a list, such as [a, b]"), "{list}");
    let member = said("PEER_RING_DISCOVERY_STATIC_MEMBERS", "[{name: a, adress: 'b:1'}]");
    assert!(member.contains("unknown field `adress`"), "{member}");
    assert!(said("PEER_RING_CLUSTER", "null").starts_with("PEER_RING_CLUSTER: is empty"));
    let empty = said("PEER_RING_LOG_LEVEL", "");
    assert!(empty.starts_with("PEER_RING_LOG_LEVEL: is empty"), "{empty}");
}

#[test]
fn a_list_is_yaml_text() {
    let members = "[{name: n1, address: 'h:1'}, {name: n2, address: 'h:2', zone: z}]";
    let config = with(&[("PEER_RING_DISCOVERY_STATIC_MEMBERS", members)]).unwrap();
    let discovery = config.discovery.unwrap();
    let members = discovery.listed().unwrap();
    assert_eq!(members.len(), 2);
    assert_eq!(members[1].zone.as_deref(), Some("z"));
}

#[test]
fn a_block_replaces_the_block_and_its_fields_are_laid_over_it() {
    let config = with(&[
        ("PEER_RING_RING_REPLICAS", "5"),
        ("PEER_RING_RING", "partitions: 64\nreplicas: 1"),
        ("PEER_RING_NAMESPACES", "{sessions: {n: 2}}"),
    ])
    .unwrap();
    assert_eq!(config.ring.partitions, 64);
    assert_eq!(config.ring.replicas, 5);
    assert_eq!(fixture::namespaces(&config).keys().collect::<Vec<_>>(), ["default", "sessions"]);
}

#[test]
fn a_field_of_a_namespace_leaves_the_rest_of_the_file() {
    let text = "namespaces: {web-sessions: {n: 1, ttl_ms: 1h}, '1': {n: 1}}";
    let laid = |variables: &[(&str, &str)]| {
        let owned = |(name, text): &(&str, &str)| ((*name).to_owned(), (*text).to_owned());
        let file: NodeConfig = fixture::parse(text).unwrap();
        overlay(file, &variables.iter().map(owned).collect::<Vec<_>>())
    };
    let config = laid(&[
        ("PEER_RING_NAMESPACES_DEFAULT_N", "2"),
        ("PEER_RING_NAMESPACES_WEB_SESSIONS_N", "3"),
        ("PEER_RING_NAMESPACES_1_TTL_MS", "5s"),
    ]);
    let expected = "namespaces: {default: {n: 2}, web-sessions: {n: 3, ttl_ms: 1h}, \
                    '1': {n: 1, ttl_ms: 5000}}";
    assert_eq!(config.unwrap(), fixture::parse(expected).unwrap());
    let more = laid(&[
        ("PEER_RING_NAMESPACES_CACHE_N", "2"),
        ("PEER_RING_NAMESPACES", "{cache: {w: 1}, a.b: {}, a_b: {}}"),
    ]);
    assert_eq!(fixture::namespaces(&more.unwrap())["cache"].n, Some(2));
    let unknown = laid(&[("PEER_RING_NAMESPACES_CACHE_N", "2")]).unwrap_err();
    assert!(unknown.problem.starts_with("no configuration field"), "{unknown}");
    let either = laid(&[
        ("PEER_RING_NAMESPACES_A_B_N", "2"),
        ("PEER_RING_NAMESPACES", "{a.b: {}, a_b: {}}"),
    ]);
    let either = either.unwrap_err().to_string();
    assert!(either.contains("may be namespaces.a.b.n or namespaces.a_b.n"), "{either}");
}

#[test]
fn null_and_nothing_switch_an_optional_field_off() {
    let config = with(&[("PEER_RING_LISTEN_RESP", "null"), ("PEER_RING_LISTEN_HTTP", "")]).unwrap();
    assert_eq!((config.listen.resp, config.listen.http), (None, None));
}

#[test]
fn only_null_switches_off_the_directory_or_the_security_of_a_file() {
    let text = "{data: {directory: /d, durability: always}, users: {file: /u}, tls: {key: /k}}";
    let laid = |name: &str, value: &str| {
        overlay(fixture::parse(text).unwrap(), &[(format!("{PREFIX}{name}"), value.to_owned())])
    };
    for name in ["DATA_DIRECTORY", "DATA_DURABILITY", "USERS_FILE", "TLS_KEY"] {
        let error = laid(name, " ").unwrap_err().to_string();
        assert!(error.contains(name) && error.ends_with("say null for that"), "{error}");
        assert_ne!(laid(name, "null").unwrap(), fixture::parse(text).unwrap());
    }
    assert!(laid("DATA", "").is_err() && laid("USERS", "").is_err());
    assert_eq!(laid("DATA_WHEN_FULL", "").unwrap(), fixture::parse(text).unwrap());
}

#[test]
fn an_empty_variable_for_a_choice_is_said_to_be_empty() {
    let error = with(&[("PEER_RING_TLS_PEERS", "")]).unwrap_err();
    assert!(error.problem.starts_with("is empty: leave"), "{error}");
}

#[test]
fn an_alias_excuses_only_its_own_anchor() {
    let error = fixture::parse("data: {directory: &users }\nx-name: &name shop\ncluster: *name");
    assert!(error.unwrap_err().problem.contains("has a YAML anchor"));
}

#[test]
fn only_null_switches_off_a_secret() {
    #[derive(Default, PartialEq, serde::Serialize, serde::Deserialize)]
    #[serde(default)]
    struct Mail {
        key: Option<String>,
        sender: Option<String>,
    }
    impl crate::Section for Mail {
        const NAME: &'static str = "mail";
        const SECRETS: &'static [&'static str] = &["key"];
    }
    let mut config = fixture::defaults();
    config.sections.set(Mail { key: Some("k".into()), sender: Some("s".into()) });
    let is_taken = |name: &str, value: &str| {
        overlay(config.clone(), &[(format!("{PREFIX}MAIL_{name}"), value.to_owned())]).is_ok()
    };
    assert!(!is_taken("KEY", "") && is_taken("KEY", "null") && is_taken("SENDER", ""));
}

#[test]
fn a_value_that_does_not_fit_names_the_variable() {
    let error = with(&[("PEER_RING_RING_PARTITIONS", "many")]).unwrap_err();
    assert_eq!(
        error.to_string(),
        "PEER_RING_RING_PARTITIONS: \"many\" is not a whole number from 0 to 4294967295"
    );
    let error = with(&[("PEER_RING_RING", "{partitons: 4}")]).unwrap_err();
    assert!(error.to_string().contains("unknown field `partitons`"), "{error}");
}

#[test]
fn a_value_cannot_reach_other_fields() {
    let config = with(&[("PEER_RING_RING_PARTITIONS", "8\nreplicas: 9")]);
    assert!(config.is_err());
    let error = with(&[("PEER_RING_CLUSTER", "a\ncluster: b")]).unwrap_err();
    assert_eq!(error.variable, "PEER_RING_CLUSTER");
}

#[test]
fn a_node_has_one_source() {
    let members = ("PEER_RING_DISCOVERY_STATIC_MEMBERS", "[]");
    let error = with(&[members, ("PEER_RING_DISCOVERY_DNS_SRV", "a")]).unwrap_err();
    assert!(error.problem.contains("is the source already"), "{error}");
    let whole = ("PEER_RING_DISCOVERY", "{dns: {host: a}}");
    let config = with(&[("PEER_RING_DISCOVERY_DNS_PORT", "7"), whole]).unwrap();
    let Some(DiscoverySection::Dns(dns)) = config.discovery else { panic!("the source is dns") };
    assert_eq!((dns.host.as_deref(), dns.port), (Some("a"), Some(7)));
}

#[test]
fn a_secret_comes_through_and_is_not_shown_when_it_does_not_fit() {
    let keys = |value| with(&[("PEER_RING_DISCOVERY_SWIM_KEYS", value)]);
    let Some(DiscoverySection::Swim(swim)) = keys("[a secret]").unwrap().discovery else {
        panic!("the source is swim")
    };
    assert_eq!(swim.keys, [peer_ring_discovery::swim::Key::new("a secret")]);
    for (variable, text) in [
        ("PEER_RING_DISCOVERY_SWIM_KEYS", "[[a secret]]"),
        ("PEER_RING_DISCOVERY_SWIM", "{kyes: [a secret]}"),
        ("PEER_RING_DISCOVERY", "{swim: {keys: [a secret], sead: 1}}"),
    ] {
        let error = with(&[(variable, text)]).unwrap_err().to_string();
        assert!(error.starts_with(&format!("{variable}: ")), "{error}");
        assert!(!error.contains("a secret"), "{error}");
    }
}

#[test]
fn a_misspelt_variable_is_named() {
    let error = with(&[("PEER_RING_LISTEN_PEER", "1.2.3.4:5")]).unwrap_err();
    assert_eq!(error.variable, "PEER_RING_LISTEN_PEER");
}

#[test]
fn what_kubernetes_says_of_a_service_of_our_name_is_not_meant_for_us() {
    let links = [
        ("PEER_RING_SERVICE_HOST", "10.0.0.1"),
        ("PEER_RING_SERVICE_PORT", "7401"),
        ("PEER_RING_SERVICE_PORT_RESP", "7401"),
        ("PEER_RING_PORT", "tcp://10.0.0.1:7401"),
        ("PEER_RING_PORT_7401_TCP", "tcp://10.0.0.1:7401"),
        ("PEER_RING_PORT_7401_TCP_ADDR", "10.0.0.1"),
        ("PEER_RING_HTTP_PORT_7501_TCP_PROTO", "tcp"),
        ("PEER_RING_LOG", "debug"),
        ("PEER_RING_CONFIG", "node.yml"),
    ];
    assert_eq!(with(&links).unwrap(), fixture::defaults());
}

#[test]
fn no_two_fields_share_a_variable_and_none_looks_like_kubernetes() {
    let mut names: Vec<_> =
        fields(&tree::of(&fixture::defaults())).iter().map(|path| variable(path)).collect();
    assert!(names.contains(&"PEER_RING_DISCOVERY_STATIC_MEMBERS".to_owned()));
    assert!(names.contains(&"PEER_RING_LOG_LEVEL".to_owned()));
    // A source's port field takes precedence over a service that is named after the source.
    let mut others = names.iter().filter(|name| !name.starts_with("PEER_RING_DISCOVERY_"));
    assert!(!others.any(|name| is_service_link(name)));
    let count = names.len();
    names.sort();
    names.dedup();
    assert_eq!(names.len(), count);
}

/// What people and templates write into fields.
const WRITTEN: [&str; 14] = [
    "",
    "null",
    "$HOME",
    "${VAR}",
    "~/data",
    ":6379",
    "60s",
    "-1",
    "warning",
    "TRUE",
    "\"a",
    "[::1]:7601",
    "a b",
    "a:1,b:1",
];

#[test]
fn whatever_stands_in_a_field_is_understood_or_named() {
    for path in fields(&tree::of(&fixture::defaults())).iter() {
        let (field, variable) = (path.join("."), variable(path));
        let source =
            path.get(1).filter(|_| path[0] == "discovery").map_or("static", String::as_str);
        let block = match source {
            "static" => "{static: {members: [{name: n1, address: 'a:7601'}]}}".to_owned(),
            "dns" => "{dns: {host: a, port: 1}}".to_owned(),
            "swim" => "{swim: {seeds: ['a:1'], keys: [0123456789abcdef]}}".to_owned(),
            "zookeeper" => "{zookeeper: {servers: ['a:1']}}".to_owned(),
            "kubernetes" => "{kubernetes: {service: a, api_url: 'https://a:1'}}".to_owned(),
            other => format!("{{{other}: {{endpoints: ['http://a:1']}}}}"),
        };
        let base =
            [("PEER_RING_DISCOVERY", block.as_str()), ("PEER_RING_RING_BOOTSTRAP_EXPECT", "1")];
        for text in WRITTEN {
            let mut variables = base.to_vec();
            variables.retain(|(name, _)| *name != variable);
            variables.push((&variable, text));
            let variables =
                variables.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
            let host = Some("n1".to_owned());
            let surroundings = ProcessEnvironment { variables: variables.collect(), host };
            if let Err(error) = load(&fixture::defaults(), None, &surroundings) {
                // A conflict between two fields may be reported under either name.
                let (said, block) = (format!("{error:#}"), path[..path.len() - 1].join("."));
                let is_named = said.contains(&variable) || said.contains(&field);
                assert!(is_named || !block.is_empty() && said.contains(&block), "{text}: {said}");
            }
        }
    }
}
