//! Three nodes in one process, with real sockets.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::time::Duration;

use futures::future::join_all;
use peer_ring::core::reconfiguration::policy::ChangeMode;
use peer_ring::{App, Config, Failure, Key, Node, NodeName, Plan, Records, Sighting, WireVersion};
use peer_ring_testkit::log::Log;
use peer_ring_testkit::ports::free_address;
use peer_ring_testkit::{PATIENCE, until_async};
use serde::{Deserialize, Serialize};

#[derive(Clone)]
struct Notes;

#[derive(Serialize, Deserialize)]
enum Note {
    Put(String, String),
    Get(String),
    Count(String),
    Explode,
    Keyless,
    Planless,
}

impl App for Notes {
    const NAME: &'static str = "notes";
    type Command = Note;
    type Reply = Option<String>;

    fn key(command: &Note) -> Key {
        match command {
            Note::Put(key, _) | Note::Get(key) | Note::Count(key) => Key::from(key),
            Note::Explode | Note::Planless => Key::from("bomb"),
            Note::Keyless => panic!("it has no key"),
        }
    }

    fn plan(&self, command: &Note) -> Plan {
        match command {
            Note::Put(..) => Plan::write(3, 2),
            Note::Get(_) => Plan::read(3, 2),
            Note::Count(_) => Plan::primary(3, 2),
            Note::Explode | Note::Keyless => Plan::write(3, 1),
            Note::Planless => panic!("it has no plan"),
        }
    }

    fn handle(&mut self, records: &mut Records<'_>, command: Note) -> Option<String> {
        match command {
            Note::Put(key, value) => {
                records.put(key, value);
                None
            }
            Note::Get(key) => {
                records.get(key).map(|value| String::from_utf8_lossy(value).into_owned())
            }
            Note::Count(key) => {
                let count = records.get_as::<u64>(&key).unwrap_or(0) + 1;
                records.put_as(&key, &count);
                Some(count.to_string())
            }
            Note::Explode | Note::Keyless | Note::Planless => panic!("on purpose"),
        }
    }
}

fn configs(count: usize) -> Vec<Config> {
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
        config
    };
    names.iter().zip(&listens).map(config).collect()
}

async fn start(config: &Config) -> Node<Notes> {
    Node::builder().config(config.clone()).app(Notes).start().await.unwrap()
}

async fn start_all(configs: &[Config]) -> Vec<Node<Notes>> {
    // Start them concurrently: founding the cluster needs all of them.
    let nodes = join_all(configs.iter().map(start)).await;
    for node in &nodes {
        ready(node).await;
    }
    nodes
}

async fn ready(node: &Node<Notes>) {
    tokio::time::timeout(Duration::from_secs(10), node.ready()).await.unwrap();
}

fn put(key: &str, value: &str) -> Note {
    Note::Put(key.to_owned(), value.to_owned())
}

fn get(key: &str) -> Note {
    Note::Get(key.to_owned())
}

#[actix_rt::test]
async fn what_one_node_was_told_every_node_knows() {
    let nodes = start_all(&configs(3)).await;
    for index in 0..100 {
        let key = format!("key-{index}");
        nodes[index % 3].ask(put(&key, "value")).await.unwrap();
        let answer = nodes[(index + 1) % 3].ask(get(&key)).await.unwrap();
        assert_eq!(answer.as_deref(), Some("value"));
    }
    for node in &nodes {
        assert_eq!(node.handle().stats().await.shards.table.records, 100);
    }
}

/// The wire version of a node's links, by peer.
async fn spoken(node: &Node<Notes>) -> BTreeMap<String, WireVersion> {
    let links = node.handle().stats().await.links;
    links.into_iter().map(|link| (link.peer.to_string(), link.wire)).collect()
}

#[actix_rt::test]
async fn nodes_of_two_releases_work_together_and_each_pair_speaks_what_both_know() {
    let mut configs = configs(3);
    configs[1].links.wire_max = WireVersion::V1;
    let nodes = start_all(&configs).await;
    for index in 0..30 {
        let key = format!("key-{index}");
        nodes[index % 3].ask(put(&key, "value")).await.unwrap();
        let answer = nodes[(index + 1) % 3].ask(get(&key)).await.unwrap();
        assert_eq!(answer.as_deref(), Some("value"));
    }
    let big = "x".repeat(1024 * 1024);
    nodes[1].ask(put("big", &big)).await.unwrap();
    assert_eq!(nodes[2].ask(get("big")).await.unwrap(), Some(big));
    let (old, new) = (WireVersion::V1, WireVersion::NEWEST);
    let pairs =
        |peers: [(&str, WireVersion); 2]| peers.map(|(name, v)| (name.to_owned(), v)).into();
    assert_eq!(spoken(&nodes[0]).await, pairs([("n2", old), ("n3", new)]));
    assert_eq!(spoken(&nodes[1]).await, pairs([("n1", old), ("n3", old)]));
}

