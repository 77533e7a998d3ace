//! The block `traces`.

use std::num::NonZeroU32;

use peer_ring::{AnyApp, Handle};
use serde::{Deserialize, Serialize};

use super::block::Block;
use super::problem::ProblemCollector;

/// Which requests are traced, and where their traces go.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TracesSection {
    /// One of so many requests is traced.
    pub sample_every: Option<NonZeroU32>,
    /// The URL of an OpenTelemetry collector.
    pub otlp: Option<String>,
}

impl Block for TracesSection {
    fn check(&self, found: &mut ProblemCollector) {
        if let Some(problem) = self.problem() {
            found.add("traces.otlp", problem);
        }
    }

    fn reloaded(&self) -> &'static [&'static str] {
        &["traces.sample_every"]
    }
}

#[cfg(feature = "otlp")]
impl TracesSection {
    /// What is wrong with `otlp`.
    pub fn problem(&self) -> Option<&'static str> {
        let is_wrong = peer_ring::trace::otlp::Exporter::to(self.otlp.as_ref()?).is_none();
        is_wrong.then_some(
            "give the collector's port for gRPC without TLS, such as http://127.0.0.1:4317",
        )
    }

    /// Sends the traces of `node` to the collector, if there is one.
    pub fn export(&self, node: &Handle<AnyApp>) {
        if let Some(exporter) = self.otlp.as_deref().and_then(peer_ring::trace::otlp::Exporter::to)
        {
            exporter.start(node);
        }
    }
}

#[cfg(not(feature = "otlp"))]
impl TracesSection {
    /// What is wrong with `otlp`.
    pub fn problem(&self) -> Option<&'static str> {
        self.otlp
            .as_ref()
            .and(Some("this build cannot send traces: build it with the feature `otlp`, of peer-ring-cli (`--features otlp`) or of peer-ring-server"))
    }

    /// Does nothing: this build has no exporter.
    pub fn export(&self, _: &Handle<AnyApp>) {}
}
