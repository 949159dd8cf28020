//! Formats incidents for human-readable output. Missing fields are shown as empty.

use pd_client::{Typed, times};
use pd_wire::rest::incident::Incident;
use pd_wire::rest::log_entry::LogEntry;
use pd_wire::rest::reference::Reference;
use pd_wire::rest::status_update::Recipients;

use crate::output::{Cell, Column, Fit, TimeFormat, Tone, column, escape, shrinking, wide, yielding};
use crate::session::Session;
use crate::time_args;

/// The columns of an incident table. Scripts rely on their positions, so add new columns at the end.
pub(crate) const INCIDENT_COLUMNS: [Column<Incident>; 13] = [
    column("NUMBER", |incident, _| Cell::new(number(incident))),
    column("STATUS", status_cell),
    column("URGENCY", |incident, _| Cell::new(incident.urgency.as_str())),
    yielding("SERVICE", |incident, _| Cell::new(incident.service.name())),
    shrinking("TITLE", title_cell),
    column("CREATED", |incident, at| Cell::new(at.show(&incident.created_at))),
    yielding("ASSIGNED", |incident, _| Cell::new(assignees(incident))),
    wide("ID", |incident, _| Cell::new(&incident.head.id)),
    wide("ALERTS", |incident, _| Cell::new(incident.alert_counts.all.to_string())),
    wide("CHANGED", |incident, at| Cell::new(at.show(&incident.last_status_change_at))),
    Column { fit: Fit::Shrinks, ..wide("KEY", |incident, _| Cell::optional(&incident.incident_key)) },
    column("PRIORITY", |incident, _| {
        Cell::new(incident.priority.as_ref().map_or("", |priority| &priority.name))
    }),
    wide("LEAD", |incident, _| Cell::new(incident.lead.as_ref().map_or("", Reference::name))),
];

/// Returns the columns for an incident list. On a terminal, the priority is moved next to the number.
pub(crate) fn list_columns(time_format: &TimeFormat) -> Vec<Column<Incident>> {
    let mut columns = Vec::from(INCIDENT_COLUMNS);
    if time_format.relative {
        columns.sort_by_key(|column| !matches!(column.title, "NUMBER" | "PRIORITY"));
    }
    columns
}

pub(crate) const TIMELINE_COLUMNS: [Column<LogEntry>; 4] = [
    column("WHEN", |entry, at| Cell::new(at.clock(&entry.created_at))),
    Column { fit: Fit::Wraps, ..column("WHAT", |entry, at| Cell::new(entry_text(entry, at))) },
    wide("WHO", |entry, _| Cell::new(entry.agent.name())),
    wide("ID", |entry, _| Cell::new(&entry.head.id)),
];

/// Formats the number and title, such as `#12 disk full`.
pub(crate) fn headline(incident: &Incident) -> String {
    format!("{} {}", number(incident), escape(&incident.title))
}

/// Returns the name of the incident that this one was merged into, if any.
pub(crate) fn merged_into(incident: &Incident) -> Option<String> {
    let into = incident.resolve_reason.as_ref()?.incident.as_ref()?;
    Some(escape(into.summary.as_ref()?))
}

/// Explains why a resolved incident cannot be changed.
pub(crate) fn already_resolved(incident: &Incident) -> String {
    match merged_into(incident) {
        Some(into) => format!("incident {} was merged into {into}", number(incident)),
        None => format!("incident {} is already resolved", number(incident)),
    }
}

/// Warns that text added to a merged incident will not appear on the incident that it was merged into.
pub(crate) fn warn_if_merged(session: &mut Session, incident: &Incident) {
    if merged_into(incident).is_some() {
        session.out.warn(&format!("{}, which will not show this", already_resolved(incident)));
    }
}

/// Returns the lead's name, with a note if they have not accepted yet.
pub(crate) fn lead(incident: &Incident) -> Option<String> {
    let name = escape(incident.lead.as_ref()?.name());
    Some(if is_lead_pending(incident) { format!("{name} (has not accepted yet)") } else { name })
}

pub(crate) fn is_lead_pending(incident: &Incident) -> bool {
    let mut pending = incident.incidents_responders.iter().filter(|responder| responder.state == "pending");
    incident.lead.as_ref().is_some_and(|lead| pending.any(|responder| responder.user.id == lead.id))
}

