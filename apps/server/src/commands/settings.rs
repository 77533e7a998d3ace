//! `peer-ring config`: shows and changes the settings of a running node.

use anyhow::anyhow;
use clap::{Args, Subcommand};
use serde_json::json;

use crate::config::origin::DEFAULT;
use crate::exit::{CommandFailure, Exit, say};
use crate::live::{Change, Effect, InForce, LOG_LEVEL, RELOAD, Reloaded, SHOW};
use crate::table::{Alignment, TextTable};
use crate::whom::{NodeQueryArgs, read, runtime};

/// Shows and changes the settings of a running node.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Each command acts on one node.

Examples:
  peer-ring config show
  peer-ring config show requests
  peer-ring config reload --address host-b:7501
  peer-ring config log-level info,peer_ring::links=debug")]
pub struct ConfigArgs {
    #[command(subcommand)]
    command: ConfigCommand,
}

#[derive(Clone, Debug, Subcommand)]
enum ConfigCommand {
    /// Shows the settings in force, and where each came from.
    Show {
        /// Only this field or block, such as `requests`, with its defaults.
        field: Option<String>,
        /// Also show the fields that have their defaults.
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        node: NodeQueryArgs,
    },
    /// Makes the node read its file again, as SIGHUP does. Exits with 1 if a change needs a restart.
    Reload(NodeQueryArgs),
    /// Sets log.level until the next reload or restart.
    LogLevel {
        /// A level, such as debug, or a filter, such as warn,peer_ring=debug.
        level: String,
        #[command(flatten)]
        node: NodeQueryArgs,
    },
}

/// Runs the subcommand.
///
/// # Errors
/// The node does not respond or rejects the request, or a change needs a restart.
pub fn config(ConfigArgs { command }: &ConfigArgs) -> Result<Exit, CommandFailure> {
    runtime()?.block_on(async {
        match command {
            ConfigCommand::Show { field, all, node } => show(node, field.as_deref(), *all).await,
            ConfigCommand::Reload(node) => changed(node, &node.whom.post(RELOAD, "").await?),
            ConfigCommand::LogLevel { level, node } => {
                let order = json!({ "level": level }).to_string();
                changed(node, &node.whom.post(LOG_LEVEL, &order).await?)
            }
        }
    })
}

async fn show(
    node: &NodeQueryArgs,
    block: Option<&str>,
    all: bool,
) -> Result<Exit, CommandFailure> {
    let mut found: InForce = read(&node.whom.get(SHOW).await?)?;
    if let Some(block) = block {
        found.fields.retain(|field, _| field == block || field.starts_with(&format!("{block}.")));
        if found.fields.is_empty() {
            return Err(anyhow!("there is no field or block {block}").into());
        }
    }
    if node.json {
        say(json!(found));
        return Ok(Exit::Ok);
    }
    let mut table =
        TextTable::new(["FIELD", "FROM", "CHANGES BY", "VALUE"].map(|it| (it, Alignment::Left)));
    for (field, it) in
        found.fields.into_iter().filter(|(_, it)| all || block.is_some() || it.origin != DEFAULT)
    {
        table.row([field, it.origin, it.changes_by.as_str().to_owned(), it.value.to_string()]);
    }
    say(table.to_string().trim_end());
    found.pending.iter().for_each(say);
    Ok(Exit::Ok)
}

fn changed(node: &NodeQueryArgs, body: &str) -> Result<Exit, CommandFailure> {
    let Reloaded { changes } = read(body)?;
    match &changes[..] {
        _ if node.json => say(body),
        [] => say("nothing has changed"),
        changes => changes.iter().for_each(say),
    }
    match changes.iter().filter(|it: &&Change| it.changes_by == Effect::Restart).count() {
        0 => Ok(Exit::Ok),
        count => Err(anyhow!("changes that need a restart: {count}").into()),
    }
}
