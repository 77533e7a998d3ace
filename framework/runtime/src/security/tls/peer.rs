//! Mutual TLS between peers.
//!
//! A peer is whoever has a certificate from one of the authorities that names the cluster
//! ([`PeerTls::name_of`]). Both ends check that name. So clusters can share an authority, and a
//! certificate does not depend on a node's address.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::rustls::client::danger::HandshakeSignatureValid;
use tokio_rustls::rustls::client::{Resumption, verify_server_name};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use tokio_rustls::rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use tokio_rustls::rustls::sign::SingleCertAndKey;
use tokio_rustls::rustls::version::TLS13;
use tokio_rustls::rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::expiry::Expiry;
use super::files::{CertificateFiles, authorities, certificates, certified_key};
use super::problem::TlsProblem;
use super::stream::{PLAIN_LINK, Stream, Transport};
use super::{PROVIDER, starts_with_tls};
use crate::security::audit;
use crate::security::watched::{FileContents, FileError, Watched};

/// How long a peer without TLS gets to send its request, so that the refusal answers it.
const REQUEST_TIME: Duration = Duration::from_millis(200);
/// How long a peer gets to reject this node's certificate. A later alert only breaks the link.
const ALERT_TIME: Duration = Duration::from_millis(500);

/// A node's certificate, and the authorities of its peers.
#[derive(Clone, Debug)]
pub struct PeerTls {
    configs: Watched<PeerConfigs>,
    name: ServerName<'static>,
    is_optional: bool,
}

struct PeerConfigs {
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    /// The same two, but they offer a plain link.
    plain_acceptor: TlsAcceptor,
    plain_connector: TlsConnector,
    expires_s: u64,
    flaw: Option<String>,
}

impl PeerTls {
    /// The DNS name that the certificates of a cluster's nodes must have. It need not resolve.
    #[must_use]
    pub fn name_of(cluster: &str) -> String {
        format!("{cluster}.cluster.internal")
    }

    /// Reads the files, now and after each change. `authority` has one or more certificates.
    ///
    /// # Errors
    /// A file is unreadable or invalid. A certificate that peers will reject is no error, but replaces none
    /// that works: see [`PeerTls::flaw`].
    pub fn watch(
        own: &CertificateFiles,
        authority: &Path,
        cluster: &str,
    ) -> Result<Self, FileError> {
        let name = ServerName::try_from(Self::name_of(cluster)).map_err(|_| FileError {
            path: own.certificate.clone(),
            problem: format!("it cannot name the cluster: {cluster} is not valid in a DNS name"),
        })?;
        let (paths, named) = ([&own.certificate, &own.key, authority], name.clone());
        let mut expiry = Expiry::default();
        let load = move |files: &[FileContents; 3]| PeerConfigs::load(files, &named, &mut expiry);
        let configs = Watched::files("the certificates for peers", paths, load)?;
        Ok(Self { configs, name, is_optional: false })
    }

    /// Also links with peers that do not speak TLS, and so with anybody. This is the step between no
    /// TLS and TLS in a rolling restart.
    #[must_use]
    pub fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    /// Why peers with the same authorities would have rejected the certificate when it was read.
    #[must_use]
    pub fn flaw(&self) -> Option<String> {
        self.configs.current().flaw.clone()
    }

    pub(in crate::security) fn expires_s(&self) -> u64 {
        self.configs.current().expires_s
    }

    pub(in crate::security) fn is_stale(&self) -> bool {
        self.configs.is_stale()
    }

    /// Admits a peer that has connected, or logs why not.
    pub(crate) async fn accept(&self, mut tcp: TcpStream, offers_plain: bool) -> Option<Stream> {
        let from = tcp.peer_addr().ok()?;
        if starts_with_tls(&tcp).await.ok()? {
            let configs = self.configs.current();
            let acceptor = if offers_plain { &configs.plain_acceptor } else { &configs.acceptor };
            let accepted = acceptor.accept(tcp).await;
            let refuse = |error| audit::refused_peer(from, TlsProblem::from(error));
            return accepted
                .map(|tls| Stream(Transport::Accepted(tls.into())))
                .map_err(refuse)
                .ok();
        }
        if self.is_optional {
            return Some(tcp.into());
        }
        audit::refused_peer(from, "it does not speak TLS, which this node requires");
        let _ = timeout(REQUEST_TIME, tokio::io::copy(&mut tcp, &mut tokio::io::sink())).await;
        // The stranger may have gone.
        let _ = tcp.write_all(&go_away("this node requires TLS from its peers")).await;
        None
    }

