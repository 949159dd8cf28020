//! Translates shift-based schedules. They may have several users on call at once, and a time zone for each rotation; a
//! schedule of `pd` has one user at a time and one time zone. So one becomes several, and policies page them all.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_wire::configuration::{Layer, Schedule};
use serde_json::Value;

use super::translate::Translator;
use super::{id, items, rotation, text};
use crate::layers::overlap;
use crate::{ImportedOverride, Shift};

/// One of the resulting schedules.
struct SchedulePart {
    zone: String,
    turns: Vec<Layer>,
    /// The ids of its rotations, each with the users that it has of it.
    rotations: Vec<(String, Vec<String>)>,
    overrides: Vec<Shift>,
}

/// The schedules that one becomes. Overrides are collected in the translator.
pub(super) fn schedules(it: &mut Translator, schedule: &Value, now: Timestamp) -> Vec<Schedule> {
    let name = it.schedules.get(&id(schedule)).cloned().unwrap_or_default();
    let what = format!("schedule `{name}`");
    let own_zone = text(&schedule["time_zone"]).to_owned();
    let mut parts: Vec<SchedulePart> = Vec::new();
    let mut single: BTreeSet<String> = BTreeSet::new();
    for rotation in items(&schedule["rotations"]) {
        match turns(it, rotation, &what, &own_zone, now) {
            Ok(found) => {
                for (zone, turns) in found {
                    add_layers(&mut parts, &id(rotation), &zone, turns);
                }
            }
            Err(why) => {
                single.insert(id(rotation));
                it.skip(&what, &format!("{why}; the shifts of the next year are carried over as overrides"));
            }
        }
    }
    for shift in shifts(it, schedule, &single, &what) {
        // Not in a schedule with layers, as both users are on call.
        let free = |part: &&mut SchedulePart| {
            part.turns.is_empty() && part.overrides.last().is_none_or(|last| last.end <= shift.start)
        };
        match parts.iter_mut().find(free) {
            Some(part) => part.overrides.push(shift),
            None => parts.push(SchedulePart {
                zone: own_zone.clone(),
                turns: Vec::new(),
                rotations: Vec::new(),
                overrides: vec![shift],
            }),
        }
    }
    if parts.is_empty() {
        parts.push(SchedulePart {
            zone: own_zone,
            turns: Vec::new(),
            rotations: Vec::new(),
            overrides: Vec::new(),
        });
    }
    overrides(it, schedule, &single, &mut parts, &what);
    let teams = it.teams(&schedule["teams"], &what);
    let mut found = Vec::new();
    for (number, part) in parts.into_iter().enumerate() {
        let own = if number == 0 { name.clone() } else { it.beside(&id(schedule), &name) };
        it.collected_overrides.extend(part.overrides.into_iter().map(|shift| ImportedOverride {
            schedule: own.clone(),
            user: shift.user,
            start: shift.start.to_iso(),
            end: shift.end.to_iso(),
        }));
        found.push(Schedule {
            name: own,
            description: schedule["description"].as_str().filter(|it| !it.is_empty()).map(str::to_owned),
            time_zone: part.zone,
            teams: Some(teams.clone()),
            layers: part.turns,
        });
    }
    let more: Vec<String> = found.iter().skip(1).map(|it| format!("`{}`", it.name)).collect();
    if !more.is_empty() {
        let why = "several are on call at once or by different clocks, and a schedule here has one of each";
        it.skip(&what, &format!("{why}: policies page {} with it", more.join(", ")));
    }
    found
}

/// The layers of a rotation with their time zones, in one group for each user who is on call at the same time.
///
/// # Errors
/// What layers cannot express.
fn turns(
    it: &mut Translator,
    rotation: &Value,
    what: &str,
    own_zone: &str,
    now: Timestamp,
) -> Result<Vec<(String, Vec<Layer>)>, String> {
    let mut found = Vec::new();
    for event in items(&rotation["events"]) {
        if event["effective_until"].as_str().and_then(Timestamp::parse).is_some_and(|end| end <= now) {
            continue;
        }
        let name = text(&event["name"]);
        let strategy = &event["assignment_strategy"];
        let mut users = Vec::new();
        for member in items(&strategy["members"]) {
            if text(&member["type"]) == "empty_member" {
                if text(&strategy["type"]) == "every_member_assignment_strategy" {
                    continue;
                }
                return Err(format!("`{name}` has turns of nobody, which layers do not have"));
            }
            match it.emails.get(text(&member["user_id"])) {
                Some(email) => users.push(email.clone()),
                None => it.skip(what, &format!("a user of `{name}` who is not there any more")),
            }
        }
        if users.is_empty() {
            it.skip(what, &format!("`{name}`, which has no users"));
            continue;
        }
        let zone = event["start_time"]["time_zone"].as_str().unwrap_or(own_zone);
        let Some(clock) = Zone::named(zone) else {
            return Err(format!("`{name}` is by the unknown time zone {zone}"));
        };
        let groups = rotation::layers(event, &users, &clock)
            .map_err(|why| format!("`{name}` has {why}, which layers do not have"))?;
        found.extend(groups.into_iter().map(|turns| (zone.to_owned(), turns)));
    }
    Ok(found)
}

