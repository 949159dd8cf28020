//! The server's certificate: read at the start, and again on SIGHUP.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::ServerConfig;
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use tokio::sync::watch;

use crate::config::Tls;

/// Why the certificate cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read {}: {reason}", path.display())]
    File { path: PathBuf, reason: io::Error },
    #[error("{} is not PEM with {what}: {reason}", path.display())]
    Pem {
        path: PathBuf,
        /// What the file should hold.
        what: &'static str,
        reason: String,
    },
    #[error("the certificate {} and the key {} cannot be used: {reason}", cert.display(), key.display())]
    Pair { cert: PathBuf, key: PathBuf, reason: String },
}

pub(crate) fn load(tls: &Tls) -> Result<Arc<ServerConfig>, Error> {
    let pem = |path: &Path, what, reason: String| Error::Pem { path: path.to_owned(), what, reason };
    let chain = CertificateDer::pem_slice_iter(&read(&tls.cert)?)
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| pem(&tls.cert, "certificates", format!("{error:?}")))?;
    if chain.is_empty() {
        return Err(pem(&tls.cert, "certificates", "it has none".to_owned()));
    }
    let key = PrivateKeyDer::from_pem_slice(&read(&tls.key)?)
        .map_err(|error| pem(&tls.key, "a private key", format!("{error:?}")))?;
    let mut config =
        ServerConfig::builder().with_no_client_auth().with_single_cert(chain, key).map_err(|error| {
            Error::Pair { cert: tls.cert.clone(), key: tls.key.clone(), reason: error.to_string() }
        })?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(Arc::new(config))
}

/// Reloads certificate and key, for new connections.
pub(crate) fn reload(files: Option<&Tls>, publish: Option<&watch::Sender<Arc<ServerConfig>>>) {
    let (Some(files), Some(publish)) = (files, publish) else {
        return tracing::info!("nothing to reload: no certificate is configured");
    };
    match load(files) {
        Ok(config) => {
            publish.send_replace(config);
            tracing::info!("certificate reloaded");
        }
        Err(error) => tracing::error!(%error, "certificate not reloaded: the old one stays in use"),
    }
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    fs::read(path).map_err(|reason| Error::File { path: path.to_owned(), reason })
}
