//! An incident: its fields, how they are read, and what filters and copies use.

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
    pub is_high_urgency: bool,
    pub service: Reference,
    pub policy: Reference,
    pub level: u8,
    /// Whether its policy is known to have no level after this one.
    pub is_on_last_level: bool,
    pub assignees: Vec<Reference>,
    pub acknowledged_by: Vec<Reference>,
    pub alerts: u64,
    pub open_alerts: u64,
    pub priority: Option<String>,
    /// 1 for P1.
    pub priority_level: Option<u8>,
    pub rank: Rank,
    /// Whether the incident itself names the current user.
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
    /// Why nobody is paged: `maintenance`, `paused`, `suppressed`.
    pub hold: Option<String>,
    /// Its whole escalation has reached nobody.
    pub is_unreached: bool,
    /// Automatic changes to come, soonest first.
    pub pending: Vec<(String, Timestamp)>,
    pub html_url: String,
    pub key: Option<String>,
    pub merged_into: Option<String>,
    /// Text that filters search, in lower case.
    pub search_text: String,
}

/// A status update or a handoff note.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Post {
    pub author: String,
    pub at: Timestamp,
    /// May have several lines.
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
    pub fn read(sent: &responder::Responder) -> Self {
        Self {
            user: Reference::of(&sent.user),
            state: clean(&sent.state),
            requester: clean(sent.requester.name()),
            message: clean(&sent.message),
        }
    }

    pub fn is_pending(&self) -> bool {
        self.state == "pending"
    }

    pub fn has_joined(&self) -> bool {
        self.state == "joined"
    }
}

/// Changes whenever an incident's alerts or summary must be loaded again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Revision {
    alerts: u64,
    open_alerts: u64,
    is_open: bool,
}

/// Maximum number of names kept of a list.
const LIST_ENTRIES_MAX: usize = 20;
/// The server's limit.
const RESPONDERS_MAX: usize = 100;
const DESCRIPTION_CHARS_MAX: usize = 2000;

impl Incident {
    /// `None` without a number, an id and a status. `me` is the ID of the current user.
    pub fn read(sent: &wire::Incident, me: Option<&str>) -> Option<Self> {
        if sent.incident_number == 0 || sent.head.id.is_empty() || sent.status.as_str().is_empty() {
            return None;
        }
        let hold = non_empty(sent.hold.as_ref().map(|hold| hold.kind.as_str()));
        let snoozed_until = time(sent.snoozed_until.as_deref());
        let status = match sent.phase() {
            Phase::Triggered => Status::Triggered,
            Phase::Acknowledged => Status::Acknowledged,
            Phase::Snoozed => Status::Snoozed,
            Phase::Held => Status::Held,
            Phase::Resolved => Status::Resolved,
        };
        let created_at = Timestamp::parse(&sent.created_at).unwrap_or(Timestamp::EPOCH);
        let assignments = sent.assignments.iter().take(LIST_ENTRIES_MAX);
        let acknowledgements = sent.acknowledgements.iter().take(LIST_ENTRIES_MAX);
        let pending =
            |action: &wire::PendingAction| Some((clean(&action.kind), Timestamp::parse(&action.at)?));
        let merged_into = sent.resolve_reason.as_ref().and_then(|reason| reason.incident.as_ref());
        let description = sent.body.as_ref().and_then(|body| body.details.as_deref());
        let mut incident = Self {
            number: sent.incident_number,
            id: clean(&sent.head.id),
            title: clean(&sent.title),
            status,
            is_high_urgency: sent.urgency != Urgency::Low,
            service: Reference::of(&sent.service),
            policy: Reference::of(&sent.escalation_policy),
            level: sent.current_escalation_level,
            is_on_last_level: (1..=sent.current_escalation_level.into()).contains(&sent.escalation_levels),
            assignees: assignments.map(|assignment| Reference::of(&assignment.assignee)).collect(),
            acknowledged_by: acknowledgements.map(|ack| Reference::of(&ack.acknowledger)).collect(),
            alerts: sent.alert_counts.all,
            open_alerts: sent.alert_counts.triggered,
            priority: sent
                .priority
                .as_ref()
                .map(|priority| Reference::named(&priority.head, &priority.name).name),
            priority_level: sent.priority_level(),
            rank: sent.rank(),
            involves_me: me.is_some_and(|me| sent.involves(me)),
            is_handed_over: false,
            lead: sent.lead.as_ref().map(Reference::of),
            bridge: sent.conference_bridge.as_ref().and_then(read_bridge),
            latest_update: sent.latest_status_update.as_ref().map(|update| {
                let at = Timestamp::parse(&update.created_at).unwrap_or(created_at);
                Box::new(Post { author: clean(update.sender.name()), at, text: clean_lines(&update.message) })
            }),
            responders: sent.incidents_responders.iter().take(RESPONDERS_MAX).map(Responder::read).collect(),
            description: description
                .map(|text| clean_lines(&text.chars().take(DESCRIPTION_CHARS_MAX).collect::<String>())),
            created_at,
            changed_at: Timestamp::parse(&sent.last_status_change_at).unwrap_or(created_at),
            snoozed_until,
            hold,
            is_unreached: sent.unreached,
            pending: sent.pending_actions.iter().take(LIST_ENTRIES_MAX).filter_map(pending).collect(),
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

    /// Names of the assignees.
    pub fn assignee_names(&self) -> String {
        names(&self.assignees)
    }

    /// `#12 disk full`
    pub fn headline(&self) -> String {
        format!("#{} {}", self.number, self.title)
    }

    pub fn is_mine(&self) -> bool {
        self.involves_me || self.is_handed_over
    }

    pub fn is_p1(&self) -> bool {
        self.priority_level == Some(1)
    }

    /// The responder request to this user.
    pub fn responder(&self, user_id: Option<&str>) -> Option<&Responder> {
        self.responders.iter().find(|responder| Some(responder.user.id.as_str()) == user_id)
    }

    pub(crate) fn revision(&self) -> Revision {
        Revision { alerts: self.alerts, open_alerts: self.open_alerts, is_open: self.status.is_open() }
    }

    /// What can be copied, with a name that begins with its own letter.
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

    /// Whether a field matches the value of a filter, which is in lower case.
    pub fn matches_label(&self, label: Label, value: &str) -> bool {
        let contains = |text: &str| text.to_lowercase().contains(value);
        match label {
            Label::Service => contains(&self.service.name),
            Label::Urgency => self.urgency().starts_with(value),
            Label::Status if value == "open" => self.status.is_open(),
            Label::Status => self.status.as_str().starts_with(value),
            Label::Assignee if value == "me" => self.is_mine(),
            Label::Assignee if value.is_empty() => self.assignees.is_empty(),
            Label::Assignee => self.assignees.iter().any(|who| contains(&who.name)),
            Label::Policy => contains(&self.policy.name),
            Label::Priority => self.priority.as_deref().map_or(value.is_empty(), contains),
        }
    }
}

fn read_bridge(sent: &ConferenceBridge) -> Option<Box<ConferenceBridge>> {
    let bridge = ConferenceBridge {
        conference_number: non_empty(sent.conference_number.as_deref()),
        conference_url: non_empty(sent.conference_url.as_deref()),
    };
    (bridge != ConferenceBridge::default()).then(|| Box::new(bridge))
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
