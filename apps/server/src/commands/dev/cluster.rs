//! A cluster in this process that grows and shrinks.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{anyhow, bail};
use futures::future::{LocalBoxFuture, join_all, pending, select_all};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use peer_ring::{AnyApp, Handle, Sighting};
use peer_ring_core::id::NodeName;
use peer_ring_core::reconfiguration::policy::{Change, Order};
use tokio::sync::watch;

use crate::commands::dev::DevArgs;
use crate::commands::dev::command::{DevCommand, HELP};
use crate::commands::dev::watch::said;
use crate::config::NodeConfig;
use crate::config::discovery::{DiscoverySection, StaticSection};
use crate::config::load;
use crate::config::origin::Loaded;
use crate::exit::{CommandFailure, in_full};
use crate::running::{Launch, RunningServer};
use crate::server::Server;

/// How long a node may take to get a ring.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How often, and how soon, a node that is brought back tries to start again.
const RETRIES_MAX: u32 = 50;
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The nodes of a cluster, in the order they were added, and their pending operations.
pub struct DevCluster {
    server: Server,
    options: DevArgs,
    nodes: BTreeMap<NodeName, NodePlace>,
    /// The number of nodes ever created.
    count: u16,
    list: watch::Sender<Vec<Sighting>>,
    under_way: FuturesUnordered<LocalBoxFuture<'static, CompletedOperation>>,
}

/// A node's slot, which remains when the node is killed.
struct NodePlace {
    config: NodeConfig,
    state: NodeState,
}

enum NodeState {
    Starting,
    Runs(Box<RunningServer>),
    Leaves(Box<RunningServer>),
    Killed,
}

/// A completed operation.
enum CompletedOperation {
    Started(NodeName, Result<Box<RunningServer>, CommandFailure>),
    Left(NodeName, anyhow::Result<()>),
    Evicted(NodeName, anyhow::Result<()>),
    Stopped(NodeName),
}

impl DevCluster {
    /// Starts nodes with these configurations, all of which list the same members.
    ///
    /// # Errors
    /// When one of them cannot start.
    pub async fn start(
        server: &Server,
        options: &DevArgs,
        configs: Vec<NodeConfig>,
    ) -> Result<Self, CommandFailure> {
        let count = u16::try_from(configs.len()).unwrap_or(u16::MAX);
        let members = configs.first().map(NodeConfig::members).transpose()?.unwrap_or_default();
        let (list, listed) = watch::channel(members);
        // Start concurrently: no node gets a ring before it sees the others.
        let starts = configs.iter().map(|config| start(server, config, listed.clone()));
        let servers = join_all(starts).await.into_iter().collect::<Result<Vec<_>, _>>()?;
        let place = |(config, server): (NodeConfig, _)| {
            Ok((name_of(&config)?, NodePlace { config, state: NodeState::Runs(Box::new(server)) }))
        };
        let nodes = configs.into_iter().zip(servers).map(place).collect::<anyhow::Result<_>>()?;
        Ok(Self {
            server: server.clone(),
            options: options.clone(),
            nodes,
            count,
            list,
            under_way: FuturesUnordered::new(),
        })
    }

    /// Waits until every replica on every node has its data.
    pub async fn ready(&self) {
        join_all(self.servers().map(RunningServer::until_data)).await;
    }

    /// A handle to a running node, if there is one.
    pub fn handle(&self) -> Option<Handle<AnyApp>> {
        self.servers().next().map(RunningServer::node)
    }

    /// The nodes that run.
    pub fn into_servers(self) -> Vec<RunningServer> {
        let running = |place: NodePlace| match place.state {
            NodeState::Runs(server) | NodeState::Leaves(server) => Some(*server),
            NodeState::Starting | NodeState::Killed => None,
        };
        self.nodes.into_values().filter_map(running).collect()
    }

    fn servers(&self) -> impl Iterator<Item = &RunningServer> {
        running(&self.nodes)
    }

    /// Executes or starts a command, and returns the message to print.
    ///
    /// # Errors
    /// The reason why the command cannot be executed.
    pub fn obey(&mut self, command: DevCommand) -> anyhow::Result<String> {
        match command {
            DevCommand::Add(None) => self.add(),
            DevCommand::Add(Some(name)) => self.bring_back(&name),
            DevCommand::Remove(name) => self.remove(&name),
            DevCommand::Kill(name) => self.kill(&name),
            DevCommand::Ring => self.ring(),
            DevCommand::Help => Ok(HELP.to_owned()),
        }
    }

