//! How human-readable values are parsed.

use crate::config::NodeConfig;
use crate::fixture;

fn read(text: &str) -> NodeConfig {
    fixture::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn refused(text: &str) -> String {
    fixture::parse(text).unwrap_err().to_string()
}

#[test]
fn a_time_has_any_unit_and_is_in_milliseconds_without_one() {
    for text in ["60000", "60s", "1m", "'60s'", "6e4", "60_000", "60000.0", "59s 1000ms", " 60 s"] {
        let config = read(&format!("requests: {{timeout_ms: {text}}}"));
        assert_eq!(config.requests.timeout_ms, 60_000, "{text}");
    }
    for text in ["60x", "soon", "-1", "1.5", "10us", "[1]"] {
        let said = refused(&format!("requests: {{timeout_ms: {text}}}"));
        assert!(said.starts_with("line 1: requests.timeout_ms: "), "{said}");
        let is_shown = said.ends_with(&format!(
            "{text:?} is not a duration: give milliseconds, such as 2000, or 2s"
        ));
        assert!(is_shown || text == "[1]", "{said}");
    }
}

#[test]
fn a_size_has_any_unit_and_is_in_bytes_without_one() {
    for text in ["67108864", "64MiB", "64Mi", "6.7108864e+07", "65536KiB"] {
        let config = read(&format!("transfers: {{bytes_per_second: {text}}}"));
        assert_eq!(config.transfers.bytes_per_second, 67_108_864, "{text}");
    }
    let said = refused("fronts: {limits: {memory_bytes_max: 8GiB}}");
    assert!(
        said.contains("\"8GiB\" is not a size up to 4294967295: give bytes, such as"),
        "{said}"
    );
}

#[test]
fn fields_that_other_crates_read_are_understood_as_well() {
    let config = read("discovery: {dns: {host: a, ttl_max_ms: 1m, backoff: {max_ms: 2s}}}");
    let expected = read("discovery: {dns: {host: a, ttl_max_ms: 60000, backoff: {max_ms: 2000}}}");
    assert_eq!(config, expected);
    assert_eq!(
        read("fronts: {limits: {stall_timeout_ms: 5s}}").fronts.limits.stall_timeout_ms,
        5_000
    );
    assert_eq!(
        read("fronts: {resp: {idle_timeout_ms: 5m}}").fronts.resp.idle_timeout_ms,
        Some(300_000)
    );
    assert_eq!(
        fixture::namespaces(&read("namespaces: {x_ms: {ttl_ms: 1d}}"))["x_ms"].ttl_ms,
        Some(86_400_000)
    );
}

#[test]
fn settings_of_the_framework_are_read_and_refused_by_their_names_in_the_file() {
    assert_eq!(read("membership: {down_after_ms: 1m}").membership.down_after.as_secs(), 60);
    assert_eq!(read("links: {wire_max: 2}").links.wire_max.number(), 2);
    let said = refused("links: {wire_max: 99}");
    assert!(said.contains("links.wire_max: 99 is not 1 to "), "{said}");
}

#[test]
fn a_number_that_counts_things_has_no_unit() {
    for text in ["3s", "auto", "300", "-1", "2.5", "''"] {
        let said = refused(&format!("ring: {{replicas: {text}}}"));
        let text = text.trim_matches('\'');
        assert!(said.ends_with(&format!("{text:?} is not a whole number from 0 to 255")), "{said}");
    }
}

#[test]
fn localhost_is_an_address_to_listen_on_and_a_port_alone_is_none() {
    assert_eq!(read("listen: {resp: 'localhost:6379'}").listen.resp, "127.0.0.1:6379".parse().ok());
    assert_eq!(
        read("discovery: {swim: {listen: 'localhost:7946'}}"),
        read("discovery: {swim: {listen: '127.0.0.1:7946'}}")
    );
    for text in ["6379", "':6379'"] {
        let said = refused(&format!("listen: {{resp: {text}}}"));
        assert!(
            said.contains("listen.resp: ") && said.contains("such as 127.0.0.1:6379 for"),
            "{said}"
        );
    }
    let said = refused("listen: {resp: [::1]:6379}");
    assert!(
        said.contains("listen.resp: must be text: put it in quotes, such as '[::1]:7601'"),
        "{said}"
    );
}

#[test]
fn a_file_may_have_blocks_of_its_own_to_hold_anchors() {
    let config = read(
        "x-bounds: &bounds {timeout_ms: 9s}\nrequests:\n  <<: *bounds\n  inflight_max: 5\nx-more: [1]\n",
    );
    assert_eq!((config.requests.timeout_ms, config.requests.inflight_max), (9_000, 5));
    assert!(refused("ring: {x-more: 1}").contains("unknown field `x-more`"));
}

#[test]
fn a_field_without_a_value_is_named() {
    for text in ["cluster:", "cluster: ~", "cluster: null"] {
        assert_eq!(refused(text), "line 1: cluster: is empty: leave the field out for its default");
    }
    let said = refused("ring: {replicas: }");
    assert!(said.contains("ring.replicas: is empty"), "{said}");
}

#[test]
fn a_character_that_only_looks_like_a_blank_is_named_with_its_line() {
    let said = refused("cluster: a\nring:\u{a0}\n  partitions: 64\n");
    assert!(
        said.contains("line 2 has a no-break space, which is not whitespace in YAML"),
        "{said}"
    );
    let said = refused("cluster: a # of\u{a0}ours\nrings: 1\n");
    assert!(!said.contains("no-break"), "{said}");
}

#[test]
fn a_name_without_a_value_is_an_empty_block_or_list() {
    for text in ["ring: @", "namespaces: {a: @}", "fronts: {limits: @}", "discovery: {swim: @}"] {
        for blank in ["", "~"] {
            let (blank, empty) = (text.replace('@', blank), text.replace('@', "{}"));
            assert_eq!(read(&blank), read(&empty), "{blank}");
        }
    }
    assert_eq!(read("ring:\n  # partitions: 64\n"), read(""));
    assert_eq!(read("discovery: {swim: {seeds: }}"), read("discovery: {swim: {seeds: []}}"));
}

#[test]
fn a_boolean_may_stand_in_quotes() {
    let with = |value| read(&format!("fronts: {{resp: {{allow_flush: {value}}}}}"));
    assert_eq!(with("'true'"), with("true"));
    assert_ne!(with("'true'"), with("'false'"));
}
