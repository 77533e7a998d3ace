//! `peer-ring dev`: a whole cluster in one process, for experiments. Nodes can be added and removed
//! while it runs.

mod cluster;
mod command;
mod input;
mod watch;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use peer_ring::Sighting;

use crate::config::discovery::{DiscoverySection, StaticMember, StaticSection};
use crate::config::log::LogSection;
use crate::config::problem::ConfigProblems;
use crate::config::{NodeConfig, check, environment, load, settings};
use crate::exit::{CommandFailure, Exit, OrExit, program};
use crate::output::Output;
use crate::server::{STORE, Server};
use crate::signals::Signals;
use crate::table::{Alignment, TextTable};
use crate::{descriptors, logging, serving};
use cluster::DevCluster;
use command::{DevCommand, HELP};
use watch::ClusterWatcher;

/// The log filter, unless `PEER_RING_LOG` is set. It hides dial warnings, which are expected here:
/// the first nodes start before the last ones listen.
const LOG_LEVEL: &str = "warn,peer_ring::links::dial=error";

/// How often the ring is polled for changes.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// How long membership must be stable before the ring changes. Short, because nodes are added by
/// hand, one at a time.
const SETTLE_DELAY_MS: u64 = 300;

/// Runs a whole cluster in this process, with interactive commands to add and remove nodes.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Reads commands from standard input (a terminal or a pipe): add, remove n2, kill n2, ring, help.

Examples:
  peer-ring dev
  peer-ring dev --nodes 5 --replicas 3
  peer-ring dev --data ./data
  PEER_RING_LIMITER_RULES=rules.yml peer-ring dev --grpc-port 7801
  (sleep 5; echo add; sleep 5; echo remove n1; cat) | peer-ring dev
  PEER_RING_LOG=info peer-ring dev --resp-port 6379")]
pub struct DevArgs {
    /// Number of nodes.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=100))]
    pub nodes: u16,
    /// Number of replicas of each record, if there are enough nodes.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=16))]
    pub replicas: u8,
    /// The first node's Redis port. Each further node uses the next port.
    #[arg(long, value_name = "PORT", default_value_t = 7401)]
    pub resp_port: u16,
    /// The first node's HTTP port.
    #[arg(long, value_name = "PORT", default_value_t = 7501)]
    pub http_port: u16,
    /// The first node's gRPC port, for Envoy's rate limit service. By default there is none.
    #[arg(long, value_name = "PORT")]
    pub grpc_port: Option<u16>,
    /// The first node's peer port.
    #[arg(long, value_name = "PORT", default_value_t = 7601)]
    pub peer_port: u16,
    /// Persist records here, in one subdirectory per node. By default, records are in memory only.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// The address to listen on.
    #[arg(long, value_name = "IP", default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST))]
    pub listen: IpAddr,
    /// Take the blocks of the apps, such as `namespaces`, from this configuration file. Their variables override
    /// them. Other blocks are not used, and nothing is reloaded.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
}

/// Runs the cluster until it is told to stop.
///
/// # Errors
/// The cluster cannot start, or a node stops unexpectedly.
pub fn dev(server: &Server, options: &DevArgs) -> Result<Exit, CommandFailure> {
    let server = with_sections(server.clone(), options.config.clone()).or_exit(Exit::Config)?;
    logging::start(&LogSection { level: LOG_LEVEL.to_owned(), ..LogSection::default() })
        .or_exit(Exit::Usage)?;
    let mut configs = options.configs(&server).or_exit(Exit::Usage)?;
    let files = descriptors::raise() / configs.len() as u64;
    for lowered in configs.iter_mut().filter_map(|config| descriptors::fit(config, files)) {
        tracing::info!("{lowered}");
    }
    actix_rt::System::new().block_on(run(&server, options, configs))
}

/// `server` with the blocks of its apps from `file` and their variables, which are then its only ones.
fn with_sections(mut server: Server, file: Option<PathBuf>) -> anyhow::Result<Server> {
    let blocks = server.defaults.sections.names().map(|name| environment::variable(&[name.into()]));
    let blocks: Vec<_> = blocks.map(|name| name + "_").collect();
    let mut variables = server.environment()?.variables;
    variables.retain(|(name, _)| blocks.iter().any(|it| format!("{name}_").starts_with(it)));
    if let Some(file) = &file {
        server.defaults.sections = load::read(&server.defaults, file)?.sections;
    }
    server.defaults.sections = environment::overlay(server.defaults.clone(), &variables)?.sections;
    ConfigProblems::of(server.defaults.sections.problems())?;
    (server.file, server.variables) = (file, Some(variables));
    Ok(server)
}

