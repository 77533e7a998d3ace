//! `peer-ring sim draw`: writes a seed's schedule, for reading and editing.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use peer_ring_sim::all::Product;
use peer_ring_sim::limiter::Limits;
use peer_ring_sim::plan::Plan;
use peer_ring_sim::pubsub::Hubs;
use peer_ring_sim::queue::Queues;
use peer_ring_sim::queue::blocking::Blocking;
use peer_ring_sim::schedule::{self, Schedule};
use peer_ring_sim::subject::Subject;

use crate::exit::{CommandFailure, Exit, say};
use crate::sim::choices::{SeedArgs, SimulatedApp};

/// Writes the schedule that a seed generates, as a starting point for editing.
#[derive(Clone, Debug, Args)]
pub struct DrawArgs {
    /// The seed.
    #[arg(long, value_name = "S", default_value_t = 0)]
    seed: u64,
    #[command(flatten)]
    choices: SeedArgs,
    /// Output file. Defaults to standard output.
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub(super) fn draw(options: &DrawArgs) -> Result<Exit, CommandFailure> {
    let text = match options.choices.app()? {
        SimulatedApp::Kv => options.schedule(&options.choices.store()),
        SimulatedApp::Limiter => options.schedule(&Limits),
        SimulatedApp::Pubsub => options.schedule(&Hubs),
        SimulatedApp::Queue => options.schedule(&Queues),
        SimulatedApp::Blocking => options.schedule(&Blocking::default()),
        SimulatedApp::All => options.schedule(&Product::default()),
    };
    match &options.out {
        None => say(text.trim_end()),
        Some(file) => {
            std::fs::write(file, text).with_context(|| format!("writing {}", file.display()))?;
        }
    }
    Ok(Exit::Ok)
}

impl DrawArgs {
    fn schedule(&self, subject: &impl Subject) -> String {
        let plan = Plan::draw(subject, self.seed, &self.choices.swarm());
        schedule::write(subject, &Schedule { plan, found: None })
    }
}
