//! The endpoints for alert sources that do not use Events API v2. Each one finds the integration, has `pd_sources`
//! translate the body, and responds in the source's own format once the events are stored.

mod call;
pub mod email;
mod grafana_oncall;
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
use url::Url;

/// Number of integrations whose compiled settings are kept.
const TRANSLATORS_MAX: usize = 1_000;

pub struct Deps {
    pub intake: EventIntake,
    pub events: RawEvents,
    pub keyring: Arc<Keyring>,
    pub clock: SharedClock,
    pub ids: SharedIds,
    /// By which senders reach this installation.
    pub public_url: Url,
    /// `None`: Twilio is not configured.
    pub calls: Option<Calls>,
    /// Gets the requests for Amazon's SNS, instead of Amazon's own hosts.
    pub sns_url: Option<Url>,
    /// For the requests to SNS.
    pub proxy: pd_channels::Proxy,
    /// The domain of the mails that this installation sends.
    pub email_domain: Option<String>,
    pub reply_to: Option<ReplyAddress>,
    /// For each integration.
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
        let (translators, amazon, email_limits, opsgenie_limits, turns) = Default::default();
        Arc::new(Self { deps, translators, amazon, email_limits, opsgenie_limits, permits: turns })
    }

    pub fn router(self: &Arc<Self>) -> Router {
        Router::new()
            .route(
                "/integration/{key}/enqueue",
                post(webhook::receive).put(webhook::receive).fallback(webhook::wrong_method),
            )
            .route("/x-ere/{key}", post(webhook::receive))
            .route("/integration/{key}/call", post(call::receive))
            .route("/generic/2010-04-15/create_event.json", post(pagerduty::events_v1))
            .route("/nagios/2010-04-15/create_event", post(pagerduty::nagios))
            .route(pd_wire::endpoints::SEND_CHANGE_EVENT.route.path, post(pagerduty::change))
            .merge(grafana_oncall::routes())
            .merge(opsgenie::routes())
            .nest("/jsm/ops/integration", opsgenie::routes())
            .with_state(Arc::clone(self))
    }

    pub fn intake(&self) -> &EventIntake {
        &self.deps.intake
    }

    /// The integration with this key. An unknown key is refused with the status `unknown`.
    async fn integration(
        &self,
        key: Option<RoutingKey>,
        unknown: StatusCode,
    ) -> Result<Integration, RejectReason> {
        let reject = |why: String| {
            RejectReason::invalid(unknown, format!("{why}: run `pd integration show` to get the correct key"))
        };
        let key =
            key.ok_or_else(|| reject("the key is missing or is not 32 letters and digits".to_owned()))?;
        let found = self.intake().look_up(|state| Some(state.integration_with_key(key)?.1.clone())).await?;
        self.intake().check_not_expired(key).map_err(|ended| reject(ended.text()))?;
        found.ok_or_else(|| reject(format!("no integration found for key {}…", &key.as_str()[..4])))
    }

    fn translator(&self, of: &Integration) -> Arc<Translator> {
        if let Some((_, known)) =
            self.translators.lock().get(&of.id).filter(|(it, _)| Arc::ptr_eq(it, &of.settings))
        {
            return Arc::clone(known);
        }
        // They were checked when they were set, so only another release finds them invalid. Alarms must still come in.
        let translator = Arc::new(Translator::new(&of.settings).unwrap_or_else(|error| {
            tracing::error!(integration = %of.id, error, "ignoring invalid integration settings");
            Translator::default()
        }));
        let mut all = self.translators.lock();
        if all.len() >= TRANSLATORS_MAX {
            all.pop_first();
        }
        all.insert(of.id, (Arc::clone(&of.settings), Arc::clone(&translator)));
        translator
    }

    /// Reports a refusal, and answers it. Overload is 503, since most of these senders give up after a 429.
    async fn reject(&self, origin: Origin, reason: RejectReason) -> Response {
        self.intake().rejected(origin, &reason);
        let status = reason.status();
        let mut response = self.intake().rejection_response(reason).await;
        *response.status_mut() = status;
        response
    }
}

/// Opsgenie's keys have hyphens.
fn parse_key(text: &str) -> Option<RoutingKey> {
    text.trim().replace('-', "").parse().ok()
}

/// The sender's id of a request, the same on all attempts.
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