/// Formats incident numbers as a list, such as `#12, #13`.
pub(crate) fn numbers(incidents: &[Typed<Incident>]) -> String {
    incidents.iter().map(|incident| number(incident)).collect::<Vec<_>>().join(", ")
}

/// The text of a log entry, with its note and the number of repeats.
pub(crate) fn entry_text(entry: &LogEntry, time_format: &TimeFormat) -> String {
    let kind = || entry.head.kind.trim_end_matches("_log_entry").replace('_', " ");
    let mut words = match entry.head.name() {
        "" => kind(),
        summary if time_format.local => {
            times::format_mentioned(summary, &entry.mentioned_times, time_args::sentence_time)
        }
        summary => summary.to_owned(),
    };
    if let Some(note) = entry.note.as_deref().filter(|note| !words.contains(*note)) {
        words = format!("{words}: {note}");
    }
    if let Some(repeats) = &entry.repeats {
        let latest = time_format.phrase(&repeats.last_at);
        words = match repeats.count {
            1 => format!("{words} ({latest})"),
            count => format!("{words} ({count} times, most recently {latest})"),
        };
    }
    words
}

/// Returns the status to display. If the incident is held or snoozed, that is shown instead of the plain status.
pub(crate) fn status_text(incident: &Incident, time_format: &TimeFormat) -> String {
    match (&incident.hold, &incident.snoozed_until) {
        (Some(hold), _) => hold.kind.clone(),
        (None, Some(until)) if time_format.local => {
            format!("snoozed until {}", time_format.short_clock(until))
        }
        // Show "unreached" only in human-readable output. Scripts parse the piped status, and can read the
        // `unreached` flag from the JSON output instead.
        (None, _) if incident.unreached && time_format.local => "triggered, unreached".to_owned(),
        (None, _) => incident.status.as_str().to_owned(),
    }
}

fn status_cell(incident: &Incident, time_format: &TimeFormat) -> Cell {
    let tone = if incident.hold.is_some() { Tone::Faint } else { status_tone(incident.status.as_str()) };
    Cell::new(status_text(incident, time_format)).tone(tone)
}

/// Returns the title cell. The title describes only the first alert, so human-readable output also shows the alert
/// count.
fn title_cell(incident: &Incident, time_format: &TimeFormat) -> Cell {
    match incident.alert_counts.all {
        count @ 2.. if time_format.local => Cell::new(format!("[{count} alerts] {}", incident.title)),
        _ => Cell::new(&incident.title),
    }
}

/// Formats a section as a blank line, a bold heading and indented lines. The lines must already be escaped.
pub(crate) fn section(heading: &str, lines: &[String]) -> String {
    let bold = anstyle::Style::new().bold();
    let body: String = lines.iter().map(|line| format!("  {line}").trim_end().to_owned() + "\n").collect();
    format!("\n{bold}{heading}{bold:#}\n{body}")
}

pub(crate) fn warn_unreachable(session: &mut Session, recipients: &Recipients) {
    if !recipients.unreachable_users.is_empty() {
        let names = escape(&names(&recipients.unreachable_users));
        session.out.warn(&format!(
            "cannot notify {names}: no usable contact method for this urgency; run `pd check` to see why"
        ));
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

/// Returns the name of whoever last changed the status.
pub(crate) fn changed_by(incident: &Incident) -> Option<&str> {
    incident.last_status_change_by.as_ref()?.summary.as_deref()
}

/// Joins the names with commas, such as `ann, bob`.
pub(crate) fn names<'a>(references: impl IntoIterator<Item = &'a Reference>) -> String {
    references.into_iter().map(Reference::name).collect::<Vec<_>>().join(", ")
}

/// Formats names after a label, such as `teams a, b`. Returns an empty string if there are no names.
pub(crate) fn labeled<'a>(label: &str, references: impl IntoIterator<Item = &'a Reference>) -> String {
    let names = names(references);
    if names.is_empty() { names } else { format!("{label} {}", escape(&names)) }
}

/// Formats the incident number, such as `#12`. Returns an empty string if the response had no number.
pub(crate) fn number(incident: &Incident) -> String {
    if incident.incident_number == 0 { String::new() } else { format!("#{}", incident.incident_number) }
}

pub(crate) fn time_cell(time: &Option<String>, time_format: &TimeFormat) -> Cell {
    time.as_ref().map(|iso| Cell::new(time_format.show(iso))).unwrap_or_default()
}
