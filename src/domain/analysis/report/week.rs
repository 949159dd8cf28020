//! Aggregates a week's incidents for the weekly report.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use pd_base::time::Timestamp;

use super::{Noise, Services, interruptions, pages, percentile};
use crate::event::ellipsis;
use crate::id::UserId;
use crate::incident::Incident;
use crate::span::Span;
use crate::state::State;
use crate::user::subscription::{PersonWeek, ServiceWeek, WeeklyReport};

const ROWS_MAX: usize = 10;
const REPEATED_MAX: usize = 5;
const NAME_CHARS_MAX: usize = 80;

#[derive(Debug, Default)]
pub struct Week {
    services: Services,
    noise: Noise,
    pages: BTreeMap<UserId, Vec<Timestamp>>,
}

impl Week {
    /// Adds an incident. Incidents must be added in the order in which they were opened.
    pub fn add(&mut self, service: Arc<str>, incident: &Incident) {
        self.services.add(service.clone(), incident);
        self.noise.add(service, incident);
        for (user, at) in pages(incident) {
            self.pages.entry(user).or_default().push(at);
        }
    }

    pub fn report(self, state: &State, week: Span) -> WeeklyReport {
        let incidents = self.services.0.values().map(|stats| stats.incidents).sum();
        let services = self.services.0.into_iter().map(|(name, mut stats)| ServiceWeek {
            name: ellipsis(&name, NAME_CHARS_MAX),
            incidents: stats.incidents,
            median_to_acknowledge: percentile(&mut stats.to_acknowledge, 50),
            median_to_resolve: percentile(&mut stats.to_resolve, 50),
        });
        let people = self.pages.into_iter().map(|(user, pages)| {
            let hour = |at: Timestamp| state.user_zone_at(user, at).civil(at).hour();
            let times = interruptions(pages);
            let at_night = times.iter().filter(|at| !(6..22).contains(&hour(**at))).count();
            PersonWeek { user, interruptions: times.len(), at_night }
        });
        let repeated = self.noise.0.into_values().filter(|cost| cost.incidents > 1);
        let repeated = repeated.map(|cost| (ellipsis(&cost.title, NAME_CHARS_MAX), cost.incidents));
        WeeklyReport {
            week,
            incidents,
            services: largest(services, ROWS_MAX, |service| service.incidents),
            people: largest(people, ROWS_MAX, |person| person.interruptions),
            repeated: largest(repeated, REPEATED_MAX, |row| row.1),
        }
    }
}

fn largest<T, K: Ord>(rows: impl Iterator<Item = T>, count: usize, size: impl Fn(&T) -> K) -> Vec<T> {
    let mut rows = Vec::from_iter(rows);
    rows.sort_by_key(|row| Reverse(size(row)));
    rows.truncate(count);
    rows
}
