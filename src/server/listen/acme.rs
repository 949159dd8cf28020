//! `[tls] acme`: obtains and renews a certificate for the public URL.
//!
//! The certificate authority validates the domain during a TLS handshake (TLS-ALPN-01, RFC 8737), so only the HTTPS
//! port is needed.

use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Limited};
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType, Identifier, NewAccount,
    NewOrder, Order, OrderStatus, RetryPolicy,
};
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::disk;
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use pd_channels::{Proxy, http_client};
use pd_domain::span::Span;
use pd_pipeline::self_monitor::resource_health::{Certificate, ResourceHealth};
use rustls::ServerConfig;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::PrivateKeyDer;
use tokio::sync::watch;

use super::tls;
use crate::config::{Acme, Tls};

const CHALLENGE_PROTOCOL: &[u8] = b"acme-tls/1";
const NO_ACCOUNT: &str = "urn:ietf:params:acme:error:accountDoesNotExist";
/// How often to check whether renewal is due. The task polls instead of sleeping until the due time, because the
/// wall clock can jump.
const CHECK_EVERY: Duration = Duration::from_secs(2);
const ORDER_TIMEOUT: Duration = Duration::from_secs(180);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// The delay before the first retry. It is long because certificate authorities rate-limit failed validations and
/// duplicate certificates.
const RETRY_FIRST: Duration = Duration::from_secs(5 * 60);
const RETRY_MAX: Duration = Duration::from_secs(6 * 60 * 60);
const WRONG_CLOCK_PAUSE: Duration = Duration::from_secs(2 * 24 * 60 * 60);

type BoxError = Box<dyn std::error::Error + Send + Sync>;

pub(crate) struct Renewal {
    pub(crate) current: tls::Current,
    settings: Acme,
    /// The directory for the account and certificate. Each certificate authority has a separate one.
    dir: PathBuf,
    key: Option<Arc<CertifiedKey>>,
}

impl Renewal {
    /// Loads the certificate saved by an earlier run. If there is no saved certificate, handshakes fail until one
    /// has been obtained.
    pub(crate) fn open(settings: &Acme, data: &Path) -> Self {
        let authority = &settings.directory[url::Position::BeforeHost..url::Position::AfterPort];
        let current = watch::Sender::new(Resolver::default().into_config());
        let mut renewal =
            Self { current, settings: settings.clone(), dir: data.join("acme").join(authority), key: None };
        renewal.key = renewal.read().ok();
        renewal.publish_config(None);
        renewal
    }

    pub(crate) async fn run(
        mut self,
        proxy: Proxy,
        resource_health: watch::Sender<ResourceHealth>,
        clock: SharedClock,
        ids: SharedIds,
    ) {
        let mut backoff = Backoff::new(RETRY_FIRST, RETRY_MAX);
        self.report(&resource_health, None);
        loop {
            while !is_due(self.validity(), clock.now()) {
                clock.sleep(CHECK_EVERY).await;
            }
            let ordered = within(&*clock, ORDER_TIMEOUT, self.order(&proxy)).await;
            let failure = ordered.unwrap_or_else(|| Err("the certificate authority timed out".into())).err();
            self.publish_config(None);
            self.report(&resource_health, failure.as_ref());
            let domain = &self.settings.domain;
            if let Some(error) = failure {
                tracing::error!(domain, %error, "cannot obtain a certificate");
                clock.sleep(RETRY_FIRST + backoff.next_pause(&*ids)).await;
                continue;
            }
            tracing::info!(domain, "obtained a certificate");
            backoff.reset();
            // If a new certificate is already due for renewal, the clock is probably wrong. Pause to avoid ordering
            // certificates in a loop.
            if is_due(self.validity(), clock.now()) {
                clock.sleep(WRONG_CLOCK_PAUSE).await;
            }
        }
    }

