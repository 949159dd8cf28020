//! Translates a recurring event (RFC 5545) of a shift-based schedule to layers.

use jiff::civil::DateTime;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_wire::configuration::seconds::{DAY, HOUR, WEEK};
use pd_wire::configuration::{DAYS, DurationValue, Layer, Restriction};
use serde_json::Value;

use crate::json::{items, text, time};

/// Maximum number of users in a layer.
const USERS_MAX: u64 = 100;
/// Maximum shift length in a layer, in seconds.
const TURN_MAX: u64 = 366 * DAY;
/// Minimum shift length in a layer, in seconds.
const TURN_MIN: u64 = 15 * 60;

const UNREADABLE: &str = "an invalid recurrence rule";

/// The pattern in which shifts recur.
enum ShiftPattern {
    /// Back-to-back shifts of this length, in seconds.
    Continuous(u64),
    /// One shift that covers part of each day.
    Daily,
    /// Shifts on certain days of each week, given as offsets from the weekday of the first shift.
    Weekly(Vec<u64>),
}

/// Returns an event's layers, with one group for each user who is on call at the same time.
///
/// # Errors
/// Returns the name of the feature that layers do not support, if the event uses one.
pub(super) fn layers(event: &Value, users: &[String], zone: &Zone) -> Result<Vec<Vec<Layer>>, &'static str> {
    let at = |name: &str| time(&event[name]["date_time"]);
    let (Some(first), Some(end)) = (at("start_time"), at("end_time")) else {
        return Err("invalid times");
    };
    let local_start = zone.civil(first);
    // Measured in civil time, so that a week is seven days long even across a DST transition.
    let length = u64::try_from(zone.civil(end).duration_since(local_start).as_secs()).unwrap_or_default();
    if length == 0 {
        return Err("shifts that end before they start");
    }
    let pattern = shift_pattern(&parse_recurrence(&event["recurrence"])?, local_start, length)?;
    let strategy = &event["assignment_strategy"];
    let shifts_per_member = strategy["shifts_per_member"].as_u64().unwrap_or(1).max(1);
    let together = text(&strategy["type"]) == "every_member_assignment_strategy";
    let shifts = ShiftSeries { event, first, local_start, length };
    if together || users.len() < 2 {
        let solo_layers = |user: &String| vec![shifts.build_layer(vec![user.clone()], WEEK, &pattern, "")];
        return Ok(users.iter().map(solo_layers).collect());
    }
    let turn = match &pattern {
        ShiftPattern::Continuous(length) => length.saturating_mul(shifts_per_member),
        ShiftPattern::Daily => DAY.saturating_mul(shifts_per_member),
        ShiftPattern::Weekly(days) => {
            return shifts.layers_by_day(users, shifts_per_member, days).map(|group| vec![group]);
        }
    };
    if !(TURN_MIN..=TURN_MAX).contains(&turn) {
        return Err("shifts that are too short or too long");
    }
    Ok(vec![vec![shifts.build_layer(users.to_vec(), turn, &pattern, "")]])
}

/// The subset of a recurrence rule that layers support.
struct Recurrence {
    /// The length of the frequency's unit (an hour, a day or a week), in seconds.
    unit: u64,
    /// The interval, in units.
    interval: u64,
    /// Days of the week; 0 is Monday.
    days: Vec<u64>,
}

fn parse_recurrence(recurrence: &Value) -> Result<Recurrence, &'static str> {
    let mut lines = items(recurrence).filter_map(Value::as_str);
    let line = match (lines.next(), lines.next()) {
        (Some(line), None) => line.to_uppercase(),
        (None, _) => return Err("shifts that do not recur"),
        (Some(_), Some(_)) => return Err("added or excluded dates"),
    };
    let mut unit = 0;
    let mut every = 1;
    let mut days = Vec::new();
    for part in line.trim().trim_start_matches("RRULE:").split(';').filter(|part| !part.is_empty()) {
        match part.split_once('=').ok_or(UNREADABLE)? {
            ("FREQ", "HOURLY") => unit = HOUR,
            ("FREQ", "DAILY") => unit = DAY,
            ("FREQ", "WEEKLY") => unit = WEEK,
            ("FREQ", "MONTHLY" | "YEARLY") => return Err("monthly or yearly shifts"),
            ("INTERVAL", number) => every = number.parse().map_err(|_| UNREADABLE)?,
            ("BYDAY", names) => {
                for name in names.split(',') {
                    let day =
                        ["MO", "TU", "WE", "TH", "FR", "SA", "SU"].iter().position(|code| *code == name);
                    days.push(day.ok_or("a day-of-month recurrence")? as u64);
                }
            }
            // The first day of the week matters only for rules that skip weeks, and layers do not support those.
            ("WKST", _) => {}
            _ => return Err("a recurrence rule other than plain daily or weekly"),
        }
    }
    if unit == 0 || !(1..=1_000).contains(&every) {
        Err(UNREADABLE)
    } else {
        Ok(Recurrence { unit, interval: every, days })
    }
}

