//! The top of the incident details: the incident's status and who is working on it.

use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::attention::reply_keys;
use super::cells::{excerpt, indented, key_hint, marks};
use crate::keys::Action;
use crate::model::incident::Responder;
use crate::model::read::names;
use crate::model::{Detail, Incident, Model, Status};
use crate::text::age;

/// Maximum number of lines for the title. This limit and `FIELD_LINES_MAX` keep the incident lead, the conference
/// bridge and the latest status update visible at 80x24 without scrolling.
const TITLE_LINES_MAX: usize = 2;
const FIELD_LINES_MAX: usize = 4;
/// Width of a field's label, including its padding.
const LABEL_WIDTH: usize = 10;

pub(super) fn lines(model: &Model, incident: &Incident, detail: &Detail, width: usize) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let lines_max = if detail.is_unfolded { usize::MAX } else { FIELD_LINES_MAX };
    let mut lines =
        title(model, incident, width, if detail.is_unfolded { usize::MAX } else { TITLE_LINES_MAX });
    lines.extend(field(model, "status", &status(model, incident), theme.plain, width, lines_max));
    lines.extend(briefing(model, incident, width, lines_max));
    let resolution = detail.summary.as_ref().and_then(|summary| summary.resolution.clone());
    let fields = [
        ("request", own_request(model, incident), theme.key),
        ("outcome", resolution, theme.plain),
        ("details", incident.description.clone(), theme.plain),
        ("people", people(model, incident), theme.plain),
        ("service", Some(service(incident)), theme.plain),
        ("next", next_steps(model, incident), theme.plain),
        ("key", incident.key.clone().filter(|_| detail.is_unfolded), theme.faint),
        ("id", detail.is_unfolded.then(|| incident.id.clone()), theme.faint),
        ("url", Some(incident.html_url.clone()), theme.faint),
        ("not set", missing(model, incident), theme.faint),
    ];
    for (name, value, style) in fields {
        if let Some(value) = value.filter(|value| !value.is_empty()) {
            lines.extend(field(model, name, &value, style, width, lines_max));
        }
    }
    lines
}

/// Renders the incident lead, the conference bridge and the latest status update, skipping any that are not set.
pub(super) fn briefing(
    model: &Model,
    incident: &Incident,
    width: usize,
    lines_max: usize,
) -> Vec<Line<'static>> {
    let plain = model.settings.theme.plain;
    let mut lines = Vec::new();
    if let Some(lead) = &incident.lead {
        let is_pending = incident.responder(Some(&lead.id)).is_some_and(Responder::is_pending);
        let text = format!("{}{}", lead.name, if is_pending { " (has not accepted yet)" } else { "" });
        lines.extend(field(model, "lead", &text, plain, width, 1));
    }
    if let Some(bridge) = &incident.bridge {
        lines.extend(field(model, "bridge", &bridge.to_string(), plain, width, lines_max));
    }
    if let Some(update) = &incident.latest_update {
        let text =
            format!("{} {}: {}", model.settings.clock(update.at, model.now), update.author, update.text);
        lines.extend(field(model, "update", &text, plain, width, lines_max));
    }
    lines
}

/// Returns the current user's role in the incident, or `None` if the user is not involved in it.
pub(super) fn own_role(model: &Model, incident: &Incident) -> Option<&'static str> {
    let me = model.data.me();
    if !incident.is_mine() {
        None
    } else if incident.lead.as_ref().is_some_and(|lead| Some(lead.id.as_str()) == me) {
        Some("leading")
    } else if incident.assignees.iter().any(|assignee| Some(assignee.id.as_str()) == me) {
        Some("assigned")
    } else if model.data.requests.contains(&incident.number) {
        Some("help requested")
    } else if incident.involves_me {
        Some("responding")
    } else {
        Some("handed over")
    }
}

fn field(
    model: &Model,
    name: &str,
    value: &str,
    style: Style,
    width: usize,
    lines_max: usize,
) -> Vec<Line<'static>> {
    let texts = excerpt(value, width.saturating_sub(LABEL_WIDTH + 1), lines_max);
    indented(format!("{:LABEL_WIDTH$}", format!(" {name}")), model.settings.theme.faint, texts, style)
}