    async fn order(&mut self, proxy: &Proxy) -> Result<(), BoxError> {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.dir)?;
        let names = [Identifier::Dns(self.settings.domain.clone())];
        let mut order = match self.account(proxy).await?.new_order(&NewOrder::new(&names)).await {
            Err(instant_acme::Error::Api(problem)) if problem.r#type.as_deref() == Some(NO_ACCOUNT) => {
                fs::remove_file(self.account_file())?;
                self.account(proxy).await?.new_order(&NewOrder::new(&names)).await?
            }
            order => order?,
        };
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            if authorization.status != AuthorizationStatus::Valid {
                let mut challenge = authorization
                    .challenge(ChallengeType::TlsAlpn01)
                    .ok_or("the certificate authority does not offer TLS-ALPN-01")?;
                self.publish_config(Some(challenge_certificate(
                    &self.settings.domain,
                    challenge.key_authorization().digest().as_ref(),
                )?));
                challenge.set_ready().await?;
            }
        }
        let retry_policy = RetryPolicy::new().timeout(ORDER_TIMEOUT / 2);
        if order.poll_ready(&retry_policy).await? != OrderStatus::Ready {
            return Err(validation_error(&mut order)
                .await
                .unwrap_or_else(|| "the certificate authority rejected the request".to_owned())
                .into());
        }
        let key = order.finalize().await?;
        let chain = order.poll_certificate(&retry_policy).await?;
        // Store the key and the certificate in one file, so that a crash cannot leave a key paired with the wrong
        // certificate.
        disk::replace(&self.certificate_file(), format!("{key}\n{chain}").as_bytes())?;
        self.key = Some(self.read()?);
        Ok(())
    }

    async fn account(&self, proxy: &Proxy) -> Result<Account, BoxError> {
        let builder = Account::builder_with_http(Box::new(Client(proxy.client_builder().build()?)));
        if let Ok(saved) = fs::read(self.account_file()) {
            return Ok(builder.from_credentials(serde_json::from_slice(&saved)?).await?);
        }
        let new = NewAccount { contact: &[], terms_of_service_agreed: true, only_return_existing: false };
        let (account, credentials) = builder.create(&new, self.settings.directory.to_string(), None).await?;
        disk::replace(&self.account_file(), &serde_json::to_vec(&credentials)?)?;
        Ok(account)
    }

    fn publish_config(&self, challenge_cert: Option<CertifiedKey>) {
        self.current.send_replace(
            Resolver { key: self.key.clone(), challenge_cert: challenge_cert.map(Arc::new) }.into_config(),
        );
    }

    fn report(&self, resource_health: &watch::Sender<ResourceHealth>, failure: Option<&BoxError>) {
        let name = self.settings.domain.clone();
        let failure = failure.map(ToString::to_string);
        resource_health.send_modify(|resource_health| {
            resource_health.certificates.retain(|certificate| certificate.name != name);
            resource_health.certificates.push(Certificate { name, validity: self.validity(), failure });
        });
    }

    fn validity(&self) -> Option<Span> {
        tls::validity(self.key.as_ref()?)
    }

    fn read(&self) -> Result<Arc<CertifiedKey>, tls::Error> {
        tls::load(&Tls { cert: self.certificate_file(), key: self.certificate_file() }).map(Arc::new)
    }

    fn certificate_file(&self) -> PathBuf {
        self.dir.join(format!("{}.pem", self.settings.domain))
    }

    fn account_file(&self) -> PathBuf {
        self.dir.join("account.json")
    }
}

/// Whether to renew: there is no certificate, or at most a third of its lifetime remains.
fn is_due(validity: Option<Span>, now: Timestamp) -> bool {
    validity.is_none_or(|Span { start, end }| end.since(now) <= end.since(start) / 3)
}

/// Builds the challenge certificate that proves to the certificate authority that this server controls the domain.
fn challenge_certificate(domain: &str, digest: &[u8]) -> Result<CertifiedKey, BoxError> {
    let key = rcgen::KeyPair::generate()?;
    let mut params = rcgen::CertificateParams::new([domain.to_owned()])?;
    params.custom_extensions = vec![rcgen::CustomExtension::new_acme_identifier(digest)];
    let signer = rustls::crypto::aws_lc_rs::sign::any_supported_type(&PrivateKeyDer::Pkcs8(
        key.serialize_der().into(),
    ))?;
    // Skip parsing the certificate. It has a critical extension that only certificate authorities recognize, so
    // parsing would fail.
    Ok(CertifiedKey::new(vec![params.self_signed(&key)?.der().clone()], signer))
}

/// Returns why validation failed. The order does not include the reason, so it is read from the challenge.
async fn validation_error(order: &mut Order) -> Option<String> {
    let mut authorizations = order.authorizations();
    let mut authorization = authorizations.next().await?.ok()?;
    let state = authorization.refresh().await.ok()?;
    state.challenges.iter().find_map(|challenge| challenge.error.as_ref()).map(ToString::to_string)
}

#[derive(Debug, Default)]
struct Resolver {
    key: Option<Arc<CertifiedKey>>,
    /// The challenge certificate, present only during validation.
    challenge_cert: Option<Arc<CertifiedKey>>,
}

impl Resolver {
    fn into_config(self) -> Arc<ServerConfig> {
        let protocol = self.challenge_cert.is_some().then(|| CHALLENGE_PROTOCOL.to_vec());
        let mut config = tls::server_config(Arc::new(self));
        config.alpn_protocols.extend(protocol);
        Arc::new(config)
    }
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let is_challenge = hello.alpn().is_some_and(|protocols| protocols.eq([CHALLENGE_PROTOCOL]));
        if is_challenge { self.challenge_cert.clone() } else { self.key.clone() }
    }
}

/// An HTTP client for ACME. The library's built-in client would not use the server's proxy.
struct Client(reqwest::Client);

impl instant_acme::HttpClient for Client {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, instant_acme::Error>> {
        let client = self.0.clone();
        Box::pin(async move {
            let failed =
                |error: reqwest::Error| instant_acme::Error::Other(http_client::causes(&error).into());
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let request = http::Request::from_parts(head, body.to_bytes()).try_into().map_err(failed)?;
            let response = http::Response::from(client.execute(request).await.map_err(failed)?);
            Ok(response.map(|body| Limited::new(body, RESPONSE_BYTES_MAX)).into())
        })
    }
}
