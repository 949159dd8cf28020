//! `pd resolve`: resolves incidents.

use std::time::Duration;

use pd_client::incidents::IncidentName;
use pd_client::{Client, Timeouts};
use pd_wire::event::Enqueue;
use serde_json::Value;

use super::bulk::{self, Bulk};
use super::change_status::{self, BulkResult, TargetStatus};
use super::trigger::{self, DeliveryArgs};
use super::view;
use crate::error::Exit;
use crate::output::Format;
use crate::session::{Session, incident_names};

const EXAMPLES: &str = "\
Examples:
  By number, id or dedup key:
  $ pd resolve 12
  $ pd resolve 12 Q1A2B3C4D5E6F7 disk-db-1

  From a script that triggered with the same dedup key, without a token:
  $ pd resolve --event disk-db-1

  If it triggered with --service, give the same service:
  $ pd resolve --event disk-db-1 --service database

  All open incidents of one service:
  $ pd resolve --service database --all -y";

/// Resolve incidents
///
/// If the server is unreachable or there is no token, a dedup key is resolved by an event. While the server is
/// unreachable, the event is spooled on this machine and retried in the background for a day; the exit code is 8 then.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Treat all as dedup keys, and send events without looking up the incidents
    #[arg(short, long, conflicts_with = "all", group = "scope")]
    event: bool,
    /// Exit with 3 if all were already resolved
    #[arg(long, conflicts_with = "event")]
    error_unchanged: bool,
    /// Show changes without making them
    #[arg(long, conflicts_with = "event")]
    dry_run: bool,
    #[command(flatten)]
    bulk: Bulk,
    #[command(flatten)]
    delivery: DeliveryArgs,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    if args.bulk.all {
        return bulk::run(session, TargetStatus::Resolved, args.bulk, args.dry_run).await;
    }
    let names = incident_names(args.bulk.incidents)?;
    if args.dry_run {
        return change_status::change_by_name(
            session,
            names,
            TargetStatus::Resolved,
            true,
            args.error_unchanged,
        )
        .await;
    }
    session.out.check_columns(&view::INCIDENT_COLUMNS)?;
    let events = session.client_for_events()?;
    if args.event {
        let mut exit = Exit::Ok;
        let services = args.bulk.service.iter().map(|it| Some(it.as_str()));
        // Without a service, the routing key decides.
        let services: Vec<_> = if args.bulk.service.is_empty() { vec![None] } else { services.collect() };
        for service in services {
            let came = send_events(session, &events, &names, service, &args.delivery).await?;
            exit = if came == Exit::Ok { exit } else { came };
        }
        return Ok(exit);
    }
    let (keys, others): (Vec<_>, Vec<_>) =
        names.into_iter().partition(|name| matches!(IncidentName::guess(name), IncidentName::DedupKey(_)));
    let can_send = args.delivery.routing_key(&events).is_some();
    if others.is_empty() && can_send && events.target().token.is_none() {
        return send_events(session, &events, &keys, None, &args.delivery).await;
    }

    let client = session.client().await?;
    let mut result = BulkResult::default();
    let mut found = Vec::new();
    let mut away = Vec::new();
    for names in [others, keys] {
        let results = change_status::find_all(&client, &names).await;
        for (name, result) in names.into_iter().zip(results) {
            let is_key = matches!(IncidentName::guess(&name), IncidentName::DedupKey(_));
            match result {
                Err(error) if error.is_unavailable() && is_key && can_send => away.push(name),
                result => found.push((name, result)),
            }
        }
    }
    change_status::change_all(session, &client, TargetStatus::Resolved, found, &mut result).await;
    change_status::print(session, &result, TargetStatus::Resolved)?;
    if away.is_empty() {
        return Ok(result.exit(args.error_unchanged, false));
    }
    // The lookup has already waited for the server.
    let once = Timeouts { attempt: session.global.timeout, total: Duration::ZERO };
    let exit = send_events(session, &events.with_timeouts(once), &away, None, &args.delivery).await?;
    match result.exit(false, true) {
        Exit::Ok => Ok(exit),
        failed => Ok(failed),
    }
}

async fn send_events(
    session: &mut Session,
    client: &Client,
    keys: &[String],
    service: Option<&str>,
    delivery: &DeliveryArgs,
) -> anyhow::Result<Exit> {
    let mut exit = Exit::Ok;
    for key in keys {
        let event = Enqueue {
            event_action: Some("resolve".into()),
            dedup_key: Some(key.as_str().into()),
            ..Enqueue::default()
        };
        let mut event: Value = serde_json::to_value(&event)?;
        trigger::set_destination(&mut event, service, delivery, client)?;
        let (came, answer) = trigger::send_or_spool(session, client, event, delivery).await?;
        if session.out.is_quiet() {
            session.out.text(&crate::output::escape(key))?;
        } else if session.out.is_text() {
            let what = if came == Exit::Ok { "resolve accepted" } else { "resolve spooled" };
            session.out.text(&format!("{what}: {}", crate::output::escape(key)))?;
        } else if session.out.is_unchanged() && session.out.format() == Format::Json {
            // One line each, as there may be several.
            session.out.text(&trigger::json_line(&answer))?;
        } else {
            let now = session.now();
            session.out.object("event", &answer, |_| String::new(), now)?;
        }
        if came != Exit::Ok {
            exit = came;
        }
    }
    Ok(exit)
}
