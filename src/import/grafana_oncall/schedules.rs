//! Translates schedules. There, shifts of one level add up, and a higher level replaces all below it.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::zone::Zone;
use pd_wire::configuration::Schedule;

use super::series::{Origin, Series};
use super::{Account, people};
use crate::Shift;
use crate::builder::Builder;
use crate::field::{Field, id, items, non_blank, number, text};
use crate::layers::{Part, add_layer, add_shifts, is_within_limits};

const UNSUPPORTED_SHIFT_LENGTH: &str = "unsupported shift lengths, such as months";
const LAYERS_MAX: usize = 100;

pub(super) fn schedule(out: &mut Builder, account: &Account, schedule: &Field) {
    let (name, rendered) = (text(&schedule["name"]), final_shifts(schedule));
    let (time_zone, mut parts) = parts(out, account, schedule, &rendered).unwrap_or_else(|feature| {
        let why = format!(
            "rotations with {feature} (imported as overrides that END after a year; add layers to \
            these schedules)"
        );
        out.skip(name, &why);
        let mut parts = Vec::new();
        add_shifts(&mut parts, rendered.clone());
        (out.zone(name, schedule["time_zone"].as_str().unwrap_or("UTC")), parts)
    });
    add_swaps(out, account.swaps.get(&schedule["id"]), name, &rendered, &mut parts);
    if !schedule["slack"].is_default() {
        out.skip(name, "Slack channels and user groups synced with a schedule");
    }
    let head = Schedule {
        name: name.to_owned(),
        time_zone,
        teams: out.team_names(text(&schedule["team_id"])),
        ..Schedule::default()
    };
    // What is not in the layers is in the shifts that were read.
    schedule.ignore(&[
        "slack",
        "on_call_now",
        "time_zone",
        "shifts",
        "ical_url_primary",
        "ical_url_overrides",
    ]);
    out.list_unread("schedules", name, schedule);
    out.schedule(id(schedule), &head, parts, rendered, Vec::new());
}

fn final_shifts(of: &Field) -> Vec<Shift> {
    of["final_shifts"].mark_all_read();
    let shift =
        |it: &Field| Shift::parse(text(&it["shift_start"]), text(&it["shift_end"]), text(&it["user_email"]));
    items(&of["final_shifts"]).filter_map(shift).collect()
}

/// With their time zone. The error is what layers do not have.
fn parts(
    out: &mut Builder,
    account: &Account,
    schedule: &Field,
    rendered: &[Shift],
) -> Result<(String, Vec<Part>), &'static str> {
    let has_web_overrides = schedule["enable_web_overrides"] == true;
    let origin = schedule["type"].one_of(&[
        ("web", Some(Origin::Web)),
        ("calendar", Some(Origin::Api)),
        ("ical", None),
    ]);
    let has_feed = !has_web_overrides && non_blank(&schedule["ical_url_overrides"]).is_some();
    let origin = origin.flatten().filter(|_| !has_feed).ok_or("calendar feeds")?;
    // Shifts that were made on the web are in UTC, whatever the schedule shows.
    let zone = schedule["time_zone"].as_str().filter(|_| origin == Origin::Api).unwrap_or("UTC");
    let own = items(&schedule["shifts"]).flat_map(|id| account.shifts.get(id)).map(|shift| (shift, zone));
    let web_overrides = account.shifts.all().filter(|shift| {
        has_web_overrides && shift["schedule"] == text(&schedule["id"]) && shift["type"] == "override"
    });
    // A turn of a viewer is nobody's, and what lies below it shows.
    let absent: BTreeSet<_> = people::viewers(account)
        .filter(|viewer| {
            !rendered.iter().any(|shift| shift.user.eq_ignore_ascii_case(text(&viewer["email"])))
        })
        .map(id)
        .collect();
    let (mut levels, mut zones, mut overrides) =
        (BTreeMap::<u64, Vec<Part>>::new(), BTreeSet::new(), Vec::new());
    for (shift, zone) in own.chain(web_overrides.map(|shift| (shift, "UTC"))) {
        let zone = Zone::named(shift["time_zone"].as_str().unwrap_or(zone)).ok_or("unknown time zones")?;
        let series = Series::read(shift, zone, origin).ok_or(UNSUPPORTED_SHIFT_LENGTH)?;
        let (groups, level) = (groups(out, shift, &absent), number(&shift["level"]));
        let end = series.end(groups.len());
        if end.is_some_and(|end| end <= out.now) || groups.iter().all(Vec::is_empty) {
            continue;
        }
        shift.ignore(&["team_id", "schedule"]);
        out.list_unread("schedule shifts", text(&schedule["name"]), shift);
        if groups.iter().any(Vec::is_empty) {
            return Err("shifts that are unassigned, or assigned to a viewer or a user who was not imported");
        }
        if let (true, Some(end)) = (shift["type"] == "override", end) {
            overrides.extend(groups[0].iter().map(|user| Shift {
                start: series.begin(),
                end,
                user: user.clone(),
            }));
            continue;
        }
        zones.extend(series.repeats_in());
        for layer in series
            .layers(&groups, rendered)
            .filter(|all| all.iter().all(is_within_limits))
            .ok_or(UNSUPPORTED_SHIFT_LENGTH)?
        {
            add_layer(levels.entry(level).or_default(), layer);
        }
    }
    if zones.len() > 1 {
        return Err("multiple time zones");
    }
    let mut top = Vec::new();
    add_shifts(&mut top, overrides);
    let parts = stack(levels.into_values().chain([top]).collect());
    if parts.iter().any(|part| part.layers.len() > LAYERS_MAX) {
        return Err("more shifts than a schedule's layer limit");
    }
    Ok((zones.pop_first().unwrap_or_else(|| "UTC".to_owned()), parts))
}

