//! `pd trigger`: triggers an incident by sending an event.

use pd_base::time::Timestamp;
use pd_client::spool::PendingLookup;
use pd_client::{Client, events};
use pd_wire::event::{Enqueue, EventResponse, Image, Link};
use pd_wire::tolerant;
use serde_json::Value;

use super::selection::is_bare_number;
use crate::client::spool::{self, EventHead};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::input::read_program_output;
use crate::output::{escape, escape_json};
use crate::services::event_args::{EventArgs, any_text};
use crate::session::Session;

const EXAMPLES: &str = "\
Examples:
  $ pd trigger 'disk full on db-1'
  $ pd trigger 'disk full on db-1' -s critical -k disk-db-1 -d free=0 -d mount=/var

  Use the first line of standard input as the summary, and the full input as details:
  $ ./backup.sh 2>&1 | pd trigger - --source backup

  In a container with no persistent disk, retry for 10 minutes and then fail:
  $ pd trigger 'import failed' --retry 10m --no-spool

  Send to a service by name instead of using a routing key:
  $ pd trigger 'disk full on db-1' --service database

  With a runbook link and JSON details:
  $ pd trigger 'queue too long' -d '{\"length\":1200}' --link 'https://wiki.example.com/q Runbook'";

/// Maximum number of characters in a summary read from standard input. This is PagerDuty's limit.
const SUMMARY_CHARS_MAX: usize = 1024;

/// Trigger an incident by sending an event
///
/// If an open incident has the same dedup key, the event is added to it. While the server is unreachable, the event is
/// spooled locally and retried in the background for a day, and the command exits with code 8. If the disk is not
/// persistent, as in a container, use --retry to wait for the server instead.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// One-line summary; `-` reads standard input
    #[arg(value_name = "SUMMARY", required = true, allow_hyphen_values = false, value_parser = any_text())]
    summary: Vec<String>,
    #[command(flatten)]
    problem: EventArgs,
    /// Link URL, optionally followed by a space and the link text (repeatable)
    #[arg(long, value_name = "LINK")]
    link: Vec<String>,
    /// Image URL, optionally followed by a space and a description (repeatable)
    #[arg(long, value_name = "IMAGE")]
    image: Vec<String>,
    /// Deduplication key, also used to resolve the incident [default: generated]
    #[arg(short = 'k', long, value_name = "KEY", value_parser = dedup_key)]
    dedup_key: Option<String>,
    /// Service name or ID, instead of a routing key
    #[arg(long, value_name = "SERVICE", conflicts_with = "routing_key")]
    service: Option<String>,
    #[command(flatten)]
    delivery: DeliveryArgs,
    #[command(flatten)]
    dry: DryRun,
}

const SERVICE_NEEDS_TOKEN: &str = "looking up a service by name requires an API token";

#[derive(Debug, clap::Args)]
pub(crate) struct DeliveryArgs {
    /// Routing key to use instead of the context's
    #[arg(long, value_name = "KEY")]
    pub(crate) routing_key: Option<String>,
    /// Fail instead of spooling the event if the server is unreachable
    #[arg(long)]
    pub(crate) no_spool: bool,
    /// Spool the event without starting a background process to send it [env: PD_NO_BACKGROUND]
    #[arg(long, conflicts_with = "no_spool")]
    pub(crate) no_background: bool,
}

impl DeliveryArgs {
    /// Returns the key from `--routing-key`, falling back to the environment or the context.
    pub(crate) fn routing_key<'a>(&'a self, client: &'a Client) -> Option<&'a str> {
        let default_key = || client.target().routing_key.as_ref().map(|key| key.reveal());
        self.routing_key.as_deref().or_else(default_key)
    }

    pub(crate) fn require_routing_key<'a>(&'a self, client: &'a Client) -> anyhow::Result<&'a str> {
        self.routing_key(client).ok_or_else(|| {
            let hint = if client.target().context.is_some() {
                "pass --routing-key, set PD_ROUTING_KEY, or add `routing_key` to the context"
            } else {
                "pass --routing-key or set PD_ROUTING_KEY; --url and PD_URL do not use a context's routing key"
            };
            CliError::usage("no routing key is set", hint).into()
        })
    }
}

/// Addresses the event to the named service, or to the routing key if no service is named.
///
/// The service is not looked up until the event is sent, so that an unreachable server does not prevent the alert
/// from being spooled.
pub(crate) fn set_destination(
    session: &Session,
    event: &mut Value,
    service: Option<&str>,
    delivery: &DeliveryArgs,
    client: &Client,
) -> anyhow::Result<()> {
    let Some(service) = service else {
        event["routing_key"] = delivery.require_routing_key(client)?.into();
        return Ok(());
    };
    // The event can wait in the spool until the token can be read.
    if !session.has_unreadable_token {
        require_token(client)?;
    }
    event[events::SERVICE_FIELD] = service.into();
    Ok(())
}

