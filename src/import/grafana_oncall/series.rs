//! A recurring shift, and its translation into equivalent layers.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::civil::{DateTime, Time};
use pd_base::time::{Timestamp, parse_local};
use pd_base::zone::Zone;
use pd_wire::configuration::seconds::{DAY, HOUR, WEEK, length, restriction};
use pd_wire::configuration::{Layer, Restriction};

use crate::Shift;
use crate::field::{Field, id, items, non_blank, number, text};

const WEEKDAYS: [(&str, u64); 7] =
    [("MO", 0), ("TU", 1), ("WE", 2), ("TH", 3), ("FR", 4), ("SA", 5), ("SU", 6)];
const OCCURRENCES_MAX: usize = 100_000;
/// Maximum number of occurrences compared with the fetched shifts to find the current position in the rotation.
const COMPARED_MAX: usize = 60;
/// The minimum shift length, in seconds, at which each of a day's occurrences gets its own layer. Shorter shifts
/// would need too many layers.
const SLOT_MIN: u64 = 4 * HOUR;

/// Where a shift was created. The API does not expose a shift's origin, but it almost always matches the origin of
/// the shift's schedule.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Origin {
    /// Created in the web UI. An occurrence that overlaps the rotation's start is truncated.
    Web,
    /// Created through the API. An occurrence that begins before the rotation's start is dropped.
    Api,
}

#[derive(Clone, Copy, PartialEq)]
enum Frequency {
    Once,
    /// Repeats at a multiple of this unit, which is given in seconds.
    Every(u64),
    /// Repeats monthly, or only in certain months or on certain days of the month.
    Other,
}

pub(super) struct Series {
    name: String,
    zone: Zone,
    origin: Origin,
    is_rotating: bool,
    start: DateTime,
    /// The length of each occurrence, in seconds.
    duration: u64,
    frequency: Frequency,
    interval: u64,
    /// The weekdays on which the shift occurs, with Monday as 0. An empty set means every day.
    days: BTreeSet<u64>,
    week_start: u64,
    rotation_start: Option<DateTime>,
    until: Option<DateTime>,
}

impl Series {
    pub(super) fn read(shift: &Field, zone: Zone, origin: Origin) -> Option<Self> {
        let types = [
            ("rolling_users", true),
            ("recurrent_event", false),
            ("single_event", false),
            ("override", false),
        ];
        let frequency = match text(&shift["frequency"]) {
            "" => Frequency::Once,
            _ if !shift["by_month"].is_default() || !shift["by_monthday"].is_default() => Frequency::Other,
            "hourly" => Frequency::Every(HOUR),
            "daily" => Frequency::Every(DAY),
            "weekly" => Frequency::Every(WEEK),
            _ => Frequency::Other,
        };
        if frequency == Frequency::Other {
            shift.ignore(&["by_month", "by_monthday"]);
        }
        Some(Self {
            name: non_blank(&shift["name"]).unwrap_or_else(|| id(shift)),
            zone,
            origin,
            is_rotating: shift["type"].one_of(&types)?,
            start: parse_local(text(&shift["start"]))?,
            duration: number(&shift["duration"]),
            frequency,
            interval: number(&shift["interval"]).clamp(1, u32::MAX.into()),
            days: items(&shift["by_day"]).map(|day| day.one_of(&WEEKDAYS)).collect::<Option<_>>()?,
            week_start: shift["week_start"].one_of(&WEEKDAYS).unwrap_or_default(),
            rotation_start: parse_local(text(&shift["rotation_start"])),
            until: parse_local(text(&shift["until"])),
        })
    }

    /// Returns the time zone in which the shift repeats, or `None` if it happens only once.
    pub(super) fn repeats_in(&self) -> Option<String> {
        (self.frequency != Frequency::Once).then(|| self.zone.name().to_owned())
    }