fn title(model: &Model, incident: &Incident, width: usize, lines_max: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    for text in excerpt(&incident.headline(), width.saturating_sub(LABEL_WIDTH + 1), lines_max) {
        let mut spans = vec![Span::raw(" ")];
        if lines.is_empty() {
            spans.extend(marks(&model.settings, incident));
        } else {
            spans.push(Span::raw(" ".repeat(LABEL_WIDTH - 1)));
        }
        spans.push(Span::styled(text, model.settings.theme.title));
        lines.push(Line::from(spans));
    }
    lines
}

/// Formats the status line, such as `acknowledged at 12:03, high urgency, opened 11:49 (12m ago)`.
fn status(model: &Model, incident: &Incident) -> String {
    let clock = |at| model.settings.clock(at, model.now);
    let status = match (&incident.merged_into, incident.snoozed_until, &incident.hold) {
        (Some(into), ..) => format!("merged into {into}"),
        (_, Some(until), _) => format!("snoozed until {}", clock(until)),
        (.., Some(hold)) if incident.status == Status::Held => format!("held ({hold})"),
        _ if incident.status == Status::Triggered && incident.is_unreached => {
            "triggered, unreached".to_owned()
        }
        _ if incident.status == Status::Triggered => "triggered".to_owned(),
        _ => format!("{} {}", incident.status.as_str(), clock(incident.changed_at)),
    };
    let opened = incident.created_at;
    format!(
        "{status}, {} urgency, opened {} ({} ago)",
        incident.urgency(),
        clock(opened),
        age(model.now, opened)
    )
}

fn own_request(model: &Model, incident: &Incident) -> Option<String> {
    let request =
        incident.responder(model.data.me()).filter(|_| model.data.requests.contains(&incident.number))?;
    let message = if request.message.is_empty() { String::new() } else { format!(": {}", request.message) };
    Some(format!("{} needs you ({}){message}", request.requester, reply_keys(model)))
}

fn people(model: &Model, incident: &Incident) -> Option<String> {
    let mut parts = Vec::new();
    if incident.is_handed_over {
        parts.push("handed over to you".to_owned());
    }
    if !incident.assignees.is_empty() {
        parts.push(format!("assigned to {}", incident.assignee_names()));
    }
    if !incident.acknowledged_by.is_empty() {
        parts.push(format!("acknowledged by {}", names(&incident.acknowledged_by)));
    }
    for (state, label) in [("joined", "joined"), ("pending", "waiting for"), ("declined", "declined")] {
        let responders = incident.responders.iter().filter(|responder| responder.state == state);
        let users: Vec<_> = responders.map(|responder| responder.user.clone()).collect();
        if !users.is_empty() {
            parts.push(format!("{label}: {}", names(&users)));
        }
    }
    let separator = if model.settings.icons { " · " } else { "; " };
    (!parts.is_empty()).then(|| parts.join(separator))
}

fn service(incident: &Incident) -> String {
    format!("{} (policy {}, level {})", incident.service.name, incident.policy.name, incident.level)
}

fn next_steps(model: &Model, incident: &Incident) -> Option<String> {
    let steps = incident.pending.iter().map(|(kind, at)| {
        let action = match kind.as_str() {
            "escalate" => "escalates".to_owned(),
            "unacknowledge" => "triggers again".to_owned(),
            "resolve" => "resolves automatically".to_owned(),
            other => other.replace('_', " "),
        };
        format!("{action} at {}", model.settings.clock(*at, model.now))
    });
    steps.reduce(|first, second| format!("{first}, {second}"))
}

/// Returns key hints for adding the lead, bridge or status update that the incident still lacks.
fn missing(model: &Model, incident: &Incident) -> Option<String> {
    if !incident.status.is_open() || model.read_only().is_some() {
        return None;
    }
    let parts = [
        (incident.lead.is_none(), Action::Lead, "lead"),
        (incident.bridge.is_none(), Action::Bridge, "bridge"),
        (incident.latest_update.is_none(), Action::Update, "status update"),
    ];
    let missing = parts.into_iter().filter(|(is_missing, ..)| *is_missing);
    let hints = missing.map(|(_, action, name)| key_hint(&model.settings, action, name));
    hints.reduce(|first, second| format!("{first}, {second}"))
}
