//! The form for schedules.

use pd_base::address;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_wire::configuration::DAYS;
use serde_json::{Value, json};

use super::{DESCRIPTION, Form, NAME, OWNERS, WORKDAYS, own_zone, selected_team};
use crate::calendar::monday_of;
use crate::context::AppContext;
use crate::editor::field::Control::{self, Checkbox, DateTime, Duration, Pick, Text, Time, Weekdays};
use crate::editor::field::{Field, field, items, list, name_in_file, ordered_list, take};
use crate::editor::problem::Problem;
use crate::picker::PEOPLE;

/// Maximum number of team members that a new rotation starts with.
const PREFILLED_MAX: usize = 30;

const HOURS: &[Field] = &[
    field("days", "Days", Weekdays).default(|_| WORKDAYS.to_owned()),
    field("start", "From", Time).default(|_| "09:00".to_owned()),
    field("duration", "For", Duration).default(|_| "8h".to_owned()),
];

const LAYER: &[Field] = &[
    field("name", "Name", Text).default(|_| "Rotation".to_owned()),
    field("users", "People, in order", ordered_list("person", &[field("", "Person", Pick(PEOPLE))]))
        .required(),
    field("turn", "Shift length", Duration)
        .default(|_| "7d".to_owned())
        .help("Such as `12h`, `1d` or `2 weeks`."),
    field("rotation_start", "First person's shift starts", DateTime)
        .default(|cx| this_monday(cx, "09:00"))
        .help("This sets the handoff day and time."),
    field("hours", "Limited to", list("time range", HOURS))
        .help("Without a time range, the layer applies around the clock."),
    field("start", "Layer starts", DateTime).help("A new layer starts now by default.").advanced(),
    field("end", "Layer ends", DateTime).advanced(),
    field("time_zone", "Layer time zone", Control::Zone).help("The schedule's by default.").advanced(),
    field("working_days", "Count only Monday to Friday toward a shift's length", Checkbox).advanced(),
];

pub(super) const SCHEDULE: Form = Form {
    noun: "schedule",
    intro: "A schedule defines who is on call and when.",
    fields: &[
        NAME,
        field("time_zone", "Time zone", Control::Zone).default(own_zone).help("For all times in this form."),
        OWNERS,
        field("layers", "Layers", ordered_list("layer", LAYER))
            .help("Where layers overlap, the last one wins."),
        DESCRIPTION,
    ],
    blank,
    from_file,
    to_file,
};

pub(super) fn this_monday(cx: &AppContext, time: &str) -> String {
    format!("{}T{time}", monday_of(cx.reader.zone.civil(cx.now).date()))
}

fn blank(cx: &AppContext) -> Value {
    let members = cx.team().into_iter().flat_map(|team| cx.cx.state.team_responders(team.id));
    let mut users =
        Vec::from_iter(members.take(PREFILLED_MAX).map(|user| name_in_file(cx, Kind::User, user.into())));
    users.sort();
    json!({"teams": Vec::from_iter(selected_team(cx)), "layers": [{"name": "Weekly", "users": users}]})
}

fn from_file(_: &AppContext, schedule: &mut Value) {
    for layer in schedule["layers"].as_array_mut().into_iter().flatten() {
        layer["hours"] = grouped(&layer["restrictions"]);
    }
}

fn to_file(cx: &AppContext, schedule: &mut Value, _: &Value) -> Result<(), Problem> {
    let schedule_zone = schedule["time_zone"].clone();
    for layer in schedule["layers"].as_array_mut().into_iter().flatten() {
        let hours = take(layer, "hours");
        if hours != grouped(&layer["restrictions"]) {
            layer["restrictions"] = items(&hours).iter().flat_map(restrictions).collect();
        }
        let zone = layer["time_zone"].as_str().or(schedule_zone.as_str()).unwrap_or_default();
        if let Ok(zone) = address::time_zone(zone) {
            keep_wall_clock(layer, &Zone::named_or_utc(&zone), cx.now);
        }
    }
    Ok(())
}

/// An unchanged time still has its UTC offset. If the zone has changed, this drops the offset, so that the handoff is
/// at the time that the form shows.
fn keep_wall_clock(layer: &mut Value, zone: &Zone, now: Timestamp) {
    for key in ["rotation_start", "start", "end"] {
        let Some(text) = layer[key].as_str() else { continue };
        let Some((at, local)) = Timestamp::parse(text).zip(text.get(.."2027-01-04T09:00:00".len())) else {
            continue;
        };
        // Moving a start that has passed could open a gap.
        if zone.to_iso(at) != text && (key != "start" || at > now) {
            layer[key] = json!(local);
        }
    }
}

/// Combines the restrictions that differ only in their day.
fn grouped(restrictions: &Value) -> Value {
    let all = items(restrictions);
    let mut groups = Vec::new();
    for first in all {
        let is_on = |day: &str| {
            let mut similar = all
                .iter()
                .filter(|other| other["start"] == first["start"] && other["duration"] == first["duration"]);
            similar.any(|other| other["day"].is_null() || other["day"] == day)
        };
        let days = Vec::from_iter(DAYS.into_iter().filter(|day| is_on(day)));
        let group = json!({"days": days, "start": first["start"], "duration": first["duration"]});
        if !groups.contains(&group) {
            groups.push(group);
        }
    }
    groups.into()
}

fn restrictions(hours: &Value) -> Vec<Value> {
    let on = |day: &Value| json!({"day": day, "start": hours["start"], "duration": hours["duration"]});
    let days = items(&hours["days"]);
    if days.len() == DAYS.len() { vec![on(&Value::Null)] } else { days.iter().map(on).collect() }
}
