//! Renders the top section of `pd show`: the incident's status, who is working on it, and what may have caused it.

use pd_base::text;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::summary::IncidentSummary;

use crate::incidents::view;
use crate::output::{TimeFormat, Tone, escape};

const GROUPS_MAX: usize = 8;
const SOURCES_MAX: usize = 3;
const EARLIER_MAX: usize = 3;

pub(super) fn lines(incident: &Incident, summary: &IncidentSummary, times: &TimeFormat) -> Vec<String> {
    let status = incident.status.as_str();
    let priority = incident.priority.as_ref().filter(|priority| !priority.name.is_empty());
    let mut lines = vec![format!(
        "{}{}, {} urgency, service {}, opened {}",
        priority.map(|priority| format!("priority {}, ", escape(&priority.name))).unwrap_or_default(),
        view::status_tone(status).paint(&escape(status)),
        escape(incident.urgency.as_str()),
        escape(incident.service.name()),
        times.phrase(&incident.created_at),
    )];
    if let Some(lead) = view::lead(incident) {
        lines.push(format!("lead: {lead}"));
    }
    if let Some(bridge) = &incident.conference_bridge {
        lines.push(format!("bridge: {}", escape(&bridge.to_string())));
    }
    if let Some(update) = &incident.latest_status_update {
        lines.push(format!(
            "latest update, from {} {}:",
            escape(update.sender.name()),
            times.phrase(&update.created_at)
        ));
        lines.extend(update.message.lines().map(|line| format!("  {}", escape(line))));
    }
    if let Some(details) = incident.body.as_ref().and_then(|body| body.details.as_ref()) {
        lines.extend(details.lines().map(escape));
    }
    add_people(&mut lines, incident, summary, times);
    add_next_steps(&mut lines, incident, times);
    let key = incident.incident_key.as_ref().map(|key| format!(", key {}", escape(key)));
    lines.push(Tone::Faint.paint(&format!("ID {}{}", escape(&incident.head.id), key.unwrap_or_default())));
    lines.extend(incident.head.html_url.as_ref().map(|url| Tone::Faint.paint(&escape(url))));
    lines
}

fn add_people(lines: &mut Vec<String>, incident: &Incident, summary: &IncidentSummary, times: &TimeFormat) {
    let assigned = view::assignees(incident);
    if !assigned.is_empty() {
        lines.push(format!("assigned to {}", escape(&assigned)));
    }
    for acknowledgement in &incident.acknowledgements {
        let who = escape(acknowledgement.acknowledger.name());
        lines.push(format!("acknowledged by {who} {}", times.phrase(&acknowledgement.at)));
    }
    if let Some(at) = &incident.resolved_at {
        let by = view::changed_by(incident).map(|who| format!(" by {}", escape(who))).unwrap_or_default();
        let note = summary.resolution.as_ref().map(|note| format!(": {}", escape(note))).unwrap_or_default();
        lines.push(format!("resolved{by} {}{note}", times.phrase(at)));
    }
    let responders = incident.incidents_responders.iter();
    let responders: Vec<_> =
        responders.map(|responder| format!("{} ({})", responder.user.name(), responder.state)).collect();
    if !responders.is_empty() {
        lines.push(format!("responders: {}", escape(&responders.join(", "))));
    }
}

fn add_next_steps(lines: &mut Vec<String>, incident: &Incident, times: &TimeFormat) {
    if let Some(until) = &incident.snoozed_until {
        lines.push(format!("snoozed {}", times.until(until)));
    }
    if let Some(into) = view::merged_into(incident) {
        lines.push(format!("merged into {into}"));
    }
    for action in &incident.pending_actions {
        let description = match action.kind.as_str() {
            "unacknowledge" => "triggers again".to_owned(),
            "escalate" => "escalates".to_owned(),
            "resolve" => "resolves automatically".to_owned(),
            other => format!("next: {}", escape(&other.replace('_', " "))),
        };
        lines.push(format!("{description} {}", times.phrase(&action.at)));
    }
}

/// Renders the sections for recent changes and for the outcomes of earlier occurrences.
pub(super) fn context(summary: &IncidentSummary, times: &TimeFormat) -> String {
    let changes = summary.changes.iter().map(|change| {
        let href = change.href.as_ref().map(|href| format!(" {href}")).unwrap_or_default();
        format!("{}  {}", times.clock(&change.made_at), escape(&format!("{}{href}", change.summary)))
    });
    let earlier = summary.earlier.iter().take(EARLIER_MAX).map(|earlier| {
        let note = earlier.note.as_ref().map(|note| format!(": {note}")).unwrap_or_default();
        let outcome = escape(&format!("{}{note}", earlier.outcome));
        format!("#{}  {}  {outcome}", earlier.incident_number, times.show(&earlier.created_at))
    });
    let sections: [(&str, Vec<String>); 2] =
        [("Recent changes", changes.collect()), ("Earlier occurrences", earlier.collect())];
    let non_empty = sections.iter().filter(|(_, lines)| !lines.is_empty());
    non_empty.map(|(heading, lines)| view::section(heading, lines)).collect()
}

pub(super) fn alert_groups(incident: &Incident, summary: &IncidentSummary) -> String {
    let mut lines = Vec::new();
    for group in summary.alert_groups.iter().take(GROUPS_MAX) {
        let (status, count) = match (group.open_count, group.alerts.len()) {
            (0, all) => ("resolved", all.to_string()),
            (open, all) if open == all => ("triggered", all.to_string()),
            (open, all) => ("triggered", format!("{open} of {all}")),
        };
        let state = view::status_tone(status).paint(&format!("{count} {status}"));
        let text = format!("{}: {} ({})", group.severity, group.summary, group.sources(SOURCES_MAX));
        lines.push(format!("{state}, {}", escape(&text)));
    }
    let hidden = summary.alert_groups.len().saturating_sub(GROUPS_MAX);
    let more =
        if hidden > 0 { format!("and {}; ", text::count_of(hidden, "more group")) } else { String::new() };
    lines.push(
        Tone::Faint.paint(&format!("{more}run `pd show {} --all` for every alert", incident.incident_number)),
    );
    view::section(&format!("Alerts ({})", incident.alert_counts.all), &lines)
}
