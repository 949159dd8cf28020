//! Calendars that are read again regularly. One that cannot be read keeps its absences.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::changes::ABSENCES_MAX;
use super::{Calendar, Span};
use crate::sealed::{Sealed, SealedKey};

/// Users are told when their calendar has failed for this long: a provider's bad hour is no news.
const TOLD_AFTER: Duration = Duration::from_hours(6);
/// Absences that have ended stay for reports, although files leave them out.
const ENDED_KEPT_FOR: Duration = Duration::from_hours(400 * 24);

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CalendarUrl {
    /// Seals the address, which often is the secret of a private calendar.
    pub key: SealedKey,
    pub address: Sealed,
    /// Of whole days.
    pub time_zone: Arc<str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<ReadFailure>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ReadFailure {
    pub since: Timestamp,
    /// The first, or that of which the users were told.
    pub reason: Arc<str>,
    pub is_told: bool,
}

impl Calendar {
    /// The calendar after its URL was read, or could not be; `None`: nothing changes.
    pub fn after_reading(&self, result: &Result<Vec<Span>, Arc<str>>, now: Timestamp) -> Option<Self> {
        let url = self.url()?;
        let mut absences = self.absences.clone();
        let failure = match (result, &url.failure) {
            (Ok(read), _) => {
                absences.retain(|span| span.end <= now && span.end > now.minus(ENDED_KEPT_FOR));
                absences.extend(read.iter().filter(|span| span.end > now));
                absences.sort_unstable();
                absences.dedup();
                absences.drain(..absences.len().saturating_sub(ABSENCES_MAX));
                None
            }
            (Err(reason), None) => Some(ReadFailure { since: now, reason: reason.clone(), is_told: false }),
            (Err(reason), Some(known)) if !known.is_told && now.since(known.since) >= TOLD_AFTER => {
                Some(ReadFailure { since: known.since, reason: reason.clone(), is_told: true })
            }
            (Err(_), Some(known)) => Some(known.clone()),
        };
        let read_at = if absences == self.absences { self.read_at } else { now };
        let source = Some(super::CalendarSource::Url(CalendarUrl { failure, ..url.clone() }));
        Some(Self { absences, read_at, source, ..self.clone() }).filter(|new| new != self)
    }
}
