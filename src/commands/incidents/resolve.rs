//! `pd resolve`: resolves incidents.

use std::time::Duration;

use pd_base::kind::Kind;
use pd_client::events::{self, Destination};
use pd_client::incidents::{IncidentName, is_id_prefix};
use pd_client::spool::PendingLookup;
use pd_client::{Client, EventTime, RoutingKeyFilter, Timeouts, Typed};
use pd_wire::event::Enqueue;
use pd_wire::rest::incident::{Incident, IncidentStatus};
use serde_json::Value;

use super::bulk::{self, Bulk};
use super::change_status::{self, BulkResult, TargetStatus};
use super::selection::{self, Choice, Lookup};
use super::trigger::{self, DeliveryArgs};
use super::view;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::{Format, escape};
use crate::session::{Session, env, incident_names};

const EXAMPLES: &str = "\
Examples:
  By number, ID or dedup key:
  $ pd resolve 12
  $ pd resolve 12 Q1A2B3C4D5E6F7 disk-db-1

  With a note on how it was resolved:
  $ pd resolve 12 -m 'rolled back 2.4.1'

  From the script that triggered the incident, using the same dedup key (no token needed):
  $ pd resolve --event disk-db-1

  If it was triggered with --service, pass the same service:
  $ pd resolve --event disk-db-1 --service database

  All open incidents for one service:
  $ pd resolve --service database --all -y";

