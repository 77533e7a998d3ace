//! Two copies of a web service that keep one rate limit between them.
//!
//! Run it with `cargo run -p peer-ring-examples --bin rate_limit`. Three nodes hold the budgets. Each copy of
//! the service has a sidecar node in its own process, and a tower layer in front of its routes. Clients ask
//! both as fast as they can, and a node is stopped on the way. No second has more than the limit.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant, SystemTime};

use axum::Router;
use axum::extract::Request;
use axum::routing::get;
use futures::future::try_join_all;
use peer_ring::discovery::Addresses;
use peer_ring::{Config, Node, NodeName, Sighting};
use peer_ring_limiter::{Budgets, Limit, LimitLayer, Limiter, Mode, Target};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

const MEMBERS: [(&str, &str); 3] =
    [("n1", "127.0.0.1:7721"), ("n2", "127.0.0.1:7722"), ("n3", "127.0.0.1:7723")];
const EACH_SECOND: u64 = 200;

/// Starts a copy of the service.
async fn service() -> anyhow::Result<(Node<Budgets>, SocketAddr)> {
    let mut config = Config::new("service")?;
    (config.is_sidecar, config.listen) = (true, "127.0.0.1:0".parse()?);
    let members = Addresses::new(MEMBERS.map(|(_, address)| address));
    let sidecar = Node::builder().config(config).discovery(members).app(Budgets).start().await?;

    let limit = Limit::of(EACH_SECOND, "second".parse()?).mode(Mode::Leased).build()?;
    let by_user = move |request: &Request| {
        let user = request.headers().get("user").map(|user| user.as_bytes());
        Some(Target::new(user.unwrap_or_default(), limit.clone()))
    };
    let routes = Router::new()
        .route("/", get(async || ()))
        .layer(LimitLayer::new(Limiter::new(sidecar.handle()), by_user));

    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(axum::serve(listener, routes).into_future());
    Ok((sidecar, address))
}

/// Sends requests until `end`. Returns the second and the status of each that began and ended in one second.
async fn client(service: SocketAddr, end: Instant) -> anyhow::Result<Vec<(u64, u16)>> {
    let second = || SystemTime::UNIX_EPOCH.elapsed().map(|time| time.as_secs());
    let (mut stream, mut answers) =
        (BufReader::new(TcpStream::connect(service).await?), Vec::new());
    while Instant::now() < end {
        let (began, mut head) = (second()?, String::new());
        stream.write_all(b"GET / HTTP/1.1\r\nhost: shop\r\nuser: ann\r\n\r\n").await?;
        while !head.ends_with("\r\n\r\n") {
            anyhow::ensure!(stream.read_line(&mut head).await? > 0, "the service has hung up");
        }
        if second()? == began {
            answers.push((began, head[9..12].parse()?));
        }
    }
    Ok(answers)
}

/// How many requests of each second had each status.
async fn run() -> anyhow::Result<BTreeMap<u64, BTreeMap<u16, u64>>> {
    let mut starting = Vec::new();
    for (name, address) in MEMBERS {
        let mut config = Config::new(name)?;
        config.listen = address.parse()?;
        for (name, address) in MEMBERS {
            config.members.push(Sighting::new(NodeName::new(name)?, address));
        }
        starting.push(Node::builder().config(config).app(Budgets).start());
    }
    let (mut nodes, services) =
        (try_join_all(starting).await?, try_join_all([service(), service()]).await?);
    let end = Instant::now() + Duration::from_secs(5);
    let clients = services.iter().cycle().take(8).map(|(_, address)| client(*address, end));
    let stop_one = async {
        tokio::time::sleep(Duration::from_secs(2)).await;
        nodes.remove(0).stop_for_a_while().await;
    };
    let mut seconds = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (second, status) in tokio::join!(try_join_all(clients), stop_one).0?.concat() {
        *seconds.entry(second).or_default().entry(status).or_default() += 1;
    }
    Ok(seconds)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    for (statuses, second) in run().await?.values().zip(1..) {
        let shown: Vec<_> =
            statuses.iter().map(|(status, count)| format!("{count} times {status}")).collect();
        println!("second {second}: {}", shown.join(", "));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn no_second_has_more_than_the_limit() {
        let seconds = run().await.unwrap();
        let most = |status| seconds.values().filter_map(|it| it.get(&status)).max().copied();
        assert!((EACH_SECOND * 3 / 4..=EACH_SECOND).contains(&most(200).unwrap()), "{seconds:?}");
        assert!(most(429).is_some(), "{seconds:?}");
    }
}
