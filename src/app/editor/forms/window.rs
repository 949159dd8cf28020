//! The form for maintenance windows.

use pd_base::time::{Timestamp, parse_local};
use serde_json::{Value, json};

use super::{Form, own_zone, selected_service};
use crate::context::AppContext;
use crate::editor::field::Control::{
    Checkbox, Choice, Code, DateTime, Duration, Pick, Text, Time, Weekdays, Zone,
};
use crate::editor::field::{Field, field, list, set, take};
use crate::editor::problem::Problem;
use crate::picker::SERVICES;

const START: Field = field("start", "Starts", DateTime)
    .when("repeats", &["once"])
    .help("In {zone}. A new window starts now by default.");
const END: Field = field("end", "Ends", DateTime).required().when("repeats", &["once"]).help("In {zone}.");
const UNTIL: Field =
    weekly(field("weekly.until", "Stops repeating", DateTime).help("In {zone}. Never by default."));

const fn weekly(field: Field) -> Field {
    field.when("repeats", &["weekly"])
}

pub(super) const WINDOW: Form = Form {
    noun: "maintenance window",
    intro: "Incidents that open during a window page only if they are still open when it ends.",
    fields: &[
        field("description", "Reason", Text).required(),
        field("repeats", "Runs", Choice(&[("once", "Once"), ("weekly", "Every week")])),
        field("services", "Services", list("service", &[field("", "Service", Pick(SERVICES))])),
        START,
        END,
        weekly(field("weekly.days", "Days", Weekdays).required()),
        weekly(field("weekly.start", "From", Time).required()),
        weekly(field("weekly.duration", "For", Duration).default(|_| "1h".to_owned())),
        weekly(field("weekly.time_zone", "Time zone", Zone).default(own_zone)),
        UNTIL,
        field("when", "Only alerts that match", Code)
            .help("Such as `source == 'db-1'`. Without services, it applies to all of them.")
            .advanced(),
        field("include_protected_teams", "Include protected teams (admins only)", Checkbox).advanced(),
    ],
    blank: |cx| json!({"services": Vec::from_iter(selected_service(cx))}),
    from_file,
    to_file,
};

/// Files have these times in UTC, and the form has them in the user's zone.
fn from_file(cx: &AppContext, window: &mut Value) {
    window["repeats"] = json!(if window["weekly"].is_null() { "once" } else { "weekly" });
    for time in [START, END, UNTIL] {
        if let Some(at) = time.value_in(window).as_str().and_then(Timestamp::parse) {
            set(window, time.key, json!(cx.reader.zone.to_iso(at)));
        }
    }
}

fn to_file(cx: &AppContext, window: &mut Value, before: &Value) -> Result<(), Problem> {
    take(window, "repeats");
    for time in [START, END, UNTIL] {
        let Some(text) = time.value_in(window).as_str().filter(|text| time.value_in(before) != text) else {
            continue;
        };
        let local = parse_local(text)
            .ok_or_else(|| Problem::new(time.key, "expected a time such as `2027-01-31T09:00`"))?;
        let at = cx
            .reader
            .zone
            .exact(local)
            .map_err(|skipped| Problem::new(time.key, format!("this time {skipped}")))?;
        // A file may keep a window that has ended, so the validator would just ignore this one.
        if time.key != START.key && at <= cx.now {
            return Err(Problem::new(time.key, "this time has passed; choose a later one"));
        }
        set(window, time.key, json!(at.to_iso()));
    }
    // The stored start can be more precise than the exported one.
    if window["start"] == before["start"] {
        take(window, "start");
    }
    Ok(())
}
