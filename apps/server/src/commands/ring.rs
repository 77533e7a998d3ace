//! `peer-ring ring`: shows partition ownership as a running node sees it, and changes the ring.

mod change;
mod history;
mod plan;

use clap::{Args, Subcommand};
use peer_ring::admin::api::{KeyOwners, RingReport};
use peer_ring_core::ring::report::lopsided;

use crate::exit::{CommandFailure, Exit, say};
use crate::http;
use crate::table::{Alignment, TextTable, thousands};
use crate::whom::{NodeQueryArgs, read, runtime};

/// Shows partition ownership as a running node sees it, or changes the ring.
#[derive(Clone, Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Examples:
  peer-ring ring --address 127.0.0.1:7501
  peer-ring ring owners user:42 --address 127.0.0.1:7501
  peer-ring ring plan --remove n2
  peer-ring ring apply --remove n2
  peer-ring ring apply --partitions 1024
  peer-ring ring cancel
  peer-ring ring history --json"
)]
pub struct RingArgs {
    #[command(subcommand)]
    question: Option<RingCommand>,
    #[command(flatten)]
    whom: NodeQueryArgs,
}

/// A subcommand. Without one, the whole ring is shown.
#[derive(Clone, Debug, Subcommand)]
enum RingCommand {
    /// Shows the owners of a key, primary first.
    Owners {
        /// The key.
        key: String,
        #[command(flatten)]
        whom: NodeQueryArgs,
    },
    Plan(plan::PlanArgs),
    Apply(change::ApplyArgs),
    Cancel(change::CancelArgs),
    Finalize(change::FinalizeArgs),
    Recover(change::RecoverArgs),
    History(history::HistoryArgs),
}

/// Queries or changes the ring through a node.
///
/// # Errors
/// The node does not respond, or rejects the request.
pub fn ring(options: &RingArgs) -> Result<Exit, CommandFailure> {
    let runtime = runtime()?;
    match &options.question {
        None => {
            let NodeQueryArgs { whom, json } = &options.whom;
            let body = runtime.block_on(whom.get("/v1/ring"))?;
            match json {
                true => say(body),
                false => say(table(&read(&body)?)),
            }
            Ok(Exit::Ok)
        }
        Some(RingCommand::Owners { key, whom: NodeQueryArgs { whom, json } }) => {
            let path = format!("/v1/ring/owners/{}", http::segment(key));
            let body = runtime.block_on(whom.get(&path))?;
            match json {
                true => say(body),
                false => {
                    let KeyOwners { partition, owners, .. } = read(&body)?;
                    say(format_args!("partition {partition}: {}", owners.join(", ")));
                }
            }
            Ok(Exit::Ok)
        }
        Some(RingCommand::Plan(options)) => runtime.block_on(plan::plan(options)),
        Some(RingCommand::Apply(options)) => runtime.block_on(change::apply(options)),
        Some(RingCommand::Cancel(options)) => runtime.block_on(change::cancel(options)),
        Some(RingCommand::Finalize(options)) => runtime.block_on(change::finalize(options)),
        Some(RingCommand::Recover(options)) => runtime.block_on(change::recover(options)),
        Some(RingCommand::History(options)) => runtime.block_on(history::history(options)),
    }
}

