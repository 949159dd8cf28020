//! Translates schedules. Overrides and forwarding rules are taken from the timeline, which says whose duty they replace.

use std::collections::BTreeMap;

use pd_base::time::Timestamp;
use pd_wire::configuration::seconds::{DAY, HOUR, WEEK, length, restriction};
use pd_wire::configuration::{DAYS, Layer, Restriction, Schedule};

use super::escalations::{DEPTH_MAX, members};
use super::{description, find};
use crate::Shift;
use crate::builder::Builder;
use crate::field::{Field, id, items, non_blank, number, text, time};
use crate::layers::{Part, add_layer, add_shifts, is_within_limits};

/// The parts that have the layers of each rotation, by its id: one for each user who is on call at the same time.
type Seats = BTreeMap<String, Vec<usize>>;

pub(super) fn schedules(out: &mut Builder, account: &Field) {
    let ends = items(&account["schedules"]).filter_map(|schedule| time(&schedule["timeline"]["endDate"]));
    out.shifts_until = ends.min().unwrap_or(out.shifts_until);
    items(&account["schedules"]).for_each(|it| schedule(out, account, it));
}

fn schedule(out: &mut Builder, account: &Field, schedule: &Field) {
    let (name, now) = (text(&schedule["name"]), out.now);
    if schedule["enabled"] == false {
        schedule.mark_all_read();
        return out.skip(name, "disabled schedules");
    }
    let head = Schedule {
        name: name.to_owned(),
        description: description(schedule),
        time_zone: out.zone(name, text(&schedule["timezone"])),
        teams: out.team_names(&id(&schedule["ownerTeam"])),
        layers: Vec::new(),
    };
    let (mut parts, mut seats) = (Vec::new(), Seats::new());
    for rotation in items(&schedule["rotations"]) {
        if time(&rotation["endDate"]).is_some_and(|end| end <= now) {
            rotation.mark_all_read();
            continue;
        }
        if items(&rotation["participants"]).any(|it| it["type"] == "team" || it["type"] == "escalation") {
            out.skip(
                name,
                "teams or escalations in a rotation (replaced with the team's current members or the \
                 escalation's first step)",
            );
        }
        match layers(out, account, rotation) {
            Ok(layers) => {
                _ = seats
                    .insert(id(rotation), layers.into_iter().map(|it| add_layer(&mut parts, it)).collect())
            }
            Err(feature) => {
                out.skip_rotation(name, feature);
                rotation.mark_all_read();
            }
        }
    }
    let (mut all, mut loose) = (Vec::new(), Vec::new());
    for rotation in items(&schedule["timeline"]["finalTimeline"]["rotations"]) {
        for period in items(&rotation["periods"]) {
            let shifts = shifts(out, account, &period["recipient"], span(period, now), 0);
            match seats.get(&id(rotation)) {
                None => loose.extend_from_slice(&shifts),
                Some(seats) if period["type"] == "override" || period["type"] == "forwarding" => {
                    loose.extend(assign_seats(&mut parts, seats, &shifts));
                }
                Some(_) => {}
            }
            all.extend(shifts);
        }
    }
    // It follows from the rest.
    schedule["timeline"].mark_all_read();
    loose.extend(later_overrides(out, account, schedule, &mut parts, &seats));
    add_shifts(&mut parts, loose);
    let is_nobody = |it: &Field| it["user"]["type"] == "none" && time(&it["endDate"]) > Some(now);
    let caveat = items(&schedule["overrides"])
        .any(is_nobody)
        .then(|| "overrides that leave nobody on call".to_owned());
    out.schedule(id(schedule), &head, parts, all, Vec::from_iter(caveat));
}

/// Puts the shifts of one override in place of a rotation. Returns those for which it has no seat.
fn assign_seats(parts: &mut [Part], seats: &[usize], shifts: &[Shift]) -> Vec<Shift> {
    for (index, part) in seats.iter().enumerate() {
        parts[*part].overrides.extend(shifts.get(index).or(shifts.first()).cloned());
    }
    shifts.iter().skip(seats.len()).cloned().collect()
}

/// Adds those beyond the timeline. Returns those that must not replace anybody, since their rotation shares its part or has
/// hours.
fn later_overrides(
    out: &mut Builder,
    account: &Field,
    schedule: &Field,
    parts: &mut [Part],
    seats: &Seats,
) -> Vec<Shift> {
    let (horizon, mut loose) = (time(&schedule["timeline"]["endDate"]).unwrap_or(out.now), Vec::new());
    for it in items(&schedule["overrides"]) {
        it.ignore(&["alias", "user.type"]);
        let shifts = shifts(out, account, &it["user"], span(it, horizon), 0);
        let named: Vec<_> = items(&it["rotations"]).map(id).collect();
        if shifts.is_empty() {
            continue;
        }
        let meant = seats.iter().filter(|(rotation, _)| named.is_empty() || named.contains(rotation));
        let meant: Vec<_> = meant.map(|(_, seats)| seats).collect();
        let is_whole =
            |part: &usize| matches!(&*parts[*part].layers, [layer] if layer.restrictions.is_empty());
        if meant.len() >= named.len().max(1)
            && (named.is_empty() || meant.iter().copied().flatten().all(is_whole))
        {
            meant.into_iter().for_each(|seats| loose.extend(assign_seats(parts, seats, &shifts)));
        } else {
            let why = "overrides more than about 4 months ahead, on rotations that have time restrictions or were not \
                 imported as layers (they do not replace the scheduled user)";
            out.skip(text(&schedule["name"]), why);
            loose.extend(shifts);
        }
    }
    loose
}

