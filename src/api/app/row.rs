//! An incident in one line, and the order in which lists have them.

use std::cmp::Reverse;
use std::time::Duration;

use askama::Template;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{Incident, Status};
use pd_domain::incidents::table::{Object, Table};
use pd_domain::user::Urgency;
use strum::{AsRefStr, EnumString};

use crate::view::View;

/// Of each kind in a list to choose from; the commands take any.
const CHOICES_MAX: usize = 500;

/// In the order of need.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, AsRefStr, EnumString)]
#[strum(serialize_all = "snake_case")]
pub(super) enum Standing {
    Triggered,
    Acknowledged,
    Snoozed,
    Held,
    Resolved,
}

impl Standing {
    pub(super) fn of(incident: &Incident) -> Self {
        match incident.status {
            Status::Resolved { .. } => Self::Resolved,
            Status::Triggered if incident.hold.is_some() => Self::Held,
            Status::Triggered => Self::Triggered,
            Status::Acknowledged if incident.snoozed => Self::Snoozed,
            Status::Acknowledged => Self::Acknowledged,
        }
    }

    /// A sign and a word, so that nobody needs to tell colours apart.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Triggered => "● Triggered",
            Self::Acknowledged => "◐ Acknowledged",
            Self::Snoozed => "◔ Snoozed",
            Self::Held => "○ Held",
            Self::Resolved => "✓ Resolved",
        }
    }
}

#[derive(Template)]
#[template(path = "app/row.html")]
pub(super) struct Row {
    pub(super) number: IncidentNumber,
    pub(super) title: String,
    pub(super) standing: Standing,
    pub(super) is_urgent: bool,
    pub(super) priority: Option<String>,
    pub(super) service: String,
    pub(super) who: String,
    pub(super) age: String,
    pub(super) alerts: usize,
}

impl Row {
    pub(super) fn new(view: &View<'_>, incident: &Incident) -> Self {
        Self {
            number: incident.number,
            title: incident.title.to_string(),
            standing: Standing::of(incident),
            is_urgent: incident.urgency == Urgency::High,
            priority: incident.priority.and_then(|id| view.priority(id)).map(|priority| priority.name),
            service: view.name(incident.service).into_owned(),
            who: view.user_names(&Vec::from_iter(incident.assignments.iter().map(|it| it.user))),
            age: age(view.now.since(incident.created_at)),
            alerts: incident.alerts.len(),
        }
    }
}

/// Those that wait for somebody come first; of these the urgent ones, and of these the newest.
pub(super) fn by_need<'a>(incidents: impl Iterator<Item = &'a Incident>) -> Vec<&'a Incident> {
    let mut all = Vec::from_iter(incidents);
    all.sort_by_cached_key(|it| (Standing::of(it), it.urgency, Reverse(it.number)));
    all
}

fn age(time: Duration) -> String {
    match time.as_secs() / 60 {
        0 => "now".to_owned(),
        minutes @ ..120 => format!("{minutes}m"),
        minutes @ ..2_880 => format!("{}h", minutes / 60),
        minutes => format!("{}d", minutes / 1_440),
    }
}

/// A heading in a list to choose from, with the id and the name of each choice.
pub(super) type Choices = (&'static str, Vec<(String, String)>);

pub(super) fn choices<T: Object>(
    heading: &'static str,
    table: &Table<T>,
    label: impl Fn(&T) -> Option<String>,
) -> Choices {
    let all = table.by_name().filter_map(|id| table.get(&id));
    let labelled =
        all.filter_map(|it| Some((Into::<pd_domain::id::ObjectId>::into(it.id()).to_string(), label(it)?)));
    (heading, labelled.take(CHOICES_MAX).collect())
}

pub(super) fn by_name<T: Object>(object: &T) -> Option<String> {
    Some(object.name().to_owned())
}
