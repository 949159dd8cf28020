//! `pd heartbeat`: manages heartbeats, which expect regular pings.

use std::time::Duration;

use pd_base::config::exact_duration;
use pd_base::kind::Kind;
use pd_wire::rest::envelope::One;
use pd_wire::rest::heartbeat::{Heartbeat, HeartbeatUpdate};
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::{endpoints, param};

use crate::dry_run::DryRun;
use crate::edit;
use crate::error::Exit;
use crate::incidents::view::time_cell;
use crate::lookup;
use crate::object::{Name, Object, Removal, takes};
use crate::output::{Cell, Column, Fit, TimeFormat, Tone, column, escape, shrinking, wide};
use crate::session::Session;
use crate::team_scope::TeamArgs;
use crate::time_args::{ZoneArgs, length};

const CREATE_EXAMPLES: &str = "\
Examples:
  $ pd heartbeat create 'nightly backup' --service database --period 1d --grace 2h --max-runtime 1h
  $ pd heartbeat create collector --service monitoring --period 1m -q
  $ pd heartbeat create export --service shop --cron '0 6-23 * * *' --zone Europe/Berlin

In a crontab (the command's output and exit code are passed through):
  0 3 * * *  pd exec --heartbeat KEY -- /usr/local/bin/backup
Or without `pd`:  curl -fsS -m 10 --retry 5 https://pd.example.com/heartbeat/KEY
  Append /start when the job starts, /fail if it fails, or /STATUS for its exit code. A request body is stored as details.";

const DELETE_EXAMPLES: &str = "\
Examples:
  $ pd heartbeat delete 'nightly backup'
  $ pd heartbeat delete P1A2B3C";

/// Manage heartbeats
///
/// A heartbeat opens an incident when an expected ping is missed.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

/// Create a heartbeat
///
/// Monitoring starts with the first ping. A missed ping opens an incident on the service, and the next ping resolves
/// it. If pd was down when a ping was due, the deadline is extended.
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Name of the heartbeat
    #[arg(value_name = "NAME")]
    name: String,
    /// Service to open incidents on, by name or ID
    #[arg(long, value_name = "SERVICE")]
    service: String,
    /// Expected interval between pings
    #[arg(long, value_name = "DURATION", value_parser = length, required_unless_present = "cron", conflicts_with_all = ["cron", "zone"])]
    period: Option<Duration>,
    /// Cron expression for the job's schedule, instead of a period
    #[arg(long, value_name = "EXPRESSION")]
    cron: Option<String>,
    #[command(flatten)]
    zone: ZoneArgs,
    /// Grace period for late pings [default: 10% of the period, at least 1m; 5m with --cron]
    #[arg(long, value_name = "DURATION", value_parser = length)]
    grace: Option<Duration>,
    /// Maximum duration of a run, from the `start` ping [default: unlimited]
    #[arg(long, value_name = "DURATION", value_parser = length)]
    max_runtime: Option<Duration>,
    #[command(flatten)]
    dry: DryRun,
}

/// List heartbeats, sorted by name
#[derive(Debug, clap::Args)]
#[command(
    after_long_help = "Examples:\n  $ pd heartbeat list\n  $ pd heartbeat list --service database -o wide"
)]
struct List {
    /// Filter by service name or ID
    #[arg(long, value_name = "SERVICE")]
    service: Option<String>,
    #[command(flatten)]
    teams: TeamArgs,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Create(Create),
    List(List),
    /// Show a heartbeat with its status and ping URL
    #[command(after_long_help = "Examples:\n  $ pd heartbeat show backup")]
    #[command(mut_arg("name", takes(Kind::Heartbeat)))]
    Show(Name),
    #[command(flatten)]
    Change(Box<edit::Command<edit::services::Heartbeat>>),
    /// Delete a heartbeat and resolve its incident
    #[command(after_long_help = DELETE_EXAMPLES, mut_arg("name", takes(Kind::Heartbeat)))]
    Delete(Removal),
}

const COLUMNS: [Column<Heartbeat>; 8] = [
    shrinking("NAME", |heartbeat, _| Cell::new(&heartbeat.name)),
    column("STATUS", |heartbeat, _| status(heartbeat)),
    column("LAST PING", last_ping),
    column("DUE", |heartbeat, times| time_cell(&heartbeat.due_at, times)),
    column("SERVICE", |heartbeat, _| Cell::new(heartbeat.service.name())),
    wide("PERIOD", |heartbeat, _| {
        Cell::new(heartbeat.cron.clone().unwrap_or_else(|| format!("{}s", heartbeat.period)))
    }),
    wide("ID", |heartbeat, _| Cell::new(&heartbeat.head.id)),
    Column { fit: Fit::Shrinks, ..wide("URL", |heartbeat, _| Cell::new(&heartbeat.url)) },
];

const HEARTBEATS: Object<Heartbeat> = Object::new(Kind::Heartbeat, &COLUMNS);

