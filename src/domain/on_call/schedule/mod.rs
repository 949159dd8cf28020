//! Schedules: who is on call when.
//!
//! A [`Schedule`] consists of [`Layer`]s and of [`Override`]s, which take precedence over the layers.
//! [`ResolvedSchedule`](crate::query::on_call::ResolvedSchedule) computes who is on call at a point in time, and renders the shifts in a time range. Where
//! PagerDuty's behavior is unspecified, these rules apply:
//!
//! - **Order.** Layers are stored from lowest to highest. The highest layer in which someone is on call wins. An
//!   override takes precedence over all layers, and among overrides the most recently created one wins.
//! - **Turns.** The turn number at `t` is the number of whole turns since `rotation_virtual_start`, whether that
//!   lies before or after the layer's start. The turn number modulo the number of users selects the user.
//! - **Local time.** A turn of whole days follows the local clock. A 09:00 handoff stays at 09:00 across a DST
//!   change, so a shift may last 23 or 25 hours. Turns of any other length are measured in elapsed time.
//! - **Time zones.** The local clock uses the layer's time zone if it has one, and the schedule's otherwise.
//! - **Restrictions** start and end by the local clock. An eight-hour restriction from 22:00 ends at 06:00 even if
//!   the clocks change that night.
//! - **A local time that is skipped** when the clocks go forward resolves to the moment of the change, and one that
//!   occurs **twice** resolves to its first occurrence. In other words, a local time is the first instant at which
//!   the clock shows that time or a later one. As a result, boundaries are never reordered, and no two shifts in a
//!   layer overlap.
//! - **Absences** take a user off call in layers. The next available user in the rotation stands in, preferably one
//!   who is not on call at another level of the same policy. Other users' turns do not move. If all users in a
//!   layer are absent, the layers below apply. If no layer has an available user, the scheduled user stays on call,
//!   so a calendar never creates a gap. An override applies even if its user is absent.
//! - **The past** is computed from the [version](crate::on_call::history) that was in effect at the time.
//! - **Shifts** are merged when the same user continues in the same layer.

pub mod absence;
pub mod calendar_absences;
mod calendar_url;
pub mod changes;
pub(crate) mod layer;
pub mod moves;
pub(crate) mod override_timeline;
pub mod rotation;
pub(crate) mod shift_list;

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::access::credential::Origin;
use crate::id::{CalendarId, FeedId, LayerId, ObjectId, OverrideId, ScheduleId, TeamId, UserId};
use crate::object::{Object, object_fields};
use crate::on_call::calendar_filter;
use crate::span::Span;

pub use calendar_url::{CalendarUrl, ReadFailure, ReadingDetails};
pub use shift_list::{OnCall, OnCallSource, Shift, gaps, join_by_user, percentage};

/// The earliest instant that a schedule may refer to. Queries for earlier instants are clamped to it.
pub const TIME_MIN: Timestamp = Timestamp::EPOCH;
/// The latest instant that a schedule may refer to, 2200-01-01. See [`TIME_MIN`].
pub const TIME_MAX: Timestamp = Timestamp::from_millis(7_258_118_400_000);

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Schedule {
    pub id: ScheduleId,
    /// A unique name of at most 255 characters.
    pub name: Arc<str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<Arc<str>>,
    /// An IANA time zone, for handoffs and restrictions.
    pub time_zone: Arc<str>,
    /// The layers, ordered from lowest to highest precedence.
    pub layers: Vec<Layer>,
    /// The overrides, in order of creation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<Override>,
    /// The order in which a client last listed the schedule's teams. It is preserved because Terraform compares the
    /// order. If the list is empty, teams are ordered by ID. Ownership itself is recorded only on the teams, so
    /// this list may be stale. Added in format 7.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub team_order: Vec<TeamId>,
    pub created_at: Timestamp,
}

impl Object for Schedule {
    object_fields!(Kind::Schedule, id: ScheduleId, name: name);

    fn references(&self) -> Vec<ObjectId> {
        let layers = self.layers.iter().flat_map(|layer| &layer.users).map(|id| id.object_id());
        layers.chain(self.overrides.iter().map(|entry| entry.user.object_id())).collect()
    }
}

