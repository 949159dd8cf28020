//! Formats incidents for people. A missing field is shown as empty.

use pd_client::times;
use pd_server::offline::Summary;
use serde_json::Value;

use crate::output::{Cell, Column, TimeFormat, Tone, column, escape, shrinking, wide};
use crate::time_args;

pub(crate) const INCIDENT_COLUMNS: [Column; 11] = [
    column("NUMBER", |it, _| Cell::new(number(it))),
    column("STATUS", |it, _| status_cell(it)),
    column("URGENCY", |it, _| field(it, "urgency")),
    column("SERVICE", |it, _| summary(&it["service"])),
    shrinking("TITLE", |it, _| field(it, "title")),
    column("CREATED", |it, at| time_cell(&it["created_at"], at)),
    column("ASSIGNED", |it, _| Cell::new(assignees(it))),
    wide("ID", |it, _| field(it, "id")),
    wide("ALERTS", |it, _| Cell::new(count(&it["alert_counts"]["all"]))),
    wide("CHANGED", |it, at| time_cell(&it["last_status_change_at"], at)),
    Column { shrinks: true, ..wide("KEY", |it, _| field(it, "incident_key")) },
];

pub(crate) const TIMELINE_COLUMNS: [Column; 4] = [
    column("WHEN", |it, at| time_cell(&it["created_at"], at)),
    shrinking("WHAT", |it, at| Cell::new(entry_text(it, at))),
    wide("WHO", |it, _| summary(&it["agent"])),
    wide("ID", |it, _| field(it, "id")),
];

/// `#12 disk full`.
pub(crate) fn headline(incident: &Value) -> String {
    format!("{} {}", number(incident), escape(text(&incident["title"])))
}

/// `#12, #13`.
pub(crate) fn numbers(incidents: &[Value]) -> String {
    incidents.iter().map(number).collect::<Vec<_>>().join(", ")
}

/// The text of a log entry, with its note and the number of repeats.
pub(crate) fn entry_text(entry: &Value, moment: &TimeFormat) -> String {
    let kind = || text(&entry["type"]).trim_end_matches("_log_entry").replace('_', " ");
    let mut words = match text(&entry["summary"]) {
        "" => kind(),
        summary if moment.local => times::format_timeline(summary, time_args::sentence_time),
        summary => summary.to_owned(),
    };
    if let Some(note) = entry["note"].as_str().filter(|note| !words.contains(*note)) {
        words = format!("{words}: {note}");
    }
    if let Some(repeats) = entry["repeats"]["count"].as_u64() {
        let last = text(&entry["repeats"]["last_at"]);
        words = format!("{words} ({repeats} times, the last one {})", moment.phrase(last));
    }
    words
}

pub(crate) fn backup_summary(did: &str, summary: &Summary) -> String {
    format!("{did} {}: {} files, {} bytes", summary.path.display(), summary.files, summary.bytes)
}

pub(crate) fn status_cell(incident: &Value) -> Cell {
    let status = text(&incident["status"]);
    // The reason why it pages nobody says more than `triggered`.
    match text(&incident["hold"]["type"]) {
        "" => Cell::new(status).tone(status_tone(status)),
        hold => Cell::new(hold).tone(Tone::Faint),
    }
}

pub(crate) fn status_tone(status: &str) -> Tone {
    match status {
        "triggered" => Tone::Bad,
        "acknowledged" => Tone::Warning,
        "resolved" => Tone::Good,
        _ => Tone::Plain,
    }
}

pub(crate) fn assignees(incident: &Value) -> String {
    let assignees = items(&incident["assignments"]).map(|it| text(&it["assignee"]["summary"]));
    assignees.collect::<Vec<_>>().join(", ")
}

/// Name of a referenced object, or of each of several.
pub(crate) fn names(references: &Value) -> String {
    if references.is_object() {
        return text(&references["summary"]).to_owned();
    }
    items(references).map(|it| text(&it["summary"])).collect::<Vec<_>>().join(", ")
}

/// `teams a, b`; empty without names.
pub(crate) fn labelled(label: &str, references: &Value) -> String {
    let names = names(references);
    if names.is_empty() { names } else { format!("{label} {}", escape(&names)) }
}

/// `1 policy`, `2 policies`.
pub(crate) fn count_of(count: impl std::fmt::Display, noun: &str) -> String {
    let count = count.to_string();
    match noun.strip_suffix('y') {
        _ if count == "1" => format!("1 {noun}"),
        Some(stem) => format!("{count} {stem}ies"),
        None => format!("{count} {noun}s"),
    }
}

/// The items of a list; none if it is no list.
pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// A text, empty if it is none.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn number(incident: &Value) -> String {
    incident["incident_number"].as_u64().map(|number| format!("#{number}")).unwrap_or_default()
}

fn count(value: &Value) -> String {
    value.as_u64().map(|count| count.to_string()).unwrap_or_default()
}

/// The cell of a text field.
pub(crate) fn field(it: &Value, name: &str) -> Cell {
    Cell::new(text(&it[name]))
}

/// The cell of a referenced object's name.
pub(crate) fn summary(reference: &Value) -> Cell {
    field(reference, "summary")
}

pub(crate) fn time_cell(value: &Value, moment: &TimeFormat) -> Cell {
    value.as_str().map(|iso| Cell::new(moment.show(iso))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::count_of;

    #[test]
    fn one_is_no_plural() {
        assert_eq!(count_of(1, "policy"), "1 policy");
        assert_eq!(count_of(0, "policy"), "0 policies");
        assert_eq!(count_of(2, "user"), "2 users");
    }
}
