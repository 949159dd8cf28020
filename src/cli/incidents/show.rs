//! `pd show`: shows an incident with its alerts, events and timeline.

use pd_base::details::Details;
use pd_client::{Client, Request, Typed};
use pd_wire::rest::alert::Alert;
use pd_wire::rest::event::{StoredEvent, Which};
use pd_wire::rest::incident::Incident;
use pd_wire::rest::log_entry::LogEntry;
use serde::Serialize;
use serde_json::Value;

use super::view;
use crate::error::Exit;
use crate::output::{TimeFormat, Tone, escape};
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  $ pd show 12
  $ pd show disk-db-1 -o json";

/// Maximum number of log entries, and of alerts; `pd log` shows more.
const PARTS_MAX: usize = 200;

/// Show an incident with its alerts and timeline
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Its number, id or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
}

/// An incident with its parts.
#[derive(Serialize)]
struct WholeIncident {
    #[serde(flatten)]
    incident: Typed<Incident>,
    alerts: Vec<Typed<Alert>>,
    /// The newest first.
    log_entries: Vec<Typed<LogEntry>>,
    events: Vec<Typed<StoredEvent>>,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let name = crate::session::incident_names(vec![args.incident])?.remove(0);
    let incident = client.find_incident(&name).await?;
    let [alerts, log, events] = ["alerts", "log_entries", "events"]
        .map(|part| Request::get(format!("/incidents/{}/{part}", incident.head.id)));
    let (alerts, log, events) = tokio::try_join!(
        client.list(&alerts, PARTS_MAX),
        client.list(&log, PARTS_MAX),
        fetch_events(&client, &events)
    )?;
    let whole = WholeIncident { incident, alerts: alerts.items, log_entries: log.items, events };
    let now = session.now();
    session.out.allow_pager();
    session.out.object("incident", &whole, |moment| describe(&whole, moment), now)?;
    if (alerts.more || log.more) && session.out.is_text() {
        session.out.note(&format!("there is more than is shown: `pd log {name} --limit 10000`"));
    }
    Ok(Exit::Ok)
}

/// The first and the latest raw event of each alert. Only `pd` has them; for PagerDuty the list is empty.
async fn fetch_events(
    client: &Client,
    request: &Request,
) -> Result<Vec<Typed<StoredEvent>>, pd_client::Error> {
    match client.many(request).await {
        Err(pd_client::Error::NotFound { .. } | pd_client::Error::PdOnly { .. }) => Ok(Vec::new()),
        answer => answer,
    }
}

fn describe(whole: &WholeIncident, moment: &TimeFormat) -> String {
    let bold = anstyle::Style::new().bold();
    let title = |title: &str| format!("\n{bold}{title}{bold:#}\n");
    let mut out = format!("{bold}{}{bold:#}\n", view::headline(&whole.incident));
    for line in summary_lines(&whole.incident, moment) {
        out += &format!("{line}\n");
    }
    out += &title("Alerts");
    for alert in &whole.alerts {
        out += &format!("  {}\n", alert_line(alert, moment));
    }
    let mut before = (None, Vec::new());
    for event in events_to_show(&whole.events) {
        let which = if event.which == Which::First { "First" } else { "Latest" };
        let alert = escape(event.alert.name());
        out += &title(&format!("{which} event of {alert}, accepted {}", moment.phrase(&event.accepted_at)));
        let Some(body) = &event.event else {
            out += "  no longer stored\n";
            continue;
        };
        let now = (Some(&event.alert.id), event_lines(body));
        if now == before {
            out += "  the same content\n";
            continue;
        }
        for line in &now.1 {
            out += format!("  {}", escape(line)).trim_end();
            out.push('\n');
        }
        before = now;
    }
    out += &title("Timeline");
    let entries = whole
        .log_entries
        .iter()
        .rev()
        .map(|entry| (moment.show(&entry.created_at), view::entry_text(entry, moment)));
    let entries: Vec<_> = entries.collect();
    let width = entries.iter().map(|(when, _)| when.chars().count()).max().unwrap_or(0);
    for (mut when, what) in entries {
        // Notes and status updates may have several lines.
        for line in what.lines() {
            out += format!("  {when:<width$}  {}", escape(line)).trim_end();
            out.push('\n');
            when.clear();
        }
    }
    out
}