impl Schedule {
    /// Creates a schedule with no name, layers or overrides.
    pub(crate) fn empty(id: ScheduleId, created_at: Timestamp) -> Self {
        Self {
            id,
            name: "".into(),
            description: None,
            time_zone: "UTC".into(),
            layers: Vec::new(),
            overrides: Vec::new(),
            team_order: Vec::new(),
            created_at,
        }
    }

    pub fn layer(&self, id: LayerId) -> Option<&Layer> {
        self.layers.iter().find(|layer| layer.id == id)
    }

    /// Estimates the cost of rendering `range`, as the number of time segments multiplied by the number of checks
    /// per segment. A typical schedule with two layers and a restriction for each working day costs about 30,000
    /// for a year.
    pub fn cost(&self, range: Span) -> u64 {
        let days = range.end.since(range.start).as_secs() / 86_400 + 1;
        let pieces =
            |layer: &Layer| 86_400 / layer.turn.as_secs().max(1) + 2 * layer.restrictions.len() as u64 + 1;
        let checks = |layer: &Layer| 1 + layer.restrictions.len() as u64;
        let pieces_per_day: u64 = self.layers.iter().map(pieces).sum();
        let checks_per_piece: u64 = self.layers.iter().map(checks).sum();
        days.saturating_mul(pieces_per_day).saturating_mul(checks_per_piece)
    }

    /// Whether any user in the schedule's layers is absent at some point in `range`.
    pub(crate) fn has_absences(&self, absences: &absence::Absences, range: Span) -> bool {
        let users = self.layers.iter().flat_map(|layer| &layer.users);
        users.flat_map(|user| absences.of(*user)).any(|absence| !absence.intersection(range).is_empty())
    }

    /// Whether `user` is in a layer or override that has not ended by `now`.
    pub fn includes_user(&self, user: UserId, now: Timestamp) -> bool {
        self.users_after(now).any(|id| id == user)
    }

    /// Returns the users in all layers and overrides that have not ended by `at`. May contain duplicates.
    pub(crate) fn users_after(&self, at: Timestamp) -> impl Iterator<Item = UserId> {
        let layers = self.layers.iter().filter(move |layer| layer.end.is_none_or(|end| end > at));
        let overrides = self.overrides.iter().filter(move |entry| entry.end > at);
        layers.flat_map(|layer| &layer.users).copied().chain(overrides.map(|entry| entry.user))
    }
}

/// A rotation of users.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Layer {
    pub id: LayerId,
    pub name: Arc<str>,
    pub start: Timestamp,
    /// When the layer ends, or `None` if it never does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<Timestamp>,
    /// The users in rotation order. A user may appear more than once.
    pub users: Vec<UserId>,
    /// The anchor of the rotation: a time at which a turn of the first user starts. Handoffs happen at this time of
    /// day.
    pub rotation_virtual_start: Timestamp,
    /// Length of a turn, in whole seconds.
    pub turn: Duration,
    /// The times at which the layer is active. If empty, it is always active.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restrictions: Vec<Restriction>,
    /// Whether turn lengths count only Monday to Friday. A weekend belongs to the same turn as the preceding
    /// Friday.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub working_days: bool,
    /// The time zone for handoffs and restrictions, or `None` to use the schedule's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<Arc<str>>,
}

/// A daily or weekly time window in which a layer is active.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Restriction {
    /// 1 (Monday) to 7 (Sunday), or `None` for every day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub day_of_week: Option<u8>,
    /// The start time, in seconds after local midnight. It is less than a day.
    pub start_seconds: u32,
    /// The length of the window, measured by the local clock. It is at most a day, or at most a week if
    /// `day_of_week` is set.
    pub duration_seconds: u32,
}

/// Puts a user on call for a period, in place of whoever the layers select.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Override {
    pub id: OverrideId,
    pub user: UserId,
    pub start: Timestamp,
    pub end: Timestamp,
    pub created_at: Timestamp,
}

impl Override {
    pub fn span(&self) -> Span {
        Span { start: self.start, end: self.end }
    }
}

