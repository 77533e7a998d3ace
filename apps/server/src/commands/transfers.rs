//! `peer-ring transfers`: the data transfers of a ring change, and their progress.

mod progress;

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use peer_ring::admin::api::{Moving, TransferReport};
use tokio::time::sleep;

use crate::exit::{CommandFailure, Exit, say};
use crate::table::{Alignment, TextTable, thousands};
use crate::whom::{NodeAddressArgs, NodeQueryArgs, read, runtime};

pub use progress::TransferProgressBars;

const PATH: &str = "/v1/transfers";
/// The polling interval of the live display.
const PAUSE: Duration = Duration::from_millis(300);
/// The maximum number of stuck transfers that are listed individually.
const STUCK_MAX: usize = 20;

/// Shows a node's incoming and outgoing transfers, the cluster's progress, and why a transfer is
/// stuck.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
In a terminal, shows a progress bar until all transfers have finished. Otherwise, or with --once or
--json, prints the current state once.

Examples:
  peer-ring transfers
  peer-ring transfers --once --address 127.0.0.1:7502
  peer-ring transfers --json")]
pub struct TransfersArgs {
    /// Print the current state once, even in a terminal.
    #[arg(long)]
    once: bool,
    #[command(flatten)]
    whom: NodeQueryArgs,
}

/// Queries a node's transfers.
///
/// # Errors
/// The node does not respond, or the response is invalid.
pub async fn ask(whom: &NodeAddressArgs) -> Result<Moving, CommandFailure> {
    Ok(read(&whom.get(PATH).await?)?)
}

/// Shows the transfers.
///
/// # Errors
/// The node does not respond, or the response is invalid.
pub fn transfers(options: &TransfersArgs) -> Result<Exit, CommandFailure> {
    let NodeQueryArgs { whom, json } = &options.whom;
    runtime()?.block_on(async {
        if *json {
            say(whom.get(PATH).await?);
            return Ok(Exit::Ok);
        }
        if options.once || !TransferProgressBars::is_terminal() {
            say(shown(&ask(whom).await?));
            return Ok(Exit::Ok);
        }
        let mut bar = TransferProgressBars::new();
        loop {
            let moving = ask(whom).await?;
            if moving.is_over() {
                bar.finish();
                say(shown(&moving));
                return Ok(Exit::Ok);
            }
            bar.show(&moving);
            sleep(PAUSE).await;
        }
    })
}

/// Formats the current state as text.
fn shown(moving: &Moving) -> String {
    let mut table = TextTable::new([
        ("NODE", Alignment::Left),
        ("STATE", Alignment::Left),
        ("RING", Alignment::Right),
        ("PENDING", Alignment::Right),
        ("STRAYS", Alignment::Right),
        ("BYTES", Alignment::Right),
    ]);
    let number = |number: Option<u64>| number.map_or("?".to_owned(), thousands);
    let mut nodes: Vec<_> = moving.nodes().collect();
    nodes.sort_by(|a, b| a.name.cmp(&b.name));
    for node in nodes {
        table.row([
            node.name.clone(),
            node.state.clone().unwrap_or_else(|| "asked".to_owned()),
            node.epoch.to_string(),
            number(node.pending),
            number(node.strays),
            number(node.bytes),
        ]);
    }
    let state = if moving.is_moving { "moving" } else { "settled" };
    let mut text = format!("{table}\nring {}: {state}", moving.epoch);
    text += &of_node(moving);
    for (transfer, waits) in moving.blocked().take(STUCK_MAX) {
        let TransferReport { partition, kind, .. } = transfer;
        text += &format!("\nstuck: {kind} of partition {partition}: {}", waits.reason);
    }
    let more = moving.blocked().count().saturating_sub(STUCK_MAX);
    if more > 0 {
        text += &format!("\nstuck: {} more, see --json", thousands(more as u64));
    }
    text
}

/// Formats the queried node's incoming and outgoing transfers, one line per kind.
fn of_node(moving: &Moving) -> String {
    let mut kinds: BTreeMap<&str, (u64, u64, u64, Vec<&str>)> = BTreeMap::new();
    for TransferReport { kind, bytes, records, peers, .. } in &moving.transfers {
        let sum = kinds.entry(kind).or_default();
        sum.0 += 1;
        sum.1 += records;
        sum.2 += bytes;
        sum.3.extend(peers.iter().map(String::as_str));
    }
    let mut text = String::new();
    for (kind, (count, records, bytes, mut peers)) in kinds {
        peers.sort_unstable();
        peers.dedup();
        let (name, peers) = (&moving.node.name, peers.join(", "));
        let (count, records, bytes) = (thousands(count), thousands(records), thousands(bytes));
        text += &format!(
            "\n{name}: {kind} of {count} partitions, with {peers}: {records} records, {bytes} bytes"
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOVING: &str = r#"{"epoch": 4, "is_moving": true,
        "node": {"name": "n2", "epoch": 4, "pending": 12, "strays": 0, "bytes": 1000},
        "peers": [{"name": "n1", "state": "alive", "epoch": 4, "pending": 0, "strays": 3,
                   "bytes": 2000, "leaves": false},
                  {"name": "n3", "state": "down", "epoch": 3, "pending": null, "strays": null,
                   "bytes": null, "leaves": false}],
        "transfers": [
            {"partition": 7, "kind": "join", "peers": ["n1", "n3"], "bytes": 512, "records": 5,
             "waits": {"code": "silent", "peer": "n3", "reason": "n3 does not answer"}},
            {"partition": 8, "kind": "join", "peers": ["n1"], "bytes": 0, "records": 0,
             "waits": {"code": "turn", "peer": null, "reason": "queued behind other transfers"}}]}"#;

    #[test]
    fn it_says_how_far_everybody_is_and_why_a_transfer_is_stuck() {
        let expected = "\
NODE  STATE  RING  PENDING  STRAYS  BYTES
n1    alive     4        0       3  2,000
n2    asked     4       12       0  1,000
n3    down      3        ?       ?      ?

ring 4: moving
n2: join of 2 partitions, with n1, n3: 5 records, 512 bytes
stuck: join of partition 7: n3 does not answer";
        assert_eq!(shown(&read(MOVING).unwrap()), expected);
    }

    #[test]
    fn it_is_over_when_the_ring_is_settled_and_nobody_has_anything_to_do() {
        let mut moving: Moving = read(MOVING).unwrap();
        assert_eq!((moving.pending(), moving.strays()), (12, 3));
        moving.is_moving = false;
        assert!(!moving.is_over());
        moving.node.pending = Some(0);
        moving.peers[0].strays = Some(0);
        assert!(moving.is_over(), "who is away holds nothing up");
        moving.peers[1].state = Some("alive".to_owned());
        assert!(!moving.is_over(), "somebody has not said how far it is");
    }
}