/// Its time from then on; `None`: it has none.
fn span(it: &Field, from: Timestamp) -> Option<(Timestamp, Timestamp)> {
    let (start, end) = (time(&it["startDate"]), time(&it["endDate"]));
    Some((start?.max(from), end?)).filter(|(start, end)| start < end)
}

/// Of all whom a participant stands for in this time.
fn shifts(
    out: &Builder,
    account: &Field,
    who: &Field,
    span: Option<(Timestamp, Timestamp)>,
    depth: usize,
) -> Vec<Shift> {
    let (Some((start, end)), mut all) = (span, Vec::new()) else { return Vec::new() };
    for it in people(account, who, depth) {
        if it["type"] != "schedule" {
            let name = it["name"].as_str().or(it["username"].as_str()).map(str::to_lowercase);
            all.extend(out.emails.get(&id(it)).cloned().or(name).map(|user| Shift { start, end, user }));
            continue;
        }
        let Some(schedule) = find(&account["schedules"], it).filter(|_| depth < DEPTH_MAX) else { continue };
        for period in
            items(&schedule["timeline"]["finalTimeline"]["rotations"]).flat_map(|it| items(&it["periods"]))
        {
            let both = self::span(period, start)
                .map(|(from, until)| (from, until.min(end)))
                .filter(|(from, until)| from < until);
            all.extend(shifts(out, account, &period["recipient"], both, depth + 1));
        }
    }
    all
}

/// The users and schedules that a participant stands for.
fn people<'a>(account: &'a Field, who: &'a Field, depth: usize) -> Vec<&'a Field> {
    let of_team = |team: &Field, how: &Field| {
        find(&account["teams"], team).map(|team| members(team, how)).unwrap_or_default()
    };
    match text(&who["type"]) {
        "none" => Vec::new(),
        "team" => of_team(who, &Field::default()),
        "escalation" if depth < DEPTH_MAX => {
            let rules = find(&account["escalations"], who).map(|it| items(&it["rules"])).unwrap_or_default();
            let first = rules.clone().map(|rule| super::delay(&rule["delay"])).min();
            let of_rule = |rule: &'a Field| match &rule["recipient"] {
                team if team["type"] == "team" => of_team(team, &rule["notifyType"]),
                other => people(account, other, depth + 1),
            };
            rules.filter(|rule| Some(super::delay(&rule["delay"])) == first).flat_map(of_rule).collect()
        }
        _ => vec![who],
    }
}

/// One for each user who is on call at the same time. The error is what layers do not have.
fn layers(out: &Builder, account: &Field, rotation: &Field) -> Result<Vec<Layer>, &'static str> {
    const UNKNOWN: &str = "unsupported shift lengths or time restrictions";
    let turn = |participant| {
        let people = people(account, participant, 0);
        let users: Vec<_> = people.iter().filter_map(|it| out.emails.get(&id(it))).collect();
        Some(users).filter(|users| !users.is_empty() && people.iter().all(|it| it["type"] != "schedule"))
    };
    let turns: Option<Vec<_>> = items(&rotation["participants"]).map(turn).collect();
    let turns =
        turns.ok_or("shifts that are unassigned, or assigned to another schedule or a blocked user")?;
    let unit =
        rotation["type"].one_of(&[("hourly", HOUR), ("daily", DAY), ("weekly", WEEK)]).ok_or(UNKNOWN)?;
    let (start, hours) =
        (time(&rotation["startDate"]).ok_or(UNKNOWN)?.to_iso(), &rotation["timeRestriction"]);
    hours["type"].one_of(&[("time-of-day", ()), ("weekday-and-time-of-day", ())]);
    let all = items(&hours["restrictions"]).chain(Some(&hours["restriction"]).filter(|it| it.is_object()));
    let like = Layer {
        name: non_blank(&rotation["name"]).unwrap_or_else(|| "Rotation".to_owned()),
        users: Vec::new(),
        rotation_start: start.clone(),
        turn: length(number(&rotation["length"]).max(1).saturating_mul(unit)),
        start: Some(start),
        end: time(&rotation["endDate"]).map(|end| end.to_iso()),
        restrictions: all.map(parse_restriction).collect(),
        working_days: false,
        time_zone: None,
    };
    let layer = |seat: usize| {
        let users = turns.iter().map(|users| (*users.get(seat).unwrap_or(&users[0])).clone()).collect();
        Some(Layer { users, ..like.clone() }).filter(is_within_limits).ok_or(UNKNOWN)
    };
    (0..turns.iter().map(Vec::len).max().ok_or(UNKNOWN)?).map(layer).collect()
}

/// An end that is not after its start is on the next day, or in the next week.
fn parse_restriction(it: &Field) -> Restriction {
    let day = |edge: &str| {
        (0..).zip(DAYS).find(|(_, name)| it[&*format!("{edge}Day")] == *name).map(|(day, _)| day)
    };
    let at = |edge: &str| {
        day(edge).unwrap_or(0) * DAY
            + number(&it[&*format!("{edge}Hour")]).min(24) * HOUR
            + number(&it[&*format!("{edge}Min")]).min(59) * 60
    };
    let cycle = if day("start").is_some() { WEEK } else { DAY };
    restriction(day("start"), at("start") % DAY, (at("end") + 2 * cycle - at("start") - 1) % cycle + 1)
}
