//! `pd maintenance`: maintenance windows.

use std::time::Duration;

use http::Method;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::{Request, incidents};
use serde_json::{Value, json};

use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::loose::{field, names, text, time_cell};
use crate::object::{Object, Removal, takes};
use crate::output::{Cell, Column, Tone, column, escape, shrinking};
use crate::session::Session;
use crate::time_args::{self, WallClock, ZoneArgs, length};

const CREATE_EXAMPLES: &str = "\
Examples:
  $ pd maintenance create 'database upgrade' --service database --for 2h
  $ pd maintenance create 'move' --service web --service api --start 'saturday 22:00' --end 2:00
  $ pd maintenance create 'patch' --service web --start 2027-01-05T22:00 --zone Europe/Berlin --for 4h
  $ pd maintenance create 'lab' --if \"source is matching('lab-*')\" --for 1d
  $ pd maintenance create 'patch night' --service web --weekly tue,thu --at 22:00 --zone Europe/Berlin --for 3h";

const END_EXAMPLES: &str = "\
Examples:
  $ pd maintenance end 'database upgrade'
  $ pd maintenance end P1A2B3C";

const DELETE_EXAMPLES: &str = "\
Examples:
  $ pd maintenance delete move
  $ pd maintenance delete P1A2B3C";

const NAME_HELP: &str = "Its description or id";

/// Manage maintenance windows
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

/// Create a maintenance window
///
/// Incidents that open during it are recorded and page nobody. Those that still fire at its end page once.
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Description
    #[arg(value_name = "DESCRIPTION", default_value = "")]
    description: String,
    /// For this service, by name or id; may be given several times
    #[arg(long, value_name = "SERVICE", required_unless_present = "condition")]
    service: Vec<String>,
    /// Only for alerts that match this condition; see `pd rule --help`
    #[arg(long = "if", id = "condition", value_name = "CONDITION")]
    condition: Option<String>,
    /// Start: `tonight`, `monday 9:00`, ISO 8601, or from now, such as 3h [default: now]
    #[arg(long, value_name = "TIME", conflicts_with = "weekly")]
    start: Option<String>,
    /// End
    #[arg(long, value_name = "TIME", conflicts_with_all = ["length", "weekly"])]
    end: Option<String>,
    /// Duration
    #[arg(long = "for", id = "length", value_name = "DURATION", value_parser = length, required_unless_present = "end")]
    length: Option<Duration>,
    /// Repeat weekly on these days: mon,tue,wed,thu,fri,sat,sun
    #[arg(long, value_name = "DAYS", value_delimiter = ',', value_parser = day, requires = "at")]
    weekly: Vec<u8>,
    /// Start time on those days, such as 22:00
    #[arg(long, value_name = "TIME", requires = "weekly")]
    at: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
    #[command(flatten)]
    dry: DryRun,
}

/// List current and future maintenance windows, the earliest first
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd maintenance list\n  $ pd maintenance list --all -o json")]
struct List {
    /// Include past windows
    #[arg(short, long)]
    all: bool,
    /// Only this service, by name or id
    #[arg(long, value_name = "SERVICE")]
    service: Option<String>,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Create(Box<Create>),
    List(List),
    /// End a running window now; a weekly one recurs
    #[command(after_long_help = END_EXAMPLES)]
    #[command(mut_arg("name", |name| takes(Kind::Window)(name).help(NAME_HELP)))]
    End(Removal),
    /// Delete a future window, or end a running one for good
    #[command(after_long_help = DELETE_EXAMPLES)]
    #[command(mut_arg("name", |name| takes(Kind::Window)(name).help(NAME_HELP)))]
    Delete(Removal),
}

pub(crate) fn day(text: &str) -> Result<u8, String> {
    let days = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
    let found = days.iter().position(|day| text.to_ascii_lowercase().starts_with(day));
    found
        .and_then(|at| u8::try_from(at + 1).ok())
        .ok_or_else(|| format!("expected one of {}", days.join(", ")))
}

const COLUMNS: [Column; 6] = [
    column("ID", |it, _| field(it, "id")),
    column("STATUS", |it, _| status(it)),
    column("START", |it, at| time_cell(&it["start_time"], at)),
    column("END", |it, at| time_cell(&it["end_time"], at)),
    shrinking("FOR", |it, _| Cell::new(services(it))),
    shrinking("DESCRIPTION", |it, _| field(it, "description")),
];

const WINDOWS: Object = Object::new(Kind::Window, &COLUMNS);

