//! The form for escalation policies.

use serde_json::{Value, json};

use super::{DESCRIPTION, Form, NAME, OWNERS, PLAIN, selected_team};
use crate::context::AppContext;
use crate::editor::field::Control::{Checkbox, Duration, Number, Pick};
use crate::editor::field::{Field, field, list, ordered_list};
use crate::picker::{CHANNELS, TARGETS};

const LEVEL: &[Field] = &[
    field("targets", "Page", ordered_list("target", &[field("", "Schedule, team or person", Pick(TARGETS))]))
        .required(),
    field("delay", "Escalate after", Duration)
        .default(|_| "10m".to_owned())
        .help("How long to wait for an acknowledgment."),
    field("channels", "Post to team channels", list("channel", &[field("", "Channel", Pick(CHANNELS))]))
        .advanced(),
    field("round_robin", "Page one target per incident (round-robin)", Checkbox).advanced(),
];

pub(super) const POLICY: Form = Form {
    noun: "escalation policy",
    intro: "A policy pages each level in order until someone acknowledges.",
    fields: &[
        NAME,
        OWNERS.help("The policy's services and their incidents belong to the same teams."),
        field("levels", "Levels", ordered_list("level", LEVEL)).required(),
        field("num_loops", "Repeats", Number)
            .help("How many times to start again if nobody acknowledges, up to 9."),
        DESCRIPTION,
        field("hand_off_always", "Notify of handoffs even if no service uses this policy", Checkbox)
            .advanced(),
    ],
    blank,
    ..PLAIN
};

fn blank(cx: &AppContext) -> Value {
    let schedule = cx.team().and_then(|team| cx.cx.state.schedules.get(team.schedules.first()?));
    let targets = Vec::from_iter(schedule.map(|schedule| json!({"schedule": schedule.name})));
    json!({"teams": Vec::from_iter(selected_team(cx)), "levels": [{"targets": targets}]})
}
