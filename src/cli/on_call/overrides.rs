//! `pd override`: schedule overrides.

mod swap;

use std::time::Duration;

use http::Method;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::{Request, incidents};
use serde_json::{Value, json};

use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::loose::{field, summary, text, time_cell};
use crate::output::{Column, TimeFormat, column, escape, shrinking};
use crate::session::Session;
use crate::time_args::{Direction, WallClock, length};

/// The range of `list` without `--until`.
const DEFAULT_RANGE: Duration = Duration::from_secs(90 * 24 * 60 * 60);

/// Manage schedule overrides
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Create(Create),
    Swap(swap::Swap),
    List(List),
    Delete(Delete),
}

const CREATE_EXAMPLES: &str = "\
Examples:
  Take over now, for four hours:
  $ pd override create primary --user ann --for 4h

  A weekend, in the schedule's time zone:
  $ pd override create primary --user bob --start 'friday 18:00' --end 'monday 9:00'

  Christmas:
  $ pd override create primary --user bob --start 2026-12-24T18:00 --end 2026-12-27T09:00";

/// `--zone`, which defaults to the schedule's.
#[derive(Debug, clap::Args)]
struct ScheduleZoneArgs {
    /// Time zone, such as Europe/Berlin, or `local` for yours [default: the schedule's]
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
}

impl ScheduleZoneArgs {
    fn clock(&self, schedule: &Value, now: Timestamp) -> anyhow::Result<WallClock> {
        WallClock::of(self.zone.as_deref(), Some(text(&schedule["time_zone"])), now)
    }
}

/// Put a user on call for a while
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Schedule, by name or id
    #[arg(value_name = "SCHEDULE")]
    schedule: String,
    /// User, by name, e-mail address or id, or `me`
    #[arg(long, value_name = "USER")]
    user: String,
    /// Start: `tonight`, `monday 9:00`, ISO 8601, or from now, such as 3h
    #[arg(long, value_name = "TIME", default_value = "now")]
    start: String,
    /// End
    #[arg(long, value_name = "TIME", required_unless_present = "length")]
    end: Option<String>,
    /// Duration, instead of an end
    #[arg(long = "for", value_name = "DURATION", conflicts_with = "end", value_parser = length)]
    length: Option<Duration>,
    #[command(flatten)]
    clock: ScheduleZoneArgs,
    #[command(flatten)]
    dry: DryRun,
}

const LIST_EXAMPLES: &str = "\
Examples:
  $ pd override list primary
  $ pd override list primary --since 2026-12-01 --until 2027-01-01 -o json";

/// List the overrides of a schedule
#[derive(Debug, clap::Args)]
#[command(after_long_help = LIST_EXAMPLES)]
struct List {
    /// Schedule, by name or id
    #[arg(value_name = "SCHEDULE")]
    schedule: String,
    /// Start: `monday`, `2026-12-24`, or how long ago (7d)
    #[arg(long, value_name = "TIME", default_value = "now", allow_hyphen_values = true)]
    since: String,
    /// End [default: 90 days later]
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    #[command(flatten)]
    clock: ScheduleZoneArgs,
}

const DELETE_EXAMPLES: &str = "\
Examples:
  $ pd override delete primary P1A2B3C";

/// Delete an override; one that has begun ends now
#[derive(Debug, clap::Args)]
#[command(after_long_help = DELETE_EXAMPLES)]
struct Delete {
    /// Schedule, by name or id
    #[arg(value_name = "SCHEDULE")]
    schedule: String,
    /// Id of the override
    #[arg(value_name = "ID")]
    id: String,
    #[command(flatten)]
    dry: DryRun,
}

const COLUMNS: [Column; 4] = [
    shrinking("USER", |it, _| summary(&it["user"])),
    column("FROM", |it, at| time_cell(&it["start"], at)),
    column("UNTIL", |it, at| time_cell(&it["end"], at)),
    column("ID", |it, _| field(it, "id")),
];

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Create(args) => create(session, args).await,
        Command::Swap(args) => swap::run(session, args).await,
        Command::List(args) => list(session, args).await,
        Command::Delete(args) => delete(session, args).await,
    }
}

async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    let schedule = crate::loose::find(&client, Kind::Schedule, &args.schedule).await?;
    let user = crate::loose::find(&client, Kind::User, &args.user).await?;
    let clock = args.clock.clock(&schedule, now)?;
    let start = clock.parse_start(&args.start)?;
    let end = match (&args.end, args.length) {
        (Some(typed), _) => clock.parse_end(typed, start)?,
        (None, length) => start.plus(length.unwrap_or_default()),
    };
    if end <= start {
        let message = "the override would end before it begins";
        return Err(CliError::usage(message, "give a later --end, or --for how long").into());
    }
    let (who, name) = (escape(text(&user["name"])), escape(text(&schedule["name"])));
    let shift = |start: Timestamp, end: Timestamp| format!("in {name} {}", clock.format_span(start, end));
    let user = crate::loose::reference(Kind::User, user["id"].clone());
    let cover = json!({"start": start.to_iso(), "end": end.to_iso(), "user": user});
    if let Some(exit) =
        args.dry.report(session, "override", &cover, &format!("put {who} on call {}", shift(start, end)))?
    {
        return Ok(exit);
    }
    let body = json!({ "override": cover });
    let path = format!("/schedules/{}/overrides", text(&schedule["id"]));
    let made = incidents::submit(&client, Method::POST, &path, body, "override").await?;
    // The server may have changed the times: a start in the past becomes now.
    let time = |name: &str, typed: Timestamp| Timestamp::parse(text(&made[name])).unwrap_or(typed);
    let shift = shift(time("start", start), time("end", end));
    session.out.object("override", &made, |_| format!("{who} is on call {shift}"), now)?;
    Ok(Exit::Ok)
}

async fn list(session: &mut Session, args: List) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    let schedule = crate::loose::find(&client, Kind::Schedule, &args.schedule).await?;
    let clock = args.clock.clock(&schedule, now)?;
    let since = clock.parse(&args.since, Direction::Near)?;
    let until = match &args.until {
        Some(typed) => clock.parse_end(typed, since)?,
        None => since.plus(DEFAULT_RANGE),
    };
    let request = Request::get(format!("/schedules/{}/overrides", text(&schedule["id"])))
        .with("since", since.to_iso())
        .with("until", until.to_iso())
        .with("overflow", "true")
        .with("time_zone", "UTC");
    let overrides = client.fetch(&request, "overrides").await?;
    session.list("override", overrides.as_array().map_or(&[], Vec::as_slice), &COLUMNS, "no overrides")
}

async fn delete(session: &mut Session, args: Delete) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    let schedule = crate::loose::find(&client, Kind::Schedule, &args.schedule).await?;
    let gone = json!({"id": args.id, "type": "override"});
    let what = format!("delete the override {} of {}", escape(&args.id), escape(text(&schedule["name"])));
    if let Some(exit) = args.dry.report(session, "override", &gone, &what)? {
        return Ok(exit);
    }
    let path = format!("/schedules/{}/overrides/{}", text(&schedule["id"]), args.id);
    let request = Request::command(Method::DELETE, path, json!({})).with_key(session.fresh_key());
    let answer = client.send(&request).await?;
    let ended = answer.status == 200;
    let of_server = if ended { answer.json::<Value>()?["override"].take() } else { Value::Null };
    let gone = if of_server.is_null() { gone } else { of_server };
    let said =
        |_: &TimeFormat| if ended { "the override ends now" } else { "the override is deleted" }.to_owned();
    session.out.object("override", &gone, said, now)?;
    Ok(Exit::Ok)
}
