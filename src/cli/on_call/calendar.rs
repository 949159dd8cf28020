//! `pd calendar`: manages calendars of holidays and leave, which take users off call.

use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use http::Method;
use pd_base::encoding;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::names::shorten;
use pd_client::{Request, Timeouts};
use pd_wire::rest::envelope::One;
use pd_wire::rest::feed::{Calendar, CalendarUpdate};
use pd_wire::rest::reference::ReferenceInput;
use serde_json::json;

use super::effect::Consent;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::incidents::view::{count_of, names};
use crate::object::{NamePart, Object, Removal, takes};
use crate::output::{Cell, Column, Tone, column, escape, shrinking, wide};
use crate::session::Session;
use crate::{lookup, time_args};

/// Maximum size of a file in bytes: with what JSON adds, the server's limit.
const BYTES_MAX: u64 = 15 << 20;
const IMPORT_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(60);

/// Manage calendars of holidays and leave
///
/// Users are off call during the events of their calendars.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

/// How many times are shown in which all users of a layer are absent.
const ABSENT_SHOWN: usize = 10;

const IMPORT_EXAMPLES: &str = "\
Examples:
  Ann is off call on these days:
  $ pd calendar import leave.ics --name 'leave of ann' --user ann

  Public holidays of several people, which the server reads again each hour:
  $ pd calendar import https://example.org/holidays.ics --name holidays --user ann --user bob";

/// Import an iCalendar file, or follow one by its URL
///
/// Replaces a calendar of the same name. During its events the users are off call, and the next user of each rotation
/// stands in. All-day events follow each user's own time zone. Recurring events are read for two years ahead. Events
/// that take nobody off call are listed: cancelled ones, those marked as free, those without a duration, and those that
/// cannot be read.
#[derive(Debug, clap::Args)]
#[command(after_long_help = IMPORT_EXAMPLES)]
struct Import {
    /// iCalendar file, or its URL; `-` reads standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Name of the calendar
    #[arg(long, value_name = "NAME")]
    name: String,
    /// Absent user, by name, e-mail address or id, or `me`; may be given several times
    #[arg(long, value_name = "USER", required = true)]
    user: Vec<String>,
    /// Time zone of all-day events [default: each user's own]
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Import(Import),
    /// List calendars
    #[command(after_long_help = "Examples:\n  $ pd calendar list")]
    List,
    /// Change the name or the users of a calendar
    #[command(after_long_help = "Examples:\n  $ pd calendar set holidays --user ann,bob,hana")]
    Set {
        /// Name or id
        #[arg(value_name = "CALENDAR")]
        calendar: String,
        /// New name
        #[arg(long, value_name = "NEW")]
        name: Option<String>,
        /// All its users, with commas
        #[arg(long, value_name = "USER", value_delimiter = ',')]
        user: Vec<String>,
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete a calendar and its absences
    #[command(after_long_help = "Examples:\n  $ pd calendar delete holidays\n  $ pd calendar delete P1A2B3C")]
    #[command(mut_arg("name", takes(Kind::Calendar)))]
    Delete(Removal),
}

const COLUMNS: [Column<Calendar>; 6] = [
    shrinking("NAME", |it, _| Cell::new(&it.name)),
    shrinking("USERS", |it, _| Cell::new(names(&it.users))),
    column("EVENTS", |it, _| Cell::new(it.absences.len().to_string())),
    column("ID", |it, _| Cell::new(&it.head.id)),
    wide("HOST", |it, _| Cell::optional(&it.host)),
    wide("PROBLEM", |it, _| Cell::optional(&it.problem).tone(Tone::Bad)),
];

const CALENDARS: Object<Calendar> = Object::new(Kind::Calendar, &COLUMNS);

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Import(args) => import(session, args).await,
        Command::Set { calendar, name, user, consent } => {
            let client = session.client().await?;
            let found = lookup::find_as::<Calendar>(&client, Kind::Calendar, &calendar).await?;
            let users = lookup::ids(&client, Kind::User, &user)
                .await?
                .into_iter()
                .map(|id| ReferenceInput::new(Kind::User, id));
            let update = CalendarUpdate {
                name,
                users: (!user.is_empty()).then(|| users.collect()),
                ..CalendarUpdate::default()
            };
            let request = Request::command(
                Method::PUT,
                format!("/calendars/{}/settings", found.head.id),
                json!(One(update)),
            );
            consent
                .submit(session, &client, request, &format!("the calendar {} changes", escape(&found.name)))
                .await
        }
        Command::List => CALENDARS.list(session, NamePart::default()).await,
        Command::Delete(args) => {
            let what = |it: &Calendar| format!("delete the calendar {}", escape(&it.name));
            match CALENDARS.remove(session, &args, what).await? {
                Some(gone) => CALENDARS.print(session, &gone, |_| "the calendar is deleted".to_owned()),
                None => Ok(Exit::Ok),
            }
        }
    }
}

