//! Translates schedules. Overrides and forwarding rules are read from the timeline, which shows whose shifts they
//! replace.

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

/// Maps each rotation's ID to its seats. A rotation has one seat for each user who is on call at the same time. A
/// seat is the index of the schedule part that holds that user's layer.
type Seats = BTreeMap<String, Vec<usize>>;

pub(super) fn schedules(out: &mut Builder, account: &Field) {
    let ends = items(&account["schedules"]).filter_map(|schedule| time(&schedule["timeline"]["endDate"]));
    out.shifts_until = ends.min().unwrap_or(out.shifts_until);
    items(&account["schedules"]).for_each(|entry| schedule(out, account, entry));
}

fn schedule(out: &mut Builder, account: &Field, schedule: &Field) {
    let name = text(&schedule["name"]);
    let now = out.now;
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
    let mut parts = Vec::new();
    let mut seats = Seats::new();
    for rotation in items(&schedule["rotations"]) {
        if time(&rotation["endDate"]).is_some_and(|end| end <= now) {
            rotation.mark_all_read();
            continue;
        }
        if items(&rotation["participants"])
            .any(|participant| participant["type"] == "team" || participant["type"] == "escalation")
        {
            out.skip(
                name,
                "teams or escalations in a rotation (replaced with the team's current members or the \
                 escalation's first step)",
            );
        }
        match layers(out, account, rotation) {
            Ok(layers) => {
                _ = seats.insert(
                    id(rotation),
                    layers.into_iter().map(|layer| add_layer(&mut parts, layer)).collect(),
                )
            }
            Err(feature) => {
                out.skip_rotation(name, feature);
                rotation.mark_all_read();
            }
        }
    }
    let mut all_shifts = Vec::new();
    let mut unseated = Vec::new();
    for rotation in items(&schedule["timeline"]["finalTimeline"]["rotations"]) {
        for period in items(&rotation["periods"]) {
            let shifts = shifts(out, account, &period["recipient"], span(period, now), 0);
            match seats.get(&id(rotation)) {
                None => unseated.extend_from_slice(&shifts),
                Some(seats) if period["type"] == "override" || period["type"] == "forwarding" => {
                    unseated.extend(assign_seats(&mut parts, seats, &shifts));
                }
                Some(_) => {}
            }
            all_shifts.extend(shifts);
        }
    }
    // The timeline is derived from the schedule's other fields.
    schedule["timeline"].mark_all_read();
    unseated.extend(later_overrides(out, account, schedule, &mut parts, &seats));
    add_shifts(&mut parts, unseated);
    let is_unassigned =
        |entry: &Field| entry["user"]["type"] == "none" && time(&entry["endDate"]) > Some(now);
    let caveat = items(&schedule["overrides"])
        .any(is_unassigned)
        .then(|| "overrides that leave nobody on call".to_owned());
    out.schedule(id(schedule), &head, parts, all_shifts, Vec::from_iter(caveat));
}

/// Adds one override's shifts to a rotation's seats. Returns the shifts for which no seat is left.
fn assign_seats(parts: &mut [Part], seats: &[usize], shifts: &[Shift]) -> Vec<Shift> {
    for (index, part) in seats.iter().enumerate() {
        parts[*part].overrides.extend(shifts.get(index).or(shifts.first()).cloned());
    }
    shifts.iter().skip(seats.len()).cloned().collect()
}

/// Adds the overrides that extend beyond the timeline, and returns the shifts that could not be assigned to a seat.
/// For example, if a rotation has time restrictions or shares its part with another rotation, assigning a seat
/// could displace the wrong user.
fn later_overrides(
    out: &mut Builder,
    account: &Field,
    schedule: &Field,
    parts: &mut [Part],
    seats: &Seats,
) -> Vec<Shift> {
    let horizon = time(&schedule["timeline"]["endDate"]).unwrap_or(out.now);
    let mut unseated = Vec::new();
    for entry in items(&schedule["overrides"]) {
        entry.ignore(&["alias", "user.type"]);
        let shifts = shifts(out, account, &entry["user"], span(entry, horizon), 0);
        let named: Vec<_> = items(&entry["rotations"]).map(id).collect();
        if shifts.is_empty() {
            continue;
        }
        let affected = seats.iter().filter(|(rotation, _)| named.is_empty() || named.contains(rotation));
        let affected: Vec<_> = affected.map(|(_, seats)| seats).collect();
        let is_unrestricted =
            |part: &usize| matches!(&*parts[*part].layers, [layer] if layer.restrictions.is_empty());
        if affected.len() >= named.len().max(1)
            && (named.is_empty() || affected.iter().copied().flatten().all(is_unrestricted))
        {
            affected.into_iter().for_each(|seats| unseated.extend(assign_seats(parts, seats, &shifts)));
        } else {
            let reason = "overrides more than about 4 months ahead, on rotations that have time restrictions or were not \
                 imported as layers (they do not replace the scheduled user)";
            out.skip(text(&schedule["name"]), reason);
            unseated.extend(shifts);
        }
    }
    unseated
}

