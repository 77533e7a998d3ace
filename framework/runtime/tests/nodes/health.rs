//! The health that a node reports after it has stopped by itself.

use std::time::Duration;

use futures::future::{BoxFuture, FutureExt};
use peer_ring::discovery::{Facts, Source, SourceError};
use peer_ring::{App, Config, Key, Node, Plan, Records, admin};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

#[derive(Clone)]
struct Nothing;

impl App for Nothing {
    const NAME: &'static str = "nothing";
    type Command = u64;
    type Reply = u64;

    fn key(command: &u64) -> Key {
        Key::at(*command)
    }

    fn plan(&self, _: &u64) -> Plan {
        Plan::write(1, 1)
    }

    fn handle(&mut self, _: &mut Records<'_>, command: u64) -> u64 {
        command
    }
}

/// A discovery source that fails on demand.
struct Broken(oneshot::Receiver<()>);

impl Source for Broken {
    fn run(self: Box<Self>, _: Facts) -> BoxFuture<'static, Result<(), SourceError>> {
        async {
            self.0.await.unwrap();
            Err(SourceError { source_name: "broken", reason: "on purpose".to_owned() })
        }
        .boxed()
    }
}

async fn get(address: std::net::SocketAddr, path: &str) -> String {
    let mut connection = TcpStream::connect(address).await.unwrap();
    let request = format!("GET {path} HTTP/1.0\r\nhost: x\r\n\r\n");
    connection.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    connection.read_to_string(&mut answer).await.unwrap();
    answer
}

#[actix_rt::test]
async fn a_node_that_stopped_by_itself_is_not_healthy() {
    let mut config = Config::new("n1").unwrap();
    config.listen = "127.0.0.1:0".parse().unwrap();
    let (fail, told) = oneshot::channel();
    let node = Node::builder().config(config).app(Nothing).discovery(Broken(told));
    let node = node.launch().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let router = admin::router(node.handle());
    actix_rt::spawn(async move { axum::serve(listener, router).await });
    let answer = get(address, "/healthz").await;
    assert!(answer.starts_with("HTTP/1.0 200") && answer.contains(r#""healthy":true"#), "{answer}");
    fail.send(()).unwrap();
    let stopped = tokio::time::timeout(Duration::from_secs(10), node.stopped()).await;
    stopped.unwrap().unwrap_err();
    for path in ["/healthz", "/readyz"] {
        let answer = get(address, path).await;
        assert!(answer.starts_with("HTTP/1.0 503"), "{path}: {answer}");
        assert!(answer.contains("this node has stopped"), "{path}: {answer}");
    }
}