/// Adds layers to the first schedule of this time zone in which nobody else is on call at that time.
fn add_layers(parts: &mut Vec<SchedulePart>, rotation: &str, zone: &str, turns: Vec<Layer>) {
    let users = turns.iter().flat_map(|it| it.users.clone()).collect();
    let of = (rotation.to_owned(), users);
    let free = |part: &&mut SchedulePart| {
        part.zone.eq_ignore_ascii_case(zone)
            && !part.turns.iter().any(|known| turns.iter().any(|turns| overlap(turns, known)))
    };
    match parts.iter_mut().find(free) {
        Some(part) => {
            part.turns.extend(turns);
            part.rotations.push(of);
        }
        None => parts.push(SchedulePart {
            zone: zone.to_owned(),
            turns,
            rotations: vec![of],
            overrides: Vec::new(),
        }),
    }
}

/// Shifts without a rotation, and those of the rotations in `single`, which layers cannot express. Overrides are
/// included.
fn shifts(it: &mut Translator, schedule: &Value, single: &BTreeSet<String>, what: &str) -> Vec<Shift> {
    let mut found: Vec<Shift> = Vec::new();
    let mut gone = false;
    for shift in items(&schedule["final_schedule"]["computed_shift_assignments"]) {
        let source = &shift["source"];
        let replaced = items(&schedule["overrides"])
            .find(|it| source["override_id"].is_string() && it["id"] == source["override_id"]);
        let rotation = source["rotation_id"].as_str().or_else(|| replaced?["rotation_id"].as_str());
        let wanted = text(&source["type"]).starts_with("custom_shift")
            || rotation.is_some_and(|rotation| single.contains(rotation));
        if !wanted || text(&shift["member"]["type"]) == "empty_member" {
            continue;
        }
        let at = |name: &str| Timestamp::parse(text(&shift[name]));
        match (it.emails.get(text(&shift["member"]["user_id"])), at("start_time"), at("end_time")) {
            (Some(user), Some(start), Some(end)) => found.push(Shift { start, end, user: user.clone() }),
            _ => gone = true,
        }
    }
    if gone {
        it.skip(what, "shifts of a user who is not there any more");
    }
    // The year is requested in spans, and a shift that crosses a border is in both.
    found.sort();
    found.dedup();
    found
}

/// Adds each override to the schedule that has the replaced user.
fn overrides(
    it: &mut Translator,
    schedule: &Value,
    single: &BTreeSet<String>,
    parts: &mut [SchedulePart],
    what: &str,
) {
    for given in items(&schedule["overrides"]) {
        let rotation = text(&given["rotation_id"]);
        if rotation.is_empty() || single.contains(rotation) {
            continue;
        }
        let replaced = it.emails.get(text(&given["overridden_member"]["user_id"]));
        let has = |part: &SchedulePart, user: Option<&String>| {
            part.rotations
                .iter()
                .any(|(of, users)| of == rotation && user.is_none_or(|user| users.contains(user)))
        };
        let part = parts.iter().position(|part| replaced.is_some() && has(part, replaced));
        let part = part.or_else(|| parts.iter().position(|part| has(part, None)));
        let at = |name: &str| Timestamp::parse(text(&given[name]));
        let user = it.emails.get(text(&given["overriding_member"]["user_id"])).cloned();
        match (part.and_then(|part| parts.get_mut(part)), user, at("start_time"), at("end_time")) {
            (Some(part), Some(user), Some(start), Some(end)) => {
                part.overrides.push(Shift { start, end, user })
            }
            (Some(_), None, ..) => {
                it.skip(what, "an override by which nobody, or nobody who is there, is on call")
            }
            _ => it.skip(what, "an override of a rotation that is over"),
        }
    }
}

/// Who PagerDuty says is on call, in a schedule of either kind.
pub(super) fn rendered(it: &Translator, schedule: &Value) -> Option<Vec<Shift>> {
    let (layered, other) = (
        &schedule["final_schedule"]["rendered_schedule_entries"],
        &schedule["final_schedule"]["computed_shift_assignments"],
    );
    let shift = |start, end, user: &Value| {
        Shift::of(start, end, it.emails.get(user.as_str()?).map_or(text(user), String::as_str))
    };
    let shifts = items(layered).filter_map(|it| shift(&it["start"], &it["end"], &it["user"]["id"]));
    let shifts = shifts.chain(
        items(other).filter_map(|it| shift(&it["start_time"], &it["end_time"], &it["member"]["user_id"])),
    );
    (layered.is_array() || other.is_array()).then(|| shifts.collect())
}
