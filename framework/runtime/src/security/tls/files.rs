//! Certificates, keys and authorities in PEM files.

use std::path::PathBuf;
use std::sync::Arc;

use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::sign::CertifiedKey;
use tokio_rustls::rustls::{Error, RootCertStore};

use super::PROVIDER;
use crate::security::watched::{FileContents, FileError};

/// The kinds of keys that the provider has.
pub(super) const KINDS: &str = "ECDSA on P-256 or P-384, Ed25519, or RSA of 2048 to 4096 bits";

/// The files with which a node proves who it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFiles {
    /// The certificate, followed by any intermediate ones.
    pub certificate: PathBuf,
    /// Its private key, not encrypted.
    pub key: PathBuf,
}

pub(super) fn certified_key(
    certificate: &FileContents,
    key: &FileContents,
) -> Result<CertifiedKey, FileError> {
    let chain = certificates(certificate)?;
    if ParsedCertificate::try_from(&chain[0]).is_err() {
        return Err(certificate.wrong("it is not an X.509 certificate of version 3"));
    }
    let der = PrivateKeyDer::from_pem_slice(&without_marks(key));
    let der = der.map_err(|_| key.wrong("it holds no unencrypted private key in PEM"))?;
    CertifiedKey::from_der(chain, der, &PROVIDER).map_err(|error| match error {
        Error::InconsistentKeys(_) => key.wrong("it is not the key of the certificate"),
        _ => key.wrong(format_args!("it is damaged, or its key is not {KINDS}")),
    })
}

pub(super) fn authorities(file: &FileContents) -> Result<Arc<RootCertStore>, FileError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(file)? {
        roots.add(certificate).map_err(|error| file.wrong(error))?;
    }
    Ok(Arc::new(roots))
}

/// At least one certificate.
pub(super) fn certificates(file: &FileContents) -> Result<Vec<CertificateDer<'static>>, FileError> {
    match CertificateDer::pem_slice_iter(&without_marks(file)).collect::<Result<Vec<_>, _>>() {
        Ok(found) if found.is_empty() => Err(file.wrong("it holds no certificate in PEM")),
        Ok(found) => Ok(found),
        Err(_) => Err(file.wrong("its PEM is cut or damaged")),
    }
}

/// The text of `file` without byte order marks. One hides the block after it, also where files were concatenated.
fn without_marks(file: &FileContents) -> Vec<u8> {
    String::from_utf8_lossy(&file.bytes).replace('\u{feff}', "").into_bytes()
}