#[actix_rt::test]
async fn a_cluster_is_upgraded_node_by_node_and_keeps_what_it_holds() {
    let mut configs = configs(3);
    configs.iter_mut().for_each(|config| config.links.wire_max = WireVersion::V1);
    let mut nodes = start_all(&configs).await;
    for (round, config) in configs.iter_mut().enumerate() {
        nodes[0].ask(put(&format!("key-{round}"), "value")).await.unwrap();
        nodes.remove(0).stop().await;
        config.links.wire_max = WireVersion::NEWEST;
        let upgraded = start(config).await;
        ready(&upgraded).await;
        nodes.push(upgraded);
    }
    for node in &nodes {
        for round in 0..3 {
            let answer = node.ask(get(&format!("key-{round}"))).await.unwrap();
            assert_eq!(answer.as_deref(), Some("value"));
        }
        assert!(spoken(node).await.values().all(|wire| *wire == WireVersion::NEWEST));
    }
}

#[actix_rt::test]
async fn a_counter_of_the_owner_counts_every_request_once() {
    let nodes = start_all(&configs(3)).await;
    for count in 1..=30 {
        let answer = nodes[count % 3].ask(Note::Count("hits".to_owned())).await.unwrap();
        assert_eq!(answer, Some(count.to_string()));
    }
}

#[actix_rt::test]
async fn a_node_that_restarts_empty_is_filled_before_it_counts() {
    let configs = configs(3);
    let mut nodes = start_all(&configs).await;
    for index in 0..200 {
        nodes[0].ask(put(&format!("key-{index}"), "value")).await.unwrap();
    }
    nodes.pop().unwrap().stop().await;
    nodes[1].ask(put("late", "value")).await.unwrap();
    let back = start(&configs[2]).await;
    ready(&back).await;
    assert_eq!(back.handle().stats().await.shards.table.records, 201);
    let answer = back.ask(get("late")).await.unwrap();
    assert_eq!(answer.as_deref(), Some("value"));
}

async fn replicated(node: &Node<Notes>) {
    until_async("it has its data", PATIENCE, async || node.handle().replicated().await.is_ok())
        .await;
}

#[actix_rt::test]
async fn only_one_of_three_nodes_holds_a_reservation_to_stop() {
    let nodes = start_all(&configs(3)).await;
    join_all(nodes.iter().map(replicated)).await;
    let (first, second, span) = (nodes[0].handle(), nodes[1].handle(), Duration::from_secs(600));
    assert_eq!((first.reserve_stop(span).await, first.reserve_stop(span).await), (Ok(()), Ok(())));
    let refusal = second.reserve_stop(span).await.unwrap_err();
    assert_eq!(refusal.to_string(), "n1 is leaving, or about to stop");
    assert_eq!((second.safe_to_stop().await, first.reserve_stop(span).await), (Ok(()), Ok(())));
}

#[actix_rt::test]
async fn a_member_on_an_older_wire_is_not_taken_for_one_that_stops() {
    let mut configs = configs(3);
    configs[2].links.wire_max = WireVersion::V5;
    let nodes = start_all(&configs).await;
    join_all(nodes.iter().map(replicated)).await;
    let span = Duration::from_secs(600);
    assert_eq!(nodes[2].handle().reserve_stop(span).await, Ok(()));
    assert_eq!(nodes[0].handle().reserve_stop(span).await, Ok(()));
    let refusal = nodes[1].handle().reserve_stop(span).await.unwrap_err();
    assert_eq!(refusal.to_string(), "n1 is leaving, or about to stop");
}

#[actix_rt::test]
async fn a_node_without_a_directory_hands_off_when_it_stops_if_enough_others_stay() {
    let mut nodes = start_all(&configs(4)).await;
    join_all(nodes.iter().map(replicated)).await;
    for _ in 0..2 {
        nodes.pop().unwrap().stop().await;
        assert_eq!(nodes[0].handle().view().ring.as_ref().unwrap().members().len(), 3);
    }
    assert_eq!(nodes[0].handle().can_serve(), Ok(()));
    nodes.pop().unwrap().stop().await;
    assert!(nodes[0].handle().can_serve().unwrap_err().to_string().contains("no majority"));
}

