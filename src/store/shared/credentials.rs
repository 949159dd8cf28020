//! Reads the password and the certificates with which a database is reached.

use std::path::{Path, PathBuf};

use pd_base::config::TlsFiles;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use rustls_platform_verifier::BuilderVerifierExt as _;

/// A file that the configuration names cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("cannot use {}: {reason}", path.display())]
pub struct FileError {
    path: PathBuf,
    reason: String,
}

fn file_error(path: &Path, reason: impl ToString) -> FileError {
    FileError { path: path.to_owned(), reason: reason.to_string() }
}

pub(crate) fn password(path: &Path) -> Result<String, FileError> {
    let text = pd_base::encoding::read_file(path).map_err(|error| file_error(path, error))?;
    Ok(text.trim().to_owned())
}

/// Trusts `ca`, or else the system's authorities.
pub(crate) fn tls(files: &TlsFiles) -> Result<ClientConfig, FileError> {
    let config = match &files.ca {
        Some(ca) => {
            let mut roots = RootCertStore::empty();
            for certificate in certificates(ca)? {
                roots.add(certificate).map_err(|error| file_error(ca, error))?;
            }
            ClientConfig::builder().with_root_certificates(roots)
        }
        None => ClientConfig::builder()
            .with_platform_verifier()
            .map_err(|error| file_error(Path::new("the system's certificates"), error))?,
    };
    let Some((cert, key)) = &files.identity else { return Ok(config.with_no_client_auth()) };
    let chain = certificates(cert)?;
    let private = PrivateKeyDer::from_pem_file(key).map_err(|error| file_error(key, error))?;
    config.with_client_auth_cert(chain, private).map_err(|error| file_error(cert, error))
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, FileError> {
    let found = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match found.map_err(|error| file_error(path, error))? {
        none if none.is_empty() => Err(file_error(path, "there is no certificate in it")),
        some => Ok(some),
    }
}
