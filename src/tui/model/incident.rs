//! The UI's representation of an incident, its conversion from the API type, and helpers for filtering and copying.

use pd_base::time::Timestamp;
use pd_base::triage::{Phase, Rank};
use pd_wire::rest::incident::{self as wire, ConferenceBridge, Urgency};
use pd_wire::rest::responder;
use strum::{EnumString, IntoStaticStr, VariantArray};

use super::read::{Reference, names, non_empty, time};
use crate::text::{clean, clean_lines};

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

    /// Returns the letter shown next to the status icon.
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
    pub is_high_urgency: bool,
    pub service: Reference,
    pub policy: Reference,
    pub teams: Vec<Reference>,
    pub level: u8,
    /// Whether the escalation policy is known to have no level after the current one.
    pub is_on_last_level: bool,
    pub assignees: Vec<Reference>,
    pub acknowledged_by: Vec<Reference>,
    pub alerts: u64,
    pub open_alerts: u64,
    pub priority: Option<String>,
    /// The numeric priority, such as 1 for P1.
    pub priority_level: Option<u8>,
    pub rank: Rank,
    /// Whether the current user is directly involved in the incident, rather than through a handoff.
    pub involves_me: bool,
    pub is_handed_over: bool,
    pub lead: Option<Reference>,
    pub bridge: Option<Box<ConferenceBridge>>,
    pub latest_update: Option<Box<Post>>,
    pub responders: Vec<Responder>,
    /// The description of a manually created incident.
    pub description: Option<String>,
    pub created_at: Timestamp,
    pub changed_at: Timestamp,
    pub snoozed_until: Option<Timestamp>,
    /// The reason why no one is being paged: `maintenance`, `paused` or `suppressed`.
    pub hold: Option<String>,
    /// Whether the incident went through its entire escalation without reaching anyone.
    pub is_unreached: bool,
    /// The automatic actions that are scheduled for the incident, soonest first.
    pub pending: Vec<(String, Timestamp)>,
    pub html_url: String,
    pub key: Option<String>,
    pub merged_into: Option<String>,
    /// The text that filters are matched against, in lowercase.
    pub search_text: String,
}

/// A status update or a handoff note.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Post {
    pub author: String,
    pub at: Timestamp,
    /// The message, which may span several lines.
    pub text: String,
}

/// A user who was asked to help.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Responder {
    pub user: Reference,
    /// `pending`, `joined`, `declined` or `cancelled`.
    pub state: String,
    pub requester: String,
    pub message: String,
}

impl Responder {
    pub fn read(responder: &responder::Responder) -> Self {
        Self {
            user: Reference::of(&responder.user),
            state: clean(&responder.state),
            requester: clean(responder.requester.name()),
            message: clean(&responder.message),
        }
    }

    pub fn is_pending(&self) -> bool {
        self.state == "pending"
    }

    pub fn has_joined(&self) -> bool {
        self.state == "joined"
    }
}

/// A value that changes whenever an incident's alerts or summary need to be reloaded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Revision {
    alerts: u64,
    open_alerts: u64,
    is_open: bool,
}

/// Maximum number of entries kept from each list, such as the assignees.
const LIST_ENTRIES_MAX: usize = 20;
/// Maximum number of responders, which matches the server's limit.
const RESPONDERS_MAX: usize = 100;
const DESCRIPTION_CHARS_MAX: usize = 2000;

