//! The Web Push channel: notifications that `pd` encrypts for one browser, and hands to that browser's push service.
//!
//! An address is the subscription's endpoint, with its two keys as the fragment: `URL#P256DH.AUTH`. The addressee's secret
//! is the installation's key. A service does not recognise a repeat, so a message without an answer is not sent again.

mod crypto;
mod payload;

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::BoxFuture;
use http::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue};
use pd_base::address::AddressError;
use pd_domain::channel::Channel;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};
use reqwest::{RequestBuilder, StatusCode};
use serde_json::json;
use url::Url;

use self::crypto::ReceiverKeys;
pub use self::crypto::public_key;
pub(crate) use self::payload::Payload;
use super::driver::{Addresses, Configured, Connection, Driver, Setup};
use super::preview::Preview;
use super::receivers::{self, Receivers, permanent};

/// How long a service keeps a message for a device that is off. Who comes back later has the app.
const KEPT_FOR: Duration = Duration::from_hours(4);
/// Services take up to a day; the rest is for clocks that are wrong.
const PROOF_LIFETIME: Duration = Duration::from_hours(12);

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
            Connection::direct(receivers.map(|receivers| WebPush { receivers, mailbox }))
        }))
    }),
};

fn check_address(text: &str) -> Result<String, AddressError> {
    match split(text.trim()).filter(|(_, keys)| crypto::encrypt(&[], keys).is_some()) {
        Some(_) => Ok(text.trim().to_owned()),
        None => Err(AddressError::new(
            text,
            "the subscription of a browser",
            "it is no URL with two keys",
            "open the app on that device, and turn push on under Me",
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
        StatusCode::NOT_FOUND | StatusCode::GONE => Some("the browser has ended its subscription"),
        StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Some(
            "the subscription may be of another installation, the clock may be wrong, or Apple wants a public name in `public_url`",
        ),
        _ => None,
    }
}

struct WebPush {
    receivers: Receivers,
    /// The address that mails come from.
    mailbox: Option<String>,
}

impl WebPush {
    /// Whom the push service can ask about the sender. Apple refuses names that are not public.
    fn contact(&self, public_url: &str) -> String {
        let is_public = |host: &str| {
            host.contains('.') && ![".local", ".localhost", ".invalid"].iter().any(|it| host.ends_with(it))
        };
        let host = Url::parse(public_url).ok().and_then(|url| url.domain().map(str::to_owned));
        match (host, &self.mailbox) {
            (Some(host), _) if is_public(&host) => format!("https://{host}"),
            (_, Some(mailbox)) => format!("mailto:{mailbox}"),
            _ => public_url.replacen("http:", "https:", 1),
        }
    }

    fn request(&self, message: &Message) -> Option<(Url, HeaderMap, Vec<u8>)> {
        let (endpoint, keys) = split(&message.to.address)?;
        let claims = json!({
            "aud": endpoint.origin().ascii_serialization(),
            "exp": message.at.plus(PROOF_LIFETIME).as_millis() / 1000,
            "sub": self.contact(&message.public_url),
        });
        let mut headers = HeaderMap::new();
        headers.insert(
            AUTHORIZATION,
            crypto::authorization(message.to.secret.as_ref()?, &claims)?.parse().ok()?,
        );
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static("aes128gcm"));
        headers.insert("ttl", KEPT_FOR.as_secs().into());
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
                return permanent("the keys of this subscription cannot be used");
            };
            // That is how Edge's service says "too many".
            let mut is_throttled = false;
            let explain = |status| {
                is_throttled = status == StatusCode::NOT_ACCEPTABLE;
                explain(status)
            };
            let complete = |request: RequestBuilder| request.headers(headers);
            match self.receivers.post_explained(endpoint.as_str(), body, complete, explain).await {
                Outcome::Permanent { reason } if is_throttled => {
                    Outcome::Retry { reason, after: None, todo: None }
                }
                outcome => outcome,
            }
        })
    }
}
