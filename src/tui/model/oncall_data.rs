//! Data of the on-call screen: schedules with their shifts, policies with their levels, and the time that is shown.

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
/// Maximum number of layers of a schedule, levels of a policy, and targets of a level.
const ROWS_MAX: usize = 30;
/// Maximum number of shifts in a layer.
const SHIFTS_MAX: usize = 2000;
/// Age at which the data are loaded again, even if no change was reported.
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
    /// When its first layer began, before which it did not exist; `None`: it has no layers.
    pub since: Option<Timestamp>,
    pub overrides: Vec<Shift>,
    /// The highest first.
    pub layers: Vec<Layer>,
    /// The final schedule.
    pub final_shifts: Vec<Shift>,
    /// Policies that use it.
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

    /// Who is on call at this time.
    pub fn at(&self, at: Timestamp) -> Option<&Shift> {
        self.final_shifts.iter().find(|shift| shift.start <= at && at < shift.end)
    }

    /// The first shift that starts at or after this time.
    pub fn after(&self, at: Timestamp) -> Option<&Shift> {
        self.final_shifts.iter().find(|shift| shift.start >= at)
    }

    /// Times without anybody on call.
    pub fn gaps(&self, from: Timestamp, until: Timestamp) -> Vec<(Timestamp, Timestamp)> {
        gaps(&self.final_shifts, from, until)
    }
}

/// The rendered entries of a part of a schedule, in order.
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

/// Gaps between shifts, which must be in order.
pub fn gaps(shifts: &[Shift], from: Timestamp, until: Timestamp) -> Vec<(Timestamp, Timestamp)> {
    let (mut gaps, mut at) = (Vec::new(), from);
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

/// A target of a level.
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

/// A schedule, or why its shifts could not be loaded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ScheduleResult {
    Loaded(Schedule),
    Failed { schedule: Reference, reason: String },
}

/// All data of the on-call screen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OnCallResponse {
    pub schedules: Vec<ScheduleResult>,
    pub policies: Vec<Policy>,
    /// Whether there are more schedules than were loaded.
    pub more: bool,
}

/// Length of the time that is shown.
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

    /// Whether the range starts at midnight, not at the full hour.
    pub(crate) fn starts_at_midnight(self) -> bool {
        self >= Self::Week
    }

    /// Name on the screen.
    pub fn name(self) -> &'static str {
        match self {
            Self::Hours => "6 h",
            Self::Day => "1 day",
            Self::Week => "1 week",
            Self::Weeks => "2 weeks",
        }
    }

    /// For "… view".
    pub fn adjective(self) -> &'static str {
        match self {
            Self::Hours => "6-hour",
            Self::Day => "1-day",
            Self::Week => "1-week",
            Self::Weeks => "2-week",
        }
    }

    /// The next longer or shorter range; the same at the end.
    #[must_use]
    pub fn step(self, by: isize) -> Self {
        Self::VARIANTS[(self as usize).saturating_add_signed(by).min(Self::VARIANTS.len() - 1)]
    }
}

/// Maximum distance from the present, in seconds.
const SCROLL_MAX: i64 = 366 * 24 * 3600;

#[derive(Clone, Debug, Default)]
pub struct OnCallData {
    pub zoom: Zoom,
    /// Offset of the screen from the present, in seconds.
    pub scroll: i64,
    pub response: Option<OnCallResponse>,
    /// Range of the loaded data, and when they were loaded.
    pub loaded: Option<(TimeRange, Timestamp)>,
    /// Range that is being loaded.
    pub loading: Option<TimeRange>,
    /// Whether a change was reported since the last request.
    pub outdated: bool,
    /// Reason of the last failure, number of failed attempts, and time of the next.
    pub failed: Option<(String, u32, Timestamp)>,
    /// Id of the schedule whose details are shown.
    pub open: Option<String>,
}

impl OnCallData {
    /// Scrolls by a quarter of the screen.
    pub(crate) fn scroll(&mut self, by: i64) {
        let quarter = i64::try_from(self.zoom.hours()).unwrap_or(24) * 900;
        self.scroll = (self.scroll + by * quarter).clamp(-SCROLL_MAX, SCROLL_MAX);
    }

    /// A change of who is on call was reported.
    pub(crate) fn mark_outdated(&mut self) {
        self.outdated = true;
    }

    /// The range to load for drawing `view`; `None`: nothing is to be loaded now. It includes as much time on both
    /// sides, so that not every step of scrolling needs a request.
    pub(crate) fn range_to_load(&self, view: TimeRange, now: Timestamp) -> Option<TimeRange> {
        if self.loading.is_some() || self.failed.as_ref().is_some_and(|(_, _, due)| now < *due) {
            return None;
        }
        let known = !self.outdated
            && self.loaded.is_some_and(|(window, at)| window.contains(view) && now.since(at) < REFRESH_AGE);
        let length = view.length();
        (!known).then(|| TimeRange { from: view.from.minus(length), until: view.until.plus(length) })
    }

    /// Loading has started.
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
            // Older data stay, and their age is shown.
            Err((reason, again_in)) => {
                self.failed = Some((reason, self.tries().saturating_add(1), now.plus(again_in)));
            }
        }
    }

    pub fn schedules(&self) -> &[ScheduleResult] {
        self.response.as_ref().map_or(&[], |response| &response.schedules)
    }

    /// A loaded schedule.
    pub fn schedule(&self, id: &str) -> Option<&Schedule> {
        let mut loaded = self.schedules().iter().filter_map(|it| match it {
            ScheduleResult::Loaded(schedule) => Some(schedule),
            ScheduleResult::Failed { .. } => None,
        });
        loaded.find(|schedule| schedule.id == id)
    }
}
