//! The figures that the web app charts over time and by team.

use std::ops::Range;
use std::time::Duration;

use super::noise::is_action;
use super::services::ResponseStats;
use super::{pages, percentile};
use crate::incident::Incident;
use crate::state::State;

/// The hours of the day in which a page does not count as a night page.
const DAYTIME: Range<i8> = 6..22;

/// Totals for a set of incidents.
#[derive(Clone, Debug, Default)]
pub struct Totals {
    pub incidents: usize,
    pub pages: usize,
    /// Pages that were sent at night in the recipient's time zone, on any day of the week.
    pub night_pages: usize,
    /// Incidents that paged someone, and were resolved without anyone doing more than acknowledging them.
    pub noisy: usize,
    to_acknowledge: Vec<Duration>,
}

impl Totals {
    pub fn of(state: &State, incident: &Incident) -> Self {
        let mut response = ResponseStats::default();
        response.add(incident);
        let local_hours =
            pages(incident).into_iter().map(|(user, at)| state.user_zone_at(user, at).civil(at).hour());
        let is_noisy = response.pages > 0 && !incident.is_open() && !incident.timeline.iter().any(is_action);
        Self {
            incidents: 1,
            pages: response.pages,
            night_pages: local_hours.filter(|hour| !DAYTIME.contains(hour)).count(),
            noisy: usize::from(is_noisy),
            to_acknowledge: response.to_acknowledge,
        }
    }

    pub fn add(&mut self, other: &Self) {
        self.incidents += other.incidents;
        self.pages += other.pages;
        self.night_pages += other.night_pages;
        self.noisy += other.noisy;
        self.to_acknowledge.extend(&other.to_acknowledge);
    }

    pub fn median_to_acknowledge(&self) -> Option<Duration> {
        percentile(&mut self.to_acknowledge.clone(), 50)
    }
}
