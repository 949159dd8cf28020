//! `pd cover`: asks teammates to cover shifts, and accepts their requests.

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_wire::endpoints;
use pd_wire::param;
use pd_wire::rest::analysis::Period;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::shifts::{Cover, CoverCreate};
use pd_wire::rest::user::User;
use serde_json::json;

use super::effect::Consent;
use super::shifts;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::incidents::view::names;
use crate::lookup;
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;
use crate::team_scope::TeamArgs;
use crate::time_args::{self, WallClock, ZoneChoice};

/// Request cover for a shift, or cover for a teammate
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Ask(Ask),
    /// List cover requests, newest first
    #[command(after_long_help = "Examples:\n  $ pd cover list")]
    List(TeamArgs),
    /// Show a cover request
    #[command(after_long_help = "Examples:\n  $ pd cover show 3")]
    Show {
        /// Cover request number
        number: u32,
    },
    /// Accept a cover request and take its shifts
    #[command(after_long_help = "Examples:\n  $ pd cover accept 3")]
    Accept {
        /// Cover request number
        number: u32,
        #[command(flatten)]
        consent: Consent,
    },
    /// Withdraw a cover request that has not been accepted
    #[command(after_long_help = "Examples:\n  $ pd cover withdraw 3")]
    Withdraw {
        /// Cover request number
        number: u32,
        #[command(flatten)]
        dry: DryRun,
    },
}

const ASK_EXAMPLES: &str = "\
Examples:
  Your current or next shift:
  $ pd cover ask

  Part of a shift:
  $ pd cover ask 'friday 18:00..23:00' --note 'a concert'
  $ pd cover ask 'dec 30..dec 31' --schedule primary --to bob,cleo";

