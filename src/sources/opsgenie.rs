//! An alert of Opsgenie's API as an event, with directions.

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

/// P3 is the default, so it must page also where the urgency follows the severity.
pub const PRIORITIES: [(&str, Severity); 5] = [
    ("P1", Severity::Critical),
    ("P2", Severity::Error),
    ("P3", Severity::Error),
    ("P4", Severity::Warning),
    ("P5", Severity::Info),
];
/// Fields of an alert that are kept among its custom details, beside its own details.
pub const OWN_FIELDS: [&str; 5] = ["description", "tags", "actions", "alias", "priority"];
/// Put before the name of a detail that is one of these.
pub const DETAIL_PREFIX: &str = "details.";

pub const DEFAULT_PRIORITY: &str = "P3";
/// The detail that lists an alert's teams, if it has several.
pub const TEAMS_DETAIL: &str = "opsgenie_teams";
const NOTE_CHARS_MAX: usize = 25_000;

/// The event of a request that creates an alert.
pub fn create(directory: Directory<'_>, integration: &Integration, body: &Value) -> (NewEvent, EventOptions) {
    let (state, mode) = (directory.state, integration.settings.responders.unwrap_or_default());
    let given = items(body.get("responders").unwrap_or(&body["teams"]));
    let mut named = directory.find(if mode == NamedResponders::Ignored { &[] } else { given }, "team");
    let mut notes = Vec::new();
    if !named.unknown.is_empty() {
        notes.push(note(&format!(
            "Responders not paged (not found or nobody on call): {}",
            named.unknown.join(", ")
        )));
    }
    // A team that is known must not silence what one that is not would have paged for.
    let is_doubtful = !named.unknown.is_empty() && !named.services.is_empty();
    if let Some((own, _)) = state.integration(integration.id)
        && (mode == NamedResponders::Also || is_doubtful)
        && !named.services.contains(&own.id)
    {
        named.services.push(own.id);
    }
    let mut event = alert(body);
    if named.services.len() > 1 {
        let teams = named.services.iter().filter_map(|id| Some(&*state.services.get(id)?.name));
        event.details.insert(TEAMS_DETAIL.to_owned(), teams.collect());
    }
    let given = text(&body["priority"]);
    let priority = state.account.as_ref().and_then(|account| {
        priority(account.id_key, &given).or_else(|| {
            let taken = || note(&format!("Unknown priority `{given}` was treated as {DEFAULT_PRIORITY}"));
            notes.extend((!given.is_empty()).then(taken));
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
    let (n, _) = (0..).zip(PRIORITIES).find(|(_, (it, _))| it.eq_ignore_ascii_case(name))?;
    Some(id_key.priority(n))
}

pub fn note(text: &str) -> Arc<str> {
    ellipsis(text, NOTE_CHARS_MAX)
}

pub(crate) fn alert(body: &Value) -> NewEvent {
    let (alias, priority) = (text(&body["alias"]), text(&body["priority"]));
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
        .filter(|(_, it)| it != "" && !items(it).is_empty());
    NewEvent {
        summary: first_text([&body["message"], &body["description"], &body["alias"]]),
        source: text(&body["source"]),
        component: text(&body["entity"]),
        severity: PRIORITIES.iter().find(|(name, _)| name.eq_ignore_ascii_case(&priority)).map(|(_, it)| *it),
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

/// Of a list, or of a text with commas; without empty ones.
pub fn words(given: &Value) -> Vec<String> {
    const WORDS_MAX: usize = 1_000;
    let all: Vec<String> = match given.as_str() {
        Some(text) => text.split(',').take(WORDS_MAX).map(|it| it.trim().to_owned()).collect(),
        None => items(given).iter().take(WORDS_MAX).map(text).collect(),
    };
    all.into_iter().filter(|it| !it.is_empty()).collect()
}
