//! `pd show`: shows an incident with its alerts, events and timeline.

mod summary;

use pd_base::details::Details;
use pd_client::{Client, Typed};
use pd_wire::endpoints;
use pd_wire::rest::alert::Alert;
use pd_wire::rest::event::{StoredEvent, Which};
use pd_wire::rest::incident::Incident;
use pd_wire::rest::log_entry::LogEntry;
use pd_wire::rest::summary::IncidentSummary;
use serde::Serialize;
use serde_json::Value;

use super::view;
use crate::error::Exit;
use crate::output::{TimeFormat, Tone, escape};
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  $ pd show 12
  $ pd show 12 --all
  $ pd show disk-db-1 -o json";

/// Maximum number of log entries to fetch without `--all`. The same limit applies to alerts. `pd log` shows more
/// entries.
const PARTS_MAX: usize = 200;
/// Maximum number of log entries to fetch with `--all`. The same limit applies to alerts. No incident exceeds it.
const ALL_PARTS_MAX: usize = 1_000;
/// Without `--all`, alerts are grouped if there are more than this many.
const UNGROUPED_MAX: u64 = 3;
/// Without `--all`, the timeline is condensed if it has more than this many entries.
const ENTRIES_MAX: usize = 20;

/// Show an incident with its alerts and timeline
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// Show every alert with its events, and the whole timeline
    #[arg(short, long, visible_alias = "alerts")]
    all: bool,
}

/// An incident with its alerts, log entries and events.
#[derive(Serialize)]
struct IncidentDetails {
    #[serde(flatten)]
    incident: Typed<Incident>,
    alerts: Vec<Typed<Alert>>,
    /// Sorted newest first.
    log_entries: Vec<Typed<LogEntry>>,
    events: Vec<Typed<StoredEvent>>,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let incident = super::selection::find_to_read(session, &client, args.incident).await?;
    let id = &incident.head.id;
    let alerts = endpoints::LIST_ALERTS.call_at(id);
    let log = endpoints::LIST_INCIDENT_LOG_ENTRIES.call_at(id);
    let parts_max = if args.all { ALL_PARTS_MAX } else { PARTS_MAX };
    let (alerts, log, events, summary) = tokio::try_join!(
        client.list(&alerts, parts_max),
        client.list(&log, parts_max),
        fetch_events(&client, id),
        fetch_summary(&client, id)
    )?;
    let details = IncidentDetails { incident, alerts: alerts.items, log_entries: log.items, events };
    let now = session.now();
    session.out.allow_pager();
    session.out.object(
        "incident",
        &details,
        |time_format| describe(&details, &summary, args.all, time_format),
        now,
    )?;
    Ok(Exit::Ok)
}

/// Fetches the incident's summary. Returns an empty summary for PagerDuty and older servers.
async fn fetch_summary(client: &Client, incident: &str) -> Result<IncidentSummary, pd_client::Error> {
    match client.one(&endpoints::GET_INCIDENT_SUMMARY.call_at(incident)).await {
        Err(pd_client::Error::NotFound { .. } | pd_client::Error::PdOnly { .. }) => {
            Ok(IncidentSummary::default())
        }
        result => result.map(Typed::into_inner),
    }
}

/// Fetches the first and latest raw event of each alert. PagerDuty does not store raw events, so the list is empty
/// there.
async fn fetch_events(client: &Client, incident: &str) -> Result<Vec<Typed<StoredEvent>>, pd_client::Error> {
    match client.page(&endpoints::LIST_INCIDENT_EVENTS.call_at(incident)).await {
        Err(pd_client::Error::NotFound { .. } | pd_client::Error::PdOnly { .. }) => Ok(Vec::new()),
        result => result,
    }
}

fn describe(
    details: &IncidentDetails,
    summary: &IncidentSummary,
    show_all: bool,
    time_format: &TimeFormat,
) -> String {
    let bold = anstyle::Style::new().bold();
    let incident = &details.incident;
    let mut text = format!("{bold}{}{bold:#}\n", view::headline(incident));
    for line in summary::lines(incident, summary, time_format) {
        text += &format!("{line}\n");
    }
    text += &summary::context(summary, time_format);

    let is_grouped =
        !show_all && incident.alert_counts.all > UNGROUPED_MAX && !summary.alert_groups.is_empty();
    if is_grouped {
        text += &summary::alert_groups(incident, summary);
    } else if !details.alerts.is_empty() {
        text += &view::section(
            "Alerts",
            &Vec::from_iter(details.alerts.iter().map(|alert| alert_line(alert, time_format))),
        );
    }
    // When alerts are grouped, show only the first alert's events. That alert is the most likely to point to the
    // cause.
    let first_alert = details.events.first().map(|event| &event.alert.id);
    text += &events(
        events_to_show(&details.events).filter(|event| !is_grouped || Some(&event.alert.id) == first_alert),
        time_format,
    );
    text + &view::section("Timeline", &timeline(details, show_all, time_format))
}