    pub(super) fn begin(&self) -> Timestamp {
        let start = self.zone.instant(self.start);
        let Some(from) = self.rotation_start else { return start };
        match (self.origin, self.frequency) {
            (Origin::Web, _) => start.max(Zone::utc().instant(from)),
            (Origin::Api, Frequency::Every(unit))
                if self.is_rotating && (unit != DAY || self.days.is_empty()) =>
            {
                self.zone.instant(self.occurrences().find(|at| *at >= from).unwrap_or(from))
            }
            (Origin::Api, _) => start,
        }
    }

    /// Returns when the series ends, if it does. An occurrence that has started by `until` runs to completion.
    /// `groups` is the number of groups in the rotation.
    pub(super) fn end(&self, groups: usize) -> Option<Timestamp> {
        let end_of = |start| self.zone.instant(later(start, self.duration));
        if self.frequency == Frequency::Once {
            return Some(end_of(self.start));
        }
        let until = Zone::utc().instant(self.until?);
        if self.frequency == Frequency::Other {
            return Some(until);
        }
        let started = self.occurrences().take_while(|at| self.zone.instant(*at) <= until);
        Some(match started.enumerate().last() {
            Some((index, last)) if index >= groups => end_of(last),
            // A group's first shift is an exception: it is truncated at `until` even if it has already started.
            _ => self.zone.instant(self.until?),
        })
    }

    fn period(&self) -> u64 {
        if let Frequency::Every(unit) = self.frequency { unit * self.interval } else { WEEK }
    }

    /// Returns the start time of each occurrence. This includes occurrences before the rotation's start, because
    /// they still use up a group's place in the rotation.
    fn occurrences(&self) -> impl Iterator<Item = DateTime> {
        let step = if self.days.is_empty() { self.period() } else { DAY };
        std::iter::successors(Some(self.start), move |at| Some(later(*at, step)))
            .take(OCCURRENCES_MAX)
            .filter(|at| self.days.is_empty() || self.days.contains(&weekday(*at)))
    }

    /// Returns the layers for the series, with a separate set for each position within a group. Returns `None` if
    /// layers cannot express the series.
    pub(super) fn layers(&self, groups: &[Vec<String>], rendered: &[Shift]) -> Option<Vec<Layer>> {
        let offset = self.rotation_offset(groups, rendered);
        let seat = |index: usize| {
            let users =
                Vec::from_iter(groups.iter().map(|group| group.get(index).unwrap_or(&group[0]).clone()));
            self.layers_of(&users, offset)
        };
        Some((0..groups.iter().map(Vec::len).max()?).map(seat).collect::<Option<Vec<_>>>()?.concat())
    }

    /// Returns the number of consecutive occurrences that each group covers in a rotation that skips days.
    fn per_turn(&self) -> u64 {
        if self.frequency == Frequency::Every(DAY) && !self.days.is_empty() { self.interval } else { 1 }
    }

    /// Returns the rotation's offset, relative to a rotation whose first group takes the first occurrence. If only
    /// some weekdays are selected, the offset depends on data that the API does not expose. In that case, it is
    /// inferred from the fetched shifts.
    fn rotation_offset(&self, groups: &[Vec<String>], rendered: &[Shift]) -> u64 {
        let Some(first) = self.occurrences().next().filter(|_| !self.days.is_empty()) else { return 0 };
        let from = rendered.iter().map(|shift| shift.start).min().unwrap_or(Timestamp::MAX).max(self.begin());
        let count = |index: u64, at: DateTime| match self.frequency {
            Frequency::Every(WEEK) => at.duration_since(self.handoff(first)).as_secs().unsigned_abs() / WEEK,
            _ => index,
        };
        let seen = (0..).zip(self.occurrences()).map(|(index, at)| (count(index, at), self.zone.instant(at)));
        let seen = Vec::from_iter(seen.filter(|(_, at)| *at >= from).take(COMPARED_MAX));
        let misses = |offset: &u64| {
            let is_missing = |(count, at): &&(u64, Timestamp)| {
                let user = &nth(groups, (count + offset) / self.per_turn())[0];
                !rendered.iter().any(|shift| shift.user == *user && (shift.start..shift.end).contains(at))
            };
            seen.iter().filter(is_missing).count()
        };
        (0..groups.len() as u64 * self.per_turn().min(7)).min_by_key(misses).unwrap_or_default()
    }

