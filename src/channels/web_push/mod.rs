//! The Web Push channel. `pd` encrypts each notification for one browser and sends it to that browser's push
//! service.
//!
//! An address is the subscription's endpoint, with its two keys as the fragment: `URL#P256DH.AUTH`. The addressee's
//! `secret` holds the installation's private VAPID key. Push services do not deduplicate, but the app's service
//! worker recognizes a duplicate and shows it without a sound.

mod crypto;
mod payload;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::BoxFuture;
use http::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue};
use pd_base::address::AddressError;
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::user::channel::{Channel, PUSH_SUBSCRIPTION_GONE};
use pd_pipeline::notify::transport::{Message, Outcome, Transport};
use reqwest::{RequestBuilder, StatusCode};
use serde_json::json;
use url::Url;

use self::crypto::ReceiverKeys;
use super::driver::{Addresses, Configured, Connection, Driver, Setup};
use super::preview::Preview;
use super::receivers::{self, Receivers, permanent};
use super::text;

pub use self::crypto::public_key;
pub(crate) use self::payload::Payload;

/// How long a push service keeps a message for an offline device. A user who comes back online later can check the
/// app.
const MESSAGE_TTL: Duration = Duration::from_hours(4);
/// Lifetime of a VAPID token. Push services accept up to 24 hours; the shorter lifetime leaves a margin for clock
/// skew.
const TOKEN_LIFETIME: Duration = Duration::from_hours(12);
/// How long a VAPID token is reused. Apple asks senders not to create a new token more than once an hour.
const TOKEN_REUSE_PERIOD: Duration = Duration::from_hours(6);
/// Maximum number of cached tokens. Users choose their push services, so the cache must be bounded.
const CACHED_TOKENS_MAX: usize = 256;

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::WebPush,
    addresses: Addresses::Text(check_address),
    preview: |message| {
        let payload = Payload::new(message);
        Preview {
            body: serde_json::to_string_pretty(&payload).ok(),
            ..Preview::titled(message, |_| payload.notification.body)
        }
    },
    setup: Setup::Section(|section, _| {
        Some(Configured::new(receivers::Settings::read(section), |settings, deps| {
            let receivers = Receivers::new(
                Channel::WebPush,
                settings.clone(),
                &deps.settings.proxy,
                Arc::clone(deps.clock),
            );
            let mailbox = deps.settings.email.as_ref().map(|email| email.from.email.to_string());
            Connection::direct(receivers.map(|receivers| WebPush {
                receivers,
                mailbox,
                tokens: Mutex::default(),
            }))
        }))
    }),
};

fn check_address(text: &str) -> Result<String, AddressError> {
    match split(text.trim()).filter(|(_, keys)| crypto::encrypt(&[], keys).is_some()) {
        Some(_) => Ok(text.trim().to_owned()),
        None => Err(AddressError::new(
            text,
            "a browser push subscription",
            "expected a URL and two keys",
            "open the web app on that device and turn on push under Me",
        )),
    }
}

fn split(address: &str) -> Option<(Url, ReceiverKeys)> {
    let (endpoint, keys) = address.split_once('#')?;
    let (public, auth) = keys.split_once('.')?;
    let [public, auth] = [public, auth].map(|key| URL_SAFE_NO_PAD.decode(key.trim_end_matches('=')).ok());
    let endpoint = Url::parse(endpoint).ok().filter(|url| matches!(url.scheme(), "https" | "http"))?;
    Some((endpoint, ReceiverKeys { public: public?.try_into().ok()?, auth: auth?.try_into().ok()? }))
}

fn explain(status: StatusCode) -> Option<&'static str> {
    match status {
        StatusCode::NOT_FOUND | StatusCode::GONE => Some(PUSH_SUBSCRIPTION_GONE),
        StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Some(
            "the subscription may belong to another installation, the clock may be wrong, or Apple may \
             require a public hostname in `public_url`",
        ),
        _ => None,
    }
}

struct WebPush {
    receivers: Receivers,
    /// The `From` address of this installation's emails.
    mailbox: Option<String>,
    /// Cached `Authorization` headers and when they were signed, keyed by the origin of the push service.
    tokens: Mutex<BTreeMap<String, (HeaderValue, Timestamp)>>,
}

