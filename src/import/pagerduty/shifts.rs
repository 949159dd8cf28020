//! Translates shift-based schedules. These can have several users on call at the same time and a different time
//! zone for each rotation, whereas a `pd` schedule has one on-call user and one time zone. A shift-based schedule
//! may therefore be split into several schedules. Policies that used the original then page all of them.

use std::collections::BTreeSet;

use pd_base::kind::Kind;
use pd_base::zone::Zone;
use pd_wire::configuration::{Layer, Schedule};
use serde_json::Value;

use super::{read, rotation, schedule_head};
use crate::Shift;
use crate::builder::Builder;
use crate::field::{self, Field};
use crate::json::{id, items, text, time};
use crate::layers::{Part, add_shifts, overlap};

/// The event fields that this module and [`rotation`] read.
const EVENT_FIELDS: [&str; 12] = [
    "type",
    "name",
    "start_time.date_time",
    "start_time.time_zone",
    "end_time.date_time",
    "end_time.time_zone",
    "effective_since",
    "effective_until",
    "recurrence",
    "assignment_strategy.shifts_per_member",
    "assignment_strategy.members.type",
    "assignment_strategy.members.user_id",
];
/// The override fields that this module reads.
const OVERRIDE_FIELDS: [&str; 7] = [
    "type",
    "rotation_id",
    "custom_shift_id",
    "start_time",
    "end_time",
    "overridden_member",
    "overriding_member",
];
const STRATEGIES: [(&str, ()); 2] =
    [("rotating_member_assignment_strategy", ()), ("every_member_assignment_strategy", ())];

/// The time zone and rotations that a part's layers came from. Parts without layers have no `Origin`, and come
/// after all other parts.
struct Origin {
    zone: String,
    /// The ID of each rotation in the part, with the rotation's users who are in this part.
    rotations: Vec<(String, Vec<String>)>,
}

/// Adds the `pd` schedules that a shift-based schedule is split into.
pub(super) fn schedule(out: &mut Builder, schedule: &Value) {
    let head = read(out, "schedules", schedule, head);
    let what = format!("schedule `{}`", head.name);
    let schedule_zone = head.time_zone.as_str();
    let mut parts = Vec::new();
    let mut origins = Vec::new();
    let mut unlayered = BTreeSet::new();
    for rotation in items(&schedule["rotations"]) {
        match layer_groups(out, rotation, &what, schedule_zone) {
            Ok(found) => {
                for (zone, layers) in found {
                    add_layers(&mut parts, &mut origins, id(rotation), zone, layers);
                }
            }
            Err(reason) => {
                unlayered.insert(id(rotation));
                out.note(&what, &format!("{reason}; the next year of shifts is imported as overrides"));
            }
        }
    }
    add_shifts(&mut parts, shifts(out, schedule, &unlayered, &what));
    parts.resize_with(parts.len().max(1), Part::default);
    overrides(out, schedule, &unlayered, &mut parts, &origins, &what);
    let mut names = Vec::new();
    for (index, part) in parts.into_iter().enumerate() {
        let name = if index == 0 { head.name.clone() } else { out.free_name(Kind::Schedule, &head.name) };
        let time_zone = origins.get(index).map_or(schedule_zone, |origin| &origin.zone).to_owned();
        out.schedule_part(Schedule { name: name.clone(), time_zone, ..head.clone() }, part);
        names.push(name);
    }
    let more: Vec<String> = names.iter().skip(1).map(|name| format!("`{name}`")).collect();
    if !more.is_empty() {
        let reason = "the schedule has concurrent shifts or multiple time zones, so it was split into several schedules";
        out.note(&what, &format!("{reason}; policies also page {}", more.join(", ")));
    }
    out.name_schedule(id(schedule), names);
}

/// Translates the schedule without its layers. Fields that this module does not handle are left unread, so that
/// they are reported.
fn head(out: &mut Builder, schedule: &Field) -> Schedule {
    schedule["overrides"].ignore(&OVERRIDE_FIELDS);
    schedule["rotations"].ignore(&["type"]);
    for event in field::items(&schedule["rotations"]).flat_map(|rotation| field::items(&rotation["events"])) {
        event.ignore(&EVENT_FIELDS);
        event["assignment_strategy"]["type"].one_of(&STRATEGIES);
    }
    schedule_head(out, schedule)
}

/// Returns a rotation's layers and their time zones, with one group for each user who is on call at the same time.
///
/// # Errors
/// If layers cannot express the rotation, returns a description of the unsupported feature.
fn layer_groups(
    out: &mut Builder,
    rotation: &Value,
    what: &str,
    schedule_zone: &str,
) -> Result<Vec<(String, Vec<Layer>)>, String> {
    let mut found = Vec::new();
    for event in items(&rotation["events"]) {
        if time(&event["effective_until"]).is_some_and(|end| end <= out.now) {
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
                return Err(format!("`{name}` has unassigned shifts, which layers do not support"));
            }
            match out.emails.get(text(&member["user_id"])) {
                Some(email) => users.push(email.clone()),
                None => out.note(what, &format!("a user in `{name}` who no longer exists")),
            }
        }
        if users.is_empty() {
            out.note(what, &format!("`{name}`, which has no users"));
            continue;
        }
        let zone = event["start_time"]["time_zone"].as_str().unwrap_or(schedule_zone);
        let Some(clock) = Zone::named(zone) else {
            return Err(format!("`{name}` uses the unknown time zone {zone}"));
        };
        let groups = rotation::layers(event, &users, &clock)
            .map_err(|reason| format!("`{name}` has {reason}, which layers do not support"))?;
        found.extend(groups.into_iter().map(|layers| (zone.to_owned(), layers)));
    }
    Ok(found)
}

