//! Users' ongoing subscriptions to status updates and the weekly report.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::User;
use crate::id::{ServiceId, TeamId, UserId};
use crate::span::Span;

/// How long after 00:00 on Monday the weekly report is due.
pub(crate) const DUE_AFTER: Duration = Duration::from_hours(8);
/// Two report weeks whose ends are at most this far apart are treated as the same week, seen from different time
/// zones.
pub(crate) const SAME_WEEK: Duration = Duration::from_hours(3 * 24);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Subscription {
    pub topic: Topic,
    pub scope: Scope,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Topic {
    StatusUpdates,
    WeeklyReport,
}

/// The incidents that a subscription covers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    All,
    Service(ServiceId),
    Team(TeamId),
}

impl User {
    pub fn scopes(&self, topic: Topic) -> impl Iterator<Item = Scope> {
        self.preferences
            .subscriptions
            .iter()
            .filter(move |subscription| subscription.topic == topic)
            .map(|subscription| subscription.scope)
    }
}

/// Statistics for one week. The lists are short and sorted with the largest first.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct WeeklyReport {
    pub week: Span,
    pub incidents: u64,
    pub services: Vec<ServiceWeek>,
    pub people: Vec<PersonWeek>,
    /// The titles of alerts that fired more than once, each with its number of incidents.
    pub repeated: Vec<(Arc<str>, u64)>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ServiceWeek {
    pub name: Arc<str>,
    pub incidents: u64,
    pub median_to_acknowledge: Option<Duration>,
    pub median_to_resolve: Option<Duration>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PersonWeek {
    pub user: UserId,
    pub interruptions: usize,
    /// Number of interruptions between 22:00 and 06:00 in the user's time zone.
    pub at_night: usize,
}
