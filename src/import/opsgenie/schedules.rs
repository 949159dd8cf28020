//! Translates schedules. Overrides and forwarding rules are taken from the timeline, which says whose duty they replace.

use std::collections::BTreeMap;

use pd_wire::configuration::{DAYS, Layer, Restriction, Schedule};
use serde_json::Value;

use crate::Shift;
use crate::builder::Builder;
use crate::json::{given, id, items, number, text, time};
use crate::layers::{DAY, HOUR, WEEK, add_layer, add_shifts, fits, length, restriction};

pub(super) fn schedule(out: &mut Builder, schedule: &Value) {
    let name = text(&schedule["name"]);
    let head = Schedule {
        name: name.to_owned(),
        description: given(&schedule["description"]),
        time_zone: out.zone(name, text(&schedule["timezone"])),
        teams: out.team_names(&id(&schedule["ownerTeam"])),
        layers: Vec::new(),
    };
    if schedule["enabled"] == false {
        return out.skip(name, "disabled schedules");
    }
    let (mut parts, mut places, now) = (Vec::new(), BTreeMap::new(), out.now);
    for rotation in
        items(&schedule["rotations"]).filter(|it| time(&it["endDate"]).is_none_or(|end| end > now))
    {
        match layer(out, rotation) {
            Ok(layer) => _ = places.insert(id(rotation), add_layer(&mut parts, layer)),
            Err(feature) => out.skip_rotation(name, feature),
        }
    }
    let (mut shifts, mut loose, mut caveats) = (Vec::new(), Vec::new(), Vec::new());
    for rotation in items(&schedule["timeline"]["finalTimeline"]["rotations"]) {
        for period in items(&rotation["periods"]) {
            let Some(shift) = shift(out, period, &period["recipient"]) else { continue };
            match places.get(&id(rotation)) {
                None => loose.push(shift.clone()),
                Some(part) if period["type"] == "override" || period["type"] == "forwarding" => {
                    parts[*part].overrides.push(shift.clone())
                }
                Some(_) => {}
            }
            shifts.push(shift);
        }
    }
    let horizon = time(&schedule["timeline"]["endDate"]).unwrap_or(now);
    for it in items(&schedule["overrides"]).filter(|it| time(&it["endDate"]) > Some(now)) {
        if it["user"]["type"] == "none" {
            caveats = vec!["overrides by which nobody is on call".to_owned()];
        }
        let Some(later) = shift(out, it, &it["user"]).filter(|it| it.end > horizon) else { continue };
        let named: Vec<_> = items(&it["rotations"]).map(|it| places.get(&id(it))).collect();
        for (_, part) in
            parts.iter_mut().enumerate().filter(|(index, _)| named.is_empty() || named.contains(&Some(index)))
        {
            part.overrides.push(Shift { start: later.start.max(horizon), ..later.clone() });
        }
    }
    add_shifts(&mut parts, loose);
    out.schedule(id(schedule), &head, parts, shifts, caveats);
}

/// `None`: it is over, or nobody's.
fn shift(out: &Builder, it: &Value, who: &Value) -> Option<Shift> {
    let name = who["name"].as_str().or(who["username"].as_str()).filter(|_| who["type"] != "none");
    let user = out.emails.get(&id(who)).map(String::as_str).or(name)?;
    Shift::of(&it["startDate"], &it["endDate"], user).filter(|it| it.end > out.now)
}

/// The error is what layers do not have.
fn layer(out: &Builder, rotation: &Value) -> Result<Layer, &'static str> {
    const UNKNOWN: &str = "turns or hours that layers do not have";
    let users: Option<Vec<_>> =
        items(&rotation["participants"]).map(|it| out.emails.get(&id(it)).cloned()).collect();
    let unit = match text(&rotation["type"]) {
        "hourly" => HOUR,
        "daily" => DAY,
        "weekly" => WEEK,
        _ => return Err(UNKNOWN),
    };
    let (start, hours) =
        (time(&rotation["startDate"]).ok_or(UNKNOWN)?.to_iso(), &rotation["timeRestriction"]);
    let all = items(&hours["restrictions"]).chain(hours.get("restriction").filter(|it| it.is_object()));
    let layer = Layer {
        name: given(&rotation["name"]).unwrap_or_else(|| "Rotation".to_owned()),
        users: users.ok_or("turns of a team, of an escalation, of a blocked user or of nobody")?,
        rotation_start: start.clone(),
        turn: length(number(&rotation["length"]).max(1).saturating_mul(unit)),
        start: Some(start),
        end: time(&rotation["endDate"]).map(|end| end.to_iso()),
        restrictions: all.map(hours_of).collect(),
        working_days: false,
    };
    Some(layer).filter(fits).ok_or(UNKNOWN)
}

/// An end that is not after its start is on the next day, or in the next week.
fn hours_of(it: &Value) -> Restriction {
    let day =
        |edge: &str| (0..).zip(DAYS).find(|(_, name)| it[format!("{edge}Day")] == *name).map(|(day, _)| day);
    let at = |edge: &str| {
        day(edge).unwrap_or(0) * DAY
            + number(&it[format!("{edge}Hour")]).min(24) * HOUR
            + number(&it[format!("{edge}Min")]).min(59) * 60
    };
    let cycle = if day("start").is_some() { WEEK } else { DAY };
    restriction(day("start"), at("start") % DAY, (at("end") + 2 * cycle - at("start") - 1) % cycle + 1)
}
