//! Computes who is on call in one layer at an instant, and for how long.

use std::time::Duration;

use jiff::civil::{DateTime, Time};
use jiff::{SignedDuration, ToSpan as _};
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::absence::Absences;
use super::{Layer, Restriction};
use crate::id::UserId;
use crate::span::Span;

const DAY: u64 = 24 * 60 * 60;

/// Who is on call in a layer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LayerOnCall {
    pub(crate) user: UserId,
    /// The scheduled user, if they are absent and `user` stands in for them.
    pub(crate) instead_of: Option<UserId>,
    /// Whether all users in the layer are absent. In that case, `user` is the scheduled user.
    pub(crate) all_absent: bool,
}

impl Layer {
    /// Returns who is on call at `at`, and a span around `at` during which the result stays the same. The span is
    /// not necessarily the longest such span.
    ///
    /// `busy_users` returns the users who should stand in only if no one else can, and the span for which that list
    /// is valid.
    pub(crate) fn at(
        &self,
        zone: &Zone,
        absences: &Absences,
        at: Timestamp,
        busy_users: impl FnOnce() -> (Span, Vec<UserId>),
    ) -> (Span, Option<LayerOnCall>) {
        let lifetime = Span { start: self.start, end: self.end.unwrap_or(Timestamp::MAX) };
        let mut span = Span::around(at, lifetime);
        if self.users.is_empty() || !lifetime.contains(at) {
            return (span, None);
        }
        let (window, is_active) = self.window(zone, at);
        span = span.intersection(window);
        if !is_active {
            return (span, None);
        }
        let (turn, first) = self.turn(zone, at);
        span = span.intersection(turn);
        let on_duty = self.users[first];
        let (is_absent, unchanged) = absences.around(on_duty, at);
        span = span.intersection(unchanged);
        if !is_absent {
            return (span, Some(LayerOnCall { user: on_duty, instead_of: None, all_absent: false }));
        }

        let (unchanged, busy) = busy_users();
        span = span.intersection(unchanged);
        let stand_in = |user| LayerOnCall { user, instead_of: Some(on_duty), all_absent: false };
        let mut first_present = None;
        for step in 1..self.users.len() {
            let user = self.users[(first + step) % self.users.len()];
            let (is_absent, unchanged) = absences.around(user, at);
            span = span.intersection(unchanged);
            if is_absent {
                continue;
            }
            if !busy.contains(&user) {
                return (span, Some(stand_in(user)));
            }
            first_present = first_present.or(Some(user));
        }
        let nobody_present = LayerOnCall { user: on_duty, instead_of: None, all_absent: true };
        (span, Some(first_present.map_or(nobody_present, stand_in)))
    }

    /// Returns whether the restrictions make the layer active at `at`, and a span around `at` during which the
    /// result stays the same.
    fn window(&self, zone: &Zone, at: Timestamp) -> (Span, bool) {
        if self.restrictions.is_empty() || self.restrictions.iter().any(|restriction| restriction.is_always())
        {
            return (Span::ALWAYS, true);
        }
        let mut outside = Span::ALWAYS;
        for restriction in &self.restrictions {
            let (span, inside) = restriction.around(zone, at);
            if inside {
                // Exclude the windows of the restrictions checked so far, so that querying any instant in the
                // returned span yields the same span.
                return (span.intersection(outside), true);
            }
            outside = outside.intersection(span);
        }
        (outside, false)
    }

    /// Returns the span of the rotation turn that contains `at`, and the index of the user who has that turn.
    pub(crate) fn turn(&self, zone: &Zone, at: Timestamp) -> (Span, usize) {
        if self.users.iter().all(|user| *user == self.users[0]) {
            return (Span::ALWAYS, 0);
        }
        self.turn_among(self.users.len(), zone, at)
    }

    /// Like `turn`, but takes the number of users in the rotation as a parameter.
    pub(super) fn turn_among(&self, users: usize, zone: &Zone, at: Timestamp) -> (Span, usize) {
        let (span, number) = if self.turn.as_secs().is_multiple_of(DAY) {
            self.whole_day_turn(zone, at)
        } else {
            self.elapsed_time_turn(at)
        };
        let users = i64::try_from(users.max(1)).unwrap_or(i64::MAX);
        let index = usize::try_from(number.rem_euclid(users)).expect("not negative");
        (span, index)
    }

