//! The desired configuration. It refers to objects by name instead of by ID, so that the same configuration file
//! can be applied to another installation.
//!
//! A user is identified by the fingerprint of their email address, and every other object by its name. The desired
//! state is compared with the current state when the command is decided, so repeating a command changes nothing.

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

/// The fingerprint of an email address, which identifies a user.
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
    /// An object of a kind that has no dedicated variant.
    Object(Box<DesiredObject>),
    Gone(Deletion),
    /// A new name for an object that is identified by name.
    Renamed(Kind, ObjectId, Arc<str>),
    /// A team's parent. It is set separately from the team, because the parent may be defined later in the file.
    TeamParent {
        team: Arc<str>,
        parent: Option<Arc<str>>,
    },
    /// All dependencies of a service or business service, by kind and name. They are set separately from the
    /// service, because the supporting services may be defined later in the file.
    Dependencies {
        dependent: (Kind, Arc<str>),
        supporting: Vec<(Kind, Arc<str>)>,
    },
    /// Who is on call in the named schedule during `range`. The shifts must not overlap.
    Shifts {
        schedule: Arc<str>,
        range: crate::span::Span,
        shifts: Vec<crate::on_call::schedule::changes::NewOverride>,
    },
}

/// The desired state of a user. A field that is `None` is left unchanged, so that users can manage that setting
/// themselves.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredUser {
    /// The key that seals the user's data. An existing user keeps their key, and a new user gets a newly generated
    /// one.
    pub key: SealedKey,
    /// Identifies the user.
    pub email: Sealed,
    /// 1 to 100 characters.
    pub name: Arc<str>,
    /// A new user without one gets the account's default role.
    pub role: Option<Role>,
    /// An IANA time zone. Defaults to UTC for a new user.
    pub time_zone: Option<Arc<str>>,
    pub job_title: Option<Arc<str>>,
    pub description: Option<Arc<str>>,
    /// A color name.
    pub color: Option<Arc<str>>,
    /// Contact methods to add or update, identified by channel and address. Contact methods that are not listed are
    /// kept.
    pub contact_methods: Option<Vec<NewContactMethod>>,
    /// The user's complete list of notification rules.
    pub notification_rules: Option<Vec<DesiredNotificationRule>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredNotificationRule {
    #[serde(default, skip_serializing_if = "is_default")]
    pub on: Occasion,
    /// The urgency of the incidents that the rule applies to. Always high for shift notifications.
    pub urgency: Urgency,
    /// How long after the page, or before the shift change, to notify.
    pub delay: Duration,
    pub channel: Channel,
    /// Fingerprint of the address.
    pub address: Arc<str>,
}

/// The desired state of a team. The policies and schedules that it owns are not listed here, because they name
/// their owning teams themselves.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredTeam {
    /// Identifies the team.
    pub name: Arc<str>,
    pub description: Option<Arc<str>>,
    /// `None` leaves it unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_role: Option<TeamRole>,
    /// The complete list of members, or `None` to leave it unchanged.
    pub members: Option<Vec<DesiredMember>>,
    /// How long before each shift to send a test page to the incoming user, or `None` to disable test pages.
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
    /// All layers, from lowest to highest precedence. Existing layers that are not listed end immediately.
    pub layers: Vec<DesiredLayer>,
    /// The names of all owning teams, or `None` to leave them unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<Arc<str>>>,
}

/// A layer, identified by its name and by its position among layers with the same name.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredLayer {
    pub name: Arc<str>,
    /// When the layer starts. `None` leaves an existing layer's start unchanged, and starts a new layer now.
    pub start: Option<Timestamp>,
    pub end: Option<Timestamp>,
    /// The users, in rotation order.
    pub users: Vec<EmailFingerprint>,
    /// The reference point of the rotation: the start time of any of the first user's shifts.
    pub rotation_virtual_start: Timestamp,
    /// The length of one shift.
    pub turn: Duration,
    /// The times at which the layer is active. Empty if it is always active.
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
    /// All fields except the name, the levels and the teams.
    pub change: PolicyChange,
    pub levels: Vec<DesiredLevel>,
    /// The names of all owning teams, or `None` to leave them unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<Arc<str>>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredLevel {
    /// How long to wait for an acknowledgment.
    pub delay: Duration,
    pub targets: Vec<DesiredTarget>,
    /// Which of the targets are paged.
    pub strategy: Strategy,
    /// The team channels that this level posts to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub channels: Vec<Arc<str>>,
}

