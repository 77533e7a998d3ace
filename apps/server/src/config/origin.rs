//! Where the value of each field came from.

use std::collections::BTreeMap;

use serde_json::Value;

use super::NodeConfig;
use super::environment::variable;
use super::load::ProcessEnvironment;
use super::log;
use super::tree::{self, leaves};

/// The origin of a value that nobody has set.
pub const DEFAULT: &str = "default";
/// That of one that follows from other fields, from the command line, or from the machine.
pub const DERIVED: &str = "derived";

/// A configuration, with the origin of each field by its dotted path.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The values.
    pub config: NodeConfig,
    /// `default`, `derived`, `file`, or the name of a variable.
    pub origins: BTreeMap<String, String>,
}

impl Loaded {
    /// `config` was made of `defaults`, a file with the content `written`, and the process's variables.
    pub fn new(
        mut config: NodeConfig,
        defaults: &NodeConfig,
        written: &Value,
        process: &ProcessEnvironment,
    ) -> Self {
        let given = |name: &str| process.variables.iter().find(|(it, _)| it == name);
        let filter = given(log::VARIABLE).filter(|(_, text)| !text.is_empty());
        filter.into_iter().for_each(|(_, text)| config.log.level.clone_from(text));
        let defaults = leaves(&tree::of(defaults));
        // That variable holds a filter, although its name is that of the block.
        let of_block = |name: String| given(&name).filter(|_| name != log::VARIABLE);
        let origin = |(path, value): (Vec<String>, Value)| {
            let in_file = path.iter().try_fold(written, |block, name| block.get(name));
            let in_variable =
                (1..=path.len()).rev().find_map(|depth| of_block(variable(&path[..depth])));
            let origin = match filter.filter(|_| path == ["log", "level"]).or(in_variable) {
                Some((name, _)) => name,
                None if in_file.is_some_and(|it| !it.is_null() || value.is_null()) => "file",
                None if defaults
                    .get(&path)
                    .map_or(value.is_null() || value == false, |it| *it == value) =>
                {
                    DEFAULT
                }
                None => DERIVED,
            };
            (path.join("."), origin.to_owned())
        };
        Self { origins: leaves(&tree::of(&config)).into_iter().map(origin).collect(), config }
    }

    /// Notes that the node has changed some values of `before`, to fit its machine or its options.
    pub fn fitted(mut self, before: &NodeConfig) -> Self {
        let before = leaves(&tree::of(before));
        for (path, value) in leaves(&tree::of(&self.config)) {
            let is_same = before.get(&path).map_or(value.is_null(), |it| *it == value);
            if !is_same && path != ["log", "level"] {
                self.origins.insert(path.join("."), DERIVED.to_owned());
            }
        }
        self
    }
}
