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
use envoy_types::pb::google::protobuf::{UInt32Value, UInt64Value};
use peer_ring::{Config, Node};
use peer_ring_limiter::{Budgets, Limiter, envoy};

const RULES: &str = "
domain: shop
descriptors:
  - {key: user, value: ann, rate_limit: {limit: 9, period: week, zone: utc, algorithm: fixed-window}}
  - {key: path, rate_limit: {limit: 9, period: 50y}}
  - {key: model, rate_limit: {requests_per_unit: 9, unit: hour, unit_multiplier: 5}, metadata: {a: b}}
";

/// The generated types are open, so they are built field by field.
fn with<T: Default>(set: impl FnOnce(&mut T)) -> T {
    let mut it = T::default();
    set(&mut it);
    it
}

fn descriptor(key: &str, value: &str) -> RateLimitDescriptor {
    let entry = with(|it: &mut Entry| (it.key, it.value) = (key.into(), value.into()));
    with(|it: &mut RateLimitDescriptor| it.entries = vec![entry])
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
        let request = with(|it: &mut RateLimitRequest| {
            (it.domain, it.descriptors, it.hits_addend) =
                ("shop".into(), vec![descriptor], hits_addend);
        });
        let mut response = client.should_rate_limit(request).await.unwrap().into_inner();
        assert_eq!(response.overall_code, response.statuses[0].code);
        let status = response.statuses.remove(0);
        let is_model = status.current_limit.as_ref().is_some_and(|it| it.name == "shop.model");
        assert_eq!(
            response.dynamic_metadata.is_some_and(|it| it.fields.contains_key("metadata")),
            is_model
        );
        status
    };

    let weekly = ask(descriptor("user", "ann"), 2).await;
    assert_eq!((weekly.code(), weekly.limit_remaining), (Code::Ok, 7));
    assert!((1..=7 * 86_400).contains(&weekly.duration_until_reset.unwrap().seconds));
    let RateLimit { name, requests_per_unit, unit, .. } = weekly.current_limit.unwrap();
    assert!(name.starts_with("shop.user"), "{name}");
    assert_eq!((requests_per_unit, unit), (9, Unit::Week.into()));

    let long = ask(descriptor("model", "m"), 1).await.current_limit.unwrap();
    assert_eq!((long.unit(), long.unit_multiplier.unwrap().value), (Unit::Hour, 5));

    let path = |value, is_negative_hits| {
        let mut path = descriptor("path", "/");
        path.hits_addend = Some(with(|it: &mut UInt64Value| it.value = value));
        path.is_negative_hits = is_negative_hits;
        path
    };
    assert_eq!(ask(path(6, false), 1).await.limit_remaining, 3);
    assert_eq!(ask(path(6, false), 1).await.code(), Code::OverLimit);
    assert_eq!(ask(path(2, true), 1).await.limit_remaining, 5);
    // After a cost of 0, refused costs count too.
    assert_eq!(ask(path(0, false), 1).await.limit_remaining, 5);
    assert_eq!(ask(path(6, false), 1).await.code(), Code::OverLimit);
    assert_eq!(ask(path(2, true), 1).await.limit_remaining, 1);

    for unit in (1..100).filter_map(|unit| RateLimitUnit::try_from(unit).ok()) {
        for multiplier in [None, Some(with(|it: &mut UInt32Value| it.value = 3))] {
            let mut own = descriptor("own", "limit");
            own.limit = Some(with(|it: &mut RateLimitOverride| {
                (it.requests_per_unit, it.unit, it.unit_multiplier) = (4, unit.into(), multiplier);
            }));
            let shown = ask(own, 1).await.current_limit.unwrap();
            assert_eq!(
                (shown.requests_per_unit, shown.unit().as_str_name(), shown.unit_multiplier),
                (4, unit.as_str_name(), multiplier)
            );
        }
    }
}
