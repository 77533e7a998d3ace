//! `peer-ring repair`: makes the owners compare their records now.

use std::time::Duration;

use clap::Args;
use peer_ring::admin::api::{RepairOrder, RepairStarted};

use crate::commands::wait;
use crate::exit::{CommandFailure, Exit, complain};
use crate::whom::{NodeAddressArgs, read, runtime};

/// Compares a node's records with those of the other owners, and copies what either side lacks.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Nodes do this by themselves, every `transfers.exchange_every_ms`. This command starts a round at
once, and then waits until all data is replicated. The repair continues if you interrupt it.

Examples:
  peer-ring repair
  peer-ring repair --partition 7 --address host-b:7501 --timeout 2m")]
pub struct RepairArgs {
    /// Repair only this partition. `peer-ring ring owners KEY` shows the partition of a key.
    #[arg(long, value_name = "NUMBER")]
    partition: Option<u16>,
    /// Timeout, in seconds or with a unit, such as 2m. By default, waits forever.
    #[arg(long, value_name = "SECONDS", value_parser = wait::span)]
    timeout: Option<Duration>,
    #[command(flatten)]
    whom: NodeAddressArgs,
}

/// Starts the repair, and waits for its end.
///
/// # Errors
/// The node has nothing to compare, or the repair does not end before the timeout.
pub fn repair(RepairArgs { partition, timeout, whom }: RepairArgs) -> Result<Exit, CommandFailure> {
    let order = serde_json::json!(RepairOrder { partition }).to_string();
    let answer = runtime()?.block_on(whom.post("/v1/repair", &order))?;
    let RepairStarted { partitions } = read(&answer)?;
    complain(format_args!("partitions to compare: {partitions}"));
    wait::wait(&wait::WaitArgs::replicated(whom, timeout))
}
