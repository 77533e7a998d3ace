//! A job queue whose workers are killed.
//!
//! Run it with `cargo run -p peer-ring-examples --bin job_queue`. Three nodes keep a queue of orders. Workers take
//! them, and one of the workers is killed every few milliseconds. What it had leased goes to another when the lease
//! ends. The orders of one customer are done in order all the same, and one order that always fails ends up dead.
//!
//! A worker that dies between its work and its acknowledgement has its job done twice. So jobs must be safe to repeat.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::try_join_all;
use peer_ring::{Config, Node, NodeName, Sighting};
use peer_ring_kv::Kv;
use peer_ring_kv::client::{KvClient, Queue, Receive};
use peer_ring_kv::queue::{Message, Settings, Verdict};

const ORDERS: u32 = 200;
const CUSTOMERS: u32 = 20;

/// The orders that were done, by customer.
type Done = Arc<Mutex<BTreeMap<Vec<u8>, Vec<u32>>>>;

async fn work(orders: Queue, done: Done) -> anyhow::Result<()> {
    loop {
        for job in
            orders.receive(Receive { wait: Duration::from_secs(5), ..Receive::default() }).await?
        {
            tokio::time::sleep(Duration::from_millis(5)).await;
            let Ok(order) = String::from_utf8_lossy(&job.body).parse() else {
                orders.settle(&[job.receipt], Verdict::Nack(10)).await?;
                continue;
            };
            done.lock().expect("nobody panics").entry(job.key.to_vec()).or_default().push(order);
            orders.ack(&[job.receipt]).await?;
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let members = [("n1", "127.0.0.1:7721"), ("n2", "127.0.0.1:7722"), ("n3", "127.0.0.1:7723")];
    let mut starting = Vec::new();
    for (name, address) in members {
        let mut config = Config::new(name)?;
        config.listen = address.parse()?;
        for (name, address) in members {
            config.members.push(Sighting::new(NodeName::new(name)?, address));
        }
        starting.push(Node::builder().config(config).app(Kv::default()).start());
    }
    let nodes = try_join_all(starting).await?;
    let queues: Vec<_> =
        nodes.iter().map(|node| KvClient::new(node.handle()).queue("orders")).collect();

    let settings =
        Settings { shards: 4, visibility_ms: 300, deliveries_max: Some(20), ..Settings::default() };
    queues[0].configure(settings).await?;
    let order =
        |number: u32| Message::new(number.to_string()).with_key((number % CUSTOMERS).to_string());
    queues[0].publish((0..ORDERS).map(order).chain([Message::new("no number")]).collect()).await?;

    let (done, mut workers, mut killed) = (Done::default(), VecDeque::new(), 0);
    let mut hired =
        queues.iter().cycle().map(|queue| tokio::spawn(work(queue.clone(), done.clone())));
    workers.extend(hired.by_ref().take(6));
    while queues[0].stats().await?.groups.iter().any(|it| it.ready + it.leased + it.delayed > 0) {
        tokio::time::sleep(Duration::from_millis(40)).await;
        workers.pop_front().iter().for_each(|worker| worker.abort());
        workers.extend(hired.next());
        killed += 1;
    }

    let mut done = done.lock().expect("nobody panics").clone();
    let times: usize = done.values().map(Vec::len).sum();
    done.values_mut().for_each(Vec::dedup);
    let orders: usize = done.values().map(Vec::len).sum();
    println!(
        "{orders} of {ORDERS} orders done, in order: {}",
        done.values().all(|it| it.is_sorted())
    );
    println!("{killed} workers killed, {} orders done again", times - orders);
    for dead in queues[0].peek(10, true).await? {
        println!("dead after {} deliveries: {}", dead.receipt.delivery, dead.body.escape_ascii());
    }
    Ok(())
}
