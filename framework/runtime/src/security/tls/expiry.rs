//! When a certificate expires.

use std::time::Duration;

use tokio_rustls::rustls::client::verify_server_cert_signed_by_trust_anchor as verify;
use tokio_rustls::rustls::pki_types::UnixTime;
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::sign::CertifiedKey;
use tokio_rustls::rustls::{CertificateError, Error, RootCertStore};

use super::PROVIDER;

/// The Unix time at which a certificate expires; 0 if it is never valid. rustls reveals that time
/// only in an error, so this checks the certificate at the end of time.
pub(super) fn of(own: &CertifiedKey) -> u64 {
    let (roots, end) = (RootCertStore::empty(), UnixTime::since_unix_epoch(Duration::MAX));
    let algorithms = PROVIDER.signature_verification_algorithms.all;
    let parsed = ParsedCertificate::try_from(&own.cert[0]);
    match parsed.and_then(|it| verify(&it, &roots, &[], end, algorithms)) {
        Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) => {
            not_after.as_secs()
        }
        Ok(()) | Err(_) => 0,
    }
}
