//! `peer-ring flight`: replays or lists a node's recorded inputs.

mod find;
mod show;
mod tail;

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use clap::{Args, Subcommand};
use peer_ring::flight::Parts;
use peer_ring_core::app::Apps;
use peer_ring_core::id::ActorId;
use peer_ring_kv::Kv;
use peer_ring_proto::flight::Recording;
use peer_ring_sim::story::flight::{Halt, Replay};

use crate::exit::{CommandFailure, Exit, complain, say};
use show::ReplayPrinter;

/// Replays or lists a node's flight recording.
#[derive(Clone, Debug, Args)]
pub struct FlightArgs {
    #[command(subcommand)]
    command: FlightCommand,
}

#[derive(Clone, Debug, Subcommand)]
enum FlightCommand {
    Replay(FlightReplayArgs),
    Tail(tail::TailArgs),
}

/// Feeds a node's recorded inputs to its actors and prints what they do.
///
/// A node records if `flight.directory` is configured. The replay uses the actors of this build. As
/// long as their outputs match the recording, their state matches the node's.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  peer-ring flight replay /var/lib/peer-ring/flight
  peer-ring flight replay n1-1764201600000.flight --key user:7 --state
  peer-ring flight replay n1-1764201600000.flight --from 1200 --to 1250 --actor shard-0 --json

Exits with 0 if the replay matches the recording, 4 if it diverges, 1 if the recording cannot be
read.")]
struct FlightReplayArgs {
    /// A recording, or a directory to take the most recently started recording from.
    path: PathBuf,
    /// Start printing at this entry. Earlier entries are still replayed.
    #[arg(long, value_name = "N", default_value_t = 0)]
    from: usize,
    /// Stop after this entry.
    #[arg(long, value_name = "N")]
    to: Option<usize>,
    /// Print only the entries related to this client key.
    #[arg(long, value_name = "KEY")]
    key: Option<String>,
    /// Print only the turns of this actor: `control`, or `shard-` and its number.
    #[arg(long, alias = "desk", value_name = "ACTOR", value_parser = actor)]
    actor: Option<ActorId>,
    /// Print only the result of the replay, without entries.
    #[arg(long)]
    quiet: bool,
    /// Print the node's final state: ring, peers, work in flight, and the records of --key.
    #[arg(long)]
    state: bool,
    /// Print JSON, one object per line.
    #[arg(long)]
    json: bool,
}

/// Runs the subcommand.
///
/// # Errors
/// When a recording cannot be read.
pub fn flight(options: &FlightArgs) -> Result<Exit, CommandFailure> {
    match &options.command {
        FlightCommand::Replay(options) => replay(options),
        FlightCommand::Tail(options) => tail::tail(options),
    }
}

fn replay(options: &FlightReplayArgs) -> Result<Exit, CommandFailure> {
    let (path, recording, end) = read(&options.path)?;
    if !end.is_empty() {
        complain(
            "the recording has a gap, where the replay ends; `peer-ring flight tail` lists what follows",
        );
    }
    drop(end);
    let mut apps = Apps::new();
    // A namespace's settings determine a command's plan before any actor sees the command.
    apps.add(Kv::default()).expect("it is the first");
    apps.add(peer_ring_limiter::Budgets).expect("it has another name");
    let mut show = ReplayPrinter::new(options, &recording);
    say(show.head(&path, &recording));
    let mut replay = Replay::new(recording, &apps)?;
    let outcome = run(&mut replay, &mut show);
    if options.state {
        say(show.state(&replay));
    }
    say(show.end(&replay, outcome.as_ref().err()));
    Ok(match outcome {
        Ok(()) => Exit::Ok,
        Err(Halt::Diverged(_)) => Exit::Diverged,
        Err(Halt::NoView { .. } | Halt::Unreadable { .. }) => Exit::Failed,
    })
}

/// The recording that `path` means: its head's path, all up to its first gap, and the records after its last.
fn read(path: &Path) -> anyhow::Result<(PathBuf, Recording, Vec<u8>)> {
    let path = find::recording(path)?;
    let name = path.display();
    let Parts { beginning, end } =
        Parts::read(&path).map_err(|error| anyhow!("cannot read {name}: {error}"))?;
    let recording =
        Recording::read(beginning.into()).map_err(|error| anyhow!("{name}: {error}"))?;
    Ok((path, recording, end))
}

fn run(replay: &mut Replay, show: &mut ReplayPrinter<'_>) -> Result<(), Halt> {
    while show.has_more(replay.replayed()) {
        match replay.turn() {
            Ok(Some(turn)) => show.turn(&turn, true),
            Ok(None) => break,
            Err(halt) => {
                if let Halt::Diverged(divergence) = &halt {
                    show.turn(&divergence.turn, false);
                }
                return Err(halt);
            }
        }
    }
    Ok(())
}

fn actor(text: &str) -> Result<ActorId, String> {
    if text == "control" {
        return Ok(ActorId::Control);
    }
    let index = text.strip_prefix("shard-").and_then(|index| index.parse().ok());
    index.map(ActorId::Shard).ok_or_else(|| "it must be control, or like shard-0".to_owned())
}
