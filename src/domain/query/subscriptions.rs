//! Matches users' subscriptions against incidents, and determines when a weekly report is due.

use jiff::ToSpan as _;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use crate::incident::Incident;
use crate::span::Span;
use crate::state::State;
use crate::user::User;
use crate::user::subscription::{DUE_AFTER, SAME_WEEK, Scope, Topic};

impl Scope {
    /// Whether the scope's service or team exists.
    pub fn exists(self, state: &State) -> bool {
        match self {
            Self::All => true,
            Self::Service(id) => state.services.contains_key(&id),
            Self::Team(id) => state.teams.contains_key(&id),
        }
    }

    fn includes(self, state: &State, incident: &Incident) -> bool {
        incident.scopes().any(|(service, policy)| match self {
            Self::All => true,
            Self::Service(id) => service == id,
            Self::Team(id) => state.teams.get(&id).is_some_and(|team| team.policies.contains(&policy)),
        })
    }
}

impl User {
    pub fn subscribes_to(&self, topic: Topic, state: &State, incident: &Incident) -> bool {
        self.scopes(topic).any(|scope| scope.includes(state, incident))
    }

    /// Returns the previous week in the user's time zone, if its report is due and has not been sent.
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
