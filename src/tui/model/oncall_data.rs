//! Data for the on-call screen: schedules and their shifts, policies and their levels, and the visible time range.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_wire::rest::escalation_policy::{EscalationPolicy, EscalationRule, TargetLink};
use pd_wire::rest::schedule::{self as wire, Entry, Subschedule};
use strum::VariantArray;

use super::read::{Reference, time};
use crate::text::clean;

/// Maximum number of schedules whose shifts are loaded.
pub(crate) const SCHEDULES_MAX: usize = 40;
/// Maximum number of policies loaded.
pub(crate) const POLICIES_MAX: usize = 100;
/// Maximum number of layers per schedule, levels per policy, and targets per level.
const ROWS_MAX: usize = 30;
/// Maximum number of shifts in a layer.
const SHIFTS_MAX: usize = 2000;
/// Age at which the data is reloaded even if no change was reported.
const REFRESH_AGE: Duration = Duration::from_secs(120);

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Shift {
    pub start: Timestamp,
    pub end: Timestamp,
    pub user: Reference,
}

/// A layer with its shifts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Layer {
    pub name: String,
    pub shifts: Vec<Shift>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Schedule {
    pub id: String,
    pub name: String,
    pub zone: String,
    /// The start of the earliest layer, or `None` if there are no layers. The schedule did not exist before this
    /// time.
    pub since: Option<Timestamp>,
    pub overrides: Vec<Shift>,
    /// The layers, highest precedence first.
    pub layers: Vec<Layer>,
    /// The shifts of the final schedule, which combines the layers and overrides.
    pub final_shifts: Vec<Shift>,
    /// The escalation policies that use this schedule.
    pub policies: Vec<Reference>,
}

impl Schedule {
    pub fn read(schedule: &wire::Schedule) -> Self {
        let Reference { id, name } = Reference::named(&schedule.head, &schedule.name);
        let layers = schedule.schedule_layers.as_deref().unwrap_or_default();
        let layer = |layer: &wire::Layer| Layer {
            name: clean(&layer.name),
            shifts: shifts(&layer.rendered_schedule_entries),
        };
        let part = |part: &Subschedule| shifts(&part.rendered_schedule_entries);
        let policies = schedule.escalation_policies.iter().take(ROWS_MAX);
        Self {
            id,
            name,
            zone: clean(&schedule.time_zone),
            since: layers.iter().filter_map(|layer| Timestamp::parse(&layer.start)).min(),
            overrides: schedule.overrides_subschedule.as_ref().map(part).unwrap_or_default(),
            layers: layers.iter().take(ROWS_MAX).map(layer).collect(),
            final_shifts: schedule.final_schedule.as_ref().map(part).unwrap_or_default(),
            policies: policies.map(|policy| Reference::of(policy)).collect(),
        }
    }

    /// Returns the shift that covers the given time.
    pub fn at(&self, at: Timestamp) -> Option<&Shift> {
        self.final_shifts.iter().find(|shift| shift.start <= at && at < shift.end)
    }

    /// The first shift that starts at or after this time.
    pub fn after(&self, at: Timestamp) -> Option<&Shift> {
        self.final_shifts.iter().find(|shift| shift.start >= at)
    }

    /// Returns the periods with no one on call.
    pub fn gaps(&self, from: Timestamp, until: Timestamp) -> Vec<(Timestamp, Timestamp)> {
        gaps(&self.final_shifts, from, until)
    }
}

/// Converts rendered schedule entries to shifts, sorted by start time.
fn shifts(entries: &[Entry]) -> Vec<Shift> {
    let shift = |entry: &Entry| {
        Some(Shift {
            start: Timestamp::parse(&entry.start)?,
            end: time(entry.end.as_deref()).unwrap_or(Timestamp::MAX),
            user: Reference::of(&entry.user),
        })
    };
    let mut shifts: Vec<_> = entries.iter().take(SHIFTS_MAX).filter_map(shift).collect();
    shifts.sort_by_key(|shift| shift.start);
    shifts
}

/// Returns the gaps between `shifts`, which must be sorted by start time.
pub fn gaps(shifts: &[Shift], from: Timestamp, until: Timestamp) -> Vec<(Timestamp, Timestamp)> {
    let mut gaps = Vec::new();
    let mut at = from;
    for shift in shifts {
        if shift.start >= until {
            break;
        }
        if shift.start > at {
            gaps.push((at, shift.start));
        }
        at = at.max(shift.end);
    }
    if at < until {
        gaps.push((at, until));
    }
    gaps
}

/// A target in an escalation level.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Target {
    pub who: Reference,
    pub is_schedule: bool,
}

/// A policy with the targets of each level.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Policy {
    pub id: String,
    pub name: String,
    pub levels: Vec<Vec<Target>>,
}

impl Policy {
    pub fn read(policy: &EscalationPolicy) -> Self {
        let target = |target: &TargetLink| {
            let mut who = Reference::of(target);
            if target.kind.starts_with("team") {
                who.name = format!("team {}", who.name);
            }
            Target { who, is_schedule: target.kind.starts_with("schedule") }
        };
        let level = |level: &EscalationRule| level.targets.iter().take(ROWS_MAX).map(target).collect();
        let Reference { id, name } = Reference::named(&policy.head, &policy.name);
        Self { id, name, levels: policy.escalation_rules.iter().take(ROWS_MAX).map(level).collect() }
    }
}

/// A range of time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeRange {
    pub from: Timestamp,
    pub until: Timestamp,
}

