//! Whom the fronts let in.

use peer_ring::security::{FrontTls, Users, Watched};

/// TLS, users, and the port for admin operations. By default there is no TLS, and everybody has every right.
#[derive(Clone, Debug)]
pub struct FrontSecurity {
    /// TLS for the Redis front.
    pub redis_tls: Option<FrontTls>,
    /// TLS for the HTTP front, and for the port for admin operations.
    pub http_tls: Option<FrontTls>,
    /// The users and their rights.
    pub users: Watched<Users>,
    /// `host:port`. If given, only this port takes admin operations that change the cluster. It serves the
    /// admin routes, and no keys.
    pub operate_listen: Option<String>,
}

impl Default for FrontSecurity {
    fn default() -> Self {
        Self { redis_tls: None, http_tls: None, users: Users::unrestricted(), operate_listen: None }
    }
}
