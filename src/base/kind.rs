//! The kinds of configuration objects, and their names in the API, in prose and on the command line.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::VariantArray;

/// PagerDuty's type name for integrations that accept events. This is the default integration type.
pub const EVENTS_V2: &str = "events_api_v2_inbound_integration";

/// A kind of configuration object. `pd apply` creates objects in the order of their kinds and deletes them in
/// reverse order, because each kind refers only to itself or to earlier kinds.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, VariantArray, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    User,
    Team,
    Schedule,
    TeamChannel,
    Policy,
    Service,
    Heartbeat,
    EventRule,
    Window,
    Webhook,
    Forward,
    BusinessService,
    Tag,
    Calendar,
    Feed,
    Token,
    /// Priorities are built in.
    Priority,
}

/// The names by which a kind is known in different contexts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Names {
    /// The name used in API objects, in audit records, and before the ID in `-o name`, such as `escalation_policy`.
    pub singular: &'static str,
    /// The name used in URL paths and lists, such as `escalation_policies`.
    pub plural: &'static str,
    /// The name used in sentences, such as `escalation policy`.
    pub label: &'static str,
    /// The subcommand in `pd COMMAND list`, or `None` if this kind can only be listed through the API.
    pub command: Option<&'static str>,
    /// The placeholder for command-line arguments of this kind, such as `POLICY`.
    pub placeholder: &'static str,
}

impl Kind {
    pub const ALL: &'static [Self] = Self::VARIANTS;

    pub const fn names(self) -> Names {
        let (singular, plural, label, command, placeholder) = match self {
            Self::User => ("user", "users", "user", "user", "USER"),
            Self::Team => ("team", "teams", "team", "team", "TEAM"),
            Self::TeamChannel => ("team_channel", "team_channels", "team channel", "channel", "TEAM_CHANNEL"),
            Self::Schedule => ("schedule", "schedules", "schedule", "schedule", "SCHEDULE"),
            Self::Policy => {
                ("escalation_policy", "escalation_policies", "escalation policy", "policy", "POLICY")
            }
            Self::Service => ("service", "services", "service", "service", "SERVICE"),
            Self::Heartbeat => ("heartbeat", "heartbeats", "heartbeat", "heartbeat", "HEARTBEAT"),
            Self::EventRule => ("event_rule", "event_rules", "event rule", "rule", "RULE"),
            Self::Window => {
                ("maintenance_window", "maintenance_windows", "maintenance window", "maintenance", "WINDOW")
            }
            Self::Webhook => (
                "webhook_subscription",
                "webhook_subscriptions",
                "webhook subscription",
                "webhook",
                "WEBHOOK",
            ),
            Self::Forward => ("forward", "forwards", "forward", "forward", "FORWARD"),
            Self::BusinessService => (
                "business_service",
                "business_services",
                "business service",
                "business-service",
                "BUSINESS_SERVICE",
            ),
            Self::Tag => ("tag", "tags", "tag", "", "TAG"),
            Self::Calendar => ("calendar", "calendars", "calendar", "calendar", "CALENDAR"),
            Self::Feed => ("feed", "feeds", "feed", "feed", "FEED"),
            Self::Token => ("token", "tokens", "API token", "key", "TOKEN"),
            Self::Priority => ("priority", "priorities", "priority", "", "PRIORITY"),
        };
        let command = if command.is_empty() { None } else { Some(command) };
        Names { singular, plural, label, command, placeholder }
    }

    /// Looks up a kind by the plural name that URL paths use.
    pub fn from_plural(plural: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.names().plural == plural)
    }
}