fn shift_pattern(
    rule: &Recurrence,
    local_start: DateTime,
    length: u64,
) -> Result<ShiftPattern, &'static str> {
    let Recurrence { unit, interval: every, ref days } = *rule;
    let first = u64::from(local_start.weekday().to_monday_zero_offset().unsigned_abs());
    let mut days: Vec<u64> = days.iter().map(|day| (day + 7 - first) % 7).collect();
    days.sort_unstable();
    days.dedup();
    let once_per_interval = days.is_empty() || (unit == WEEK && days == [0]);
    if once_per_interval && length == unit * every {
        return Ok(ShiftPattern::Continuous(length));
    }
    if unit == HOUR || every > 1 {
        return Err("gaps between shifts");
    }
    if unit == DAY && days.is_empty() {
        days = (0..7).collect();
    }
    if days.is_empty() {
        days.push(0);
    }
    Ok(match days.len() {
        7 if length == DAY => ShiftPattern::Continuous(DAY),
        7 if length < DAY => ShiftPattern::Daily,
        _ => ShiftPattern::Weekly(days),
    })
}

/// An event's recurring shifts, described by the first shift's start and the shift length.
struct ShiftSeries<'e> {
    event: &'e Value,
    first: Timestamp,
    local_start: DateTime,
    length: u64,
}

impl ShiftSeries<'_> {
    fn build_layer(&self, users: Vec<String>, turn: u64, pattern: &ShiftPattern, suffix: &str) -> Layer {
        let Self { event, first, local_start, length } = self;
        let time = local_start.time();
        let part = |number: i8| u64::from(number.unsigned_abs());
        let weekday = |after: u64| (part(local_start.weekday().to_monday_zero_offset()) + after) % 7;
        let restriction = |day: Option<u64>| Restriction {
            day: day.and_then(|day| DAYS.get(usize::try_from(day).ok()?)).map(|day| (*day).to_owned()),
            start: time.strftime("%H:%M:%S").to_string(),
            duration: DurationValue::Seconds((*length).min(WEEK)),
        };
        let restrictions = match pattern {
            ShiftPattern::Continuous(_) => Vec::new(),
            ShiftPattern::Daily => vec![restriction(None)],
            ShiftPattern::Weekly(days) => days.iter().map(|day| restriction(Some(weekday(*day)))).collect(),
        };
        let since = event["effective_since"].as_str();
        let until = event["effective_until"].as_str();
        Layer {
            name: format!("{}{suffix}", text(&event["name"])),
            users,
            rotation_start: first.to_iso(),
            turn: DurationValue::Seconds(turn),
            start: since.map(str::to_owned),
            end: until.map(str::to_owned),
            restrictions,
            working_days: false,
            time_zone: None,
        }
    }

    /// Builds layers for a rotation that hands off within the week. Each weekday has its own sequence of users,
    /// which repeats after some number of weeks. Days with the same sequence share a layer.
    fn layers_by_day(
        &self,
        users: &[String],
        shifts_per_member: u64,
        days: &[u64],
    ) -> Result<Vec<Layer>, &'static str> {
        let next = days.iter().skip(1).copied().chain(days.first().map(|first| first + 7));
        if days.iter().zip(next).any(|(day, next)| (next - day) * DAY < self.length) {
            return Err("overlapping shifts");
        }
        let shifts = days.len() as u64;
        let people = users.len() as u64;
        let round = people.saturating_mul(shifts_per_member);
        let weeks = round / gcd(round, shifts);
        if weeks > USERS_MAX {
            return Err("a cycle that takes years to repeat");
        }
        let mut orders: Vec<(Vec<String>, Vec<u64>)> = Vec::new();
        for (position, day) in (0u64..).zip(days) {
            let user_in_week = |week: u64| {
                users.get(usize::try_from((week * shifts + position) / shifts_per_member % people).ok()?)
            };
            let order: Vec<String> = (0..weeks).filter_map(user_in_week).cloned().collect();
            match orders.iter_mut().find(|(known, _)| *known == order) {
                Some((_, days)) => days.push(*day),
                None => orders.push((order, vec![*day])),
            }
        }
        let several = orders.len() > 1;
        let numbered = (1..).zip(orders).map(|(number, (order, days))| {
            let suffix = if several { format!(" ({number})") } else { String::new() };
            self.build_layer(order, WEEK, &ShiftPattern::Weekly(days), &suffix)
        });
        Ok(numbered.collect())
    }
}

