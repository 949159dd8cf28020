//! `pd cover`: offers shifts to the team, and takes them.

use http::Method;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::Request;
use pd_wire::rest::analysis::Period;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::shifts::{Cover, CoverCreate};
use pd_wire::rest::user::User;
use serde_json::json;

use super::effect::Consent;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::incidents::view::names;
use crate::lookup;
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;
use crate::time_args::WallClock;

const PATH: &str = "/cover_requests";

/// Ask the team to cover a shift, or cover one
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Ask(Ask),
    /// List requests for cover, the latest first
    #[command(after_long_help = "Examples:\n  $ pd cover list")]
    List,
    /// Take the shifts of a request
    #[command(after_long_help = "Examples:\n  $ pd cover accept 3")]
    Accept {
        /// Its number
        number: u32,
        #[command(flatten)]
        consent: Consent,
    },
    /// Withdraw a request that nobody has accepted
    #[command(after_long_help = "Examples:\n  $ pd cover withdraw 3")]
    Withdraw {
        /// Its number
        number: u32,
        #[command(flatten)]
        dry: DryRun,
    },
}

const ASK_EXAMPLES: &str = "\
Examples:
  Your present or next turn:
  $ pd cover ask

  A part of it:
  $ pd cover ask 'friday 18:00..23:00' --note 'a concert'
  $ pd cover ask 'dec 30..dec 31' --schedule primary --to bob,cleo";

/// Offer a shift, or a part of it, to the team
///
/// Colleagues who are not away get a message with a link. The first who accepts has it, and you are told. Until then you stay
/// on call.
#[derive(Debug, clap::Args)]
#[command(after_long_help = ASK_EXAMPLES)]
struct Ask {
    /// Offer your shifts on this day, or between two times with `..` [default: your present or next turn]
    #[arg(value_name = "WHEN")]
    when: Vec<String>,
    /// Schedule [default: yours]
    #[arg(long, value_name = "SCHEDULE")]
    schedule: Option<String>,
    /// User whose shifts they are
    #[arg(long, value_name = "USER", default_value = "me")]
    user: String,
    /// Ask only these users, with commas
    #[arg(long, value_name = "USER", value_delimiter = ',')]
    to: Vec<String>,
    /// A few words for them
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    /// Time zone, such as Europe/Berlin [default: that user's]
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

const COLUMNS: [Column<Cover>; 8] = [
    column("NUMBER", |it, _| Cell::new(&it.id)),
    column("STATUS", |it, _| {
        Cell::new(it.taken_by.as_ref().map_or(it.status.clone(), |user| format!("taken by {}", user.name())))
    }),
    shrinking("USER", |it, _| Cell::new(it.user.name())),
    shrinking("SCHEDULE", |it, _| Cell::new(it.schedule.name())),
    column("FROM", |it, _| Cell::new(it.shifts.first().map_or("", |shift| &shift.start))),
    column("UNTIL", |it, _| Cell::new(it.shifts.last().map_or("", |shift| &shift.end))),
    wide("SHIFTS", |it, _| Cell::new(it.shifts.len().to_string())),
    wide("NOTE", |it, _| Cell::new(&it.note)),
];

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    match args.command {
        Command::Ask(args) => ask(session, &client, args).await,
        Command::List => {
            session.out.check_columns(&COLUMNS)?;
            session.list(
                "cover_request",
                &client.all::<Cover>(&Request::get(PATH)).await?,
                &COLUMNS,
                "nobody asks for cover",
            )
        }
        Command::Accept { number, consent } => {
            let request = Request::command(Method::POST, format!("{PATH}/{number}/acceptance"), json!({}));
            consent
                .submit(session, &client, request, &format!("you take the shifts of request {number}"))
                .await
        }
        Command::Withdraw { number, dry } => {
            let what = format!("withdraw request {number}");
            if let Some(exit) =
                dry.report(session, "cover_request", &json!({"id": number.to_string()}), &what)?
            {
                return Ok(exit);
            }
            let cover =
                client.submit::<Cover>(Method::DELETE, &format!("{PATH}/{number}"), json!({})).await?;
            session.out.object(
                "cover_request",
                &cover,
                |_| format!("request {number} is withdrawn"),
                session.now(),
            )?;
            Ok(Exit::Ok)
        }
    }
}

async fn ask(session: &mut Session, client: &pd_client::Client, args: Ask) -> anyhow::Result<Exit> {
    let user = lookup::find_as::<User>(client, Kind::User, &args.user).await?;
    let schedule = lookup::schedule_or_own(client, args.schedule.as_deref(), &user.head.id).await?;
    let clock = WallClock::of(args.zone.as_deref(), Some(&user.time_zone), session.now())?;
    let within = (!args.when.is_empty()).then(|| clock.parse_days(&args.when.join(" "))).transpose()?;
    let asked = lookup::ids(client, Kind::User, &args.to).await?;
    let new = CoverCreate {
        schedule: ReferenceInput::new(Kind::Schedule, &schedule.head.id),
        user: Some(ReferenceInput::new(Kind::User, &user.head.id)),
        within: within.map(|(start, end)| Period { start: start.to_iso(), end: end.to_iso() }),
        ask: asked.into_iter().map(|id| ReferenceInput::new(Kind::User, id)).collect(),
        note: args.note.unwrap_or_default(),
    };
    let request =
        Request::command(Method::POST, PATH, json!(One(new))).with("dry_run", args.dry.is_set().to_string());
    let cover = client.one::<Cover>(&request.with_key(client.fresh_key())).await?;
    let verb =
        if args.dry.is_set() { "would ask".to_owned() } else { format!("request {}: asked", cover.id) };
    let mut lines = vec![escape(&format!(
        "{verb} {} to cover for {} in {}",
        names(&cover.asked),
        user.name,
        schedule.name
    ))];
    for shift in &cover.shifts {
        let times = Timestamp::parse(&shift.start).zip(Timestamp::parse(&shift.end));
        lines.extend(times.map(|(start, end)| format!("  {}", clock.format_span(start, end))));
    }
    session.out.object("cover_request", &cover, |_| lines.join("\n"), session.now())?;
    if session.out.is_text() && !args.dry.is_set() {
        session.out.note(&format!(
            "{} stays on call until somebody accepts; `pd cover list` shows that",
            escape(&user.name)
        ));
    }
    Ok(Exit::Ok)
}