fn table(ring: &RingReport) -> String {
    let mut table = TextTable::new([
        ("MEMBER", Alignment::Left),
        ("STATE", Alignment::Left),
        ("ZONE", Alignment::Left),
        ("WEIGHT", Alignment::Right),
        ("OWNS", Alignment::Right),
        ("LEADS", Alignment::Right),
    ]);
    for member in &ring.members {
        table.row([
            member.name.clone(),
            match member.tenure.as_str() {
                "member" => member.state.clone(),
                tenure => format!("{}, {tenure}", member.state),
            },
            member.zone.clone().unwrap_or_else(|| "-".to_owned()),
            member.weight.to_string(),
            thousands(member.owned),
            thousands(member.primaries),
        ]);
    }
    let RingReport { cluster, epoch, fingerprint, strategy, partitions, replicas, crowded, .. } =
        ring;
    let owners = ring.members.iter().map(|it| it.owned).sum::<u64>() / partitions.max(&1);
    let mut text = format!(
        "{table}\ncluster {cluster}, ring {epoch} ({fingerprint}): {} partitions, {owners} \
         owner{} each, {strategy}",
        thousands(*partitions),
        if owners == 1 { "" } else { "s" }
    );
    if owners < *replicas && strategy != "full" {
        text.push_str(&format!("\nwarning: too few members: `ring.replicas` is {replicas}"));
    }
    if ring.is_moving {
        text.push_str("\nmoving: `peer-ring transfers` shows the progress");
    }
    if let Some(goal) = &ring.goal {
        text.push_str(&format!(
            "\nchanging to {goal}: this needs all members; `peer-ring ring cancel` gives it up"
        ));
    }
    if ring.is_held {
        text.push_str("\nheld: it changes only with `peer-ring ring apply`");
    }
    if let Some(stuck) = &ring.stuck {
        text.push_str(&format!("\nstuck: {stuck}"));
    }
    if crowded.owners > 0 {
        text.push_str(&format!(
            "\nwarning: {} partitions have two owners in one zone",
            thousands(crowded.owners)
        ));
    }
    let loads = ring.members.iter().map(|it| (it.zone.as_deref(), it.weight, it.owned));
    if let Some(warning) = lopsided(loads).filter(|_| !ring.is_moving && ring.strategy != "custom")
    {
        text.push_str(&format!("\nwarning: {warning}"));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const RING: &str = r#"{"cluster": "dev", "epoch": 1, "fingerprint": "00ff", "partitions": 256,
        "replicas": 2, "owners": [[0, 1]], "members": [
        {"name": "n1", "zone": null, "weight": 1, "state": "alive", "owned": 171, "primaries": 85},
        {"name": "n2", "zone": "z", "weight": 2, "state": "down", "owned": 341, "primaries": 171}]}"#;

    #[test]
    fn a_ring_is_a_table_of_its_members() {
        let expected = "\
MEMBER  STATE  ZONE  WEIGHT  OWNS  LEADS
n1      alive  -          1   171     85
n2      down   z          2   341    171

cluster dev, ring 1 (00ff): 256 partitions, 2 owners each, balanced";
        assert_eq!(table(&read(RING).unwrap()), expected);
    }

    #[test]
    fn a_ring_with_too_few_members_counts_the_owners_that_it_has() {
        let said = table(&read(&RING.replace("\"replicas\": 2", "\"replicas\": 3")).unwrap());
        let end = "2 owners each, balanced\nwarning: too few members: `ring.replicas` is 3";
        assert!(said.ends_with(end), "{said}");
    }

    #[test]
    fn a_ring_that_moves_says_who_comes_and_what_to_watch() {
        let moving = RING.replace("\"owners\"", "\"is_moving\": true, \"owners\"");
        let moving =
            moving.replace("\"state\": \"down\"", "\"state\": \"alive\", \"tenure\": \"joining\"");
        let said = table(&read(&moving).unwrap());
        assert!(said.contains("n2      alive, joining  z"), "{said}");
        assert!(said.ends_with("moving: `peer-ring transfers` shows the progress"), "{said}");
    }

    #[test]
    fn a_ring_that_cannot_change_says_why_and_what_to_order() {
        let stuck = r#""stuck": "ring 1 cannot change; order this", "owners"#;
        let said = table(&read(&RING.replacen("\"owners", stuck, 1)).unwrap());
        assert!(said.ends_with("balanced\nstuck: ring 1 cannot change; order this"), "{said}");
    }

    #[test]
    fn zones_that_hold_two_copies_of_a_partition_are_warned_of() {
        let crowded = r#""strategy": "tokens", "crowded": {"owners": 7, "fallbacks": 0}, "owners"#;
        let said = table(&read(&RING.replacen("\"owners", crowded, 1)).unwrap());
        let end = "2 owners each, tokens\nwarning: 7 partitions have two owners in one zone";
        assert!(said.ends_with(end), "{said}");
    }

    #[test]
    fn what_no_node_says_is_refused() {
        let error = read::<RingReport>("<html>").unwrap_err();
        assert!(format!("{error:#}").starts_with("the response is not from a peer-ring node"));
    }
}