/// The lines of `show`. Empty values are omitted.
const DETAILS: [Column<Heartbeat>; 13] = [
    column("NAME", |heartbeat, _| Cell::new(&heartbeat.name)),
    column("STATUS", |heartbeat, _| status(heartbeat)),
    column("LAST PING", last_ping),
    column("DUE", |heartbeat, times| time_cell(&heartbeat.due_at, times)),
    column("SERVICE", |heartbeat, _| Cell::new(heartbeat.service.name())),
    column("PERIOD", |heartbeat, _| seconds(heartbeat.cron.is_none().then_some(heartbeat.period))),
    column("CRON", |heartbeat, _| Cell::new(heartbeat.cron.clone().unwrap_or_default())),
    column("TIME ZONE", |heartbeat, _| Cell::new(heartbeat.time_zone.clone().unwrap_or_default())),
    column("GRACE", |heartbeat, _| seconds(Some(heartbeat.grace))),
    column("MAX RUNTIME", |heartbeat, _| seconds(heartbeat.max_runtime)),
    column("ID", |heartbeat, _| Cell::new(&heartbeat.head.id)),
    column("KEY", |heartbeat, _| Cell::new(&heartbeat.key)),
    column("URL", |heartbeat, _| Cell::new(&heartbeat.url)),
];

const HEARTBEAT_DETAILS: Object<Heartbeat> = Object::new(Kind::Heartbeat, &DETAILS);

fn last_ping(heartbeat: &Heartbeat, times: &TimeFormat) -> Cell {
    heartbeat.last_ping.as_ref().map(|ping| Cell::new(times.show(&ping.at))).unwrap_or_default()
}

fn seconds(value: Option<u64>) -> Cell {
    value.map(|value| Cell::new(exact_duration(Duration::from_secs(value)))).unwrap_or_default()
}

fn status(heartbeat: &Heartbeat) -> Cell {
    let status = heartbeat.status.as_str();
    let tone = match status {
        "up" => Tone::Good,
        "running" => Tone::Warning,
        "missed" | "failed" => Tone::Bad,
        "paused" => Tone::Faint,
        _ => Tone::Plain,
    };
    Cell::new(status).tone(tone)
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Change(command) => command.run(session).await,
        Command::Create(args) => create(session, args).await,
        Command::Show(args) => HEARTBEAT_DETAILS.show_columns(session, &args).await,
        Command::List(args) => list(session, args).await,
        Command::Delete(args) => delete(session, &args).await,
    }
}

async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let service = lookup::id(&client, Kind::Service, &args.service).await?;
    let description = format!("create the heartbeat {}", escape(&args.name));
    let time_zone = match args.cron {
        Some(_) => Some(args.zone.clock(session.now())?.zone_name()?.to_owned()),
        None => None,
    };
    let new = HeartbeatUpdate {
        name: Some(args.name),
        service: Some(ReferenceInput::new(Kind::Service, service)),
        period: args.period.map(|period| period.as_secs()),
        grace: args.grace.map(|grace| grace.as_secs()),
        max_runtime: args.max_runtime.map(|limit| Some(limit.as_secs())),
        paused: None,
        cron: args.cron,
        time_zone,
    };
    let call = endpoints::CREATE_HEARTBEAT.send(One(new.clone()));
    if let Some(preview) = args.dry.check(&client, &call).await? {
        return preview.report(session, "heartbeat", &new, &description);
    }
    let created = client.submit(call).await?;
    HEARTBEATS.print(session, &created, |_| escape(&created.url))?;
    if session.out.is_text() && !session.out.is_quiet() {
        session.out.note(&format!(
            "monitoring starts with the first ping: `pd exec --heartbeat {} -- COMMAND`",
            escape(&created.key)
        ));
    }
    Ok(Exit::Ok)
}

async fn list(session: &mut Session, args: List) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let scope = args.teams.without_default_if(args.service.is_some()).resolve(session, &client).await?;
    let mut request = scope.add_to(&client, endpoints::LIST_HEARTBEATS.call()).await?;
    if let Some(service) = &args.service {
        request = request.with(param::SERVICE_IDS, lookup::id(&client, Kind::Service, service).await?);
    }
    HEARTBEATS.print_list(session, &client, &request).await
}

async fn delete(session: &mut Session, args: &Removal) -> anyhow::Result<Exit> {
    // Deleting a missed or failed heartbeat also resolves its open incident.
    let has_incident = |heartbeat: &Heartbeat| matches!(heartbeat.status.as_str(), "missed" | "failed");
    let describe_action = |heartbeat: &Heartbeat| {
        let resolved = if has_incident(heartbeat) { " and resolve its incident" } else { "" };
        format!("delete the heartbeat {}{resolved}", escape(&heartbeat.name))
    };
    if let Some(deleted) = HEARTBEATS.remove(session, args, describe_action).await? {
        let resolved = if has_incident(&deleted) { " and resolved its incident" } else { "" };
        session.out.note(&format!("deleted {}{resolved}", escape(&deleted.name)));
    }
    Ok(Exit::Ok)
}
