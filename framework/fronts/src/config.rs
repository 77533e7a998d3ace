//! The fronts' listen addresses and client limits.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::limits::Limits;
use crate::namespace;

/// The fronts of a node. A front that is omitted is disabled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct FrontConfig {
    /// The Redis protocol.
    pub redis: Option<RedisConfig>,
    /// HTTP.
    pub http: Option<HttpConfig>,
    /// The limits. All but that on memory apply to each front separately.
    pub limits: Limits,
    /// How long connections may take to finish requests in flight when the node stops.
    pub grace_ms: u64,
}

impl Default for FrontConfig {
    fn default() -> Self {
        Self { redis: None, http: None, limits: Limits::default(), grace_ms: 5_000 }
    }
}

impl FrontConfig {
    /// How long connections may take to finish when the node stops.
    #[must_use]
    pub fn grace(&self) -> Duration {
        Duration::from_millis(self.grace_ms)
    }
}

/// The Redis front.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RedisConfig {
    /// `host:port`.
    pub listen: String,
    /// The one namespace of the store that it serves.
    pub namespace: String,
    /// Whether `FLUSHALL` and `FLUSHDB` may delete every key of the namespace.
    pub allow_flush: bool,
    /// How long a connection may be idle before it is closed. Defaults to no limit.
    pub idle_timeout_ms: Option<u64>,
}

impl Default for RedisConfig {
    fn default() -> Self {
        Self {
            listen: "127.0.0.1:6379".to_owned(),
            namespace: namespace::DEFAULT.to_owned(),
            allow_flush: false,
            idle_timeout_ms: None,
        }
    }
}

/// The HTTP front.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct HttpConfig {
    /// `host:port`.
    pub listen: String,
    /// How long a new client may take to send its first request head. Between requests, a client
    /// may be idle for eleven minutes or for this time, whichever is longer.
    pub head_timeout_ms: u64,
    /// How long a client may take to send a request's body.
    pub body_timeout_ms: u64,
}

impl Default for HttpConfig {
    fn default() -> Self {
        Self {
            listen: "127.0.0.1:8080".to_owned(),
            head_timeout_ms: 60_000,
            body_timeout_ms: 30_000,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_field_is_refused_by_name() {
        let error = serde_json::from_str::<FrontConfig>(r#"{"redsi": null}"#).unwrap_err();
        assert!(error.to_string().contains("redsi"), "{error}");
        let config: FrontConfig =
            serde_json::from_str(r#"{"redis": {"listen": "[::]:1"}}"#).unwrap();
        assert_eq!(config.redis.unwrap().namespace, "default");
    }
}