/// Resolve incidents
///
/// If the server is unreachable or no token is set, dedup keys are resolved by sending a resolve event, which needs a
/// routing key, or --event with --service. While the server is unreachable, the event is spooled locally and retried in
/// the background for a day, and the command exits with code 8.
///
/// With --routing-key, only incidents that were triggered with that key are resolved, and a number is first tried as a
/// dedup key. PD_ROUTING_KEY does neither. Scripts should pass --event, which resolves only their own alert.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Treat all arguments as dedup keys and send resolve events without looking up the incidents
    #[arg(short, long, conflicts_with = "all", requires = "incidents", group = "scope")]
    event: bool,
    /// Note on how the incidents were resolved
    #[arg(short, long, value_name = "TEXT", conflicts_with = "event")]
    message: Option<String>,
    /// Exit with code 3 if all incidents were already resolved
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

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    session.forbids_background_sender = args.delivery.no_background;
    let mut result = BulkResult::new(args.dry_run).with_note(args.message.clone());
    if args.bulk.uses_filters() {
        if args.delivery.routing_key.is_some() {
            let hint = "select the incidents with --service instead";
            session.out.warn(&format!("--routing-key does not limit a bulk resolve; {hint}"));
        }
        return bulk::run(session, TargetStatus::Resolved, args.bulk, result).await;
    }
    args.bulk.warn_about_ignored_filters(session);
    let names = incident_names(args.bulk.incidents)?;
    session.out.check_columns(&view::INCIDENT_COLUMNS)?;
    let needs_token = !args.event || !args.bulk.service.is_empty();
    let events =
        if needs_token { session.client_with_optional_token()? } else { session.client_for_routing_key()? };
    if args.event {
        let mut exit = Exit::Ok;
        let mut services = args.bulk.service;
        if !services.is_empty() && args.delivery.routing_key.is_some() {
            session.out.warn("ignoring --routing-key, because --service is given");
        }
        // The server may be unreachable, so contact it only if a comma-separated list needs to be expanded.
        if services.iter().any(|name| name.contains(','))
            && !session.has_unreadable_token
            && let Some(ids) = resolve_service_ids(&events, &services).await?
        {
            services = ids;
        }
        let scopes: Vec<_> = if services.is_empty() {
            vec![Scope::RoutingKey]
        } else {
            services.iter().map(|name| Scope::Service(name)).collect()
        };
        for scope in scopes {
            let outcome = send_events(session, &events, &names, scope, &args.delivery).await?;
            exit = first_failure(outcome, exit);
        }
        return Ok(exit);
    }
    let has_several_names = names.len() > 1;
    let numbers_may_be_keys = args.delivery.routing_key.is_some();
    let may_be_key = |name: &str| is_dedup_key(name) || (numbers_may_be_keys && !name.starts_with('#'));
    let (keys, others): (Vec<_>, Vec<_>) = names.into_iter().partition(|name| may_be_key(name));
    // A resolve event cannot carry a note, so events are not an option if a note was given.
    let may_use_events = args.message.is_none() && !args.dry_run;
    let can_send = may_use_events && args.delivery.routing_key(&events).is_some();
    let default_scope =
        if args.delivery.routing_key.is_some() { Scope::RoutingKey } else { Scope::AnyService };
    if others.is_empty() && can_send && events.target().token.is_none() {
        warn_of_unchecked_keys(session, &keys, "no token is set");
        // If the token is only unreadable for now, the incident can be looked up later.
        let scope = if session.has_unreadable_token { default_scope } else { Scope::RoutingKey };
        return send_events(session, &events, &keys, scope, &args.delivery).await;
    }

    // A token command may prompt, so it must not run twice.
    let client = match events.target().token {
        Some(_) => session.client_for(events.target().clone()).await?,
        None => session.client().await?,
    };
    let mut found = Vec::new();
    let mut unavailable_keys = Vec::new();
    let filter = args.delivery.routing_key.as_deref().map(|key| RoutingKeyFilter::new(&client, key));
    let choice = filter.as_ref().map_or(Choice::Unique, Choice::SentWith);
    for (name, lookup) in selection::find(session, &client, [others, keys].concat(), choice).await? {
        let is_unreliable = match &lookup {
            Err(error) if error.is_unavailable() => true,
            Ok(incident) if incident.head.id.starts_with(&name) => false,
            // The caller's own trigger may be among these events, and the incident that was found another team's.
            _ => session.saw_unprocessed_events(),
        };
        if is_unreliable && may_be_key(&name) && can_send {
            unavailable_keys.push(name);
            continue;
        }
        // The unknown dedup key is probably a word from a note that was not quoted.
        if let Err(error @ pd_client::Error::NotFound { .. }) = &lookup
            && is_dedup_key(&name)
            && args.message.is_some()
            && (!is_unreliable || has_several_names)
        {
            let hint = "nothing was resolved; if that is part of the note, quote it: -m 'rolled back 2.4.1'";
            return Err(CliError::not_found(error.to_string(), hint).into());
        }
        let lookup = if is_unreliable && may_be_key(&name) { only_if_open(lookup) } else { lookup };
        if lookup.as_ref().is_err_and(pd_client::Error::is_unavailable) && may_be_key(&name) && may_use_events
        {
            session.out.warn(&format!(
                "`{}` cannot be queued without a routing key; use --event with --service instead",
                escape(&name)
            ));
        }
        found.push((name, lookup));
    }
    let retriggered =
        if may_use_events { take_retriggered(session, &client, &mut found).await } else { Vec::new() };
    warn_of_other_alerts(session, &client, &found, &args.delivery).await;
    change_status::change_all(session, &client, TargetStatus::Resolved, found, &mut result).await;
    change_status::print(session, &client, &result, TargetStatus::Resolved).await?;
    result.warn_of_unused_note(session);
    if unavailable_keys.is_empty() && retriggered.is_empty() {
        return Ok(result.exit(args.error_unchanged, false));
    }
    let mut exit = Exit::Ok;
    for Retriggered { key, service_id } in retriggered {
        let scope =
            if args.delivery.routing_key.is_some() { Scope::RoutingKey } else { Scope::Service(&service_id) };
        exit = first_failure(exit, send_events(session, &client, &[key], scope, &args.delivery).await?);
    }
    if !unavailable_keys.is_empty() {
        warn_of_unchecked_keys(session, &unavailable_keys, "the server is unavailable");
        // Try only once, because the lookup has already waited for the server.
        let single_attempt = Timeouts { attempt: session.global.timeout, total: Duration::ZERO };
        let events = events.with_timeouts(single_attempt);
        let sent = send_events(session, &events, &unavailable_keys, default_scope, &args.delivery).await?;
        exit = first_failure(exit, sent);
    }
    Ok(first_failure(result.exit(false, true), exit))
}

fn first_failure(first: Exit, second: Exit) -> Exit {
    if first == Exit::Ok { second } else { first }
}

