//! `pd override`: schedule overrides.

mod swap;

use std::time::Duration;

use http::Method;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::Request;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::schedule::{Override, OverrideCreate, OverridesCreate, Schedule};
use pd_wire::rest::user::User;
use serde_json::json;

use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::{Cell, Column, TimeFormat, column, escape, shrinking};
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
    fn clock(&self, schedule: &Schedule, now: Timestamp) -> anyhow::Result<WallClock> {
        WallClock::of(self.zone.as_deref(), Some(&schedule.time_zone), now)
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

const COLUMNS: [Column<Override>; 4] = [
    shrinking("USER", |it, _| Cell::new(it.user.name())),
    column("FROM", |it, at| Cell::new(at.show(&it.start))),
    column("UNTIL", |it, at| Cell::new(at.show(&it.end))),
    column("ID", |it, _| Cell::new(&it.id)),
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
    let schedule = lookup::find_as::<Schedule>(&client, Kind::Schedule, &args.schedule).await?;
    let user = lookup::find_as::<User>(&client, Kind::User, &args.user).await?;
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
    let (who, name) = (escape(&user.name), escape(&schedule.name));
    let shift = |start: Timestamp, end: Timestamp| format!("in {name} {}", clock.format_span(start, end));
    let cover = new_override(&user, start, end);
    if let Some(exit) =
        args.dry.report(session, "override", &cover, &format!("put {who} on call {}", shift(start, end)))?
    {
        return Ok(exit);
    }
    let body = json!(OverridesCreate { one: Some(cover), many: None });
    let path = format!("/schedules/{}/overrides", &schedule.head.id);
    let made = client.submit::<Override>(Method::POST, &path, body).await?;
    // The server may have changed the times: a start in the past becomes now.
    let shift =
        shift(Timestamp::parse(&made.start).unwrap_or(start), Timestamp::parse(&made.end).unwrap_or(end));
    session.out.object("override", &made, |_| format!("{who} is on call {shift}"), now)?;
    Ok(Exit::Ok)
}

fn new_override(user: &User, start: Timestamp, end: Timestamp) -> OverrideCreate {
    OverrideCreate {
        start: start.to_iso(),
        end: end.to_iso(),
        user: ReferenceInput::new(Kind::User, &user.head.id),
    }
}

async fn list(session: &mut Session, args: List) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    let schedule = lookup::find_as::<Schedule>(&client, Kind::Schedule, &args.schedule).await?;
    let clock = args.clock.clock(&schedule, now)?;
    let since = clock.parse(&args.since, Direction::Near)?;
    let until = match &args.until {
        Some(typed) => clock.parse_end(typed, since)?,
        None => since.plus(DEFAULT_RANGE),
    };
    let request = Request::get(format!("/schedules/{}/overrides", &schedule.head.id))
        .with("since", since.to_iso())
        .with("until", until.to_iso())
        .with("overflow", "true")
        .with("time_zone", "UTC");
    session.list("override", &client.many::<Override>(&request).await?, &COLUMNS, "no overrides")
}

async fn delete(session: &mut Session, args: Delete) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    let schedule = lookup::find_as::<Schedule>(&client, Kind::Schedule, &args.schedule).await?;
    let gone = json!({"id": args.id, "type": "override"});
    let what = format!("delete the override {} of {}", escape(&args.id), escape(&schedule.name));
    if let Some(exit) = args.dry.report(session, "override", &gone, &what)? {
        return Ok(exit);
    }
    let path = format!("/schedules/{}/overrides/{}", &schedule.head.id, args.id);
    let request = Request::command(Method::DELETE, path, json!({})).with_key(session.fresh_key());
    let answer = client.send(&request).await?;
    let ended = answer.status == 200;
    let gone =
        answer.field("override").ok().filter(|shortened| ended && !shortened.is_null()).unwrap_or(gone);
    let said =
        |_: &TimeFormat| if ended { "the override ends now" } else { "the override is deleted" }.to_owned();
    session.out.object("override", &gone, said, now)?;
    Ok(Exit::Ok)
}
