//! `leaderless_kv`.

use std::collections::BTreeSet;
use std::process::Command;
use std::time::{Duration, Instant};

use api::cluster_client::ClusterClient;
use api::node_client::NodeClient;
use api::*;
use futures::future::join_all;
use peer_ring_testkit::ports::ips;
use peer_ring_testkit::process::Process;
use peer_ring_testkit::{PATIENCE, until_async};
use tonic::Code;
use tonic::transport::{Channel, Endpoint};
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::{ServerReflectionRequest, server_reflection_request};

use crate::harness::Http;

#[allow(missing_docs, dead_code, clippy::all, reason = "it is generated")]
pub mod api {
    tonic::include_proto!("api");
}

/// Storage nodes with the ids 0, 1 and so on. The last address is a coordinator's.
pub struct Nodes {
    ips: Vec<String>,
    folder: tempfile::TempDir,
    running: Vec<Option<Process>>,
}

impl Nodes {
    fn new(count: usize) -> Self {
        let ips = ips(count + 1);
        Self {
            running: ips.iter().map(|_| None).collect(),
            ips,
            folder: tempfile::tempdir().unwrap(),
        }
    }

    /// A cluster from the files of the first generation.
    pub fn homogeneous(count: usize) -> Self {
        let mut nodes = Self::new(count);
        (0..count).for_each(|at| nodes.start_old(at, count));
        nodes.until_replicated(count);
        nodes
    }

    fn command(&self, files: &[String]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_leaderless_kv"));
        for text in files {
            let path = tempfile::NamedTempFile::new_in(&self.folder).unwrap().keep().unwrap().1;
            std::fs::write(&path, text).unwrap();
            command.arg(path);
        }
        command.current_dir(&self.folder);
        command
    }

    fn start_old(&mut self, at: usize, count: usize) {
        let ip = &self.ips[at];
        let node = format!(
            "node: {{id: '{at}', local_address: '{ip}:65535', local_metrics_address: '{ip}:9001', \
             clock_epoch_file_path: epoch{at}, badger_db_folder: db{at}}}"
        );
        let nodes: String = (0..count)
            .map(|it| format!("{it}: {{remote_address: '{}:65535'}},", self.ips[it]))
            .collect();
        let cluster = format!("cluster: {{seed: 0, replica_count: 3, nodes: {{{nodes}}}}}");
        self.running[at] = Some(Process::start(&mut self.command(&[node, cluster])));
    }

    /// All nodes have the same file but for their metrics, and differ in their variables.
    fn start_storage(&mut self, at: usize) {
        let ip = &self.ips[at];
        let mut command = self.command(&[format!(
            "storage_node:\n  id: 77\n  bind_address: :1\n  bind_metrics_address: {ip}:9001\n"
        )]);
        command.env("NODE_ID", at.to_string()).env("BIND_ADDRESS", format!("{ip}:65535"));
        command
            .env("CLOCK_EPOCH_FILE_PATH", format!("epoch{at}"))
            .env("BADGERDB_FOLDER", format!("db{at}"));
        self.running[at] = Some(Process::start(&mut command));
    }

    /// The first storage node is found by the variables for DNS, and the others by the list.
    fn start_coordinator(&mut self, count: usize, level: usize) -> usize {
        let (at, ids) = (self.ips.len() - 1, Vec::from_iter(0..count));
        let listed: String =
            (1..count).map(|it| format!("{it}: '{}:65535',", self.ips[it])).collect();
        let mut command = self.command(&[format!(
            "coordinator_node: {{rendezvous_hashing_seed: 0, replication_level: {level}, storage_node_ids: {ids:?}, \
             bind_address: '{0}:65535', bind_metrics_address: '{0}:9001', size_of_connection_pools: 1, \
             static_service_discovery: {{{listed}}}, dns_service_discovery: {{update_interval: 10s}}}}",
            self.ips[at]
        )]);
        command
            .env("DNS_SD_STORAGE_NODE_DOMAIN", &self.ips[0])
            .env("DNS_SD_STORAGE_NODE_PORT", "65535");
        self.running[at] = Some(Process::start(&mut command));
        at
    }

    pub fn channel(&self, at: usize) -> Channel {
        Endpoint::from_shared(format!("http://{}:65535", self.ips[at])).unwrap().connect_lazy()
    }

    fn metrics(&self, at: usize) -> Http {
        Http::new(format!("{}:9001", self.ips[at]))
    }

    fn until_replicated(&self, count: usize) {
        (0..count).for_each(|at| self.metrics(at).until_replicated(count));
    }

    async fn keys(&self, at: usize) -> BTreeSet<String> {
        let mut info =
            NodeClient::new(self.channel(at)).info(InfoRequest {}).await.unwrap().into_inner();
        info.message().await.unwrap().unwrap().keys.into_iter().collect()
    }

    async fn copy(&self, at: usize, key: &str) -> Option<ClockedEntry> {
        NodeClient::new(self.channel(at))
            .get(GetRequest { key: key.into() })
            .await
            .unwrap()
            .into_inner()
            .clocked_entry
    }
}

