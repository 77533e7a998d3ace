//! A node that is not ready returns the error code that makes clients retry.

use std::net::SocketAddr;

use peer_ring::{Config, Node, NodeName, Sighting};
use peer_ring_kv::Kv;
use peer_ring_kv::fronts::serve;
use peer_ring_testkit::http::raw;
use peer_ring_testkit::ports::free_address;
use peer_ring_testkit::redis::Redis;

use crate::world::fronts;

#[actix_rt::test]
async fn a_node_that_waits_for_its_peers_is_loading() {
    let member = |name, address: SocketAddr| {
        Sighting::new(NodeName::new(name).unwrap(), address.to_string())
    };
    let mut config = Config::new("n1").unwrap();
    config.listen = free_address();
    config.members = vec![member("n1", config.listen), member("n2", free_address())];
    let node = Node::builder().config(config).app(Kv::default()).launch().unwrap();
    let serving = serve(node.handle(), fronts()).await.unwrap();
    let (redis, http) = (serving.redis().unwrap(), serving.http().unwrap());
    let client = move || {
        let mut redis = Redis::to(redis);
        assert!(redis.ask("GET k").starts_with("-LOADING not ready"));
        assert_eq!(redis.ask("PING"), "+PONG");
        assert!(redis.ask("INFO persistence").contains("\\r\\nloading:1\\r\\n"));
        // Its ring may have namespaces that its file lacks.
        let others = ["/v1/kv/other/k", "/v1/kv/other", "/v1/queues/other", "/v1/backup"];
        for path in ["/v1/kv/default/k"].into_iter().chain(others) {
            let told = raw::get(http, path);
            assert_eq!((told.status, &told.code()[..]), (503, "not_ready"), "{path}");
            assert_eq!(told.header("retry-after"), Some("1"));
        }
    };
    tokio::task::spawn_blocking(client).await.unwrap();
    serving.stop().await;
    node.stop().await;
}
