//! Carries calls between servers over their HTTP port.
//!
//! Requests and responses are encrypted and authenticated with the installation's key, so they need neither a token
//! nor TLS.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Limited};
use pd_base::clock::{Clock, SharedClock, within};
use pd_base::config::StoreUrl;
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use pd_pipeline::keyring::Keyring;
use pd_pipeline::outage::Outage;
use pd_pipeline::peers::{Network, Request, Response};
use serde::Serialize;
use serde::de::DeserializeOwned;
use url::Url;
use uuid::Uuid;

use crate::config::Config;

const PATH: &str = "/peer";
/// Holds the call's sealed ID and time, so that a stranger is rejected before any body is read.
const CALL_HEADER: &str = "pd-peer-call";
/// How far a call's time may be from the receiver's. This limits the use of a recorded call.
const AGE_MAX: Duration = Duration::from_mins(1);
const REQUEST_BYTES_MAX: usize = 4 << 20;
const RESPONSE_BYTES_MAX: usize = 256 << 20;
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) struct HttpNetwork {
    client: reqwest::Client,
    keyring: Arc<Keyring>,
    clock: SharedClock,
    ids: SharedIds,
}

impl HttpNetwork {
    pub(crate) fn new(keyring: Arc<Keyring>, clock: SharedClock, ids: SharedIds) -> reqwest::Result<Self> {
        let client = reqwest::Client::builder()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            // A server's certificate names the public host rather than its own address. The key identifies it.
            .tls_danger_accept_invalid_certs(true)
            .http1_only()
            .build()?;
        Ok(Self { client, keyring, clock, ids })
    }

    pub(crate) fn router(self: Arc<Self>, outage: Arc<Outage>) -> Router {
        let handler = async move |headers: HeaderMap, body: Body| {
            let (id, request) = self.receive(&headers, body).await.ok_or(StatusCode::UNAUTHORIZED)?;
            let response = outage.respond(request).await;
            Ok::<_, StatusCode>(self.seal(&format!("response {id}"), &response))
        };
        Router::new().route(PATH, post(handler))
    }

    async fn receive(&self, headers: &HeaderMap, body: Body) -> Option<(Uuid, Request)> {
        let (id, sent_at): (Uuid, Timestamp) = self.open("call", headers.get(CALL_HEADER)?.as_bytes())?;
        let now = self.clock.now();
        if now.since(sent_at).max(sent_at.since(now)) > AGE_MAX {
            return None;
        }
        let body = axum::body::to_bytes(body, REQUEST_BYTES_MAX).await.ok()?;
        Some((id, self.open(&format!("request {id}"), &body)?))
    }

    fn seal(&self, context: &str, value: &impl Serialize) -> String {
        let json = serde_json::to_vec(value).expect("calls have string keys");
        self.keyring.seal_for_peer(context, &json, &*self.ids)
    }

    fn open<T: DeserializeOwned>(&self, context: &str, sealed: &[u8]) -> Option<T> {
        serde_json::from_slice(&self.keyring.open_from_peer(context, str::from_utf8(sealed).ok()?)?).ok()
    }
}

impl Network for HttpNetwork {
    fn call<'call>(
        &'call self,
        url: &'call str,
        request: Request,
    ) -> BoxFuture<'call, Result<Response, String>> {
        Box::pin(async move {
            let now = self.clock.now();
            let id = self.ids.uuid(now);
            let sending = self
                .client
                .post(format!("{url}{PATH}"))
                .header(CALL_HEADER, self.seal("call", &(id, now)))
                .body(self.seal(&format!("request {id}"), &request));
            let response = sending.send().await.map_err(|_| "the connection failed")?;
            match response.status() {
                StatusCode::OK => {}
                StatusCode::UNAUTHORIZED => {
                    return Err("it has a different key, or the clocks differ".to_owned());
                }
                other => return Err(format!("it responded with {other}")),
            }
            let body = Limited::new(reqwest::Body::from(response), RESPONSE_BYTES_MAX).collect().await;
            let body = body.map_err(|error| error.to_string())?.to_bytes();
            self.open(&format!("response {id}"), &body)
                .ok_or_else(|| "it is not a server of this installation".to_owned())
        })
    }
}

/// Returns the URL at which other servers reach this one. `local` is its URL for clients on this machine.
pub(crate) async fn own_url(config: &Config, local: &Url, clock: &dyn Clock) -> String {
    let mut url = config.peer_url.clone().unwrap_or_else(|| local.clone());
    if config.peer_url.is_none() && config.listen.ip().is_unspecified() {
        let address = within(clock, LOOKUP_TIMEOUT, address_toward_database(config)).await.flatten();
        match address.filter(|address| !address.is_loopback()) {
            Some(address) => _ = url.set_ip_host(address),
            None => _ = url.set_host(rustix::system::uname().nodename().to_str().ok()),
        }
    }
    url.as_str().trim_end_matches('/').to_owned()
}

/// Returns this machine's address on the database's network, which the other servers share.
async fn address_toward_database(config: &Config) -> Option<IpAddr> {
    let (host, port) = match &config.store.intakes {
        StoreUrl::Cassandra(url) => url.hosts.first()?,
        StoreUrl::Postgres(url) => url.hosts.first()?,
        StoreUrl::Sqlite(_) => return None,
    };
    // Connecting a UDP socket chooses a route without sending anything.
    let socket = tokio::net::UdpSocket::bind(SocketAddr::new(config.listen.ip(), 0)).await.ok()?;
    socket.connect((host.as_str(), *port)).await.ok()?;
    Some(socket.local_addr().ok()?.ip().to_canonical())
}