    /// Returns the weekly handoff at or before `first`. Weekly rotations hand off on the first selected day of the
    /// week.
    fn handoff(&self, first: DateTime) -> DateTime {
        let day =
            self.days.iter().min_by_key(|day| (*day + 7 - self.week_start) % 7).unwrap_or(&self.week_start);
        first.saturating_sub(Duration::from_secs((weekday(first) + 7 - day) % 7 * DAY))
    }

    fn layers_of(&self, users: &[String], offset: u64) -> Option<Vec<Layer>> {
        let first = self.occurrences().next()?;
        let turn = self.period();
        let days = self.days.len() as u64;
        let on = |day, at: DateTime| {
            restriction(
                day,
                at.time().duration_since(Time::midnight()).as_secs().unsigned_abs(),
                self.duration,
            )
        };
        let layer = |users, first, turn, restrictions: Vec<Restriction>| Layer {
            name: self.name.clone(),
            users,
            rotation_start: self.zone.instant(first).to_iso(),
            turn: length(turn),
            restrictions,
            ..Layer::default()
        };
        let one = |first, hours| {
            vec![layer(
                (0..users.len() as u64).map(|index| nth(users, index + offset).clone()).collect(),
                first,
                turn,
                hours,
            )]
        };
        // Each occurrence within a day or week becomes a separate layer with its own user order.
        let slots = |count: u64, period: u64| {
            let slot = |(place, at): (u64, DateTime)| {
                let order = (0..users.len() as u64 * self.per_turn())
                    .map(|round| nth(users, (round * count + place + offset) / self.per_turn()).clone());
                let name =
                    format!("{} ({})", self.name, at.strftime(if period == WEEK { "%a" } else { "%H:%M" }));
                Layer {
                    name,
                    ..layer(order.collect(), at, period, vec![on((period == WEEK).then(|| weekday(at)), at)])
                }
            };
            (0..count).zip(self.occurrences()).map(slot).collect()
        };
        // In `pd`, shifts shorter than a day are measured in elapsed time, whereas Grafana OnCall follows the wall
        // clock.
        let follows_clock =
            (SLOT_MIN..DAY).contains(&turn) && DAY.is_multiple_of(turn) && self.zone.name() != "UTC";
        let layers = match (self.frequency, days) {
            _ if self.duration == 0 => return None,
            (Frequency::Once, _) => one(self.start, Vec::new()),
            (Frequency::Every(_), 0) if follows_clock && self.duration <= turn => slots(DAY / turn, DAY),
            (Frequency::Every(_), 0) if self.duration == turn => one(first, Vec::new()),
            (Frequency::Every(_), 0) if self.duration < turn && [DAY, WEEK].contains(&turn) => {
                one(first, vec![on((turn == WEEK).then(|| weekday(first)), first)])
            }
            (Frequency::Every(WEEK), 1..)
                if turn == WEEK && self.duration <= if days == 1 { WEEK } else { DAY } =>
            {
                one(self.handoff(first), self.days.iter().map(|day| on(Some(*day), first)).collect())
            }
            (Frequency::Every(DAY), 1..)
                if self.duration <= DAY && self.interval <= if self.is_rotating { 7 } else { 1 } =>
            {
                slots(days, WEEK)
            }
            _ => return None,
        };
        let start = self.begin();
        let end = self.end(users.len());
        let bounded = |layer| Layer { start: Some(start.to_iso()), end: end.map(Timestamp::to_iso), ..layer };
        Some(layers.into_iter().filter(|_| end.is_none_or(|end| start < end)).map(bounded).collect())
    }
}

/// Returns the item at `position`, wrapping around. `all` must not be empty.
fn nth<T>(all: &[T], position: u64) -> &T {
    &all[(position % all.len() as u64) as usize]
}

fn weekday(at: DateTime) -> u64 {
    at.weekday().to_monday_zero_offset().unsigned_abs().into()
}

fn later(at: DateTime, seconds: u64) -> DateTime {
    at.saturating_add(Duration::from_secs(seconds))
}
