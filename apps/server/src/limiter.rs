//! The rate limiter as a part of a server.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use futures::FutureExt;
use futures::future::BoxFuture;
use peer_ring::security::Watched;
use peer_ring_limiter::redis::Throttle;
use peer_ring_limiter::rules::Rules;
use peer_ring_limiter::{Budgets, Limiter, envoy, http};
use serde::{Deserialize, Serialize};

use crate::config::parts::Constraints;
use crate::config::section::{Problems, Section};
use crate::config::{NodeConfig, leftovers};
use crate::server::{Server, Service, Starting};

const MODULE: &str = "limiter";

impl Server {
    /// Adds the rate limiter: the app [`Budgets`], `CL.THROTTLE`, its HTTP routes, Envoy's service on `listen.grpc`,
    /// and the block `limiter`.
    pub fn limiter(mut self) -> Self {
        let parts = &mut self.defaults.parts;
        (parts.has_redis, parts.has_grpc) = (true, true);
        parts.modules.push(MODULE);
        parts.constraints.push(&RulesFile);
        self.section::<LimiterSection>().app(Budgets).add_start::<Budgets>(start)
    }
}

/// The rate limiter.
#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct LimiterSection {
    /// The file of named limits. Without it, every request brings its own.
    rules: Option<PathBuf>,
}

impl Section for LimiterSection {
    const NAME: &'static str = "limiter";

    fn check(&self, problems: &mut Problems) {
        let file = self.rules.as_ref().and_then(|it| it.to_str());
        if let Some(problem) = file.and_then(|it| leftovers::problem("rules", it)) {
            problems.add("rules", problem);
        }
    }
}

#[derive(Debug)]
struct RulesFile;

impl Constraints for RulesFile {
    fn check_files(&self, config: &NodeConfig) -> anyhow::Result<()> {
        let Some(file) = &config.sections.get::<LimiterSection>().rules else { return Ok(()) };
        Watched::text("the rules", file, Rules::parse).map(drop).context("limiter.rules")
    }
}

fn start(starting: &mut Starting<'_>) -> anyhow::Result<()> {
    let node = starting.handle::<Budgets>();
    let limiter = match &node.settings::<LimiterSection>().rules {
        Some(file) => Limiter::with_rules((*node).clone(), file).context("limiter.rules")?,
        None => Limiter::new((*node).clone()),
    };
    let (grpc, module) = (starting.config.listen.grpc, starting.module(MODULE));
    module.redis.push(Arc::new(Throttle(limiter.clone())));
    module.http = http::router(limiter.clone());
    module.grpc =
        grpc.map(|at| (at.to_string(), envoy::routes(limiter.clone()).into_axum_router()));
    starting.services.push(Box::new(limiter));
    Ok(())
}

impl Service for Limiter {
    /// Returns the node's shares of limits.
    fn finish(&self) -> BoxFuture<'_, ()> {
        self.settle().boxed()
    }
}