/// A dedup key whose incident has been triggered since the command started.
struct Retriggered {
    key: String,
    service_id: String,
}

/// Removes the incidents that were triggered again during a slow lookup, such as one that had to fail over. Resolving
/// them would hide the new problem. A resolve event is safe, because the server compares it with each trigger.
async fn take_retriggered(
    session: &mut Session,
    client: &Client,
    found: &mut Vec<Lookup>,
) -> Vec<Retriggered> {
    let mut retriggered = Vec::new();
    if session.now().since(session.started_at) <= EventTime::NEW_FOR || client.target().is_pagerduty() {
        return retriggered;
    }
    for (name, lookup) in std::mem::take(found) {
        if let Ok(incident) = &lookup
            && is_dedup_key(&name)
            && !incident.head.id.starts_with(&name)
            && matches!(client.was_triggered_since(incident, session.started_at).await, Ok(true))
        {
            let number = incident.incident_number;
            session.out.warn(&format!(
                "by this machine's clock, #{number} was triggered while this command waited, so a resolve event is sent \
                 instead, which leaves newer alerts open; to close them too, run `pd resolve {number}`"
            ));
            retriggered.push(Retriggered { key: name, service_id: incident.service.id.clone() });
        } else {
            found.push((name, lookup));
        }
    }
    retriggered
}

/// While events are pending, "not found" and "already resolved" may both be wrong.
fn only_if_open(
    lookup: Result<Typed<Incident>, pd_client::Error>,
) -> Result<Typed<Incident>, pd_client::Error> {
    match lookup {
        Ok(incident) if incident.status == IncidentStatus::Resolved => Err(pd_client::Error::EventsPending),
        Err(pd_client::Error::NotFound { .. }) => Err(pd_client::Error::EventsPending),
        other => other,
    }
}

fn is_dedup_key(name: &str) -> bool {
    matches!(IncidentName::guess(name), IncidentName::DedupKey(_))
}

/// Warns of arguments that are sent as dedup keys although they look like numbers, ranges or IDs. The server accepts
/// such an event even if it resolves nothing.
fn warn_of_unchecked_keys(session: &mut Session, keys: &[String], reason: &str) {
    for key in keys {
        // Words such as `queue` are valid ID prefixes too, but IDs are shown in uppercase.
        let looks_like_id = is_id_prefix(key) && !key.contains(char::is_lowercase);
        if !is_dedup_key(key) || selection::is_numeric(key) || looks_like_id {
            session.out.warn(&format!(
                "{reason}, so `{key}` is sent as a dedup key; this does not resolve incidents by number or ID"
            ));
        }
    }
}

/// Warns if an argument resolves more than the caller's own alert.
async fn warn_of_other_alerts(
    session: &mut Session,
    client: &Client,
    found: &[Lookup],
    delivery: &DeliveryArgs,
) {
    let key_from_environment = env("PD_ROUTING_KEY").filter(|_| delivery.routing_key.is_none());
    let filter = key_from_environment.as_deref().map(|key| RoutingKeyFilter::new(client, key));
    for (name, lookup) in found {
        let Ok(incident) = lookup else { continue };
        if name.starts_with('#') || incident.status == IncidentStatus::Resolved {
            continue;
        }
        let number = incident.incident_number;
        let alerts = incident.alert_counts.triggered;
        if alerts > 1 && is_dedup_key(name) {
            session.out.warn(&format!(
                "resolving #{number} closes all of its {alerts} open alerts; --event resolves only one"
            ));
        }
        if is_dedup_key(name) && matches!(client.belongs_to_other_team(incident).await, Ok(true)) {
            session.out.warn(&format!(
                "#{number} on {} belongs to another team; in scripts, use --event, which resolves only your own alert",
                escape(incident.service.name())
            ));
        }
        if let Some(filter) = &filter
            && matches!(filter.includes(incident).await, Ok(false))
        {
            session.out.warn(&format!(
                "#{number} on {} was not triggered with PD_ROUTING_KEY; --routing-key skips such incidents",
                escape(incident.service.name())
            ));
        }
    }
}

