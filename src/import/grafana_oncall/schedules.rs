//! Translates schedules. There, shifts of one level add up, and a higher level replaces all below it.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;
use jiff::civil::{DateTime, Time};
use pd_base::time::{Timestamp, parse_local};
use pd_base::zone::Zone;
use pd_wire::configuration::{Layer, Restriction, Schedule};
use serde_json::Value;

use super::Account;
use crate::Shift;
use crate::builder::Builder;
use crate::json::{given, id, items, number, text};
use crate::layers::{DAY, HOUR, Part, WEEK, add_layer, add_shifts, fits, length, restriction};

const UNKNOWN: &str = "turns that layers do not have, such as months";
const WEEKDAYS: [&str; 7] = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"];
/// Occurrences of a shift that may lie before its rotation begins.
const SKIPPED_MAX: usize = 100_000;

pub(super) fn schedule(out: &mut Builder, account: &Account, schedule: &Value) {
    let name = text(&schedule["name"]);
    let shift = |it: &Value| Shift::of(&it["shift_start"], &it["shift_end"], text(&it["user_email"]));
    let rendered: Vec<_> = items(&schedule["final_shifts"]).filter_map(shift).collect();
    let (time_zone, parts) = parts(out, account, schedule, &rendered).unwrap_or_else(|feature| {
        out.skip_rotation(name, feature);
        let mut parts = Vec::new();
        add_shifts(&mut parts, rendered.clone());
        (out.zone(name, schedule["time_zone"].as_str().unwrap_or("UTC")), parts)
    });
    let head = Schedule {
        name: name.to_owned(),
        time_zone,
        teams: out.team_names(text(&schedule["team_id"])),
        ..Schedule::default()
    };
    out.schedule(id(schedule), &head, parts, rendered, Vec::new());
}

/// With their time zone. The error is what layers do not have.
fn parts(
    out: &Builder,
    account: &Account,
    schedule: &Value,
    rendered: &[Shift],
) -> Result<(String, Vec<Part>), &'static str> {
    if schedule["type"] == "ical" || given(&schedule["ical_url_overrides"]).is_some() {
        return Err("calendar feeds");
    }
    // Shifts of web schedules are in UTC, whatever the schedule shows.
    let default_zone =
        schedule["time_zone"].as_str().filter(|_| schedule["type"] == "calendar").unwrap_or("UTC");
    let (mut levels, mut zones, mut overrides) =
        (BTreeMap::<u64, Vec<Part>>::new(), BTreeSet::new(), Vec::new());
    for it in items(&schedule["shifts"]).flat_map(|id| account.shifts.of(id)) {
        let zone =
            Zone::named(it["time_zone"].as_str().unwrap_or(default_zone)).ok_or("unknown time zones")?;
        let series = Series {
            it,
            start: parse_local(text(&it["start"])).ok_or(UNKNOWN)?,
            duration: number(&it["duration"]),
            zone,
        };
        if series.end().is_some_and(|end| end <= out.now) {
            continue;
        }
        for users in seats(out, it).ok_or("turns of nobody, or of a user who is not imported")? {
            if let (true, Some(end)) = (it["type"] == "override", series.end()) {
                overrides.push(Shift {
                    start: series.zone.instant(series.start),
                    end,
                    user: users[0].clone(),
                });
                continue;
            }
            zones.insert(series.zone.name().to_owned());
            for layer in series.layers(users).filter(|all| all.iter().all(fits)).ok_or(UNKNOWN)? {
                add_layer(levels.entry(number(&it["level"])).or_default(), layer);
            }
        }
    }
    if zones.len() > 1 {
        return Err("several time zones");
    }
    let mut top = Vec::new();
    add_shifts(&mut top, overrides);
    let mut parts = stack(levels.into_values().chain([top]).collect());
    for swap in account.swaps.of(&schedule["id"]).iter().filter(|it| it["status"] == "taken") {
        let email = |role: &str| out.emails.get(text(swap[role].get("id").unwrap_or(&swap[role])));
        let Some((away, swap)) = email("beneficiary").zip(
            email("benefactor").and_then(|user| Shift::of(&swap["swap_start"], &swap["swap_end"], user)),
        ) else {
            continue;
        };
        let taken =
            rendered.iter().filter(|it| it.user == swap.user && it.start < swap.end && swap.start < it.end);
        for part in parts.iter_mut().filter(|part| part.layers.iter().any(|it| it.users.contains(away))) {
            part.overrides.extend(taken.clone().map(|it| Shift {
                start: it.start.max(swap.start),
                end: it.end.min(swap.end),
                user: it.user.clone(),
            }));
        }
    }
    Ok((zones.pop_first().unwrap_or_else(|| "UTC".to_owned()), parts))
}

/// Puts levels on top of each other. A level must hide those below it in every part, so each part gets all of it, with its own
/// share uppermost.
fn stack(levels: Vec<Vec<Part>>) -> Vec<Part> {
    let mut parts = vec![Part::default(); levels.iter().map(Vec::len).max().unwrap_or_default()];
    for (index, part) in parts.iter_mut().enumerate() {
        for level in &levels {
            let hides = !part.layers.is_empty();
            let others =
                level.iter().enumerate().filter(|(other, _)| hides && *other != index).map(|(_, it)| it);
            for share in others.chain(level.get(index)) {
                part.layers.extend_from_slice(&share.layers);
                part.overrides.extend_from_slice(&share.overrides);
            }
        }
    }
    parts
}

