//! The command `entity` of a server.

use anyhow::anyhow;
use clap::{Args, Subcommand};
use peer_ring::Wall;
use peer_ring_entities_core::internal::{Mend, Pending};
use peer_ring_server::exit::{CommandFailure, Exit, complain, say};
use peer_ring_server::http::segment;
use peer_ring_server::table::Alignment::{Left, Right};
use peer_ring_server::table::TextTable;
use peer_ring_server::utc::Utc;
use peer_ring_server::whom::{NodeAddressArgs, NodeQueryArgs, read, runtime};

use crate::admin::{EntityReport, MendOrder, Mended, PREFIX, ParkedItem, ParkedReport};

/// The most ids in one request, so that each ends within a client's timeout.
const IDS_MAX: usize = 5_000;

#[derive(Debug, Subcommand)]
pub(crate) enum Commands {
    /// Shows an entity, and lists, retries or discards parked messages, timers and effects.
    #[command(subcommand)]
    Entity(EntityCommand),
}

#[derive(Debug, Subcommand)]
pub(crate) enum EntityCommand {
    /// Shows an entity's state, timers, effects and outbox.
    Show {
        /// The name of its type.
        #[arg(value_name = "TYPE")]
        kind: String,
        /// Its id.
        id: String,
        #[command(flatten)]
        query: NodeQueryArgs,
    },
    /// Lists what is parked, and what is still being retried.
    Parked(NodeQueryArgs),
    /// Tries items of that list now, with a new count of attempts.
    Retry(Chosen),
    /// Drops items of that list for good. Later messages of the same pair then go on.
    Discard(Chosen),
}

#[derive(Debug, Args)]
pub(crate) struct Chosen {
    /// Ids that `entity parked` shows.
    #[arg(value_name = "ID", required_unless_present = "all", conflicts_with = "all")]
    ids: Vec<String>,
    /// All of that list. `discard` spares what is still being retried.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    whom: NodeAddressArgs,
}

pub(crate) fn run(Commands::Entity(command): Commands) -> Result<Exit, CommandFailure> {
    runtime()?.block_on(async {
        match command {
            EntityCommand::Show { kind, id, query } => show(&kind, &id, &query).await,
            EntityCommand::Parked(query) => parked(&query).await,
            EntityCommand::Retry(chosen) => mend(Mend::Retry, chosen).await,
            EntityCommand::Discard(chosen) => mend(Mend::Discard, chosen).await,
        }
    })
}

async fn show(
    kind: &str,
    id: &str,
    NodeQueryArgs { whom, json }: &NodeQueryArgs,
) -> Result<Exit, CommandFailure> {
    let body =
        whom.get(&format!("{PREFIX}/entity?type={}&id={}", segment(kind), segment(id))).await?;
    if *json {
        say(body);
        return Ok(Exit::Ok);
    }
    let EntityReport { state, version, changed_at_ms, pending } = read(&body)?;
    match version.zip(changed_at_ms) {
        Some((version, at)) => say(format_args!(
            "{kind} {id:?}, version {version}, changed {}\n{:#}",
            Utc(Wall(at)),
            state.unwrap_or_default()
        )),
        None => say(format_args!("{kind} {id:?} has no state")),
    }
    if !pending.is_empty() {
        say(table(pending.iter().map(|it| (it.name.as_deref().unwrap_or("-"), it)), "NAME"));
    }
    Ok(Exit::Ok)
}

async fn parked(NodeQueryArgs { whom, json }: &NodeQueryArgs) -> Result<Exit, CommandFailure> {
    let body = whom.get(&format!("{PREFIX}/parked")).await?;
    let ParkedReport { items, partitions_missing } = read(&body)?;
    match () {
        () if *json => say(body),
        () if items.is_empty() => say("nothing is parked or failing"),
        () => say(table(items.iter().map(|it| (&*it.id, &it.pending)), "ID")),
    }
    whole(partitions_missing)
}

async fn mend(action: Mend, Chosen { mut ids, all, whom }: Chosen) -> Result<Exit, CommandFailure> {
    let mut missing = 0;
    if all {
        let ParkedReport { items, partitions_missing } =
            read(&whom.get(&format!("{PREFIX}/parked")).await?)?;
        let is_meant = |it: &ParkedItem| action == Mend::Retry || it.pending.next_at.is_none();
        ids = items.into_iter().filter(is_meant).map(|it| it.id).collect();
        missing = partitions_missing;
    }
    let mut done = std::collections::BTreeSet::new();
    for some in ids.chunks(IDS_MAX) {
        let order =
            serde_json::to_string(&MendOrder { action, ids: some.iter().cloned().collect() })?;
        done.extend(read::<Mended>(&whom.post(&format!("{PREFIX}/mend"), &order).await?)?.ids);
    }
    say(format_args!(
        "{}: {}",
        if action == Mend::Retry { "retried" } else { "discarded" },
        done.len()
    ));
    ids.retain(|id| !all && !done.contains(id));
    ids.iter().for_each(|id| {
        complain(format_args!("{id:?} is not parked or failing; see `entity parked`"))
    });
    if ids.is_empty() { whole(missing) } else { Ok(Exit::Failed) }
}

fn whole(partitions_missing: usize) -> Result<Exit, CommandFailure> {
    match partitions_missing {
        0 => Ok(Exit::Ok),
        count => Err(anyhow!("{count} partitions have not answered, and may have more").into()),
    }
}

fn table<'a>(rows: impl Iterator<Item = (&'a str, &'a Pending)>, first: &'static str) -> String {
    let heading = [
        (first, Left),
        ("WHAT", Left),
        ("OF", Left),
        ("RUNS", Left),
        ("COUNT", Right),
        ("NEXT TRY", Left),
        ("TRIES", Right),
        ("ERROR", Left),
    ];
    let mut table = TextTable::new(heading);
    for (first, it) in rows {
        let arguments: String = it.arguments.chars().take(60).collect();
        let cut = if arguments.len() < it.arguments.len() { "…" } else { "" };
        table.row([
            first.escape_debug().to_string(),
            it.to.as_ref().map_or(it.what.clone(), |to| format!("message to {to}")),
            it.of.to_string(),
            format!("{} {arguments}{cut}", it.method),
            it.count.to_string(),
            it.next_at.map_or("parked".to_owned(), |at| Utc(at).to_string()),
            it.attempts.to_string(),
            it.error.as_deref().map_or("-".to_owned(), |it| it.replace(char::is_control, " ")),
        ]);
    }
    table.to_string().trim_end().to_owned()
}