    /// Secures a connection to a peer. `None` if the peer does not speak TLS and need not: the
    /// caller then connects again.
    pub(crate) async fn connect(
        &self,
        tcp: TcpStream,
        offers_plain: bool,
    ) -> Result<Option<Stream>, TlsProblem> {
        let handshake = async {
            let configs = self.configs.current();
            let connector =
                if offers_plain { &configs.plain_connector } else { &configs.connector };
            let mut tls = connector.connect(self.name.clone(), tcp).await?;
            // The peer checks this node's certificate after the handshake has ended here. Then it
            // sends an alert, the preface of a plain link, or the settings of HTTP/2. But one that also
            // serves HTTP/1 waits for this node to speak.
            if let Ok(first) = timeout(ALERT_TIME, tls.fill_buf()).await {
                first?;
            }
            Ok(Stream(Transport::Connected(tls.into())))
        };
        match handshake.await {
            Err(TlsProblem::NotTls) if self.is_optional => Ok(None),
            outcome => outcome.map(Some),
        }
    }
}

impl PeerConfigs {
    fn load(
        [certificate, key, authority]: &[FileContents; 3],
        name: &ServerName<'static>,
        expiry: &mut Expiry,
    ) -> Result<Self, FileError> {
        let (own, roots) = (certified_key(certificate, key)?, authorities(authority)?);
        let chains = WebPkiClientVerifier::builder_with_provider(roots.clone(), PROVIDER.clone());
        let chains = chains.build().map_err(|error| authority.wrong(error))?;
        let verifier = Arc::new(MemberVerifier { chains, name: name.clone() });
        let checked = verifier.verify_client_cert(&own.cert[0], &own.cert[1..], UnixTime::now());
        let flaw = checked.err().map(|error| TlsProblem::from(&error).to_string());
        let expires_s =
            expiry.replace((certificate, &own.cert), &certificates(authority)?, flaw.as_deref())?;
        if let Some(why) = &flaw {
            tracing::warn!(%why, "peers will refuse this node");
        }
        let own = Arc::new(SingleCertAndKey::from(own));
        let mut server = ServerConfig::builder_with_provider(PROVIDER.clone())
            .with_protocol_versions(&[&TLS13])
            .expect("ring has TLS 1.3")
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(own.clone());
        let mut client = ClientConfig::builder_with_provider(PROVIDER.clone())
            .with_protocol_versions(&[&TLS13])
            .expect("ring has TLS 1.3")
            .with_root_certificates(roots)
            .with_client_cert_resolver(own);
        // A resumed session would skip the check of the certificates.
        (server.send_tls13_tickets, client.resumption) = (0, Resumption::disabled());
        let (acceptor, connector) =
            (Arc::new(server.clone()).into(), Arc::new(client.clone()).into());
        // An end that names protocols refuses one that names only others: a proxy, or a client of the node's routes.
        server.alpn_protocols = vec![PLAIN_LINK.to_vec(), b"h2".to_vec(), b"http/1.1".to_vec()];
        client.alpn_protocols = vec![PLAIN_LINK.to_vec(), b"h2".to_vec()];
        let (plain_acceptor, plain_connector) = (Arc::new(server).into(), Arc::new(client).into());
        Ok(Self { acceptor, connector, plain_acceptor, plain_connector, expires_s, flaw })
    }
}

/// The frames with which a server of HTTP/2 refuses a connection: empty `SETTINGS`, and `GOAWAY`
/// with `INADEQUATE_SECURITY`. Every release logs `reason` when it receives them.
fn go_away(reason: &str) -> Vec<u8> {
    let length = u8::try_from(8 + reason.len()).expect("a short reason");
    let settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    let go_away = [0, 0, length, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xc];
    [&settings[..], &go_away, reason.as_bytes()].concat()
}

/// Accepts a client certificate that has a trusted chain and the cluster's name.
#[derive(Debug)]
struct MemberVerifier {
    chains: Arc<dyn ClientCertVerifier>,
    name: ServerName<'static>,
}

impl ClientCertVerifier for MemberVerifier {
    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.chains.verify_client_cert(certificate, intermediates, now)?;
        verify_server_name(&ParsedCertificate::try_from(certificate)?, &self.name)?;
        Ok(verified)
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chains.root_hint_subjects()
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chains.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chains.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chains.supported_verify_schemes()
    }
}
