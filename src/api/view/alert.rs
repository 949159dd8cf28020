//! The API representation of an alert.

use pd_domain::event::Severity;
use pd_domain::id::LongId;
use pd_domain::incident::{Alert, HoldReason, Incident, StoredEvent};
use pd_sources::events_v2;
use pd_wire::event::{Enqueue, Image, Link, Text};
use pd_wire::rest::alert as wire;
use pd_wire::rest::event::{StoredEvent as WireEvent, Which};
use pd_wire::rest::reference::Reference;
use serde_json::Value;

use super::View;

pub(super) fn severity(severity: Severity) -> wire::Severity {
    match severity {
        Severity::Critical => wire::Severity::Critical,
        Severity::Error => wire::Severity::Error,
        Severity::Warning => wire::Severity::Warning,
        Severity::Info => wire::Severity::Info,
    }
}

pub(crate) fn alert_status(alert: &Alert) -> wire::AlertStatus {
    match alert.resolved_at {
        None => wire::AlertStatus::Triggered,
        Some(_) => wire::AlertStatus::Resolved,
    }
}

impl View<'_> {
    /// Converts an alert to its API form. `first` is the alert's first event, if it is still stored.
    pub(crate) fn alert(
        &self,
        incident: &Incident,
        index: u32,
        alert: &Alert,
        first: Option<&StoredEvent>,
    ) -> wire::Alert {
        wire::Alert {
            head: self.alert_head(incident, index, alert),
            created_at: alert.created_at.to_iso(),
            status: alert_status(alert).into(),
            resolved_at: alert.resolved_at.map(|at| at.to_iso()),
            alert_key: alert.dedup_key.to_string(),
            service: self.service_link(incident.service, "services"),
            first_trigger_log_entry: self.first_trigger_reference(incident),
            incident: self.incident_reference(incident),
            suppressed: incident.hold.as_ref().is_some_and(|hold| hold.reason == HoldReason::Suppressed),
            severity: severity(alert.severity()).into(),
            integration: self.integration_reference(incident.service, alert.integration),
            body: body(alert, first),
            events: alert.events,
            last_event_at: Some(alert.latest_at.to_iso()),
        }
    }

    fn alert_head(&self, incident: &Incident, index: u32, alert: &Alert) -> Reference {
        let collection = format!("incidents/{}/alerts", self.incident_id(incident.number));
        let id = self.long_ids.encode(LongId::Alert(incident.number, index));
        let head = self.nested_head("alert", &collection, id, Some(alert.summary()));
        Reference { html_url: Some(self.incident_page(incident.number)), ..head }
    }

    /// Returns one of an alert's events, exactly as it was received.
    pub(crate) fn stored_event(
        &self,
        incident: &Incident,
        (index, alert): (u32, &Alert),
        which: Which,
        event: Option<&StoredEvent>,
    ) -> WireEvent {
        let at = match which {
            Which::First => alert.created_at,
            Which::Latest => alert.latest_at,
        };
        WireEvent {
            which: which.into(),
            alert: Reference {
                kind: "alert_reference".to_owned(),
                ..self.alert_head(incident, index, alert)
            },
            accepted_at: at.to_iso_millis(),
            // Events are parsed as JSON before they are accepted, so this should succeed. If it does not, show the
            // body as text.
            event: event.map(|event| {
                serde_json::from_str(&event.body).unwrap_or_else(|_| Value::String(event.body.to_string()))
            }),
        }
    }
}

fn body(alert: &Alert, first: Option<&StoredEvent>) -> wire::AlertBody {
    let stored = first.map(|event| &*event.body).unwrap_or_default();
    let normalized;
    let event: Enqueue<'_> = match serde_json::from_str(stored) {
        Ok(event) => event,
        // Parsing can fail if an earlier release stored the event without validating it.
        Err(_) => {
            normalized = events_v2::read(stored.as_bytes(), None, true)
                .ok()
                .and_then(|(_, normalized)| normalized)
                .unwrap_or_default();
            serde_json::from_slice(&normalized).unwrap_or_default()
        }
    };
    let payload = event.payload.clone().unwrap_or_default();
    let details: Option<Value> =
        payload.custom_details.and_then(|details| serde_json::from_str(details.get()).ok());
    let digest = &alert.digest;
    let text = |text: Option<Text<'_>>| text.map(|text| text.0.into_owned());
    wire::AlertBody {
        kind: "alert_body".to_owned(),
        contexts: contexts(&event),
        details: details.clone(),
        cef_details: wire::CefDetails {
            severity: severity(alert.severity()).into(),
            dedup_key: alert.dedup_key.to_string(),
            // Prefer the event's summary, because the copy in the state is truncated.
            description: text(payload.summary).unwrap_or_else(|| digest.summary.to_string()),
            source_origin: Some(text(payload.source).unwrap_or_else(|| digest.source.to_string())),
            source_component: digest.component.as_deref().map(str::to_owned),
            event_class: digest.class.as_deref().map(str::to_owned),
            service_group: digest.group.as_deref().map(str::to_owned),
            client: text(event.client),
            client_url: text(event.client_url),
            creation_time: text(payload.timestamp),
            details,
        },
    }
}

fn contexts(event: &Enqueue<'_>) -> Vec<wire::Context> {
    let text = |text: &Option<Text<'_>>| text.as_ref().map(|text| text.as_str().to_owned());
    let link = |link: &Link<'_>| wire::Context {
        kind: "link".to_owned(),
        href: text(&link.href),
        text: text(&link.text),
        src: None,
        alt: None,
    };
    let image = |image: &Image<'_>| wire::Context {
        kind: "image".to_owned(),
        href: text(&image.href),
        text: None,
        src: text(&image.src),
        alt: text(&image.alt),
    };
    let links = event.links.iter().flatten().map(link);
    links.chain(event.images.iter().flatten().map(image)).collect()
}
