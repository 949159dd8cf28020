//! Event rules, which process an event before it creates or joins an alert.
//!
//! The global rules apply first, followed by the rules of the event's service. Within each list, matching rules
//! apply in order, and each rule sees the changes made by earlier ones. Only a global rule can route an event, and
//! an event is routed at most once. A routed event continues with the rules of its new service, so routing cannot
//! loop.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::expression::{Condition, Template};
use super::{EventAddress, Severity};
use crate::id::{PriorityId, ServiceId};

/// Maximum number of rules in one list.
pub(crate) const RULES_MAX: usize = 200;
pub const NAME_CHARS_MAX: usize = 100;
pub const PAUSE_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// Which events a list of rules applies to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RuleScope {
    Global,
    Service(ServiceId),
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Rule {
    /// A name of 1 to 100 characters that is unique within the rule's list.
    pub name: Arc<str>,
    /// The condition to match, or `None` if the rule always applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<Condition>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    /// Whether to skip the remaining rules in the list when this rule applies.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stop: bool,
    #[serde(default)]
    pub actions: Actions,
    /// Whether to only record what the rule would do, without applying its actions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shadow: bool,
    /// Whether a global rule also applies to protected teams. Only admins can set this. Added in format 8.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub include_protected_teams: bool,
}

impl Rule {
    pub fn is_active(&self) -> bool {
        !self.disabled && !self.shadow
    }

    /// Whether the alerts that match page no one.
    pub fn silences(&self) -> bool {
        self.is_active() && (self.actions.drop || self.actions.suppress)
    }
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Actions {
    /// Discard the event, keeping only a count.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub drop: bool,
    /// Record the alert, but page nobody.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suppress: bool,
    /// Page only if the alert is still firing after this delay.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pause: Option<Duration>,
    /// Move the event to another service. Global rules only.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub route: Option<ServiceId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<Severity>,
    /// The priority to set on the incident.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<PriorityId>,
    /// Fields to replace.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub set: BTreeMap<Field, Template>,
    /// A note to add to the incident that the event opens.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<Template>,
}

/// A field that a rule can set.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Field {
    DedupKey,
    Summary,
    Source,
    Component,
    Group,
    Class,
}

impl Field {
    pub const ALL: [Field; 6] =
        [Self::DedupKey, Self::Summary, Self::Source, Self::Component, Self::Group, Self::Class];

    /// Returns the field's name as used in expressions.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Identifies a rule.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct RuleRef {
    pub scope: RuleScope,
    pub name: Arc<str>,
}

impl fmt::Display for RuleRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.scope {
            RuleScope::Global => write!(f, "global rule `{}`", self.name),
            RuleScope::Service(_) => write!(f, "rule `{}`", self.name),
        }
    }
}

/// What a rule did to an event.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RuleEffect {
    /// The event was counted and then discarded.
    Dropped,
    /// The alert was recorded without paging anyone.
    Suppressed,
    /// Paging was delayed by this duration.
    Paused(Duration),
    Routed(ServiceId),
    Severity(Severity),
    /// The incident's priority was set.
    Priority(PriorityId),
    /// A field was replaced.
    Set {
        field: Field,
        value: Arc<str>,
    },
    /// This note was added to the incident.
    Noted(Arc<str>),
    /// The rule is in shadow mode and changed nothing, but would have had these effects.
    Shadowed(Vec<RuleEffect>),
}

/// The alert fields that rules have changed. A field is `None` if it is unchanged.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AmendedFields {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<Severity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub component: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub class: Option<Arc<str>>,
}

/// Counts the effects of a rule that do not appear on any incident.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RuleCount {
    /// Number of events that the rule dropped.
    pub dropped: u64,
    /// Number of events for which the rule was skipped because it could not be evaluated.
    pub failed: u64,
    /// The latest error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<Arc<str>>,
    /// When an event was last counted.
    pub last_at: Timestamp,
    /// The latest event that was counted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_event: Option<EventAddress>,
    /// Number of events that the rule matched in shadow mode.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shadowed: u64,
}

impl RuleCount {
    /// Adds the more recent counts in `more` to `self`.
    pub fn add(&mut self, more: RuleCount) {
        self.dropped = self.dropped.saturating_add(more.dropped);
        self.shadowed = self.shadowed.saturating_add(more.shadowed);
        self.failed = self.failed.saturating_add(more.failed);
        self.last_failure = more.last_failure.or_else(|| self.last_failure.take());
        self.last_at = self.last_at.max(more.last_at);
        self.last_event = more.last_event.or(self.last_event);
    }
}
