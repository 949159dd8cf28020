//! The form for services.

use serde_json::{Value, json};

use super::{DESCRIPTION, Form, NAME, WORKDAYS, own_zone};
use crate::context::AppContext;
use crate::editor::field::Control::{Checkbox, Choice, Duration, Pick, Text, Time, Weekdays, Zone};
use crate::editor::field::{Field, field, list, take};
use crate::editor::problem::Problem;
use crate::picker::POLICIES;

const URGENCIES: &[(&str, &str)] = &[
    ("high", "High"),
    ("low", "Low"),
    ("severity_based", "Based on the alert's severity"),
    ("support_hours", "Based on support hours"),
];
const HOURS_URGENCIES: &[(&str, &str)] = URGENCIES.split_at(3).0;
const URGENCY_CHANGES: &[(&str, &str)] =
    &[("", "Keep their urgency"), ("high", "Become high urgency"), ("low", "Become low urgency")];
const GROUPINGS: &[(&str, &str)] =
    &[("", "One incident per alert"), ("time", "By time"), ("fields", "By equal fields")];

const fn for_support_hours(field: Field) -> Field {
    field.when("urgency", &["support_hours"])
}

const fn timer(key: &'static str, label: &'static str) -> Field {
    field(key, label, Duration).help("Such as `30m`. Leave empty to turn it off.").advanced()
}

pub(super) const SERVICE: Form = Form {
    noun: "service",
    intro: "A service receives alerts, and pages through its escalation policy.",
    fields: &[
        NAME,
        field("escalation_policy", "Escalation policy", Pick(POLICIES)).required(),
        field("urgency", "Urgency", Choice(URGENCIES)).help("Low-urgency incidents do not escalate."),
        for_support_hours(
            field("support_hours.days", "Support days", Weekdays).default(|_| WORKDAYS.to_owned()),
        ),
        for_support_hours(
            field("support_hours.start", "Support starts", Time).default(|_| "09:00".to_owned()),
        ),
        for_support_hours(field("support_hours.end", "Support ends", Time).default(|_| "17:00".to_owned())),
        for_support_hours(field("support_hours.time_zone", "Time zone", Zone).default(own_zone)),
        for_support_hours(field("during_support_hours", "During support hours", Choice(HOURS_URGENCIES))),
        for_support_hours(field("outside_support_hours", "Outside support hours", Choice(HOURS_URGENCIES))),
        for_support_hours(field(
            "urgency_at_start",
            "When support starts, open incidents",
            Choice(URGENCY_CHANGES),
        )),
        for_support_hours(field(
            "urgency_at_end",
            "When support ends, open incidents",
            Choice(URGENCY_CHANGES),
        )),
        DESCRIPTION,
        field("group_by", "Alert grouping", Choice(GROUPINGS)).advanced(),
        field("grouping.within", "Group within", Duration)
            .help("Such as `10m`.")
            .when("group_by", &["time", "fields"])
            .advanced(),
        field("grouping.fields", "Equal fields", list("field", &[field("", "Field", Text)]))
            .required()
            .help("Such as `source`, `class` or `custom_details.cluster`.")
            .when("group_by", &["fields"])
            .advanced(),
        field("grouping.any", "One equal field is enough", Checkbox).when("group_by", &["fields"]).advanced(),
        timer("auto_pause", "Wait before paging"),
        timer("acknowledgement_timeout", "Acknowledgment timeout"),
        timer("auto_resolve_timeout", "Auto-resolve after"),
        timer("reminder_interval", "Remind the acknowledger every"),
        timer("reopen_within", "Reopen if the alert returns within"),
        field("hand_over_acknowledged", "Reassign acknowledged incidents at handoff", Checkbox).advanced(),
        field("disabled", "Disabled: alerts open no incidents", Checkbox).advanced(),
    ],
    blank,
    from_file,
    to_file,
};

fn blank(cx: &AppContext) -> Value {
    let policy = cx.team().and_then(|team| cx.cx.state.policies.get(team.policies.first()?));
    json!({"escalation_policy": policy.map(|policy| &policy.name)})
}

fn from_file(_: &AppContext, service: &mut Value) {
    if let Some(grouping) = service.get("grouping") {
        service["group_by"] = json!(if grouping["fields"].is_null() { "time" } else { "fields" });
    }
}

fn to_file(_: &AppContext, service: &mut Value, _: &Value) -> Result<(), Problem> {
    if take(service, "group_by").is_null() {
        take(service, "grouping");
    } else if service["grouping"].is_null() {
        service["grouping"] = json!({});
    }
    Ok(())
}