impl WebPush {
    /// Returns the contact URI at which the push service can reach the sender. Apple rejects host names that are
    /// not public, so the email address is used in that case.
    fn contact(&self, public_url: &str) -> String {
        let is_public = |host: &str| {
            host.contains('.')
                && ![".local", ".localhost", ".invalid"].iter().any(|suffix| host.ends_with(suffix))
        };
        let host = Url::parse(public_url).ok().and_then(|url| url.domain().map(str::to_owned));
        match (host, &self.mailbox) {
            (Some(host), _) if is_public(&host) => format!("https://{host}"),
            (_, Some(mailbox)) => format!("mailto:{mailbox}"),
            _ => public_url.replacen("http:", "https:", 1),
        }
    }

    fn authorization(&self, endpoint: &Url, message: &Message) -> Option<HeaderValue> {
        let audience = endpoint.origin().ascii_serialization();
        let mut tokens = self.tokens.lock();
        tokens.retain(|_, (_, signed_at)| {
            message.at.since(*signed_at).max(signed_at.since(message.at)) < TOKEN_REUSE_PERIOD
        });
        if let Some((token, _)) = tokens.get(&audience) {
            return Some(token.clone());
        }
        let claims = json!({
            "aud": audience,
            "exp": message.at.plus(TOKEN_LIFETIME).as_millis() / 1000,
            "sub": self.contact(&message.public_url),
        });
        let token: HeaderValue = crypto::authorization(message.to.secret.as_ref()?, &claims)?.parse().ok()?;
        if tokens.len() < CACHED_TOKENS_MAX {
            tokens.insert(audience, (token.clone(), message.at));
        }
        Some(token)
    }

    fn request(&self, message: &Message) -> Option<(Url, HeaderMap, Vec<u8>)> {
        let (endpoint, keys) = split(&message.to.address)?;
        let mut headers = HeaderMap::new();
        headers.insert(AUTHORIZATION, self.authorization(&endpoint, message)?);
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static("aes128gcm"));
        headers.insert("ttl", MESSAGE_TTL.as_secs().into());
        headers
            .insert("urgency", HeaderValue::from_static(if message.is_loud() { "high" } else { "normal" }));
        Some((endpoint, headers, crypto::encrypt(&Payload::new(message).to_bytes(), &keys)?))
    }
}

impl Transport for WebPush {
    fn timeout(&self) -> Duration {
        self.receivers.timeout()
    }

    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let Some((endpoint, headers, body)) = self.request(message) else {
                return permanent("the subscription's keys are invalid");
            };
            let mut response_status = None;
            let explain = |status: StatusCode, body: &[u8]| {
                response_status = Some(status);
                if !status.is_success() {
                    let response = text::reason(&String::from_utf8_lossy(body), endpoint.path());
                    tracing::warn!(service = endpoint.host_str(), %status, %response, "push service rejected a message");
                }
                explain(status)
            };
            let complete = |request: RequestBuilder| request.headers(headers);
            let outcome = self.receivers.post_explained(endpoint.as_str(), body, complete, explain).await;
            match outcome {
                Outcome::Permanent { reason } | Outcome::Unknown { reason }
                    if response_status.is_some_and(|status| may_retry(&endpoint, status)) =>
                {
                    Outcome::Retry { reason, after: None, todo: None }
                }
                outcome => outcome,
            }
        })
    }
}

fn may_retry(endpoint: &Url, status: StatusCode) -> bool {
    match status {
        // Edge's push service uses this status for rate limiting.
        StatusCode::NOT_ACCEPTABLE => true,
        // The message may have been delivered, so a retry is safe only if the service worker can detect the
        // duplicate. Safari shows notifications without the service worker, so retrying with Apple's push service
        // could make the device ring twice.
        StatusCode::INTERNAL_SERVER_ERROR | StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT => {
            !endpoint.domain().is_some_and(|domain| domain.ends_with(".push.apple.com"))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn http_5xx_is_retried_unless_push_service_is_apple() -> Result<(), url::ParseError> {
        let google = Url::parse("https://fcm.googleapis.com/wp/a")?;
        let apple = Url::parse("https://web.push.apple.com/a")?;
        for status in
            [StatusCode::INTERNAL_SERVER_ERROR, StatusCode::BAD_GATEWAY, StatusCode::GATEWAY_TIMEOUT]
        {
            assert!(may_retry(&google, status) && !may_retry(&apple, status), "{status}");
        }
        assert!(!may_retry(&google, StatusCode::FORBIDDEN));
        Ok(())
    }
}
