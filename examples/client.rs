//! A program that uses the key-value store without being a member. Try it beside `peer-ring dev`:
//!
//! ```sh
//! cargo run -p peer-ring-examples --bin client -- dev 127.0.0.1:7601 1000
//! ```
//!
//! It takes an order exactly once, and then writes and reads so many keys, one after the other.

use anyhow::{Context, ensure};
use peer_ring_kv::Ttl;
use peer_ring_kv::change::{Change, Edit};
use peer_ring_kv::client::Remote;

#[actix_rt::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let [cluster, member, keys] =
        arguments.first_chunk().context("usage: client CLUSTER HOST:PORT KEYS")?;
    let store = Remote::to([member]).cluster(cluster).connect().await?;

    // With an id, a change may be sent again after an error that leaves its outcome unknown.
    let order = Change::new(Edit::Increment { by: 1, expires: None }).with_id("order-17");
    for _ in 0..2 {
        let orders =
            store.change("orders", order.clone()).await?.found.context("it has a value")?;
        println!("orders: {}", String::from_utf8_lossy(&orders.value));
    }

    for number in 0..keys.parse::<u32>()? {
        let key = format!("key:{number}");
        store.put(key.clone(), "value", Ttl::Never).await?;
        ensure!(store.get(key).await?.is_some_and(|found| found.value == "value"));
    }
    println!("{keys} keys are written and read");
    store.close().await;
    Ok(())
}
