//! Envoy's generated client talks to our own declaration of its messages.

#![allow(clippy::unwrap_used, reason = "a test fails by it")]

use envoy_types::pb::envoy::extensions::common::ratelimit::v3::RateLimitDescriptor;
use envoy_types::pb::envoy::extensions::common::ratelimit::v3::rate_limit_descriptor::{
    Entry, RateLimitOverride,
};
use envoy_types::pb::envoy::service::ratelimit::v3::RateLimitRequest;
use envoy_types::pb::envoy::service::ratelimit::v3::rate_limit_response::rate_limit::Unit;
use envoy_types::pb::envoy::service::ratelimit::v3::rate_limit_response::{Code, RateLimit};
use envoy_types::pb::envoy::service::ratelimit::v3::rate_limit_service_client::RateLimitServiceClient;
use envoy_types::pb::envoy::r#type::v3::RateLimitUnit;
use envoy_types::pb::google::protobuf::UInt64Value;
use peer_ring::{Config, Node};
use peer_ring_limiter::{Budgets, Limiter, envoy};

const RULES: &str = "
domain: shop
descriptors:
  - {key: user, value: ann, rate_limit: {limit: 9, period: week, zone: utc, algorithm: fixed-window}}
  - {key: path, rate_limit: {limit: 9, period: 50y}}
";

fn descriptor(key: &str, value: &str) -> RateLimitDescriptor {
    let entries = vec![Entry { key: key.into(), value: value.into() }];
    RateLimitDescriptor { entries, ..RateLimitDescriptor::default() }
}

#[actix_rt::test]
async fn every_field_and_unit_means_the_same_to_both() {
    let mut config = Config::new("n1").unwrap();
    config.listen = "127.0.0.1:0".parse().unwrap();
    let node = Node::builder().config(config).app(Budgets).start().await.unwrap();
    node.ready().await;
    let rules = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&rules, RULES).unwrap();
    let limiter = Limiter::with_rules(node.handle(), rules.path()).unwrap();
    let mut client = RateLimitServiceClient::new(envoy::routes(limiter));
    let mut ask = async |descriptor, hits_addend| {
        let request =
            RateLimitRequest { domain: "shop".into(), descriptors: vec![descriptor], hits_addend };
        let mut response = client.should_rate_limit(request).await.unwrap().into_inner();
        assert_eq!(response.overall_code, response.statuses[0].code);
        response.statuses.remove(0)
    };

    let weekly = ask(descriptor("user", "ann"), 2).await;
    assert_eq!((weekly.code(), weekly.limit_remaining), (Code::Ok, 7));
    assert!((1..=7 * 86_400).contains(&weekly.duration_until_reset.unwrap().seconds));
    let RateLimit { name, requests_per_unit, unit } = weekly.current_limit.unwrap();
    assert!(name.starts_with("shop.user"), "{name}");
    assert_eq!((requests_per_unit, unit), (9, Unit::Week.into()));

    let path = |value, is_negative_hits| RateLimitDescriptor {
        hits_addend: Some(UInt64Value { value }),
        is_negative_hits,
        ..descriptor("path", "/")
    };
    assert_eq!(ask(path(6, false), 1).await.limit_remaining, 3);
    assert_eq!(ask(path(0, false), 1).await.limit_remaining, 3);
    assert_eq!(ask(path(6, false), 1).await.code(), Code::OverLimit);
    assert_eq!(ask(path(2, true), 1).await.limit_remaining, 5);

    for unit in (1..100).filter_map(|unit| RateLimitUnit::try_from(unit).ok()) {
        let limit = Some(RateLimitOverride { requests_per_unit: 4, unit: unit.into() });
        let status = ask(RateLimitDescriptor { limit, ..descriptor("own", "limit") }, 1).await;
        let shown = status.current_limit.unwrap();
        assert_eq!((shown.requests_per_unit, shown.unit().as_str_name()), (4, unit.as_str_name()));
    }
}