#[actix_rt::test]
async fn a_node_that_is_stopped_while_it_waits_to_join_withdraws_first() {
    let mut configs = configs(2);
    configs[0].members.truncate(1);
    configs.iter_mut().for_each(|it| it.changes.mode = ChangeMode::Manual);
    let member = start_all(&configs[..1]).await.remove(0);
    let joiner = start(&configs[1]).await;
    while joiner.handle().view().ring.is_none() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    joiner.hand_over().await;
    assert!(joiner.handle().has_left());
    joiner.stop().await;
    member.ask(put("a", "b")).await.unwrap();
}

#[actix_rt::test]
async fn a_node_that_cannot_hand_off_stops_only_after_the_one_that_does() {
    let mut nodes = start_all(&configs(4)).await;
    join_all(nodes.iter().map(replicated)).await;
    let (first, second) = (nodes.pop().unwrap(), nodes.pop().unwrap());
    let stop_second = async {
        while second.handle().replicated().await.is_ok() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        second.stop().await;
    };
    futures::join!(first.stop(), stop_second);
    assert_eq!(nodes[0].handle().view().ring.as_ref().unwrap().members().len(), 3);
    nodes[0].ask(put("a", "b")).await.unwrap();
}

#[actix_rt::test]
async fn with_two_of_three_nodes_down_a_quorum_write_says_how_many_acknowledged() {
    let mut nodes = start_all(&configs(3)).await;
    nodes.pop().unwrap().stop().await;
    nodes.pop().unwrap().stop().await;
    let failure = nodes[0].ask(put("a", "b")).await.unwrap_err();
    let wanted = Failure::QuorumNotMet { acked: 1, wanted: 2, may_have_happened: true };
    assert_eq!(failure, wanted);
}

#[actix_rt::test]
async fn a_big_value_travels_in_pieces() {
    let nodes = start_all(&configs(3)).await;
    let big = "x".repeat(9 * 1024 * 1024);
    nodes[0].ask(put("big", &big)).await.unwrap();
    assert_eq!(nodes[1].ask(get("big")).await.unwrap(), Some(big));
}

#[actix_rt::test]
async fn a_key_that_was_stored_without_a_limit_reaches_a_node_that_joins() {
    let (configs, data, key) = (configs(2), tempfile::tempdir().unwrap(), "k".repeat(300_000));
    let mut alone = configs[0].clone();
    alone.members.truncate(1);
    alone.data = Some(data.path().to_owned());
    let mut earlier = alone.clone();
    earlier.limits.key_bytes_max = usize::MAX;
    let node = start_all(&[earlier]).await.remove(0);
    node.ask(Note::Count(key.clone())).await.unwrap();
    node.stop().await;

    alone.members.clone_from(&configs[1].members);
    let first = start(&alone).await;
    let second = start(&configs[1]).await;
    let has_it = async || second.handle().stats().await.shards.table.records == 1;
    until_async("it has the record", PATIENCE, has_it).await;
    replicated(&first).await;
    assert_eq!(second.ask(Note::Count(key)).await.unwrap().as_deref(), Some("2"));
}

#[actix_rt::test]
async fn an_app_that_panics_fails_its_command_and_no_node() {
    let nodes = start_all(&configs(3)).await;
    for node in nodes.iter().cycle().take(9) {
        assert_eq!(node.ask(Note::Explode).await.unwrap_err(), Failure::Panicked);
    }
    for node in &nodes {
        node.ask(put("key", "value")).await.unwrap();
        assert!(node.handle().stats().await.shards.failures.contains(&("panicked", 3)));
    }
}

#[actix_rt::test]
async fn a_command_whose_key_or_plan_panics_fails_and_the_log_names_it() {
    let nodes = start_all(&configs(1)).await;
    let log = Log::start();
    assert_eq!(nodes[0].ask(Note::Keyless).await, Err(Failure::Panicked));
    assert_eq!(nodes[0].ask(Note::Planless).await, Err(Failure::Panicked));
    nodes[0].ask(put("key", "value")).await.unwrap();
    let text = log.text();
    assert!(text.contains(r"command=\x04") && text.contains("it has no key"), "{text}");
}

