//! `pd override swap`: two users exchange a turn each.

use http::Method;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::{Client, Request};
use pd_wire::rest::analysis::Period;
use pd_wire::rest::schedule::{OverridesCreate, Schedule};
use pd_wire::rest::user::User;
use serde_json::json;

use super::{ScheduleZoneArgs, new_override};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::escape;
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  Your present or next shift for Bob's:
  $ pd override swap primary --with bob
  $ pd override swap primary --user ann --on 2027-12-24 --with bob --their 2027-12-31 --dry-run";

/// Swap a turn with somebody
///
/// Creates an override for each shift of the two turns, or none. Of a turn that has begun, the rest is swapped. `pd undo`
/// takes it back.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Swap {
    /// Schedule, by name or id
    #[arg(value_name = "SCHEDULE")]
    schedule: String,
    /// User who gives a shift away
    #[arg(long, value_name = "USER", default_value = "me")]
    user: String,
    /// Their shift at this time, or else the next
    #[arg(long, value_name = "TIME", default_value = "now")]
    on: String,
    /// User who takes it
    #[arg(long, value_name = "USER")]
    with: String,
    /// That user's shift at this time, or else the next [default: their next after the first]
    #[arg(long, value_name = "TIME")]
    their: Option<String>,
    #[command(flatten)]
    clock: ScheduleZoneArgs,
    #[command(flatten)]
    dry: DryRun,
}

pub(super) async fn run(session: &mut Session, args: Swap) -> anyhow::Result<Exit> {
    let (client, now) = (session.client().await?, session.now());
    let schedule = lookup::find_as::<Schedule>(&client, Kind::Schedule, &args.schedule).await?;
    let (clock, path) = (args.clock.clock(&schedule, now)?, format!("/schedules/{}", &schedule.head.id));
    let (one, other) = (
        lookup::find_as::<User>(&client, Kind::User, &args.user).await?,
        lookup::find_as::<User>(&client, Kind::User, &args.with).await?,
    );
    if one.head.id == other.head.id {
        return Err(
            CliError::usage("both shifts are of the same user", "name somebody else with --with").into()
        );
    }
    let first = turn(&client, &path, &one, clock.parse_start(&args.on)?).await?;
    let first_end = first.last().map_or(now, |(_, end)| *end);
    let their = args.their.map_or(Ok(first_end), |typed| clock.parse_start(&typed))?;
    let second = turn(&client, &path, &other, their).await?;
    let (mut overrides, mut lines) = (Vec::new(), String::new());
    for (user, (start, end)) in
        first.into_iter().map(|it| (&other, it)).chain(second.into_iter().map(|it| (&one, it)))
    {
        overrides.push(new_override(user, start, end));
        lines += &format!("\n  {} {}", escape(&user.name), clock.format_span(start, end));
    }
    let body = OverridesCreate { one: None, many: Some(overrides) };
    if let Some(exit) = args.dry.report(session, "swap", &body, &format!("put on call:{lines}"))? {
        return Ok(exit);
    }
    client
        .send(
            &Request::command(Method::POST, format!("{path}/swaps"), json!(body))
                .with_key(session.fresh_key()),
        )
        .await?;
    session.out.object("swap", &body, |_| format!("swapped; on call are:{lines}"), now)?;
    Ok(Exit::Ok)
}

/// The shifts of the user's turn at this time, or of the next.
async fn turn(
    client: &Client,
    path: &str,
    user: &User,
    at: Timestamp,
) -> anyhow::Result<Vec<(Timestamp, Timestamp)>> {
    let request = Request::get(format!("{path}/turn")).with("user_id", &user.head.id).with("at", at.to_iso());
    let shifts = client.many::<Period>(&request).await?;
    let shifts: Vec<_> =
        shifts.iter().filter_map(|it| Timestamp::parse(&it.start).zip(Timestamp::parse(&it.end))).collect();
    if shifts.is_empty() {
        let message =
            format!("{} has no shift to swap in the 90 days from {}", escape(&user.name), at.to_iso());
        return Err(CliError::not_found(
            message,
            "`pd override create` covers a shift without one in return",
        )
        .into());
    }
    Ok(shifts)
}
