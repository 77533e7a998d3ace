//! `peer-ring ring apply`, `cancel`, `finalize` and `recover`: commands that change the ring.

use std::io::{BufRead, IsTerminal, Write};

use anyhow::anyhow;
use clap::Args;
use peer_ring::admin::api::{ApplyOrder, OrderDecided, RecoverOrder, RingReport};
use serde_json::json;

use crate::commands::ring::plan::RingChangeArgs;
use crate::exit::{CommandFailure, Exit, OrExit, say};
use crate::whom::{NodeQueryArgs, read};

/// Applies a change together with any pending changes, and resumes ring changes after `cancel`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
With --epoch, the change is rejected if the ring has changed since `peer-ring ring plan` printed
that epoch. `peer-ring transfers` shows progress. `peer-ring wait --replicated` waits for the end.

Examples:
  peer-ring ring apply
  peer-ring ring apply --remove n2 --epoch 7
  peer-ring ring apply --weight n1=2 n3=0
  peer-ring ring apply --partitions 1024")]
pub struct ApplyArgs {
    #[command(flatten)]
    change: RingChangeArgs,
    /// Apply only if the ring still has this epoch.
    #[arg(long, value_name = "E")]
    epoch: Option<u64>,
    /// Apply it even if a node would have no room for its data. Writes may then fail.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    whom: NodeQueryArgs,
}

/// Cancels the change in progress. All data stays where it was until the next `apply`.
///
/// A change of partitions or of a namespace is given up, and the steps that are done are undone.
#[derive(Clone, Debug, Args)]
pub struct CancelArgs {
    #[command(flatten)]
    whom: NodeQueryArgs,
}

/// Finalizes an upgrade: turns on what older nodes cannot take part in. No node can be rolled back afterwards.
///
/// All members must be up, and run this release. A cluster that this release has founded needs no such step.
#[derive(Clone, Debug, Args)]
pub struct FinalizeArgs {
    #[command(flatten)]
    whom: NodeQueryArgs,
}

/// Continues without permanently lost members, when too few voters or copies remain.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Up to seven members vote on every ring change, and a majority of these voters must be available.
If that majority is permanently lost, the ring cannot change. This command makes the remaining
members the voters, on the sole authority of the node that receives it.

It also helps when a majority of some partition's owners is lost, so that no eviction can finish.

Recovery may lose:
  - ring changes that only the lost nodes knew of. Lost nodes that are alive must not serve clients
    until they have reached the cluster again. They then set their agreed records aside, or
    stop with an error if an upgrade is not finalized.
  - records whose copies were all on the lost nodes, and acknowledged writes whose quorum had its
    last copies there. Those copies no longer count.
The lost nodes are removed from the ring, and other members take their places and copy what is
left. Nodes that came back without data stay members, and vote again. Run this command on one node
only: the node with the highest ring in `peer-ring status`, or after a snapshot, one that was not put
back. The other nodes learn of it.

If there is no ring yet, this command founds the cluster without the nodes that the others wait for
(because they are listed, or may have founded it already). The log, `/readyz` and
`peer-ring status` name those nodes.

Examples:
  peer-ring ring recover --lost n2 --lost n3
  peer-ring ring recover --lost n2 n3 --yes")]
pub struct RecoverArgs {
    /// A member that is permanently lost, or a voter that is back without its latest votes.
    #[arg(long, value_name = "NAME", required = true, num_args = 1..)]
    lost: Vec<String>,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    whom: NodeQueryArgs,
}

/// Applies a change.
///
/// # Errors
/// The node does not respond, or rejects the request.
pub async fn apply(options: &ApplyArgs) -> Result<Exit, CommandFailure> {
    let path = if options.force { "/v1/ring/apply?force=true" } else { "/v1/ring/apply" };
    order(&options.whom, path, &options.body(), "begun").await
}

