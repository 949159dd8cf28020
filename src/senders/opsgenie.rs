//! An alert of Opsgenie's API as an event.

use pd_domain::event::{EventAction, Severity};
use pd_pipeline::door::lenient;
use serde_json::Value;

use super::NewEvent;
use super::json::{first_text, items, text};

/// P3 is the default, so it must page also where the urgency follows the severity.
pub(crate) const PRIORITIES: [(&str, Severity); 5] = [
    ("P1", Severity::Critical),
    ("P2", Severity::Error),
    ("P3", Severity::Error),
    ("P4", Severity::Warning),
    ("P5", Severity::Info),
];
/// Fields of an alert that are kept among its custom details, beside its own details.
pub(crate) const OWN_FIELDS: [&str; 5] = ["description", "tags", "actions", "alias", "priority"];
/// Put before the name of a detail that is one of these.
pub(crate) const DETAIL_PREFIX: &str = "details.";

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

pub(crate) fn details(body: &Value) -> impl Iterator<Item = (String, Value)> {
    body["details"].as_object().into_iter().flatten().map(|(name, value)| (detail_name(name), value.clone()))
}

pub(crate) fn detail_name(name: &str) -> String {
    if OWN_FIELDS.contains(&name) { format!("{DETAIL_PREFIX}{name}") } else { name.to_owned() }
}

/// Of a list, or of a text with commas; without empty ones.
pub(crate) fn words(given: &Value) -> Vec<String> {
    const WORDS_MAX: usize = 1_000;
    let all: Vec<String> = match given.as_str() {
        Some(text) => text.split(',').take(WORDS_MAX).map(|it| it.trim().to_owned()).collect(),
        None => items(given).iter().take(WORDS_MAX).map(text).collect(),
    };
    all.into_iter().filter(|it| !it.is_empty()).collect()
}
