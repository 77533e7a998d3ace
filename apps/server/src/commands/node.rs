//! `peer-ring node`: runs one node from its configuration.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use tokio::sync::watch;
use tracing::field::display;

use crate::config::check::ConfigProblem;
use crate::config::live::{LiveConfig, Loader};
use crate::config::load::{self, ProcessEnvironment};
use crate::config::origin::Loaded;
use crate::config::{NodeConfig, machine, memory, namespaces, reach, security, yaml};
use crate::exit::{CommandFailure, Exit, OrExit, complain, say};
use crate::server::KvServer;
use crate::signals::{Hangups, Signals};
use crate::{descriptors, logging};

/// How long shutdown may exceed the grace periods of the fronts and the node before the process
/// exits anyway.
const STOP_SLACK: Duration = Duration::from_secs(5);

/// How long a node still responds after leaving the ring, so that waiting clients see the result.
const LINGER: Duration = Duration::from_secs(2);

/// Runs one node from its configuration.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Environment variables override the file. A field's variable is PEER_RING_ plus its path in upper
case, joined by _: PEER_RING_NAMESPACES_DEFAULT_N sets namespaces.default.n. Strings are taken
literally. Other values are parsed as YAML.

SIGHUP reloads the file, as `peer-ring config reload` does. Certificates and users need no signal.

Examples:
  peer-ring node --config node.yml
  PEER_RING_LISTEN_PEERS=0.0.0.0:7601 peer-ring node --config node.yml --check
  PEER_RING_NODE_NAME=n1 \\
    PEER_RING_DISCOVERY_STATIC_MEMBERS='[{name: n1, address: 127.0.0.1:7601}]' peer-ring node
  peer-ring node --config node.yml --print-config")]
pub struct NodeArgs {
    /// The configuration file, also settable with PEER_RING_CONFIG. Without a file, the node uses
    /// the defaults and environment variables.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Only validate the configuration, and check its addresses and files on this machine. A
    /// port in use is only a warning, because this node may already be running.
    #[arg(long, conflicts_with = "print_config")]
    pub check: bool,
    /// Print the effective configuration as YAML that can be loaded again. If it contains secrets,
    /// loadable output requires --with-secrets.
    #[arg(long)]
    pub print_config: bool,
    /// Also print the secrets (the swim keys).
    #[arg(long, requires = "print_config")]
    pub with_secrets: bool,
}

/// Runs a node until it is told to stop.
///
/// # Errors
/// The configuration is invalid, or the node cannot start or stops unexpectedly.
pub fn node(options: &NodeArgs) -> Result<Exit, CommandFailure> {
    let surroundings = ProcessEnvironment::of_this_process().or_exit(Exit::Config)?;
    let file = load::file(options.config.as_deref());
    let mut config = load::load(file.as_deref(), &surroundings).or_exit(Exit::Config)?;
    if options.print_config {
        let print = if options.with_secrets { yaml::print_whole } else { yaml::print };
        say(print(&config).trim_end());
        return Ok(Exit::Ok);
    }
    logging::filter(&config.log).or_exit(Exit::Config)?;
    machine::check(&config).or_exit(Exit::System)?;
    let given = config.clone();
    let (files, lowered) = fit(&mut config);
    let doubts = [
        files,
        memory::doubts(&config, memory::limit()),
        reach::doubts(&config),
        namespaces::doubts(&config),
        security::doubts(&config),
    ];
    if options.check {
        let of_files = config.load_security().or_exit(Exit::Config)?.doubts(&config);
        config.limiter.check().or_exit(Exit::Config)?;
        say("the configuration is valid");
        // The node itself reports when it cannot record.
        for doubt in doubts.into_iter().flatten().chain(of_files).chain(machine::doubts(&config)) {
            complain(format_args!("warning: {doubt}"));
        }
        return Ok(Exit::Ok);
    }
    logging::start(&config.log).or_exit(Exit::Config)?;
    lowered.iter().for_each(|lowered| tracing::info!("{lowered}"));
    doubts.iter().flatten().for_each(|doubt| tracing::warn!("{doubt}"));
    let loaded =
        Loaded::new(config, &load::as_written(file.as_deref()), &surroundings).fitted(&given);
    let loader = file.map(|file| -> Loader {
        Box::new(move || {
            let given = load::load(Some(&file), &surroundings)?;
            let mut config = given.clone();
            fit(&mut config);
            Ok(Loaded::new(config, &load::as_written(Some(&file)), &surroundings).fitted(&given))
        })
    });
    actix_rt::System::new().block_on(run(loaded, loader))
}