fn gcd(a: u64, b: u64) -> u64 {
    if b == 0 { a.max(1) } else { gcd(b, a % b) }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use serde_json::json;

    use super::*;

    /// Describes each layer on one line: its users, its shift length in hours, and its restrictions.
    fn describe(
        rule: &str,
        (start, end): (&str, &str),
        shifts_per_member: u64,
        users: &str,
    ) -> Result<Vec<String>, &'static str> {
        let event = json!({
            "name": "x", "effective_since": start, "recurrence": [rule],
            "start_time": {"date_time": start}, "end_time": {"date_time": end},
            "assignment_strategy": {"type": "rotating_member_assignment_strategy", "shifts_per_member": shifts_per_member},
        });
        let users: Vec<String> = users.chars().map(String::from).collect();
        let found = layers(&event, &users, &Zone::named("Europe/Berlin").unwrap())?;
        let line = |layer: Layer| {
            let DurationValue::Seconds(turn) = layer.turn else { panic!("{layer:?}") };
            let when = layer.restrictions.iter().map(|restriction| {
                let DurationValue::Seconds(length) = restriction.duration else { panic!("{restriction:?}") };
                let day = restriction.day.as_deref().map_or("day", |day| &day[..3]);
                format!(" {day} {}+{}", &restriction.start[..5], length / HOUR)
            });
            format!("{} {}h{}", layer.users.concat(), turn / HOUR, when.collect::<String>())
        };
        Ok(found.into_iter().flatten().map(line).collect())
    }

    #[test]
    fn recurrence_rules_translate_to_layers() {
        // This week starts on a Monday, and DST begins on its Sunday.
        let week = ("2026-03-23T09:00:00+01:00", "2026-03-30T09:00:00+02:00");
        let office = ("2026-01-05T08:00:00Z", "2026-01-05T16:00:00Z");
        let day = ("2026-01-05T08:00:00Z", "2026-01-06T08:00:00Z");
        let night = ("2026-01-05T21:00:00Z", "2026-01-06T05:00:00Z");
        let workdays = "RRULE:FREQ=WEEKLY;BYDAY=MO,TU,WE,TH,FR";
        for (rule, shift, shifts_per_member, users, expected) in [
            ("RRULE:FREQ=WEEKLY", week, 1, "abc", &["abc 168h"] as &[&str]),
            ("FREQ=WEEKLY;BYDAY=MO", week, 2, "ab", &["ab 336h"]),
            ("RRULE:FREQ=DAILY", day, 3, "ab", &["ab 72h"]),
            ("RRULE:FREQ=WEEKLY;BYDAY=SU,MO,TU,WE,TH,FR,SA", day, 1, "ab", &["ab 24h"]),
            ("RRULE:FREQ=HOURLY;INTERVAL=8", office, 1, "abc", &["abc 8h"]),
            ("RRULE:FREQ=DAILY", night, 1, "ab", &["ab 24h day 22:00+8"]),
            ("RRULE:FREQ=WEEKLY", office, 1, "ab", &["ab 168h mon 09:00+8"]),
            (
                workdays,
                office,
                1,
                "a",
                &["a 168h mon 09:00+8 tue 09:00+8 wed 09:00+8 thu 09:00+8 fri 09:00+8"],
            ),
            (
                workdays,
                office,
                5,
                "ab",
                &["ab 168h mon 09:00+8 tue 09:00+8 wed 09:00+8 thu 09:00+8 fri 09:00+8"],
            ),
            // One user takes Monday, Wednesday and Friday, and the other takes Tuesday and Thursday. They swap each
            // week.
            (
                workdays,
                office,
                1,
                "ab",
                &["ab 168h mon 09:00+8 wed 09:00+8 fri 09:00+8", "ba 168h tue 09:00+8 thu 09:00+8"],
            ),
        ] {
            assert_eq!(
                describe(rule, shift, shifts_per_member, users),
                Ok(expected.iter().map(|line| (*line).to_owned()).collect()),
                "{rule}"
            );
        }
        for (rule, shift, reason) in [
            ("RRULE:FREQ=MONTHLY", week, "monthly or yearly"),
            ("RRULE:FREQ=WEEKLY;INTERVAL=2", week, "gaps between shifts"),
            ("RRULE:FREQ=WEEKLY;COUNT=4", week, "other than plain daily or weekly"),
            ("RRULE:FREQ=DAILY", week, "overlapping shifts"),
            ("RRULE:every now and then", week, "invalid recurrence rule"),
        ] {
            let found = describe(rule, shift, 1, "ab").unwrap_err();
            assert!(found.contains(reason), "{rule}: {found}");
        }
    }
}
