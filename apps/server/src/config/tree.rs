//! A configuration as maps, lists and scalars.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::NodeConfig;
use super::discovery::DiscoverySection;
use super::problem::ConfigProblem;

/// All blocks of `config`.
pub fn of(config: &NodeConfig) -> Value {
    let mut whole = of_node(config);
    for (name, block) in config.sections.tree() {
        whole[name] = block;
    }
    whole
}

/// The blocks that all servers have.
pub fn of_node(config: &NodeConfig) -> Value {
    serde_json::to_value(config).expect("maps, lists and scalars can be written")
}

/// All blocks of `config`, with placeholders for its secrets.
pub fn without_secrets(config: &NodeConfig) -> Value {
    let discovery = config.discovery.clone().map(DiscoverySection::without_secrets);
    let mut whole = of(&NodeConfig { discovery, ..config.clone() });
    config.sections.hide_secrets(&mut whole);
    whole
}

/// The configuration of the same server as `like` that has this tree. Each value must come from such a configuration.
///
/// # Errors
/// An app's block does not take its values together.
pub fn into_config(mut whole: Value, like: &NodeConfig) -> Result<NodeConfig, ConfigProblem> {
    let sections = like.sections.taken_from(whole.as_object_mut().expect("the root is a block"))?;
    let node = serde_json::from_value(whole).expect("every part was a configuration's");
    Ok(NodeConfig { sections, parts: like.parts.clone(), ..node })
}

/// The field at `path`.
pub fn take(tree: &Value, path: &[String]) -> Option<Value> {
    path.iter().try_fold(tree, |block, name| block.get(name)).cloned()
}

/// Sets or removes the field at `path`.
pub fn put(tree: &mut Value, path: &[String], value: Option<Value>) {
    let (name, inner) = path.split_first().expect("the root is no field");
    if !tree.is_object() {
        *tree = Value::Object(Map::new());
    }
    match value {
        _ if !inner.is_empty() => put(&mut tree[name], inner, value),
        Some(value) => tree[name] = value,
        None => _ = tree.as_object_mut().and_then(|block| block.remove(name)),
    }
}

/// The fields of a tree, by their paths. A list is one field.
pub fn leaves(tree: &Value) -> BTreeMap<Vec<String>, Value> {
    let Value::Object(block) = tree else { return [(Vec::new(), tree.clone())].into() };
    let within = |(name, inner): (&String, &Value)| {
        let name = name.clone();
        leaves(inner)
            .into_iter()
            .map(move |(path, value)| ([vec![name.clone()], path].concat(), value))
    };
    block.iter().flat_map(within).collect()
}
