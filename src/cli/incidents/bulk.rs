//! Bulk options of `pd ack`, `pd resolve` and `pd snooze`: all open incidents, or those of a service.

use pd_base::kind::Kind;
use pd_client::{Client, Request, Typed};
use pd_wire::rest::incident::{Incident, IncidentStatus};

use super::change_status::{BulkResult, TargetStatus};
use super::view::{self, count_of};
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::session::Session;

/// Maximum number of incidents fetched per round.
const ROUND_SIZE: usize = 10_000;
/// Incidents changed per request.
const REQUEST_SIZE: usize = 250;
/// Maximum number of rounds: in a storm new incidents keep arriving.
const ROUNDS_MAX: usize = 100;

/// Selects incidents by names or by filters.
#[derive(Debug, clap::Args)]
pub(crate) struct Bulk {
    /// Numbers, ids or dedup keys; `-` reads them from standard input, one a line
    #[arg(value_name = "INCIDENT", required_unless_present = "all")]
    pub(crate) incidents: Vec<String>,
    /// All open incidents that match the filters
    #[arg(long, conflicts_with = "incidents", group = "scope")]
    pub(crate) all: bool,
    /// With --all: only this service, by name or id; may be given several times
    #[arg(long, value_name = "SERVICE", requires = "scope")]
    pub(crate) service: Vec<String>,
    /// With --all: only this urgency
    #[arg(long, value_name = "URGENCY", value_parser = ["high", "low"], requires = "all")]
    urgency: Option<String>,
    /// With --all: only incidents assigned to you
    #[arg(long, requires = "all")]
    me: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    yes: bool,
}

/// Brings all matching incidents to the goal, and reports exactly what was changed.
pub(crate) async fn run(
    session: &mut Session,
    goal: TargetStatus,
    bulk: Bulk,
    dry_run: bool,
) -> anyhow::Result<Exit> {
    session.out.check_columns(&view::INCIDENT_COLUMNS)?;
    let client = session.client().await?;
    let request = request(&client, goal, &bulk).await?;
    let mut result = BulkResult::new(dry_run);
    if dry_run {
        let found = client.list::<Incident>(&request, ROUND_SIZE).await?;
        if session.out.is_prose() {
            let more = if found.more { "more than " } else { "" };
            session.out.text(&format!(
                "would {} {more}{}",
                goal.verb(),
                count_of(found.items.len(), "incident")
            ))?;
            return Ok(Exit::Ok);
        }
        return session.list("incident", &found.items, &view::INCIDENT_COLUMNS, "no incidents");
    }
    for round in 0..ROUNDS_MAX {
        let found = client.list::<Incident>(&request, ROUND_SIZE).await?;
        let ids = found.items.into_iter().map(|incident| incident.into_inner().head.id);
        let ids: Vec<String> = ids.filter(|id| !result.failed.contains(id)).collect();
        if ids.is_empty() {
            break;
        }
        if round == 0 && !bulk.yes && ids.len() > 1 && !confirm(session, goal, ids.len(), found.more)? {
            anyhow::bail!(CliError::failed("nothing was done"));
        }
        change(session, &client, goal, &ids, &mut result).await;
        if !found.more {
            break;
        }
    }
    print_result(session, goal, result)
}

fn confirm(session: &mut Session, goal: TargetStatus, count: usize, more: bool) -> anyhow::Result<bool> {
    let more = if more { "more than " } else { "" };
    session.out.confirm(&format!("{} {more}{count} incidents?", goal.verb()))
}

async fn request(client: &Client, goal: TargetStatus, bulk: &Bulk) -> anyhow::Result<Request> {
    let mut request =
        Request::get("/incidents").with("sort_by", "incident_number:asc").with("date_range", "all");
    request = request.with("statuses[]", "triggered");
    if goal == TargetStatus::Resolved {
        request = request.with("statuses[]", "acknowledged");
    }
    for id in lookup::ids(client, Kind::Service, &bulk.service).await? {
        request = request.with("service_ids[]", id);
    }
    if let Some(urgency) = &bulk.urgency {
        request = request.with("urgencies[]", urgency.clone());
    }
    if bulk.me {
        request = request.with("user_ids[]", lookup::current_user_id(client).await?);
    }
    Ok(request)
}

async fn change(
    session: &mut Session,
    client: &Client,
    goal: TargetStatus,
    ids: &[String],
    result: &mut BulkResult,
) {
    let bar = session.out.progress();
    let submit = async |ids: &[&str]| goal.submit(client, ids, true).await;
    for (n, chunk) in ids.chunks(REQUEST_SIZE).enumerate() {
        bar.show(goal.verb(), (n * REQUEST_SIZE) as u64, ids.len() as u64);
        let chunk: Vec<&str> = chunk.iter().map(String::as_str).collect();
        if let Err(error) = result.change(session, &chunk, |id| id, &submit).await {
            result.record_failures(session, &chunk, &error.into());
        }
    }
}

fn print_result(session: &mut Session, goal: TargetStatus, mut result: BulkResult) -> anyhow::Result<Exit> {
    // Others may have resolved some before they could be changed.
    let is_over = |incident: &Typed<Incident>| {
        goal != TargetStatus::Resolved && incident.status == IncidentStatus::Resolved
    };
    let (over, done): (Vec<_>, Vec<_>) = result.done.into_iter().partition(is_over);
    result.done = done;
    if session.out.is_prose() {
        let mut parts = vec![format!("{} {}", goal.status(), count_of(result.done.len(), "incident"))];
        for (count, what) in [(over.len(), "already resolved"), (result.failed.len(), "not changed")] {
            if count > 0 {
                parts.push(format!("{} {what}", count_of(count, "incident")));
            }
        }
        session.out.text(&parts.join("; "))?;
    } else {
        let now = session.now();
        session.out.list("incident", &result.done, &view::INCIDENT_COLUMNS, now)?;
    }
    Ok(result.exit(false, false))
}
