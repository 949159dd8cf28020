//! `pd oncall`: shows who is on call.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::{Client, Listed, Typed};
use pd_wire::rest::oncall::Oncall;
use pd_wire::rest::reference::Reference;
use pd_wire::rest::schedule::{Entry, Schedule};
use pd_wire::{endpoints, param};
use serde_json::json;

use crate::error::Exit;
use crate::incidents::view::names;
use crate::lookup;
use crate::output::{Cell, Column, Format, column, escape, shrinking};
use crate::session::Session;
use crate::team_scope::TeamArgs;
use crate::time_args::ZoneArgs;

const EXAMPLES: &str = "\
Examples:
  Who is on call now:
  $ pd oncall

  At a given time, for one policy:
  $ pd oncall --at '24 dec 20:00' --policy database

  A user's shifts in the next four weeks:
  $ pd oncall --user ann --until 28d

  For one team:
  $ pd oncall --team payments

  As JSON:
  $ pd oncall --schedule primary -o json";

/// Show who is on call
///
/// Lists users by escalation policy and level. For an agenda by day, use `pd shifts`.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Time to check: `tomorrow 9:00`, ISO 8601, or an offset from now such as 3h
    #[arg(long, value_name = "TIME", default_value = "now")]
    at: String,
    /// Include everyone who is on call at any point before this time
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
    /// Filter by escalation policy name or ID (repeatable)
    #[arg(long, value_name = "POLICY")]
    policy: Vec<String>,
    /// Filter by schedule name or ID (repeatable)
    #[arg(long, value_name = "SCHEDULE")]
    schedule: Vec<String>,
    /// Filter by user: name, email, ID or `me` (repeatable)
    #[arg(long, value_name = "USER")]
    user: Vec<String>,
    /// Only your own shifts; the same as `--user me`
    #[arg(long)]
    me: bool,
    #[command(flatten)]
    teams: TeamArgs,
    /// Maximum number of entries
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    limit: u32,
}

const COLUMNS: [Column<Oncall>; 6] = [
    shrinking("POLICY", |entry, _| Cell::new(entry.escalation_policy.name())),
    // A schedule that no policy uses has no escalation level.
    column("LEVEL", |entry, _| {
        if entry.escalation_level == 0 {
            Cell::default()
        } else {
            Cell::new(entry.escalation_level.to_string())
        }
    }),
    column("USER", |entry, _| Cell::new(entry.user.name())),
    shrinking("SCHEDULE", |entry, _| Cell::new(names(entry.schedule.as_deref()))),
    column("FROM", |entry, times| Cell::optional(&entry.start.as_ref().map(|start| times.date(start)))),
    column("UNTIL", |entry, times| Cell::optional(&entry.end.as_ref().map(|end| times.date(end)))),
];

