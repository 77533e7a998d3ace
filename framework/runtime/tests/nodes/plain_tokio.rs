//! A node in a plain tokio program that has no actix system.

use peer_ring::{App, Config, Key, Node, Plan, Records};

#[derive(Clone)]
struct Hits;

impl App for Hits {
    const NAME: &'static str = "hits";
    type Command = String;
    type Reply = u64;

    fn key(page: &String) -> Key {
        Key::from(page)
    }

    fn plan(&self, _: &String) -> Plan {
        Plan::primary(3, 2)
    }

    fn handle(&mut self, records: &mut Records<'_>, page: String) -> u64 {
        let hits = records.get_as::<u64>(&page).unwrap_or(0) + 1;
        records.put_as(&page, &hits);
        hits
    }
}

async fn count_to_two() {
    let mut config = Config::new("n1").unwrap();
    config.listen = "127.0.0.1:0".parse().unwrap();
    let node = Node::builder().config(config).app(Hits).start().await.unwrap();
    node.ready().await;
    assert_eq!(node.ask("home".to_owned()).await, Ok(1));
    let handle = node.handle();
    let elsewhere = tokio::spawn(async move { handle.ask("home".to_owned()).await });
    assert_eq!(elsewhere.await.unwrap(), Ok(2));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_runs_beside_tasks_on_many_threads() {
    count_to_two().await;
    count_to_two().await;
}

#[tokio::test]
async fn a_node_runs_beside_tasks_on_one_thread() {
    count_to_two().await;
}
