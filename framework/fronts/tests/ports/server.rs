//! A node with real sockets, whose only app counts, and has a module.

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use actix_rt::System;
use axum::Router;
use axum::routing::{get, post};
use peer_ring::security::Rights;
use peer_ring::{App, Config, Handle, Key, Node, Plan, Records};
use peer_ring_fronts::{
    CommandSpec, FrontConfig, FrontSecurity, HttpConfig, KeyPositions, Limits, Module,
    RedisCommand, RedisConfig, Replies, Request, ServeError, serve,
};
use peer_ring_testkit::PATIENCE;
use peer_ring_testkit::http::Client;
use tokio::sync::oneshot;

/// A running node. It stops on drop.
pub struct Server {
    pub redis: SocketAddr,
    pub http: SocketAddr,
    pub operate: Option<SocketAddr>,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl Server {
    pub fn start() -> Self {
        Self::limited(Limits::default())
    }

    pub fn limited(limits: Limits) -> Self {
        Self::with(FrontConfig { limits, ..config() }, FrontSecurity::default()).unwrap()
    }

    pub fn with(config: FrontConfig, security: FrontSecurity) -> Result<Self, ServeError> {
        let ((stop, stopped), (started, addresses)) = (oneshot::channel::<()>(), mpsc::channel());
        let run = async move {
            let mut own = Config::new("n1").unwrap();
            (own.listen, own.threads) = ("127.0.0.1:0".parse().unwrap(), 2);
            let node = Node::builder().config(own).app(Counters).start().await.unwrap();
            node.ready().await;
            match serve(node.handle(), config, security, vec![module(&node.handle())]).await {
                Ok(serving) => {
                    started.send(Ok((serving.redis(), serving.http(), serving.operate()))).unwrap();
                    _ = stopped.await;
                    serving.stop().await;
                }
                Err(error) => started.send(Err(error)).unwrap(),
            }
            node.stop().await;
        };
        let thread = std::thread::spawn(move || System::new().block_on(run));
        let (redis, http, operate) = addresses.recv_timeout(PATIENCE).expect("the node starts")?;
        Ok(Self {
            redis: redis.unwrap(),
            http: http.unwrap(),
            operate,
            running: Some((stop, thread)),
        })
    }

    /// A metric, by its name and labels.
    pub fn metric(&self, name: &str) -> Option<u64> {
        Client::new(self.http).metric(&format!("peer_ring_kv_{name}"))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            drop(stop);
            assert!(thread.join().is_ok() || std::thread::panicking(), "the node panicked");
        }
    }
}

/// Both fronts, on any free ports.
pub fn config() -> FrontConfig {
    let listen = "127.0.0.1:0".to_owned();
    let redis = RedisConfig { listen: listen.clone(), ..RedisConfig::default() };
    let http = HttpConfig { listen, ..HttpConfig::default() };
    FrontConfig { redis: Some(redis), http: Some(http), ..FrontConfig::default() }
}

#[derive(Clone)]
struct Counters;

impl App for Counters {
    const NAME: &'static str = "counters";
    type Command = (String, i64);
    type Reply = i64;

    fn key((name, _): &Self::Command) -> Key {
        Key::from(name)
    }

    fn plan(&self, _: &Self::Command) -> Plan {
        Plan::primary(3, 2)
    }

    fn handle(&mut self, records: &mut Records<'_>, (name, by): Self::Command) -> i64 {
        let total = records.get_as::<i64>(&name).unwrap_or(0) + by;
        records.put_as(&name, &total);
        total
    }
}

/// `COUNT name` adds one, and `TOTAL name` adds nothing.
struct Add(Handle<Counters>, i64);

impl RedisCommand for Add {
    fn name(&self) -> &'static str {
        if self.1 == 0 { "total" } else { "count" }
    }

    fn spec(&self) -> CommandSpec {
        let spec = CommandSpec::new(self.name(), 2).with_keys(KeyPositions::First);
        if self.1 == 0 { spec.read_only() } else { spec }
    }

    fn rights(&self) -> Rights {
        if self.1 == 0 { Rights::READ } else { Rights::WRITE }
    }

    fn serve<'a>(
        &'a self,
        requests: &'a [Request],
        mut replies: Replies<'a>,
    ) -> Pin<Box<dyn Future<Output = ()> + 'a>> {
        Box::pin(async move {
            for request in requests {
                let name = String::from_utf8_lossy(request.get(1).unwrap()).into_owned();
                match self.0.ask((name, self.1)).await {
                    Ok(total) => replies.succeed(|writer| writer.integer(total)),
                    Err(failure) => replies.fail(&failure),
                }
            }
        })
    }
}

fn module(handle: &Handle<Counters>) -> Module {
    let mut module = Module::new(Counters::NAME);
    module.redis = vec![Arc::new(Add(handle.clone(), 1)), Arc::new(Add(handle.clone(), 0))];
    module.http =
        Router::new().route("/v1/counters/hello", get(async || "read").post(async || "written"));
    module.admin = Router::new().route("/v1/recount", post(async || "recounted"));
    module
}
