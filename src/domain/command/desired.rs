//! Desired configuration. It refers to objects by name instead of id, so that it can be written in a file and carried
//! from one installation to another.
//!
//! A user is identified by the fingerprint of its e-mail address, everything else by its name. The desired state is
//! compared with the present one when the command is decided, so a repeated command changes nothing.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::is_default;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{NewContactMethod, PolicyChange, ServiceChange};
use crate::command::stored_object::StoredObject;
use crate::event::routing_key::RoutingKey;
use crate::event::rule::Rule;
use crate::id::{
    ContactMethodId, HeartbeatId, IntegrationId, MaintenanceWindowId, ObjectId, PolicyId, ScheduleId,
    ServiceId, TeamId, UserId,
};
use crate::object::sealed::{Sealed, SealedKey};
use crate::on_call::policy::Strategy;
use crate::on_call::schedule::Restriction;
use crate::service::IntegrationSetup;
use crate::service::heartbeat::HeartbeatChange;
use crate::service::maintenance::WindowChange;
use crate::user::team::TeamRole;
use crate::user::{Channel, Occasion, Role, Urgency};

/// Fingerprint of an e-mail address, which identifies a user.
pub type EmailFingerprint = Arc<str>;

/// The desired state of one object, or its deletion.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Desired {
    User(Box<DesiredUser>),
    Team(Box<DesiredTeam>),
    Schedule(Box<DesiredSchedule>),
    Policy(Box<DesiredPolicy>),
    Service(Box<DesiredService>),
    Heartbeat(Box<DesiredHeartbeat>),
    /// All global event rules.
    Rules(Vec<DesiredRule>),
    Window(Box<DesiredWindow>),
    /// An object of a kind that has no variant of its own.
    Object(Box<DesiredObject>),
    Gone(Deletion),
    /// Another name for an object that is known by its name.
    Renamed(Kind, ObjectId, Arc<str>),
    /// Separate from the team, because the parent may come later in the file.
    TeamParent {
        team: Arc<str>,
        parent: Option<Arc<str>>,
    },
    /// All dependencies of a service or a business service, by kind and name. Separate for the same reason.
    Dependencies {
        dependent: (Kind, Arc<str>),
        supporting: Vec<(Kind, Arc<str>)>,
    },
    /// Who is on call for the schedule with this name during `range`. The shifts must not overlap.
    Shifts {
        schedule: Arc<str>,
        range: crate::span::Span,
        shifts: Vec<crate::on_call::schedule::changes::NewOverride>,
    },
}

/// A user. `None` leaves a field unchanged: users look after it themselves.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredUser {
    /// Seals the user's data: the user's own key, or a generated one for a new user.
    pub key: SealedKey,
    /// Identifies the user.
    pub email: Sealed,
    /// 1 to 100 characters.
    pub name: Arc<str>,
    /// `None` in a new user: [`Role::User`].
    pub role: Option<Role>,
    /// An IANA time zone. `None` in a new user: UTC.
    pub time_zone: Option<Arc<str>>,
    pub job_title: Option<Arc<str>>,
    pub description: Option<Arc<str>>,
    /// A colour name.
    pub color: Option<Arc<str>>,
    /// Contact methods to add or change, identified by channel and address. Others stay.
    pub contact_methods: Option<Vec<NewContactMethod>>,
    /// All notification rules of the user.
    pub notification_rules: Option<Vec<DesiredNotificationRule>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredNotificationRule {
    #[serde(default, skip_serializing_if = "is_default")]
    pub on: Occasion,
    /// Of the incidents it applies to; for shifts always high.
    pub urgency: Urgency,
    /// After the page, or before the change of shifts.
    pub delay: Duration,
    pub channel: Channel,
    /// Fingerprint of the address.
    pub address: Arc<str>,
}

/// A team. Policies and schedules name the teams that own them.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredTeam {
    /// Identifies the team.
    pub name: Arc<str>,
    pub description: Option<Arc<str>>,
    /// All members; `None`: unchanged.
    pub members: Option<Vec<DesiredMember>>,
    /// How long before each shift its user gets a test page; `None`: not at all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_before_shift: Option<Duration>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DesiredMember {
    pub user: EmailFingerprint,
    pub role: TeamRole,
}

/// A schedule without its overrides.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredSchedule {
    /// Identifies the schedule.
    pub name: Arc<str>,
    pub description: Option<Arc<str>>,
    /// An IANA time zone.
    pub time_zone: Arc<str>,
    /// All layers, from the lowest to the highest. Others end now.
    pub layers: Vec<DesiredLayer>,
    /// Names of all teams that own it; `None`: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<Arc<str>>>,
}

