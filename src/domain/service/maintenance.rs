//! Maintenance windows: periods in which events are recorded but no one is paged.

use std::sync::Arc;
use std::time::Duration;

use jiff::civil::{Date, Weekday};
use pd_base::fields::present;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use serde::{Deserialize, Serialize};

use crate::access::actor::Agent;
use crate::event::expression::Condition;
use crate::id::{MaintenanceWindowId, ObjectId, ServiceId};
use crate::object::{Object, object_fields};

/// The maximum duration of a weekly window. The limit ensures that two occurrences never overlap.
pub(crate) const WEEKLY_DURATION_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// A maintenance window. Incidents that open during it are held until it ends, and then page if they are still
/// firing.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct MaintenanceWindow {
    pub id: MaintenanceWindowId,
    pub description: Arc<str>,
    /// The affected services. If empty, the window is global, and is limited only by `condition`.
    pub services: Vec<ServiceId>,
    /// Whether a global window also applies to protected teams. Only admins can set this. Added in format 8.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub include_protected_teams: bool,
    /// Limits the window to matching alerts. If `None`, it applies to all alerts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<Condition>,
    /// The start of the window. For a weekly window, this is the start of the current or next occurrence.
    pub start: Timestamp,
    /// The end of the window, exclusive.
    pub end: Timestamp,
    /// The weekly recurrence, or `None` if the window does not repeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weekly: Option<Weekly>,
    pub created_by: Agent,
    pub created_at: Timestamp,
}

impl Object for MaintenanceWindow {
    object_fields!(Kind::Window, id: MaintenanceWindowId, name: description);

    fn references(&self) -> Vec<ObjectId> {
        self.services.iter().map(|id| id.object_id()).collect()
    }
}

impl MaintenanceWindow {
    /// Whether the window has started and not yet ended.
    pub fn is_running(&self, at: Timestamp) -> bool {
        self.start <= at && at < self.end
    }

    /// Whether the window has ended and does not repeat.
    pub fn is_past(&self, at: Timestamp) -> bool {
        self.end <= at && self.weekly.is_none()
    }
}

/// A weekly recurrence in the local time of a time zone.
///
/// If a DST change skips the start time, the start moves forward by the length of the gap. If the start time occurs
/// twice, the first occurrence is used. The duration is elapsed time, even if the clocks change during the window.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Weekly {
    /// An IANA time zone.
    pub time_zone: Arc<str>,
    /// The weekdays on which an occurrence starts, from 1 (Monday) to 7 (Sunday).
    pub days: Vec<u8>,
    /// The start time, in minutes after local midnight.
    pub minute: u16,
    /// The length of each occurrence, at most a day.
    pub duration: Duration,
    /// No occurrence starts at or after this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
}

impl Weekly {
    /// Returns the start and end of the first occurrence that ends after `at` and does not start before `from`.
    pub fn next(&self, at: Timestamp, from: Timestamp) -> Option<(Timestamp, Timestamp)> {
        let zone = Zone::named(&self.time_zone)?;
        // The previous day's occurrence may extend into this day.
        let first = zone.civil(at.max(from).minus(WEEKLY_DURATION_MAX)).date();
        let days = std::iter::successors(Some(first), |day| day.tomorrow().ok()).take(10);
        let times = days
            .filter(|day| self.includes_day(day.weekday()))
            .filter_map(|day| self.occurrence_on(day, &zone));
        let mut matching = times.filter(|(start, end)| *end > at && *start >= from);
        matching.next().filter(|(start, _)| self.until.is_none_or(|until| *start < until))
    }

    fn includes_day(&self, day: Weekday) -> bool {
        u8::try_from(day.to_monday_one_offset()).is_ok_and(|day| self.days.contains(&day))
    }

    fn occurrence_on(&self, day: Date, zone: &Zone) -> Option<(Timestamp, Timestamp)> {
        let hour = i8::try_from(self.minute / 60).ok()?;
        let minute = i8::try_from(self.minute % 60).ok()?;
        let time = jiff::civil::Time::new(hour, minute, 0, 0).ok()?;
        let start = zone.instant_after_gap(day.to_datetime(time))?;
        Some((start, start.plus(self.duration)))
    }
}

