//! Requested changes to schedules, calendars and feeds.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::present;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{CalendarUrl, FeedScope, Restriction};
use crate::id::{LayerId, TeamId, UserId};
use crate::span::Span;

/// Maximum number of absences in a calendar. The limit ensures that the calendar fits in one journal entry.
pub const ABSENCES_MAX: usize = 2_000;

/// Changes to a schedule's settings. `None` leaves a field unchanged, or selects the default for a new schedule.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ScheduleChange {
    /// Unique, 1 to 255 characters.
    pub name: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<Arc<str>>>,
    /// A known IANA time zone.
    pub time_zone: Option<Arc<str>>,
    /// The layers, from lowest to highest. A layer whose ID already exists is updated in place, and a new layer is
    /// added on top. Existing layers that are not listed are kept.
    pub layers: Option<Vec<LayerFields>>,
    /// The full list of teams that own the schedule, or `None` to leave it unchanged.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<TeamId>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LayerFields {
    /// The ID of an existing layer to update.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<LayerId>,
    /// If `None`, an existing layer keeps its name and a new one is named `Layer 1`, `Layer 2` and so on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<Arc<str>>,
    pub start: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<Timestamp>,
    /// 1 to 100 users.
    pub users: Vec<UserId>,
    /// A time at which one of the first user's turns starts. All other turns in the rotation are calculated from
    /// this time.
    pub rotation_virtual_start: Timestamp,
    /// The length of a turn, in whole seconds. It must be between 15 minutes and 366 days.
    pub turn: Duration,
    /// At most 28 restrictions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restrictions: Vec<Restriction>,
    /// Whether turn lengths count only Monday to Friday, or `None` to leave the setting unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub working_days: Option<bool>,
    /// `None` leaves the time zone unchanged, and `Some(None)` selects the schedule's time zone.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub time_zone: Option<Option<Arc<str>>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NewOverride {
    pub user: UserId,
    /// When the override starts. A time in the past is replaced with the current time.
    pub start: Timestamp,
    /// When the override ends. It must not be in the past.
    pub end: Timestamp,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NewFeed {
    /// SHA-256 of the secret, as hex.
    pub sha256: Arc<str>,
    pub of: FeedScope,
}

/// Changes to a time-off calendar's settings. `None` leaves a field unchanged.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CalendarChange {
    /// 1 to 255 characters.
    pub name: Option<Arc<str>>,
    /// The users who are absent during `absences`. There must be between 1 and 1,000 of them.
    pub users: Option<Vec<UserId>>,
    /// The periods in which the users are absent. At most [`ABSENCES_MAX`] are allowed.
    pub absences: Option<Vec<Span>>,
    /// The URL that the absences came from. Setting `absences` without a URL stops refreshes from any previous URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<CalendarUrl>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub filter: Option<crate::on_call::calendar_filter::CalendarFilter>,
    /// Time off that applies to only some of the users. It is replaced whenever `absences` is set.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub user_absences: Vec<super::calendar_absences::UserAbsences>,
}
