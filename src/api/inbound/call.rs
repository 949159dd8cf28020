//! `POST /integration/KEY/call`: a call to the team's number rings the on-call users level by level, and then goes
//! to voicemail. The call's progress is encoded in callback URLs that Twilio signs, so any process can handle the
//! next step.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::{Path, Request, State as Extract};
use axum::response::{IntoResponse as _, Response};
use http::{StatusCode, header};
use pd_base::integration::IntegrationKind;
use pd_channels::twilio::incoming::{Verb, instructions};
use pd_domain::event::options::EventOptions;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::{EventAction, Severity};
use pd_domain::query::on_call::{OnCallEntry, OnCallQuery, on_call_entries};
use pd_domain::service::Service;
use pd_domain::span::Span;
use pd_domain::user::User;
use pd_domain::user::channel::Channel;
use pd_pipeline::ingest::{Origin, RejectReason};
use pd_sources::NewEvent;
use pd_sources::json::{first_text, form, text};
use serde_json::Value;
use url::form_urlencoded;

use super::{Inbound, bad_request, event, parse_key};

const VIA: &str = "call";

pub(super) async fn receive(
    Extract(inbound): Extract<Arc<Inbound>>,
    Path(key): Path<String>,
    request: Request,
) -> Response {
    let origin = Origin { via: VIA, key: parse_key(&key) };
    match next_verbs(&inbound, origin, request).await {
        Ok(verbs) => ([(header::CONTENT_TYPE, "text/xml")], instructions(&verbs)).into_response(),
        Err(reason) => inbound.reject(origin, reason).await,
    }
}

async fn next_verbs(inbound: &Inbound, origin: Origin, request: Request) -> Result<Vec<Verb>, RejectReason> {
    let integration = inbound.integration(origin.key, StatusCode::NOT_FOUND).await?;
    let calls = inbound.deps.calls.as_ref().filter(|_| integration.source_kind() == IntegrationKind::Call);
    let calls = calls
        .ok_or_else(|| bad_request("incoming calls require a `call` integration and [deliver.twilio]"))?;
    let (head, body) = request.into_parts();
    // The event intake's limits do not apply, because ringing does not need the store and must work while it is
    // down.
    let body = axum::body::to_bytes(body, 16 << 10)
        .await
        .map_err(|_| bad_request("the request body is too large"))?;
    let url = format!("{}{}", inbound.deps.public_url.as_str().trim_end_matches('/'), head.uri.path());
    let called_url = head.uri.query().map_or_else(|| url.clone(), |query| format!("{url}?{query}"));
    if !calls.is_signed(&called_url, &head.headers, &body) {
        let error = "invalid signature: `public_url` must match the URL that Twilio calls";
        return Err(RejectReason::invalid(StatusCode::FORBIDDEN, error));
    }
    let service =
        inbound.intake().state().integration(integration.id).map(|(service, _)| Arc::clone(service));
    let service =
        service.ok_or_else(|| RejectReason::unavailable("this server has not loaded the integration yet"))?;
    let fields = form(&body);
    let query = form(head.uri.query().unwrap_or_default().as_bytes());
    let caller = first_text([&query["caller"], &fields["From"]]);
    let call = Call { inbound, origin, key: integration.routing_key, service, url, caller, fields };
    Ok(match text(&query["step"]).as_str() {
        // Require a key press, so that the responder's voicemail cannot accept the call.
        "screen" => {
            let text = format!("Incoming call for {}. Press any key to accept.", call.service.name);
            vec![Verb::Ask { text, then: call.url("taken") }, Verb::HangUp]
        }
        "taken" => vec![Verb::Say("Connecting.".to_owned())],
        "recorded" => {
            call.trigger().await?;
            vec![
                Verb::Say("Thank you. Your message will be sent to the on-call responder.".to_owned()),
                Verb::HangUp,
            ]
        }
        level => call.after_level(level.parse().unwrap_or(0)).await,
    })
}

struct Call<'a> {
    inbound: &'a Inbound,
    origin: Origin,
    key: RoutingKey,
    service: Arc<Service>,
    /// The endpoint's URL, without a query string.
    url: String,
    caller: String,
    fields: Value,
}

