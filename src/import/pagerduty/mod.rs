//! Reads an account over PagerDuty's REST API, and translates it to configuration files.
//!
//! [`fetch()`] sends the requests, [`translate()`] is pure. `pd` has the same API, so the account may also be one of
//! another `pd`, whose export adds what that API does not show.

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

/// Names here, by the ids there.
type Names = BTreeMap<String, String>;

/// What any object has, at any depth, and what configures nothing.
const METADATA_FIELDS: [&str; 6] =
    ["*.id", "*.self", "*.html_url", "*.summary", "*.created_at", "*.updated_at"];

/// Translates an object, and lists what the translation has not read of it. `kind` is a plural.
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

/// The id that a reference names. Its other fields only describe that object.
fn target(reference: &Field) -> String {
    reference.mark_all_read();
    id(reference)
}

/// A text that is not empty, as it is written.
fn verbatim(field: &Field) -> Option<String> {
    field.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

/// 0 and null mean that it is switched off.
fn seconds(field: &Field) -> Option<DurationValue> {
    field.read(Value::as_u64).filter(|seconds| *seconds > 0).map(DurationValue::Seconds)
}

/// PagerDuty's minutes may have a fraction; whole seconds are kept.
fn minutes(field: &Field) -> DurationValue {
    let minutes = field.read(Value::as_f64).unwrap_or_default();
    DurationValue::Seconds(Duration::try_from_secs_f64(minutes * 60.0).unwrap_or_default().as_secs())
}

/// 1 is Monday.
fn day_name(number: &Field) -> Option<String> {
    number
        .read(|it| DAYS.get(usize::try_from(it.as_u64()?).ok()?.checked_sub(1)?))
        .map(|day| (*day).to_owned())
}

/// The names of the teams that `what` belongs to.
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

/// A schedule of either kind, without its layers.
fn schedule_head(out: &mut Builder, schedule: &Field) -> Schedule {
    schedule.ignore(&["type", "name", "users", "escalation_policies", "http_cal_url", "web_cal_url"]);
    // The proof reads these.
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