pub async fn run(session: &mut Session, mut args: Args) -> anyhow::Result<Exit> {
    if args.me {
        args.user.push("me".to_owned());
    }
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let since = clock.parse_start(&args.at)?;
    let until = args.until.as_deref().map(|input| clock.parse_end(input, since)).transpose()?;
    let client = session.client().await?;
    let mut request = endpoints::LIST_ONCALLS.call().with(param::TIME_ZONE, "UTC");
    // For "now", let the server pick the time, so that very recent changes are included.
    if since != now {
        request =
            request.with(param::SINCE, since.to_iso()).with(param::UNTIL, until.unwrap_or(since).to_iso());
    } else if let Some(until) = until {
        request = request.with(param::UNTIL, until.to_iso());
    }
    for (name, kind, names) in
        [(param::SCHEDULE_IDS, Kind::Schedule, &args.schedule), (param::USER_IDS, Kind::User, &args.user)]
    {
        for id in lookup::ids(&client, kind, names).await? {
            request = request.with(name, id);
        }
    }
    let is_specific = !(args.policy.is_empty() && args.schedule.is_empty() && args.user.is_empty());
    let scope = args.teams.without_default_if(is_specific).resolve(session, &client).await?;
    let mut policies = lookup::ids(&client, Kind::Policy, &args.policy).await?;
    // PagerDuty's `/oncalls` has no team filter, so select the teams' policies.
    if scope.is_limited() {
        let owned = client.all(&scope.add_to(&client, endpoints::LIST_POLICIES.call()).await?).await?;
        let owned = owned.into_iter().map(|policy| policy.into_inner().head.id);
        policies = owned.filter(|id| policies.is_empty() || policies.contains(id)).collect();
    }
    for id in &policies {
        request = request.with(param::POLICY_IDS, id);
    }
    let mut listed = if scope.is_limited() && policies.is_empty() {
        Listed { items: Vec::new(), more: false, incomplete: false }
    } else {
        client.list::<Oncall>(&request, args.limit as usize).await?
    };
    if args.policy.is_empty() && !scope.is_limited() {
        for id in lookup::ids(&client, Kind::Schedule, &args.schedule).await? {
            let unused = unused_schedule(&client, &id, since, until).await?;
            if let Some((name, _)) = unused.as_ref().filter(|_| session.out.is_text()) {
                let name = escape(name);
                session.out.note(&format!(
                    "schedule {name} is not used by any escalation policy, so it pages no one"
                ));
            }
            listed.items.extend(unused.into_iter().flat_map(|(_, entries)| entries));
        }
        let users = lookup::ids(&client, Kind::User, &args.user).await?;
        listed.items.retain(|entry| users.is_empty() || users.contains(&entry.user.id));
    }
    if session.out.is_quiet() || session.out.format() == Format::Name {
        // On-call entries have no ID, so list their users instead.
        let users: BTreeMap<_, _> =
            listed.items.iter().map(|entry| (&entry.user.id, json!(entry.user))).collect();
        listed.items = users.into_values().map(Typed::read).collect::<Result<_, _>>()?;
    }
    session.out.list("user", &listed.items, &COLUMNS, now)?;
    super::shifts::note_zone(session, listed.items.iter().any(|entry| entry.start.is_some()));
    if listed.items.is_empty() && session.out.is_text() {
        let message = match args.user.as_slice() {
            [] => "nobody is on call",
            [only] if only == "me" => "you are not on call",
            _ => "none of these users is on call",
        };
        session.out.note(&format!("{message}{}", scope.suffix()));
    }
    if listed.more {
        session
            .out
            .note(&format!("more entries match; use --limit {} to see more", (args.limit * 10).min(10_000)));
    }
    Ok(Exit::Ok)
}

/// Returns the name and on-call entries of a schedule that no policy uses, or `None` if a policy uses it. This is
/// needed because `/oncalls` only includes schedules that belong to a policy.
async fn unused_schedule(
    client: &Client,
    id: &str,
    since: Timestamp,
    until: Option<Timestamp>,
) -> anyhow::Result<Option<(String, Vec<Typed<Oncall>>)>> {
    // Query at least one second, the shortest range that can contain a shift.
    let end = until.unwrap_or(since).max(since.plus(Duration::from_secs(1)));
    let request = endpoints::GET_SCHEDULE
        .call_at(id)
        .with(param::SINCE, since.to_iso())
        .with(param::UNTIL, end.to_iso())
        .with(param::OVERFLOW, "true")
        .with(param::TIME_ZONE, "UTC");
    let Schedule { head, name, escalation_policies, final_schedule, .. } =
        client.one::<Schedule>(&request).await?.into_inner();
    if !escalation_policies.is_empty() {
        return Ok(None);
    }
    let reference = Reference { kind: "schedule_reference".to_owned(), summary: Some(name.clone()), ..head };
    let is_in_range = |entry: &&Entry| {
        until.is_some() || Timestamp::parse(&entry.start).is_some_and(|start| start <= since)
    };
    let entries = final_schedule.unwrap_or_default().rendered_schedule_entries;
    let on_call = entries.iter().filter(is_in_range).map(|entry| {
        Typed::read(json!({
            "escalation_policy": null, "escalation_level": null, "schedule": reference,
            "user": entry.user, "start": entry.start, "end": entry.end,
        }))
    });
    Ok(Some((name, on_call.collect::<Result<_, _>>()?)))
}
