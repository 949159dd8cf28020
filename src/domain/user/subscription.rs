//! What users subscribe to once and for all: status updates, and the weekly report.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::User;
use crate::id::{ServiceId, TeamId, UserId};
use crate::span::Span;

/// The report is due so long after the beginning of Monday.
pub(crate) const DUE_AFTER: Duration = Duration::from_hours(8);
/// Weeks that end closer together are the same one, in another time zone.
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

/// Which incidents it is about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    All,
    Service(ServiceId),
    Team(TeamId),
}

impl User {
    pub fn scopes(&self, topic: Topic) -> impl Iterator<Item = Scope> {
        self.preferences.subscriptions.iter().filter(move |it| it.topic == topic).map(|it| it.scope)
    }
}

/// The figures of a week. Lists begin with the largest, and are short.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct WeeklyReport {
    pub week: Span,
    pub incidents: u64,
    pub services: Vec<ServiceWeek>,
    pub people: Vec<PersonWeek>,
    /// Titles of alerts that came more than once, with their numbers of incidents.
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
    /// From 22:00 to 06:00 by the user's own clock.
    pub at_night: usize,
}
