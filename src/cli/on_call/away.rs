//! `pd away`: says when a user is away, and lists who is.

use http::Method;
use pd_base::kind::Kind;
use pd_client::Request;
use pd_wire::rest::envelope::One;
use pd_wire::rest::feed::Absence;
use pd_wire::rest::shifts::TimeAway;
use pd_wire::rest::user::User;
use serde_json::json;

use super::effect::Consent;
use crate::error::Exit;
use crate::lookup;
use crate::output::{Cell, Column, column, escape, shrinking};
use crate::session::Session;
use crate::time_args::WallClock;

const EXAMPLES: &str = "\
Examples:
  Both days count:
  $ pd away 'dec 28..jan 3'
  $ pd away 'friday 14:00..monday 9:00' --user bob --dry-run

  Who is away, and when:
  $ pd away

  Back earlier, or not leaving after all:
  $ pd away --cancel";

/// Go off call for some days, or list who is away
///
/// Shows first who stands in: the next in each rotation, who is told. Your overrides for that time end, and no level pages
/// you while somebody else is there.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// A day, or the first and the last with `..` between them
    #[arg(value_name = "WHEN")]
    when: Vec<String>,
    /// User who is away [default: you]
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// Take that time back; without one, all that is still to come
    #[arg(long)]
    cancel: bool,
    /// Time zone, such as Europe/Berlin [default: that user's]
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    #[command(flatten)]
    consent: Consent,
}

const COLUMNS: [Column<TimeAway>; 3] = [
    shrinking("USER", |it, _| Cell::new(it.user.name())),
    column("FROM", |it, _| Cell::new(&it.start)),
    column("UNTIL", |it, _| Cell::new(&it.end)),
];

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    if args.when.is_empty() && !args.cancel {
        session.out.check_columns(&COLUMNS)?;
        let mut all = client.all::<TimeAway>(&Request::get("/absences")).await?;
        if let Some(user) = &args.user {
            let id = lookup::id(&client, Kind::User, user).await?;
            all.retain(|it| it.user.id == id);
        }
        return session.list("absence", &all, &COLUMNS, "nobody is away");
    }
    let user = lookup::find_as::<User>(&client, Kind::User, args.user.as_deref().unwrap_or("me")).await?;
    let clock = WallClock::of(args.zone.as_deref(), Some(&user.time_zone), session.now())?;
    let (path, name) = (format!("/users/{}/absences", user.head.id), escape(&user.name));
    let cancel = Request::command(Method::DELETE, &path, json!({}));
    if args.when.is_empty() {
        return args.consent.submit(session, &client, cancel, &format!("{name} is not away any more")).await;
    }
    let (start, end) = clock.parse_days(&args.when.join(" "))?;
    let (span, start, end) = (clock.format_span(start, end), start.to_iso(), end.to_iso());
    let (request, what) = match args.cancel {
        true => (cancel.with("since", start).with("until", end), format!("{name} is not away {span}")),
        false => (
            Request::command(Method::POST, path, json!(One(Absence { start, end }))),
            format!("{name} is away {span}"),
        ),
    };
    args.consent.submit(session, &client, request, &what).await
}