/// Changes to a window's settings. `None` leaves a field unchanged, or selects the default for a new window.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct WindowChange {
    pub description: Option<Arc<str>>,
    pub services: Option<Vec<ServiceId>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub include_protected_teams: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub condition: Option<Option<Condition>>,
    /// When the window starts. For a new window, the default is the current time.
    pub start: Option<Timestamp>,
    /// When the window ends. It is required unless the window is weekly.
    pub end: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub weekly: Option<Option<Weekly>>,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use jiff::tz::TimeZoneDatabase;

    use super::*;

    fn weekly(zone: &str, days: &[u8], time: &str, hours: u64) -> Weekly {
        let (hour, minute) = time.split_once(':').unwrap();
        Weekly {
            time_zone: zone.into(),
            days: days.to_vec(),
            minute: hour.parse::<u16>().unwrap() * 60 + minute.parse::<u16>().unwrap(),
            duration: Duration::from_secs(hours * 3600),
            until: None,
        }
    }

    #[track_caller]
    fn check(weekly: &Weekly, at: &str, expected: &str) {
        let at = Timestamp::parse(at).unwrap();
        let found = weekly.next(at, Timestamp::EPOCH).map(|(start, end)| format!("{start} {end}"));
        assert_eq!(found.as_deref().unwrap_or("never"), expected, "{weekly:?} after {at}");
    }

    #[test]
    fn weekly_window_recurs_in_local_time() {
        let window = weekly("Europe/Berlin", &[2], "22:00", 4);
        check(&window, "2026-01-05T12:00:00Z", "2026-01-06T21:00:00Z 2026-01-07T01:00:00Z");
        check(&window, "2026-01-06T23:00:00Z", "2026-01-06T21:00:00Z 2026-01-07T01:00:00Z");
        check(&window, "2026-01-07T01:00:00Z", "2026-01-13T21:00:00Z 2026-01-14T01:00:00Z");
        // The window follows local time, so in summer it is an hour earlier in UTC.
        check(&window, "2026-07-01T00:00:00Z", "2026-07-07T20:00:00Z 2026-07-08T00:00:00Z");
    }

    #[test]
    fn weekly_window_handles_dst_transitions() {
        // 02:30 does not exist on 2026-03-29, so the window starts at 03:30.
        let window = weekly("Europe/Berlin", &[7], "02:30", 1);
        check(&window, "2026-03-28T00:00:00Z", "2026-03-29T01:30:00Z 2026-03-29T02:30:00Z");
        // 02:30 occurs twice on 2026-10-25, and the window starts at the first occurrence.
        check(&window, "2026-10-24T00:00:00Z", "2026-10-25T00:30:00Z 2026-10-25T01:30:00Z");
        // The window lasts four elapsed hours, even though the clock advances by five.
        let window = weekly("Europe/Berlin", &[6], "23:00", 4);
        check(&window, "2026-03-28T00:00:00Z", "2026-03-28T22:00:00Z 2026-03-29T02:00:00Z");
    }

    #[test]
    fn weekly_window_recurs_only_between_its_start_and_end_dates() {
        let mut window = weekly("UTC", &[1, 3], "08:00", 1);
        window.until = Timestamp::parse("2026-01-07T08:00:00Z");
        check(&window, "2026-01-05T00:00:00Z", "2026-01-05T08:00:00Z 2026-01-05T09:00:00Z");
        check(&window, "2026-01-05T09:00:00Z", "never");
        let from = Timestamp::parse("2026-02-01").unwrap();
        window.until = None;
        let (start, _) = window.next(Timestamp::EPOCH, from).unwrap();
        assert_eq!(start.to_iso(), "2026-02-02T08:00:00Z");
    }

    proptest::proptest! {
        /// Checks, for any zone and any instant in a five-year range, that the next occurrence ends after that
        /// instant and has the right length, and that consecutive occurrences do not overlap.
        #[test]
        fn next_occurrence_exists_in_every_time_zone(
            zone in 0usize..600, hours in 0i64..43_800, minute in 0u16..1440, day in 1u8..=7, other in 1u8..=7,
        ) {
            let names: Vec<String> = TimeZoneDatabase::bundled().available().map(|name| name.to_string()).collect();
            let window = Weekly {
                time_zone: names[zone % names.len()].as_str().into(),
                days: vec![day, other],
                minute,
                duration: Duration::from_secs(3600),
                until: None,
            };
            let at = Timestamp::from_millis(1_767_225_600_000 + hours * 3_600_000);
            let (start, end) = window.next(at, Timestamp::EPOCH).unwrap();
            proptest::prop_assert!(end > at && end == start.plus(window.duration));
            proptest::prop_assert!(start.since(at) <= Duration::from_secs(8 * 86_400 + 7_200));
            let (next, _) = window.next(end, Timestamp::EPOCH).unwrap();
            proptest::prop_assert!(next >= end);
            proptest::prop_assert_eq!(window.next(start, Timestamp::EPOCH).unwrap().0, start);
        }
    }
}
