//! Formats incidents for people. A missing field is shown as empty.

use pd_client::{Typed, times};
use pd_server::offline::Summary;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::log_entry::LogEntry;
use pd_wire::rest::reference::Reference;

use crate::output::{Cell, Column, Fit, TimeFormat, Tone, column, escape, shrinking, wide, yielding};
use crate::time_args;

pub(crate) const INCIDENT_COLUMNS: [Column<Incident>; 11] = [
    column("NUMBER", |incident, _| Cell::new(number(incident))),
    column("STATUS", |incident, _| status_cell(incident)),
    column("URGENCY", |incident, _| Cell::new(incident.urgency.as_str())),
    yielding("SERVICE", |incident, _| Cell::new(incident.service.name())),
    shrinking("TITLE", |incident, _| Cell::new(&incident.title)),
    column("CREATED", |incident, at| Cell::new(at.show(&incident.created_at))),
    yielding("ASSIGNED", |incident, _| Cell::new(assignees(incident))),
    wide("ID", |incident, _| Cell::new(&incident.head.id)),
    wide("ALERTS", |incident, _| Cell::new(incident.alert_counts.all.to_string())),
    wide("CHANGED", |incident, at| Cell::new(at.show(&incident.last_status_change_at))),
    Column { fit: Fit::Shrinks, ..wide("KEY", |incident, _| Cell::optional(&incident.incident_key)) },
];

pub(crate) const TIMELINE_COLUMNS: [Column<LogEntry>; 4] = [
    column("WHEN", |entry, at| Cell::new(at.show(&entry.created_at))),
    shrinking("WHAT", |entry, at| Cell::new(entry_text(entry, at))),
    wide("WHO", |entry, _| Cell::new(entry.agent.name())),
    wide("ID", |entry, _| Cell::new(&entry.head.id)),
];

/// `#12 disk full`.
pub(crate) fn headline(incident: &Incident) -> String {
    format!("{} {}", number(incident), escape(&incident.title))
}

/// `#12, #13`.
pub(crate) fn numbers(incidents: &[Typed<Incident>]) -> String {
    incidents.iter().map(|incident| number(incident)).collect::<Vec<_>>().join(", ")
}

/// The text of a log entry, with its note and the number of repeats.
pub(crate) fn entry_text(entry: &LogEntry, moment: &TimeFormat) -> String {
    let kind = || entry.head.kind.trim_end_matches("_log_entry").replace('_', " ");
    let mut words = match entry.head.name() {
        "" => kind(),
        summary if moment.local => times::format_timeline(summary, time_args::sentence_time),
        summary => summary.to_owned(),
    };
    if let Some(note) = entry.note.as_deref().filter(|note| !words.contains(*note)) {
        words = format!("{words}: {note}");
    }
    if let Some(repeats) = &entry.repeats {
        words =
            format!("{words} ({} times, the last one {})", repeats.count, moment.phrase(&repeats.last_at));
    }
    words
}

pub(crate) fn backup_summary(did: &str, summary: &Summary) -> String {
    format!("{did} {}: {} files, {} bytes", summary.path.display(), summary.files, summary.bytes)
}

fn status_cell(incident: &Incident) -> Cell {
    let status = incident.status.as_str();
    match &incident.hold {
        // The reason why it pages nobody says more than `triggered`.
        Some(hold) => Cell::new(&hold.kind).tone(Tone::Faint),
        None => Cell::new(status).tone(status_tone(status)),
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

pub(crate) fn assignees(incident: &Incident) -> String {
    names(incident.assignments.iter().map(|assignment| &*assignment.assignee))
}

/// The name of who changed the status last.
pub(crate) fn changed_by(incident: &Incident) -> Option<&str> {
    incident.last_status_change_by.as_ref()?.summary.as_deref()
}

/// `ann, bob`
pub(crate) fn names<'a>(references: impl IntoIterator<Item = &'a Reference>) -> String {
    references.into_iter().map(Reference::name).collect::<Vec<_>>().join(", ")
}

/// `teams a, b`; empty without names.
pub(crate) fn labelled<'a>(label: &str, references: impl IntoIterator<Item = &'a Reference>) -> String {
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

/// `#12`; empty if the answer has no number.
pub(crate) fn number(incident: &Incident) -> String {
    if incident.incident_number == 0 { String::new() } else { format!("#{}", incident.incident_number) }
}

pub(crate) fn time_cell(time: &Option<String>, moment: &TimeFormat) -> Cell {
    time.as_ref().map(|iso| Cell::new(moment.show(iso))).unwrap_or_default()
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