impl TimeRange {
    pub fn length(self) -> Duration {
        self.until.since(self.from)
    }

    fn contains(self, other: Self) -> bool {
        self.from <= other.from && other.until <= self.until
    }
}

/// A loaded schedule, or the reason why its shifts could not be loaded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ScheduleResult {
    Loaded(Schedule),
    Failed { schedule: Reference, reason: String },
}

/// All the data for the on-call screen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OnCallResponse {
    pub schedules: Vec<ScheduleResult>,
    pub policies: Vec<Policy>,
    /// Whether the server has more schedules than the ones that were loaded.
    pub more: bool,
}

/// The length of the visible time range.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, VariantArray)]
pub enum Zoom {
    Hours,
    #[default]
    Day,
    Week,
    Weeks,
}

impl Zoom {
    pub fn length(self) -> Duration {
        Duration::from_secs(3600 * self.hours())
    }

    fn hours(self) -> u64 {
        match self {
            Self::Hours => 6,
            Self::Day => 24,
            Self::Week => 24 * 7,
            Self::Weeks => 24 * 14,
        }
    }

    /// Whether the range starts at midnight rather than on the hour.
    pub(crate) fn starts_at_midnight(self) -> bool {
        self >= Self::Week
    }

    /// Returns the display name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Hours => "6 h",
            Self::Day => "1 day",
            Self::Week => "1 week",
            Self::Weeks => "2 weeks",
        }
    }

    /// Returns the name as an adjective, such as "6-hour" in "6-hour view".
    pub fn adjective(self) -> &'static str {
        match self {
            Self::Hours => "6-hour",
            Self::Day => "1-day",
            Self::Week => "1-week",
            Self::Weeks => "2-week",
        }
    }

    /// Returns the zoom level `delta` steps away, clamped to the shortest and longest range.
    #[must_use]
    pub fn step(self, delta: isize) -> Self {
        Self::VARIANTS[(self as usize).saturating_add_signed(delta).min(Self::VARIANTS.len() - 1)]
    }
}

/// Maximum scroll distance from the current time, in seconds.
const SCROLL_MAX: i64 = 366 * 24 * 3600;

#[derive(Clone, Debug, Default)]
pub struct OnCallData {
    pub zoom: Zoom,
    /// Offset of the visible range from the current time, in seconds.
    pub scroll: i64,
    pub response: Option<OnCallResponse>,
    /// The range that the loaded data covers, and when it was loaded.
    pub loaded: Option<(TimeRange, Timestamp)>,
    /// The range that is being loaded.
    pub loading: Option<TimeRange>,
    /// Whether a change was reported since the last request.
    pub outdated: bool,
    /// The reason for the last failure, the number of failed attempts, and the time of the next attempt.
    pub failed: Option<(String, u32, Timestamp)>,
    /// The ID of the schedule whose details are shown.
    pub open: Option<String>,
}

impl OnCallData {
    /// Scrolls by `steps` quarters of the visible range.
    pub(crate) fn scroll(&mut self, steps: i64) {
        let quarter = i64::try_from(self.zoom.hours()).unwrap_or(24) * 900;
        self.scroll = (self.scroll + steps * quarter).clamp(-SCROLL_MAX, SCROLL_MAX);
    }

    /// Records that the server reported an on-call change, so that the data is reloaded.
    pub(crate) fn mark_outdated(&mut self) {
        self.outdated = true;
    }

    /// Returns the range to load in order to draw `view`, or `None` if no request is due. The range extends beyond
    /// the view by one view length on each side, so that scrolling does not need a request at every step.
    pub(crate) fn range_to_load(&self, view: TimeRange, now: Timestamp) -> Option<TimeRange> {
        if self.loading.is_some() || self.failed.as_ref().is_some_and(|(_, _, due)| now < *due) {
            return None;
        }
        let is_cached = !self.outdated
            && self.loaded.is_some_and(|(window, at)| window.contains(view) && now.since(at) < REFRESH_AGE);
        let length = view.length();
        (!is_cached).then(|| TimeRange { from: view.from.minus(length), until: view.until.plus(length) })
    }

    /// Records that a request for `window` is in flight.
    pub(crate) fn start_loading(&mut self, window: TimeRange) {
        self.loading = Some(window);
        self.outdated = false;
    }

    /// Number of failed attempts.
    pub fn tries(&self) -> u32 {
        self.failed.as_ref().map_or(0, |(_, tries, _)| *tries)
    }

    /// Stores the result of a request.
    pub fn finish_loading(
        &mut self,
        window: TimeRange,
        result: Result<OnCallResponse, (String, Duration)>,
        now: Timestamp,
    ) {
        self.loading = None;
        match result {
            Ok(response) => {
                self.response = Some(response);
                self.loaded = Some((window, now));
                self.failed = None;
            }
            // Keep the previously loaded data. The screen shows how old it is.
            Err((reason, retry_in)) => {
                self.failed = Some((reason, self.tries().saturating_add(1), now.plus(retry_in)));
            }
        }
    }

    pub fn schedules(&self) -> &[ScheduleResult] {
        self.response.as_ref().map_or(&[], |response| &response.schedules)
    }

    /// Returns the schedule with this ID, if it was loaded successfully.
    pub fn schedule(&self, id: &str) -> Option<&Schedule> {
        let mut loaded = self.schedules().iter().filter_map(|result| match result {
            ScheduleResult::Loaded(schedule) => Some(schedule),
            ScheduleResult::Failed { .. } => None,
        });
        loaded.find(|schedule| schedule.id == id)
    }
}
