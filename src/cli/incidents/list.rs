//! `pd list`: lists incidents.

mod live;

use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::Request;
use pd_wire::rest::incident::Incident;

use super::view;
use crate::error::Exit;
use crate::lookup;
use crate::session::Session;
use crate::time_args::{Direction, ZoneArgs};

const EXAMPLES: &str = "\
Examples:
  Open incidents:
  $ pd list

  The same, updated as they change:
  $ pd list --watch

  A line of JSON for each change of a high-urgency incident:
  $ pd list -w --urgency high -o jsonl

  Unacknowledged incidents of one service:
  $ pd list --status triggered --service database

  Last week, for a program:
  $ pd list --all --since 7d --limit 1000 -o jsonl

  Opened last night:
  $ pd list --all --since 'yesterday 22:00' --until 6:00

  Assigned to you, the longest open first:
  $ pd list --me --sort created

  Only ids, for another command:
  $ pd list --status triggered -q";

/// List incidents
///
/// The newest come first.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Only with this status; may be given several times [default: triggered and acknowledged]
    #[arg(long, value_name = "STATUS", value_parser = ["triggered", "acknowledged", "resolved"])]
    status: Vec<String>,
    /// Include resolved incidents
    #[arg(short, long, conflicts_with = "status")]
    all: bool,
    /// Only with this urgency
    #[arg(long, value_name = "URGENCY", value_parser = ["high", "low"])]
    urgency: Option<String>,
    /// Only this service, by name or id; may be given several times
    #[arg(long, value_name = "SERVICE")]
    service: Vec<String>,
    /// Only incidents assigned to you
    #[arg(long)]
    me: bool,
    /// Only incidents that page nobody for now: suppressed, paused or in maintenance
    #[arg(long)]
    held: bool,
    /// Only with this dedup key
    #[arg(short = 'k', long, value_name = "KEY")]
    dedup_key: Option<String>,
    /// Only opened since this time (`monday 9:00`) or this long ago (7d)
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    /// Only opened before this time
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    until: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
    /// Follow changes until Ctrl-C: a terminal shows the updated list, other output gets a line per change
    #[arg(short, long, conflicts_with = "until")]
    watch: bool,
    /// Maximum number of incidents
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    limit: u32,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    session.out.check_columns(&view::INCIDENT_COLUMNS)?;
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let time = |typed: &Option<String>| {
        typed.as_deref().map(|typed| clock.parse(typed, Direction::Back)).transpose()
    };
    let (since, until) = (time(&args.since)?, time(&args.until)?);
    let client = session.client().await?;
    let mut request = Request::get("/incidents").with("sort_by", "incident_number:desc");
    let mut live = live::ListFilter::from_args(&args, since);
    let statuses = match (args.all, args.status.is_empty()) {
        (true, _) => Vec::new(),
        (false, true) => vec!["triggered".to_owned(), "acknowledged".to_owned()],
        (false, false) => args.status,
    };
    for status in statuses {
        request = request.with("statuses[]", status);
    }
    if let Some(urgency) = args.urgency {
        request = request.with("urgencies[]", urgency);
    }
    for id in lookup::ids(&client, Kind::Service, &args.service).await? {
        live.services.push(id.clone());
        request = request.with("service_ids[]", id);
    }
    if args.me {
        request = request.with("user_ids[]", lookup::current_user_id(&client).await?);
    }
    if args.held {
        if client.target().is_pagerduty() {
            let path = "held incidents".to_owned();
            return Err(pd_client::Error::PdOnly { path }.into());
        }
        request = request.with_pd_only("held", "only");
    }
    if let Some(key) = args.dedup_key {
        request = request.with("incident_key", key);
    }
    request = match (since, until) {
        (None, None) => request.with("date_range", "all"),
        (since, until) => {
            let request = request.with("since", since.unwrap_or(Timestamp::EPOCH).to_iso());
            // Times in requests have whole seconds: round up to include what has just opened.
            request.with("until", until.unwrap_or(now.plus(Duration::from_secs(1))).to_iso())
        }
    };
    if args.watch {
        return live::run(session, &client, &request, live).await;
    }
    let listed = client.list::<Incident>(&request, args.limit as usize).await?;
    session.out.allow_pager();
    session.out.list("incident", &listed.items, &view::INCIDENT_COLUMNS, now)?;
    if listed.items.is_empty() && session.out.is_text() {
        session.out.note("no incidents");
    }
    if listed.more {
        session
            .out
            .note(&format!("there are more: --limit {} shows the first {0}", (args.limit * 10).min(10_000)));
    }
    Ok(Exit::Ok)
}
