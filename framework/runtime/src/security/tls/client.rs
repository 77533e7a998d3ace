//! TLS for a program that connects to a front.

use std::path::Path;
use std::sync::Arc;

use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

use super::PROVIDER;
use super::files::authorities;
use super::problem::TlsProblem;
use super::stream::{Stream, Transport};
use crate::security::watched::{FileContents, FileError};

/// The authorities that a client trusts.
#[derive(Clone, Debug)]
pub struct ClientTls(Arc<ClientConfig>);

impl ClientTls {
    /// Trusts the certificates in this file, and no others.
    ///
    /// # Errors
    /// The file is unreadable or invalid.
    pub fn trusting(authority: &Path) -> Result<Self, FileError> {
        let config = ClientConfig::builder_with_provider(PROVIDER.clone())
            .with_safe_default_protocol_versions()
            .expect("ring has them")
            .with_root_certificates(authorities(&FileContents::read(authority)?)?)
            .with_no_client_auth();
        Ok(Self(Arc::new(config)))
    }

    /// Secures a connection to `host`, a name or an IP address.
    ///
    /// # Errors
    /// The server does not speak TLS, or has no trusted certificate for `host`.
    pub async fn connect(&self, host: &str, tcp: TcpStream) -> Result<Stream, TlsProblem> {
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
        let name = name.map_err(|error| TlsProblem::Other(format!("{host}: {error}")))?;
        let tls = TlsConnector::from(Arc::clone(&self.0)).connect(name, tcp).await?;
        Ok(Stream(Transport::Connected(tls.into())))
    }
}