/// Lowers the limits of `config` to what this machine has. Returns a warning, and a line for the log.
fn fit(config: &mut NodeConfig) -> (Option<ConfigProblem>, Option<String>) {
    let (files, memory) = (descriptors::fit(config, descriptors::raise()), memory::limit());
    let lowered = memory::fit(config, memory);
    memory::limit_records(config, memory.into_iter().chain(memory::of_machine()).min());
    (files, lowered)
}

async fn run(loaded: Loaded, loader: Option<Loader>) -> Result<Exit, CommandFailure> {
    let (mut signals, hangups, config) = (Signals::new()?, Hangups::new()?, loaded.config.clone());
    let (list, listed) = watch::channel(config.members().or_exit(Exit::Config)?);
    let server = KvServer::launch(&config, listed).await?;
    server.config().follow(loaded, loader, Some(list));
    reload_on(hangups, server.config());
    let server = serve(server, &mut signals).await?;
    let grace = Duration::from_millis(config.stop.grace_ms);
    // A pod with a directory hands off too, if its set shrinks.
    let is_pod = config.discovery.as_ref().is_some_and(|it| it.name() == "kubernetes");
    let may_leave = config.ring.leave_on_stop.unwrap_or(is_pod || config.data.directory.is_none());
    stop(vec![server], signals, grace, config.ring.leave_timeout() * u32::from(may_leave)).await
}

/// Runs a node until it must stop.
///
/// # Errors
/// The node has stopped by itself.
pub async fn serve(server: KvServer, signals: &mut Signals) -> Result<KvServer, CommandFailure> {
    match (server.operate(), server.http()) {
        _ if server.handle().is_sidecar() => {}
        (Some(address), _) => tracing::info!(%address, "orders are taken on a port of their own"),
        (None, Some(address)) => {
            tracing::info!(%address, "orders are taken on the port for clients: listen.operate is null");
        }
        (None, None) => {}
    }
    tokio::select! {
        biased;
        asked = signals.next() => {
            tracing::info!(?asked, "stopping before there is a ring");
            return Ok(server);
        }
        ring = server.until_ring() => ring?,
    }
    let (handle, mut is_ready) = (server.handle(), false);
    let peers = (!handle.is_sidecar()).then(|| display(server.peers()));
    tracing::info!(name = handle.name().as_str(), cluster = handle.cluster(), peers, "started");
    loop {
        tokio::select! {
            biased;
            asked = signals.next() => {
                tracing::info!(?asked, "stopping");
                return Ok(server);
            }
            failure = server.failed() => return Err(failure),
            () = handle.left() => {
                tracing::info!("no longer a member: stopping");
                tokio::time::sleep(LINGER).await;
                return Ok(server);
            }
            () = server.ready(), if !is_ready => {
                is_ready = true;
                let (resp, http) = (server.resp().map(display), server.http().map(display));
                tracing::info!(resp, http, "ready");
            }
        }
    }
}

/// Reloads the configuration of a node on every SIGHUP, until the process ends.
pub fn reload_on(mut hangups: Hangups, config: Arc<LiveConfig>) {
    actix_rt::spawn(async move {
        loop {
            hangups.next().await;
            // The result is in the log.
            drop(config.reload());
        }
    });
}

/// Stops nodes, allowing them the given time to leave. A second signal or a shutdown timeout ends
/// the process immediately.
///
/// # Errors
/// The nodes did not stop in time.
pub async fn stop(
    servers: Vec<KvServer>,
    mut signals: Signals,
    grace: Duration,
    leave: Duration,
) -> Result<Exit, CommandFailure> {
    let all = KvServer::stop(servers);
    tokio::select! {
        biased;
        () = all => {
            tracing::info!("stopped");
            Ok(Exit::Ok)
        }
        asked = signals.next() => {
            complain("a second signal: stopped at once");
            logging::finish();
            std::process::exit(asked.exit_code());
        }
        () = tokio::time::sleep(leave + 2 * grace + STOP_SLACK) => {
            let cause = anyhow!(
                "still running {STOP_SLACK:?} after twice the grace period of {grace:?}"
            );
            Err(CommandFailure { exit: Exit::Failed, cause })
        }
    }
}
