//! Translates schedules. In Grafana OnCall, shifts on the same level are combined, and a higher level replaces all
//! levels below it.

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
    let name = text(&schedule["name"]);
    let rendered = final_shifts(schedule);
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
    // These fields can be ignored. If they affect who is on call, the effect shows up in the fetched shifts.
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

fn final_shifts(owner: &Field) -> Vec<Shift> {
    owner["final_shifts"].mark_all_read();
    let shift = |entry: &Field| {
        Shift::parse(text(&entry["shift_start"]), text(&entry["shift_end"]), text(&entry["user_email"]))
    };
    items(&owner["final_shifts"]).filter_map(shift).collect()
}

/// Returns the schedule's time zone and parts, or a description of the feature that layers cannot express.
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
    // Shifts created in the web UI are in UTC, regardless of the schedule's time zone.
    let zone = schedule["time_zone"].as_str().filter(|_| origin == Origin::Api).unwrap_or("UTC");
    let own = items(&schedule["shifts"]).flat_map(|id| account.shifts.get(id)).map(|shift| (shift, zone));
    let web_overrides = account.shifts.all().filter(|shift| {
        has_web_overrides && shift["schedule"] == text(&schedule["id"]) && shift["type"] == "override"
    });
    // Viewers are not put on call, so the lower levels apply during a viewer's shift.
    let absent: BTreeSet<_> = people::viewers(account)
        .filter(|viewer| {
            !rendered.iter().any(|shift| shift.user.eq_ignore_ascii_case(text(&viewer["email"])))
        })
        .map(id)
        .collect();
    let mut levels = BTreeMap::<u64, Vec<Part>>::new();
    let mut zones = BTreeSet::new();
    let mut overrides = Vec::new();
    for (shift, zone) in own.chain(web_overrides.map(|shift| (shift, "UTC"))) {
        let zone = Zone::named(shift["time_zone"].as_str().unwrap_or(zone)).ok_or("unknown time zones")?;
        let series = Series::read(shift, zone, origin).ok_or(UNSUPPORTED_SHIFT_LENGTH)?;
        let groups = groups(out, shift, &absent);
        let level = number(&shift["level"]);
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

/// Returns the groups of users who are on call together, in rotation order.
fn groups(out: &Builder, shift: &Field, absent: &BTreeSet<String>) -> Vec<Vec<String>> {
    let present = |group: &Field| -> Vec<String> {
        items(group)
            .map(text)
            .filter(|id| !absent.contains(*id))
            .filter_map(|id| out.emails.get(id).cloned())
            .collect()
    };
    let mut groups = Vec::from_iter(items(&shift["rolling_users"]).map(present));
    let all = present(&shift["users"]);
    let first = usize::try_from(number(&shift["start_rotation_from_user_index"])).unwrap_or_default();
    if first < groups.len() {
        groups.rotate_left(first);
    }
    if shift["frequency"].is_default() {
        groups.truncate(1);
    }
    if groups.is_empty() { vec![all] } else { groups }
}

/// Stacks the levels on top of each other. A higher level must hide the lower levels in every part. A part that has
/// lower layers therefore gets all of the higher level's layers, and the ones assigned to that part go on top.
fn stack(levels: Vec<Vec<Part>>) -> Vec<Part> {
    let mut parts = vec![Part::default(); levels.iter().map(Vec::len).max().unwrap_or_default()];
    for (index, part) in parts.iter_mut().enumerate() {
        for level in &levels {
            let hides = !part.layers.is_empty();
            let others = level
                .iter()
                .enumerate()
                .filter(|(other, _)| hides && *other != index)
                .map(|(_, share)| share);
            for share in others.chain(level.get(index)) {
                part.layers.extend_from_slice(&share.layers);
                part.overrides.extend_from_slice(&share.overrides);
            }
        }
    }
    parts
}

/// Translates shift swaps into overrides for the user who took the shifts. The overrides are added to the parts
/// that contain the user who gave the shifts away. `swaps` must be in creation order, because a swapped shift can
/// be swapped again.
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
        let giver = email("beneficiary");
        let taker = email("benefactor");
        let own = final_shifts(swap);
        let span =
            Shift::parse(text(&swap["swap_start"]), text(&swap["swap_end"]), &taker.unwrap_or_default());
        swap.ignore(&["id", "created_at", "updated_at", "description"]);
        out.list_unread("swaps", schedule, swap);
        let Some((giver, span)) = giver.zip(span) else { continue };
        let shifts = if own.is_empty() { rendered } else { &own };
        let taken = shifts
            .iter()
            .filter(|shift| shift.user == span.user && shift.start < span.end && span.start < shift.end);
        let taken = taken.map(|shift| Shift {
            start: shift.start.max(span.start),
            end: shift.end.min(span.end),
            user: shift.user.clone(),
        });
        // If the user who took the swap also has regular shifts in another part, those shifts would be mistaken for
        // swapped ones. They would then override someone in the part of the user who gave the shifts away. Skip
        // such a swap, and let the later comparison with the fetched shifts add the correct overrides.
        if own.is_empty() && users.iter().any(|users| users.contains(&span.user) && !users.contains(&giver)) {
            continue;
        }
        for (part, users) in parts.iter_mut().zip(&mut users).filter(|(_, users)| users.contains(&giver)) {
            part.overrides.extend(taken.clone());
            users.insert(span.user.clone());
        }
    }
}
