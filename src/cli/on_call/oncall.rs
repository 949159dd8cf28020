//! `pd oncall`: who is on call.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::{Client, Request, Typed};
use pd_wire::rest::oncall::Oncall;
use pd_wire::rest::reference::Reference;
use pd_wire::rest::schedule::{Entry, Schedule};
use serde_json::json;

use crate::error::Exit;
use crate::incidents::view::{names, time_cell};
use crate::lookup;
use crate::output::{Cell, Column, Format, column, escape, shrinking};
use crate::session::Session;
use crate::time_args::ZoneArgs;

const EXAMPLES: &str = "\
Examples:
  Who is on call now:
  $ pd oncall

  At a given time, by one policy:
  $ pd oncall --at 2026-12-24T20:00 --policy database

  A user's shifts in the next four weeks:
  $ pd oncall --user ann --until 28d

  For a program:
  $ pd oncall --schedule primary -o json";

/// Show who is on call
///
/// Lists users by escalation policy and level.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Time: `tomorrow 9:00`, ISO 8601, or from now, such as 3h
    #[arg(long, value_name = "TIME", default_value = "now")]
    at: String,
    /// Include everyone who is on call until this time
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
    /// Only this escalation policy, by name or id; may be given several times
    #[arg(long, value_name = "POLICY")]
    policy: Vec<String>,
    /// Only this schedule, by name or id; may be given several times
    #[arg(long, value_name = "SCHEDULE")]
    schedule: Vec<String>,
    /// Only this user, by name, e-mail address or id, or `me`; may be given several times
    #[arg(long, value_name = "USER")]
    user: Vec<String>,
    /// Maximum number of entries
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    limit: u32,
}

const COLUMNS: [Column<Oncall>; 6] = [
    shrinking("POLICY", |it, _| Cell::new(it.escalation_policy.name())),
    // A schedule that no policy uses is at no level.
    column("LEVEL", |it, _| {
        if it.escalation_level == 0 { Cell::default() } else { Cell::new(it.escalation_level.to_string()) }
    }),
    column("USER", |it, _| Cell::new(it.user.name())),
    shrinking("SCHEDULE", |it, _| Cell::new(names(it.schedule.as_deref()))),
    column("FROM", |it, at| time_cell(&it.start, at)),
    column("UNTIL", |it, at| time_cell(&it.end, at)),
];

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let since = clock.parse_start(&args.at)?;
    let until = args.until.as_deref().map(|typed| clock.parse_end(typed, since)).transpose()?;
    let client = session.client().await?;
    let mut request = Request::get("/oncalls").with("time_zone", "UTC");
    // The server decides what now is, so that changes of the last moment count.
    if since != now {
        request = request.with("since", since.to_iso()).with("until", until.unwrap_or(since).to_iso());
    } else if let Some(until) = until {
        request = request.with("until", until.to_iso());
    }
    for (name, kind, given) in [
        ("escalation_policy_ids[]", Kind::Policy, &args.policy),
        ("schedule_ids[]", Kind::Schedule, &args.schedule),
        ("user_ids[]", Kind::User, &args.user),
    ] {
        for id in lookup::ids(&client, kind, given).await? {
            request = request.with(name, id);
        }
    }
    let mut listed = client.list::<Oncall>(&request, args.limit as usize).await?;
    if args.policy.is_empty() {
        for id in lookup::ids(&client, Kind::Schedule, &args.schedule).await? {
            let unasked = unused_schedule(&client, &id, since, until).await?;
            if let Some((name, _)) = unasked.as_ref().filter(|_| session.out.is_text()) {
                let name = escape(name);
                session.out.note(&format!("no escalation policy uses the schedule {name}: it pages nobody"));
            }
            listed.items.extend(unasked.into_iter().flat_map(|(_, serving)| serving));
        }
        let users = lookup::ids(&client, Kind::User, &args.user).await?;
        listed.items.retain(|it| users.is_empty() || users.contains(&it.user.id));
    }
    if session.out.is_quiet() || session.out.format() == Format::Name {
        // An on-call entry has no id; its user has one.
        let users: BTreeMap<_, _> = listed.items.iter().map(|it| (&it.user.id, json!(it.user))).collect();
        listed.items = users.into_values().map(Typed::read).collect::<Result<_, _>>()?;
    }
    session.out.list("user", &listed.items, &COLUMNS, now)?;
    if listed.items.is_empty() && session.out.is_text() {
        session.out.note("nobody is on call");
    }
    if listed.more {
        session.out.note(&format!("there are more: --limit {}", (args.limit * 10).min(10_000)));
    }
    Ok(Exit::Ok)
}

/// The name and the on-call users of a schedule that no policy uses: `/oncalls` lists schedules by policy only.
async fn unused_schedule(
    client: &Client,
    id: &str,
    since: Timestamp,
    until: Option<Timestamp>,
) -> anyhow::Result<Option<(String, Vec<Typed<Oncall>>)>> {
    // A range of one second is the shortest that contains a shift.
    let end = until.unwrap_or(since).max(since.plus(Duration::from_secs(1)));
    let request = Request::get(format!("/schedules/{id}"))
        .with("since", since.to_iso())
        .with("until", end.to_iso())
        .with("overflow", "true")
        .with("time_zone", "UTC");
    let Schedule { head, name, escalation_policies, final_schedule, .. } =
        client.one::<Schedule>(&request).await?.into_inner();
    if !escalation_policies.is_empty() {
        return Ok(None);
    }
    let reference = Reference { kind: "schedule_reference".to_owned(), summary: Some(name.clone()), ..head };
    let begun = |entry: &&Entry| {
        until.is_some() || Timestamp::parse(&entry.start).is_some_and(|start| start <= since)
    };
    let entries = final_schedule.unwrap_or_default().rendered_schedule_entries;
    let serving = entries.iter().filter(begun).map(|entry| {
        Typed::read(json!({
            "escalation_policy": null, "escalation_level": null, "schedule": reference,
            "user": entry.user, "start": entry.start, "end": entry.end,
        }))
    });
    Ok(Some((name, serving.collect::<Result<_, _>>()?)))
}
