//! TLS for the clients of a front. They prove who they are with a password, not a certificate.

use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::sign::SingleCertAndKey;

use super::expiry::Expiry;
use super::files::{CertificateFiles, certified_key};
use super::problem::TlsProblem;
use super::stream::{Stream, Transport};
use super::{PROVIDER, starts_with_tls};
use crate::security::audit;
use crate::security::watched::{FileContents, FileError, Watched};

/// How long a client may take to begin its handshake, and again to finish it.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The certificate that a front shows to its clients.
#[derive(Clone, Debug)]
pub struct FrontTls {
    config: Watched<FrontAcceptor>,
    is_optional: bool,
    is_http2: bool,
}

struct FrontAcceptor {
    acceptor: TlsAcceptor,
    /// The same, but it names HTTP/2 in the handshake, as gRPC's clients demand.
    http2: TlsAcceptor,
    expires_s: u64,
}

/// A client that is not served. The reason is in the audit log, unless the client just left.
#[derive(Debug)]
pub enum NotAccepted {
    /// It does not speak TLS. The front should tell it so, in the front's protocol.
    Plain(TcpStream),
    /// Its handshake failed or timed out.
    Failed,
}

impl FrontTls {
    /// Reads the files, now and after each change.
    ///
    /// # Errors
    /// A file is unreadable or invalid.
    pub fn watch(own: &CertificateFiles) -> Result<Self, FileError> {
        let mut expiry = Expiry::default();
        let load = move |[certificate, key]: &[FileContents; 2]| {
            let own = certified_key(certificate, key)?;
            let expires_s = expiry.replace((certificate, &own.cert), &[], None)?;
            let server = ServerConfig::builder_with_provider(PROVIDER.clone())
                .with_safe_default_protocol_versions()
                .expect("ring has them")
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(own)));
            let mut http2 = server.clone();
            http2.alpn_protocols = vec![b"h2".to_vec()];
            let [acceptor, http2] = [server, http2].map(|it| Arc::new(it).into());
            Ok(FrontAcceptor { acceptor, http2, expires_s })
        };
        let paths = [own.certificate.as_path(), &own.key];
        let config = Watched::files("the certificate for clients", paths, load)?;
        Ok(Self { config, is_optional: false, is_http2: false })
    }

    /// Also serves clients that do not speak TLS, on the same port.
    #[must_use]
    pub fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    /// For a port that speaks only HTTP/2.
    #[must_use]
    pub fn for_http2(self) -> Self {
        Self { is_http2: true, ..self }
    }

    pub(in crate::security) fn expires_s(&self) -> u64 {
        self.config.current().expires_s
    }

    pub(in crate::security) fn is_stale(&self) -> bool {
        self.config.is_stale()
    }

    /// Secures the connection of a client that speaks first.
    ///
    /// # Errors
    /// [`NotAccepted`] if the client must not be served.
    pub async fn accept(&self, tcp: TcpStream) -> Result<Stream, NotAccepted> {
        let from = tcp.peer_addr().or(Err(NotAccepted::Failed))?;
        match timeout(HANDSHAKE_TIMEOUT, starts_with_tls(&tcp)).await {
            Ok(Ok(true)) => {}
            // A pool may open a plain connection long before its first request.
            Ok(Ok(false)) | Err(_) if self.is_optional => return Ok(tcp.into()),
            Ok(Ok(false)) => {
                audit::refused(from, None, "a connection", TlsProblem::NotTls);
                return Err(NotAccepted::Plain(tcp));
            }
            Ok(Err(_)) | Err(_) => return Err(NotAccepted::Failed),
        }
        let config = self.config.current();
        let handshake = if self.is_http2 { &config.http2 } else { &config.acceptor }.accept(tcp);
        let why = match timeout(HANDSHAKE_TIMEOUT, handshake).await {
            Ok(Ok(tls)) => return Ok(Stream(Transport::Accepted(tls.into()))),
            Ok(Err(error)) => TlsProblem::from(error),
            Err(elapsed) => TlsProblem::Other(elapsed.to_string()),
        };
        audit::refused(from, None, "a connection", why);
        Err(NotAccepted::Failed)
    }
}
