//! Time on call and pages, per user and month.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::SignedDuration;
use jiff::civil::{Date, Time};
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use crate::id::UserId;
use crate::span::{Span, merge_spans};

const DAY_SECONDS: u32 = 24 * 60 * 60;

/// The start and end of the night, in seconds after midnight.
#[derive(Clone, Copy, Debug)]
pub struct Night {
    pub start: u32,
    pub end: u32,
}

/// The category of a moment in time. If several variants apply, the one declared last wins. This ensures that no
/// time counts twice toward on-call pay.
#[derive(Clone, Copy)]
enum TimeKind {
    Day,
    Night,
    Weekend,
    Holiday,
}

/// A user's on-call load. Each array holds four values: for days, nights, weekends and holidays.
#[derive(Clone, Copy, Debug, Default)]
pub struct Load {
    pub on_call: [Duration; 4],
    pub pages: [u64; 4],
    pub interruptions: [u64; 4],
}

#[derive(Debug)]
pub struct People {
    /// The time zone that determines month boundaries. Days and nights follow each user's own time zone.
    pub zone: Zone,
    pub night: Night,
    pub holidays: BTreeSet<Date>,
    /// Loads keyed by the first day of the month and the user.
    pub loads: BTreeMap<(Date, UserId), Load>,
}

impl People {
    /// Adds a user's shifts, which must all be passed in one call. Time covered by several shifts counts once.
    pub fn add_shifts(&mut self, user: UserId, user_zone: &Zone, shifts: Vec<Span>) {
        for Span { mut start, end } in merge_spans(shifts) {
            while start < end {
                let local_edges = [self.night.start, self.night.end, DAY_SECONDS]
                    .map(|seconds| on_day_of(user_zone, start, seconds));
                let edges = local_edges.into_iter().chain([on_day_of(&self.zone, start, DAY_SECONDS)]);
                let next = edges.filter(|edge| *edge > start).fold(end, Timestamp::min);
                let kind = self.kind(user_zone, start);
                self.load(user, start).on_call[kind as usize] += next.since(start);
                start = next;
            }
        }
    }

    /// Adds a user's pages, which must all be passed in one call.
    pub fn add_pages(&mut self, user: UserId, user_zone: &Zone, pages: Vec<Timestamp>) {
        for at in &pages {
            let kind = self.kind(user_zone, *at);
            self.load(user, *at).pages[kind as usize] += 1;
        }
        for at in super::interruptions(pages) {
            let kind = self.kind(user_zone, at);
            self.load(user, at).interruptions[kind as usize] += 1;
        }
    }

    fn load(&mut self, user: UserId, at: Timestamp) -> &mut Load {
        self.loads.entry((self.zone.civil(at).date().first_of_month(), user)).or_default()
    }

    fn kind(&self, user_zone: &Zone, at: Timestamp) -> TimeKind {
        let date = user_zone.civil(at).date();
        let Night { start, end } = self.night;
        let begun = at >= on_day_of(user_zone, at, start);
        let ended = at >= on_day_of(user_zone, at, end);
        let is_night = if start > end { begun || !ended } else { begun && !ended };
        match (self.holidays.contains(&date), date.weekday().to_monday_one_offset() > 5, is_night) {
            (true, ..) => TimeKind::Holiday,
            (_, true, _) => TimeKind::Weekend,
            (.., true) => TimeKind::Night,
            _ => TimeKind::Day,
        }
    }
}

/// Returns the instant at which the wall clock shows `seconds` after midnight, on the local day that contains `at`.
fn on_day_of(zone: &Zone, at: Timestamp, seconds: u32) -> Timestamp {
    let midnight = zone.civil(at).date().to_datetime(Time::midnight());
    zone.instant(midnight.saturating_add(SignedDuration::from_secs(seconds.into())))
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;
    use crate::id::ObjectId;

    #[test]
    fn each_on_call_hour_is_counted_in_one_month_and_category() {
        let zone = Zone::named_or_utc("Europe/Berlin");
        let user = UserId::from(ObjectId::FIRST);
        let at = |text: &str| zone.instant(text.parse().unwrap());
        let holidays = BTreeSet::from([jiff::civil::date(2026, 4, 3)]);
        let mut people = People {
            zone: zone.clone(),
            night: Night { start: 22 * 3600, end: 6 * 3600 },
            holidays,
            loads: BTreeMap::new(),
        };
        // The week runs from a Friday to Good Friday, and the clocks go forward on the Sunday in between.
        let week = Span { start: at("2026-03-27T09:00"), end: at("2026-04-03T09:00") };
        people.add_shifts(user, &zone, vec![week, Span { end: at("2026-03-30T00:00"), ..week }]);
        let pages = ["2026-03-27T21:59", "2026-03-27T22:00", "2026-03-28T03:00", "2026-04-03T03:00"];
        people.add_pages(user, &zone, pages.map(at).to_vec());
        let months: Vec<_> = people
            .loads
            .values()
            .map(|load| (load.on_call.map(|time| time.as_secs() / 3600), load.pages))
            .collect();
        assert_eq!(months, [([45, 18, 47, 0], [1, 1, 1, 0]), ([32, 16, 0, 9], [0, 0, 0, 1])]);
    }

    #[test]
    fn pages_bundled_into_two_messages_count_as_two_interruptions() {
        let second = |second: i64| Timestamp::from_millis(second * 1000);
        let pages = [second(0)].into_iter().chain([second(30); 99]).chain([second(31)]).collect();
        assert_eq!(super::super::interruptions(pages), [second(0), second(30)]);
    }
}
