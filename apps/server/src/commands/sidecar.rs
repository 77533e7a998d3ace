//! `peer-ring sidecar`: a server's fronts beside an app, on a node that is no member.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use clap::Args;
use peer_ring::discovery::Addresses;
use peer_ring::{AnyApp, Handle, ReadCacheSettings};

use crate::config::discovery::{DiscoverySection, StaticMember, StaticSection};
use crate::config::load::{self, ProcessEnvironment};
use crate::config::origin::Loaded;
use crate::config::{NodeConfig, memory};
use crate::exit::{CommandFailure, Exit, OrExit, say};
use crate::live::Loader;
use crate::running::Launch;
use crate::server::{STORE, Server};
use crate::{address, descriptors, logging, serving};

/// Serves clients on this host, and forwards each request to an owner of its key.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
A sidecar follows the ring without being a member. It owns nothing, stores nothing, and takes no
orders, so it may start and stop with its app.

It reads the configuration of a node, and the same variables, for TLS, users, limits, rules and the log. It
ignores discovery, listen.peers, listen.operate and ring.

Examples:
  peer-ring sidecar --member host-a:7601 host-b:7601
  peer-ring sidecar --member peer-ring.peer-ring.svc:7601 --config sidecar.yml
  peer-ring sidecar --member host-a:7601 --resp 6379 --cache 500ms")]
pub struct SidecarArgs {
    /// The address for peers of some members. A host stands for all its addresses.
    #[arg(long, value_name = "HOST:PORT", value_parser = member, required = true, num_args = 1.., value_delimiter = ',')]
    member: Vec<String>,
    /// The cluster's name [default: peer-ring].
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    cluster: Option<String>,
    /// Where Redis clients connect; a port alone is on loopback [default: 127.0.0.1:7401].
    #[arg(long, value_name = "ADDRESS", value_parser = listener)]
    resp: Option<SocketAddr>,
    /// Where HTTP clients connect [default: 127.0.0.1:7501].
    #[arg(long, value_name = "ADDRESS", value_parser = listener)]
    http: Option<SocketAddr>,
    /// The namespace of Redis clients [default: default].
    #[arg(long, value_name = "NAME")]
    namespace: Option<String>,
    /// Answer repeated reads from memory for this long, such as 500ms. They may then miss what was
    /// written elsewhere meanwhile, but nothing that was written through this sidecar.
    #[arg(long, value_name = "TIME", value_parser = millis)]
    cache: Option<u64>,
    /// The memory of that cache.
    #[arg(long, value_name = "SIZE", value_parser = bytes, default_value = "64MiB", requires = "cache")]
    cache_memory: u64,
    /// The configuration file, also settable with PEER_RING_CONFIG.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Only validate the configuration and its files.
    #[arg(long)]
    check: bool,
}

/// Runs a sidecar until it is told to stop.
///
/// # Errors
/// The configuration is invalid, or the sidecar cannot start or stops unexpectedly.
pub fn sidecar(server: &Server, options: &SidecarArgs) -> Result<Exit, CommandFailure> {
    let surroundings = server.environment().or_exit(Exit::Config)?;
    let (loaded, [lowered, doubt]) = options.load(server, &surroundings).or_exit(Exit::Config)?;
    let config = loaded.config.clone();
    if options.check {
        logging::filter(&config.log).or_exit(Exit::Config)?;
        config.load_security().or_exit(Exit::Config)?;
        config.check_files().or_exit(Exit::Config)?;
        say("the configuration is valid");
        return Ok(Exit::Ok);
    }
    logging::start(&config.log).or_exit(Exit::Config)?;
    lowered.inspect(|lowered| tracing::info!("{lowered}"));
    doubt.inspect(|doubt| tracing::warn!("{doubt}"));
    for open in config.listen.resp.iter().chain(&config.listen.http).chain(&config.listen.grpc) {
        if !open.ip().is_loopback() && config.users.file.is_none() {
            tracing::warn!("{open} is not on loopback: whoever reaches it can use the cluster");
        }
    }

    let mut settings = config.settings().or_exit(Exit::Config)?;
    settings.node.is_sidecar = true;
    settings.node.read_cache = options.cache.filter(|age| *age > 0).map(|age| ReadCacheSettings {
        age_max: Duration::from_millis(age),
        bytes_max: usize::try_from(options.cache_memory).unwrap_or(usize::MAX),
    });
    let (again, of) = (options.clone(), server.clone());
    let loader: Loader = Box::new(move || Ok(again.load(&of, &surroundings)?.0));
    let loader = server.file(options.config.as_deref()).and(Some(loader));
    let source = Box::new(Addresses::new(&options.member));
    serving::run(server, Launch { loaded, loader, members: None, settings, source }, |running| {
        running.leave = Duration::ZERO;
        if server.has_app(STORE) {
            actix_rt::spawn(check_namespace(running.node(), config.fronts.resp.namespace));
        }
    })
}

