//! When a chain of certificates expires.

use std::time::Duration;

use tokio_rustls::rustls::client::verify_server_cert_signed_by_trust_anchor as verify;
use tokio_rustls::rustls::pki_types::{CertificateDer, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, Error, RootCertStore};

use super::PROVIDER;
use crate::security::watched::{FileContents, FileError};

/// The expiry of the chain that is in use, as a Unix time.
#[derive(Default)]
pub(super) struct Expiry(u64);

impl Expiry {
    /// Takes the `chain` of `file`, and returns when its first certificate expires, or the last of the `authorities` that
    /// sign it.
    ///
    /// # Errors
    /// It has expired, and the chain in use has not.
    pub fn replace(
        &mut self,
        file: &FileContents,
        chain: &[CertificateDer<'_>],
        authorities: &[CertificateDer<'_>],
    ) -> Result<u64, FileError> {
        let now = UnixTime::now();
        let signing = authorities.iter().filter(|authority| signs(authority, chain, now));
        let others = chain[1..].iter().filter_map(end_of).chain(signing.filter_map(end_of).max());
        let end = others.fold(end_of(&chain[0]).unwrap_or(0), u64::min);
        if end <= now.as_secs() && now.as_secs() < self.0 {
            return Err(file.wrong("it has expired, or a certificate that signs it has"));
        }
        self.0 = end;
        Ok(end)
    }
}

fn signs(authority: &CertificateDer<'_>, chain: &[CertificateDer<'_>], now: UnixTime) -> bool {
    let mut roots = RootCertStore::empty();
    roots.add(authority.clone()).and_then(|()| check(chain, &roots, now)).is_ok()
}

/// rustls reveals the expiry only in an error, so this checks the certificate at the end of time.
fn end_of(certificate: &CertificateDer<'_>) -> Option<u64> {
    let end = UnixTime::since_unix_epoch(Duration::MAX);
    match check(std::slice::from_ref(certificate), &RootCertStore::empty(), end) {
        Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) => {
            Some(not_after.as_secs())
        }
        Ok(()) | Err(_) => None,
    }
}

fn check(chain: &[CertificateDer<'_>], roots: &RootCertStore, at: UnixTime) -> Result<(), Error> {
    let algorithms = PROVIDER.signature_verification_algorithms.all;
    verify(&ParsedCertificate::try_from(&chain[0])?, roots, &chain[1..], at, algorithms)
}
