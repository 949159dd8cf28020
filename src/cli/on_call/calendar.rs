//! `pd calendar`: manages calendars of holidays and leave, which take users off call.

use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use http::Method;
use pd_base::encoding;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::names::shorten;
use pd_client::{Request, incidents, pages};
use serde_json::{Value, json};

use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::incidents::view::count_of;
use crate::loose::{field, items, names, text};
use crate::object::{NamePart, Object, Removal, takes};
use crate::output::{Cell, Column, Tone, column, escape, shrinking};
use crate::session::Session;
use crate::{lookup, time_args};

/// Maximum size of a file in bytes: with what JSON adds, the server's limit.
const BYTES_MAX: u64 = 15 << 20;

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

  Public holidays of several people, read again:
  $ curl -s https://example.org/holidays.ics | pd calendar import - --name holidays --user ann --user bob";

/// Import an iCalendar file
///
/// Replaces a calendar of the same name. During its events the users are off call, and the next user of each rotation
/// stands in. All-day events follow each user's own time zone. Recurring events are read for two years ahead. Events
/// that take nobody off call are listed: cancelled ones, those marked as free, those without a duration, and those that
/// cannot be read.
#[derive(Debug, clap::Args)]
#[command(after_long_help = IMPORT_EXAMPLES)]
struct Import {
    /// iCalendar file; `-` reads standard input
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
    /// Delete a calendar and its absences
    #[command(after_long_help = "Examples:\n  $ pd calendar delete holidays\n  $ pd calendar delete P1A2B3C")]
    #[command(mut_arg("name", takes(Kind::Calendar)))]
    Delete(Removal),
}

const COLUMNS: [Column; 4] = [
    shrinking("NAME", |it, _| field(it, "name")),
    shrinking("USERS", |it, _| Cell::new(names(&it["users"]))),
    column("EVENTS", |it, _| Cell::new(items(&it["absences"]).count().to_string())),
    column("ID", |it, _| field(it, "id")),
];

const CALENDARS: Object = Object::new(Kind::Calendar, &COLUMNS);

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Import(args) => import(session, args).await,
        Command::List => CALENDARS.list(session, NamePart::default()).await,
        Command::Delete(args) => {
            let what = |it: &Value| format!("delete the calendar {}", escape(text(&it["name"])));
            match CALENDARS.remove(session, &args, what).await? {
                Some(gone) => CALENDARS.print(session, &gone, |_| "the calendar is deleted".to_owned()),
                None => Ok(Exit::Ok),
            }
        }
    }
}

async fn import(session: &mut Session, args: Import) -> anyhow::Result<Exit> {
    let content = content(&args.file)?;
    let client = session.client().await?;
    let ids = lookup::ids(&client, Kind::User, &args.user).await?;
    let users: Vec<_> = ids.into_iter().map(|id| crate::loose::reference(Kind::User, id)).collect();
    let mut calendar = json!({"name": args.name, "users": users, "ical": content});
    if let Some(zone) = args.zone {
        calendar["time_zone"] = zone.into();
    }
    let known = pages::all(&client, &Request::get("/calendars"), "calendars").await?;
    let (method, path, to) = match known.iter().find(|it| text(&it["name"]) == args.name) {
        Some(known) => (Method::PUT, format!("/calendars/{}", text(&known["id"])), "replace"),
        None => (Method::POST, "/calendars".to_owned(), "create"),
    };
    let what = format!("{to} the calendar {}", escape(&args.name));
    if let Some(exit) = args.dry.report(session, "calendar", &calendar, &what)? {
        return Ok(exit);
    }
    let body = json!({ "calendar": calendar });
    let made = incidents::submit(&client, method, &path, body, "calendar").await?;
    let now = session.now();
    CALENDARS.print(session, &made, |_| describe_import(&made, now))
}

fn describe_import(made: &Value, now: Timestamp) -> String {
    let events = |it: &Value| {
        let events = count_of(items(&it["absences"]).count(), "event");
        format!("{events} of {}: {}", escape(text(&it["name"])), escape(&names(&it["users"])))
    };
    let mut lines = vec![events(made)];
    // Users in other time zones get a calendar of their own, with other times.
    lines.extend(items(&made["import"]["others"]).map(events));
    let is_ahead = |it: &&Value| Timestamp::parse(text(&it["end"])).is_some_and(|end| end > now);
    if let Some(next) = items(&made["absences"]).find(is_ahead) {
        let (start, end) =
            (time_args::zoned_time(text(&next["start"])), time_args::zoned_time(text(&next["end"])));
        lines.push(format!("next off call from {start} to {end}"));
    }
    let import = &made["import"];
    let absent = items(&import["absent_layers"])
        .map(|layer| super::schedule::describe_absence(layer, time_args::zoned_time));
    lines.extend(shorten(absent, ABSENT_SHOWN, "more: `pd check --weeks 26` shows all"));
    for skipped in items(&import["skipped"]) {
        let (event, reason) = (escape(text(&skipped["event"])), escape(text(&skipped["reason"])));
        lines.push(format!("{}: {event} {reason}", Tone::Warning.paint("ignored")));
    }
    let count = |name: &str| import[name].as_u64().unwrap_or_default();
    if count("more_skipped") > 0 {
        lines.push(format!("and {} more are ignored", count("more_skipped")));
    }
    if count("past") > 0 {
        lines.push(format!("{} more are in the past", count("past")));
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