    fn add(&mut self) -> anyhow::Result<String> {
        let mut members = self.list.borrow().clone();
        let listed: Vec<_> = members.iter().map(crate::commands::dev::member).collect();
        let config = self.options.config(&self.server, self.count, listed)?;
        let (name, shown) = (name_of(&config)?, DevArgs::shown(&[&config]));
        self.count += 1;
        members = config.members().unwrap_or(members);
        self.list.send_replace(members);
        self.launch(name.clone(), config);
        Ok(format!("{name} starts\n{shown}"))
    }

    fn bring_back(&mut self, name: &NodeName) -> anyhow::Result<String> {
        let place = self.place(name)?;
        match place.state {
            NodeState::Killed => {
                let mut config = place.config.clone();
                // Other nodes may have joined or left since.
                let listed = self.list.borrow().iter().map(crate::commands::dev::member).collect();
                config.discovery =
                    Some(DiscoverySection::Static(StaticSection { members: listed }));
                self.launch(name.clone(), config);
                Ok(format!("{name} starts again, {}", self.options.with_what()))
            }
            NodeState::Starting | NodeState::Runs(_) | NodeState::Leaves(_) => {
                bail!("{name} runs already")
            }
        }
    }

    fn launch(&mut self, name: NodeName, config: NodeConfig) {
        let (listed, of, server) = (self.list.subscribe(), config.clone(), self.server.clone());
        let place = NodePlace { config, state: NodeState::Starting };
        // The threads of a node that was killed take a moment to let go of its ports and its directory.
        let mut retries = 0..self.nodes.insert(name.clone(), place).map_or(0, |_| RETRIES_MAX);
        let started = async move {
            let attempts = async {
                loop {
                    match start(&server, &of, listed.clone()).await {
                        Err(_) if retries.next().is_some() => tokio::time::sleep(RETRY_PAUSE).await,
                        started => return started,
                    }
                }
            };
            let started = tokio::time::timeout(START_TIMEOUT, attempts).await;
            let late = |_| Err(anyhow!("has no ring after {START_TIMEOUT:?}").into());
            CompletedOperation::Started(name, started.unwrap_or_else(late).map(Box::new))
        };
        self.under_way.push(started.boxed_local());
    }

    fn remove(&mut self, name: &NodeName) -> anyhow::Result<String> {
        let others = self.nodes.iter().filter(|(other, _)| *other != name);
        let other = others.filter_map(|(_, place)| match &place.state {
            NodeState::Runs(server) => Some(server.node()),
            NodeState::Starting | NodeState::Leaves(_) | NodeState::Killed => None,
        });
        let other = other.into_iter().next();
        let place = self.place(name)?;
        let of = name.clone();
        match std::mem::replace(&mut place.state, NodeState::Starting) {
            NodeState::Runs(server) => {
                let handle = server.node();
                place.state = NodeState::Leaves(server);
                let leave = async move {
                    let ordered = handle.leave().await;
                    if ordered.is_ok() {
                        handle.left().await;
                    }
                    CompletedOperation::Left(of, ordered.map(drop).map_err(Into::into))
                };
                self.under_way.push(leave.boxed_local());
                Ok(format!("{name} is handing off its partitions"))
            }
            NodeState::Killed => {
                place.state = NodeState::Killed;
                let other = other.ok_or_else(|| anyhow!("no other node is running to evict it"))?;
                let evict = async move {
                    let change = Change { remove: vec![of.clone()], ..Change::default() };
                    let ordered = other.order(Order::Apply { epoch: None, change }).await;
                    CompletedOperation::Evicted(of, ordered.map(drop).map_err(Into::into))
                };
                self.under_way.push(evict.boxed_local());
                Ok(format!("{name} is being evicted: other nodes recover its partitions"))
            }
            busy @ (NodeState::Starting | NodeState::Leaves(_)) => {
                place.state = busy;
                bail!("{name} is starting or leaving already")
            }
        }
    }

    fn kill(&mut self, name: &NodeName) -> anyhow::Result<String> {
        let what = self.options.with_what();
        let place = self.place(name)?;
        match std::mem::replace(&mut place.state, NodeState::Killed) {
            // A dropped server stops without notifying its peers.
            NodeState::Runs(server) | NodeState::Leaves(server) => {
                drop(server);
                Ok(format!("{name} is gone; `add {name}` brings it back, {what}"))
            }
            before @ (NodeState::Starting | NodeState::Killed) => {
                place.state = before;
                bail!("{name} is not running")
            }
        }
    }

