//! Calendars that are refreshed periodically from a URL. If a refresh fails, the calendar keeps its absences.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Calendar;
use super::calendar_absences::{self, USER_ABSENCES_MAX, UserAbsences};
use super::changes::ABSENCES_MAX;
use crate::id::UserId;
use crate::object::sealed::{Sealed, SealedKey};
use crate::on_call::calendar_filter::CalendarFilter;
use crate::span::Span;

/// How long a calendar's refreshes must keep failing before its users are notified. The delay avoids notifications
/// about brief provider outages.
const NOTIFY_AFTER: Duration = Duration::from_hours(6);
/// How long past absences are kept for reports, even if the calendar file no longer lists them.
const ENDED_KEPT_FOR: Duration = Duration::from_hours(400 * 24);

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CalendarUrl {
    /// The key that encrypts `address`. Anyone who knows a private calendar's URL can often read the calendar, so
    /// the URL is stored as a secret.
    pub key: SealedKey,
    pub address: Sealed,
    /// The time zone for all-day events.
    pub time_zone: Arc<str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<ReadFailure>,
    /// Whether all-day events follow each user's own time zone instead of `time_zone`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub uses_user_zones: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_agent: Option<Arc<str>>,
    /// See [`ReadingDetails::doubtful_events`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubtful_events: Option<usize>,
    /// The user who supplied the address. Because they know the address, they can read every event in the feed.
    /// Added in format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub added_by: Option<UserId>,
}

impl CalendarUrl {
    pub(super) fn needs_format_7(&self) -> bool {
        self.uses_user_zones || self.user_agent.is_some() || self.doubtful_events.is_some()
    }
}

/// The parts of a successful refresh that storage format 6 cannot hold.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ReadingDetails {
    /// The filter that was in effect when the feed was read. Likewise, `users` holds the calendar's users at that
    /// time.
    pub filter: Option<CalendarFilter>,
    pub users: Vec<UserId>,
    pub user_absences: Vec<UserAbsences>,
    /// For a calendar without a filter, this is the number of upcoming events that the default filter would not
    /// apply to all users.
    ///
    /// For a calendar with a filter, this is the number of events that a refresh stopped counting as time off for
    /// some user. The highest such count is kept until a user confirms the filter.
    pub doubtful_events: Option<usize>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ReadFailure {
    pub since: Timestamp,
    /// The error from the first failed refresh. When users are notified, it is replaced by the error that the
    /// notification reports.
    pub reason: Arc<str>,
    #[serde(rename = "is_told")]
    pub is_notified: bool,
}

impl Calendar {
    /// Returns the calendar after a successful or failed refresh, or `None` if nothing changes.
    pub fn after_refresh(
        &self,
        result: &Result<Vec<Span>, Arc<str>>,
        details: Option<&ReadingDetails>,
        now: Timestamp,
    ) -> Option<Self> {
        let url = self.url()?;
        if result.is_ok() && !self.was_read_as_configured(details) {
            return None;
        }
        let is_kept_history = |span: &Span| span.end <= now && span.end > now.minus(ENDED_KEPT_FOR);
        let mut absences = self.absences.clone();
        let failure = match (result, &url.failure) {
            (Ok(read), _) => {
                absences.retain(is_kept_history);
                absences.extend(read.iter().filter(|span| span.end > now));
                absences.sort_unstable();
                absences.dedup();
                absences.drain(..absences.len().saturating_sub(ABSENCES_MAX));
                None
            }
            (Err(reason), None) => {
                Some(ReadFailure { since: now, reason: reason.clone(), is_notified: false })
            }
            (Err(reason), Some(previous))
                if !previous.is_notified && now.since(previous.since) >= NOTIFY_AFTER =>
            {
                Some(ReadFailure { since: previous.since, reason: reason.clone(), is_notified: true })
            }
            (Err(_), Some(previous)) => Some(previous.clone()),
        };
        let mut new = Self { absences, ..self.clone() };
        let mut url = CalendarUrl { failure, ..url.clone() };
        if let Some(details) = details {
            let upcoming = calendar_absences::filtered(&details.user_absences, |span| span.end > now);
            let history = calendar_absences::filtered(&self.user_absences, is_kept_history);
            let all = calendar_absences::normalize(history.into_iter().chain(upcoming.clone()));
            new.user_absences =
                if calendar_absences::size(&all) <= USER_ABSENCES_MAX { all } else { upcoming };
            new = new.with_users(details.users.iter().copied());
            url.doubtful_events = details.doubtful_events;
        }
        if new.absences != self.absences || new.user_absences != self.user_absences {
            new.read_at = now;
        }
        new.source = Some(super::CalendarSource::Url(url));
        Some(new).filter(|new| new != self)
    }

    /// Whether the refresh used the calendar's current filter and users. Either may have been edited while the feed
    /// was downloading.
    fn was_read_as_configured(&self, details: Option<&ReadingDetails>) -> bool {
        let Some(details) = details else { return self.filter.is_none() };
        details.filter == self.filter && (self.has_all_users() || details.users == self.users)
    }

    pub fn has_all_users(&self) -> bool {
        self.filter.as_ref().is_some_and(|filter| filter.all_users)
    }
}