/// Fails if there is no API token, which is needed to look up a service by name.
pub(crate) fn require_token(client: &Client) -> Result<(), CliError> {
    let hint = "pass the service's routing key with --routing-key, or set PD_TOKEN";
    if client.target().token.is_some() { Ok(()) } else { Err(CliError::usage(SERVICE_NEEDS_TOKEN, hint)) }
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = if args.service.is_some() {
        session.client_with_optional_token()?
    } else {
        session.client_for_routing_key()?
    };
    let mut event = build_event(session, &args)?;
    set_destination(session, &mut event, args.service.as_deref(), &args.delivery, &client)?;
    if let Some(key) = event["dedup_key"].as_str().filter(|key| is_bare_number(key))
        && session.out.is_text()
    {
        session.out.note(&format!(
            "other commands take `{key}` as an incident number; resolve it with `pd resolve --event {key}`, or use a \
             key such as job-{key}"
        ));
    }
    if let Some(preview) = args.dry.without_check() {
        check_event(session, &client, &event, &args.delivery).await?;
        if let Some(service) = &args.service
            && events::is_disabled(&client, service).await.unwrap_or(false)
        {
            session.out.warn("the service is disabled, so no incident would open; see `pd service enable`");
        }
        let action = format!("trigger {}", escape(&EventHead::from_event(&event).payload.summary));
        return preview.report(session, "event", &event, &action);
    }
    let (exit, response) = send_or_spool(session, &client, event, None, &args.delivery).await?;
    let key = escape(&tolerant::read::<EventResponse>(&response)?.dedup_key.unwrap_or_default());
    let now = session.now();
    if session.out.is_quiet() {
        session.out.text(&key)?;
    } else {
        session.out.object("event", &response, |_| key.clone(), now)?;
    }
    if exit == Exit::Ok && session.out.is_text() {
        let hint = match &args.service {
            _ if session.saw_buffered() => "",
            // The event has been accepted, so a failed lookup must not fail the command.
            Some(service) if events::is_disabled(&client, service).await.unwrap_or(false) => {
                ", but the service is disabled, so no incident opens; see `pd service enable`"
            }
            _ => "; run `pd list` to see the incident",
        };
        session.out.note(&format!("event accepted{hint}"));
    }
    Ok(exit)
}

/// A dry run of [`send_or_spool`]. An unreachable server is not an error, because the event would be spooled.
async fn check_event(
    session: &mut Session,
    client: &Client,
    event: &Value,
    delivery: &DeliveryArgs,
) -> anyhow::Result<()> {
    let checked = async { client.dry_run(events::request(client, event).await?).await };
    match checked.await {
        Err(error) if error.is_unavailable() && !delivery.no_spool => {
            session.out.warn(&format!(
                "{}\nthe event was not checked, and would be spooled",
                escape(&error.to_string())
            ));
            Ok(())
        }
        Err(error) => Err(error.into()),
        Ok(_) => Ok(()),
    }
}

/// Sends an event, after first sending any events that are spooled for the same server. If the new event cannot be
/// sent, it is added to the end of the spool. So is an event with a `lookup`, which the spool carries out later.
pub(crate) async fn send_or_spool(
    session: &mut Session,
    client: &Client,
    event: Value,
    lookup: Option<PendingLookup>,
    delivery: &DeliveryArgs,
) -> anyhow::Result<(Exit, Value)> {
    session.forbids_background_sender = delivery.no_background;
    // A resolve may already have waited for a lookup. Other events may have waited for a job, and date from its end.
    let created_at = if event["event_action"] == "resolve" { session.started_at } else { session.now() };
    let flushed = session.flush(client).await;
    if flushed.retried_later > 0 {
        spool::retry::start(session);
    }
    let id = session.fresh_key();
    let reason = if flushed.can_send() {
        match flushed.skipped_resolves.send_ahead(client, &id, &event, created_at).await {
            Ok(response) => {
                session.record_sent(&event, flushed.skipped_resolves);
                if let Some(lookup) = lookup {
                    spool_lookup(session, client, event, lookup, &id, created_at, delivery).await?;
                }
                return Ok((Exit::Ok, response));
            }
            Err(error) if may_succeed_later(&error) && !delivery.no_spool => escape(&error.to_string()),
            Err(error) => {
                // A team that denies a resolve would not want its routing key to be used instead.
                let is_forbidden = error.is_denied() && event["event_action"] != "trigger";
                if matches!(error, pd_client::Error::Auth { .. })
                    && !is_forbidden
                    && event.get(events::SERVICE_FIELD).is_some()
                {
                    session.out.warn("the event was not sent; to send it without a token, use --routing-key");
                }
                return Err(error.into());
            }
        }
    } else {
        if delivery.no_spool {
            anyhow::bail!(CliError::unreachable("earlier spooled events have not been accepted yet"));
        }
        "earlier events have not been accepted yet".to_owned()
    };
    let key = EventHead::from_event(&event).dedup_key;
    let awaits_token = session.has_unreadable_token && event.get(events::SERVICE_FIELD).is_some();
    session.spool_event(client, event, lookup, &id, created_at).await?;
    let later = if !spool::retry::start(session) {
        "pd will send it when you run `pd spool flush` or any other command that reaches the server"
    } else if awaits_token {
        "pd will send it as soon as the token can be read (check with `pd spool`)"
    } else {
        "pd will send it as soon as the server is reachable (check with `pd spool`)"
    };
    session.out.warn(&format!("{reason}\nthe event is spooled, not yet accepted; {later}"));
    let response =
        EventResponse { status: "spooled".to_owned(), message: reason, dedup_key: key, errors: Vec::new() };
    Ok((Exit::Spooled, serde_json::to_value(response)?))
}

