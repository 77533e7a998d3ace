//! `peer-ring sim`: simulated clusters, each under different faults.

mod choices;
mod draw;
mod files;
mod progress;
mod run;
mod summary;

use clap::{Args, Subcommand};
use peer_ring_sim::check::{Class, Violation};

use crate::exit::{CommandFailure, Exit};

/// Runs whole clusters in a deterministic simulator, under faults.
///
/// A run depends only on the code and on its seed or schedule.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
All subcommands exit with 0 if all guarantees held, 1 if a response or stored state was wrong, 2 if
a node panicked, 3 if a cluster did not recover in time, 65 if a schedule is invalid.")]
pub struct SimArgs {
    #[command(subcommand)]
    command: SimCommand,
}

#[derive(Clone, Debug, Subcommand)]
enum SimCommand {
    Run(run::SwarmArgs),
    Draw(draw::DrawArgs),
    #[command(flatten)]
    OnFile(files::FileCommand),
}

/// Runs the simulator.
///
/// # Errors
/// A file cannot be read or written, or is not a schedule. A violation is an outcome, not an error.
pub fn sim(options: &SimArgs) -> Result<Exit, CommandFailure> {
    match &options.command {
        SimCommand::Run(swarm) => run::run(swarm),
        SimCommand::Draw(options) => draw::draw(options),
        SimCommand::OnFile(command) => command.run(),
    }
}

/// The exit code of the most severe violation.
fn exit<'a>(violations: impl Iterator<Item = &'a Violation> + Clone) -> Exit {
    let has = |class| violations.clone().any(|violation| violation.class == class);
    let of = |class| match class {
        Class::Correctness => Exit::Failed,
        Class::Crash => Exit::Crash,
        Class::Liveness => Exit::Liveness,
    };
    let gravest = [Class::Correctness, Class::Crash, Class::Liveness].into_iter().find(|c| has(*c));
    gravest.map_or(Exit::Ok, of)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gravest_violation_has_the_exit_code() {
        let violation = |class| Violation { class, checker: "a", text: String::new() };
        let exit = |classes: &[Class]| {
            let violations: Vec<_> = classes.iter().map(|class| violation(*class)).collect();
            super::exit(violations.iter())
        };
        assert_eq!(exit(&[]), Exit::Ok);
        assert_eq!(exit(&[Class::Liveness]), Exit::Liveness);
        assert_eq!(exit(&[Class::Liveness, Class::Crash]), Exit::Crash);
        assert_eq!(exit(&[Class::Crash, Class::Correctness]), Exit::Failed);
    }
}
