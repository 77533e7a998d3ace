//! The environment as an overlay on a configuration.
//!
//! A field's variable is `PEER_RING_` plus the field's path in upper case, joined by `_`:
//! `listen.peers` is `PEER_RING_LISTEN_PEERS`. Strings are taken literally, so `[::1]:7601` needs
//! no quotes. Any other value is parsed as YAML, as if it were at that place in the file: a list is
//! `[a, b]`, and no value is `null`. A variable can replace a whole block, and variables for the
//! block's fields are applied on top. A namespace's fields have variables if the namespace is
//! configured or is `default`. `-` and `.` in its name become `_`. A variable with the prefix that
//! matches no field is an error, because it is probably misspelt. The exceptions are
//! `PEER_RING_LOG`, `PEER_RING_CONFIG` and `PEER_RING_CLIENT_*`, which are read elsewhere, and the
//! variables that Kubernetes generates for every service, including one called `peer-ring`.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::LazyLock;

use serde_json::{Map, Value};

use super::NodeConfig;
use super::discovery::DiscoverySection;
use super::namespaces::NamespaceSection;
use super::yaml::{self, YamlError};
use crate::access;

/// The prefix of all variable names.
pub const PREFIX: &str = "PEER_RING_";

/// The prefix of the variables for namespace fields.
const OF_NAMESPACES: &str = "PEER_RING_NAMESPACES_";

/// Variables with our prefix that are read elsewhere.
const ELSEWHERE: [&str; 2] = ["PEER_RING_LOG", "PEER_RING_CONFIG"];

/// What is wrong with a variable.
#[derive(Debug, PartialEq, Eq)]
pub struct EnvironmentError {
    /// Its name.
    pub variable: String,
    /// What is wrong.
    pub problem: String,
}

impl fmt::Display for EnvironmentError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.variable, self.problem)
    }
}

impl std::error::Error for EnvironmentError {}

/// Applies variables on top of a configuration.
///
/// # Errors
/// [`EnvironmentError`] names the first variable that matches no field or has an invalid value.
pub fn overlay(
    config: NodeConfig,
    variables: &[(String, String)],
) -> Result<NodeConfig, EnvironmentError> {
    let ours = variables.iter().filter(|(name, _)| name.starts_with(PREFIX));
    let is_read_elsewhere = |name| ELSEWHERE.contains(&name) || access::VARIABLES.contains(&name);
    let ours = ours.filter(|(name, _)| !is_read_elsewhere(name.as_str()));
    // A variable may define which namespaces exist.
    let (of_namespaces, others): (Vec<_>, Vec<_>) =
        ours.partition(|(name, _)| name.starts_with(OF_NAMESPACES));
    let config = lay(config, &FIELDS, others)?;
    if of_namespaces.is_empty() {
        return Ok(config);
    }
    let fields = fields_of_namespaces(&config);
    lay(config, &fields, of_namespaces)
}

/// Applies the variables of the given fields to a configuration.
fn lay(
    config: NodeConfig,
    fields: &[Vec<String>],
    variables: Vec<&(String, String)>,
) -> Result<NodeConfig, EnvironmentError> {
    let mut given = Vec::new();
    for (name, text) in variables {
        let found: Vec<_> = fields.iter().filter(|path| variable(path) == *name).collect();
        match found[..] {
            [path] => given.push((path, name, text)),
            [] if is_service_link(name) => {}
            [] => return Err(no_such_field(name)),
            [one, other, ..] => {
                let problem = format!(
                    "may be {} or {}: set it in the file, or in PEER_RING_NAMESPACES",
                    one.join("."),
                    other.join(".")
                );
                return Err(EnvironmentError { variable: name.clone(), problem });
            }
        }
    }
    // A block comes before its fields.
    given.sort_by_key(|(path, ..)| path.len());
    let mut whole = tree(&config);
    for (path, name, text) in given {
        let wrong = |problem| EnvironmentError { variable: name.clone(), problem };
        if let Some(other) = other_source(&whole, path) {
            return Err(wrong(format!(
                "discovery.{other} is the source already, and a node can have only one; \
                 PEER_RING_DISCOVERY replaces the whole block"
            )));
        }
        let unfit = |error: YamlError| {
            let found = format!("{text:?}");
            let is_shown = error.problem.contains(&found);
            match yaml::may_be_shown(&document(path, text)) && !is_shown {
                true => wrong(format!("{}, in {found}", error.problem)),
                false => wrong(error.problem),
            }
        };
        put(&mut whole, path, value(path, text).map_err(unfit)?);
    }
    Ok(serde_json::from_value(whole).expect("every part was a configuration's"))
}

