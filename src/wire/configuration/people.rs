//! Users, teams and team channels in configuration files.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DurationValue;

/// A user, identified by email address.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "UserInFile")]
pub struct User {
    /// The address that the user signs in with. Other objects refer to the user by this address.
    pub email: String,
    /// The user's display name.
    pub name: String,
    /// The role that determines the user's permissions. `manager` is the same as `user`, and `responder` is the same
    /// as `limited_user`. Default: unchanged, or the account's default role (initially `user`) for a new user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// An IANA time zone, such as `Europe/Berlin`. Default: unchanged, or `UTC` for a new user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// The job title in the user's profile. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job_title: Option<String>,
    /// Free text in the user's profile. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The name of the user's color in schedules. Default: unchanged, or `purple` for a new user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub color: Option<String>,
    /// The addresses at which the user can be reached. Existing contact methods that are not listed are removed
    /// only by `--prune`. Default: unchanged, or `email` with the label `Default` for a new user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contact_methods: Option<Vec<ContactMethod>>,
    /// When to notify the user, and through which contact method. The list replaces all of the user's rules.
    /// Default: unchanged. A new user is paged immediately through their first contact method.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notification_rules: Option<Vec<NotificationRule>>,
}

impl User {
    /// Returns a new user who is named after their address, and receives every page there.
    pub fn paged_by_email(email: &str, zone: &str) -> Self {
        let name = email.split('@').next().unwrap_or_default().to_owned();
        let mut user =
            Self { email: email.to_owned(), name, time_zone: Some(zone.to_owned()), ..Self::default() };
        for urgency in ["high", "low"] {
            user.add_notification_rule("email", email, urgency, None);
        }
        user
    }

    pub fn add_high_urgency_methods(&mut self, phone: Option<&str>, ntfy: Option<&str>) {
        for (kind, address, delay) in
            [("ntfy", ntfy, None), ("sms", phone, None), ("phone", phone, Some("2m"))]
        {
            // Skip blank addresses, because a script may pass an empty variable for a user who has no phone.
            if let Some(address) = address.filter(|address| !address.trim().is_empty()) {
                self.add_notification_rule(kind, address, "high", delay);
            }
        }
    }

    pub fn add_notification_rule(&mut self, kind: &str, address: &str, urgency: &str, delay: Option<&str>) {
        let methods = self.contact_methods.get_or_insert_default();
        if !methods.iter().any(|method| method.kind == kind && method.address == address) {
            methods.push(ContactMethod {
                kind: kind.to_owned(),
                address: address.to_owned(),
                ..ContactMethod::default()
            });
        }
        self.notification_rules.get_or_insert_default().push(NotificationRule {
            urgency: urgency.to_owned(),
            contact_method: format!("{kind} {address}"),
            delay: delay.map(|text| DurationValue::Text(text.to_owned())),
            ..NotificationRule::default()
        });
    }
}

/// A contact method, identified by its type and address.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ContactMethodInFile")]
pub struct ContactMethod {
    /// The notification channel.
    #[serde(rename = "type")]
    pub kind: String,
    /// The name that notification rules use for this contact method, such as `Work`. Default: the type.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub label: String,
    /// The destination on that channel, such as an email address, a phone number or a URL.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub address: String,
    /// The country calling code, such as `49`, for a phone number that is written without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub country_code: Option<u16>,
    /// Send shortened messages. Only for the `email` type.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub send_short_email: bool,
    /// The signing secret of a `webhook`, or the access token of an `ntfy` topic. Never exported. Default:
    /// unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

/// A rule that determines when a user is notified, and through which contact method.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "NotificationRuleInFile")]
pub struct NotificationRule {
    /// The event that triggers the notification. `shift_start`, `shift_end` and `handoff` (both of them) are shift
    /// rules. Default: `page`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// The incident urgency that the rule applies to. Required, except in shift rules, where it is not allowed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub urgency: String,
    /// The label of a contact method, or its type and address, such as `email ann@example.org`.
    pub contact_method: String,
    /// How long to wait before notifying the user, such as `5m`. Not allowed in shift rules. Default: `0s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay: Option<DurationValue>,
    /// How long before the shift starts or ends to notify the user, up to `48h`. Only in shift rules. Default:
    /// `0s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<DurationValue>,
}

/// A team, identified by its name. Schedules and escalation policies list the teams that they belong to.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TeamInFile")]
pub struct Team {
    /// The team's unique name.
    pub name: String,
    /// Free text that describes the team.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The name of the parent team.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<String>,
    /// The highest role of non-members. `responder` and `observer` protect the team. Only admins can change it.
    /// Default: unchanged, or `manager` for a new team.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_role: Option<String>,
    /// The team's members. The list replaces all existing members. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<Member>>,
    /// How long before each shift the incoming user receives a test page, up to `48h`. Default: no test pages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_before_shift: Option<DurationValue>,
}

/// A member of a team.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "MemberInFile")]
pub struct Member {
    /// The user's email address.
    pub user: String,
    /// The member's role in the team. Observers are not paged when an escalation level targets the team. Default:
    /// `manager`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
}

/// A shared destination, such as a Slack channel, identified by its name. Escalation levels can post to it.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TeamChannelInFile")]
pub struct TeamChannel {
    /// The unique name that escalation levels refer to.
    pub name: String,
    /// The notification channel.
    #[serde(rename = "type")]
    pub kind: String,
    /// The destination on that channel, such as a Slack channel ID or an email address.
    pub address: String,
    /// The access token of an ntfy topic. Never exported. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// The names of the schedules whose handoffs are announced here.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub handoffs: Vec<String>,
    /// The name of the team that owns the channel, or `""` for none. Default: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<String>,
    /// The names of the schedules whose on-call users the topic and the user group show. Slack only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub on_call: Vec<String>,
    /// Whether to leave the channel's topic alone, so that only the user group follows `on_call`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_topic: bool,
    /// The handle of the Slack user group whose members are the on-call users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_group: Option<String>,
}
