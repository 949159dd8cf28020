//! Schedules: who is on call when.
//!
//! A [`Schedule`] has [`Layer`]s and, above them, [`Override`]s. [`ResolvedSchedule`] computes who is on call at an
//! instant, and renders a range. Where PagerDuty leaves the details open, these rules hold:
//!
//! - **Order.** Layers are stored from the lowest to the highest. The highest layer in which somebody is on call wins;
//!   an override wins over all layers, and of two overrides the one that was created last.
//! - **Turns.** The turn at `t` is the number of whole turns since `rotation_virtual_start`, before the layer's start
//!   as well as after it; modulo the number of users it gives the user.
//! - **Local time.** A turn of whole days follows the local clock: a handoff at 09:00 is at 09:00 on both sides of a
//!   clock change, so a shift may have 23 or 25 hours. Turns of any other length are elapsed time.
//! - **Zones.** The local clock is that of the layer's zone, or else of the schedule's.
//! - **Restrictions** follow the local clock, including their ends: 22:00 for eight hours ends at 06:00 even if the
//!   clocks change in that night.
//! - **A local time that does not exist**, in the night when the clocks go forward, stands for the moment of the
//!   change; one that occurs **twice** stands for the first. In other words: a local time is the first moment at which
//!   the clock shows it or a later one. So boundaries never change places, and no two shifts of a layer overlap.
//! - **Absences** take a user off call in layers: the next user of the rotation who is present stands in, preferably
//!   one who is not on call on another level of the same policy. The turns of the others do not move. If all users of a layer are absent, the layers below serve; if nobody is present in
//!   any, the user whose turn it is stays on call: a calendar never creates a gap. An override counts even if its user
//!   is absent.
//! - **The past** is computed from the [version](crate::on_call::history) that applied then.
//! - **Shifts** are joined where the same user continues in the same layer.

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

/// The earliest instant that a schedule may name. Queries for earlier ones get its answer.
pub const TIME_MIN: Timestamp = Timestamp::EPOCH;
/// The latest instant, 2200-01-01; see [`TIME_MIN`].
pub const TIME_MAX: Timestamp = Timestamp::from_millis(7_258_118_400_000);

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Schedule {
    pub id: ScheduleId,
    /// Unique, at most 255 characters.
    pub name: Arc<str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<Arc<str>>,
    /// An IANA time zone, for handoffs and restrictions.
    pub time_zone: Arc<str>,
    /// From the lowest to the highest.
    pub layers: Vec<Layer>,
    /// In order of creation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<Override>,
    /// The order in which its teams were last given, which Terraform compares. Empty: by ID. Only the teams record
    /// ownership, so this may be outdated. From format 7.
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
    /// Without a name, layers or overrides.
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

    /// An estimate of the work to render `range`: the number of pieces times the checks for each. A common schedule of
    /// two layers with a restriction for each working day has some 30,000 for a year.
    pub fn cost(&self, range: Span) -> u64 {
        let days = range.end.since(range.start).as_secs() / 86_400 + 1;
        let pieces =
            |layer: &Layer| 86_400 / layer.turn.as_secs().max(1) + 2 * layer.restrictions.len() as u64 + 1;
        let looked_at = |layer: &Layer| 1 + layer.restrictions.len() as u64;
        let a_day: u64 = self.layers.iter().map(pieces).sum();
        let each: u64 = self.layers.iter().map(looked_at).sum();
        days.saturating_mul(a_day).saturating_mul(each)
    }

    /// Whether any user of its layers is absent at some time in this range.
    pub(crate) fn has_absences(&self, absences: &absence::Absences, range: Span) -> bool {
        let users = self.layers.iter().flat_map(|layer| &layer.users);
        users.flat_map(|user| absences.of(*user)).any(|absence| !absence.intersection(range).is_empty())
    }

    /// Whether a layer or an override that has not ended by `now` names this user.
    pub fn includes_user(&self, user: UserId, now: Timestamp) -> bool {
        self.users_after(now).any(|id| id == user)
    }

    /// The users whom a layer or an override names that has not ended by `at`; may contain duplicates.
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
    /// `None`: never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<Timestamp>,
    /// In the order of their turns; a user may have several.
    pub users: Vec<UserId>,
    /// Start of a turn of the first user. Handoffs are at this time of day.
    pub rotation_virtual_start: Timestamp,
    /// Length of a turn, in whole seconds.
    pub turn: Duration,
    /// When it serves; empty: always.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restrictions: Vec<Restriction>,
    /// Whether turns count Monday to Friday only; a weekend belongs to the turn of its Friday.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub working_days: bool,
    /// Of its handoffs and restrictions; `None`: the schedule's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<Arc<str>>,
}

/// A part of the day or of the week in which a layer serves.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Restriction {
    /// 1: Monday … 7: Sunday; `None`: every day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub day_of_week: Option<u8>,
    /// Seconds after midnight by the local clock; less than a day.
    pub start_seconds: u32,
    /// By the local clock; at most a day, or a week if `day_of_week` is set.
    pub duration_seconds: u32,
}

/// Puts a user on call for a time, in place of whoever the layers name.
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

/// The schedules by which users came to a level of a policy, and those with nobody on call.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LevelOnCall {
    /// In order of the level's targets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub found: Vec<ScheduleOnCall>,
    /// The level's schedules with nobody on call.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<ScheduleId>,
    /// Users who were left out, because they were away and somebody else was there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "away")]
    pub absent: Vec<UserId>,
}

impl LevelOnCall {
    /// The empty one, which all timelines share.
    pub fn none() -> Arc<Self> {
        static NONE: LazyLock<Arc<LevelOnCall>> = LazyLock::new(Arc::default);
        Arc::clone(&NONE)
    }

    /// A copy for a timeline.
    pub(crate) fn shared(&self) -> Arc<Self> {
        if self.is_empty() { Self::none() } else { Arc::new(self.clone()) }
    }

    /// Whether the level had no schedules, and left nobody out.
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

/// A secret address from which calendar programs read shifts, or a screen reads a board. The secret is shown once and never stored.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Feed {
    pub id: FeedId,
    /// SHA-256 of the secret, as hex. Compare it in constant time.
    pub sha256: Arc<str>,
    pub of: FeedScope,
    pub created_at: Timestamp,
    /// `None`: created before format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
}

impl Feed {
    /// That of the token that created it. `None`: never.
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

    /// Feeds have no name: the id.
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
    /// One user's, in all schedules.
    User(UserId),
    /// Everybody's in one schedule.
    Schedule(ScheduleId),
    /// The board of a team, which is a page and no calendar.
    Board(TeamId),
}

/// Events during which users are absent: holidays, leave. Their titles are not stored.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Calendar {
    pub id: CalendarId,
    pub name: Arc<str>,
    /// Absent during `absences`.
    pub users: Vec<UserId>,
    pub absences: Vec<Span>,
    /// When `absences` last changed.
    pub read_at: Timestamp,
    pub created_at: Timestamp,
    /// `None`: a file, or a list of times.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<CalendarSource>,
    /// `None`: every event applies to every user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<calendar_filter::CalendarFilter>,
    /// Time off of only some of the users; see [`Self::absences_of`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub user_absences: Vec<calendar_absences::UserAbsences>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CalendarSource {
    /// Its one user has said when they are away.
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
