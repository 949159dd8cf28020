//! The endpoints for alert sources that do not use Events API v2. Each endpoint looks up the integration,
//! translates the body with `pd_sources`, and responds in the source's own format once the events are stored.

mod call;
pub mod email;
mod grafana_oncall;
mod match_service;
mod opsgenie;
mod pagerduty;
pub mod smtp;
mod sns;
mod translation_limits;
mod webhook;

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::response::Response;
use axum::routing::post;
use http::{HeaderMap, StatusCode};
use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_base::integration::settings::Settings;
use pd_base::mutex::Mutex;
use pd_channels::email::ReplyAddress;
use pd_channels::twilio::incoming::Calls;
use pd_domain::event::options::EventOptions;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::IntegrationId;
use pd_domain::service::Integration;
use pd_pipeline::ingest::{Content, EventIntake, Origin, RejectReason, Translated};
use pd_pipeline::intake_journal::RawEvents;
use pd_pipeline::keyring::Keyring;
use pd_sources::Translator;
use pd_wire::endpoint::DRY_RUN_PREFIX;
use url::Url;

/// The documented log target for alert sources. Operators filter on it with `PD_LOG`, so it must stay the same even
/// if this module moves.
const LOG_TARGET: &str = "pd_senders::inbound";

/// Maximum number of integrations whose compiled settings are cached.
const TRANSLATORS_MAX: usize = 1_000;

pub struct Deps {
    pub intake: EventIntake,
    pub events: RawEvents,
    pub keyring: Arc<Keyring>,
    pub clock: SharedClock,
    pub ids: SharedIds,
    /// The URL at which alert sources reach this installation.
    pub public_url: Url,
    /// `None` if Twilio is not configured.
    pub calls: Option<Calls>,
    /// If set, requests to Amazon SNS are sent here instead of to Amazon's hosts.
    pub sns_url: Option<Url>,
    /// The proxy for requests to SNS.
    pub proxy: pd_channels::Proxy,
    /// The domain that this installation sends email from.
    pub email_domain: Option<String>,
    pub reply_to: Option<ReplyAddress>,
    /// The rate limit for incoming email, per integration.
    pub emails_per_minute: u64,
}

type Compiled = (Arc<Settings>, Arc<Translator>);

pub struct Inbound {
    deps: Deps,
    translators: Mutex<BTreeMap<IntegrationId, Compiled>>,
    amazon: sns::Amazon,
    email_limits: email::Limits,
    opsgenie_limits: opsgenie::Limits,
    permits: translation_limits::Permits,
}

impl Inbound {
    pub fn new(deps: Deps) -> Arc<Self> {
        let (translators, amazon, email_limits, opsgenie_limits, permits) = Default::default();
        Arc::new(Self { deps, translators, amazon, email_limits, opsgenie_limits, permits })
    }

    pub fn router(self: &Arc<Self>) -> Router {
        let change_path = pd_wire::endpoints::SEND_CHANGE_EVENT.route.path;
        Router::new()
            .route(
                "/integration/{key}/enqueue",
                post(webhook::receive).put(webhook::receive).fallback(webhook::wrong_method),
            )
            .route("/x-ere/{key}", post(webhook::receive))
            .route("/integration/{key}/call", post(call::receive))
            .route("/generic/2010-04-15/create_event.json", post(pagerduty::events_v1))
            .route("/nagios/2010-04-15/create_event", post(pagerduty::nagios))
            .route(change_path, post(pagerduty::change))
            .route(&format!("{DRY_RUN_PREFIX}{change_path}"), post(pagerduty::dry_run_change))
            .route(pd_wire::endpoints::MATCH_SERVICE.route.path, post(match_service::respond))
            .merge(grafana_oncall::routes())
            .merge(opsgenie::routes())
            .nest("/jsm/ops/integration", opsgenie::routes())
            .with_state(Arc::clone(self))
    }

    pub fn intake(&self) -> &EventIntake {
        &self.deps.intake
    }

    /// Looks up the integration with this key. If there is no such integration, the request is rejected with the
    /// status code given in `unknown`.
    async fn integration(
        &self,
        key: Option<RoutingKey>,
        unknown: StatusCode,
    ) -> Result<Integration, RejectReason> {
        let reject = |reason: String| {
            RejectReason::invalid(
                unknown,
                format!("{reason}: run `pd integration show` to get the correct key"),
            )
        };
        let key =
            key.ok_or_else(|| reject("the key is missing or is not 32 letters and digits".to_owned()))?;
        let found = self.intake().look_up(|state| Some(state.integration_with_key(key)?.1.clone())).await?;
        self.intake().check_not_expired(key).map_err(|ended| reject(ended.text()))?;
        found.ok_or_else(|| reject(format!("no integration found for key {}…", &key.as_str()[..4])))
    }

    fn translator(&self, integration: &Integration) -> Arc<Translator> {
        if let Some((_, cached)) = self
            .translators
            .lock()
            .get(&integration.id)
            .filter(|(settings, _)| Arc::ptr_eq(settings, &integration.settings))
        {
            return Arc::clone(cached);
        }
        // Settings are validated when they are saved, so they can only be invalid here if a different release saved
        // them. Fall back to the defaults, because alerts must still be accepted.
        let translator = Arc::new(Translator::new(&integration.settings).unwrap_or_else(|error| {
            tracing::error!(target: LOG_TARGET, integration = %integration.id, error, "ignoring invalid integration settings");
            Translator::default()
        }));
        let mut cache = self.translators.lock();
        if cache.len() >= TRANSLATORS_MAX {
            cache.pop_first();
        }
        cache.insert(integration.id, (Arc::clone(&integration.settings), Arc::clone(&translator)));
        translator
    }

    /// Records a rejection and builds its response. Overload is reported as 503, because most of these sources give
    /// up after a 429.
    async fn reject(&self, origin: Origin, reason: RejectReason) -> Response {
        self.intake().rejected(origin, &reason);
        let status = reason.status();
        let mut response = self.intake().rejection_response(reason).await;
        *response.status_mut() = status;
        response
    }
}

/// Parses a routing key, ignoring the hyphens in Opsgenie's keys.
fn parse_key(text: &str) -> Option<RoutingKey> {
    text.trim().replace('-', "").parse().ok()
}

/// Returns the idempotency key or delivery ID that the alert source sent, which stays the same across retries.
fn delivery_id(headers: &HeaderMap) -> Option<String> {
    let id = ["idempotency-key", "x-github-delivery"]
        .into_iter()
        .find_map(|name| headers.get(name)?.to_str().ok());
    id.filter(|id| !id.is_empty()).map(str::to_owned)
}

fn bad_request(error: impl Into<String>) -> RejectReason {
    RejectReason::invalid(StatusCode::BAD_REQUEST, error)
}

fn event(
    key: RoutingKey,
    sent_as: Option<String>,
    body: Vec<u8>,
    event_options: Option<EventOptions>,
) -> Translated {
    Translated { key, sent_as, content: Content::Event(body, event_options.map(Arc::new)) }
}
