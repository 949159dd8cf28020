//! What users subscribe to once and for all: status updates, and the weekly report.

use std::sync::Arc;
use std::time::Duration;

use jiff::ToSpan as _;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use serde::{Deserialize, Serialize};

use super::id::{ServiceId, TeamId, UserId};
use super::incident::Incident;
use super::incidents::state::State;
use super::schedule::Span;
use super::user::User;

/// The report is due so long after the beginning of Monday.
const DUE_AFTER: Duration = Duration::from_hours(8);
/// Weeks that end closer together are the same one, in another time zone.
const SAME_WEEK: Duration = Duration::from_hours(3 * 24);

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

impl Scope {
    /// Whether its service or team exists.
    pub fn exists(self, state: &State) -> bool {
        match self {
            Self::All => true,
            Self::Service(id) => state.services.contains_key(&id),
            Self::Team(id) => state.teams.contains_key(&id),
        }
    }

    fn has(self, state: &State, incident: &Incident) -> bool {
        incident.scopes().any(|(service, policy)| match self {
            Self::All => true,
            Self::Service(id) => service == id,
            Self::Team(id) => state.teams.get(&id).is_some_and(|team| team.policies.contains(&policy)),
        })
    }
}

impl User {
    pub fn scopes(&self, topic: Topic) -> impl Iterator<Item = Scope> {
        self.preferences.subscriptions.iter().filter(move |it| it.topic == topic).map(|it| it.scope)
    }

    pub fn subscribes_to(&self, topic: Topic, state: &State, incident: &Incident) -> bool {
        self.scopes(topic).any(|scope| scope.has(state, incident))
    }

    /// The last week by the user's own clock, if its report is due and was not sent.
    pub fn week_to_report(&self, state: &State, now: Timestamp) -> Option<Span> {
        self.scopes(Topic::WeeklyReport).find(|scope| scope.exists(state))?;
        let zone = Zone::named_or_utc(&self.time_zone);
        let day = zone.civil(now.minus(DUE_AFTER)).date();
        let monday = day.saturating_sub(i64::from(day.weekday().to_monday_zero_offset()).days());
        let week = Span {
            start: zone.instant(monday.saturating_sub(7.days()).into()),
            end: zone.instant(monday.into()),
        };
        state
            .weekly_reports
            .get(&self.id)
            .is_none_or(|sent| sent.week.end.plus(SAME_WEEK) < week.end)
            .then_some(week)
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
