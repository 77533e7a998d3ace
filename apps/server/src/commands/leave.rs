//! `peer-ring leave`: a node hands off its partitions and leaves the ring.

use std::time::Duration;

use clap::Args;
use peer_ring::admin::api::{HasLeft, OrderDecided, ProcessId};
use tokio::time::{sleep, timeout};

use crate::commands::transfers::{self, TransferProgressBars};
use crate::exit::{CommandFailure, Exit, complain, say};
use crate::whom::{NodeAddressArgs, read, runtime};

/// How often to poll whether the node has left.
const PAUSE: Duration = Duration::from_millis(250);
/// How often to poll whether a local process has exited.
const ENDED_PAUSE: Duration = Duration::from_millis(20);
/// How long the process may take to exit after the node has left.
const ENDS_WITHIN: Duration = Duration::from_secs(30);

/// Makes a node hand off its partitions and leave. The node stops when the handoff is complete.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
A leaving node is not suspected of failure, and serves requests until it has left. A node that will
be back soon does not need to leave: just stop it.

Examples:
  peer-ring leave
  peer-ring leave --wait --address 127.0.0.1:7502")]
pub struct LeaveArgs {
    /// Show progress until the node has left and its process has exited.
    #[arg(long)]
    wait: bool,
    /// Leave even if another node would have no room for the data. Writes may then fail.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    whom: NodeAddressArgs,
}

/// Asks a node to leave.
///
/// # Errors
/// The node does not respond, or cannot leave.
pub fn leave(options: &LeaveArgs) -> Result<Exit, CommandFailure> {
    runtime()?.block_on(async {
        let whom = &options.whom;
        let path = if options.force { "/v1/leave?force=true" } else { "/v1/leave" };
        let OrderDecided { warnings, .. } = read(&whom.post(path, "").await?)?;
        warnings.iter().for_each(|warning| complain(format_args!("warning: {warning}")));
        if !options.wait {
            say("the node is leaving; `peer-ring leave --wait` waits until it has left");
            return Ok(Exit::Ok);
        }
        let mut shown = TransferProgressBars::new();
        loop {
            let HasLeft { left, process } = read(&whom.get("/v1/leave").await?)?;
            if left {
                shown.finish();
                until_it_ends(whom, process).await;
                say("the node has left");
                return Ok(Exit::Ok);
            }
            match transfers::ask(whom).await {
                Ok(moving) => shown.show(&moving),
                Err(failure) => complain(format_args!("{:#}", failure.cause)),
            }
            sleep(PAUSE).await;
        }
    })
}

/// Waits until the address stops responding, or a restarted node responds that has not left. For a
/// local node, waits for the process itself, which holds its ports and directory until it exits.
async fn until_it_ends(whom: &NodeAddressArgs, process: Option<ProcessId>) {
    let ends = async {
        while let Ok(answer) = whom.get("/v1/leave").await {
            if read(&answer).is_ok_and(|HasLeft { left, .. }| !left) {
                break;
            }
            sleep(PAUSE).await;
        }
        while process.is_some_and(ProcessId::runs_here) {
            sleep(ENDED_PAUSE).await;
        }
    };
    if timeout(ENDS_WITHIN, ends).await.is_err() {
        complain(format_args!("its process has not ended yet"));
    }
}