/// The name of the variable of the field at `path`.
pub fn variable(path: &[String]) -> String {
    format!("{PREFIX}{}", path.join("_").to_uppercase()).replace(['-', '.'], "_")
}

/// The paths of all namespaces and of their fields.
fn fields_of_namespaces(config: &NodeConfig) -> Vec<Vec<String>> {
    let default = peer_ring_kv::namespace::DEFAULT.to_owned();
    let names: BTreeSet<_> = config.namespaces.keys().cloned().chain([default]).collect();
    let mut paths = Vec::new();
    for name in names {
        let block = serde_json::to_value(NamespaceSection::default()).expect("it has scalars only");
        collect(&block, &mut vec!["namespaces".to_owned(), name], &mut paths);
    }
    paths
}

/// The paths of all fields and blocks.
static FIELDS: LazyLock<Vec<Vec<String>>> = LazyLock::new(|| {
    let mut paths = Vec::new();
    for source in DiscoverySection::defaults() {
        let config = NodeConfig { discovery: Some(source), ..NodeConfig::default() };
        collect(&tree(&config), &mut Vec::new(), &mut paths);
    }
    paths.sort();
    paths.dedup();
    paths
});

fn collect(value: &Value, path: &mut Vec<String>, paths: &mut Vec<Vec<String>>) {
    if !path.is_empty() {
        paths.push(path.clone());
    }
    let Value::Object(block) = value else { return };
    for (name, inner) in block {
        path.push(name.clone());
        collect(inner, path, paths);
        path.pop();
    }
}

/// Parses `text` as the value of the field at `path`.
fn value(path: &[String], text: &str) -> Result<Value, YamlError> {
    let read = |text: &str| -> Result<Value, YamlError> {
        let alone: NodeConfig = yaml::parse(&document(path, text))?;
        Ok(take(&tree(&alone), path))
    };
    let as_yaml = read(text);
    let text = text.trim();
    let is_more = as_yaml.as_ref().is_ok_and(|value| !value.is_string());
    let is_nothing = matches!(text, "" | "~" | "null");
    if is_more || is_nothing || text.starts_with(['"', '\'']) || text.contains('\n') {
        return as_yaml;
    }
    // JSON quoting is valid YAML, and makes every character literal.
    match (as_yaml, read(&Value::from(text).to_string())) {
        (_, Ok(value)) if value.is_string() => Ok(value),
        (Err(error), as_text) if error.problem.starts_with(yaml::IS_TEXT) => as_text,
        (as_yaml, _) => as_yaml,
    }
}

/// A file with nothing in it but `text` at `path`.
fn document(path: &[String], text: &str) -> String {
    let mut document = String::new();
    for (depth, name) in path.iter().enumerate() {
        // Quoted, because a namespace's name may have a special meaning in YAML.
        document += &format!("{:1$}{2}:\n", "", 2 * depth, Value::from(name.as_str()));
    }
    for line in text.lines() {
        document += &format!("{:1$}{line}\n", "", 2 * path.len());
    }
    document
}

/// The configured source, if `path` belongs to a different source.
fn other_source<'a>(tree: &'a Value, path: &[String]) -> Option<&'a String> {
    let [first, source, ..] = path else { return None };
    let block = tree["discovery"].as_object().filter(|_| first == "discovery")?;
    block.keys().find(|name| *name != source)
}

/// A configuration as maps, lists and scalars.
pub fn tree(config: &NodeConfig) -> Value {
    serde_json::to_value(config).expect("maps, lists and scalars can be written")
}

fn take(tree: &Value, path: &[String]) -> Value {
    path.iter().fold(tree, |block, name| &block[name.as_str()]).clone()
}

/// Sets the field at `path`.
pub fn put(tree: &mut Value, path: &[String], value: Value) {
    let mut place = tree;
    for name in path {
        if !place.is_object() {
            *place = Value::Object(Map::new());
        }
        place = &mut place[name.as_str()];
    }
    *place = value;
}

fn no_such_field(name: &str) -> EnvironmentError {
    let problem = "no configuration field matches this variable; `peer-ring node --print-config` \
         prints all fields"
        .to_owned();
    EnvironmentError { variable: name.to_owned(), problem }
}

/// Whether Kubernetes sets a variable of this name for a service called `peer-ring` or
/// `peer-ring-…` in the pod's own namespace.
fn is_service_link(name: &str) -> bool {
    let numbered = name.split_once("_PORT_").is_some_and(|(_, rest)| {
        rest.split('_').next().is_some_and(|port| port.parse::<u16>().is_ok())
    });
    numbered
        || name.ends_with("_PORT")
        || name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
}

#[cfg(test)]
#[path = "environment/tests.rs"]
mod tests;
