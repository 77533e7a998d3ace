//! In-process nodes with real sockets, for tests that act as clients.

use std::any::Any;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use actix_rt::System;
use futures::future::join_all;
use peer_ring::{Config, Node, NodeName, Sighting};
use peer_ring_kv::Kv;
use peer_ring_kv::fronts::{FrontConfig, HttpConfig, RedisConfig, Serving, serve};
use peer_ring_testkit::PATIENCE;
use peer_ring_testkit::http::Client;
use peer_ring_testkit::ports::free_address;
use tokio::sync::RwLock;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// The nodes of one cluster. They stop on drop.
pub struct World {
    /// Where each node's Redis front listens.
    pub redis: Vec<SocketAddr>,
    /// Where each node's HTTP front listens.
    pub http: Vec<SocketAddr>,
    orders: UnboundedSender<Order>,
    thread: Option<JoinHandle<()>>,
    _machine: Box<dyn Any + Send + Sync>,
}

/// A time of expiry, in seconds since 1970. Unlike the time that is left, it reads the same however slow a test is.
pub const LATER: &str = "4102444800";

/// The clusters of this process share the machine, unless one needs all of it.
static MACHINE: LazyLock<Arc<RwLock<()>>> = LazyLock::new(Arc::default);

enum Order {
    /// Stop this node as an operator would, and signal completion.
    Stop(usize, mpsc::Sender<()>),
}

impl World {
    /// A ready cluster of `nodes` nodes.
    pub fn start(nodes: usize, fronts: FrontConfig) -> Self {
        Self::with(nodes, Kv::default(), fronts)
    }

    /// One node with the defaults, except that it may be flushed.
    pub fn alone() -> Self {
        Self::start(1, fronts())
    }

    /// As [`World::alone`], for a static. It never stops, so nobody waits for that.
    pub fn lasting() -> Self {
        let mut world = Self::alone();
        world._machine = Box::new(());
        world
    }

    /// A cluster of `nodes` nodes that run `kv`.
    pub fn with(nodes: usize, kv: Kv, fronts: FrontConfig) -> Self {
        // Redis's benchmark asks for 50,000 records at once, and waits for as long as it takes.
        Self::within(Duration::from_secs(20), nodes, kv, fronts)
    }

    /// Like `with`, with a request timeout of `timeout`.
    pub fn within(timeout: Duration, nodes: usize, kv: Kv, fronts: FrontConfig) -> Self {
        Self::on(
            Box::new(wait_for(|| MACHINE.clone().try_read_owned().ok())),
            timeout,
            nodes,
            kv,
            fronts,
        )
    }

    /// Three nodes that have the machine to themselves, for a test that bounds how long much work takes.
    pub fn undisturbed(timeout: Duration) -> Self {
        let machine = wait_for(|| MACHINE.clone().try_write_owned().ok());
        Self::on(Box::new(machine), timeout, 3, Kv::default(), fronts())
    }

    fn on(
        _machine: Box<dyn Any + Send + Sync>,
        timeout: Duration,
        nodes: usize,
        kv: Kv,
        fronts: FrontConfig,
    ) -> Self {
        let (orders, received) = unbounded_channel();
        let (started, ready) = mpsc::channel();
        let thread = std::thread::spawn(move || {
            System::new().block_on(run(configs(nodes, timeout), kv, fronts, started, received));
        });
        let (redis, http) = ready.recv_timeout(PATIENCE).expect("the nodes start");
        Self { redis, http, orders, thread: Some(thread), _machine }
    }

    /// A metric of one node, by its name and labels.
    pub fn metric(&self, node: usize, name: &str) -> u64 {
        Client::new(self.http[node]).metric(&format!("peer_ring_{name}")).unwrap()
    }

    /// The sum of a metric over all its labels.
    pub fn metric_sum(&self, node: usize, name: &str) -> u64 {
        let page = Client::new(self.http[node]).get("/metrics").unwrap().body;
        let lines = page.lines().filter(|line| line.starts_with(&format!("peer_ring_{name}")));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
    }

    /// Stops one node.
    pub fn stop(&self, node: usize) {
        self.begin_stop(node).recv_timeout(PATIENCE).expect("it stops");
    }

    /// Starts to stop one node. The receiver signals completion.
    pub fn begin_stop(&self, node: usize) -> mpsc::Receiver<()> {
        let (done, wait) = mpsc::channel();
        self.orders.send(Order::Stop(node, done)).expect("the world still turns");
        wait
    }
}

/// Polls for a lock. A queued writer would block a test that has one cluster and starts another.
fn wait_for<T>(try_lock: impl Fn() -> Option<T>) -> T {
    loop {
        match try_lock() {
            Some(guard) => return guard,
            None => std::thread::sleep(Duration::from_millis(20)),
        }
    }
}

impl Drop for World {
    fn drop(&mut self) {
        let (nobody, _) = unbounded_channel();
        drop(std::mem::replace(&mut self.orders, nobody));
        if let Some(thread) = self.thread.take() {
            assert!(thread.join().is_ok() || std::thread::panicking(), "the nodes panicked");
        }
    }
}

/// Both fronts, on any free ports.
pub fn fronts() -> FrontConfig {
    let listen = "127.0.0.1:0".to_owned();
    let redis = RedisConfig { listen: listen.clone(), allow_flush: true, ..RedisConfig::default() };
    let http = HttpConfig { listen, ..HttpConfig::default() };
    FrontConfig { redis: Some(redis), http: Some(http), ..FrontConfig::default() }
}

type Started = (Vec<SocketAddr>, Vec<SocketAddr>);

async fn run(
    configs: Vec<Config>,
    kv: Kv,
    fronts: FrontConfig,
    started: mpsc::Sender<Started>,
    mut orders: UnboundedReceiver<Order>,
) {
    let mut running = Vec::new();
    // Start the nodes concurrently: the cluster forms only when all are up.
    let start = |config| Node::builder().config(config).app(kv.clone()).start();
    for node in join_all(configs.into_iter().map(start)).await {
        let node = node.unwrap();
        let serving = serve(node.handle(), fronts.clone()).await.unwrap();
        running.push(Some((node, serving)));
    }
    for (node, _) in running.iter().flatten() {
        node.ready().await;
    }
    let all = || running.iter().flatten();
    let redis = all().filter_map(|(_, serving)| serving.redis()).collect();
    let http = all().filter_map(|(_, serving)| serving.http()).collect();
    started.send((redis, http)).unwrap();
    while let Some(Order::Stop(node, done)) = orders.recv().await {
        stop(running[node].take()).await;
        let _ = done.send(());
    }
    for node in running {
        stop(node).await;
    }
}

async fn stop(node: Option<(Node<Kv>, Serving)>) {
    if let Some((node, serving)) = node {
        serving.stop().await;
        node.stop().await;
    }
}

fn configs(count: usize, timeout: Duration) -> Vec<Config> {
    let names: Vec<_> = (1..=count).map(|index| format!("n{index}")).collect();
    let listens: Vec<_> = names.iter().map(|_| free_address()).collect();
    let member = |(name, listen): (&String, &SocketAddr)| {
        Sighting::new(NodeName::new(name).unwrap(), listen.to_string())
    };
    let members: Vec<_> = names.iter().zip(&listens).map(member).collect();
    let config = |(name, listen): (&String, &SocketAddr)| {
        let mut config = Config::new(name).unwrap();
        config.listen = *listen;
        config.members.clone_from(&members);
        config.threads = 2;
        config.timeout = timeout;
        config.stop_grace = Duration::from_millis(500);
        config
    };
    names.iter().zip(&listens).map(config).collect()
}
