//! The life of a node that signals control.

use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use tracing::field::display;

use crate::exit::{CommandFailure, Exit, ServerError, complain};
use crate::logging;
use crate::running::{Launch, RunningServer};
use crate::server::Server;
use crate::signals::{Hangups, Signals};

/// How long shutdown may exceed the grace periods of the fronts and the node before the process
/// exits anyway.
const STOP_SLACK: Duration = Duration::from_secs(5);

/// How long a node still responds after leaving the ring, so that waiting clients see the result.
const LINGER: Duration = Duration::from_secs(2);

impl RunningServer {
    /// Runs until the process gets SIGINT or SIGTERM or the node has left the ring, and then [stops](Self::stop) the node.
    /// SIGHUP reloads the configuration. A second signal ends the process at once.
    ///
    /// # Errors
    /// The node has stopped by itself, or did not stop in time.
    pub async fn run_until_signal(self) -> Result<(), ServerError> {
        let run = async { until_signal(self, Signals::new()?, Hangups::new()?).await };
        run.await.map(drop).map_err(ServerError)
    }
}

/// Launches a node, shows it to `launched`, and runs it until it is told to stop.
///
/// # Errors
/// The node cannot start, or stops unexpectedly.
pub fn run(
    server: &Server,
    launch: Launch,
    launched: impl FnOnce(&mut RunningServer),
) -> Result<Exit, CommandFailure> {
    actix_rt::System::new().block_on(async {
        let (signals, hangups) = (Signals::new()?, Hangups::new()?);
        let mut running = RunningServer::launch(server, launch).await?;
        launched(&mut running);
        until_signal(running, signals, hangups).await
    })
}

async fn until_signal(
    server: RunningServer,
    mut signals: Signals,
    hangups: Hangups,
) -> Result<Exit, CommandFailure> {
    reload_on(hangups, &server);
    let server = serve(server, &mut signals).await?;
    let (grace, leave) = (server.grace, server.leave);
    stop(vec![server], signals, grace, leave).await
}

/// Runs a node until it must stop.
///
/// # Errors
/// The node has stopped by itself.
async fn serve(
    server: RunningServer,
    signals: &mut Signals,
) -> Result<RunningServer, CommandFailure> {
    match (server.operate(), server.http()) {
        _ if server.node().is_sidecar() => {}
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
    let (handle, mut is_ready) = (server.node(), false);
    let peers = (!handle.is_sidecar()).then(|| display(server.peers()));
    tracing::info!(name = handle.name().as_str(), cluster = handle.cluster(), peers, "started");
    loop {
        tokio::select! {
            biased;
            asked = signals.next() => {
                tracing::info!(?asked, "stopping");
                return Ok(server);
            }
            failure = server.failed() => return Err(failure.0),
            () = handle.left() => {
                tracing::info!("no longer a member: stopping");
                tokio::time::sleep(LINGER).await;
                return Ok(server);
            }
            () = server.until_data(), if !is_ready => {
                is_ready = true;
                let (resp, http) = (server.resp().map(display), server.http().map(display));
                tracing::info!(resp, http, "ready");
            }
        }
    }
}

/// Reloads the configuration of a node on every SIGHUP, until the node stops.
fn reload_on(mut hangups: Hangups, server: &RunningServer) {
    let (config, stopping) = (Arc::clone(&server.config), server.node().stopping());
    tokio::spawn(async move {
        let mut stopping = std::pin::pin!(stopping);
        loop {
            tokio::select! {
                biased;
                () = &mut stopping => return,
                // The result is in the log.
                () = hangups.next() => drop(config.reload()),
            }
        }
    });
}

/// Stops nodes, allowing them the given time to leave. A second signal or a shutdown timeout ends
/// the process immediately.
///
/// # Errors
/// The nodes did not stop in time.
pub async fn stop(
    servers: Vec<RunningServer>,
    mut signals: Signals,
    grace: Duration,
    leave: Duration,
) -> Result<Exit, CommandFailure> {
    let all = RunningServer::stop_all(servers);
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