/// Returns the part of the period at or after `from`, or `None` if that part is empty.
fn span(period: &Field, from: Timestamp) -> Option<(Timestamp, Timestamp)> {
    let start = time(&period["startDate"]);
    let end = time(&period["endDate"]);
    Some((start?.max(from), end?)).filter(|(start, end)| start < end)
}

/// Returns a shift for every user that the participant resolves to during `span`.
fn shifts(
    out: &Builder,
    account: &Field,
    participant: &Field,
    span: Option<(Timestamp, Timestamp)>,
    depth: usize,
) -> Vec<Shift> {
    let (Some((start, end)), mut all) = (span, Vec::new()) else { return Vec::new() };
    for member in people(account, participant, depth) {
        if member["type"] != "schedule" {
            let name = member["name"].as_str().or(member["username"].as_str()).map(str::to_lowercase);
            all.extend(out.emails.get(&id(member)).cloned().or(name).map(|user| Shift { start, end, user }));
            continue;
        }
        let Some(schedule) = find(&account["schedules"], member).filter(|_| depth < DEPTH_MAX) else {
            continue;
        };
        for period in items(&schedule["timeline"]["finalTimeline"]["rotations"])
            .flat_map(|rotation| items(&rotation["periods"]))
        {
            let overlap = self::span(period, start)
                .map(|(from, until)| (from, until.min(end)))
                .filter(|(from, until)| from < until);
            all.extend(shifts(out, account, &period["recipient"], overlap, depth + 1));
        }
    }
    all
}

/// Returns the users and schedules that a participant resolves to.
fn people<'a>(account: &'a Field, participant: &'a Field, depth: usize) -> Vec<&'a Field> {
    let team_members = |team: &Field, notify_type: &Field| {
        find(&account["teams"], team).map(|team| members(team, notify_type)).unwrap_or_default()
    };
    match text(&participant["type"]) {
        "none" => Vec::new(),
        "team" => team_members(participant, &Field::default()),
        "escalation" if depth < DEPTH_MAX => {
            let rules = find(&account["escalations"], participant)
                .map(|escalation| items(&escalation["rules"]))
                .unwrap_or_default();
            let first = rules.clone().map(|rule| super::delay(&rule["delay"])).min();
            let rule_recipients = |rule: &'a Field| match &rule["recipient"] {
                team if team["type"] == "team" => team_members(team, &rule["notifyType"]),
                other => people(account, other, depth + 1),
            };
            rules
                .filter(|rule| Some(super::delay(&rule["delay"])) == first)
                .flat_map(rule_recipients)
                .collect()
        }
        _ => vec![participant],
    }
}

/// Converts a rotation to layers. If its shifts have several users on call at once, each position in a shift gets
/// a parallel layer. On failure, returns a description of the unsupported feature.
fn layers(out: &Builder, account: &Field, rotation: &Field) -> Result<Vec<Layer>, &'static str> {
    const UNKNOWN: &str = "unsupported shift lengths or time restrictions";
    let shift_users = |participant| {
        let people = people(account, participant, 0);
        let users: Vec<_> = people.iter().filter_map(|person| out.emails.get(&id(person))).collect();
        Some(users)
            .filter(|users| !users.is_empty() && people.iter().all(|person| person["type"] != "schedule"))
    };
    let lineups: Option<Vec<_>> = items(&rotation["participants"]).map(shift_users).collect();
    let lineups =
        lineups.ok_or("shifts that are unassigned, or assigned to another schedule or a blocked user")?;
    let unit =
        rotation["type"].one_of(&[("hourly", HOUR), ("daily", DAY), ("weekly", WEEK)]).ok_or(UNKNOWN)?;
    let start = time(&rotation["startDate"]).ok_or(UNKNOWN)?.to_iso();
    let hours = &rotation["timeRestriction"];
    hours["type"].one_of(&[("time-of-day", ()), ("weekday-and-time-of-day", ())]);
    let all = items(&hours["restrictions"])
        .chain(Some(&hours["restriction"]).filter(|restriction| restriction.is_object()));
    let template = Layer {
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
        let users = lineups.iter().map(|users| (*users.get(seat).unwrap_or(&users[0])).clone()).collect();
        Some(Layer { users, ..template.clone() }).filter(is_within_limits).ok_or(UNKNOWN)
    };
    (0..lineups.iter().map(Vec::len).max().ok_or(UNKNOWN)?).map(layer).collect()
}

/// Converts a time restriction. If its end is not after its start, the end falls on the next day or in the next
/// week.
fn parse_restriction(hours: &Field) -> Restriction {
    let day = |edge: &str| {
        (0..).zip(DAYS).find(|(_, name)| hours[&*format!("{edge}Day")] == *name).map(|(day, _)| day)
    };
    let at = |edge: &str| {
        day(edge).unwrap_or(0) * DAY
            + number(&hours[&*format!("{edge}Hour")]).min(24) * HOUR
            + number(&hours[&*format!("{edge}Min")]).min(59) * 60
    };
    let cycle = if day("start").is_some() { WEEK } else { DAY };
    restriction(day("start"), at("start") % DAY, (at("end") + 2 * cycle - at("start") - 1) % cycle + 1)
}
