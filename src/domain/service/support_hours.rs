//! Support hours: the local times during which a service's incidents are urgent.

use std::sync::Arc;

use jiff::civil::{Date, Time};
use jiff::{Span, ToSpan as _};
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use serde::{Deserialize, Serialize};

use crate::user::Urgency;

/// A daily time range on selected days of the week.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SupportHours {
    /// An IANA time zone.
    pub time_zone: Arc<str>,
    /// Weekdays from 1 (Monday) to 7 (Sunday). Sorted, without duplicates, and not empty.
    pub days: Vec<u8>,
    /// The start time, in seconds after midnight.
    pub start: u32,
    /// The end time, in seconds after midnight. If it is at or before `start`, it falls on the next day, so equal
    /// values mean a full 24 hours.
    pub end: u32,
}

/// The start or the end of support hours.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Edge {
    Start,
    End,
}

/// Changes the urgency of all open incidents at the start or end of support hours.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct ScheduledAction {
    pub at: Edge,
    pub to: Urgency,
}

/// A future change of an incident's urgency.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct UrgencyChange {
    pub at: Timestamp,
    pub to: Urgency,
}

/// The number of days to search for the next start or end. It is a week plus a margin, which covers the adjacent
/// days and any period that a DST change skips.
const DAYS: i64 = 9;

impl SupportHours {
    /// Whether the time zone is known.
    pub(crate) fn zone_exists(&self) -> bool {
        self.zone().is_some()
    }

    /// Whether `now` is within support hours, including `start` and excluding `end`. Always false if the time zone
    /// is unknown.
    pub fn contains(&self, now: Timestamp) -> bool {
        self.shifts(now).any(|(start, end)| start <= now && now < end)
    }

    /// Returns the next occurrence of `edge` after `now`.
    pub fn next(&self, edge: Edge, now: Timestamp) -> Option<Timestamp> {
        let edge_time = |(start, end)| if edge == Edge::Start { start } else { end };
        self.shifts(now).map(edge_time).filter(|at| *at > now).min()
    }

    fn zone(&self) -> Option<Zone> {
        Zone::named(&self.time_zone)
    }

    /// Returns the support periods on the days around `now`. A local time that a DST change skips moves forward by
    /// the length of the gap. If a time occurs twice, the first occurrence is used.
    fn shifts(&self, now: Timestamp) -> impl Iterator<Item = (Timestamp, Timestamp)> {
        let zone = self.zone();
        let today = zone.as_ref().map(|zone| zone.civil(now).date());
        let days = today.into_iter().flat_map(|today| (-2..DAYS).filter_map(move |n| day(today, n)));
        days.filter(|date| self.days.contains(&date.weekday().to_monday_one_offset().unsigned_abs()))
            .filter_map(move |date| {
                let zone = zone.as_ref()?;
                let last = if self.end <= self.start { date.checked_add(1.day()).ok()? } else { date };
                Some((instant(zone, date, self.start)?, instant(zone, last, self.end)?))
            })
            // A DST change may skip a period entirely.
            .filter(|(start, end)| start < end)
    }
}

fn day(today: Date, n: i64) -> Option<Date> {
    today.checked_add(Span::new().days(n)).ok()
}

fn instant(zone: &Zone, date: Date, seconds: u32) -> Option<Timestamp> {
    let part = |n: u32| i8::try_from(n).ok();
    let time = Time::new(part(seconds / 3600)?, part(seconds / 60 % 60)?, part(seconds % 60)?, 0).ok()?;
    zone.instant_after_gap(date.to_datetime(time))
}

