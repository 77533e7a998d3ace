//! The configuration of a server that has everything, for tests.

use std::collections::BTreeMap;

use crate::Server;
use crate::config::NodeConfig;
use crate::config::yaml::{self, YamlError};
use crate::store::namespaces::{NamespaceSection, NamespacesSection};

pub fn server() -> Server {
    Server::new().store().limiter().pubsub()
}

pub fn defaults() -> NodeConfig {
    server().defaults
}

pub fn parse(text: &str) -> Result<NodeConfig, YamlError> {
    yaml::parse(&defaults(), text)
}

pub fn namespaces(config: &NodeConfig) -> BTreeMap<String, NamespaceSection> {
    config.sections.get::<NamespacesSection>().0.clone()
}

pub fn add_namespace(config: &mut NodeConfig, name: &str, namespace: NamespaceSection) {
    let mut all = namespaces(config);
    all.insert(name.to_owned(), namespace);
    config.sections.set(NamespacesSection(all));
}
