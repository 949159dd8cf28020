//! `pd away`: adds, lists and cancels time off.

use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_wire::rest::envelope::One;
use pd_wire::rest::feed::Absence;
use pd_wire::rest::shifts::TimeAway;
use pd_wire::rest::user::User;
use pd_wire::{endpoints, param};

use super::effect::Consent;
use crate::error::Exit;
use crate::lookup;
use crate::output::{Cell, Column, TimeFormat, column, escape, shrinking};
use crate::session::Session;
use crate::time_args::{self, WallClock};

const EXAMPLES: &str = "\
Examples:
  Dates are inclusive:
  $ pd away 'dec 28..jan 3'
  $ pd away 'friday 14:00..monday 9:00' --user bob --dry-run

  List time off:
  $ pd away

  Cancel time off or return early:
  $ pd away --cancel";

/// Add, list or cancel time off
///
/// Previews who will cover for you. The next user in each rotation takes your shifts and is notified. Your overrides in
/// that period end, and escalation levels skip you as long as someone else is available.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// A date, or a range in the form `FIRST..LAST`
    #[arg(value_name = "WHEN")]
    when: Vec<String>,
    /// User taking time off [default: you]
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// Cancel time off in the given range, or all remaining time off if no range is given
    #[arg(long)]
    cancel: bool,
    /// Time zone, such as Europe/Berlin [default: the user's time zone]
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    #[command(flatten)]
    consent: Consent,
}

const COLUMNS: [Column<TimeAway>; 3] = [
    shrinking("USER", |absence, _| Cell::new(absence.user.name())),
    column("FROM", |absence, times| Cell::new(format_range(absence, times).0)),
    column("UNTIL", |absence, times| Cell::new(format_range(absence, times).1)),
];

/// Formats the start and end of an absence. On a terminal, a range of whole days is shown as its first and last
/// day, the way the user entered it.
fn format_range(absence: &TimeAway, times: &TimeFormat) -> (String, String) {
    // The server returns times in the absent user's time zone, so whole days start and end at midnight.
    let midnight = |iso: &str| Timestamp::parse(iso.split_once("T00:00:00")?.0);
    match midnight(&absence.start).zip(midnight(&absence.end)).filter(|_| times.relative) {
        Some((first, end)) => {
            let day = |at| Zone::utc().format_day(at, times.now);
            (day(first), day(end.minus(Duration::from_hours(24))))
        }
        None => (times.date(&absence.start), times.date(&absence.end)),
    }
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    if args.when.is_empty() && !args.cancel {
        session.out.check_columns(&COLUMNS)?;
        let mut absences = client.all(&endpoints::LIST_TIME_OFF.call()).await?;
        if let Some(user) = &args.user {
            let id = lookup::id(&client, Kind::User, user).await?;
            absences.retain(|absence| absence.user.id == id);
        }
        let exit = session.list("absence", &absences, &COLUMNS, "no time off scheduled")?;
        super::shifts::note_zone(session, !absences.is_empty());
        return Ok(exit);
    }
    let user = lookup::find_as::<User>(&client, Kind::User, args.user.as_deref().unwrap_or("me")).await?;
    let clock = WallClock::new(args.zone.as_deref(), Some(&user.time_zone), session.now())?;
    let name = escape(&user.name);
    let cancel = endpoints::CANCEL_TIME_OFF.call_at(&user.head.id);
    if args.when.is_empty() {
        return args
            .consent
            .submit(session, &client, cancel, &format!("cancel all remaining time off for {name}"))
            .await;
    }
    let input = args.when.join(" ");
    let (start, end) = if args.consent.yes {
        clock.parse_days(&input)?
    } else {
        time_args::parse_range(session, &clock, &input)?
    };
    let zone = clock.formatter();
    let span = if zone.is_whole_days(start, end) {
        format!("on {} ({})", zone.format_range(start, end, session.now()), zone.label(start))
    } else {
        clock.format_span(start, end)
    };
    let start = start.to_iso();
    let end = end.to_iso();
    let (request, description) = if args.cancel {
        (
            cancel.with(param::SINCE, start).with(param::UNTIL, end),
            format!("cancel time off for {name} {span}"),
        )
    } else {
        (
            endpoints::ADD_TIME_OFF.send_to(&user.head.id, One(Absence { start, end })),
            format!("time off for {name} {span}"),
        )
    };
    args.consent.submit(session, &client, request, &description).await
}
