//! Users.

use pd_base::fields::present;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use strum::VariantArray;

use super::contact_method::ContactMethod;
use super::envelope::named;
use super::notification_rule::{HandoffRule, NotificationRule, StatusRule};
use super::reference::{Linked, Reference, headed};
use crate::tolerant::OrUnknown;

#[derive(
    Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, VariantArray, strum::IntoStaticStr, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Role {
    Owner,
    Admin,
    User,
    LimitedUser,
    Observer,
    ReadOnlyUser,
    ReadOnlyLimitedUser,
    RestrictedAccess,
}

/// A user.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct User {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub email: String,
    pub role: OrUnknown<Role>,
    pub time_zone: String,
    pub color: Option<String>,
    pub job_title: Option<String>,
    pub description: Option<String>,
    pub avatar_url: Option<String>,
    pub created_at: Option<String>,
    pub billed: bool,
    pub invitation_sent: bool,
    pub teams: Vec<Reference>,
    pub contact_methods: Vec<Linked<ContactMethod>>,
    pub notification_rules: Vec<Linked<NotificationRule>>,
    /// Present only with `include[]=notification_rules`. Embedding these rules is a `pd` extension.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub oncall_handoff_notification_rules: Vec<HandoffRule>,
    /// Present only with `include[]=notification_rules`. A `pd` extension.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub status_change_notification_rules: Vec<StatusRule>,
    pub coordinated_incidents: Vec<Reference>,
}

named! { Kind::User: User, UserUpdate; }
headed!(User);

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct UserUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub color: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub job_title: Option<Option<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<String>>,
    /// Must be empty for a new user, and ignored in an update. Contact methods have their own endpoints.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub contact_methods: Option<Vec<Value>>,
    /// Must be empty for a new user, and ignored in an update. Notification rules have their own endpoints.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::empty::omitted")]
    pub notification_rules: Option<Vec<Value>>,
}

/// The user who is paged when an escalation reaches nobody else. A `pd` extension.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct LastResort {
    pub user: Reference,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LastResortUpdate {
    pub user: super::reference::ReferenceInput,
}

named! { LastResort: "last_resort", "last_resorts"; }
named! { LastResortUpdate: "last_resort", "last_resorts"; }

/// The role of users who are created without one. A `pd` extension.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct DefaultUserRole {
    pub role: OrUnknown<Role>,
    /// Whether an admin has chosen the role. If not, it is `user`, and `POST /invitations` uses `limited_user`.
    pub is_set: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DefaultUserRoleUpdate {
    /// Any role except `owner` and `admin`.
    pub role: Role,
}

named! { DefaultUserRole: "default_user_role", "default_user_roles"; }
named! { DefaultUserRoleUpdate: "default_user_role", "default_user_roles"; }

/// The roles that have two names: the one that people see, as in PagerDuty's web app, and the one in the API.
pub const ROLE_SYNONYMS: [(&str, &str); 2] = [("responder", "limited_user"), ("manager", "user")];

/// Returns the name that people see for a role's API name.
pub fn role_label(role: &str) -> &str {
    ROLE_SYNONYMS.iter().find(|(_, name)| *name == role).map_or(role, |(label, _)| label)
}