fn events<'a>(events: impl Iterator<Item = &'a Typed<StoredEvent>>, time_format: &TimeFormat) -> String {
    let mut text = String::new();
    let mut previous = None;
    for event in events {
        let which = if event.which == Which::First { "First" } else { "Latest" };
        let heading = format!(
            "{which} event for {}, accepted {}",
            escape(event.alert.name()),
            time_format.phrase(&event.accepted_at)
        );
        let content = event.event.as_ref().map(|body| (&event.alert.id, event_lines(body)));
        let lines = match &content {
            None => vec!["not available: it has expired, or the database is down".to_owned()],
            Some(_) if content == previous => vec!["same content as above".to_owned()],
            Some((_, lines)) => lines.iter().map(|line| escape(line)).collect(),
        };
        text += &view::section(&heading, &lines);
        previous = content;
    }
    text
}

fn timeline(details: &IncidentDetails, show_all: bool, time_format: &TimeFormat) -> Vec<String> {
    let mut shown: Vec<&Typed<LogEntry>> = details.log_entries.iter().collect();
    if !show_all && shown.len() > ENTRIES_MAX {
        const ROUTINE: [&str; 4] = [
            "trigger_log_entry",
            "alert_resolve_log_entry",
            "event_rule_action_log_entry",
            "notify_log_entry",
        ];
        let oldest = shown.last().map(|entry| entry.head.id.clone());
        shown.retain(|entry| {
            Some(&entry.head.id) == oldest.as_ref() || !ROUTINE.contains(&entry.head.kind.as_str())
        });
        shown
            .dedup_by(|older, newer| [older, newer].iter().all(|entry| entry.head.kind == "merge_log_entry"));
        shown.truncate(ENTRIES_MAX);
    }
    let entries = shown.iter().rev().map(|entry| {
        let is_canceled = entry.channel.notification.as_ref().is_some_and(|sent| sent.status == "cancelled");
        (time_format.clock(&entry.created_at), view::entry_text(entry, time_format), is_canceled)
    });
    let entries: Vec<_> = entries.collect();
    let width = entries.iter().map(|(when, ..)| when.chars().count()).max().unwrap_or(0);
    let mut lines = Vec::new();
    // Collapse repeated entries. Each page that was sent gets its own cancellation entry, and these entries are
    // often identical.
    for run in entries.chunk_by(|first, second| first == second && first.2) {
        let (mut when, mut text, _) = run[0].clone();
        if run.len() > 1 {
            text += &format!(" ({} times)", run.len());
        }
        // Notes and status updates may have several lines.
        for line in text.lines() {
            lines.push(format!("{:<width$}  {}", std::mem::take(&mut when), escape(line)));
        }
    }
    if shown.len() < details.log_entries.len() {
        lines.push(
            Tone::Faint.paint(&format!(
                "condensed; run `pd log {}` for every entry",
                details.incident.incident_number
            )),
        );
    }
    lines
}

/// Renders an event as lines: the standard fields, then the details.
fn event_lines(event: &Value) -> Vec<String> {
    let field = |name: &&str| Some(format!("{name}: {}", event["payload"][*name].as_str()?.trim()));
    let fields = ["summary", "severity", "source", "component", "group", "class", "timestamp"]
        .iter()
        .filter_map(field);
    let mut lines: Vec<_> = fields.filter(|line| !line.ends_with(": ")).collect();
    let details = Details::from_event(event).lines;
    if !details.is_empty() && !lines.is_empty() {
        lines.push(String::new());
    }
    lines.extend(details);
    lines
}

fn alert_line(alert: &Alert, time_format: &TimeFormat) -> String {
    let status = alert.status.as_str();
    let events = match alert.events {
        events @ 2.. => {
            let last =
                alert.last_event_at.as_ref().map(|at| format!(", most recently {}", time_format.phrase(at)));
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

/// Returns the events to display, omitting an alert's latest event if it is the same as its first.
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
