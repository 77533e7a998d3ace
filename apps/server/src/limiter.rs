//! The rate limiter, and what it adds to the fronts.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use peer_ring::Handle;
use peer_ring::security::Watched;
use peer_ring_kv::fronts::Module;
use peer_ring_limiter::redis::Throttle;
use peer_ring_limiter::rules::Rules;
use peer_ring_limiter::{Budgets, Limiter, envoy, http};
use serde::{Deserialize, Serialize};

/// The rate limiter.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LimiterSection {
    /// The file of named limits. Without it, every request brings its own.
    pub rules: Option<PathBuf>,
}

impl LimiterSection {
    /// Reads the rules once.
    ///
    /// # Errors
    /// Their file is unreadable or invalid.
    pub fn check(&self) -> anyhow::Result<()> {
        let Some(file) = &self.rules else { return Ok(()) };
        Watched::text("the rules", file, Rules::parse).map(drop).context("limiter.rules")
    }

    /// Starts the limiter of a node. `grpc` is the address for Envoy.
    ///
    /// # Errors
    /// As [`LimiterSection::check`].
    pub fn start(
        &self,
        node: Handle<Budgets>,
        grpc: Option<SocketAddr>,
    ) -> anyhow::Result<(Limiter, Module)> {
        let limiter = match &self.rules {
            Some(file) => Limiter::with_rules(node, file).context("limiter.rules")?,
            None => Limiter::new(node),
        };
        let mut module = Module::new("limiter");
        module.redis.push(Arc::new(Throttle(limiter.clone())));
        module.http = http::router(limiter.clone());
        module.grpc =
            grpc.map(|at| (at.to_string(), envoy::routes(limiter.clone()).into_axum_router()));
        Ok((limiter, module))
    }
}