pub async fn set(channel: &Channel, key: &str, value: &str) -> Result<(), Code> {
    let entry = Some(Entry { key: key.into(), value: value.into() });
    ClusterClient::new(channel.clone())
        .set(SetRequest { entry })
        .await
        .map(drop)
        .map_err(|it| it.code())
}

pub async fn get(channel: &Channel, key: &str) -> Result<String, Code> {
    let answer = ClusterClient::new(channel.clone()).get(GetRequest { key: key.into() }).await;
    answer.map(|it| it.into_inner().entry.unwrap().value).map_err(|it| it.code())
}

#[tokio::test]
async fn six_nodes_keep_each_key_where_the_original_would() {
    let nodes = Nodes::homogeneous(6);
    for (key, owners) in
        [("a", [0, 1, 2]), ("b", [0, 1, 4]), ("hello", [1, 4, 5]), ("key-1", [0, 1, 3])]
    {
        assert_eq!(set(&nodes.channel(2), key, "v").await, Ok(()));
        for at in 0..6 {
            until_async(key, PATIENCE, async || {
                nodes.keys(at).await.contains(key) == owners.contains(&at)
            })
            .await;
            assert_eq!(nodes.copy(at, key).await.is_some(), owners.contains(&at));
        }
    }
    until_async("no other copy", PATIENCE, async || {
        (0..6).map(|at| nodes.metrics(at).metric("records")).sum::<u64>() == 12
    })
    .await;
}

#[tokio::test]
async fn one_port_has_all_services_and_their_errors() {
    let nodes = Nodes::homogeneous(3);
    let channel = &nodes.channel(0);
    let list = ServerReflectionRequest {
        host: String::new(),
        message_request: Some(server_reflection_request::MessageRequest::ListServices(
            String::new(),
        )),
    };
    let mut reflection = ServerReflectionClient::new(channel.clone());
    let listed = reflection
        .server_reflection_info(futures::stream::iter([list]))
        .await
        .unwrap()
        .into_inner()
        .message()
        .await;
    assert!(
        ["api.Cluster", "api.Node", "api.Clock"]
            .iter()
            .all(|it| format!("{listed:?}").contains(it))
    );
    let (mut cluster, mut node) =
        (ClusterClient::new(channel.clone()), NodeClient::new(channel.clone()));
    let info = cluster.info(InfoRequest {}).await.unwrap().into_inner();
    assert_eq!((info.replication_level, info.storage_nodes[2].id.as_str()), (3, "2"));
    let health = node.health(HealthRequest {}).await.unwrap().into_inner();
    assert_eq!((health.status(), health.node_id.as_str()), (Health::Online, "0"));

    assert_eq!(get(channel, "k").await, Err(Code::NotFound));
    assert_eq!(cluster.set(SetRequest::default()).await.unwrap_err().code(), Code::InvalidArgument);
    assert_eq!(
        node.set(NodeSetRequest::default()).await.unwrap_err().code(),
        Code::InvalidArgument
    );
    assert_eq!(
        [set(channel, "", "v").await, set(channel, &"k".repeat(70_000), "v").await],
        [Err(Code::InvalidArgument); 2]
    );

    let mut set_at = async |value: &str, epoch, clock| {
        let (entry, clock) = (
            Some(Entry { key: "k".into(), value: value.into() }),
            Some(ClockValue { epoch, clock }),
        );
        node.set(NodeSetRequest { clocked_entry: Some(ClockedEntry { entry, clock }) })
            .await
            .map(drop)
            .map_err(|it| it.code())
    };
    assert_eq!([set_at("first", 2, 5).await, set_at("first", 2, 5).await], [Ok(()); 2]);
    assert_eq!(
        [set_at("older", 1, 9).await, set_at("tied", 2, 5).await],
        [Err(Code::FailedPrecondition); 2]
    );
    assert_eq!(get(&nodes.channel(1), "k").await.unwrap(), "first");
    set(channel, "k", "second").await.unwrap();
    assert_eq!(
        [set_at("late", 9, 9).await, set_at("forged", u64::MAX, 0).await],
        [Err(Code::FailedPrecondition), Err(Code::InvalidArgument)]
    );
    until_async("its copy is there", PATIENCE, async || {
        nodes.copy(0, "k").await.unwrap().entry.unwrap().value == "second"
    })
    .await;
    let ClockValue { epoch, clock } = nodes.copy(0, "k").await.unwrap().clock.unwrap();
    assert_eq!(set_at("forged", epoch, u64::MAX).await, Err(Code::InvalidArgument));
    assert_eq!(set_at("third", epoch, clock + 1).await, Ok(()));
    assert_eq!(get(&nodes.channel(1), "k").await.unwrap(), "third");

    let mut binary = binary_client::BinaryClient::new(channel.clone());
    let entry = BinaryEntry { key: "k".into(), value: vec![0xff, 0].into() };
    binary.set(entry.clone()).await.unwrap();
    assert_eq!(binary.get(GetRequest { key: "k".into() }).await.unwrap().into_inner(), entry);
    assert_eq!(get(channel, "k").await, Err(Code::FailedPrecondition));
}

