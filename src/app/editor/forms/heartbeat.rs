//! The form for heartbeats.

use pd_base::config::duration;
use pd_domain::service::heartbeat::Heartbeat;
use serde_json::{Value, json};

use super::{Form, NAME, own_zone, selected_service};
use crate::context::AppContext;
use crate::editor::field::Control::{Checkbox, Choice, Duration, Pick, Text, Zone};
use crate::editor::field::{field, take};
use crate::picker::SERVICES;

pub(super) const HEARTBEAT: Form = Form {
    noun: "heartbeat",
    intro: "A heartbeat opens an incident when a job stops sending pings.",
    fields: &[
        NAME,
        field("service", "Service", Pick(SERVICES)).required().help("It cannot be changed later."),
        field(
            "timing",
            "Expect a ping",
            Choice(&[("period", "At an interval"), ("cron", "On a cron schedule")]),
        ),
        field("period", "Interval", Duration)
            .required()
            .when("timing", &["period"])
            .help("Such as `5m` or `1d`."),
        field("cron", "Cron expression", Text)
            .required()
            .when("timing", &["cron"])
            .help("Such as `0 3 * * *`."),
        field("time_zone", "Time zone", Zone).default(own_zone).when("timing", &["cron"]),
        field("grace", "Grace period", Duration).help("How late a ping can be. Leave empty for the default."),
        field("max_runtime", "Maximum runtime", Duration).help("For jobs that also send a start ping."),
        field("paused", "Paused", Checkbox),
    ],
    blank: |cx| json!({"service": selected_service(cx)}),
    from_file,
    to_file: |_, heartbeat, _| {
        take(heartbeat, "timing");
        Ok(())
    },
};

fn from_file(_: &AppContext, heartbeat: &mut Value) {
    heartbeat["timing"] = json!(if heartbeat["cron"].is_null() { "period" } else { "cron" });
    // A default grace period stays empty, so that it shrinks with the interval.
    let [period, grace] = ["period", "grace"].map(|key| duration(heartbeat[key].as_str()?).ok());
    if grace == Some(Heartbeat::default_grace(period.unwrap_or_default())) {
        take(heartbeat, "grace");
    }
}