async fn run(
    server: &Server,
    options: &DevArgs,
    configs: Vec<NodeConfig>,
) -> Result<Exit, CommandFailure> {
    let mut signals = Signals::new()?;
    let grace = Duration::from_millis(configs.iter().map(|c| c.stop.grace_ms).max().unwrap_or(0));
    let welcome = options.welcome(server, &configs);
    let started = tokio::select! {
        biased;
        _ = signals.next() => return Ok(Exit::Ok),
        started = DevCluster::start(server, options, configs) => started,
    };
    let mut cluster = started?;
    let is_interrupted = tokio::select! {
        biased;
        _ = signals.next() => true,
        () = cluster.ready() => false,
    };
    if !is_interrupted {
        // A blocked terminal must not delay commands or shutdown.
        let screen = Output::beside(&std::io::stdout(), |lost| format!("{lost} lines are lost\n"))?;
        screen.say(welcome);
        let served = serve(&mut cluster, &mut signals, &screen).await;
        screen.finish();
        served?;
    }
    serving::stop(cluster.into_servers(), signals, grace, Duration::ZERO).await
}

/// Executes the user's commands until shutdown is requested.
async fn serve(
    cluster: &mut DevCluster,
    signals: &mut Signals,
    screen: &Output,
) -> Result<(), CommandFailure> {
    let mut lines = input::lines()?;
    let mut has_input = true;
    let mut watch = ClusterWatcher::default();
    if let Some(handle) = cluster.handle() {
        watch.know(&handle);
    }
    let mut look = tokio::time::interval(LOOK_EVERY);
    loop {
        let line = tokio::select! {
            biased;
            _ = signals.next() => return Ok(()),
            line = lines.recv(), if has_input => line,
            news = cluster.next() => {
                screen.say(news?);
                continue;
            }
            _ = look.tick() => {
                if let Some(handle) = cluster.handle()
                    && let Some(news) = watch.news(&handle).await
                {
                    screen.say(news);
                }
                continue;
            }
        };
        has_input = line.is_some();
        match line.as_deref().map(DevCommand::parse) {
            Some(Ok(Some(command))) => match cluster.obey(command) {
                Ok(said) => screen.say(said),
                Err(why) => screen.say(format_args!("{why:#}")),
            },
            Some(Err(why)) => screen.say(why),
            Some(Ok(None)) | None => {}
        }
    }
}

/// Converts a sighting into a member entry of the configuration.
fn member(sighting: &Sighting) -> StaticMember {
    let Sighting { name, address, .. } = sighting;
    StaticMember { name: name.to_string(), address: address.clone(), zone: None, weight: None }
}

