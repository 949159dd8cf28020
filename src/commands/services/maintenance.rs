//! `pd maintenance`: manages maintenance windows.

use std::time::Duration;

use pd_base::config::exact_duration;
use pd_base::encoding::shell_quote;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::{Client, Typed};
use pd_wire::rest::envelope::One;
use pd_wire::rest::maintenance_window::{MaintenanceWindow, Recurrence, WindowUpdate};
use pd_wire::rest::reference::{Reference, ReferenceInput};
use pd_wire::{endpoints, param};

use crate::confirmation::Confirmation;
use crate::dry_run::DryRun;
use crate::edit;
use crate::error::{CliError, Exit};
use crate::incidents::still_paging;
use crate::incidents::view::names;
use crate::lookup;
use crate::object::{Ending, Name, Object, Removal, created_line, object_label, takes};
use crate::output::{Cell, Column, Tone, column, escape, shrinking, span};
use crate::session::Session;
use crate::team_scope::TeamArgs;
use crate::time_args::{self, WallClock, ZoneArgs, length};

const CREATE_EXAMPLES: &str = "\
Examples:
  $ pd maintenance create 'database upgrade' --service database --for 2h
  $ pd maintenance create 'move' --service web --service api --start 'saturday 22:00' --end 2:00
  $ pd maintenance create 'patch' --service web --start '5 jan 22:00' --zone Europe/Berlin --for 4h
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

const WEEK: Duration = Duration::from_hours(7 * 24);

const NAME_HELP: &str = "Maintenance window description or ID";

/// Manage maintenance windows
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

/// Create a maintenance window
///
/// Incidents that open during the window are recorded but do not page anyone. Any that are still firing when it ends
/// page once. Incidents that are already open keep paging; the command lists them.
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Description
    #[arg(value_name = "DESCRIPTION")]
    description: Vec<String>,
    /// Affected service, by name or ID (repeatable)
    #[arg(long, value_name = "SERVICE", required_unless_present = "condition")]
    service: Vec<String>,
    /// Only apply to alerts that match this condition; see `pd rule --help`
    #[arg(long = "if", id = "condition", value_name = "CONDITION")]
    condition: Option<String>,
    /// Also apply a window without --service to protected teams (admins only)
    #[arg(long, conflicts_with = "service")]
    include_protected_teams: bool,
    /// Start time: `tonight`, `monday 9:00`, ISO 8601, or an offset from now such as 3h [default: now]
    #[arg(long, value_name = "TIME", conflicts_with = "weekly")]
    start: Option<String>,
    /// End time
    #[arg(long, value_name = "TIME", conflicts_with_all = ["length", "weekly"])]
    end: Option<String>,
    /// Duration
    #[arg(long = "for", id = "length", value_name = "DURATION", value_parser = length, required_unless_present = "end")]
    length: Option<Duration>,
    /// Repeat weekly on these days: mon,tue,wed,thu,fri,sat,sun
    #[arg(long, value_name = "DAYS", value_delimiter = ',', value_parser = parse_weekday, requires = "at")]
    weekly: Vec<u8>,
    /// Start time on those days, such as 22:00
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
    #[command(flatten)]
    dry: DryRun,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// List current and upcoming maintenance windows, earliest first
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd maintenance list\n  $ pd maintenance list --all -o json")]
struct List {
    /// Include past windows
    #[arg(short, long)]
    all: bool,
    /// Filter by service name or ID
    #[arg(long, value_name = "SERVICE")]
    service: Option<String>,
    #[command(flatten)]
    teams: TeamArgs,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Create(Box<Create>),
    List(List),
    /// Show a maintenance window
    #[command(after_long_help = "Examples:\n  $ pd maintenance show move")]
    #[command(mut_arg("name", |name| takes(Kind::Window)(name).help(NAME_HELP)))]
    Show(Name),
    /// End an active window now; a weekly window still recurs
    #[command(after_long_help = END_EXAMPLES)]
    #[command(mut_arg("name", |name| takes(Kind::Window)(name).help(NAME_HELP)))]
    End(Ending),
    #[command(flatten)]
    Change(Box<edit::Command<edit::services::Window>>),
    /// Delete an upcoming window, or permanently end an active one
    #[command(after_long_help = DELETE_EXAMPLES)]
    #[command(mut_arg("name", |name| takes(Kind::Window)(name).help(NAME_HELP)))]
    Delete(Removal),
}

const WEEKDAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];

pub(crate) fn parse_weekday(text: &str) -> Result<u8, String> {
    let days = WEEKDAYS.map(str::to_ascii_lowercase);
    let found = days.iter().position(|day| text.to_ascii_lowercase().starts_with(day));
    found
        .and_then(|index| u8::try_from(index + 1).ok())
        .ok_or_else(|| format!("expected one of {}", days.join(", ")))
}

const COLUMNS: [Column<MaintenanceWindow>; 6] = [
    column("ID", |window, _| Cell::new(&window.head.id)),
    column("STATUS", |window, _| status(window)),
    column("START", |window, times| Cell::new(times.show(&window.start_time))),
    column("END", |window, times| Cell::new(times.show(&window.end_time))),
    shrinking("FOR", |window, _| Cell::new(services(window))),
    shrinking("DESCRIPTION", |window, _| Cell::new(&window.description)),
];

const WINDOWS: Object<MaintenanceWindow> = Object::new(Kind::Window, &COLUMNS);

fn status(window: &MaintenanceWindow) -> Cell {
    let status = window.status.as_str();
    let tone = match status {
        "ongoing" => Tone::Warning,
        "past" => Tone::Faint,
        _ => Tone::Plain,
    };
    let recurrence = if window.recurrence.is_some() { " (weekly)" } else { "" };
    Cell::new(format!("{status}{recurrence}")).tone(tone)
}

fn services(window: &MaintenanceWindow) -> String {
    let names = match names(&window.services) {
        none if none.is_empty() => "all services".to_owned(),
        names => names,
    };
    match window.condition.as_deref().unwrap_or_default() {
        "" => names,
        condition => format!("{names} if {condition}"),
    }
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Change(command) => change_window(session, *command).await,
        Command::Create(create) => create_window(session, *create).await,
        Command::Show(args) => WINDOWS.show_columns(session, &args).await,
        Command::List(args) => list(session, args).await,
        Command::End(args) => end_window(session, args).await,
        Command::Delete(args) => {
            if let Some(deleted) =
                WINDOWS.remove(session, &args, |window| describe_action("delete", window)).await?
            {
                session.out.note(&format!("deleted {}", escape(&deleted.head.id)));
            }
            Ok(Exit::Ok)
        }
    }
}

fn describe_action(verb: &str, window: &MaintenanceWindow) -> String {
    format!("{verb} the {}", object_label(Kind::Window, &window.description, &window.head.id))
}

async fn end_window(session: &mut Session, args: Ending) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let window = match lookup::find_for_removal(session, &client, Kind::Window, &args.name).await {
        Err(error) if lookup::is_not_found(&error) => {
            let Some(hint) = active_windows_hint(&client, &args.name).await else { return Err(error) };
            return Err(CliError::not_found(error.to_string(), hint).into());
        }
        found => lookup::read_as::<MaintenanceWindow>(found?)?,
    };
    let warning = still_paging::before_ending_window(&client, &window, args.dry.is_set()).await;
    let call = endpoints::END_WINDOW.call_at(&window.head.id);
    let exit = if let Some(preview) = args.dry.check(&client, &call).await? {
        preview.report(session, "maintenance_window", &window, &describe_action("end", &window))?
    } else {
        let ended = client.submit(call).await?;
        let clock = ZoneArgs::default().clock(session.now())?;
        if ended.recurrence.is_some() {
            print_ended_occurrence(session, &clock, &ended)?
        } else {
            let label = object_label(Kind::Window, &ended.description, &ended.head.id);
            print_window(session, &clock, &ended, &format!("ended {label}"))?
        }
    };
    if let Some(warning) = warning {
        session.out.warn(&warning);
    }
    Ok(exit)
}

