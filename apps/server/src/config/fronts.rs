//! The client interfaces: the Redis protocol and HTTP.
//!
//! Their addresses are in `listen`, and their other settings are here. The defaults come from the
//! fronts themselves.

use std::net::SocketAddr;

use peer_ring_fronts::{BadLimit, FrontConfig, HttpConfig, Limits, RedisConfig};
use serde::{Deserialize, Serialize};

use super::block::Block;
use super::problem::ProblemCollector;

/// The client interfaces.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct FrontsSection {
    /// Limits, applied to each front separately.
    pub limits: Limits,
    /// The Redis protocol.
    pub resp: RespSection,
    /// HTTP.
    pub http: HttpSection,
}

/// The Redis protocol.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RespSection {
    /// The one namespace that it serves.
    pub namespace: String,
    /// Whether `FLUSHALL` and `FLUSHDB` may delete every key of the namespace.
    pub allow_flush: bool,
    /// An idle connection is closed after this time. If unset, it stays open.
    pub idle_timeout_ms: Option<u64>,
}

/// HTTP.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct HttpSection {
    /// How long a new client may take to send the head of its first request. Between requests, a
    /// client may be idle for this time or eleven minutes, whichever is longer.
    pub head_timeout_ms: u64,
    /// How long a client may take to send a request's body.
    pub body_timeout_ms: u64,
}

impl FrontsSection {
    /// Converts to the fronts' settings.
    #[must_use]
    pub fn settings(
        &self,
        resp: Option<SocketAddr>,
        http: Option<SocketAddr>,
        grace_ms: u64,
    ) -> FrontConfig {
        let redis = resp.map(|listen| RedisConfig {
            listen: listen.to_string(),
            namespace: self.resp.namespace.clone(),
            allow_flush: self.resp.allow_flush,
            idle_timeout_ms: self.resp.idle_timeout_ms,
        });
        let http = http.map(|listen| HttpConfig {
            listen: listen.to_string(),
            head_timeout_ms: self.http.head_timeout_ms,
            body_timeout_ms: self.http.body_timeout_ms,
        });
        FrontConfig { redis, http, limits: self.limits, grace_ms }
    }
}

impl Block for FrontsSection {
    fn check(&self, found: &mut ProblemCollector) {
        let Self { limits, resp, http } = self;
        if resp.idle_timeout_ms == Some(0) {
            found.add("fronts.resp.idle_timeout_ms", "0 is not above 0; use null for never");
        }
        found.wait("fronts.http.head_timeout_ms", http.head_timeout_ms);
        found.wait("fronts.http.body_timeout_ms", http.body_timeout_ms);
        if let Err(BadLimit { name, given, least }) = limits.check() {
            let problem = format!("{given} is too low, it must be at least {least}");
            found.add(format!("fronts.limits.{name}"), problem);
        }
    }
}

impl Default for RespSection {
    fn default() -> Self {
        let RedisConfig { namespace, allow_flush, idle_timeout_ms, .. } = RedisConfig::default();
        Self { namespace, allow_flush, idle_timeout_ms }
    }
}

impl Default for HttpSection {
    fn default() -> Self {
        let HttpConfig { head_timeout_ms, body_timeout_ms, .. } = HttpConfig::default();
        Self { head_timeout_ms, body_timeout_ms }
    }
}