/// Adds layers to the first schedule that is in this time zone and whose existing layers do not overlap them.
fn add_layers(
    parts: &mut Vec<Part>,
    origins: &mut Vec<Origin>,
    rotation: String,
    zone: String,
    layers: Vec<Layer>,
) {
    let is_free = |(part, origin): (&Part, &Origin)| {
        origin.zone.eq_ignore_ascii_case(&zone)
            && !part.layers.iter().any(|known| layers.iter().any(|layer| overlap(layer, known)))
    };
    let index = parts.iter().zip(origins.iter()).position(is_free).unwrap_or_else(|| {
        parts.push(Part::default());
        origins.push(Origin { zone, rotations: Vec::new() });
        parts.len() - 1
    });
    origins[index].rotations.push((rotation, layers.iter().flat_map(|layer| layer.users.clone()).collect()));
    parts[index].layers.extend(layers);
}

/// Returns the shifts that have no rotation or whose rotation cannot be expressed as layers, including their
/// overrides. A shift can appear twice, because the year is fetched in several requests and the shift may overlap
/// two of them.
fn shifts(out: &mut Builder, schedule: &Value, unlayered: &BTreeSet<String>, what: &str) -> Vec<Shift> {
    let mut found: Vec<Shift> = Vec::new();
    let mut has_missing_user = false;
    for shift in items(&schedule["final_schedule"]["computed_shift_assignments"]) {
        let source = &shift["source"];
        let replaced = items(&schedule["overrides"])
            .find(|entry| source["override_id"].is_string() && entry["id"] == source["override_id"]);
        let rotation = source["rotation_id"].as_str().or_else(|| replaced?["rotation_id"].as_str());
        let is_needed = text(&source["type"]).starts_with("custom_shift")
            || rotation.is_some_and(|rotation| unlayered.contains(rotation));
        if !is_needed || text(&shift["member"]["type"]) == "empty_member" {
            continue;
        }
        let at = |name: &str| time(&shift[name]);
        match (out.emails.get(text(&shift["member"]["user_id"])), at("start_time"), at("end_time")) {
            (Some(user), Some(start), Some(end)) => found.push(Shift { start, end, user: user.clone() }),
            _ => has_missing_user = true,
        }
    }
    if has_missing_user {
        out.note(what, "shifts for a user who no longer exists");
    }
    found
}

/// Adds each override to the schedule that contains the user being replaced.
fn overrides(
    out: &mut Builder,
    schedule: &Value,
    unlayered: &BTreeSet<String>,
    parts: &mut [Part],
    origins: &[Origin],
    what: &str,
) {
    for entry in items(&schedule["overrides"]) {
        let rotation = text(&entry["rotation_id"]);
        if rotation.is_empty() || unlayered.contains(rotation) {
            continue;
        }
        let replaced = out.emails.get(text(&entry["overridden_member"]["user_id"]));
        let has = |origin: &Origin, user: Option<&String>| {
            origin.rotations.iter().any(|(rotation_id, users)| {
                rotation_id == rotation && user.is_none_or(|user| users.contains(user))
            })
        };
        let part = origins.iter().position(|origin| replaced.is_some() && has(origin, replaced));
        let part = part.or_else(|| origins.iter().position(|origin| has(origin, None)));
        let at = |name: &str| time(&entry[name]);
        let user = out.emails.get(text(&entry["overriding_member"]["user_id"])).cloned();
        match (part.and_then(|part| parts.get_mut(part)), user, at("start_time"), at("end_time")) {
            (Some(part), Some(user), Some(start), Some(end)) => {
                part.overrides.push(Shift { start, end, user })
            }
            (Some(_), None, ..) => {
                out.note(what, "an override that is unassigned, or whose user no longer exists")
            }
            _ => out.note(what, "an override for a rotation that has ended"),
        }
    }
}

/// Returns the on-call shifts that PagerDuty computed for a layer-based or shift-based schedule.
pub(super) fn rendered(out: &Builder, schedule: &Value) -> Option<Vec<Shift>> {
    let layered = &schedule["final_schedule"]["rendered_schedule_entries"];
    let other = &schedule["final_schedule"]["computed_shift_assignments"];
    let shift = |start, end, user: &Value| {
        Shift::from_json(start, end, out.emails.get(user.as_str()?).map_or(text(user), String::as_str))
    };
    let shifts =
        items(layered).filter_map(|entry| shift(&entry["start"], &entry["end"], &entry["user"]["id"]));
    let shifts = shifts.chain(items(other).filter_map(|assignment| {
        shift(&assignment["start_time"], &assignment["end_time"], &assignment["member"]["user_id"])
    }));
    (layered.is_array() || other.is_array()).then(|| shifts.collect())
}