/// If `name` is a service with active windows, returns a hint that names them. They are not ended automatically,
/// because a window may also cover other services.
async fn active_windows_hint(client: &Client, name: &str) -> Option<String> {
    let service = lookup::find(client, Kind::Service, name).await.ok()?;
    let mut commands = Vec::new();
    for window in still_paging::open_windows(client).await? {
        let covers_service =
            window.services.is_empty() || window.services.iter().any(|covered| covered.id == service.head.id);
        if covers_service && window.status == "ongoing" {
            let name = if window.description.is_empty() { &window.head.id } else { &window.description };
            commands.push(format!("`pd maintenance end {}`", escape(&shell_quote(name))));
        }
    }
    if commands.is_empty() {
        return None;
    }
    let service = escape(service.display_name().unwrap_or_default());
    Some(format!("{service} is a service; to end its maintenance, run {}", commands.join(" or ")))
}

/// Prints `action`, followed by the window's times and services.
fn print_window(
    session: &mut Session,
    clock: &WallClock,
    window: &Typed<MaintenanceWindow>,
    action: &str,
) -> anyhow::Result<Exit> {
    let now = session.now();
    let line = || {
        let time = |iso: &str| Timestamp::parse(iso).unwrap_or(now);
        let weekly = if window.recurrence.is_some() { ", repeating weekly" } else { "" };
        let span = clock.format_span(time(&window.start_time), time(&window.end_time));
        format!("{action} {span}{weekly}, for {}", escape(&services(window)))
    };
    WINDOWS.print(session, window, |_| line())
}

/// Reports that the current occurrence of a weekly window has been ended. The times in `window` already refer to
/// the next occurrence.
fn print_ended_occurrence(
    session: &mut Session,
    clock: &WallClock,
    window: &Typed<MaintenanceWindow>,
) -> anyhow::Result<Exit> {
    let now = session.now();
    let line = || {
        let next = occurrence(clock, window, now);
        let label = object_label(Kind::Window, &window.description, &window.head.id);
        format!(
            "ended the current occurrence of {label}, for {}; the next one is {next}",
            escape(&services(window))
        )
    };
    WINDOWS.print(session, window, |_| line())
}

async fn create_window(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    // clap could require --weekly, but someone who passes only --at usually wants a one-time window.
    if args.at.is_some() && args.weekly.is_empty() {
        let hint = "use --start for a one-time window, or add --weekly DAYS";
        return Err(CliError::usage("--at applies only to weekly windows", hint).into());
    }
    let client = session.client().await?;
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let services = lookup::references(&client, Kind::Service, &args.service).await?;
    let service_names = if services.is_empty() { "all services".to_owned() } else { names(&services) };
    let condition = args.condition.as_ref().map(|condition| format!(" if {condition}")).unwrap_or_default();
    let mut window = WindowUpdate {
        kind: Some("maintenance_window".to_owned()),
        description: Some(args.description.join(" ")),
        services: Some(
            services.iter().map(|service| ReferenceInput::new(Kind::Service, &service.id)).collect(),
        ),
        condition: args.condition.map(Some),
        include_protected_teams: args.include_protected_teams.then_some(true),
        ..WindowUpdate::default()
    };
    let when;
    if args.weekly.is_empty() {
        let start = args.start.as_deref().map_or(Ok(now), |input| clock.parse_start(input))?;
        let end = match (&args.end, args.length) {
            (Some(input), _) => clock.parse_end(input, start)?,
            (None, length) => start.plus(length.unwrap_or_default()),
        };
        window.start_time = Some(start.to_iso());
        window.end_time = Some(end.to_iso());
        when = clock.format_span(start, end);
    } else {
        let zone = clock.zone.iana_name().ok_or_else(|| {
            CliError::usage(
                "cannot determine the time zone for the weekly window",
                "pass --zone, such as Europe/Berlin",
            )
        })?;
        let start_time_of_day = time_args::time_of_day(&args.at.unwrap_or_default())?;
        let days: Vec<_> = args.weekly.iter().map(|day| WEEKDAYS[usize::from(day - 1)]).collect();
        let length = args.length.unwrap_or_default();
        when =
            format!("every {} at {start_time_of_day} {zone} for {}", days.join(", "), exact_duration(length));
        window.recurrence = Some(Some(Recurrence {
            kind: "weekly".to_owned(),
            time_zone: zone.to_owned(),
            days_of_week: args.weekly,
            start_time_of_day,
            duration_seconds: length.as_secs(),
            until: None,
        }));
    }

    let description = escape(&format!("create a maintenance window for {service_names} {when}{condition}"));
    let call = endpoints::CREATE_WINDOW.send(One(window.clone()));
    if let Some(preview) = args.dry.check(&client, &call).await? {
        let exit = preview.report(session, "maintenance_window", &window, &description)?;
        still_paging::after_window(session, &client, &planned_window(window, services, now)).await;
        return Ok(exit);
    }
    if services.is_empty() {
        args.confirmation.review(session, &client.team_impact(&call).await, "create this window")?;
    }
    let window = client.submit(call).await?;
    let created = created_line(Kind::Window, &window.description, &window.head.id);
    let exit = print_window(session, &clock, &window, &created)?;
    still_paging::after_window(session, &client, &window).await;
    Ok(exit)
}