/// Resolves service names to IDs. Returns `None` if the server is unavailable, in which case the events are spooled
/// with the names as given.
async fn resolve_service_ids(client: &Client, names: &[String]) -> anyhow::Result<Option<Vec<String>>> {
    match lookup::ids(client, Kind::Service, names).await {
        Err(error) if error.downcast_ref().is_some_and(pd_client::Error::is_unavailable) => Ok(None),
        ids => ids.map(Some),
    }
}

/// Which alerts a resolve event is meant for.
#[derive(Clone, Copy)]
enum Scope<'a> {
    /// Those that were sent with this command's routing key.
    RoutingKey,
    Service(&'a str),
    /// The incident could not be looked up, so its service is unknown.
    AnyService,
}

fn resolve_event(
    session: &Session,
    client: &Client,
    key: &str,
    scope: Scope<'_>,
    delivery: &DeliveryArgs,
) -> anyhow::Result<Value> {
    let event =
        Enqueue { event_action: Some("resolve".into()), dedup_key: Some(key.into()), ..Enqueue::default() };
    let mut event = serde_json::to_value(&event)?;
    let service = if let Scope::Service(name) = scope { Some(name) } else { None };
    trigger::set_destination(session, &mut event, service, delivery, client)?;
    Ok(event)
}

/// Decides what to look up once the server is back, given the triggers with this dedup key that are queued too.
fn pending_lookup(session: &Session, client: &Client, key: &str, resolve: &Value) -> Option<PendingLookup> {
    // A spool that cannot be read must not keep the resolve from being sent, so it counts as empty.
    let urls = client.target().url_strings();
    let queued = session.spool().ok().and_then(|spool| spool.trigger_destinations(key, &urls).ok());
    match Vec::from_iter(queued.unwrap_or_default()).as_slice() {
        // An alert that was sent with another routing key probably belongs to another team's script.
        [] if env("PD_ROUTING_KEY").is_some() => None,
        [] => Some(PendingLookup::default()),
        [only] if Destination::of(resolve).as_ref() != Some(only) => {
            Some(PendingLookup { queued_trigger: Some(only.clone()), is_event_sent: false })
        }
        // The trigger has the same routing key, or the dedup key is ambiguous.
        _ => None,
    }
}

async fn send_events(
    session: &mut Session,
    client: &Client,
    keys: &[String],
    scope: Scope<'_>,
    delivery: &DeliveryArgs,
) -> anyhow::Result<Exit> {
    let mut exit = Exit::Ok;
    for key in keys {
        let event = resolve_event(session, client, key, scope, delivery)?;
        let lookup = match scope {
            Scope::AnyService => pending_lookup(session, client, key, &event),
            Scope::RoutingKey | Scope::Service(_) => None,
        };
        if matches!(scope, Scope::AnyService) && lookup.is_none() && env("PD_ROUTING_KEY").is_some() {
            session.out.warn(&format!(
                "`{}` could not be looked up, so its incident stays open unless it was triggered with PD_ROUTING_KEY",
                escape(key)
            ));
        }
        let (outcome, response) = trigger::send_or_spool(session, client, event, lookup, delivery).await?;
        if session.out.is_quiet() {
            session.out.text(&escape(key))?;
        } else if session.out.is_text() {
            let label = if outcome == Exit::Ok { "resolve event sent" } else { "resolve event spooled" };
            session.out.text(&format!("{label}: {}", escape(key)))?;
        } else if session.out.is_unchanged() && session.out.format() == Format::Json {
            // Print one line per event, because there may be several.
            session.out.text(&trigger::json_line(&response))?;
        } else {
            let now = session.now();
            session.out.object("event", &response, |_| String::new(), now)?;
        }
        if outcome != Exit::Ok {
            exit = outcome;
        }
    }
    if let (Exit::Ok, Scope::Service(name)) = (exit, scope)
        && events::has_several_keys(client, name).await.unwrap_or(false)
    {
        session.out.warn(&format!(
            "`{}` has several routing keys, and --service uses the first; for an alert that was sent with another, \
             pass that with --routing-key",
            escape(name)
        ));
    }
    // The server accepts an event before it looks for the alert, so the response is the same when nothing matches.
    if exit == Exit::Ok && session.out.is_text() {
        session.out.note(
            "an event resolves only an alert from the same integration; run `pd list` to see what is still open",
        );
    }
    Ok(exit)
}
