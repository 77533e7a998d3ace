//! What entities cost beside a plain app: `cargo run --release -p peer-ring-entities --example figures -- [COUNT [PART ...]]`.
//!
//! Three nodes run in this process, with data directories and default settings. The CPU time is that of all three and of
//! their callers. The parts are `calls`, `timers` and `idle`. It exits with 1 if a figure misses its bound.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use peer_ring::{App, Handle, Key, Plan, Records};
use peer_ring_entities::EntityApp;
use peer_ring_entities::prelude::*;
use peer_ring_server::RunningServer;
use peer_ring_testkit::ports::free_address;
use tokio::time::sleep;

const CALLERS: usize = 192;
const KEYS: u64 = 10_000;
/// Two of the courier's regular looks.
const IDLE_FOR: Duration = Duration::from_secs(60);

#[derive(Clone)]
struct Plain;

impl App for Plain {
    const NAME: &'static str = "plain";
    type Command = (String, u64);
    type Reply = u64;
    const HAS_QUERIES: bool = true;

    fn key((name, _): &(String, u64)) -> Key {
        Key::from(name)
    }

    fn plan(&self, _: &(String, u64)) -> Plan {
        Plan::change(3)
    }

    fn handle(&mut self, records: &mut Records<'_>, (name, by): (String, u64)) -> u64 {
        let total = records.get_as::<u64>(&name).unwrap_or(0) + by;
        records.put_as(&name, &total);
        total
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Counter {
    total: u64,
}

#[entity("counter")]
impl Counter {
    pub fn add(&mut self, by: u64) -> u64 {
        self.total += by;
        self.total
    }

    pub fn pass(&mut self, cx: &mut Cx<Self>, to: Id<Self>) {
        cx.tell(&to).add(1);
    }

    pub fn add_in(&mut self, cx: &mut Cx<Self>, ms: u64) {
        cx.timer("add", cx.now().after(Duration::from_millis(ms))).add(1);
    }
}

struct Cluster {
    nodes: Vec<RunningServer>,
    plain: Vec<Handle<Plain>>,
    remotes: Vec<Remote>,
    folder: tempfile::TempDir,
}

impl Cluster {
    async fn start(has_entities: bool) -> Result<Self> {
        let (folder, peers, mut nodes) =
            (tempfile::tempdir()?, [(); 3].map(|()| free_address()), Vec::new());
        let members =
            [0, 1, 2].map(|at| format!("{{name: n{at}, address: '{}'}}", peers[at])).join(", ");
        for (at, own) in peers.iter().enumerate() {
            let (file, data) =
                (folder.path().join(format!("{at}.yml")), folder.path().join(at.to_string()));
            let text = format!(
                "node: {{name: n{at}}}\nlisten: {{peers: '{own}', http: '127.0.0.1:0'}}\ndata: {{directory: {data:?}}}\n\
                 discovery: {{static: {{members: [{members}]}}}}\n"
            );
            std::fs::write(&file, text)?;
            let server = Server::new().config(file).variables(&[]).app(Plain);
            nodes.push(match has_entities {
                true => server.entities(Entities::new("figures").with::<Counter>()).start().await?,
                false => server.start().await?,
            });
        }
        for node in &nodes {
            node.ready().await?;
        }
        let plain = nodes.iter().map(|it| (*it.handle::<Plain>()).clone()).collect();
        let remotes = nodes
            .iter()
            .filter(|_| has_entities)
            .map(|it| Remote::new(&it.handle::<EntityApp>()))
            .collect();
        Ok(Self { nodes, plain, remotes, folder })
    }

    async fn add_plain(&self, number: u64, keys: u64) -> Result<()> {
        Ok(self.plain[number as usize % 3].ask(((number % keys).to_string(), 1)).await.map(drop)?)
    }

    fn counter(
        &self,
        number: u64,
        keys: u64,
    ) -> <Counter as Entity>::Proxy<peer_ring_entities::Through<Counter>> {
        self.remotes[number as usize % 3].entity::<Counter>((number % keys).to_string())
    }

    /// The sum of a metric over the nodes.
    async fn metric(&self, name: &str) -> f64 {
        let mut sum = 0.0;
        for node in &self.plain {
            let text = node.render_metrics().await;
            sum += text
                .lines()
                .filter_map(|it| {
                    it.strip_prefix("peer_ring_")?.strip_prefix(name)?.trim().parse::<f64>().ok()
                })
                .sum::<f64>();
        }
        sum
    }

    /// With the tombstones, since collecting them takes time too.
    async fn records(&self) -> u64 {
        let table = self.plain[0].stats().await.shards.table;
        table.records + table.tombstones
    }

    /// The CPU time of an idle minute, and whether a log was written in it.
    async fn idle(&self) -> Result<(f64, bool)> {
        // The logs are merged, and the looks slow down.
        sleep(Duration::from_secs(40)).await;
        let (before, written) = (cpu_seconds()?, last_write(self.folder.path())?);
        sleep(IDLE_FOR).await;
        Ok((cpu_seconds()? - before, last_write(self.folder.path())? > written))
    }

    async fn stop(self) {
        futures::future::join_all(self.nodes.into_iter().map(RunningServer::stop)).await;
    }
}

/// Runs `count` operations, and returns the CPU time until then.
async fn run(count: u64, operation: impl AsyncFn(u64) -> Result<()>) -> Result<f64> {
    let before = cpu_seconds()?;
    stream::iter(0..count)
        .map(|it| operation(it))
        .buffer_unordered(CALLERS)
        .try_collect::<()>()
        .await?;
    Ok(cpu_seconds()? - before)
}

/// The CPU time of one plain change and of one call, from alternating rounds. The first round warms up.
async fn plain_and_call(cluster: &Cluster, count: u64) -> Result<(f64, f64)> {
    let (mut plain, mut call) = (0.0, 0.0);
    for round in 0..6 {
        let of_plain = run(count / 10, async |it| cluster.add_plain(it, KEYS).await).await?;
        let of_call =
            run(count / 10, async |it| Ok(cluster.counter(it, KEYS).add(1).await.map(drop)?))
                .await?;
        if round > 0 {
            (plain, call) = (plain + of_plain, call + of_call);
        }
    }
    let (plain, call) = (plain / (count / 2) as f64, call / (count / 2) as f64);
    println!(
        "a plain change: {:.1} µs; a call: {:.1} µs, {:.2} times",
        plain * 1e6,
        call * 1e6,
        call / plain
    );
    Ok((plain, call))
}

async fn calls(count: u64) -> Result<bool> {
    let cluster = Cluster::start(true).await?;
    let first = plain_and_call(&cluster, count).await?;
    let (records, before) = (cluster.records().await, cpu_seconds()?);
    // No two have the same sender and receiver, which is the most work.
    let to = |it: u64| Id::new(((it + it / KEYS + 1) % KEYS).to_string());
    run(count, async |it| Ok(cluster.counter(it, KEYS).pass(to(it)).await?)).await?;
    let began = Instant::now();
    while cluster.records().await > records && began.elapsed() < Duration::from_secs(120) {
        sleep(Duration::from_millis(500)).await;
    }
    let (sent, left) =
        ((cpu_seconds()? - before) / count as f64, cluster.records().await - records);
    // The messages take minutes, in which the speed of a shared core drifts.
    let last = plain_and_call(&cluster, count).await?;
    let (plain, call) = (first.0.midpoint(last.0), first.1.midpoint(last.1));
    let message = sent - call;
    let delivered = cluster.metric("entity_messages_total").await;
    println!(
        "a message: {:.1} µs, {:.2} calls; {delivered} delivered, {left} records left",
        message * 1e6,
        message / call
    );
    cluster.stop().await;
    Ok(call <= 1.5 * plain && message <= 4.0 * call && left == 0)
}

/// Two hundred timers a second, each set two to five seconds ahead.
async fn timers() -> Result<bool> {
    const COUNT: u64 = 4_000;
    let cluster = Cluster::start(true).await?;
    run(KEYS, async |it| Ok(cluster.counter(it, KEYS).add(1).await.map(drop)?)).await?;
    let mut ticks = tokio::time::interval(Duration::from_millis(5));
    for number in 0..COUNT {
        ticks.tick().await;
        cluster.counter(number, KEYS).add_in(2_000 + number * 7_919 % 3_000).await?;
    }
    sleep(Duration::from_secs(6)).await;
    let mut share = 0.0;
    for bound in ["0.005", "0.01", "0.05"] {
        share = cluster
            .metric(&format!("entity_timer_lateness_seconds_bucket{{le=\"{bound}\"}}"))
            .await
            / COUNT as f64;
        println!("timers within {bound} s: {:.2} %", 100.0 * share);
    }
    cluster.stop().await;
    Ok(share >= 0.99)
}

async fn idle(count: u64) -> Result<bool> {
    let cluster = Cluster::start(false).await?;
    run(count, async |it| cluster.add_plain(it, count).await).await?;
    let (plain, _) = cluster.idle().await?;
    cluster.stop().await;
    let cluster = Cluster::start(true).await?;
    run(count, async |it| Ok(cluster.counter(it, count).add_in(86_400_000 + it).await?)).await?;
    let (entities, has_written) = cluster.idle().await?;
    cluster.stop().await;
    println!(
        "an idle minute: {plain:.3} s with {count} plain keys, {entities:.3} s with entities, {:.2} times; written: {has_written}",
        entities / plain
    );
    Ok(entities <= 1.5 * plain && !has_written)
}

/// Of all threads that still run.
fn cpu_seconds() -> Result<f64> {
    let mut nanoseconds = 0;
    for thread in std::fs::read_dir("/proc/self/task")? {
        let text = std::fs::read_to_string(thread?.path().join("schedstat")).unwrap_or_default();
        nanoseconds += text.split(' ').next().and_then(|it| it.parse::<u64>().ok()).unwrap_or(0);
    }
    Ok(nanoseconds as f64 / 1e9)
}

fn last_write(path: &Path) -> Result<std::time::SystemTime> {
    let mut last = path.metadata()?.modified()?;
    for entry in std::fs::read_dir(path).into_iter().flatten() {
        last = last.max(last_write(&entry?.path())?);
    }
    Ok(last)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let words = Vec::from_iter(std::env::args().skip(1));
    let count =
        words.first().map_or(Ok(1_000_000), |it| it.parse()).context("COUNT is a number")?;
    let has = |part: &str| words.len() < 2 || words.iter().any(|it| it == part);
    let held = [
        !has("calls") || calls(count).await?,
        !has("timers") || timers().await?,
        !has("idle") || idle(count).await?,
    ];
    ensure!(held == [true; 3], "a figure misses its bound");
    Ok(())
}
