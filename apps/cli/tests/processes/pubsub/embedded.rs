//! The streams of Rust, in a program that embeds a node.

use futures::StreamExt;
use peer_ring::{Config, Node};
use peer_ring_kv::admin::NamespaceAdmin;
use peer_ring_kv::client::KvClient;
use peer_ring_kv::namespace::Patch;
use peer_ring_kv::{Kv, Ttl};
use peer_ring_pubsub::{Filter, PubSub, Settings, TooSlow, Value, Watch, WatchError, WatchEvent};

#[tokio::test]
async fn a_slow_subscription_ends_and_a_slow_watch_loses_nothing() {
    let mut config = Config::new("n1").unwrap();
    config.listen = "127.0.0.1:0".parse().unwrap();
    let node = Node::builder().config(config).app(Kv::default()).start().await.unwrap();
    node.ready().await;
    let settings =
        Settings { subscriber_bytes_max: 1_000, watch_bytes_max: 1_000, ..Settings::default() };
    let pubsub = PubSub::start(node.handle(), settings);

    let mut messages = pubsub.subscribe([Filter::topic("a"), Filter::topic("b")]).await.unwrap();
    for topic in ["a", "b", "b", "a"] {
        assert_eq!(pubsub.publish(topic, "text").await, Ok(1));
    }
    assert_eq!(messages.next().await.unwrap().unwrap().message.topic(), b"a");
    messages.unsubscribe(&Filter::topic("b"));
    assert_eq!(messages.next().await.unwrap().unwrap().message.topic(), b"a");
    while pubsub.publish("a", "text").await == Ok(1) {}
    assert_eq!(messages.collect::<Vec<_>>().await, [Err(TooSlow)]);

    assert_eq!(pubsub.watch(Watch::key("k")).await.err(), Some(WatchError::NoHistory));
    let patch = Patch { history_ms: Some(Some(60_000)), ..Patch::default() };
    NamespaceAdmin::new(node.handle()).alter("default", patch).await.unwrap();
    let (mut watch, client) =
        (pubsub.watch(Watch::key("k")).await.unwrap(), KvClient::new(node.handle()));
    for number in 0..200 {
        client.put("k", number.to_string(), Ttl::Never).await.unwrap();
    }
    let values = watch.by_ref().filter_map(async |event| match event.unwrap() {
        WatchEvent::Update { update, .. } => Some(update.value),
        WatchEvent::Progress(_) => None,
    });
    let written: Vec<_> = (0..200).map(|it| Value::Bytes(it.to_string().into())).collect();
    assert_eq!(values.take(200).collect::<Vec<_>>().await, written);
    node.stop().await;
    assert!(watch.all(async |event| event.is_ok()).await, "it ends with its node");
}
