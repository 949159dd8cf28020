//! An incident: its fields, how they are read and shown, and what filters and copies use. A new field needs only this
//! file.

use pd_base::time::Timestamp;
use pd_wire::rest::incident::{self as wire, IncidentStatus, Urgency};
use strum::{EnumString, IntoStaticStr, VariantArray};

use super::Settings;
use super::read::{Reference, names, non_empty, time};
use crate::text::{age, clean};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Status {
    Triggered,
    Acknowledged,
    /// Acknowledged for a limited time.
    Snoozed,
    Held,
    Resolved,
}

impl Status {
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The letter that stands beside the symbol.
    pub fn letter(self) -> char {
        match self {
            Self::Triggered => 'T',
            Self::Acknowledged => 'A',
            Self::Snoozed => 'S',
            Self::Held => 'H',
            Self::Resolved => 'R',
        }
    }

    pub fn is_open(self) -> bool {
        self != Self::Resolved
    }
}

/// The parts of an incident that are shown.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Incident {
    pub number: u64,
    pub id: String,
    pub title: String,
    pub status: Status,
    pub high: bool,
    pub service: Reference,
    pub policy: Reference,
    pub level: u8,
    /// Whether its policy is known to have no level after this one.
    pub is_on_last_level: bool,
    pub assignees: Vec<Reference>,
    pub acknowledged_by: Vec<Reference>,
    pub alerts: u64,
    pub priority: Option<String>,
    pub created_at: Timestamp,
    pub changed_at: Timestamp,
    pub snoozed_until: Option<Timestamp>,
    /// Why nobody is paged: `maintenance`, `paused`, `suppressed`.
    pub hold: Option<String>,
    /// Automatic changes to come, soonest first.
    pub pending: Vec<(String, Timestamp)>,
    pub html_url: String,
    pub key: Option<String>,
    pub merged_into: Option<String>,
    /// Text that filters search, in lower case.
    pub search_text: String,
}

/// Maximum number of names kept of a list.
const NAMES: usize = 20;

impl Incident {
    /// `None` without a number, an id and a status.
    pub fn read(sent: &wire::Incident) -> Option<Self> {
        if sent.incident_number == 0 || sent.head.id.is_empty() || sent.status.as_str().is_empty() {
            return None;
        }
        let hold = non_empty(sent.hold.as_ref().map(|hold| hold.kind.as_str()));
        let snoozed_until = time(sent.snoozed_until.as_deref());
        let status = match sent.status.known() {
            Some(IncidentStatus::Resolved) => Status::Resolved,
            _ if hold.is_some() => Status::Held,
            Some(IncidentStatus::Acknowledged) if snoozed_until.is_some() => Status::Snoozed,
            Some(IncidentStatus::Acknowledged) => Status::Acknowledged,
            Some(IncidentStatus::Triggered) | None => Status::Triggered,
        };
        let created_at = Timestamp::parse(&sent.created_at).unwrap_or(Timestamp::EPOCH);
        let assignments = sent.assignments.iter().take(NAMES);
        let acknowledgements = sent.acknowledgements.iter().take(NAMES);
        let pending =
            |action: &wire::PendingAction| Some((clean(&action.kind), Timestamp::parse(&action.at)?));
        let merged_into = sent.resolve_reason.as_ref().and_then(|reason| reason.incident.as_ref());
        let mut incident = Self {
            number: sent.incident_number,
            id: clean(&sent.head.id),
            title: clean(&sent.title),
            status,
            high: sent.urgency != Urgency::Low,
            service: Reference::of(&sent.service),
            policy: Reference::of(&sent.escalation_policy),
            level: sent.current_escalation_level,
            is_on_last_level: (1..=sent.current_escalation_level.into()).contains(&sent.escalation_levels),
            assignees: assignments.map(|assignment| Reference::of(&assignment.assignee)).collect(),
            acknowledged_by: acknowledgements.map(|ack| Reference::of(&ack.acknowledger)).collect(),
            alerts: sent.alert_counts.all,
            priority: non_empty(sent.priority.as_ref().map(|priority| priority.head.name())),
            created_at,
            changed_at: Timestamp::parse(&sent.last_status_change_at).unwrap_or(created_at),
            snoozed_until,
            hold,
            pending: sent.pending_actions.iter().take(NAMES).filter_map(pending).collect(),
            html_url: non_empty(sent.head.html_url.as_deref()).unwrap_or_default(),
            key: non_empty(sent.incident_key.as_deref()),
            merged_into: non_empty(merged_into.map(|target| target.name())),
            search_text: String::new(),
        };
        incident.search_text = incident.build_search_text();
        Some(incident)
    }

