//! One-line incident summaries, and options for dropdowns.

use std::time::Duration;

use askama::Template;
use pd_api::view::View;
use pd_base::triage::Phase;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{Incident, ResolveReason, Status};
use pd_domain::object::{Object, Table};
use pd_domain::user::Urgency;

/// Maximum number of options per group in a dropdown. Objects beyond this limit can still be selected with the CLI.
const CHOICES_MAX: usize = 500;

#[derive(Template)]
#[template(path = "row.html")]
pub(crate) struct Row {
    pub(crate) number: IncidentNumber,
    pub(crate) title: String,
    pub(crate) phase: Phase,
    /// A symbol shown beside the status, so that the status is not conveyed by color alone.
    pub(crate) mark: &'static str,
    pub(crate) status: &'static str,
    pub(crate) is_urgent: bool,
    /// The priority level, such as 1 for P1.
    pub(crate) priority: Option<u8>,
    pub(crate) service: String,
    pub(crate) who: String,
    pub(crate) age: String,
    pub(crate) alerts: usize,
}

impl Row {
    pub(crate) fn new(view: &View<'_>, incident: &Incident) -> Self {
        let (mark, status) = match incident.phase() {
            Phase::Triggered if incident.has_reached_nobody() => ("▲", "Unreached"),
            Phase::Triggered => ("●", "Triggered"),
            Phase::Acknowledged => ("◐", "Acknowledged"),
            Phase::Snoozed => ("◔", "Snoozed"),
            Phase::Held => ("○", "Held"),
            Phase::Resolved if merged_into(incident).is_some() => ("→", "Merged"),
            Phase::Resolved => ("✓", "Resolved"),
        };
        Self {
            number: incident.number,
            title: incident.title.to_string(),
            phase: incident.phase(),
            mark,
            status,
            is_urgent: incident.urgency == Urgency::High,
            priority: view.state.priority_level(incident.priority),
            service: view.name(incident.service).into_owned(),
            who: assignee_names(view, incident),
            age: age(view.now.since(incident.created_at)),
            alerts: incident.own_alerts().count(),
        }
    }
}

pub(crate) fn assignee_names(view: &View<'_>, incident: &Incident) -> String {
    view.user_names(&Vec::from_iter(incident.assignments.iter().map(|assignment| assignment.user)))
}

pub(crate) fn merged_into(incident: &Incident) -> Option<IncidentNumber> {
    match incident.status {
        Status::Resolved { reason: ResolveReason::Merged { into }, .. } => Some(into),
        _ => None,
    }
}

/// Lists at most `max` names and counts the rest, as in `ann, bob and 3 more`.
pub(crate) fn name_some(names: &[String], max: usize) -> String {
    match names.split_at_checked(max) {
        Some((named, rest)) if !rest.is_empty() => format!("{} and {} more", named.join(", "), rest.len()),
        _ => names.join(", "),
    }
}

fn age(time: Duration) -> String {
    match time.as_secs() / 60 {
        0 => "now".to_owned(),
        minutes @ ..120 => format!("{minutes}m"),
        minutes @ ..2_880 => format!("{}h", minutes / 60),
        minutes => format!("{}d", minutes / 1_440),
    }
}

/// A group of dropdown options: a heading, and the ID and label of each option.
pub(crate) type Choices = (&'static str, Vec<(String, String)>);

pub(crate) fn choices<T: Object>(
    heading: &'static str,
    table: &Table<T>,
    label: impl Fn(&T) -> Option<String>,
) -> Choices {
    let all = table.by_name().filter_map(|id| table.get(&id));
    let labeled = all.filter_map(|object| {
        Some((Into::<pd_domain::id::ObjectId>::into(object.id()).to_string(), label(object)?))
    });
    (heading, labeled.take(CHOICES_MAX).collect())
}

pub(crate) fn by_name<T: Object>(object: &T) -> Option<String> {
    Some(object.name().to_owned())
}
