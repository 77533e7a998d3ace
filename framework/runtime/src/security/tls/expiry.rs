//! When a chain of certificates expires.

use std::time::Duration;

use tokio_rustls::rustls::client::verify_server_cert_signed_by_trust_anchor as verify;
use tokio_rustls::rustls::pki_types::{CertificateDer, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, Error, RootCertStore};

use super::PROVIDER;
use crate::security::watched::{FileContents, FileError};

/// The chain in use, and the Unix time until which it works.
#[derive(Default)]
pub(super) struct Expiry(Vec<CertificateDer<'static>>, u64);

impl Expiry {
    /// Takes the `chain` of `file`. Returns when the first certificate that it needs expires, or the last of the
    /// `authorities` that sign it.
    ///
    /// # Errors
    /// It is not valid now, or has another `flaw`, while the chain in use works. That does not once its authority is
    /// withdrawn, so a withdrawal always takes effect.
    pub fn replace(
        &mut self,
        (file, chain): (&FileContents, &[CertificateDer<'_>]),
        authorities: &[CertificateDer<'_>],
        flaw: Option<&str>,
    ) -> Result<u64, FileError> {
        let (now, (begin, own_end)) = (UnixTime::now().as_secs(), validity_of(&chain[0]));
        let at = UnixTime::since_unix_epoch(Duration::from_secs(now.max(begin)));
        let end_if_needed = |it| signs(it, chain, at).then(|| validity_of(it).1);
        let end = chain[1..].iter().filter_map(end_if_needed).fold(own_end, u64::min);
        let flaw = flaw
            .or((end <= now).then_some("its certificate has expired"))
            .or((now < begin).then_some("its certificate is not valid yet"));
        let is_trusted = || {
            let at = UnixTime::since_unix_epoch(Duration::from_secs(now));
            authorities.is_empty() || authorities.iter().any(|it| signs(it, &self.0, at))
        };
        self.1 = match flaw {
            Some(flaw) if now < self.1 && is_trusted() => return Err(file.wrong(flaw)),
            Some(_) => 0,
            None => end,
        };
        self.0 = chain.iter().map(|it| it.clone().into_owned()).collect();
        Ok(authorities.iter().filter_map(end_if_needed).max().map_or(end, |it| it.min(end)))
    }
}

fn signs(authority: &CertificateDer<'_>, chain: &[CertificateDer<'_>], at: UnixTime) -> bool {
    let mut roots = RootCertStore::empty();
    roots.add(authority.clone()).and_then(|()| check(chain, &roots, at)).is_ok()
}

/// When a certificate begins and ends, each zero if it does not say. rustls reveals them only in its errors, so this checks
/// the certificate at the beginning of time and at the end.
fn validity_of(certificate: &CertificateDer<'_>) -> (u64, u64) {
    let missed = |at| {
        let at = UnixTime::since_unix_epoch(at);
        match check(std::slice::from_ref(certificate), &RootCertStore::empty(), at) {
            Err(Error::InvalidCertificate(
                CertificateError::NotValidYetContext { not_before: time, .. }
                | CertificateError::ExpiredContext { not_after: time, .. },
            )) => time.as_secs(),
            Ok(()) | Err(_) => 0,
        }
    };
    (missed(Duration::ZERO), missed(Duration::MAX))
}

fn check(chain: &[CertificateDer<'_>], roots: &RootCertStore, at: UnixTime) -> Result<(), Error> {
    let algorithms = PROVIDER.signature_verification_algorithms.all;
    verify(&ParsedCertificate::try_from(&chain[0])?, roots, &chain[1..], at, algorithms)
}