/// A layer, identified by its name and the number of layers with the same name before it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredLayer {
    pub name: Arc<str>,
    /// `None`: unchanged, or now in a new layer.
    pub start: Option<Timestamp>,
    pub end: Option<Timestamp>,
    /// In the order of their turns.
    pub users: Vec<EmailFingerprint>,
    /// Start of a turn of the first user.
    pub rotation_virtual_start: Timestamp,
    /// Length of a turn.
    pub turn: Duration,
    /// When it serves; empty: always.
    pub restrictions: Vec<Restriction>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub working_days: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<Arc<str>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredPolicy {
    /// Identifies the policy.
    pub name: Arc<str>,
    /// All but the name, the levels and the teams.
    pub change: PolicyChange,
    pub levels: Vec<DesiredLevel>,
    /// Names of all teams that own it; `None`: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<Arc<str>>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredLevel {
    /// Time to wait for an acknowledgement.
    pub delay: Duration,
    pub targets: Vec<DesiredTarget>,
    /// Which of the targets are paged.
    pub strategy: Strategy,
    /// Team channels in which it posts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<Arc<str>>,
}

/// Whom a level pages.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DesiredTarget {
    User(EmailFingerprint),
    /// Whoever is on call in this schedule.
    Schedule(Arc<str>),
    /// From format 7.
    Team(Arc<str>),
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredService {
    /// Identifies the service.
    pub name: Arc<str>,
    /// All but the name and the policy.
    pub change: ServiceChange,
    /// Name of the policy.
    pub escalation_policy: Arc<str>,
    /// Integrations to add or change. Others stay.
    pub integrations: Option<Vec<DesiredIntegration>>,
    /// All event rules of the service.
    pub rules: Option<Vec<DesiredRule>>,
}

/// An integration, identified by its key or, if that is generated, by its name and the number of integrations with the
/// same name before it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredIntegration {
    pub name: Arc<str>,
    /// PagerDuty's type.
    pub kind: Arc<str>,
    pub routing_key: RoutingKey,
    /// Whether the key was generated; an existing one may stay instead.
    #[serde(rename = "drawn")]
    pub is_key_generated: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub setup: IntegrationSetup,
    /// `None`: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vendor: Option<ObjectId>,
}

/// A heartbeat without the recorded state.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredHeartbeat {
    /// Identifies the heartbeat.
    pub name: Arc<str>,
    /// Name of the service that gets its incidents. It cannot change.
    pub service: Arc<str>,
    /// Part of the address for pings.
    pub key: RoutingKey,
    /// Whether the key was generated; an existing one may stay instead.
    #[serde(rename = "drawn")]
    pub is_key_generated: bool,
    /// All but the name.
    pub change: HeartbeatChange,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredRule {
    /// The rule, without the service that it routes to.
    pub rule: Rule,
    /// Name of that service.
    pub route: Option<Arc<str>>,
}

/// A maintenance window, identified by its description among those that are not over, and by the number of windows with
/// the same description before it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredWindow {
    pub description: Arc<str>,
    /// Number of windows with the same description before it.
    pub nth: usize,
    /// Names of services.
    pub services: Vec<Arc<str>>,
    /// All other fields. A `start` of `None`: unchanged, or now in a new window.
    pub change: WindowChange,
}

/// An object, identified by its name, and by the number of objects with the same name before it.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredObject {
    /// Number of objects with the same name before it.
    #[serde(default)]
    pub nth: usize,
    /// The ids in it are placeholders.
    pub object: Box<StoredObject>,
    /// The objects that it refers to, in the order of these ids: kind and name, of users the e-mail's fingerprint.
    pub references: Vec<(Kind, Arc<str>)>,
}

/// An object to delete. While something uses it, the whole command is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Deletion {
    User(UserId),
    /// With the notification rules that use it.
    ContactMethod(UserId, ContactMethodId),
    /// Rejected while it owns policies or schedules.
    Team(TeamId),
    Schedule(ScheduleId),
    Policy(PolicyId),
    Service(ServiceId),
    /// Its routing key becomes unknown.
    Integration(ServiceId, IntegrationId),
    /// Rejected while its incident is open.
    Heartbeat(HeartbeatId),
    Window(MaintenanceWindowId),
    /// An object of a kind that has no variant of its own. Rejected while another one refers to it.
    Object(Kind, ObjectId),
}
