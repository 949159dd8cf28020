//! Notification rules. Each rule says which contact method to notify, and after what delay.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::contact_method::ContactMethod;
use super::envelope::named;
use super::incident::Urgency;
use super::reference::{Linked, Reference, ReferenceInput, headed};
use crate::tolerant::OrUnknown;

/// A rule that determines which contact method is notified of a page, and after what delay. Unlike in other
/// references, the `type` of `contact_method` never ends in `_reference`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct NotificationRule {
    #[serde(flatten)]
    pub head: Reference,
    pub start_delay_in_minutes: u64,
    pub urgency: OrUnknown<Urgency>,
    pub contact_method: Linked<ContactMethod>,
}

named! { NotificationRule: "notification_rule", "notification_rules"; }
headed!(NotificationRule);

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NotificationRuleUpdate {
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_delay_in_minutes: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urgency: Option<Urgency>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contact_method: Option<ReferenceInput>,
}

named! { NotificationRuleUpdate: "notification_rule", "notification_rules"; }

/// A rule that notifies a user when their shift starts or ends.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct HandoffRule {
    pub id: String,
    pub handoff_type: OrUnknown<HandoffType>,
    pub notify_advance_in_minutes: u64,
    pub contact_method: Linked<ContactMethod>,
}

#[derive(Clone, PartialEq, Eq, Debug, Deserialize, JsonSchema)]
pub struct HandoffRuleUpdate {
    pub handoff_type: Option<HandoffType>,
    pub notify_advance_in_minutes: Option<u64>,
    pub contact_method: Option<ReferenceInput>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, strum::IntoStaticStr, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum HandoffType {
    Both,
    Oncall,
    Offcall,
}

/// A rule that notifies a user when someone else acknowledges or resolves their incident. A `pd` extension.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct StatusRule {
    pub id: String,
    pub status: OrUnknown<NewStatus>,
    pub urgency: OrUnknown<Urgency>,
    pub contact_method: Linked<ContactMethod>,
}

#[derive(Clone, PartialEq, Eq, Debug, Deserialize, JsonSchema)]
pub struct StatusRuleUpdate {
    pub status: Option<NewStatus>,
    pub urgency: Option<Urgency>,
    pub contact_method: Option<ReferenceInput>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, strum::IntoStaticStr, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum NewStatus {
    Acknowledged,
    Resolved,
}

named! {
    HandoffRule: "oncall_handoff_notification_rule", "oncall_handoff_notification_rules";
    HandoffRuleUpdate: "oncall_handoff_notification_rule", "oncall_handoff_notification_rules";
    StatusRule: "status_change_notification_rule", "status_change_notification_rules";
    StatusRuleUpdate: "status_change_notification_rule", "status_change_notification_rules";
}