    fn build_search_text(&self) -> String {
        format!(
            "#{} {} {} {} {} {}",
            self.number,
            self.title,
            self.service.name,
            self.assigned(),
            self.status.as_str(),
            self.urgency()
        )
        .to_lowercase()
    }

    pub fn urgency(&self) -> &'static str {
        if self.high { "high" } else { "low" }
    }

    /// Names of the assignees.
    pub fn assigned(&self) -> String {
        names(&self.assignees)
    }

    /// `#12 disk full`
    pub fn headline(&self) -> String {
        format!("#{} {}", self.number, self.title)
    }

    /// The fields in the order of the details, with their names; empty ones are left out.
    pub fn fields(&self, settings: &Settings, now: Timestamp) -> Vec<(&'static str, String)> {
        let when = |at| format!("{} ({} ago)", settings.exact(at), age(now, at));
        let pending = |(kind, at): &(String, Timestamp)| {
            format!("{} at {}", kind.replace('_', " "), settings.clock(*at, now))
        };
        let text = |text: &Option<String>| text.clone().unwrap_or_default();
        let mut fields = vec![
            ("status", self.status.as_str().to_owned()),
            ("urgency", self.urgency().to_owned()),
            ("service", self.service.name.clone()),
            ("policy", format!("{}, level {}", self.policy.name, self.level)),
            ("priority", text(&self.priority)),
            ("assigned", self.assigned()),
            ("acknowledged", names(&self.acknowledged_by)),
            ("created", when(self.created_at)),
            ("changed", when(self.changed_at)),
            ("snoozed until", self.snoozed_until.map(|at| settings.exact(at)).unwrap_or_default()),
            ("nobody paged", text(&self.hold)),
            ("by itself", self.pending.iter().map(pending).collect::<Vec<_>>().join(", ")),
            ("merged into", text(&self.merged_into)),
            ("dedup key", text(&self.key)),
            ("id", self.id.clone()),
            ("page", self.html_url.clone()),
        ];
        fields.retain(|(_, value)| !value.is_empty());
        fields
    }

    /// What can be copied, with a name that begins with its own letter.
    pub(crate) fn identifiers(&self) -> Vec<(&'static str, String)> {
        let mut all = vec![
            ("id", self.id.clone()),
            ("number", self.number.to_string()),
            ("title", self.title.clone()),
            ("url", self.html_url.clone()),
            ("key", self.key.clone().unwrap_or_default()),
        ];
        all.retain(|(_, value)| !value.is_empty());
        all
    }

    /// Whether a field matches the value of a filter, which is in lower case; `me` is the id of the current user.
    pub fn has(&self, label: Label, value: &str, me: Option<&str>) -> bool {
        let contains = |text: &str| text.to_lowercase().contains(value);
        match label {
            Label::Service => contains(&self.service.name),
            Label::Urgency => self.urgency().starts_with(value),
            Label::Status if value == "open" => self.status.is_open(),
            Label::Status => self.status.as_str().starts_with(value),
            Label::Assignee if value == "me" => self.assignees.iter().any(|who| Some(who.id.as_str()) == me),
            Label::Assignee if value.is_empty() => self.assignees.is_empty(),
            Label::Assignee => self.assignees.iter().any(|who| contains(&who.name)),
            Label::Policy => contains(&self.policy.name),
            Label::Priority => self.priority.as_deref().map_or(value.is_empty(), contains),
        }
    }
}

/// A key of the filter `-l key=value`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, EnumString, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub enum Label {
    Service,
    Urgency,
    Status,
    Assignee,
    Policy,
    Priority,
}
