//! `pd list`: lists incidents.

mod live;

use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_wire::{endpoints, param};

use super::{priorities, view};
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::server::status::buffer::warn_of_outage;
use crate::session::Session;
use crate::team_scope::{Purpose, TeamArgs};
use crate::time_args::{Direction, ZoneArgs};

const LIMIT_MAX: u32 = 10_000;

const EXAMPLES: &str = "\
Examples:
  Open incidents:
  $ pd list

  Keep the list updated as incidents change:
  $ pd list --watch

  Print a line of JSON for each change to a high-urgency incident:
  $ pd list -w --urgency high -o jsonl

  Unacknowledged incidents for one service:
  $ pd list --status triggered --service database

  The last 7 days, as JSON Lines:
  $ pd list --all --since 7d --limit 1000 -o jsonl

  Opened last night:
  $ pd list --all --since 'yesterday 22:00' --until 6:00

  Your incidents, oldest first:
  $ pd list --me --sort created

  One team's incidents:
  $ pd list --team payments

  P1 and P2 incidents:
  $ pd list --priority P1,P2

  IDs only, for piping to another command:
  $ pd list --status triggered -q";

/// List incidents
///
/// Tables have the most important incident first: by priority, urgency, severity, status and age. Other formats have
/// the newest first.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Filter by status (repeatable) [default: triggered and acknowledged]
    #[arg(long, value_name = "STATUS", value_parser = ["triggered", "acknowledged", "resolved", "held"])]
    status: Vec<String>,
    /// Include resolved incidents
    #[arg(short, long, conflicts_with = "status")]
    all: bool,
    /// Filter by urgency
    #[arg(long, value_name = "URGENCY", value_parser = ["high", "low"])]
    urgency: Option<String>,
    /// Filter by priority, such as P1 or `none` (repeatable)
    #[arg(long, value_name = "PRIORITY", value_delimiter = ',')]
    priority: Vec<String>,
    /// Filter by service name or ID (repeatable)
    #[arg(long, value_name = "SERVICE")]
    service: Vec<String>,
    #[command(flatten)]
    teams: TeamArgs,
    /// Only your incidents: assigned to you, led by you, handed over to you, or with you as a responder
    ///
    /// In `pd ack`, `pd resolve` and `pd snooze`, --me selects only the ones that are assigned to you.
    #[arg(long)]
    me: bool,
    /// Only held incidents: suppressed, paused or in maintenance
    #[arg(long)]
    held: bool,
    /// Filter by dedup key
    #[arg(short = 'k', long, value_name = "KEY")]
    dedup_key: Option<String>,
    /// Only incidents opened since this time (`monday 9:00`) or within this duration (7d)
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    /// Only incidents opened before this time
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    until: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
    /// Watch for changes until Ctrl-C; updates the list in a terminal, otherwise prints one line per change
    #[arg(short, long, conflicts_with = "until")]
    watch: bool,
    /// Maximum number of incidents
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=i64::from(LIMIT_MAX)))]
    limit: u32,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let result = list(session, args).await;
    if session.saw_stale() {
        let client = session.client().await?;
        warn_of_outage(session, &client).await;
    }
    result
}