impl Incident {
    /// Converts an API incident. Returns `None` if it lacks a number, an ID or a status. `me` is the current user's
    /// ID.
    pub fn read(raw: &wire::Incident, me: Option<&str>) -> Option<Self> {
        if raw.incident_number == 0 || raw.head.id.is_empty() || raw.status.as_str().is_empty() {
            return None;
        }
        let hold = non_empty(raw.hold.as_ref().map(|hold| hold.kind.as_str()));
        let snoozed_until = time(raw.snoozed_until.as_deref());
        let status = match raw.phase() {
            Phase::Triggered => Status::Triggered,
            Phase::Acknowledged => Status::Acknowledged,
            Phase::Snoozed => Status::Snoozed,
            Phase::Held => Status::Held,
            Phase::Resolved => Status::Resolved,
        };
        let created_at = Timestamp::parse(&raw.created_at).unwrap_or(Timestamp::EPOCH);
        let assignments = raw.assignments.iter().take(LIST_ENTRIES_MAX);
        let acknowledgements = raw.acknowledgements.iter().take(LIST_ENTRIES_MAX);
        let pending =
            |action: &wire::PendingAction| Some((clean(&action.kind), Timestamp::parse(&action.at)?));
        let merged_into = raw.resolve_reason.as_ref().and_then(|reason| reason.incident.as_ref());
        let description = raw.body.as_ref().and_then(|body| body.details.as_deref());
        let mut incident = Self {
            number: raw.incident_number,
            id: clean(&raw.head.id),
            title: clean(&raw.title),
            status,
            is_high_urgency: raw.urgency != Urgency::Low,
            service: Reference::of(&raw.service),
            policy: Reference::of(&raw.escalation_policy),
            teams: raw.teams.iter().map(Reference::of).collect(),
            level: raw.current_escalation_level,
            is_on_last_level: (1..=raw.current_escalation_level.into()).contains(&raw.escalation_levels),
            assignees: assignments.map(|assignment| Reference::of(&assignment.assignee)).collect(),
            acknowledged_by: acknowledgements.map(|ack| Reference::of(&ack.acknowledger)).collect(),
            alerts: raw.alert_counts.all,
            open_alerts: raw.alert_counts.triggered,
            priority: raw
                .priority
                .as_ref()
                .map(|priority| Reference::named(&priority.head, &priority.name).name),
            priority_level: raw.priority_level(),
            rank: raw.rank(),
            involves_me: me.is_some_and(|me| raw.involves(me)),
            is_handed_over: false,
            lead: raw.lead.as_ref().map(Reference::of),
            bridge: raw.conference_bridge.as_ref().and_then(read_bridge),
            latest_update: raw.latest_status_update.as_ref().map(|update| {
                let at = Timestamp::parse(&update.created_at).unwrap_or(created_at);
                Box::new(Post { author: clean(update.sender.name()), at, text: clean_lines(&update.message) })
            }),
            responders: raw.incidents_responders.iter().take(RESPONDERS_MAX).map(Responder::read).collect(),
            description: description
                .map(|text| clean_lines(&text.chars().take(DESCRIPTION_CHARS_MAX).collect::<String>())),
            created_at,
            changed_at: Timestamp::parse(&raw.last_status_change_at).unwrap_or(created_at),
            snoozed_until,
            hold,
            is_unreached: raw.unreached,
            pending: raw.pending_actions.iter().take(LIST_ENTRIES_MAX).filter_map(pending).collect(),
            html_url: non_empty(raw.head.html_url.as_deref()).unwrap_or_default(),
            key: non_empty(raw.incident_key.as_deref()),
            merged_into: non_empty(merged_into.map(|target| target.name())),
            search_text: String::new(),
        };
        incident.search_text = incident.build_search_text();
        Some(incident)
    }

    fn build_search_text(&self) -> String {
        format!(
            "#{} {} {} {} {} {} {}",
            self.number,
            self.title,
            self.service.name,
            self.assignee_names(),
            self.priority.as_deref().unwrap_or_default(),
            self.status.as_str(),
            self.urgency()
        )
        .to_lowercase()
    }

    pub fn urgency(&self) -> &'static str {
        if self.is_high_urgency { "high" } else { "low" }
    }

    /// Returns the assignees' names, separated by commas.
    pub fn assignee_names(&self) -> String {
        names(&self.assignees)
    }

    /// Returns the number and title, as in `#12 disk full`.
    pub fn headline(&self) -> String {
        format!("#{} {}", self.number, self.title)
    }

    pub fn is_mine(&self) -> bool {
        self.involves_me || self.is_handed_over
    }

    pub fn is_p1(&self) -> bool {
        self.priority_level == Some(1)
    }

    /// Returns this user's responder entry, if they were asked to help.
    pub fn responder(&self, user_id: Option<&str>) -> Option<&Responder> {
        self.responders.iter().find(|responder| Some(responder.user.id.as_str()) == user_id)
    }

    pub(crate) fn revision(&self) -> Revision {
        Revision { alerts: self.alerts, open_alerts: self.open_alerts, is_open: self.status.is_open() }
    }

    /// Returns the values that can be copied to the clipboard, with their names. The first letter of each name is
    /// unique and serves as the value's keyboard shortcut.
    pub(crate) fn identifiers(&self) -> Vec<(&'static str, String)> {
        let mut all = vec![
            ("id", self.id.clone()),
            ("number", self.number.to_string()),
            ("title", self.title.clone()),
            ("url", self.html_url.clone()),
            ("bridge", self.bridge.as_ref().map(ToString::to_string).unwrap_or_default()),
            ("key", self.key.clone().unwrap_or_default()),
        ];
        all.retain(|(_, value)| !value.is_empty());
        all
    }

    /// Whether the field named by `label` matches `value`, which must be lowercase.
    pub fn matches_label(&self, label: Label, value: &str) -> bool {
        let contains = |text: &str| text.to_lowercase().contains(value);
        match label {
            Label::Service => contains(&self.service.name),
            Label::Urgency => self.urgency().starts_with(value),
            Label::Status if value == "open" => self.status.is_open(),
            Label::Status => self.status.as_str().starts_with(value),
            Label::Assignee if value == "me" => self.is_mine(),
            Label::Assignee if value.is_empty() => self.assignees.is_empty(),
            Label::Assignee => self.assignees.iter().any(|assignee| contains(&assignee.name)),
            Label::Policy => contains(&self.policy.name),
            Label::Priority => self.priority.as_deref().map_or(value.is_empty(), contains),
        }
    }
}

fn read_bridge(raw: &ConferenceBridge) -> Option<Box<ConferenceBridge>> {
    let bridge = ConferenceBridge {
        conference_number: non_empty(raw.conference_number.as_deref()),
        conference_url: non_empty(raw.conference_url.as_deref()),
    };
    (bridge != ConferenceBridge::default()).then(|| Box::new(bridge))
}

/// A key in a `-l key=value` filter.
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
