//! `peer-ring leave`: a node hands over what it owns, and goes.

use std::time::Duration;

use clap::Args;
use peer_ring::admin::api::{HasLeft, ProcessId};
use tokio::time::{sleep, timeout};

use crate::exit::{Exit, Failure, complain, say};
use crate::transfers::{self, Shown};
use crate::whom::{Whom, read, runtime};

/// How often is asked again whether the node has left.
const PAUSE: Duration = Duration::from_millis(250);
/// How often it is looked whether a process of this machine has ended.
const ENDED_PAUSE: Duration = Duration::from_millis(20);
/// How long its process may take to end then.
const ENDS_WITHIN: Duration = Duration::from_secs(30);

/// Lets a node hand over what it owns; it stops when others have it all.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Nobody suspects a node that leaves, and it serves until it has left. One that is to be back soon
need not leave: it is only stopped.

Examples:
  peer-ring leave
  peer-ring leave --wait --address 127.0.0.1:7502")]
pub struct Options {
    /// Wait until it has left and its process has ended, and show how far it is.
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    whom: Whom,
}

/// Lets a node leave.
///
/// # Errors
/// When nobody answers, or the node has to stay.
pub fn leave(options: &Options) -> Result<Exit, Failure> {
    runtime()?.block_on(async {
        let whom = &options.whom;
        whom.post("/v1/leave", "").await?;
        if !options.wait {
            say("the node leaves; `peer-ring leave --wait` waits until it has left");
            return Ok(Exit::Ok);
        }
        let mut shown = Shown::new();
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

/// Waits until nobody answers any more, or somebody does who has not left: a node that was started again. A
/// process of this machine is waited for itself: it holds its ports and its directory until it ends.
async fn until_it_ends(whom: &Whom, process: Option<ProcessId>) {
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