/// Cancels a change.
///
/// # Errors
/// The node does not respond, or rejects the request.
pub async fn cancel(CancelArgs { whom }: &CancelArgs) -> Result<Exit, CommandFailure> {
    let ring = whom.whom.get("/v1/ring").await.ok().and_then(|it| read::<RingReport>(&it).ok());
    let done = match ring.and_then(|ring| ring.goal) {
        Some(goal) => format!("the change to {goal} is given up"),
        None => "cancelled; automatic changes are paused until `peer-ring ring apply`".to_owned(),
    };
    order(whom, "/v1/ring/cancel", "", &done).await
}

/// Finalizes an upgrade.
///
/// # Errors
/// The node does not respond, or rejects the request.
pub async fn finalize(FinalizeArgs { whom }: &FinalizeArgs) -> Result<Exit, CommandFailure> {
    order(whom, "/v1/ring/finalize", "", "the upgrade is final").await
}

/// Continues without the lost voters.
///
/// # Errors
/// The node does not respond or rejects the request, or the operator does not confirm.
pub async fn recover(options: &RecoverArgs) -> Result<Exit, CommandFailure> {
    let names = options.lost.join(", ");
    if !options.yes {
        let stdin = std::io::stdin();
        if !stdin.is_terminal() {
            let cause = anyhow!("cannot prompt for confirmation: pass --yes to confirm");
            return Err(cause).or_exit(Exit::Usage);
        }
        let question = format!(
            "Data held only by {names} will be lost, see --help. Are they gone for good? [yes/no] "
        );
        if !is_meant(&question, stdin.lock())? {
            say("nothing was done");
            return Ok(Exit::Failed);
        }
    }
    let body = json!(RecoverOrder { lost: options.lost.clone() }).to_string();
    order(&options.whom, "/v1/ring/recover", &body, "recovered").await
}

impl ApplyArgs {
    fn body(&self) -> String {
        let (remove, weights) =
            (self.change.remove.clone(), self.change.weight.iter().cloned().collect());
        json!(ApplyOrder { epoch: self.epoch, remove, weights, partitions: self.change.partitions })
            .to_string()
    }
}

async fn order(
    NodeQueryArgs { whom, json }: &NodeQueryArgs,
    path: &str,
    body: &str,
    done: &str,
) -> Result<Exit, CommandFailure> {
    let answer = whom.post(path, body).await?;
    match json {
        true => say(answer),
        false => {
            let OrderDecided { epoch, warnings } = read(&answer)?;
            say(format_args!("ring {epoch}: {done}"));
            warnings.iter().for_each(|warning| say(format_args!("warning: {warning}")));
        }
    }
    Ok(Exit::Ok)
}

/// Whether the operator types "yes".
fn is_meant(question: &str, mut answers: impl BufRead) -> std::io::Result<bool> {
    let mut out = std::io::stdout();
    write!(out, "{question}")?;
    out.flush()?;
    let mut answer = String::new();
    answers.read_line(&mut answer)?;
    Ok(answer.trim() == "yes")
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        apply: ApplyArgs,
    }

    #[derive(Parser)]
    struct Lost {
        #[command(flatten)]
        recover: RecoverArgs,
    }

    #[test]
    fn a_change_becomes_a_body() {
        let line = "apply --remove n2 n3 --weight n1=2 --epoch 7";
        let body = Line::parse_from(line.split(' ')).apply.body();
        assert_eq!(body, r#"{"epoch":7,"remove":["n2","n3"],"weights":{"n1":2}}"#);
    }

    #[test]
    fn the_lost_are_named_after_one_flag_or_several() {
        for line in ["recover --lost n2 n3", "recover --lost n2 --lost n3"] {
            assert_eq!(Lost::parse_from(line.split(' ')).recover.lost, ["n2", "n3"]);
        }
        assert!(Lost::try_parse_from(["recover"]).is_err());
    }

    #[test]
    fn only_yes_means_yes() {
        for (answer, is_yes) in [("yes\n", true), ("y\n", false), ("\n", false), ("", false)] {
            assert_eq!(is_meant("", answer.as_bytes()).unwrap(), is_yes, "{answer:?}");
        }
    }
}
