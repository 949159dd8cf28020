//! Requested changes of schedules, calendars and feeds.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::present;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{CalendarUrl, FeedScope, Restriction};
use crate::id::{LayerId, TeamId, UserId};
use crate::span::Span;

/// Maximum number of absences of a calendar, so that it fits into a journal entry.
pub const ABSENCES_MAX: usize = 2_000;

/// Settings of a schedule. `None` leaves a field unchanged, or takes the default in a new schedule.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ScheduleChange {
    /// Unique, 1 to 255 characters.
    pub name: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<Arc<str>>>,
    /// A known IANA time zone.
    pub time_zone: Option<Arc<str>>,
    /// From the lowest to the highest. Layers with an id of the schedule are changed in place, others are added on top
    /// of the existing ones, and layers that are not named stay.
    pub layers: Option<Vec<LayerFields>>,
    /// All teams that own it; `None`: unchanged.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<TeamId>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LayerFields {
    /// Id of an existing layer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<LayerId>,
    /// `None`: unchanged, or `Layer 1` and so on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<Arc<str>>,
    pub start: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<Timestamp>,
    /// 1 to 100.
    pub users: Vec<UserId>,
    /// Start of a turn of the first user.
    pub rotation_virtual_start: Timestamp,
    /// 15 minutes to 366 days, in whole seconds.
    pub turn: Duration,
    /// At most 28.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restrictions: Vec<Restriction>,
    /// `None`: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub working_days: Option<bool>,
    /// `None`: unchanged; `Some(None)`: the schedule's.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub time_zone: Option<Option<Arc<str>>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NewOverride {
    pub user: UserId,
    /// A past time becomes now.
    pub start: Timestamp,
    /// Must not be past.
    pub end: Timestamp,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NewFeed {
    /// SHA-256 of the secret, as hex.
    pub sha256: Arc<str>,
    pub of: FeedScope,
}

/// Settings of a calendar of absences. `None` leaves a field unchanged.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CalendarChange {
    /// 1 to 255 characters.
    pub name: Option<Arc<str>>,
    /// Absent during `absences`; 1 to 1,000.
    pub users: Option<Vec<UserId>>,
    /// At most [`ABSENCES_MAX`].
    pub absences: Option<Vec<Span>>,
    /// Where the absences are from. Absences without it end the reading of an earlier one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<CalendarUrl>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub filter: Option<crate::on_call::calendar_filter::CalendarFilter>,
    /// Replaced together with `absences`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub user_absences: Vec<super::calendar_absences::UserAbsences>,
}