    fn ring(&self) -> anyhow::Result<String> {
        let handle = self.handle().ok_or_else(|| anyhow!("no node is running"))?;
        let view = handle.view();
        let ring = view.ring.as_ref().ok_or_else(|| anyhow!("there is no ring yet"))?;
        let killed =
            self.nodes.iter().filter(|(_, place)| matches!(place.state, NodeState::Killed));
        let killed: Vec<_> = killed.map(|(name, _)| name.as_str()).collect();
        Ok(match killed.as_slice() {
            [] => said(ring),
            killed => format!("{}; killed: {}", said(ring), killed.join(", ")),
        })
    }

    fn place(&mut self, name: &NodeName) -> anyhow::Result<&mut NodePlace> {
        self.nodes.get_mut(name).ok_or_else(|| anyhow!("there is no node {name}"))
    }

    /// Waits for a pending operation to complete, and returns the message to print.
    ///
    /// # Errors
    /// When a node stops by itself.
    pub async fn next(&mut self) -> Result<String, CommandFailure> {
        let Self { nodes, under_way, .. } = self;
        let done = tokio::select! {
            biased;
            failure = failed(nodes) => return Err(failure),
            Some(done) = under_way.next() => done,
        };
        Ok(self.conclude(done))
    }

    fn conclude(&mut self, done: CompletedOperation) -> String {
        match done {
            CompletedOperation::Started(name, Ok(server)) => {
                self.set(&name, NodeState::Runs(server));
                format!("{name} runs")
            }
            CompletedOperation::Started(name, Err(failure)) => {
                self.set(&name, NodeState::Killed);
                format!("{name} failed to start: {}", in_full(&failure.cause))
            }
            CompletedOperation::Left(name, Ok(())) => {
                if let Some(NodePlace {
                    state: NodeState::Runs(server) | NodeState::Leaves(server),
                    ..
                }) = self.forget(&name)
                {
                    let of = name.clone();
                    let stop = async move {
                        server.stop().await;
                        CompletedOperation::Stopped(of)
                    };
                    self.under_way.push(stop.boxed_local());
                }
                format!("{name} has left the ring")
            }
            CompletedOperation::Evicted(name, Ok(())) => {
                self.forget(&name);
                format!("{name} will be removed from the ring shortly")
            }
            CompletedOperation::Left(name, Err(why))
            | CompletedOperation::Evicted(name, Err(why)) => {
                if let Some(place) = self.nodes.get_mut(&name) {
                    place.state = match std::mem::replace(&mut place.state, NodeState::Killed) {
                        NodeState::Leaves(server) | NodeState::Runs(server) => {
                            NodeState::Runs(server)
                        }
                        state @ (NodeState::Starting | NodeState::Killed) => state,
                    };
                }
                format!("{name} stays: {why:#}")
            }
            CompletedOperation::Stopped(name) => format!("{name} has stopped"),
        }
    }

    fn forget(&mut self, name: &NodeName) -> Option<NodePlace> {
        self.list.send_modify(|members| members.retain(|member| member.name != *name));
        self.nodes.remove(name)
    }

    fn set(&mut self, name: &NodeName, state: NodeState) {
        if let Some(place) = self.nodes.get_mut(name) {
            place.state = state;
        }
    }
}

/// Starts a node, and waits until it has a ring.
async fn start(
    server: &Server,
    config: &NodeConfig,
    listed: watch::Receiver<Vec<Sighting>>,
) -> Result<RunningServer, CommandFailure> {
    let file = load::as_written(server.file.as_deref());
    let written = config.sections.names().filter_map(|name| Some((name, file.get(name)?.clone())));
    let loaded =
        Loaded::new(config.clone(), &server.defaults, &written.collect(), &server.environment()?);
    let running = RunningServer::launch(server, Launch::of_member(loaded, listed)?).await?;
    running.until_ring().await?;
    Ok(running)
}

fn running(nodes: &BTreeMap<NodeName, NodePlace>) -> impl Iterator<Item = &RunningServer> {
    nodes.values().filter_map(|place| match &place.state {
        NodeState::Runs(server) | NodeState::Leaves(server) => Some(&**server),
        NodeState::Starting | NodeState::Killed => None,
    })
}

/// Waits until a node stops by itself.
async fn failed(nodes: &BTreeMap<NodeName, NodePlace>) -> CommandFailure {
    let failures: Vec<_> = running(nodes).map(|server| server.failed().boxed_local()).collect();
    if failures.is_empty() { pending().await } else { select_all(failures).await.0.0 }
}

fn name_of(config: &NodeConfig) -> anyhow::Result<NodeName> {
    Ok(NodeName::new(config.node.name.as_deref().unwrap_or_default())?)
}
