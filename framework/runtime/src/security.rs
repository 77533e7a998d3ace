//! Whom a node lets in: TLS for peers and clients, users and their rights, and the audit log.
//!
//! Certificates and users are read from files, and read again when those change. Give a
//! [`PeerTls`] to the node's [`Config`](crate::Config). A front uses a [`FrontTls`] to accept its
//! clients, and [`Users`] to decide what they may do.
//!
//! ```no_run
//! use peer_ring::Config;
//! use peer_ring::security::{CertificateFiles, PeerTls};
//!
//! let mut config = Config::new("n1")?;
//! let own = CertificateFiles { certificate: "tls/node.pem".into(), key: "tls/node.key".into() };
//! config.tls = Some(PeerTls::watch(&own, "tls/authority.pem".as_ref(), &config.cluster)?);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod audit;
mod logins;
mod metrics;
mod rights;
mod slow_hash;
mod tls;
mod users;
mod watched;

pub use metrics::SecurityMetrics;
pub use rights::{EVERY_NAMESPACE, Grant, Rights};
pub use slow_hash::SlowHash;
pub use tls::client::ClientTls;
pub use tls::files::CertificateFiles;
pub use tls::front::{FrontTls, NotAccepted};
pub use tls::peer::PeerTls;
pub use tls::problem::TlsProblem;
pub use tls::stream::Stream;
pub use users::{DEFAULT_USER, Login, OWN_KEYS, PasswordHash, User, Users};
pub use watched::{FileError, Watched};
