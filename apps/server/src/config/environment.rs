//! The environment as an overlay on a configuration.
//!
//! A field's variable is `PEER_RING_` plus the field's path in upper case, joined by `_`:
//! `listen.peers` is `PEER_RING_LISTEN_PEERS`. Strings are taken literally, so `[::1]:7601` needs
//! no quotes; only spaces and YAML's quotes around them are dropped. Any other value is parsed as
//! YAML, as if it were at that place in the file: a list is `[a, b]`, and no value is `null`. A
//! variable can replace a whole block, and variables for the block's fields are applied on top. The
//! entries of a map, such as a namespace, have variables if they exist. `-` and `.` in a name
//! become `_`. A variable with the prefix that matches no field is an error, because it is probably
//! misspelt. The exceptions are `PEER_RING_LOG`, `PEER_RING_CONFIG` and `PEER_RING_CLIENT_*`, which
//! are read elsewhere, and the variables that Kubernetes generates for every service, including one
//! called `peer-ring`.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;

use super::NodeConfig;
use super::discovery::DiscoverySection;
use super::tree::{self, put, take};
use super::yaml::{self, YamlError};
use crate::access;

/// The prefix of all variable names.
pub const PREFIX: &str = "PEER_RING_";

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
    let (mut left, mut whole) = (ours.collect::<Vec<_>>(), tree::of(&config));
    let mut laid = config.clone();
    // A block comes before its fields, and may define which fields there are.
    while let Some((at, paths)) = outermost(&whole, &left) {
        let (name, text) = left.remove(at);
        let wrong = |problem| EnvironmentError { variable: name.clone(), problem };
        let path = only(&paths).map_err(wrong)?;
        if let Some(other) = other_source(&whole, path) {
            return Err(wrong(format!(
                "discovery.{other} is the source already, and a node can have only one; \
                 PEER_RING_DISCOVERY replaces the whole block"
            )));
        }
        let unfit = |error: YamlError| {
            let found = format!("{text:?}");
            let is_shown = error.problem.contains(&found);
            match yaml::may_be_shown(&config, &document(path, text)) && !is_shown {
                true => wrong(format!("{}, in {found}", error.problem)),
                false => wrong(error.problem),
            }
        };
        let value = value(&config, path, text).map_err(unfit)?;
        if text.trim().is_empty() && is_vital(&config, path) && take(&whole, path) != value {
            let field = path.join(".");
            return Err(wrong(format!(
                "is empty, and would switch {field} off: say null for that"
            )));
        }
        put(&mut whole, path, value);
        laid = tree::into_config(whole.clone(), &config).map_err(|it| wrong(it.to_string()))?;
    }
    match left.iter().find(|(name, _)| !is_service_link(name)) {
        Some((name, _)) => Err(no_such_field(name)),
        None => Ok(laid),
    }
}

/// Whether the field at `path` is for storage or security, or holds a secret. A template leaves a variable empty
/// where it lacks the value, and that must not switch such a field off.
fn is_vital(config: &NodeConfig, path: &[String]) -> bool {
    let has_secret = take(&tree::of(config), path) != take(&tree::without_secrets(config), path);
    matches!(path[0].as_str(), "data" | "tls" | "users") || has_secret
}

/// The index of the variable whose field lies nearest to the root, and the paths of all fields that it may mean.
fn outermost(whole: &Value, variables: &[&(String, String)]) -> Option<(usize, Vec<Vec<String>>)> {
    let fields = fields(whole);
    let meant = |name: &str| fields.iter().filter(|it| variable(it) == name).cloned().collect();
    let each = variables.iter().map(|(name, _)| -> Vec<_> { meant(name) }).enumerate();
    each.filter(|(_, paths)| !paths.is_empty()).min_by_key(|(_, paths)| paths[0].len())
}

fn only(paths: &[Vec<String>]) -> Result<&[String], String> {
    let [one, other, ..] = paths else { return Ok(&paths[0]) };
    let (block, one, other) = (variable(&one[..1]), one.join("."), other.join("."));
    Err(format!("may be {one} or {other}: set it in the file, or in {block}"))
}

/// The name of the variable of the field at `path`.
pub fn variable(path: &[String]) -> String {
    format!("{PREFIX}{}", path.join("_").to_uppercase()).replace(['-', '.'], "_")
}

/// The paths of all fields and blocks of `whole`, and of every source of discovery.
fn fields(whole: &Value) -> BTreeSet<Vec<String>> {
    let mut paths = BTreeSet::new();
    collect(whole, &mut Vec::new(), &mut paths);
    for source in DiscoverySection::defaults() {
        let block = serde_json::to_value(source).expect("maps, lists and scalars can be written");
        collect(&block, &mut vec!["discovery".to_owned()], &mut paths);
    }
    paths
}

fn collect(value: &Value, path: &mut Vec<String>, paths: &mut BTreeSet<Vec<String>>) {
    if !path.is_empty() {
        paths.insert(path.clone());
    }
    let Value::Object(block) = value else { return };
    for (name, inner) in block {
        path.push(name.clone());
        collect(inner, path, paths);
        path.pop();
    }
}

/// Parses `text` as the value of the field at `path`. It is `None` if its block does not serialise that value.
fn value(like: &NodeConfig, path: &[String], text: &str) -> Result<Option<Value>, YamlError> {
    let read = |text: &str| -> Result<Option<Value>, YamlError> {
        let alone = yaml::parse(like, &document(path, text))?;
        Ok(take(&tree::of(&alone), path))
    };
    let as_yaml = read(text);
    let text = text.trim();
    let is_text = |value: &Option<Value>| value.as_ref().is_some_and(Value::is_string);
    // JSON quoting is valid YAML, and makes every character literal.
    let as_text = || read(&Value::from(text).to_string());
    if matches!(text, "" | "~" | "null" | "Null" | "NULL") {
        return as_yaml;
    }
    // YAML reads `#x`, `&x` and `!x` as a comment, an anchor and a tag, and so as null.
    if serde_saphyr::from_str(text).is_ok_and(|it: Value| it.is_null()) {
        return as_text();
    }
    let is_more = as_yaml.as_ref().is_ok_and(|value| !is_text(value));
    if is_more || text.starts_with(['"', '\'']) || text.contains('\n') {
        return as_yaml;
    }
    match (as_yaml, as_text()) {
        (_, Ok(value)) if is_text(&value) => Ok(value),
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
