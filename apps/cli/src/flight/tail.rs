//! `peer-ring flight tail`: lists the last inputs of a recording, without running its actors.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use peer_ring_core::id::ActorId;
use peer_ring_proto::flight::{Recording, TurnInput};
use peer_ring_sim::story::KvWords;
use peer_ring_sim::story::flight::{Follow, Orders, Turn, Words};
use serde_json::json;

use super::{actor, read, show};
use crate::exit::{CommandFailure, Exit, complain, say};
use crate::utc::Utc;

/// Lists the last inputs of a node's actors, with their times.
///
/// This works after a gap, too, where no replay is possible. It shows commands, peers' messages, links and
/// timers, but not what the actors made of them.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  peer-ring flight tail /var/lib/peer-ring/flight --last 2m
  peer-ring flight tail /var/lib/peer-ring/flight --key user:7")]
pub struct TailArgs {
    /// A recording, or a directory to take the most recently started recording from.
    path: PathBuf,
    /// List only this much time before the recording's end, such as 90s or 1h.
    #[arg(long, value_name = "TIME", value_parser = peer_ring_server::span)]
    last: Option<Duration>,
    /// List only the inputs that name this client key.
    #[arg(long, value_name = "KEY")]
    key: Option<String>,
    /// List only the inputs of this actor: `control`, or `shard-` and its number.
    #[arg(long, value_name = "ACTOR", value_parser = actor)]
    actor: Option<ActorId>,
    /// Print JSON, one object per line.
    #[arg(long)]
    json: bool,
}

/// Lists the inputs.
///
/// # Errors
/// The recording cannot be read.
pub fn tail(options: &TailArgs) -> Result<Exit, CommandFailure> {
    let (path, mut recording, end) = read(&options.path)?;
    let mut words = Words::new(recording.header(), &KvWords);
    if !end.is_empty() {
        // Peers tell their names when they first meet.
        turns(&recording).map_while(Result::ok).for_each(|turn| words.learn(&turn));
        recording = Recording::read([recording.header().encode(), end].concat().into())?;
    }
    let last = recording.len().checked_sub(1).context("the recording has no entries")?;
    let (first, last) = (recording.entry(0)?.now, recording.entry(last)?.now);
    let mut follow = options.key.clone().map(|key| Follow::new(key.into(), &KvWords));
    for turn in turns(&recording) {
        let turn = turn?;
        words.learn(&turn);
        let (now, step) = (turn.entry.now, &turn.entry.step);
        if follow.as_mut().is_none_or(|follow| follow.is_about(&turn))
            && options.actor.is_none_or(|actor| actor == step.actor())
            && options.last.is_none_or(|span| last.tick.since(now.tick) <= span)
        {
            let (actor, input, has_panicked) =
                (show::name(step.actor()), words.input(step), turn.entry.outcome.is_panicked);
            match options.json {
                true => say(
                    json!({ "wall_ms": now.wall.0, "actor": actor, "input": input, "panics": has_panicked }),
                ),
                false => say(format_args!(
                    "{} {actor}  {input}{}",
                    Utc(now.wall),
                    if has_panicked { "  PANICS" } else { "" }
                )),
            }
        }
    }
    let (from, to, ending) = (Utc(first.wall), Utc(last.wall), recording.ending());
    complain(format_args!("{} has all inputs from {from} to {to}; then {ending}", path.display()));
    Ok(Exit::Ok)
}

/// The turns of a recording, without their orders.
fn turns(recording: &Recording) -> impl Iterator<Item = anyhow::Result<Turn>> {
    (0..recording.len()).map(|number| {
        let entry = recording.entry(number).with_context(|| format!("entry {number}"))?;
        let orders = match entry.step {
            TurnInput::Control(_) => Orders::Control(Vec::new()),
            _ => Orders::Shard(Vec::new()),
        };
        Ok(Turn { number, entry, orders, panic: None })
    })
}