impl Call<'_> {
    fn url(&self, step: &str) -> String {
        let query = form_urlencoded::Serializer::new(String::new())
            .extend_pairs([("step", step), ("caller", &self.caller)])
            .finish();
        format!("{}?{query}", self.url)
    }

    /// Returns the instructions for the next step of the call. `rung` is the escalation level that was just dialed,
    /// or 0 at the start of the call.
    async fn after_level(&self, rung: u32) -> Vec<Verb> {
        let intake = self.inbound.intake();
        let about = format!("call from {}", self.caller);
        if self.fields["DialBridged"] == "true" {
            intake.handled(self.origin, &about, &format!("answered at level {rung}"));
            return vec![Verb::HangUp];
        }
        if self.service.disabled {
            if let Err(reason) = intake.accept_ignored(VIA, self.key, &about, "the service is disabled").await
            {
                intake.rejected(self.origin, &reason);
            }
            return vec![Verb::Say("This number is not accepting calls right now.".to_owned()), Verb::HangUp];
        }
        let has_hung_up = self.fields["CallStatus"] == "completed";
        if let Some((level, numbers)) = self.next_level(rung).filter(|_| !has_hung_up) {
            intake.handled(self.origin, &about, &format!("ringing level {level}"));
            let ring = Verb::Ring {
                from: text(&self.fields["To"]),
                numbers,
                screen: self.url("screen"),
                then: self.url(&level.to_string()),
            };
            return vec![
                Verb::Say("Please hold while we connect you to the on-call responder.".to_owned()),
                ring,
            ];
        }
        // Trigger the incident before recording the voicemail, because Twilio does not report a caller who leaves
        // no message.
        if let Err(reason) = self.trigger().await {
            intake.rejected(self.origin, &reason);
        }
        vec![
            Verb::Say(
                "No one is available to take your call. Please leave a message after the tone.".to_owned(),
            ),
            Verb::Record { then: self.url("recorded") },
        ]
    }

    /// Returns the next escalation level where an on-call user has a phone number, along with that level's phone
    /// numbers.
    fn next_level(&self, after: u32) -> Option<(u32, Vec<String>)> {
        let state = self.inbound.intake().state();
        let now = self.inbound.deps.clock.now();
        let query = OnCallQuery {
            users: Vec::new(),
            policies: vec![self.service.escalation_policy],
            schedules: Vec::new(),
            range: Span { start: now, end: now },
            first_only: true,
        };
        let number = |entry: &OnCallEntry| {
            self.number_of(state.users.get(&entry.user)?).filter(|phone| *phone != self.caller)
        };
        let on_call = on_call_entries(&state, &query);
        on_call.chunk_by(|a, b| a.level == b.level).filter(|level| level[0].level > after).find_map(|level| {
            let numbers: BTreeSet<_> = level.iter().filter_map(number).collect();
            (!numbers.is_empty()).then(|| (level[0].level, numbers.into_iter().collect()))
        })
    }

    /// Returns the user's number for voice calls, falling back to their SMS number.
    fn number_of(&self, user: &User) -> Option<String> {
        let method_for = |channel| user.contact_methods.iter().find(|method| method.channel == channel);
        let method = method_for(Channel::Phone).or_else(|| method_for(Channel::Sms))?;
        let number = self.inbound.deps.keyring.open(&user.key, &method.address).ok()?;
        pd_base::address::phone(&number, method.country_code).ok()?.international()
    }

    async fn trigger(&self) -> Result<(), RejectReason> {
        let recording = self.fields["RecordingUrl"].as_str().map(|url| format!("{url}.mp3"));
        let missed = NewEvent {
            summary: format!("Missed call from {}", self.caller),
            source: self.caller.clone(),
            severity: Some(Severity::Critical),
            links: recording.iter().map(|url| ("Voicemail".to_owned(), url.clone())).collect(),
            ..NewEvent::new(
                "telephone",
                EventAction::Trigger,
                format!("call/{}", text(&self.fields["CallSid"])),
            )
        };
        let event_options = recording.as_ref().map(|url| EventOptions {
            notes: vec![format!("Voicemail: {url}").into()],
            ..EventOptions::default()
        });
        // A recording is reported twice: when it ends, and when it is ready.
        let sent_as = Some(if recording.is_some() { "recorded" } else { "missed" }.to_owned());
        self.inbound
            .intake()
            .accept_all(VIA, vec![event(self.key, sent_as, missed.encode(), event_options)])
            .await
            .map(drop)
    }
}