/// An event's content as lines: the standard fields, then the details.
fn event_lines(event: &Value) -> Vec<String> {
    let field = |name: &&str| Some(format!("{name}: {}", event["payload"][*name].as_str()?.trim()));
    let place = ["summary", "severity", "source", "component", "group", "class", "timestamp"]
        .iter()
        .filter_map(field);
    let mut lines: Vec<_> = place.filter(|line| !line.ends_with(": ")).collect();
    let details = Details::from_event(event).lines;
    if !details.is_empty() && !lines.is_empty() {
        lines.push(String::new());
    }
    lines.extend(details);
    lines
}

fn summary_lines(incident: &Incident, moment: &TimeFormat) -> Vec<String> {
    let status = incident.status.as_str();
    let mut facts = vec![format!(
        "{}, {} urgency, service {}, opened {}",
        view::status_tone(status).paint(&escape(status)),
        escape(incident.urgency.as_str()),
        escape(incident.service.name()),
        moment.phrase(&incident.created_at),
    )];
    let assigned = view::assignees(incident);
    if !assigned.is_empty() {
        facts.push(format!("assigned to {}", escape(&assigned)));
    }
    for acknowledgement in &incident.acknowledgements {
        let who = escape(acknowledgement.acknowledger.name());
        facts.push(format!("acknowledged by {who} {}", moment.phrase(&acknowledgement.at)));
    }
    if let Some(at) = &incident.resolved_at {
        let by = view::changed_by(incident).map(|who| format!(" by {}", escape(who))).unwrap_or_default();
        facts.push(format!("resolved{by} {}", moment.phrase(at)));
    }
    for responder in &incident.incidents_responders {
        facts.push(format!("asked to help: {}, {}", escape(responder.user.name()), escape(&responder.state)));
    }
    if let Some(until) = &incident.snoozed_until {
        facts.push(format!("snoozed until {}", moment.show(until)));
    }
    if let Some(priority) = incident.priority.as_ref().filter(|priority| !priority.name.is_empty()) {
        facts.push(format!("priority {}", escape(&priority.name)));
    }
    let merged_into = incident.resolve_reason.as_ref().and_then(|reason| reason.incident.as_ref());
    if let Some(into) = merged_into.and_then(|into| into.summary.as_ref()) {
        facts.push(format!("merged into {}", escape(into)));
    }
    for action in &incident.pending_actions {
        facts.push(format!("next: {} {}", escape(&action.kind), moment.phrase(&action.at)));
    }
    let key = incident.incident_key.as_ref().map(|key| format!(", key {}", escape(key)));
    facts.push(Tone::Faint.paint(&format!("id {}{}", escape(&incident.head.id), key.unwrap_or_default())));
    facts.extend(incident.head.html_url.as_ref().map(|url| Tone::Faint.paint(&escape(url))));
    facts
}

fn alert_line(alert: &Alert, moment: &TimeFormat) -> String {
    let status = alert.status.as_str();
    let events = match alert.events {
        events @ 2.. => {
            let last = alert.last_event_at.as_ref().map(|at| format!(", the last one {}", moment.phrase(at)));
            format!(", {events} events{}", last.unwrap_or_default())
        }
        _ => String::new(),
    };
    format!(
        "{} {}: {} (key {}{events})",
        view::status_tone(status).paint(&escape(status)),
        escape(alert.severity.as_str()),
        escape(alert.head.name()),
        escape(&alert.alert_key),
    )
}

/// Skips the latest event of an alert if it is also the first.
fn events_to_show(events: &[Typed<StoredEvent>]) -> impl Iterator<Item = &Typed<StoredEvent>> {
    events.iter().filter(|event| {
        event.which == Which::First
            || !events.iter().any(|first| {
                first.which == Which::First
                    && first.alert.id == event.alert.id
                    && first.accepted_at == event.accepted_at
                    && first.event == event.event
            })
    })
}
