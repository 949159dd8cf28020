//! Translates an alert from Opsgenie's API into an event and its event options.

pub mod responders;

use std::sync::Arc;

use pd_base::integration::settings::NamedResponders;
use pd_domain::event::options::EventOptions;
use pd_domain::event::{EventAction, Severity, ellipsis};
use pd_domain::id::{IdKey, PriorityId};
use pd_domain::service::Integration;
use serde_json::Value;

use self::responders::Directory;
use super::NewEvent;
use super::json::{first_text, items, text};
use crate::events_v2::lenient;

/// The severity for each Opsgenie priority. P3 is Opsgenie's default, so it maps to `Error`, which pages even on a
/// service that derives urgency from severity.
pub const PRIORITIES: [(&str, Severity); 5] = [
    ("P1", Severity::Critical),
    ("P2", Severity::Error),
    ("P3", Severity::Error),
    ("P4", Severity::Warning),
    ("P5", Severity::Info),
];
/// Alert fields that are stored in the custom details, alongside the alert's own `details`.
pub const OWN_FIELDS: [&str; 5] = ["description", "tags", "actions", "alias", "priority"];
/// The prefix for a detail whose name collides with one of `OWN_FIELDS`.
pub const DETAIL_PREFIX: &str = "details.";

pub const DEFAULT_PRIORITY: &str = "P3";
/// The name of the custom detail that lists an alert's teams when the alert has more than one.
pub const TEAMS_DETAIL: &str = "opsgenie_teams";
const NOTE_CHARS_MAX: usize = 25_000;

/// Translates a request to create an alert.
pub fn create(directory: Directory<'_>, integration: &Integration, body: &Value) -> (NewEvent, EventOptions) {
    let state = directory.state;
    let mode = integration.settings.responders.unwrap_or_default();
    let requested = items(body.get("responders").unwrap_or(&body["teams"]));
    let mut named = directory.find(if mode == NamedResponders::Ignored { &[] } else { requested }, "team");
    let mut notes = Vec::new();
    if !named.unknown.is_empty() {
        notes.push(note(&format!(
            "Responders not paged (not found or nobody on call): {}",
            named.unknown.join(", ")
        )));
    }
    // If some of the responders are unknown, also page the integration's own service. That service is the fallback
    // for an unknown responder, and naming a known team as well must not suppress the fallback.
    let is_partly_unknown = !named.unknown.is_empty() && !named.services.is_empty();
    if let Some((own, _)) = state.integration(integration.id)
        && (mode == NamedResponders::Also || is_partly_unknown)
        && !named.services.contains(&own.id)
    {
        named.services.push(own.id);
    }
    let mut event = alert(body);
    if named.services.len() > 1 {
        let teams = named.services.iter().filter_map(|id| Some(&*state.services.get(id)?.name));
        event.details.insert(TEAMS_DETAIL.to_owned(), teams.collect());
    }
    let priority_name = text(&body["priority"]);
    let priority = state.account.as_ref().and_then(|account| {
        priority(account.id_key, &priority_name).or_else(|| {
            let fallback_note =
                || note(&format!("Unknown priority `{priority_name}` was treated as {DEFAULT_PRIORITY}"));
            notes.extend((!priority_name.is_empty()).then(fallback_note));
            priority(account.id_key, DEFAULT_PRIORITY)
        })
    });
    (
        event,
        EventOptions {
            priority,
            services: named.services,
            responders: named.responders,
            notes,
            ..EventOptions::default()
        },
    )
}

pub fn priority(id_key: IdKey, name: &str) -> Option<PriorityId> {
    let (n, _) = (0..).zip(PRIORITIES).find(|(_, (candidate, _))| candidate.eq_ignore_ascii_case(name))?;
    Some(id_key.priority(n))
}

pub fn note(text: &str) -> Arc<str> {
    ellipsis(text, NOTE_CHARS_MAX)
}

pub(crate) fn alert(body: &Value) -> NewEvent {
    let alias = text(&body["alias"]);
    let priority = text(&body["priority"]);
    let too_long = if *lenient::dedup_key(&alias).as_str() == *alias { "" } else { &alias };
    let own: [Value; 5] = [
        text(&body["description"]).into(),
        words(&body["tags"]).into(),
        words(&body["actions"]).into(),
        too_long.into(),
        priority.to_uppercase().into(),
    ];
    let own = OWN_FIELDS
        .map(str::to_owned)
        .into_iter()
        .zip(own)
        .filter(|(_, value)| value != "" && !items(value).is_empty());
    NewEvent {
        summary: first_text([&body["message"], &body["description"], &body["alias"]]),
        source: text(&body["source"]),
        component: text(&body["entity"]),
        severity: PRIORITIES
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(&priority))
            .map(|(_, severity)| *severity),
        details: details(body).chain(own).collect(),
        ..NewEvent::new("Opsgenie's API", EventAction::Trigger, alias)
    }
}

pub fn details(body: &Value) -> impl Iterator<Item = (String, Value)> {
    body["details"].as_object().into_iter().flatten().map(|(name, value)| (detail_name(name), value.clone()))
}

pub fn detail_name(name: &str) -> String {
    if OWN_FIELDS.contains(&name) { format!("{DETAIL_PREFIX}{name}") } else { name.to_owned() }
}

/// Returns the non-empty items of an array or of a comma-separated string.
pub fn words(value: &Value) -> Vec<String> {
    const WORDS_MAX: usize = 1_000;
    let all: Vec<String> = match value.as_str() {
        Some(text) => text.split(',').take(WORDS_MAX).map(|word| word.trim().to_owned()).collect(),
        None => items(value).iter().take(WORDS_MAX).map(text).collect(),
    };
    all.into_iter().filter(|word| !word.is_empty()).collect()
}