#[tokio::test]
async fn a_clock_only_advances_and_its_file_serves_one_process() {
    let mut nodes = Nodes::new(1);
    let now = async |nodes: &Nodes| {
        let value = clock_client::ClockClient::new(nodes.channel(0)).get(ClockGetRequest {}).await;
        value.ok().and_then(|it| it.into_inner().value).map(|it| (it.epoch, it.clock))
    };
    nodes.start_storage(0);
    until_async("it starts", PATIENCE, async || now(&nodes).await == Some((1, 1))).await;
    for (epoch, clock) in [(12, 7), (12, 3), (4, 99)] {
        let request = ClockSetRequest { value: Some(ClockValue { epoch, clock }) };
        clock_client::ClockClient::new(nodes.channel(0)).set(request).await.unwrap();
        assert_eq!(now(&nodes).await, Some((12, 7)));
    }
    let first = nodes.running[0].take();
    nodes.start_storage(0);
    let (code, said) = nodes.running[0].take().unwrap().ended(PATIENCE);
    assert!(code != Some(0) && said.contains("another process has it"), "{said}");
    drop(first);
    nodes.start_storage(0);
    until_async("the next epoch", PATIENCE, async || now(&nodes).await == Some((13, 1))).await;
}

#[tokio::test]
async fn a_coordinator_serves_while_any_one_storage_node_is_away_and_keys_move_to_a_new_one() {
    let mut nodes = Nodes::new(4);
    let at = nodes.start_coordinator(2, 3);
    let (code, said) = nodes.running[at].take().unwrap().ended(PATIENCE);
    assert!(code != Some(0) && said.contains("replication_level is 3, but there are 2 nodes"));

    nodes.start_coordinator(3, 3);
    let coordinator = &nodes.channel(at);
    [1, 2].into_iter().for_each(|at| nodes.start_storage(at));
    until_async("two nodes serve", PATIENCE, async || set(coordinator, "early", "v").await.is_ok())
        .await;
    nodes.start_storage(0);
    nodes.until_replicated(3);
    for away in 0..3 {
        if away == 0 {
            nodes.running[away].as_ref().unwrap().signal("TERM");
            assert_eq!(nodes.running[away].take().unwrap().ended(PATIENCE).0, Some(0));
        }
        nodes.running[away] = None;
        for key in (0..10).map(|it| format!("{away}-{it}")) {
            until_async("a write", PATIENCE, async || set(coordinator, &key, &key).await.is_ok())
                .await;
            assert_eq!(get(coordinator, &key).await, Ok(key));
        }
        nodes.start_storage(away);
        nodes.until_replicated(3);
        until_async("it has caught up", PATIENCE, async || {
            nodes.keys(away).await.len() == 11 + 10 * away
        })
        .await;
    }
    assert!(nodes.metrics(at).metric("requests_forwarded_total") >= 60);

    let keys = nodes.keys(0).await;
    nodes.running[at] = None;
    nodes.start_coordinator(4, 3);
    nodes.start_storage(3);
    nodes.until_replicated(4);
    assert!(nodes.keys(3).await.len() > 10);
    let coordinator = &nodes.channel(at);
    for key in &keys {
        until_async("the coordinator is back", PATIENCE, async || {
            get(coordinator, key).await != Err(Code::Unavailable)
        })
        .await;
        assert!(get(coordinator, key).await.is_ok(), "{key}");
    }
}

#[tokio::test]
#[ignore = "it takes long"]
async fn all_copies_are_the_same_after_a_minute_of_concurrent_writes() {
    let (nodes, start) = (Nodes::homogeneous(3), Instant::now());
    let write = async |writer: usize| {
        let channel = nodes.channel(writer % 3);
        for turn in (0..).take_while(|_| start.elapsed() < Duration::from_secs(60)) {
            set(&channel, &(turn % 50).to_string(), &format!("{writer} {turn}")).await.unwrap();
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    join_all((0..6).map(write)).await;
    for key in (0..50).map(|it| it.to_string()) {
        let copies = join_all((0..3).map(|at| nodes.copy(at, &key))).await;
        assert!(copies[0].is_some() && copies.iter().all(|copy| *copy == copies[0]), "{copies:?}");
    }
}

#[tokio::test]
#[ignore = "it takes long"]
async fn a_value_of_sixty_four_megabytes_comes_back() {
    let (nodes, value) = (Nodes::homogeneous(3), "x".repeat(64_000_000));
    until_async("it is written", PATIENCE, async || {
        set(&nodes.channel(0), "k", &value).await.is_ok()
    })
    .await;
    let mut client = ClusterClient::new(nodes.channel(1)).max_decoding_message_size(64 << 20);
    until_async("it is read", PATIENCE, async || {
        let answer = client.get(GetRequest { key: "k".into() }).await;
        answer.is_ok_and(|it| it.into_inner().entry.is_some_and(|entry| entry.value == value))
    })
    .await;
}