/// Records who was on call in each schedule of an escalation level, and which schedules had no one on call.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LevelOnCall {
    /// The schedules with someone on call, in the order of the level's targets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub found: Vec<ScheduleOnCall>,
    /// The level's schedules with nobody on call.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<ScheduleId>,
    /// Users who were skipped because they were on time off and someone else was available.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "away")]
    pub absent: Vec<UserId>,
}

impl LevelOnCall {
    /// Returns the empty value. All timelines share a single allocation for it.
    pub fn none() -> Arc<Self> {
        static NONE: LazyLock<Arc<LevelOnCall>> = LazyLock::new(Arc::default);
        Arc::clone(&NONE)
    }

    /// Returns a copy to store in a timeline. An empty value reuses the shared allocation.
    pub(crate) fn shared(&self) -> Arc<Self> {
        if self.is_empty() { Self::none() } else { Arc::new(self.clone()) }
    }

    /// Whether the level had no schedules and skipped no users.
    pub fn is_empty(&self) -> bool {
        self.found.is_empty() && self.gaps.is_empty() && self.absent.is_empty()
    }
}

/// Who was on call in a schedule, and why.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ScheduleOnCall {
    pub schedule: ScheduleId,
    pub on_call: OnCall,
}

/// A secret URL that serves shifts to calendar apps, or serves a wallboard. The secret is shown once and never
/// stored.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Feed {
    pub id: FeedId,
    /// The SHA-256 hash of the secret, as hex. It must be compared in constant time.
    pub sha256: Arc<str>,
    pub of: FeedScope,
    pub created_at: Timestamp,
    /// The credential that created the feed, or `None` if the feed was created before format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
}

impl Feed {
    /// Returns when the feed expires, or `None` if it never does. A feed expires together with the token that
    /// created it.
    pub fn expires_at(&self) -> Option<Timestamp> {
        self.origin?.expires_at
    }

    pub fn is_valid(&self, now: Timestamp) -> bool {
        self.expires_at().is_none_or(|at| now < at)
    }
}

impl Object for Feed {
    const KIND: Kind = Kind::Feed;
    type Id = FeedId;

    fn id(&self) -> FeedId {
        self.id
    }

    /// Returns the ID, because feeds have no name.
    fn name(&self) -> &str {
        self.id.as_str()
    }

    fn created_at(&self) -> Timestamp {
        self.created_at
    }

    fn unique_key(&self) -> Option<&Arc<str>> {
        Some(&self.sha256)
    }

    fn references(&self) -> Vec<ObjectId> {
        vec![match self.of {
            FeedScope::User(id) => id.object_id(),
            FeedScope::Schedule(id) => id.object_id(),
            FeedScope::Board(id) => id.object_id(),
        }]
    }
}

/// What a feed shows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FeedScope {
    /// One user's shifts in all schedules.
    User(UserId),
    /// All shifts in one schedule.
    Schedule(ScheduleId),
    /// A team's wallboard, which is a web page rather than a calendar.
    Board(TeamId),
}

/// A set of events, such as holidays and leave, during which users are absent. Event titles are not stored.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Calendar {
    pub id: CalendarId,
    pub name: Arc<str>,
    /// The users who are absent during `absences`.
    pub users: Vec<UserId>,
    pub absences: Vec<Span>,
    /// When `absences` last changed.
    pub read_at: Timestamp,
    pub created_at: Timestamp,
    /// The source of the absences, or `None` if they came from a file or a list of times.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<CalendarSource>,
    /// The filter that selects and assigns events, or `None` if every event applies to every user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<calendar_filter::CalendarFilter>,
    /// Time off that applies to only some of the users. See [`Self::absences_of`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub user_absences: Vec<calendar_absences::UserAbsences>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CalendarSource {
    /// Time off that the calendar's only user entered directly.
    #[serde(rename = "away")]
    TimeOff,
    Url(CalendarUrl),
}

impl Calendar {
    pub fn url(&self) -> Option<&CalendarUrl> {
        match self.source.as_ref()? {
            CalendarSource::Url(url) => Some(url),
            CalendarSource::TimeOff => None,
        }
    }
}

impl Object for Calendar {
    object_fields!(Kind::Calendar, id: CalendarId, name: name);

    fn references(&self) -> Vec<ObjectId> {
        self.users.iter().map(|id| id.object_id()).collect()
    }
}