fn may_succeed_later(error: &pd_client::Error) -> bool {
    error.is_unavailable() || matches!(error, pd_client::Error::NoToken)
}

/// Spools a resolve that has reached its routing key, but may have been meant for another service.
async fn spool_lookup(
    session: &mut Session,
    client: &Client,
    event: Value,
    lookup: PendingLookup,
    id: &str,
    created_at: Timestamp,
    delivery: &DeliveryArgs,
) -> anyhow::Result<()> {
    let problem = "the incident could not be looked up; if it is on another service";
    if delivery.no_spool {
        session.out.warn(&format!("{problem}, it stays open"));
        return Ok(());
    }
    let lookup = PendingLookup { is_event_sent: true, ..lookup };
    session.spool_event(client, event, Some(lookup), id, created_at).await?;
    spool::retry::start(session);
    session.out.warn(&format!("{problem}, pd will resolve its alert later (check with `pd spool`)"));
    Ok(())
}

fn build_event(session: &mut Session, args: &Args) -> anyhow::Result<Value> {
    let mut details = args.problem.details();
    let mut summary = args.summary.join(" ");
    if summary == "-" {
        let text = read_program_output();
        let first = text.lines().map(str::trim).find(|line| !line.is_empty()).unwrap_or_default();
        summary = first.chars().take(SUMMARY_CHARS_MAX).collect();
        if text.trim().chars().count() > summary.chars().count() {
            details.entry("text").or_insert_with(|| text.trim_end().into());
        }
        if summary.is_empty() {
            // Still send the alert if the command produced no output.
            summary = format!("Alert from {} (no output)", args.problem.source());
            session.out.warn("standard input is empty; sending the alert anyway");
        }
    }
    if summary.trim().is_empty() {
        anyhow::bail!(CliError::usage("the summary is empty", "describe the problem in one line"));
    }
    let key = args.dedup_key.clone().unwrap_or_else(|| session.fresh_key());
    let at = session.now().to_iso_millis();
    let details = if details.is_empty() { None } else { Some(serde_json::value::to_raw_value(&details)?) };
    let payload = args.problem.payload(&summary, Some(&at), details.as_deref());
    let links = args.link.iter().map(|link| {
        let (href, text) = url_and_text(link);
        Link { href: Some(href.into()), text: text.map(Into::into) }
    });
    let images = args.image.iter().map(|image| {
        let (src, alt) = url_and_text(image);
        Image { src: Some(src.into()), href: None, alt: alt.map(Into::into) }
    });
    let event = Enqueue {
        routing_key: None,
        event_action: Some("trigger".into()),
        dedup_key: Some(key.as_str().into()),
        payload: Some(payload),
        client: Some("pd".into()),
        client_url: None,
        links: Some(links.collect::<Vec<_>>()).filter(|links| !links.is_empty()),
        images: Some(images.collect::<Vec<_>>()).filter(|images| !images.is_empty()),
        pd_assumed: None,
    };
    Ok(serde_json::to_value(&event)?)
}

fn url_and_text(text: &str) -> (&str, Option<&str>) {
    match text.trim().split_once(char::is_whitespace) {
        Some((url, text)) => (url, Some(text.trim())),
        None => (text.trim(), None),
    }
}

/// Validates a dedup key. The Events API allows at most 255 characters.
pub(crate) fn dedup_key(text: &str) -> Result<String, String> {
    match text.chars().count() {
        1..=255 => Ok(text.to_owned()),
        _ => Err("expected 1 to 255 characters".to_owned()),
    }
}

pub(crate) fn json_line(value: &Value) -> String {
    escape_json(&value.to_string())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn link_text_is_optional() {
        assert_eq!(url_and_text("https://x Run  book "), ("https://x", Some("Run  book")));
        assert_eq!(url_and_text("https://x"), ("https://x", None));
    }
}
