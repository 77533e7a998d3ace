//! What the parts of a server mean for the blocks that all servers have.

use std::fmt::Debug;

use super::NodeConfig;
use super::problem::ConfigProblem;

/// What a server offers. No file or variable changes it.
#[derive(Clone, Debug, Default)]
pub struct Parts {
    /// Whether anything has Redis commands.
    pub has_redis: bool,
    /// Whether anything has a gRPC service.
    pub has_grpc: bool,
    /// The names under which users need rights, other than namespaces.
    pub modules: Vec<&'static str>,
    pub constraints: Vec<&'static dyn Constraints>,
}

/// Settings of a part that depend on other blocks, or on files.
pub trait Constraints: Debug + Send + Sync {
    /// Fills in derived values.
    fn settle(&self, _: &mut NodeConfig) {}

    fn problems(&self, _: &NodeConfig) -> Vec<ConfigProblem> {
        Vec::new()
    }

    /// What is worth a warning.
    fn doubt(&self, _: &NodeConfig) -> Option<ConfigProblem> {
        None
    }

    /// Reads the files that the settings name.
    fn check_files(&self, _: &NodeConfig) -> anyhow::Result<()> {
        Ok(())
    }

    fn has_namespace(&self, _: &NodeConfig, _name: &str) -> bool {
        false
    }
}

impl PartialEq for Parts {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl NodeConfig {
    /// Reads the files that the parts' settings name.
    ///
    /// # Errors
    /// One is unreadable or invalid.
    pub fn check_files(&self) -> anyhow::Result<()> {
        self.parts.constraints.iter().try_for_each(|it| it.check_files(self))
    }

    /// Whether a right in `name` has any effect.
    pub fn has_rights_in(&self, name: &str) -> bool {
        self.parts.modules.contains(&name)
            || self.parts.constraints.iter().any(|it| it.has_namespace(self, name))
    }
}