/// Ask your team to cover all or part of a shift
///
/// Teammates who are not on time off get a notification with a link. The first to accept takes the shift, and you are
/// notified. You stay on call until then.
#[derive(Debug, clap::Args)]
#[command(after_long_help = ASK_EXAMPLES)]
struct Ask {
    /// Date or `START..END` range to cover [default: your current or next shift]
    #[arg(value_name = "WHEN")]
    when: Vec<String>,
    /// Schedule name or ID [default: the one in which you have the shift]
    #[arg(long, value_name = "SCHEDULE")]
    schedule: Option<String>,
    /// User whose shifts need cover
    #[arg(long, value_name = "USER", default_value = "me")]
    user: String,
    /// Ask only these users (comma-separated)
    #[arg(long, value_name = "USER", value_delimiter = ',')]
    to: Vec<String>,
    /// Note to include in the request
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    /// Time zone, such as Europe/Berlin [default: the user's time zone]
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

const COLUMNS: [Column<Cover>; 8] = [
    column("NUMBER", |request, _| Cell::new(&request.id)),
    column("STATUS", |request, _| Cell::new(status_text(request))),
    shrinking("USER", |request, _| Cell::new(request.user.name())),
    shrinking("SCHEDULE", |request, _| Cell::new(request.schedule.name())),
    column("FROM", |request, times| {
        Cell::new(times.date(request.shifts.first().map_or("", |shift| &shift.start)))
    }),
    column("UNTIL", |request, times| {
        Cell::new(times.date(request.shifts.last().map_or("", |shift| &shift.end)))
    }),
    wide("SHIFTS", |request, _| Cell::new(request.shifts.len().to_string())),
    wide("NOTE", |request, _| Cell::new(&request.note)),
];

fn status_text(request: &Cover) -> String {
    match &request.taken_by {
        Some(user) if request.on_call_again => {
            format!("taken by {}, but {} is on call again", user.name(), request.user.name())
        }
        Some(user) => format!("taken by {}", user.name()),
        None => request.status.clone(),
    }
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    match args.command {
        Command::Ask(args) => ask(session, &client, args).await,
        Command::List(teams) => {
            session.out.check_columns(&COLUMNS)?;
            let scope = teams.resolve(session, &client).await?;
            let call = scope.add_to(&client, endpoints::LIST_COVER_REQUESTS.call()).await?;
            let requests = client.all(&call).await?;
            let exit = session.list("cover_request", &requests, &COLUMNS, "no cover requests")?;
            shifts::note_zone(session, !requests.is_empty());
            Ok(exit)
        }
        Command::Show { number } => {
            session.show_row("cover_request", &find(&client, number).await?, &COLUMNS)
        }
        Command::Accept { number, consent } => {
            let cover = find(&client, number).await?;
            let request = endpoints::ACCEPT_COVER.call_at(&number.to_string());
            let exit =
                consent.submit(session, &client, request, &format!("accept cover request {number}")).await?;
            if session.out.is_text() && !consent.dry.is_set() {
                session.out.note(&escape(&format!(
                    "accepted cover request {number}: you cover for {} in {}",
                    cover.user.name(),
                    cover.schedule.name()
                )));
            }
            Ok(exit)
        }
        Command::Withdraw { number, dry } => {
            find(&client, number).await?;
            let description = format!("withdraw cover request {number}");
            let call = endpoints::WITHDRAW_COVER.call_at(&number.to_string());
            if let Some(preview) = dry.check(&client, &call).await? {
                return preview.report(
                    session,
                    "cover_request",
                    &json!({"id": number.to_string()}),
                    &description,
                );
            }
            let cover = client.submit(call).await?;
            session.out.object(
                "cover_request",
                &cover,
                |_| {
                    escape(&format!(
                        "withdrew cover request {number}; {} keeps the shifts in {}",
                        cover.user.name(),
                        cover.schedule.name()
                    ))
                },
                session.now(),
            )?;
            Ok(Exit::Ok)
        }
    }
}

async fn find(client: &pd_client::Client, number: u32) -> anyhow::Result<pd_client::Typed<Cover>> {
    let requests = client.all(&endpoints::LIST_COVER_REQUESTS.call()).await?;
    requests.into_iter().find(|cover| cover.id == number.to_string()).ok_or_else(|| {
        let hint = "run `pd cover list` to list cover requests";
        CliError::not_found(format!("cover request {number} not found"), hint).into()
    })
}

async fn ask(session: &mut Session, client: &pd_client::Client, args: Ask) -> anyhow::Result<Exit> {
    let user = lookup::find_as::<User>(client, Kind::User, &args.user).await?;
    let now = session.now();
    let clock = WallClock::new(args.zone.as_deref(), Some(&user.time_zone), now)?;
    let input = args.when.join(" ");
    let mut within = None;
    if !input.is_empty() {
        within = Some(time_args::parse_range(session, &clock, &input)?);
    }
    let schedule = shifts::find_schedule(client, args.schedule.as_deref(), &user.head.id, within).await?;
    // Whole days, such as `thursday`, are always interpreted in the user's time zone. The zone can be ambiguous
    // only if the input has a time of day.
    let has_time_of_day = within.is_some_and(|(start, end)| !clock.formatter().is_whole_days(start, end));
    let may_be_ambiguous = has_time_of_day && clock.parse_days(&input).is_ok();
    let mut zones =
        ZoneChoice::new(clock, WallClock::new(None, Some(&schedule.time_zone), now)?, args.zone.is_some());
    if may_be_ambiguous {
        within = Some(zones.parse(session, |clock| Ok(clock.parse_days(&input)?.into()))?.into());
    }
    let recipient_ids = lookup::ids(client, Kind::User, &args.to).await?;
    let new = CoverCreate {
        schedule: ReferenceInput::new(Kind::Schedule, &schedule.head.id),
        user: Some(ReferenceInput::new(Kind::User, &user.head.id)),
        within: within.map(|(start, end)| Period { start: start.to_iso(), end: end.to_iso() }),
        ask: recipient_ids.into_iter().map(|id| ReferenceInput::new(Kind::User, id)).collect(),
        note: args.note.unwrap_or_default(),
    };
    let request = endpoints::REQUEST_COVER.send(One(new)).with(param::DRY_RUN, args.dry.is_set());
    let cover = client.submit(request).await?;
    let mut lines = vec![escape(&headline(&cover, args.dry.is_set()))];
    for shift in &cover.shifts {
        let times = Timestamp::parse(&shift.start).zip(Timestamp::parse(&shift.end));
        lines.extend(times.map(|(start, end)| format!("  {}", zones.format_span(start, end))));
    }
    session.out.object("cover_request", &cover, |_| lines.join("\n"), session.now())?;
    if !cover.unreachable_users.is_empty() {
        session.out.warn(&format!(
            "cannot notify {}: cover requests use low-urgency notification rules, and this server cannot send to \
             theirs; add a rule with `pd user rule add USER TYPE --urgency low`, or configure the missing provider",
            escape(&names(&cover.unreachable_users))
        ));
    }
    if session.out.is_text() && !args.dry.is_set() {
        session.out.note(&format!(
            "{} stays on call until someone accepts; check the status with `pd cover list`",
            escape(&user.name)
        ));
    }
    Ok(Exit::Ok)
}

/// Summarizes a new request, naming only the users who can be notified.
fn headline(cover: &Cover, is_dry_run: bool) -> String {
    let notified = names(cover.notified_users());
    let is_anyone_notified = cover.notified_users().next().is_some();
    let shifts = format!("cover for {} in {}", cover.user.name(), cover.schedule.name());
    match (is_anyone_notified, is_dry_run) {
        (true, true) => format!("would ask {notified} to {shifts}"),
        (true, false) => format!("request {}: asked {notified} to {shifts}", cover.id),
        (false, true) => format!("would request {shifts}, but nobody would be notified"),
        (false, false) => format!("request {}: requested {shifts}, but nobody was notified", cover.id),
    }
}