/// Who a level pages.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DesiredTarget {
    User(EmailFingerprint),
    /// Whoever is on call in this schedule.
    Schedule(Arc<str>),
    /// All responders in this team. Added in format 7.
    Team(Arc<str>),
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredService {
    /// Identifies the service.
    pub name: Arc<str>,
    /// All fields except the name and the policy.
    pub change: ServiceChange,
    /// Name of the policy.
    pub escalation_policy: Arc<str>,
    /// Integrations to add or update. Integrations that are not listed are kept.
    pub integrations: Option<Vec<DesiredIntegration>>,
    /// The service's complete list of event rules.
    pub rules: Option<Vec<DesiredRule>>,
}

/// An integration, identified by its routing key. If the key is generated, the integration is instead identified by
/// its name and by its position among integrations with the same name.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredIntegration {
    pub name: Arc<str>,
    /// PagerDuty's name for the integration type.
    pub kind: Arc<str>,
    pub routing_key: RoutingKey,
    /// Whether the key was generated, in which case an existing key may be kept instead.
    #[serde(rename = "drawn")]
    pub is_key_generated: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub setup: IntegrationSetup,
    /// The vendor, or `None` to leave it unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vendor: Option<ObjectId>,
}

/// A heartbeat's configuration, without its recorded state.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredHeartbeat {
    /// Identifies the heartbeat.
    pub name: Arc<str>,
    /// The name of the service on which the heartbeat opens incidents. It cannot be changed.
    pub service: Arc<str>,
    /// The key in the ping URL.
    pub key: RoutingKey,
    /// Whether the key was generated, in which case an existing key may be kept instead.
    #[serde(rename = "drawn")]
    pub is_key_generated: bool,
    /// All fields except the name.
    pub change: HeartbeatChange,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredRule {
    /// The rule, without the service that it routes to.
    pub rule: Rule,
    /// The name of the service that the rule routes to.
    pub route: Option<Arc<str>>,
}

/// A maintenance window, identified by its description and by its position among windows with the same description.
/// Windows that have ended are ignored.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredWindow {
    pub description: Arc<str>,
    /// Number of earlier windows with the same description.
    pub nth: usize,
    /// Names of services.
    pub services: Vec<Arc<str>>,
    /// All other fields. A `start` of `None` leaves an existing window's start unchanged, and starts a new window
    /// now.
    pub change: WindowChange,
}

/// An object, identified by its name and by its position among objects with the same name.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct DesiredObject {
    /// Number of earlier objects with the same name.
    #[serde(default)]
    pub nth: usize,
    /// The object. The IDs in it are placeholders.
    pub object: Box<StoredObject>,
    /// The objects that the placeholder IDs in `object` stand for, in the same order. Each is given by kind and
    /// name, or by email fingerprint for a user.
    pub references: Vec<(Kind, Arc<str>)>,
}

/// An object to delete. If the object is still in use, the whole command is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Deletion {
    User(UserId),
    /// Also deletes the notification rules that use the contact method.
    ContactMethod(UserId, ContactMethodId),
    /// Rejected while the team owns policies or schedules.
    Team(TeamId),
    Schedule(ScheduleId),
    Policy(PolicyId),
    Service(ServiceId),
    /// The integration's routing key stops being accepted.
    Integration(ServiceId, IntegrationId),
    /// Rejected while the heartbeat has an open incident.
    Heartbeat(HeartbeatId),
    Window(MaintenanceWindowId),
    /// An object of a kind that has no dedicated variant. Rejected while another object refers to it.
    Object(Kind, ObjectId),
}

impl Deletion {
    /// Returns the object that is deleted, or that loses one of its parts.
    pub fn object(self) -> (Kind, ObjectId) {
        match self {
            Self::User(id) | Self::ContactMethod(id, _) => (Kind::User, id.object_id()),
            Self::Team(id) => (Kind::Team, id.object_id()),
            Self::Schedule(id) => (Kind::Schedule, id.object_id()),
            Self::Policy(id) => (Kind::Policy, id.object_id()),
            Self::Service(id) | Self::Integration(id, _) => (Kind::Service, id.object_id()),
            Self::Heartbeat(id) => (Kind::Heartbeat, id.object_id()),
            Self::Window(id) => (Kind::Window, id.object_id()),
            Self::Object(kind, id) => (kind, id),
        }
    }
}