async fn import(session: &mut Session, args: Import) -> anyhow::Result<Exit> {
    let url = args.file.to_str().filter(|text| text.contains("://")).map(str::to_owned);
    let ical = url.is_none().then(|| content(&args.file)).transpose()?;
    let client = session.client().await?;
    let ids = lookup::ids(&client, Kind::User, &args.user).await?;
    let calendar = CalendarUpdate {
        name: Some(args.name.clone()),
        users: Some(ids.into_iter().map(|id| ReferenceInput::new(Kind::User, id)).collect()),
        absences: None,
        ical,
        url,
        time_zone: args.zone,
    };
    let known = client.all::<Calendar>(&Request::get("/calendars")).await?;
    let (method, path, to) = match known.iter().find(|it| it.name == args.name) {
        Some(known) => (Method::PUT, format!("/calendars/{}", &known.head.id), "replace"),
        None => (Method::POST, "/calendars".to_owned(), "create"),
    };
    let what = format!("{to} the calendar {}", escape(&args.name));
    if let Some(exit) = args.dry.report(session, "calendar", &calendar, &what)? {
        return Ok(exit);
    }
    // The server may take its time for a download.
    let client = client.with_timeouts(Timeouts { attempt: IMPORT_TIMEOUT, ..client.patience() });
    let made = client.submit::<Calendar>(method, &path, json!(One(calendar))).await?;
    let now = session.now();
    CALENDARS.print(session, &made, |_| describe_import(&made, now))
}

fn describe_import(made: &Calendar, now: Timestamp) -> String {
    let events = |calendar: &Calendar| {
        let events = count_of(calendar.absences.len(), "event");
        format!("{events} of {}: {}", escape(&calendar.name), escape(&names(&calendar.users)))
    };
    let import = made.import.clone().unwrap_or_default();
    let mut lines = vec![events(made)];
    lines.extend(made.host.iter().map(|host| format!("it is read again from {} each hour", escape(host))));
    // Users in other time zones get a calendar of their own, with other times.
    lines.extend(import.others.iter().map(events));
    if let Some(next) = made.absences.iter().find(|it| Timestamp::parse(&it.end).is_some_and(|end| end > now))
    {
        let (start, end) = (time_args::zoned_time(&next.start), time_args::zoned_time(&next.end));
        lines.push(format!("next off call from {start} to {end}"));
    }
    let absent = import
        .absent_layers
        .iter()
        .map(|layer| super::schedule::describe_absence(layer, time_args::zoned_time));
    lines.extend(shorten(absent, ABSENT_SHOWN, "more: `pd check --weeks 26` shows all"));
    for skipped in &import.skipped {
        let (event, reason) = (escape(&skipped.event), escape(&skipped.reason));
        lines.push(format!("{}: {event} {reason}", Tone::Warning.paint("ignored")));
    }
    if import.more_skipped > 0 {
        lines.push(format!("and {} more are ignored", import.more_skipped));
    }
    if import.past > 0 {
        lines.push(format!("{} more are in the past", import.past));
    }
    lines.join("\n")
}

fn content(file: &Path) -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    let read: Box<dyn Read> = if file.as_os_str() == "-" {
        Box::new(std::io::stdin())
    } else {
        Box::new(std::fs::File::open(file).with_context(|| format!("cannot read {}", file.display()))?)
    };
    read.take(BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .with_context(|| format!("cannot read {}", file.display()))?;
    if bytes.len() as u64 > BYTES_MAX {
        anyhow::bail!(CliError::usage(
            "the calendar is longer than 15 MiB",
            "export only future events, or leave out attachments"
        ));
    }
    Ok(encoding::decode(&bytes, None).text.into_owned())
}
