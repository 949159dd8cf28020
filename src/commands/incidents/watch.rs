//! `pd watch`: prints incidents as they open and change status.

mod jobs;
mod notify;
mod tracker;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::text;
use pd_client::{Client, Error, Typed};
use pd_wire::rest::incident::{Incident, IncidentStatus};
use serde::Serialize;

use self::jobs::Jobs;
use self::tracker::{IncidentChange, Tracker};
use super::follow::{self, Update, UpdateFilter, Updates};
use super::view;
use crate::error::Exit;
use crate::lookup;
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;
use crate::team_scope::{Purpose, TeamArgs, TeamScope};
use crate::time_args::length;

const EXAMPLES: &str = "\
Examples:
  $ pd watch
  $ pd watch --service database --urgency high --notify

  Run a command for each new incident, with its JSON on standard input:
  $ pd watch --exec 'jq .title >> titles.txt'
  $ pd watch --exec 'espeak \"incident $PD_INCIDENT_NUMBER: $PD_INCIDENT_TITLE\"'

  As JSON Lines:
  $ pd watch -o jsonl";

/// Print incidents as they change
///
/// With --exec, runs a shell command for each new incident. The command receives the incident as JSON on standard
/// input, and PD_INCIDENT_ID, _NUMBER, _TITLE, _STATUS, _URGENCY, _SERVICE, _KEY and _URL as environment variables. At
/// most four commands run at a time, and their output goes to standard error. A held incident is treated as new when it
/// starts paging.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Filter by service name or ID (repeatable)
    #[arg(long, value_name = "SERVICE")]
    service: Vec<String>,
    #[command(flatten)]
    teams: TeamArgs,
    /// Filter by urgency
    #[arg(long, value_name = "URGENCY", value_parser = ["high", "low"])]
    urgency: Option<String>,
    /// Ring the terminal bell and show a notification (OSC 9) when an incident opens
    #[arg(long)]
    notify: bool,
    /// Run this shell command for each new incident
    #[arg(long, value_name = "COMMAND")]
    exec: Option<OsString>,
    /// Timeout for the --exec command
    #[arg(long, value_name = "DURATION", default_value = "60s", requires = "exec", value_parser = length)]
    exec_limit: Duration,
}

const COLUMNS: [Column<Line>; 8] = [
    column("WHEN", |line, time_format| follow::time_cell(&line.at, time_format)),
    column("EVENT", |Line { event, .. }, _| {
        Cell::new(event).tone(view::status_tone(if *event == "opened" { "triggered" } else { event }))
    }),
    column("NUMBER", |line, _| Cell::new(view::number(&line.incident))),
    column("URGENCY", |line, _| Cell::new(line.incident.urgency.as_str())),
    column("SERVICE", |line, _| Cell::new(line.incident.service.name())),
    shrinking("TITLE", |line, _| Cell::new(&line.incident.title)),
    column("WHO", |line, _| who(line)),
    wide("ID", |line, _| Cell::new(&line.id)),
];

/// One line of output, which describes a change to an incident.
#[derive(Serialize)]
struct Line {
    id: String,
    event: &'static str,
    at: String,
    incident: Typed<Incident>,
}

/// Returns who is being paged, or who changed the status.
fn who(line: &Line) -> Cell {
    match line.event {
        "opened" | "triggered" => Cell::new(view::assignees(&line.incident)),
        _ => Cell::new(view::changed_by(&line.incident).unwrap_or_default()),
    }
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let services = lookup::ids(&client, Kind::Service, &args.service).await?;
    let teams = args
        .teams
        .without_default_if(!services.is_empty())
        .resolve_for(Purpose::ViewIncidents, session, &client)
        .await?;
    let mut changes = Updates::new(&client, UpdateFilter { incidents: true, ..UpdateFilter::default() });
    let mut watch = IncidentWatcher {
        jobs: args.exec.map(|command| Jobs::new(command, args.exec_limit, session.clock().clone())),
        notify: args.notify,
        services,
        teams,
        in_scope: BTreeSet::new(),
        urgency: args.urgency,
        tracker: Tracker::default(),
    };
    loop {
        tokio::select! {
            biased;
            failure = Jobs::next_failure(&mut watch.jobs) => session.out.warn(&escape(&failure)),
            update = changes.next() => watch.handle(session, &client, update?, &changes).await?,
        }
    }
}

struct IncidentWatcher {
    tracker: Tracker,
    /// IDs of the services to show. If empty, all services are shown.
    services: Vec<String>,
    teams: TeamScope,
    /// The numbers of the open incidents that have been in the teams' scope.
    in_scope: BTreeSet<u64>,
    urgency: Option<String>,
    notify: bool,
    jobs: Option<Jobs>,
}

impl IncidentWatcher {
    async fn handle(
        &mut self,
        session: &mut Session,
        client: &Client,
        update: Update,
        changes: &Updates,
    ) -> anyhow::Result<()> {
        match update {
            Update::Reset => self.tracker.start_sync(changes.started_at()),
            Update::Incident(incident) => self.observe(session, &incident)?,
            Update::Synced => {
                if session.out.is_text() && self.tracker.is_first_sync() {
                    let open = self.tracker.open_count();
                    session
                        .out
                        .note(&format!("watching for changes; {}", text::count_of(open, "open incident")));
                }
                for id in self.tracker.finish_sync() {
                    match client.incident(&id).await {
                        // The incident no longer exists.
                        Err(Error::NotFound { .. }) => {}
                        result => self.observe(session, &result?)?,
                    }
                }
            }
            Update::Entry(_) => {}
            Update::Connection(change) => {
                let text = change.text(session.now());
                session.out.note(&text);
            }
        }
        Ok(())
    }

    fn observe(&mut self, session: &mut Session, incident: &Typed<Incident>) -> anyhow::Result<()> {
        // The tracker first sees an incident when it enters the scope, so one that escalates to the user counts as new.
        // It is then followed until it is resolved, although a resolved incident no longer names the user.
        let was_in_scope = self.in_scope.remove(&incident.incident_number);
        if !was_in_scope && !self.teams.shows(incident) {
            return Ok(());
        }
        if incident.status != IncidentStatus::Resolved {
            self.in_scope.insert(incident.incident_number);
        }
        let changes = self.tracker.observe(incident);
        let matches_filter =
            self.urgency.as_deref().is_none_or(|urgency| urgency == incident.urgency.as_str())
                && (self.services.is_empty() || self.services.contains(&incident.service.id));
        for change in changes.into_iter().filter(|_| matches_filter) {
            self.print(session, change, incident)?;
        }
        Ok(())
    }

    fn print(
        &mut self,
        session: &mut Session,
        change: IncidentChange,
        incident: &Typed<Incident>,
    ) -> anyhow::Result<()> {
        let opened = change == IncidentChange::Opened;
        let at = if opened { &incident.created_at } else { &incident.last_status_change_at };
        let line = Line {
            id: incident.head.id.clone(),
            event: change.into(),
            at: at.clone(),
            incident: incident.clone(),
        };
        let now = session.now();
        session.out.print_item("incident", &line, &COLUMNS, now)?;
        if !opened {
            return Ok(());
        }
        if self.notify {
            notify::notify(&format!("{}: {}", incident.service.name(), view::headline(incident)));
        }
        if let Some(jobs) = &mut self.jobs
            && let Err(reason) = jobs.add(incident)
        {
            session.out.warn(&escape(&reason));
        }
        Ok(())
    }
}
