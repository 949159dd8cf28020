//! Loads the server's certificates from files at startup, and reloads them on SIGHUP.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use pd_base::time::Timestamp;
use pd_domain::span::Span;
use pd_pipeline::self_monitor::resource_health::{Certificate, ResourceHealth};
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs;
use rustls::server::ResolvesServerCert;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use tokio::sync::watch;

use crate::config::{Config, Tls};

/// The TLS configuration for new connections.
pub(crate) type Current = watch::Sender<Arc<ServerConfig>>;

/// Why the certificate cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read {}: {reason}", path.display())]
    File { path: PathBuf, reason: io::Error },
    #[error("cannot read {what} from PEM file {}: {reason}", path.display())]
    Pem {
        path: PathBuf,
        /// What the file should contain.
        what: &'static str,
        reason: String,
    },
    #[error("cannot use certificate {} with key {}: {reason}", cert.display(), key.display())]
    Pair { cert: PathBuf, key: PathBuf, reason: String },
}

/// The certificates that are loaded from files, as opposed to obtained through ACME.
pub(crate) struct FileCertificates {
    pub(crate) http: Option<Current>,
    pub(crate) email: Option<Current>,
    resource_health: watch::Sender<ResourceHealth>,
}

impl FileCertificates {
    pub(crate) fn load(
        config: &Config,
        resource_health: watch::Sender<ResourceHealth>,
    ) -> Result<Self, Error> {
        let mut seen = Vec::new();
        let mut current = |files| read_config(files, &mut seen).map(watch::Sender::new);
        let http = config.tls.as_ref().map(&mut current).transpose()?;
        let email = config.smtp.listen.and(config.smtp.tls.as_ref()).map(&mut current).transpose()?;
        resource_health.send_modify(|resource_health| resource_health.certificates = seen);
        Ok(Self { http, email, resource_health })
    }

    /// Reloads the certificates for new connections. If any certificate fails to load, all the current ones are
    /// kept.
    pub(crate) fn reload(&self, config: &Config) {
        let mut seen = Vec::new();
        let pairs =
            [self.http.as_ref().zip(config.tls.as_ref()), self.email.as_ref().zip(config.smtp.tls.as_ref())];
        let read =
            pairs.into_iter().flatten().map(|(current, files)| Ok((current, read_config(files, &mut seen)?)));
        match read.collect::<Result<Vec<_>, Error>>() {
            Ok(read) if read.is_empty() => {}
            Ok(read) => {
                read.into_iter().for_each(|(current, config)| _ = current.send_replace(config));
                self.resource_health.send_modify(|resource_health| {
                    resource_health.certificates.retain(|certificate| {
                        config.acme.as_ref().is_some_and(|acme| acme.domain == certificate.name)
                    });
                    resource_health.certificates.extend(seen);
                });
                tracing::info!("certificate reloaded");
            }
            Err(error) => tracing::error!(%error, "cannot reload the certificate; keeping the previous one"),
        }
    }
}

fn read_config(files: &Tls, seen: &mut Vec<Certificate>) -> Result<Arc<ServerConfig>, Error> {
    let key = load(files)?;
    seen.push(Certificate {
        name: files.cert.display().to_string(),
        validity: validity(&key),
        failure: None,
    });
    Ok(Arc::new(server_config(Arc::new(SingleCertAndKey::from(key)))))
}

pub(super) fn server_config(resolver: Arc<dyn ResolvesServerCert>) -> ServerConfig {
    let mut config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("the provider supports the default TLS versions")
        .with_no_client_auth()
        .with_cert_resolver(resolver);
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    config
}

pub(crate) fn load(tls: &Tls) -> Result<CertifiedKey, Error> {
    let pem = |path: &Path, what, reason: String| Error::Pem { path: path.to_owned(), what, reason };
    let chain = CertificateDer::pem_slice_iter(&read(&tls.cert)?)
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| pem(&tls.cert, "certificates", format!("{error:?}")))?;
    if chain.is_empty() {
        return Err(pem(&tls.cert, "certificates", "none found".to_owned()));
    }
    let key = PrivateKeyDer::from_pem_slice(&read(&tls.key)?)
        .map_err(|error| pem(&tls.key, "a private key", format!("{error:?}")))?;
    CertifiedKey::from_der(chain, key, &rustls::crypto::aws_lc_rs::default_provider()).map_err(|error| {
        Error::Pair { cert: tls.cert.clone(), key: tls.key.clone(), reason: error.to_string() }
    })
}

/// Returns the certificate's validity period. The TLS library exposes these dates only in errors, so this function
/// triggers those errors by verifying the certificate at one time far in the past and another far in the future.
pub(super) fn validity(key: &CertifiedKey) -> Option<Span> {
    let leaf = webpki::EndEntityCert::try_from(key.cert.first()?).ok()?;
    let bound_beyond = |seconds| {
        let time = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        match leaf.verify_for_usage(&[], &[], &[], time, webpki::KeyUsage::server_auth(), None, None).err()? {
            webpki::Error::CertNotValidYet { not_before: bound, .. }
            | webpki::Error::CertExpired { not_after: bound, .. } => {
                Some(Timestamp::EPOCH.plus(Duration::from_secs(bound.as_secs())))
            }
            _ => None,
        }
    };
    Some(Span { start: bound_beyond(0).unwrap_or(Timestamp::EPOCH), end: bound_beyond(u64::MAX)? })
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    fs::read(path).map_err(|reason| Error::File { path: path.to_owned(), reason })
}
