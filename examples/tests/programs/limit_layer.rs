//! The rate limiter's tower layer, in front of an axum router.

use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::routing::get;
use futures::future::join_all;
use peer_ring::{Config, Node};
use peer_ring_limiter::{Budgets, LimitBuilder, LimitLayer, Limiter, Target};
use peer_ring_testkit::{PATIENCE, until_async};
use tower_service::Service;

const WORK: Duration = Duration::from_millis(300);

#[tokio::test]
async fn requests_wait_their_turn_keep_their_slots_and_fail_as_told() -> anyhow::Result<()> {
    let mut config = Config::new("n1")?;
    config.listen = "127.0.0.1:0".parse()?;
    let node = Node::builder().config(config).app(Budgets).start().await?;
    // The query is the limit, and its own key.
    let target = |query: &str| {
        let settings = query.split('&').filter_map(|pair| pair.split_once('='));
        Some(Target::new(query, LimitBuilder::parse(settings).ok()?))
    };
    let limiter = Limiter::new(node.handle());
    let layer =
        LimitLayer::new(limiter.clone(), move |request: &Request| target(request.uri().query()?));
    let (began_work, mut works) = tokio::sync::watch::channel(0);
    let work = async move || {
        began_work.send_modify(|count| *count += 1);
        tokio::time::sleep(WORK).await;
    };
    let routes = Router::new().route("/", get(work));
    let (closed, open) = (routes.clone().layer(layer.clone()), routes.layer(layer.failing_open()));
    let statuses = async |routes: &Router, query: &str, count| {
        let call =
            |_| routes.clone().call(Request::get(format!("/{query}")).body(Body::empty()).unwrap());
        let answers = join_all((0..count).map(call)).await;
        let mut statuses: Vec<_> =
            answers.into_iter().map(|it| it.unwrap().status().as_u16()).collect();
        statuses.sort_unstable();
        statuses
    };

    let slots = "?algorithm=concurrency&limit=2&period=1h";
    assert_eq!(statuses(&closed, slots, 3).await, [200, 200, 429]);
    let of_slots = target(&slots[1..]).unwrap();
    let are_free = async || limiter.peek(&of_slots, 0).await.unwrap().remaining == 2;
    until_async("the slots are free", PATIENCE, are_free).await;
    tokio::select! {
        biased;
        _ = works.wait_for(|count| *count == 4) => {}
        _ = statuses(&closed, slots, 2) => panic!("they were to be abandoned at their work"),
    }
    until_async("abandoned requests release their slots", PATIENCE, are_free).await;
    assert_eq!(statuses(&closed, slots, 2).await, [200, 200]);

    let began = Instant::now();
    assert_eq!(
        statuses(&closed, "?algorithm=leaky-bucket&limit=2&period=1s", 3).await,
        [200, 200, 429]
    );
    assert!(began.elapsed() > WORK * 2);

    let request = Request::get("/?limit=2&period=1s&algorithm=gcra").body(Body::empty())?;
    assert_eq!(closed.clone().call(request).await?.headers()["ratelimit"], r#""default";r=1;t=1"#);
    let shadow = statuses(&closed, "?algorithm=leaky-bucket&limit=2&period=1h&shadow=true", 3);
    assert_eq!(tokio::time::timeout(Duration::from_secs(60), shadow).await?, [200; 3]);
    assert_eq!(statuses(&open, &format!("{slots}&{}", "x".repeat(2_000)), 1).await, [400]);

    node.stop().await;
    assert_eq!(statuses(&closed, "", 1).await, [200]);
    assert_eq!(
        (statuses(&closed, slots, 1).await, statuses(&open, slots, 1).await),
        (vec![503], vec![200])
    );
    Ok(())
}
