//! When a chain of certificates expires.

use std::time::Duration;

use tokio_rustls::rustls::client::verify_server_cert_signed_by_trust_anchor as verify;
use tokio_rustls::rustls::pki_types::{CertificateDer, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, Error, RootCertStore};

use super::PROVIDER;
use crate::security::watched::{FileContents, FileError};

/// The Unix time until which the chain in use works.
#[derive(Default)]
pub(super) struct Expiry(u64);

impl Expiry {
    /// Takes the `chain` of `file`. Returns when the first certificate that it needs expires, or the last of the
    /// `authorities` that sign it.
    ///
    /// # Errors
    /// It is not valid now, or has another `flaw`, while the chain in use works.
    pub fn replace(
        &mut self,
        (file, chain): (&FileContents, &[CertificateDer<'_>]),
        authorities: &[CertificateDer<'_>],
        flaw: Option<&str>,
    ) -> Result<u64, FileError> {
        let (now, begin) = (UnixTime::now().as_secs(), begin_of(&chain[0]).unwrap_or(0));
        let at = UnixTime::since_unix_epoch(Duration::from_secs(now.max(begin)));
        let end_if_needed = |it| signs(it, chain, at).then(|| end_of(it)).flatten();
        let own_end = end_of(&chain[0]).unwrap_or(0);
        let end = chain[1..].iter().filter_map(end_if_needed).fold(own_end, u64::min);
        let flaw = flaw
            .or((end <= now).then_some("its certificate has expired"))
            .or((now < begin).then_some("its certificate is not valid yet"));
        self.0 = match flaw {
            Some(flaw) if now < self.0 => return Err(file.wrong(flaw)),
            Some(_) => 0,
            None => end,
        };
        Ok(authorities.iter().filter_map(end_if_needed).max().map_or(end, |it| it.min(end)))
    }
}

fn signs(authority: &CertificateDer<'_>, chain: &[CertificateDer<'_>], at: UnixTime) -> bool {
    let mut roots = RootCertStore::empty();
    roots.add(authority.clone()).and_then(|()| check(chain, &roots, at)).is_ok()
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

/// The same at the beginning of time.
fn begin_of(certificate: &CertificateDer<'_>) -> Option<u64> {
    let begin = UnixTime::since_unix_epoch(Duration::ZERO);
    match check(std::slice::from_ref(certificate), &RootCertStore::empty(), begin) {
        Err(Error::InvalidCertificate(CertificateError::NotValidYetContext {
            not_before, ..
        })) => Some(not_before.as_secs()),
        Ok(()) | Err(_) => None,
    }
}

fn check(chain: &[CertificateDer<'_>], roots: &RootCertStore, at: UnixTime) -> Result<(), Error> {
    let algorithms = PROVIDER.signature_verification_algorithms.all;
    verify(&ParsedCertificate::try_from(&chain[0])?, roots, &chain[1..], at, algorithms)
}