/// For each place in the groups that are on call together, who has it in turn.
fn seats(out: &Builder, shift: &Value) -> Option<Vec<Vec<String>>> {
    let mut groups: Vec<_> = items(&shift["rolling_users"]).collect();
    if groups.is_empty() {
        groups.push(&shift["users"]);
    }
    let first = number(&shift["start_rotation_from_user_index"]) as usize % groups.len();
    groups.rotate_left(first);
    let seat = |index: usize| {
        groups.iter().map(|it| out.emails.get(text(it.get(index).unwrap_or(&it[0]))).cloned()).collect()
    };
    (0..groups.iter().map(|it| items(it).count()).max()?).map(seat).collect()
}

/// A shift with its repeats.
struct Series<'a> {
    it: &'a Value,
    zone: Zone,
    start: DateTime,
    duration: u64,
}

impl Series<'_> {
    fn instant(&self, field: &str) -> Option<Timestamp> {
        parse_local(self.it[field].as_str()?).map(|local| self.zone.instant(local))
    }

    fn end(&self) -> Option<Timestamp> {
        if self.it["frequency"].is_string() {
            self.instant("until")
        } else {
            Some(self.zone.instant(later(self.start, self.duration)))
        }
    }

    fn layers(&self, users: Vec<String>) -> Option<Vec<Layer>> {
        let unit = match self.it["frequency"].as_str() {
            None => return Some(vec![self.layer(users[..1].to_vec(), self.start, WEEK, Vec::new())]),
            Some("hourly") => HOUR,
            Some("daily") => DAY,
            Some("weekly") => WEEK,
            Some(_) => return None,
        };
        if self.duration == 0
            || items(&self.it["by_month"]).chain(items(&self.it["by_monthday"])).next().is_some()
        {
            return None;
        }
        let turn = unit.checked_mul(number(&self.it["interval"]).max(1))?;
        let days: BTreeSet<u64> = items(&self.it["by_day"]).map(day_number).collect::<Option<_>>()?;
        let (step, begins) = (if days.is_empty() { turn } else { DAY }, self.instant("rotation_start"));
        let mut occurrences = std::iter::successors(Some(self.start), |at| Some(later(*at, step)))
            .take(SKIPPED_MAX)
            .filter(|at| days.is_empty() || days.contains(&weekday(*at)))
            .filter(|at| Some(self.zone.instant(later(*at, self.duration))) > begins)
            .peekable();
        let first = *occurrences.peek()?;
        let on = |day| {
            restriction(
                day,
                first.time().duration_since(Time::midnight()).as_secs().unsigned_abs(),
                self.duration,
            )
        };
        let one = |hours| self.layer(users.clone(), first, turn, hours);
        Some(match (days.len(), turn) {
            (0, _) if self.duration == turn => vec![one(Vec::new())],
            (0, DAY | WEEK) if self.duration < turn => {
                vec![one(vec![on((turn == WEEK).then(|| weekday(first)))])]
            }
            (count @ 1.., WEEK) if unit == WEEK && self.duration <= if count == 1 { WEEK } else { DAY } => {
                // Turns change with the first of its days in a week.
                let week_start = day_number(&self.it["week_start"]).unwrap_or_default();
                let handoff = days.iter().min_by_key(|day| (*day + 7 - week_start) % 7)?;
                let back =
                    SignedDuration::from_hours(i64::try_from((weekday(first) + 7 - handoff) % 7 * 24).ok()?);
                let rotation_start = self.zone.instant(first.saturating_sub(back)).to_iso();
                vec![Layer { rotation_start, ..one(days.iter().map(|day| on(Some(*day))).collect()) }]
            }
            // Other days are skipped, so each weekday has an order of its own.
            (count @ 1.., DAY) if self.duration <= DAY => occurrences
                .take(count)
                .enumerate()
                .map(|(place, day)| {
                    let order = (0..users.len())
                        .map(|week| users[(week * count + place) % users.len()].clone())
                        .collect();
                    let layer = self.layer(order, day, WEEK, vec![on(Some(weekday(day)))]);
                    Layer { name: format!("{} ({})", layer.name, day.strftime("%a")), ..layer }
                })
                .collect(),
            _ => return None,
        })
    }

    fn layer(&self, users: Vec<String>, first: DateTime, turn: u64, restrictions: Vec<Restriction>) -> Layer {
        let first = self.zone.instant(first);
        Layer {
            name: given(&self.it["name"]).unwrap_or_else(|| id(self.it)),
            users,
            rotation_start: first.to_iso(),
            turn: length(turn),
            start: Some(
                self.zone
                    .instant(self.start)
                    .max(self.instant("rotation_start").unwrap_or(Timestamp::MIN))
                    .to_iso(),
            ),
            end: self.end().map(Timestamp::to_iso),
            restrictions,
            working_days: false,
        }
    }
}

fn day_number(name: &Value) -> Option<u64> {
    (0..).zip(WEEKDAYS).find(|(_, day)| name == day).map(|(number, _)| number)
}

fn weekday(at: DateTime) -> u64 {
    at.weekday().to_monday_zero_offset().unsigned_abs().into()
}

fn later(at: DateTime, seconds: u64) -> DateTime {
    at.saturating_add(std::time::Duration::from_secs(seconds))
}