/// Approximates the window that a request would create, for the warnings of a dry run.
fn planned_window(request: WindowUpdate, services: Vec<Reference>, now: Timestamp) -> MaintenanceWindow {
    let start = request.start_time.as_deref().and_then(Timestamp::parse);
    let status = if start.is_some_and(|start| start <= now) { "ongoing" } else { "future" };
    MaintenanceWindow {
        description: request.description.unwrap_or_default(),
        services,
        status: status.to_owned(),
        // The server computes the occurrences of a weekly window. The first one is at most a week away.
        end_time: request.end_time.unwrap_or_else(|| now.plus(WEEK).to_iso()),
        condition: request.condition.flatten(),
        ..MaintenanceWindow::default()
    }
}

async fn change_window(
    session: &mut Session,
    command: edit::Command<edit::services::Window>,
) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    // Look up the ID first, because the command may rename the window.
    let id = lookup::id(&client, Kind::Window, command.object()).await?;
    let (exit, unsaved) = command.run_with_preview(session).await?;
    let Ok(window) = client.one(&endpoints::GET_WINDOW.call_at(&id)).await else { return Ok(exit) };
    let mut window = window.into_inner();
    let is_dry_run = unsaved.is_some();
    if let Some(unsaved) = unsaved.filter(|unsaved| unsaved.weekly.is_none()) {
        window.start_time = unsaved.start.unwrap_or(window.start_time);
        window.end_time = unsaved.end.unwrap_or(window.end_time);
        if Timestamp::parse(&window.start_time).is_some_and(|start| start <= session.now()) {
            "ongoing".clone_into(&mut window.status);
        }
    }
    note_times(session, &window, is_dry_run);
    still_paging::after_window(session, &client, &window).await;
    Ok(exit)
}

/// Prints when the window is active. The changed fields alone do not show how long it lasts, or whether a weekly
/// window is holding alerts right now.
fn note_times(session: &mut Session, window: &MaintenanceWindow, is_dry_run: bool) {
    let now = session.now();
    let Ok(clock) = ZoneArgs::default().clock(now) else { return };
    let times = occurrence(&clock, window, now);
    if window.recurrence.is_some() {
        let which = if window.status == "future" { "next" } else { "current" };
        session.out.note(&format!("the {which} occurrence is {times}"));
    } else if let (Some(start), Some(end)) =
        (Timestamp::parse(&window.start_time), Timestamp::parse(&window.end_time))
    {
        let lasts = if is_dry_run { "would last" } else { "lasts" };
        session.out.note(&format!("the window {lasts} {}, {times}", span(end.since(start).as_secs())));
    }
}

/// Formats the start and end of a window, or of a weekly window's current or next occurrence.
fn occurrence(clock: &WallClock, window: &MaintenanceWindow, now: Timestamp) -> String {
    let time = |iso: &str| Timestamp::parse(iso).unwrap_or(now);
    clock.format_span(time(&window.start_time), time(&window.end_time))
}

async fn list(session: &mut Session, args: List) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let mut request =
        endpoints::LIST_WINDOWS.call().with(param::WINDOW_STATE, if args.all { "all" } else { "open" });
    if let Some(service) = &args.service {
        request = request.with(param::SERVICE_IDS, lookup::id(&client, Kind::Service, service).await?);
    }
    let scope = args.teams.without_default_if(args.service.is_some()).resolve(session, &client).await?;
    WINDOWS.print_list(session, &client, &scope.add_to(&client, request).await?).await
}