    /// Returns the span and number of the turn at `at`, for turns measured in elapsed time.
    fn elapsed_time_turn(&self, at: Timestamp) -> (Span, i64) {
        let turn = i64::try_from(self.turn.as_millis()).unwrap_or(i64::MAX).max(1);
        let first = self.rotation_virtual_start.as_millis();
        let number = at.as_millis().saturating_sub(first).div_euclid(turn);
        let start = number.saturating_mul(turn).saturating_add(first);
        let end = start.saturating_add(turn);
        (Span { start: Timestamp::from_millis(start), end: Timestamp::from_millis(end) }, number)
    }

    /// Returns the span and number of the turn at `at`, for turns of whole days, which follow the local clock.
    fn whole_day_turn(&self, zone: &Zone, at: Timestamp) -> (Span, i64) {
        let first = zone.civil(self.rotation_virtual_start);
        let days = i64::try_from(self.turn.as_secs() / DAY).unwrap_or(i64::MAX).max(1);
        let since = first.date().duration_until(zone.civil(at).date()).as_hours() / 24;
        let weekday = i64::from(first.weekday().to_monday_zero_offset());
        let since = if self.working_days { since * 5 / 7 } else { since };
        let handoff = |number: i64| {
            let mut after = number.saturating_mul(days);
            if self.working_days {
                let from_monday = after + weekday.min(4);
                after = from_monday.div_euclid(5) * 7 + from_monday.rem_euclid(5) - weekday;
            }
            let civil = first.checked_add(after.days());
            civil.map_or(Timestamp::MAX, |civil| zone.instant(civil))
        };
        // An estimate from the date alone may be off by one, because the handoff can be at any time of day.
        let mut number = since.div_euclid(days);
        while handoff(number) > at {
            number -= 1;
        }
        while handoff(number + 1) <= at {
            number += 1;
        }
        (Span { start: handoff(number), end: handoff(number + 1) }, number)
    }
}

impl Restriction {
    /// Whether the window lasts until its next occurrence begins, in which case the restriction has no effect.
    fn is_always(self) -> bool {
        let days = if self.day_of_week.is_some() { 7 } else { 1 };
        u64::from(self.duration_seconds) >= days * DAY
    }

    /// Returns whether `at` is inside the window, and a span around `at` during which the result stays the same.
    /// The span is not necessarily the longest such span.
    fn around(self, zone: &Zone, at: Timestamp) -> (Span, bool) {
        let today = zone.civil(at).date();
        let (period, first) = match self.day_of_week {
            None => (1, today),
            Some(day) => {
                let back = i64::from(today.weekday().to_monday_one_offset()) - i64::from(day);
                (7, today.saturating_sub(back.days()))
            }
        };
        let start = first.to_datetime(Time::midnight());
        let start = add_seconds(start, self.start_seconds);
        let mut span = Span::ALWAYS;
        for n in -2_i64..=2 {
            let start = start.saturating_add((n * period).days());
            let window = Span {
                start: zone.instant(start),
                end: zone.instant(add_seconds(start, self.duration_seconds)),
            };
            if window.contains(at) {
                return (window, true);
            }
            span = span.intersection(Span::around(at, window));
            // Only nearby occurrences are checked, so do not let the span extend past the first or last of them.
            match n {
                -2 => span.start = span.start.max(window.start.min(at)),
                2 => span.end = span.end.min(window.start.max(at.plus(Duration::from_millis(1)))),
                _ => {}
            }
        }
        (span, false)
    }
}

fn add_seconds(civil: DateTime, seconds: u32) -> DateTime {
    civil.saturating_add(SignedDuration::from_secs(i64::from(seconds)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{LayerId, ObjectId};

    #[test]
    fn overlapping_restrictions_yield_disjoint_spans() {
        let at = |hour: u64| Timestamp::EPOCH.plus(Duration::from_secs(hour * 3600));
        let daily = |start: u32, hours: u32| Restriction {
            day_of_week: None,
            start_seconds: start * 3600,
            duration_seconds: hours * 3600,
        };
        let layer = Layer {
            time_zone: None,
            id: LayerId::from(ObjectId::FIRST),
            name: "layer".into(),
            start: at(0),
            end: None,
            users: vec![UserId::from(ObjectId::FIRST)],
            rotation_virtual_start: at(0),
            turn: Duration::from_secs(DAY),
            restrictions: vec![daily(12, 8), daily(8, 6)],
            working_days: false,
        };
        for (hour, start, end) in [(9, 8, 12), (13, 12, 20)] {
            assert_eq!(layer.window(&Zone::utc(), at(hour)), (Span { start: at(start), end: at(end) }, true));
        }
    }
}