fn status(window: &Value) -> Cell {
    let status = text(&window["status"]);
    let tone = match status {
        "ongoing" => Tone::Warning,
        "past" => Tone::Faint,
        _ => Tone::Plain,
    };
    let again = if window["recurrence"].is_object() { " (weekly)" } else { "" };
    Cell::new(format!("{status}{again}")).tone(tone)
}

fn services(window: &Value) -> String {
    let names = match names(&window["services"]) {
        none if none.is_empty() => "all services".to_owned(),
        names => names,
    };
    match text(&window["condition"]) {
        "" => names,
        condition => format!("{names} if {condition}"),
    }
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let what = |verb: &str, it: &Value| format!("{verb} the maintenance window {}", escape(text(&it["id"])));
    match args.command {
        Command::Create(create) => create_window(session, *create).await,
        Command::List(args) => list(session, args).await,
        Command::End(args) => {
            let client = session.client().await?;
            let Some(window) =
                WINDOWS.find_for_removal(session, &client, &args, |it| what("end", it)).await?
            else {
                return Ok(Exit::Ok);
            };
            let path = format!("/maintenance_windows/{}/end", text(&window["id"]));
            let ended =
                incidents::submit(&client, Method::PUT, &path, json!({}), "maintenance_window").await?;
            let clock = ZoneArgs::default().clock(session.now())?;
            print_window(session, &clock, &ended, "ended")
        }
        Command::Delete(args) => {
            if let Some(gone) = WINDOWS.remove(session, &args, |it| what("delete", it)).await? {
                session.out.note(&format!("deleted {}", escape(text(&gone["id"]))));
            }
            Ok(Exit::Ok)
        }
    }
}

fn print_window(
    session: &mut Session,
    clock: &WallClock,
    window: &Value,
    what: &str,
) -> anyhow::Result<Exit> {
    let now = session.now();
    let line = || {
        let time = |name: &str| Timestamp::parse(text(&window[name])).unwrap_or(now);
        let weekly = if window["recurrence"].is_object() { ", and every week" } else { "" };
        let span = clock.format_span(time("start_time"), time("end_time"));
        format!("{what} {} {span}{weekly}", escape(text(&window["id"])))
    };
    WINDOWS.print(session, window, |_| line())
}

async fn create_window(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let of = if args.service.is_empty() { "all services".to_owned() } else { args.service.join(", ") };
    let services = lookup::ids(&client, Kind::Service, &args.service).await?.into_iter();
    let services: Vec<Value> = services.map(|id| crate::loose::reference(Kind::Service, id)).collect();
    let mut window =
        json!({ "type": "maintenance_window", "description": args.description, "services": services });
    if let Some(condition) = args.condition {
        window["condition"] = condition.into();
    }
    let mut when = String::new();
    if args.weekly.is_empty() {
        let start = args.start.as_deref().map_or(Ok(now), |typed| clock.parse_start(typed))?;
        let end = match (&args.end, args.length) {
            (Some(typed), _) => clock.parse_end(typed, start)?,
            (None, length) => start.plus(length.unwrap_or_default()),
        };
        window["start_time"] = start.to_iso().into();
        window["end_time"] = end.to_iso().into();
        when = format!(" {}", clock.format_span(start, end));
    } else {
        let zone = clock.zone.iana_name().ok_or_else(|| {
            CliError::usage(
                "the time zone of the weekly days is unknown",
                "give --zone, such as Europe/Berlin",
            )
        })?;
        window["recurrence"] = json!({
            "type": "weekly",
            "time_zone": zone,
            "days_of_week": args.weekly,
            "start_time_of_day": args.at.as_deref().map(time_args::time_of_day).transpose()?,
            "duration_seconds": args.length.map_or(0, |length| length.as_secs()),
        });
    }
    let body = json!({ "maintenance_window": window });
    let what = format!("create a maintenance window for {}{when}", escape(&of));
    if let Some(exit) = args.dry.report(session, "maintenance_window", &body["maintenance_window"], &what)? {
        return Ok(exit);
    }
    let window =
        incidents::submit(&client, Method::POST, "/maintenance_windows", body, "maintenance_window").await?;
    print_window(session, &clock, &window, "created")
}

async fn list(session: &mut Session, args: List) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let mut request =
        Request::get("/maintenance_windows").with("filter", if args.all { "all" } else { "open" });
    if let Some(service) = &args.service {
        request = request.with("service_ids[]", lookup::id(&client, Kind::Service, service).await?);
    }
    WINDOWS.print_list(session, &client, &request).await
}
