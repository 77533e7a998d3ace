//! `peer-ring sim` and `peer-ring flight` in a build without the simulator.

use anyhow::anyhow;
use clap::Args;

use crate::exit::{CommandFailure, Exit, OrExit};

/// Not in this build, which lacks the feature `sim`.
#[derive(Clone, Debug, Args)]
pub struct AnyArgs {
    #[arg(allow_hyphen_values = true, hide = true)]
    _words: Vec<String>,
}

/// Says how to get the simulator.
pub fn refuse() -> Result<Exit, CommandFailure> {
    Err(anyhow!("this build lacks the simulator: build it with `--features sim`"))
        .or_exit(Exit::Usage)
}