/// Those who are on call together, in the order of their turns.
fn groups(out: &Builder, shift: &Field, absent: &BTreeSet<String>) -> Vec<Vec<String>> {
    let present = |group: &Field| -> Vec<String> {
        items(group)
            .map(text)
            .filter(|id| !absent.contains(*id))
            .filter_map(|id| out.emails.get(id).cloned())
            .collect()
    };
    let (mut groups, all) =
        (Vec::from_iter(items(&shift["rolling_users"]).map(present)), present(&shift["users"]));
    let first = usize::try_from(number(&shift["start_rotation_from_user_index"])).unwrap_or_default();
    if first < groups.len() {
        groups.rotate_left(first);
    }
    if shift["frequency"].is_default() {
        groups.truncate(1);
    }
    if groups.is_empty() { vec![all] } else { groups }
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

/// Whoever took a swap gets overrides for their shifts during it, in the parts of the user who gave it. `swaps` are in the
/// order of their creation, so a swap may be passed on.
fn add_swaps(out: &mut Builder, swaps: &[Field], schedule: &str, rendered: &[Shift], parts: &mut [Part]) {
    let users_of = |part: &Part| -> BTreeSet<String> {
        let overriding = part.overrides.iter().map(|shift| &shift.user).filter(|_| !part.layers.is_empty());
        part.layers.iter().flat_map(|layer| &layer.users).chain(overriding).cloned().collect()
    };
    let mut users = Vec::from_iter(parts.iter().map(users_of));
    for swap in swaps.iter().filter(|swap| swap["status"] == "taken") {
        let email = |role: &str| {
            let user = &swap[role];
            user.mark_all_read();
            out.emails.get(user.as_str().unwrap_or(text(&user["id"]))).cloned()
        };
        let (giver, taker, own) = (email("beneficiary"), email("benefactor"), final_shifts(swap));
        let span =
            Shift::parse(text(&swap["swap_start"]), text(&swap["swap_end"]), &taker.unwrap_or_default());
        swap.ignore(&["id", "created_at", "updated_at", "description"]);
        out.list_unread("swaps", schedule, swap);
        let Some((giver, span)) = giver.zip(span) else { continue };
        let shifts = if own.is_empty() { rendered } else { &own };
        let taken =
            shifts.iter().filter(|it| it.user == span.user && it.start < span.end && span.start < it.end);
        let taken = taken.map(|it| Shift {
            start: it.start.max(span.start),
            end: it.end.min(span.end),
            user: it.user.clone(),
        });
        // Their own shifts in another part would hide somebody in this one. The comparison of shifts finds the right ones.
        if own.is_empty() && users.iter().any(|users| users.contains(&span.user) && !users.contains(&giver)) {
            continue;
        }
        for (part, users) in parts.iter_mut().zip(&mut users).filter(|(_, users)| users.contains(&giver)) {
            part.overrides.extend(taken.clone());
            users.insert(span.user.clone());
        }
    }
}
