//! Makes requests to Amazon SNS, to fetch the certificates that sign its messages and to confirm subscriptions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use http_body_util::{BodyExt as _, Limited};
use pd_base::mutex::Mutex;
use pd_pipeline::ingest::RejectReason;
use pd_sources::cloudwatch::{amazon_url, is_signed};
use rustls::server::ParsedCertificate;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;
use serde_json::Value;
use tokio::sync::Semaphore;
use url::Url;

use super::Inbound;

/// The timeout for one request to SNS. Confirming a subscription takes two requests, and both must finish within
/// the 15 seconds that SNS waits for a response.
const TIMEOUT: Duration = Duration::from_secs(6);
const RESPONSE_BYTES_MAX: usize = 64 << 10;
const REQUESTS_MAX: usize = 16;
/// Maximum number of cached public keys. Each region has one certificate at a time.
const KEYS_MAX: usize = 64;

pub(super) struct Amazon {
    public_keys: Mutex<BTreeMap<Url, Arc<[u8]>>>,
    requests: Semaphore,
}

impl Default for Amazon {
    fn default() -> Self {
        Self { public_keys: Mutex::default(), requests: Semaphore::new(REQUESTS_MAX) }
    }
}

fn forged(error: &str) -> RejectReason {
    RejectReason::invalid(StatusCode::UNAUTHORIZED, error)
}

impl Inbound {
    pub(super) async fn check_sns(&self, message: &Value) -> Result<(), RejectReason> {
        let url = amazon_url(&message["SigningCertURL"])
            .filter(|url| url.path().ends_with(".pem") && url.query().is_none());
        let url = url.ok_or_else(|| forged("`SigningCertURL` is not an Amazon SNS certificate URL"))?;
        if is_signed(message, &self.public_key(url).await?) {
            Ok(())
        } else {
            Err(forged("invalid SNS signature"))
        }
    }

    pub(super) async fn confirm_subscription(&self, message: &Value) -> Result<(), RejectReason> {
        let url = amazon_url(&message["SubscribeURL"])
            .ok_or_else(|| forged("`SubscribeURL` is not an Amazon SNS URL"))?;
        self.fetch_from_amazon(&url).await.map(drop)
    }

    /// Returns the public key of the signing certificate at `url`. The certificate is trusted because it is fetched
    /// from Amazon's host over TLS.
    async fn public_key(&self, url: Url) -> Result<Arc<[u8]>, RejectReason> {
        if let Some(cached) = self.amazon.public_keys.lock().get(&url) {
            return Ok(Arc::clone(cached));
        }
        let certificate = CertificateDer::from_pem_slice(&self.fetch_from_amazon(&url).await?).ok();
        let parsed = certificate.as_ref().and_then(|der| ParsedCertificate::try_from(der).ok());
        let parsed = parsed.ok_or_else(|| RejectReason::unavailable("SNS did not return a certificate"))?;
        let key: Arc<[u8]> = parsed.subject_public_key_info().as_ref().into();
        let mut cache = self.amazon.public_keys.lock();
        if cache.len() >= KEYS_MAX {
            cache.pop_first();
        }
        cache.insert(url, Arc::clone(&key));
        Ok(key)
    }

    /// Fetches a URL from Amazon. Failures are not retried here, because SNS will resend its message.
    async fn fetch_from_amazon(&self, url: &Url) -> Result<bytes::Bytes, RejectReason> {
        let mut target = self.deps.sns_url.as_ref().unwrap_or(url).clone();
        target.set_path(url.path());
        target.set_query(url.query());
        let request = async {
            let _running = self.amazon.requests.try_acquire()?;
            let client = self
                .deps
                .proxy
                .client_builder()
                .redirect(reqwest::redirect::Policy::none())
                .timeout(TIMEOUT)
                .build()?;
            let response = client.get(target).send().await.map_err(reqwest::Error::without_url)?;
            if !response.status().is_success() {
                return Err(format!("the server returned {}", response.status()).into());
            }
            Limited::new(reqwest::Body::from(response), RESPONSE_BYTES_MAX).collect().await
        };
        let host = url.host_str().unwrap_or_default();
        request
            .await
            .map(|body| body.to_bytes())
            .map_err(|error| RejectReason::unavailable(format!("request to {host} failed: {error}")))
    }
}
