//! Event rules: what is done with an event before it becomes, or joins, an alert.
//!
//! The global rules apply first, then those of the event's service. In each list all rules whose condition holds apply,
//! in order, and each sees the changes of those before it. Only a global rule can route, and only once: a routed event
//! continues with the rules of its new service, so it cannot go round in a circle.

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

/// Maximum length of a list.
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
    /// Unique in its list, 1 to 100 characters.
    pub name: Arc<str>,
    /// `None`: it always applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<Condition>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    /// Skip the rules after it in its list when it applies.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stop: bool,
    #[serde(default)]
    pub actions: Actions,
    /// Only record what it would do.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shadow: bool,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Actions {
    /// Only count the event.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub drop: bool,
    /// Record the alert, but page nobody.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suppress: bool,
    /// Page only if the alert still fires after this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pause: Option<Duration>,
    /// Move the event to another service. Global rules only.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub route: Option<ServiceId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<Severity>,
    /// Of its incident.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<PriorityId>,
    /// Fields to replace.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub set: BTreeMap<Field, Template>,
    /// Added to the incident that the event opens.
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

    /// The name in expressions.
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
    /// Only counted.
    Dropped,
    /// Recorded, and nobody is paged.
    Suppressed,
    /// For this long.
    Paused(Duration),
    Routed(ServiceId),
    Severity(Severity),
    /// Of its incident.
    Priority(PriorityId),
    /// A field was replaced.
    Set {
        field: Field,
        value: Arc<str>,
    },
    /// With this note.
    Noted(Arc<str>),
    /// None, but a shadow rule would have had these.
    Shadowed(Vec<RuleEffect>),
}

/// Fields of an alert that rules changed. `None`: unchanged.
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

/// Counts effects of a rule that no incident shows.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RuleCount {
    /// Number of events it dropped.
    pub dropped: u64,
    /// Number of events for which it could not be evaluated, and was skipped.
    pub failed: u64,
    /// The latest error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<Arc<str>>,
    /// When the latest event was counted.
    pub last_at: Timestamp,
    /// The latest event that was counted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_event: Option<EventAddress>,
    /// Number of events that it matched as a shadow rule.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shadowed: u64,
}

impl RuleCount {
    /// Adds later counts.
    pub fn add(&mut self, more: RuleCount) {
        self.dropped = self.dropped.saturating_add(more.dropped);
        self.shadowed = self.shadowed.saturating_add(more.shadowed);
        self.failed = self.failed.saturating_add(more.failed);
        self.last_failure = more.last_failure.or_else(|| self.last_failure.take());
        self.last_at = self.last_at.max(more.last_at);
        self.last_event = more.last_event.or(self.last_event);
    }
}
