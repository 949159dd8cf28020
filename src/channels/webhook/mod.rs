//! The webhook channel: a signed POST in PagerDuty's V3 format to a user-supplied URL.
//!
//! Receivers can deduplicate by `X-Webhook-Id`, so a message that got no response can safely be sent again. This
//! channel therefore never reports an `Unknown` outcome.

mod event;
mod signature;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::address;
use pd_base::clock::SharedClock;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};
use serde_json::Value;

use super::content::Content;
use super::driver::{Addresses, Connection, Driver, Setup};
use super::preview::Preview;
use super::receivers::{Receivers, Settings, permanent};
use crate::Proxy;

/// The header that identifies the message. Its value is the same on every attempt.
const ID_HEADER: &str = "x-webhook-id";

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Webhook,
    addresses: Addresses::Text(address::url),
    preview: |message| Preview::json(Content::of(message).headline, &body(message)),
    setup: Setup::Shared(|deps| {
        let settings = &deps.settings.webhook;
        let webhook = Webhook::new(settings.clone(), &deps.settings.proxy, Arc::clone(deps.clock));
        Ok(Connection { policy: Some(settings.policy(Channel::Webhook)), ..Connection::direct(webhook)? })
    }),
};

/// The driver for webhook subscriptions. It behaves like the webhook driver, but has a separate connection pool.
pub(crate) const SUBSCRIPTION: Driver = Driver { channel: Channel::Subscription, ..DRIVER };

/// Returns the request body to show in a preview. Only the first incident is included.
fn body(message: &Message) -> Value {
    let ping = || event::json(&event::ping(message));
    let body = message.about().first().map_or_else(ping, |about| event::body(message, about));
    serde_json::from_slice(&body).unwrap_or_default()
}

#[derive(Debug)]
pub struct Webhook(Receivers);

impl Webhook {
    /// Creates the webhook transport. Fails if the system's certificates cannot be read.
    pub fn new(settings: Settings, proxy: &Proxy, clock: SharedClock) -> Result<Self, reqwest::Error> {
        Receivers::new(Channel::Webhook, settings, proxy, clock).map(Self)
    }
}

impl Transport for Webhook {
    fn timeout(&self) -> Duration {
        self.0.timeout()
    }

    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let body = match message.about() {
                [] => event::json(&event::ping(message)),
                [about] => event::body(message, about),
                _ => return permanent("a webhook can carry only one incident, but this message has several"),
            };
            let signature = message.to.secret.as_ref().map(|secret| signature::sign(secret, &body));
            let complete = |request: reqwest::RequestBuilder| {
                let headers = message.to.headers.iter();
                // As a string, a header value could only be ASCII.
                let request =
                    headers.fold(request, |request, (name, value)| request.header(&**name, value.as_bytes()));
                let request = request.header(ID_HEADER, event::message_id(message));
                match signature {
                    Some(signature) => request.header(signature::HEADER, signature),
                    None => request,
                }
            };
            self.0.post(&message.to.address, body, complete).await
        })
    }
}
