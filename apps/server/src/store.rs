//! The key-value store as a part of a server.

mod canary;
pub mod namespaces;

use anyhow::anyhow;
use futures::FutureExt;
use futures::future::BoxFuture;
use peer_ring_kv::fronts::{FrontError, FrontOptions, FrontSecurity, Serving, serve_with_options};
use peer_ring_kv::{Kv, long_key};

use crate::config::NodeConfig;
use crate::config::parts::Constraints;
use crate::config::problem::ConfigProblem;
use crate::server::{Server, Starting, cannot_listen};
use canary::CanarySection;
use namespaces::NamespacesSection;

impl Server {
    /// Adds the store: the app [`Kv`], its Redis commands and HTTP routes, and the blocks `namespaces` and `canary`.
    pub fn store(mut self) -> Self {
        self.serve = serve;
        self.is_built_in = |name| peer_ring_kv::redis::command::find(name).is_some();
        self.defaults.parts.has_redis = true;
        self.defaults.parts.constraints.push(&Store);
        let store = |config: &NodeConfig| {
            let namespaces = config.sections.get::<NamespacesSection>();
            Ok(Kv::new(namespaces.for_store(config.replicas())?))
        };
        let server = self.section::<NamespacesSection>().section::<CanarySection>();
        server.add_app(store).on_start(|node| canary::start(&node))
    }
}

/// Adds the namespace of Redis clients to the configuration, for a node that learns of its settings from the ring.
pub fn assume_namespace(config: &mut NodeConfig) {
    if let Some(known) = config.sections.find::<NamespacesSection>() {
        let mut all = (*known).clone();
        all.0.entry(config.fronts.resp.namespace.clone()).or_default();
        config.sections.set(all);
    }
}

fn serve(
    starting: Starting<'_>,
    options: FrontOptions,
    security: FrontSecurity,
) -> BoxFuture<'static, anyhow::Result<Serving>> {
    let serving =
        serve_with_options((*starting.handle()).clone(), options, security, starting.modules);
    let explain = |error| match error {
        FrontError::Listen { field, address, source } => cannot_listen(field, &address, source),
        error @ (FrontError::Namespace(_) | FrontError::Limit(_)) => anyhow!("fronts: {error}"),
    };
    async move { serving.await.map_err(explain) }.boxed()
}

#[derive(Debug)]
struct Store;

impl Constraints for Store {
    fn settle(&self, config: &mut NodeConfig) {
        let mut all = (*config.sections.get::<NamespacesSection>()).clone();
        all.0.values_mut().for_each(|it| it.n = it.n.or(Some(config.replicas())));
        config.sections.set(all);
    }

    fn problems(&self, config: &NodeConfig) -> Vec<ConfigProblem> {
        let mut found = config.sections.get::<NamespacesSection>().problems(config);
        let served = &config.fronts.resp.namespace;
        if !self.has_namespace(config, served) {
            let problem = format!("there is no namespace {served} in this file");
            found.push(ConfigProblem::new("fronts.resp.namespace", problem));
        }
        found.extend(too_large_for_peers(config));
        found
    }

    fn doubt(&self, config: &NodeConfig) -> Option<ConfigProblem> {
        config.sections.get::<NamespacesSection>().doubt(config)
    }

    fn has_namespace(&self, config: &NodeConfig, name: &str) -> bool {
        config.sections.get::<NamespacesSection>().0.contains_key(name)
    }
}

/// Peers must accept any record that clients may send. Otherwise a replica that lost the record could not recover it.
fn too_large_for_peers(config: &NodeConfig) -> Option<ConfigProblem> {
    let limits = &config.fronts.limits;
    // The part of a key beyond 64 KiB is stored with its value.
    let extra = long_key::extra_bytes(limits.key_bytes_max as usize);
    let most = peer_ring_proto::WireLimits::default().value_bytes_max.saturating_sub(extra);
    let given = limits.value_bytes_max;
    let problem =
        format!("{given} is more than {most}, the most that peers accept with the longest key");
    (given as usize > most).then(|| ConfigProblem::new("fronts.limits.value_bytes_max", problem))
}