impl DevArgs {
    /// Describes what data a killed node restarts with.
    fn with_what(&self) -> &'static str {
        if self.data.is_some() { "with its records" } else { "with nothing" }
    }

    /// The configurations of the initial nodes.
    fn configs(&self, server: &Server) -> anyhow::Result<Vec<NodeConfig>> {
        let members = (0..self.nodes).map(|at| self.member(at)).collect::<Result<Vec<_>, _>>()?;
        (0..self.nodes).map(|at| self.config(server, at, members.clone())).collect()
    }

    /// The configuration of node number `at`, which lists `members` and the node itself.
    fn config(
        &self,
        server: &Server,
        at: u16,
        mut members: Vec<StaticMember>,
    ) -> anyhow::Result<NodeConfig> {
        let own = self.member(at)?;
        let mut config = server.defaults.clone();
        config.node.name = Some(own.name.clone());
        config.data.directory = self.data.as_ref().map(|data| data.join(&own.name));
        if members.iter().all(|member| member.name != own.name) {
            members.push(own);
        }
        config.node.threads = 1;
        config.cluster = "dev".to_owned();
        config.listen.peers = self.at(self.peer_port, at)?;
        config.listen.resp =
            config.parts.has_redis.then(|| self.at(self.resp_port, at)).transpose()?;
        config.listen.http = Some(self.at(self.http_port, at)?);
        config.listen.grpc = self.grpc_port.map(|port| self.at(port, at)).transpose()?;
        config.discovery = Some(DiscoverySection::Static(StaticSection { members }));
        config.ring.replicas = self.replicas;
        config.ring.settle_delay_ms = SETTLE_DELAY_MS;
        config.fronts.resp.allow_flush = true;
        let config = settings::settled(config);
        check::check(&config)?;
        Ok(config)
    }

    fn member(&self, at: u16) -> anyhow::Result<StaticMember> {
        let address = SocketAddr::new(self.reachable(), self.at(self.peer_port, at)?.port());
        let (name, address) = (format!("n{}", at + 1), address.to_string());
        Ok(StaticMember { name, address, zone: None, weight: None })
    }

    fn at(&self, base: u16, node: u16) -> anyhow::Result<SocketAddr> {
        let port = base.checked_add(node).filter(|port| *port > 0);
        let port = port.ok_or_else(|| {
            anyhow!("{} nodes from port {base} on need ports from 1 to 65535", node + 1)
        })?;
        Ok(SocketAddr::new(self.listen, port))
    }

    /// Formats the nodes' listen addresses.
    fn shown(configs: &[&NodeConfig]) -> String {
        let resp = configs.iter().find_map(|it| it.listen.resp).map_or("", |_| "REDIS");
        let grpc = configs.iter().find_map(|it| it.listen.grpc).map_or("", |_| "GRPC");
        let heading = ["NODE", resp, "HTTP", "PEERS", grpc].map(|name| (name, Alignment::Left));
        let mut table = TextTable::new(heading);
        let show = |address: Option<SocketAddr>| address.map(|a| a.to_string()).unwrap_or_default();
        for NodeConfig { node, listen, .. } in configs {
            let name = node.name.clone().unwrap_or_default();
            let peers = listen.peers.to_string();
            table.row([name, show(listen.resp), show(listen.http), peers, show(listen.grpc)]);
        }
        table.to_string()
    }

    fn welcome(&self, server: &Server, configs: &[NodeConfig]) -> String {
        let table = Self::shown(&configs.iter().collect::<Vec<_>>());
        let last = self.nodes - 1;
        let host = self.reachable();
        let cli = match host {
            IpAddr::V4(Ipv4Addr::LOCALHOST) => "redis-cli".to_owned(),
            host => format!("redis-cli -h {host}"),
        };
        let (nodes, replicas) = (self.nodes, self.replicas);
        let place = match &self.data {
            Some(data) => format!("which keep their records in {}", data.display()),
            None => "in memory".to_owned(),
        };
        let (http, program) = (SocketAddr::new(host, self.http_port), program());
        let of_store = server.has_app(STORE).then(|| {
            let (first, last) = (self.resp_port, self.resp_port + last);
            format!(
                "{cli} -p {first} SET a 1\n  {cli} -p {last} GET a\n  curl http://{http}/v1/kv/default/a\n  "
            )
        });
        let of_store = of_store.unwrap_or_default();
        format!(
            "A cluster of {nodes} nodes, {place}, each record on {}.\n\n{table}\n\
             Try:\n  \
             {of_store}{program} ring --address {http}\n  \
             http://{http}/dashboard in a browser\n\n\
             It grows and shrinks as you type here:\n{HELP}\n\n\
             Ctrl-C stops it.",
            replicas.min(u8::try_from(nodes).unwrap_or(u8::MAX)),
        )
    }

    /// An address at which local clients can reach the nodes.
    fn reachable(&self) -> IpAddr {
        match self.listen {
            IpAddr::V4(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
            IpAddr::V6(ip) if ip.is_unspecified() => IpAddr::V6(Ipv6Addr::LOCALHOST),
            ip => ip,
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::fixture::server;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: DevArgs,
    }

    fn options(line: &str) -> DevArgs {
        Line::parse_from(line.split(' ')).options
    }

    #[test]
    fn each_node_takes_the_next_ports_and_knows_all_members() {
        let configs = options("dev --nodes 4").configs(&server()).unwrap();
        let listens: Vec<_> = configs.iter().map(|c| c.listen.resp.unwrap().port()).collect();
        assert_eq!(listens, [7401, 7402, 7403, 7404]);
        assert!(configs.iter().all(|config| config.discovery == configs[0].discovery));
        assert!(configs.iter().all(|config| config.ring.replicas == 3));
    }

    #[test]
    fn one_node_says_that_it_keeps_one_copy_and_would_keep_more() {
        let options = options("dev --nodes 1");
        let configs = options.configs(&server()).unwrap();
        assert_eq!(configs[0].ring.replicas, 3);
        assert!(
            options.welcome(&server(), &configs).contains("1 nodes, in memory, each record on 1.")
        );
    }

    #[test]
    fn one_more_node_knows_those_that_are_there_and_takes_the_next_ports() {
        let options = options("dev --nodes 2");
        let there = vec![options.member(0).unwrap(), options.member(1).unwrap()];
        let config = options.config(&server(), 2, there).unwrap();
        assert_eq!(config.node.name.as_deref(), Some("n3"));
        assert_eq!(config.listen.http.unwrap().port(), 7503);
        let names: Vec<_> = config.members().unwrap().into_iter().map(|it| it.name).collect();
        assert_eq!(format!("{names:?}"), "[n1, n2, n3]");
        assert!(config.ring.bootstrap_expect > Some(1), "it never founds a cluster alone");
    }

    #[test]
    fn only_the_variables_of_the_apps_apply() {
        let given = [("PEER_RING_NAMESPACES", "{extra: {}}"), ("PEER_RING_NODE_THREADS", "7")];
        let server = with_sections(server().variables(&given), None).unwrap();
        assert!(server.defaults.sections.tree()["namespaces"]["extra"].is_object());
        assert_eq!(server.variables.unwrap().len(), 1);
    }

    #[test]
    fn ports_past_the_last_one_are_refused() {
        let error = options("dev --resp-port 65534").configs(&server()).unwrap_err();
        assert!(error.to_string().contains("65534"), "{error}");
    }

    #[test]
    fn the_welcome_names_every_node_and_a_first_command() {
        let options = options("dev --listen 0.0.0.0");
        let welcome = options.welcome(&server(), &options.configs(&server()).unwrap());
        for part in ["n3", "redis-cli -p 7401 SET a 1", "-p 7403 GET a", "curl http://127"] {
            assert!(welcome.contains(part), "{part} in {welcome}");
        }
    }
}