/// Returns the first scheduled action after `now` that would change an incident's `urgency` to a different value.
pub(crate) fn next_change(
    hours: &SupportHours,
    actions: &[ScheduledAction],
    urgency: Urgency,
    now: Timestamp,
) -> Option<UrgencyChange> {
    let changes = actions.iter().filter(|action| action.to != urgency);
    changes.filter_map(|action| Some(UrgencyChange { at: hours.next(action.at, now)?, to: action.to })).min()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn hours(zone: &str, days: &[u8], start: u32, end: u32) -> SupportHours {
        SupportHours { time_zone: zone.into(), days: days.to_vec(), start: start * 3600, end: end * 3600 }
    }

    fn at(text: &str) -> Timestamp {
        Timestamp::from_millis(text.parse::<jiff::Timestamp>().unwrap().as_millisecond())
    }

    #[track_caller]
    fn check(hours: &SupportHours, now: &str, open: bool, start: &str, end: &str) {
        let now = at(now);
        assert_eq!(hours.contains(now), open, "{now}");
        assert_eq!(
            hours.next(Edge::Start, now),
            Some(at(start)),
            "wrong next start of support hours after {now}"
        );
        assert_eq!(hours.next(Edge::End, now), Some(at(end)), "wrong next end of support hours after {now}");
    }

    #[test]
    fn weekday_hours_follow_local_time() {
        let office = hours("Europe/Berlin", &[1, 2, 3, 4, 5], 9, 17);
        // This is a Thursday in winter, when Berlin is at UTC+1.
        check(&office, "2026-01-01T07:59:59Z", false, "2026-01-01T08:00:00Z", "2026-01-01T16:00:00Z");
        check(&office, "2026-01-01T08:00:00Z", true, "2026-01-02T08:00:00Z", "2026-01-01T16:00:00Z");
        check(&office, "2026-01-01T16:00:00Z", false, "2026-01-02T08:00:00Z", "2026-01-02T16:00:00Z");
        // On Friday evening, the next start is on Monday.
        check(&office, "2026-01-02T16:00:00Z", false, "2026-01-05T08:00:00Z", "2026-01-05T16:00:00Z");
        // The local times stay the same across the weekend on which DST starts.
        check(&office, "2026-03-27T20:00:00Z", false, "2026-03-30T07:00:00Z", "2026-03-30T15:00:00Z");
    }

    #[test]
    fn overnight_hours_belong_to_their_start_day() {
        let night = hours("UTC", &[5], 22, 6);
        check(&night, "2026-01-03T05:00:00Z", true, "2026-01-09T22:00:00Z", "2026-01-03T06:00:00Z");
        check(&night, "2026-01-02T05:00:00Z", false, "2026-01-02T22:00:00Z", "2026-01-03T06:00:00Z");
        let always = hours("UTC", &[1, 2, 3, 4, 5, 6, 7], 0, 0);
        check(&always, "2026-01-03T05:00:00Z", true, "2026-01-04T00:00:00Z", "2026-01-04T00:00:00Z");
    }

    #[test]
    fn support_hours_handle_dst_transitions() {
        // The clocks skip from 02:00 to 03:00 on 2026-03-29, so support hours start at 03:30 instead of 02:30.
        let early =
            SupportHours { start: 2 * 3600 + 1800, ..hours("Europe/Berlin", &[1, 2, 3, 4, 5, 6, 7], 2, 5) };
        check(&early, "2026-03-28T12:00:00Z", false, "2026-03-29T01:30:00Z", "2026-03-29T03:00:00Z");
        // A period that is skipped entirely does not count, so the next one is a day later.
        let skipped = SupportHours { end: 3 * 3600, ..early.clone() };
        check(&skipped, "2026-03-28T12:00:00Z", false, "2026-03-30T00:30:00Z", "2026-03-30T01:00:00Z");
        // 02:30 occurs twice on 2026-10-25, and the first occurrence is used.
        check(&early, "2026-10-24T12:00:00Z", false, "2026-10-25T00:30:00Z", "2026-10-25T04:00:00Z");
    }

    #[test]
    fn next_urgency_change_skips_actions_with_no_effect() {
        let office = hours("Europe/Berlin", &[1, 2, 3, 4, 5], 9, 17);
        let actions = [
            ScheduledAction { at: Edge::Start, to: Urgency::High },
            ScheduledAction { at: Edge::End, to: Urgency::Low },
        ];
        let now = at("2026-01-01T06:00:00Z");
        let change = |at: &str, to| Some(UrgencyChange { at: self::at(at), to });
        assert_eq!(
            next_change(&office, &actions, Urgency::Low, now),
            change("2026-01-01T08:00:00Z", Urgency::High)
        );
        assert_eq!(
            next_change(&office, &actions, Urgency::High, now),
            change("2026-01-01T16:00:00Z", Urgency::Low)
        );
        assert_eq!(next_change(&office, &actions[..1], Urgency::High, now), None);
        let nowhere = hours("Europe/Atlantis", &[1], 9, 17);
        assert_eq!(next_change(&nowhere, &actions, Urgency::Low, now), None);
        assert!(!nowhere.zone_exists());
    }
}