async fn list(session: &mut Session, mut args: Args) -> anyhow::Result<Exit> {
    // Tables show `held` as a status, but the API has a separate filter for it.
    if args.status.iter().any(|status| status == "held") {
        if args.status.iter().any(|status| status != "held") {
            anyhow::bail!(CliError::usage(
                "`--status held` cannot be combined with another status",
                "list held incidents separately, with `pd list --held`"
            ));
        }
        args.status.clear();
        args.held = true;
    }
    session.out.check_columns(&view::INCIDENT_COLUMNS)?;
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let time = |input: &Option<String>| {
        input.as_deref().map(|input| clock.parse(input, Direction::Back)).transpose()
    };
    let since = time(&args.since)?;
    let until = time(&args.until)?;
    crate::time_args::check_order(since, until)?;
    let client = session.client().await?;
    let mut request = endpoints::LIST_INCIDENTS.call().with(param::SORT_INCIDENTS, "incident_number:desc");
    let mut live = live::ListFilter::from_args(&args, since);
    let is_specific = args.me || !args.service.is_empty() || args.dedup_key.is_some();
    live.teams = args
        .teams
        .without_default_if(is_specific)
        .resolve_for(Purpose::ViewIncidents, session, &client)
        .await?;
    let statuses = match (args.all, args.status.is_empty()) {
        (true, _) => Vec::new(),
        (false, true) => vec!["triggered".to_owned(), "acknowledged".to_owned()],
        (false, false) => args.status,
    };
    for status in statuses {
        request = request.with(param::STATUSES, status);
    }
    if let Some(urgency) = args.urgency {
        request = request.with(param::URGENCIES, urgency);
    }
    for id in lookup::ids(&client, Kind::Service, &args.service).await? {
        live.services.push(id.clone());
        request = request.with(param::SERVICE_IDS, id);
    }
    if args.me {
        let user = lookup::current_user_id(&client).await?;
        live.user = Some(user.clone());
        request = request.with(param::USER_IDS, user).with(param::INVOLVED, "true");
    }
    for name in &args.priority {
        let is_none = name.eq_ignore_ascii_case("none");
        let id = if is_none { "none".to_owned() } else { priorities::id(&client, name).await? };
        live.priorities.push(id.clone());
        request = request.with(param::PRIORITY_IDS, id);
    }
    if session.out.is_table() {
        request = request.with(param::ORDER, "importance");
    }
    if args.held {
        if client.target().is_pagerduty() {
            let path = "--held".to_owned();
            return Err(pd_client::Error::PdOnly { path }.into());
        }
        request = request.with(param::HELD, "only");
    }
    if let Some(key) = args.dedup_key {
        request = request.with(param::INCIDENT_KEY, key);
    }
    request = match (since, until) {
        (None, None) => request.with(param::DATE_RANGE, "all"),
        (since, until) => {
            let request = request.with(param::SINCE, since.unwrap_or(Timestamp::EPOCH).to_iso());
            // Timestamps in requests are precise only to the second. Add a second to include incidents that have
            // just opened.
            request.with(param::UNTIL, until.unwrap_or(now.plus(Duration::from_secs(1))).to_iso())
        }
    };
    if args.watch {
        return live::run(session, &client, &request, live).await;
    }
    let limit = args.limit as usize;
    let mut listed = live.teams.incidents(Purpose::ViewIncidents, &client, &request, limit).await?;
    // Filter by priority and sort by importance here, because PagerDuty and older servers do neither.
    listed.items.retain(|incident| live.has_priority(incident));
    if session.out.is_table() {
        listed.items.sort_by_key(|incident| incident.rank());
    }
    listed.more |= listed.items.len() > limit;
    listed.items.truncate(limit);
    session.out.allow_pager();
    let columns = view::list_columns(&session.out.time_format(now));
    session.out.list("incident", &listed.items, &columns, now)?;
    if listed.items.is_empty() && session.out.is_text() {
        session.out.note(&format!("no incidents{}", live.teams.suffix()));
        if !args.held && !client.target().is_pagerduty() {
            let request = request.with(param::HELD, "only");
            let held = live.teams.incidents(Purpose::ViewIncidents, &client, &request, 1).await;
            if held.is_ok_and(|held| !held.items.is_empty()) {
                session.out.note("held incidents are not shown; add --held to list them");
            }
        }
    }
    if let Some(incident) = listed.items.iter().find(|incident| incident.unreached) {
        let number = incident.incident_number;
        session.out.note(&format!("nobody has been reached for #{number}; see `pd explain {number}`"));
    }
    if listed.more {
        let hint = match args.limit {
            LIMIT_MAX.. => "use filters to narrow the list".to_owned(),
            limit => format!("use --limit {} to show up to {0}", (limit * 10).min(LIMIT_MAX)),
        };
        let partial =
            if session.out.sorts_or_filters() { ", and --sort and --filter did not see them" } else { "" };
        session.out.note(&format!("more incidents match{partial}; {hint}"));
    }
    Ok(Exit::Ok)
}
