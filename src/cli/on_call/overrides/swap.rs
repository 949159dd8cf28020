//! `pd override swap`: two users exchange a shift each.

use http::Method;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::{Client, Request};
use pd_wire::rest::schedule::{OverridesCreate, Schedule};
use pd_wire::rest::user::User;
use serde_json::json;

use super::{DEFAULT_RANGE, ScheduleZoneArgs, new_override};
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

/// Swap a shift with somebody
///
/// Creates two overrides, or none. Of a shift that has begun, the rest is swapped.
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
    let first = shift(&client, &path, &one, clock.parse_start(&args.on)?).await?;
    let second =
        shift(&client, &path, &other, args.their.map_or(Ok(first.1), |typed| clock.parse_start(&typed))?)
            .await?;
    let swapped = [(&other, first), (&one, second)];
    let overrides = swapped.map(|(user, (start, end))| new_override(user, start.max(now), end));
    let lines = swapped
        .map(|(user, (start, end))| {
            format!("\n  {} {}", escape(&user.name), clock.format_span(start.max(now), end))
        })
        .concat();
    let body = OverridesCreate { one: None, many: Some(overrides.into()) };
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

/// The whole of the user's shift at this time, or of the next.
async fn shift(
    client: &Client,
    path: &str,
    user: &User,
    at: Timestamp,
) -> anyhow::Result<(Timestamp, Timestamp)> {
    let request = Request::get(path)
        .with("since", at.to_iso())
        .with("until", at.plus(DEFAULT_RANGE).to_iso())
        .with("overflow", "true");
    let schedule = client.one::<Schedule>(&request).await?;
    let mut entries = schedule.final_schedule.iter().flat_map(|it| &it.rendered_schedule_entries);
    entries
        .find(|entry| entry.user.id == user.head.id)
        .and_then(|entry| Timestamp::parse(&entry.start).zip(Timestamp::parse(entry.end.as_deref()?)))
        .ok_or_else(|| {
            let message =
                format!("{} has no shift to swap in the 90 days from {}", escape(&user.name), at.to_iso());
            CliError::not_found(message, "`pd override create` covers a shift without one in return").into()
        })
}
