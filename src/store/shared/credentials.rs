//! Reads the password and the certificates for a database. The files are read again for each new connection, so they
//! can be rotated while the server runs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use pd_base::config::{TlsFiles, TlsVerify};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{
    ResolvesClientCert, Resumption, verify_server_cert_signed_by_trust_anchor, verify_server_name,
};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, aws_lc_rs, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use rustls::{
    ClientConfig, ConfigBuilder, DigitallySignedStruct, RootCertStore, SignatureScheme, WantsVerifier,
};
use rustls_platform_verifier::BuilderVerifierExt as _;

/// The error returned when a file named in the configuration cannot be used.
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

pub(crate) fn tls_builder() -> ConfigBuilder<ClientConfig, WantsVerifier> {
    ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("the provider supports the default TLS versions")
}

/// Builds a TLS configuration that trusts `ca`, or the system's CAs if it is not set. Fails if any of the files is
/// currently unusable.
pub(crate) fn tls(files: &TlsFiles, verify: TlsVerify) -> Result<ClientConfig, FileError> {
    let builder = tls_builder();
    let provider = Arc::clone(builder.crypto_provider());
    let verifier =
        |trust| Arc::new(Verifier { trust, algorithms: provider.signature_verification_algorithms });
    let builder = match (&files.ca, verify) {
        (_, TlsVerify::None) => builder.dangerous().with_custom_certificate_verifier(verifier(Trust::Anyone)),
        (Some(ca), TlsVerify::Full | TlsVerify::Ca) => {
            roots(ca)?;
            let trust = Trust::CaFile { path: ca.clone(), checks_name: verify == TlsVerify::Full };
            builder.dangerous().with_custom_certificate_verifier(verifier(trust))
        }
        (None, TlsVerify::Full | TlsVerify::Ca) => builder
            .with_platform_verifier()
            .map_err(|error| file_error(Path::new("the system trust store"), error))?,
    };
    let mut config = match files.identity.clone() {
        None => builder.with_no_client_auth(),
        Some((cert, key)) => {
            let identity = Identity { cert, key, provider };
            identity.load()?;
            builder.with_client_cert_resolver(Arc::new(identity))
        }
    };
    // A resumed session would skip certificate verification on both sides.
    config.resumption = Resumption::disabled();
    Ok(config)
}

#[derive(Debug)]
enum Trust {
    CaFile { path: PathBuf, checks_name: bool },
    Anyone,
}

#[derive(Debug)]
struct Verifier {
    trust: Trust,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Trust::CaFile { path, checks_name } = &self.trust {
            let roots = roots(path).map_err(|error| rustls::Error::General(error.to_string()))?;
            let certificate = ParsedCertificate::try_from(certificate)?;
            verify_server_cert_signed_by_trust_anchor(
                &certificate,
                &roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
            if *checks_name {
                verify_server_name(&certificate, name)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// The client certificate.
#[derive(Debug)]
struct Identity {
    cert: PathBuf,
    key: PathBuf,
    provider: Arc<CryptoProvider>,
}

impl Identity {
    fn load(&self) -> Result<CertifiedKey, FileError> {
        let chain = certificates(&self.cert)?;
        let key = PrivateKeyDer::from_pem_file(&self.key).map_err(|error| file_error(&self.key, error))?;
        CertifiedKey::from_der(chain, key, &self.provider).map_err(|error| file_error(&self.cert, error))
    }
}

impl ResolvesClientCert for Identity {
    fn resolve(&self, _issuers: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let loaded =
            self.load().inspect_err(|error| tracing::warn!(%error, "cannot load the client certificate"));
        loaded.ok().map(Arc::new)
    }

    fn has_certs(&self) -> bool {
        true
    }
}

fn roots(ca: &Path) -> Result<RootCertStore, FileError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(ca)? {
        roots.add(certificate).map_err(|error| file_error(ca, error))?;
    }
    Ok(roots)
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, FileError> {
    let found = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match found.map_err(|error| file_error(path, error))? {
        none if none.is_empty() => Err(file_error(path, "no certificates found in the file")),
        some => Ok(some),
    }
}
