//! The limit on open files. Each connection needs a file descriptor.

use peer_ring_fronts::Limits;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::config::NodeConfig;
use crate::config::problem::ConfigProblem;

/// Descriptors reserved for peers, probes, discovery and storage, on top of an eighth of the limit.
const RESERVE: u64 = 64;

/// Lowering a front's connection limit below this causes a warning, even if it was the default.
const FEW: u32 = 1_000;

/// Raises the soft limit on open files to the hard limit, and returns the limit in effect. The
/// system sets a lower soft limit for the sake of old programs.
pub fn raise() -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    raised.map_or(current, |()| maximum).unwrap_or(u64::MAX)
}

/// Lowers the connection limit to fit into `files` descriptors. Returns a warning if the operator
/// had set the limit, or if few connections remain. A lowered default is usually still enough.
pub fn fit(config: &mut NodeConfig, files: u64) -> Option<ConfigProblem> {
    let fronts = [config.listen.resp, config.listen.http].iter().flatten().count() as u64;
    let room = files.saturating_sub(files / 8 + RESERVE) / fronts.max(1);
    let bound = &mut config.fronts.limits.connections_max;
    let fitting = u32::try_from(room).unwrap_or(u32::MAX).max(1);
    if fronts == 0 || *bound <= fitting {
        return None;
    }
    let problem = format!(
        "{bound} connections for each of {fronts} fronts do not fit into the {files} files that \
         this process may open (ulimit -Hn): lowered to {fitting}"
    );
    let is_wished = *bound != Limits::default().connections_max;
    *bound = fitting;
    let field = "fronts.limits.connections_max".to_owned();
    (is_wished || fitting < FEW).then_some(ConfigProblem { field, problem })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_leave_files_for_peers_and_probes() {
        let mut config = NodeConfig::default();
        assert_eq!(fit(&mut config, 1 << 20), None);
        let said = fit(&mut config, 1_024).unwrap().to_string();
        assert!(said.contains("10000 connections for each of 2 fronts do not fit"), "{said}");
        assert_eq!(config.fronts.limits.connections_max, 416);
        config.listen.http = None;
        assert_eq!(fit(&mut config, 1_024), None, "one front has room");
        assert!(fit(&mut config, 10).is_some());
        assert_eq!(config.fronts.limits.connections_max, 1);
    }

    #[test]
    fn a_default_that_does_not_fit_is_not_worth_a_word_while_enough_is_left() {
        let is_said = |wanted: Option<u32>, files| {
            let mut config = NodeConfig::default();
            let bound = &mut config.fronts.limits.connections_max;
            *bound = wanted.unwrap_or(*bound);
            fit(&mut config, files).is_some()
        };
        assert!(!is_said(None, 20_000));
        assert!(is_said(Some(20_000), 20_000));
        assert!(is_said(None, 1_024));
    }
}
