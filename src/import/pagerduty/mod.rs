//! Reads an account through PagerDuty's REST API and translates it to configuration files.
//!
//! [`fetch()`] sends the requests, and [`translate()`] is pure. Because `pd` implements the same API, the source
//! may also be another `pd` server. In that case, settings that the API does not expose are read from that server's
//! configuration export.

mod catalog;
mod fetch;
mod history;
mod native_orchestration;
mod orchestrations;
mod pd_export;
mod people;
mod rotation;
mod services;
mod shifts;
#[cfg(test)]
mod tests;
mod translate;

pub use fetch::{Account, fetch};
pub use translate::translate;

use std::collections::BTreeMap;
use std::time::Duration;

use pd_wire::configuration::{DAYS, DurationValue, Schedule};
use serde_json::Value;

use crate::builder::Builder;
use crate::field::{Field, id, items, text};

/// Maps IDs in the source account to names in `pd`.
type Names = BTreeMap<String, String>;

/// Metadata fields that any object can have, at any depth. They do not configure anything.
const METADATA_FIELDS: [&str; 6] =
    ["*.id", "*.self", "*.html_url", "*.summary", "*.created_at", "*.updated_at"];

/// Translates an object and reports the fields that the translation did not read. `kind` is a plural noun, such as
/// `tags`.
fn read<T>(
    out: &mut Builder,
    kind: &'static str,
    object: &Value,
    translate: impl FnOnce(&mut Builder, &Field) -> T,
) -> T {
    let field = Field::from(object.clone());
    let translated = translate(out, &field);
    field.ignore(&METADATA_FIELDS);
    let name = ["email", "name", "description", "id"].iter().find_map(|name| object[name].as_str());
    out.list_unread(kind, name.unwrap_or_default(), &field);
    translated
}

/// Returns the ID that a reference points to. The reference's other fields only describe the target object, so they
/// are marked as read.
fn target(reference: &Field) -> String {
    reference.mark_all_read();
    id(reference)
}

/// Returns the field's text without trimming it, or `None` if it is empty.
fn verbatim(field: &Field) -> Option<String> {
    field.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

/// Returns a duration given in seconds, or `None` for 0 and null, which mean that the setting is disabled.
fn seconds(field: &Field) -> Option<DurationValue> {
    field.read(Value::as_u64).filter(|seconds| *seconds > 0).map(DurationValue::Seconds)
}

/// Converts minutes, which may be fractional in PagerDuty, to whole seconds.
fn minutes(field: &Field) -> DurationValue {
    let minutes = field.read(Value::as_f64).unwrap_or_default();
    DurationValue::Seconds(Duration::try_from_secs_f64(minutes * 60.0).unwrap_or_default().as_secs())
}

/// Returns the name of a weekday, where 1 is Monday.
fn day_name(number: &Field) -> Option<String> {
    number
        .read(|value| DAYS.get(usize::try_from(value.as_u64()?).ok()?.checked_sub(1)?))
        .map(|day| (*day).to_owned())
}

/// Returns the names of the teams that an object belongs to. `what` identifies the object in the report.
fn team_names(out: &mut Builder, teams: &Field, what: &str) -> Vec<String> {
    let mut names = Vec::new();
    for team in items(teams) {
        match out.team_names(&target(team)) {
            Some(name) => names.extend(name),
            None => out.note(what, "one of its teams was not imported"),
        }
    }
    names
}

fn schedule_name(out: &Builder, id: &str) -> String {
    out.schedule_names(id).first().cloned().unwrap_or_default()
}

/// Translates a layer-based or shift-based schedule, without its layers.
fn schedule_head(out: &mut Builder, schedule: &Field) -> Schedule {
    schedule.ignore(&["type", "name", "users", "escalation_policies", "http_cal_url", "web_cal_url"]);
    // These fields are used later, to verify the imported shifts.
    schedule.ignore(&["final_schedule", "overrides_subschedule"]);
    let name = schedule_name(out, &id(schedule));
    Schedule {
        description: verbatim(&schedule["description"]),
        time_zone: text(&schedule["time_zone"]).to_owned(),
        teams: Some(team_names(out, &schedule["teams"], &format!("schedule `{name}`"))),
        layers: Vec::new(),
        name,
    }
}
