//! A shift with its repeats, and the layers that do the same.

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
/// So many occurrences are compared with the shifts that were read, to find whose turn it is.
const COMPARED_MAX: usize = 60;
/// Shorter turns would take too many layers if each of a day had one.
const SLOT_MIN: u64 = 4 * HOUR;

/// Where a shift was made. The API does not say; it is nearly always where its schedule was.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Origin {
    /// An occurrence is cut at the start of the rotation.
    Web,
    /// One that begins earlier does not count.
    Api,
}

#[derive(Clone, Copy, PartialEq)]
enum Frequency {
    Once,
    /// In seconds.
    Every(u64),
    /// Months, or only some days of them.
    Other,
}

pub(super) struct Series {
    name: String,
    zone: Zone,
    origin: Origin,
    is_rotating: bool,
    start: DateTime,
    /// In seconds.
    duration: u64,
    frequency: Frequency,
    interval: u64,
    /// From 0 for Monday; empty for all.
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

    /// The time zone whose clock it follows, unless it happens once.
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

    /// An occurrence that has begun at `until` goes on. `groups` is the number of those that take turns.
    pub(super) fn end(&self, groups: usize) -> Option<Timestamp> {
        let end_of = |start| self.zone.instant(later(start, self.duration));
        if self.frequency == Frequency::Once {
            return Some(end_of(self.start));
        }
        let until = Zone::utc().instant(self.until?);
        if self.frequency == Frequency::Other {
            return Some(until);
        }
        let begun = self.occurrences().take_while(|at| self.zone.instant(*at) <= until);
        Some(match begun.enumerate().last() {
            Some((index, last)) if index >= groups => end_of(last),
            // The first turn of a group is cut all the same.
            _ => self.zone.instant(self.until?),
        })
    }

    fn period(&self) -> u64 {
        if let Frequency::Every(unit) = self.frequency { unit * self.interval } else { WEEK }
    }

    /// Their starts, also before the rotation's: groups lose the turns that lie there.
    fn occurrences(&self) -> impl Iterator<Item = DateTime> {
        let step = if self.days.is_empty() { self.period() } else { DAY };
        std::iter::successors(Some(self.start), move |at| Some(later(*at, step)))
            .take(OCCURRENCES_MAX)
            .filter(|at| self.days.is_empty() || self.days.contains(&weekday(*at)))
    }

    /// For each place in the groups. `None`: layers cannot do it.
    pub(super) fn layers(&self, groups: &[Vec<String>], rendered: &[Shift]) -> Option<Vec<Layer>> {
        let ahead = self.rotation_offset(groups, rendered);
        let seat = |index: usize| {
            let users =
                Vec::from_iter(groups.iter().map(|group| group.get(index).unwrap_or(&group[0]).clone()));
            self.layers_of(&users, ahead)
        };
        Some((0..groups.iter().map(Vec::len).max()?).map(seat).collect::<Option<Vec<_>>>()?.concat())
    }

    /// How many occurrences a turn has in a rotation that skips days.
    fn per_turn(&self) -> u64 {
        if self.frequency == Frequency::Every(DAY) && !self.days.is_empty() { self.interval } else { 1 }
    }

    /// How far the turns are ahead of those that begin with the first occurrence. With chosen days that depends on what
    /// the API does not give, so the shifts that were read decide.
    fn rotation_offset(&self, groups: &[Vec<String>], rendered: &[Shift]) -> u64 {
        let Some(first) = self.occurrences().next().filter(|_| !self.days.is_empty()) else { return 0 };
        let from = rendered.iter().map(|shift| shift.start).min().unwrap_or(Timestamp::MAX).max(self.begin());
        let count = |index: u64, at: DateTime| match self.frequency {
            Frequency::Every(WEEK) => at.duration_since(self.handoff(first)).as_secs().unsigned_abs() / WEEK,
            _ => index,
        };
        let seen = (0..).zip(self.occurrences()).map(|(index, at)| (count(index, at), self.zone.instant(at)));
        let seen = Vec::from_iter(seen.filter(|(_, at)| *at >= from).take(COMPARED_MAX));
        let misses = |ahead: &u64| {
            let is_missing = |(count, at): &&(u64, Timestamp)| {
                let user = &nth(groups, (count + ahead) / self.per_turn())[0];
                !rendered.iter().any(|shift| shift.user == *user && (shift.start..shift.end).contains(at))
            };
            seen.iter().filter(is_missing).count()
        };
        (0..groups.len() as u64 * self.per_turn().min(7)).min_by_key(misses).unwrap_or_default()
    }

    /// Weekly turns change with the first of the chosen days in a week.
    fn handoff(&self, first: DateTime) -> DateTime {
        let day =
            self.days.iter().min_by_key(|day| (*day + 7 - self.week_start) % 7).unwrap_or(&self.week_start);
        first.saturating_sub(Duration::from_secs((weekday(first) + 7 - day) % 7 * DAY))
    }

    fn layers_of(&self, users: &[String], ahead: u64) -> Option<Vec<Layer>> {
        let (first, turn, days) = (self.occurrences().next()?, self.period(), self.days.len() as u64);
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
                (0..users.len() as u64).map(|index| nth(users, index + ahead).clone()).collect(),
                first,
                turn,
                hours,
            )]
        };
        // Each of the occurrences in a day or a week is a layer, with an order of its own.
        let slots = |count: u64, period: u64| {
            let slot = |(place, at): (u64, DateTime)| {
                let order = (0..users.len() as u64 * self.per_turn())
                    .map(|round| nth(users, (round * count + place + ahead) / self.per_turn()).clone());
                let name =
                    format!("{} ({})", self.name, at.strftime(if period == WEEK { "%a" } else { "%H:%M" }));
                Layer {
                    name,
                    ..layer(order.collect(), at, period, vec![on((period == WEEK).then(|| weekday(at)), at)])
                }
            };
            (0..count).zip(self.occurrences()).map(slot).collect()
        };
        // Turns of less than a day are elapsed time here, and follow the clock there.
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
        let (start, end) = (self.begin(), self.end(users.len()));
        let within = |layer| Layer { start: Some(start.to_iso()), end: end.map(Timestamp::to_iso), ..layer };
        Some(layers.into_iter().filter(|_| end.is_none_or(|end| start < end)).map(within).collect())
    }
}

/// Whose turn it is; `all` is not empty.
fn nth<T>(all: &[T], turn: u64) -> &T {
    &all[(turn % all.len() as u64) as usize]
}

fn weekday(at: DateTime) -> u64 {
    at.weekday().to_monday_zero_offset().unsigned_abs().into()
}

fn later(at: DateTime, seconds: u64) -> DateTime {
    at.saturating_add(Duration::from_secs(seconds))
}
