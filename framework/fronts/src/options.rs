//! The fronts' settings, in types that may gain fields.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::config::{FrontConfig, HttpConfig, RedisConfig};
use crate::limits::Limits;

/// All that the fronts start with. A [`FrontConfig`] converts to it, with the defaults of what that lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FrontOptions {
    /// The `host:port` of the Redis front, if there is one.
    pub redis: Option<String>,
    /// The `host:port` of the HTTP front, if there is one.
    pub http: Option<String>,
    /// How long connections may take to finish requests in flight when the node stops.
    pub grace: Duration,
    /// How the fronts treat their clients.
    pub settings: FrontSettings,
}

/// How the fronts treat their clients: the block `fronts` of a server's file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct FrontSettings {
    /// The limits. All but that on memory apply to each front separately.
    pub limits: Limits,
    /// The Redis protocol.
    pub resp: RespSettings,
    /// HTTP, also at the port for admin operations.
    pub http: HttpSettings,
}

/// The settings of the Redis front.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct RespSettings {
    /// See [`RedisConfig::namespace`].
    pub namespace: String,
    /// See [`RedisConfig::allow_flush`].
    pub allow_flush: bool,
    /// See [`RedisConfig::idle_timeout_ms`].
    pub idle_timeout_ms: Option<u64>,
}

/// The settings of the HTTP fronts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct HttpSettings {
    /// See [`HttpConfig::head_timeout_ms`].
    pub head_timeout_ms: u64,
    /// See [`HttpConfig::body_timeout_ms`].
    pub body_timeout_ms: u64,
}

impl From<FrontConfig> for FrontOptions {
    fn from(config: FrontConfig) -> Self {
        Self {
            redis: config.redis.as_ref().map(|it| it.listen.clone()),
            http: config.http.as_ref().map(|it| it.listen.clone()),
            grace: config.grace(),
            settings: FrontSettings {
                limits: config.limits,
                resp: config.redis.unwrap_or_default().into(),
                http: config.http.unwrap_or_default().into(),
            },
        }
    }
}

impl Default for FrontOptions {
    fn default() -> Self {
        FrontConfig::default().into()
    }
}

impl RespSettings {
    /// How long a connection may be idle.
    #[must_use]
    pub fn idle_timeout(&self) -> Option<Duration> {
        self.idle_timeout_ms.map(Duration::from_millis)
    }
}

impl From<RedisConfig> for RespSettings {
    fn from(RedisConfig { namespace, allow_flush, idle_timeout_ms, .. }: RedisConfig) -> Self {
        Self { namespace, allow_flush, idle_timeout_ms }
    }
}

impl Default for RespSettings {
    fn default() -> Self {
        RedisConfig::default().into()
    }
}

impl HttpSettings {
    /// How long a new client may take to send the head of a request.
    #[must_use]
    pub fn head_timeout(&self) -> Duration {
        Duration::from_millis(self.head_timeout_ms)
    }

    /// How long a client may take to send the body of a request.
    #[must_use]
    pub fn body_timeout(&self) -> Duration {
        Duration::from_millis(self.body_timeout_ms)
    }
}

impl From<HttpConfig> for HttpSettings {
    fn from(HttpConfig { head_timeout_ms, body_timeout_ms, .. }: HttpConfig) -> Self {
        Self { head_timeout_ms, body_timeout_ms }
    }
}

impl Default for HttpSettings {
    fn default() -> Self {
        HttpConfig::default().into()
    }
}
