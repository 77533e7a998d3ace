//! Why a handshake failed, in an operator's words.

use std::io::{self, ErrorKind};

use thiserror::Error;
use tokio_rustls::rustls::{AlertDescription, CertificateError, Error};

use super::files::KINDS;

/// Why a TLS handshake failed. "It" is the other end.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum TlsProblem {
    /// The other end sent something else, or closed the connection.
    #[error("it does not speak TLS")]
    NotTls,
    /// The other end showed no certificate.
    #[error("it has no certificate")]
    NoCertificate,
    /// This end rejects the other's certificate.
    #[error("its certificate {0}")]
    Theirs(String),
    /// The other end rejects this end's certificate.
    #[error("it rejects this node's certificate, which {0}")]
    Ours(&'static str),
    /// Anything else.
    #[error("the TLS handshake failed: {0}")]
    Other(String),
}

const UNTRUSTED: &str = "is not signed by a trusted authority";
const EXPIRED: &str = "has expired, or is not valid yet";

impl From<io::Error> for TlsProblem {
    fn from(error: io::Error) -> Self {
        match (error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()), error.kind()) {
            (Some(error), _) => error.into(),
            (None, ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset) => Self::NotTls,
            (None, _) => Self::Other(error.to_string()),
        }
    }
}

impl From<&Error> for TlsProblem {
    fn from(error: &Error) -> Self {
        match error {
            Error::InvalidMessage(_) => Self::NotTls,
            Error::NoCertificatesPresented => Self::NoCertificate,
            Error::InvalidCertificate(flaw) => Self::Theirs(describe(flaw)),
            Error::AlertReceived(AlertDescription::UnknownCA | AlertDescription::DecryptError) => {
                Self::Ours(UNTRUSTED)
            }
            Error::AlertReceived(AlertDescription::CertificateExpired) => Self::Ours(EXPIRED),
            Error::AlertReceived(AlertDescription::BadCertificate) => {
                Self::Ours("is for another cluster or host, or malformed")
            }
            other => Self::Other(other.to_string()),
        }
    }
}

/// Completes "the certificate ...".
fn describe(flaw: &CertificateError) -> String {
    match flaw {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => UNTRUSTED.to_owned(),
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "has expired".to_owned()
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "is not valid yet".to_owned()
        }
        CertificateError::NotValidForNameContext { expected, .. } => {
            format!("is for another cluster or host: it lacks the name {}", expected.to_str())
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            format!("has a signature that cannot be checked: sign with SHA-2, and {KINDS}")
        }
        // rustls has no variant for this one.
        other if other.to_string().contains("CaUsedAsEndEntity") => {
            "is marked as an authority's: issue it with basicConstraints=CA:FALSE".to_owned()
        }
        other => format!("is invalid: {other}"),
    }
}