/// Warns if the first ring lacks the namespace of Redis clients. An operator may still create it.
async fn check_namespace(node: Handle<AnyApp>, name: String) {
    while !node.is_ready() {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let view = node.view();
    let defined = view.ring.as_ref().and_then(|ring| ring.definitions());
    if defined.is_some_and(|all| !all.contains_key(&name)) {
        tracing::warn!("the cluster has no namespace {name:?}, so Redis clients cannot use keys");
    }
}

impl SidecarArgs {
    /// The configuration, with what the log must say about its memory and its file descriptors.
    fn load(
        &self,
        server: &Server,
        surroundings: &ProcessEnvironment,
    ) -> anyhow::Result<(Loaded, [Option<String>; 2])> {
        let (file, mut given) = (server.file(self.config.as_deref()), server.defaults.clone());
        let amend = |config: &mut NodeConfig| {
            given = config.clone();
            self.amend(config, surroundings.host.as_deref())
        };
        let mut config = load::load_with(&server.defaults, file.as_deref(), surroundings, amend)?;
        let lowered = memory::fit(&mut config, memory::limit());
        let doubt = descriptors::fit(&mut config, descriptors::raise()).map(|it| it.to_string());
        let loaded =
            Loaded::new(config, &server.defaults, &load::as_written(file.as_deref()), surroundings);
        Ok((loaded.fitted(&given), [lowered, doubt]))
    }

    /// Applies the options, and replaces what only a member needs.
    fn amend(&self, config: &mut NodeConfig, host: Option<&str>) -> anyhow::Result<()> {
        ensure!(config.data.directory.is_none(), "data.directory: a sidecar stores nothing");
        let NodeConfig { cluster, listen, fronts, node, .. } = config;
        self.cluster.iter().for_each(|name| cluster.clone_from(name));
        self.namespace.iter().for_each(|name| fronts.resp.namespace.clone_from(name));
        (listen.resp, listen.http) = (self.resp.or(listen.resp), self.http.or(listen.http));
        (listen.peers, listen.operate) = (([127, 0, 0, 1], 0).into(), None);
        node.threads = node.threads.max(1);
        let name = node.name.get_or_insert_with(|| format!("sidecar.{}", host.unwrap_or("host")));
        let (name, address) = (name.clone(), self.member[0].clone());
        let members = vec![StaticMember { name, address, zone: None, weight: None }];
        config.discovery = Some(DiscoverySection::Static(StaticSection { members }));
        #[cfg(feature = "store")]
        crate::store::assume_namespace(config);
        (config.advertise, config.ring) = Default::default();
        Ok(())
    }
}

fn member(text: &str) -> Result<String, String> {
    let problem = "give the host and the port for peers, such as 10.0.0.1:7601";
    address::to_reach(text).map(|_| text.to_owned()).ok_or_else(|| problem.to_owned())
}

fn millis(text: &str) -> Result<u64, &'static str> {
    let time =
        peer_ring_fronts::time::parse(text).and_then(|time| time.as_millis().try_into().ok());
    time.ok_or("give a time with its unit, such as 500ms")
}

fn bytes(text: &str) -> Result<u64, &'static str> {
    text.parse().map(|size: bytesize::ByteSize| size.0).map_err(|_| "give a size such as 64MiB")
}

fn listener(text: &str) -> Result<SocketAddr, String> {
    text.parse()
        .map_or_else(|_| address::to_listen_on(text), |port| Ok(([127, 0, 0, 1], port).into()))
}