#[actix_rt::test]
async fn a_port_in_use_is_named() {
    let mut config = Config::new("n1").unwrap();
    let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    config.listen = taken.local_addr().unwrap();
    let error = Node::builder().config(config.clone()).app(Notes).start().await.err().unwrap();
    let text = error.to_string();
    assert!(text.starts_with(&format!("cannot listen for peers on {}", config.listen)), "{text}");
}

#[actix_rt::test]
async fn every_partition_is_asked_and_each_key_has_one_primary() {
    let nodes = start_all(&configs(3)).await;
    nodes[0].ask(put("a", "1")).await.unwrap();
    let replies = nodes[1].handle().ask_each(Note::Get("a".to_owned())).await;
    let partitions = nodes[1].handle().view().ring.as_ref().unwrap().partitions().count();
    assert_eq!(replies.len(), partitions as usize);
    let found = replies.into_iter().filter(|reply| reply.as_ref().unwrap().is_some());
    assert_eq!(found.count(), 1, "it lies in one of them");
    for key in ["a", "b", "c"] {
        let primaries = nodes.iter().filter(|node| node.handle().is_primary_of(key)).count();
        assert_eq!(primaries, 1, "{key}");
    }
}

/// Addresses are the paths of Unix sockets.
struct Unix(tokio::net::UnixListener);

impl peer_ring::Transport for Unix {
    type Stream = tokio::net::UnixStream;

    async fn connect(&self, address: &str) -> std::io::Result<Self::Stream> {
        Self::Stream::connect(address).await
    }

    async fn accept(&self) -> std::io::Result<Self::Stream> {
        Ok(self.0.accept().await?.0)
    }
}

#[actix_rt::test]
async fn nodes_replicate_and_recover_over_a_transport_of_their_program() {
    let (folder, mut configs) = (tempfile::tempdir().unwrap(), configs(3));
    let path = |name: &NodeName| folder.path().join(name.as_str());
    for member in configs.iter_mut().flat_map(|config| &mut config.members) {
        member.address = path(&member.name).display().to_string();
    }
    let start = async |config: &Config| {
        std::fs::remove_file(path(&config.name)).ok();
        let transport = Unix(tokio::net::UnixListener::bind(path(&config.name)).unwrap());
        let node = Node::builder()
            .config(config.clone())
            .transport(transport)
            .app(Notes)
            .start()
            .await
            .unwrap();
        ready(&node).await;
        node
    };
    let mut nodes = join_all(configs.iter().map(&start)).await;
    assert!(TcpListener::bind(configs[0].listen).is_ok(), "no node listens on TCP");
    for key in 0..200 {
        nodes[0].ask(put(&key.to_string(), &"x".repeat(10_000))).await.unwrap();
    }
    nodes.pop().unwrap().stop().await;
    assert_eq!(start(&configs[2]).await.handle().stats().await.shards.table.records, 200);
}

#[actix_rt::test]
async fn a_sidecar_founds_nothing_and_stops_when_its_cluster_is_founded_anew() {
    let mut configs = configs(2);
    configs.iter_mut().for_each(|config| config.changes.bootstrap_expect = Some(2));
    // It even has the name of a member.
    let mut config = Config { is_sidecar: true, ..configs[1].clone() };
    config.links.conflict_timeout = Duration::from_millis(200);
    config.links.backoff_max = Duration::from_millis(100);
    let sidecar = Node::builder().config(config).app(Notes).launch().unwrap();
    configs[0].members.truncate(1);
    let alone = Node::builder().config(configs[0].clone()).app(Notes).launch().unwrap();
    assert!(tokio::time::timeout(Duration::from_secs(1), alone.until_ring()).await.is_err());

    let nodes = [start(&configs[1]).await, alone];
    ready(&sidecar).await;
    sidecar.ask(put("key", "value")).await.unwrap();
    assert_eq!(sidecar.ask(Note::Count("count".into())).await.unwrap().as_deref(), Some("1"));
    assert_eq!(nodes[0].ask(get("key")).await.unwrap().as_deref(), Some("value"));
    assert_eq!(sidecar.handle().view().ring.as_ref().unwrap().members().len(), 2);

    join_all(nodes.map(Node::stop)).await;
    let _nodes = start_all(&configs).await;
    let stopped = tokio::time::timeout(Duration::from_secs(10), sidecar.stopped()).await.unwrap();
    assert!(matches!(stopped, Err(peer_ring::NodeFailure::Refused { .. })), "{stopped:?}");
}
