//! `pd update` and `pd subscribe`: send status updates and manage an incident's subscribers.

use pd_base::kind::Kind;
use pd_client::{Client, Request};
use pd_wire::endpoints;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::reference::Reference;
use pd_wire::rest::status_update::{StatusUpdateCreate, Subscriber, Subscribers};
use serde::de::IgnoredAny;

use super::{message_option, notified, subscriptions, view};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::escape;
use crate::session::{Session, find_incident};

const UPDATE: &str = "\
Examples:
  $ pd update 12 'orders are slow; we have found the cause' --subject Shop
  $ pd update 12 -";

/// Send a status update to subscribers and team channels
#[derive(Debug, clap::Args)]
#[command(after_long_help = UPDATE)]
pub struct Update {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// Update text; `-` reads standard input
    #[arg(value_name = "TEXT", required_unless_present = "message")]
    text: Vec<String>,
    /// Update text, as an option
    #[arg(short, long, value_name = "TEXT")]
    message: Option<String>,
    /// Subject line
    #[arg(long, value_name = "TEXT", default_value = "")]
    subject: String,
    #[command(flatten)]
    dry: DryRun,
}

pub async fn update(session: &mut Session, args: Update) -> anyhow::Result<Exit> {
    let message = message_option::text(args.message, &args.text)?;
    let message = message.trim();
    if message.is_empty() {
        anyhow::bail!(CliError::usage("the status update is empty", "enter the text of the update"));
    }
    let client = session.client().await?;
    let incident = find_incident(&client, args.incident).await?;
    let body = StatusUpdateCreate { message: message.to_owned(), subject: Some(args.subject) };
    view::warn_if_merged(session, &incident);
    let call = endpoints::CREATE_STATUS_UPDATE.send_to(&incident.head.id, body.clone());
    if let Some(preview) = args.dry.check(&client, &call).await? {
        let mut action = format!("post a status update on {}", view::headline(&incident));
        if let Some(summary) = notified::summary(&client, &incident).await {
            view::warn_unreachable(session, &summary.audience);
            let audience = escape(&summary.audience.describe(notified::NAMES_MAX));
            action += &format!("\nand notify {}", if audience.is_empty() { "nobody" } else { &audience });
        }
        return preview.report(session, "status_update", &body, &action);
    }
    let update = client.submit(call).await?;
    let now = session.now();
    let mut result = format!("posted a status update on {}", view::headline(&incident));
    if let Some(recipients) = update.recipients.as_ref().filter(|recipients| !recipients.is_empty()) {
        result += &format!("\nnotifying {}", escape(&recipients.describe(notified::NAMES_MAX)));
    }
    session.out.object("status_update", &update, |_| result, now)?;
    if let Some(recipients) = &update.recipients {
        view::warn_unreachable(session, recipients);
        if recipients.is_empty() {
            session.out.warn(&format!("nobody was notified; {}", next_step(&client, &incident).await));
        }
    }
    Ok(Exit::Ok)
}

/// Suggests how to reach someone after a status update that had no recipients.
async fn next_step(client: &Client, incident: &Incident) -> String {
    // A merge moves the subscribers to the target incident.
    if let Some(into) = incident.resolve_reason.as_ref().and_then(|reason| reason.incident.as_ref())
        && let Ok(target) = client.incident(&into.id).await
    {
        let number = target.incident_number;
        return format!("post the update on #{number} with `pd update {number} TEXT`");
    }
    format!("add subscribers with `pd subscribe {} --user USER`", incident.incident_number)
}

const SUBSCRIBE: &str = "\
Examples:
  $ pd subscribe 12 --user boss@example.org
  $ pd subscribe 12 --user boss@example.org --remove

  Subscribe to all future incidents for a service or team:
  $ pd subscribe --service shop --user support@example.org

  Get the weekly report by email, and list your subscriptions:
  $ pd subscribe --report --team platform
  $ pd subscribe --list";

/// Subscribe to status updates or the weekly report
#[derive(Debug, clap::Args)]
#[command(after_long_help = SUBSCRIBE)]
pub struct Subscribe {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT", required_unless_present = "Standing", conflicts_with = "Standing")]
    incident: Option<String>,
    #[command(flatten)]
    standing: subscriptions::Standing,
    /// User to subscribe: name, email, ID or `me` (repeatable)
    #[arg(long, value_name = "USER", default_value = "me")]
    user: Vec<String>,
    /// Unsubscribe instead
    #[arg(long)]
    remove: bool,
    #[command(flatten)]
    dry: DryRun,
}

pub async fn subscribe(session: &mut Session, args: Subscribe) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let users = lookup::references(&client, Kind::User, &args.user).await?;
    let ids: Vec<_> = users.iter().map(|user| user.id.clone()).collect();
    let Some(incident) = args.incident else {
        return args.standing.run(session, &client, &ids, args.remove, args.dry).await;
    };
    let incident = find_incident(&client, incident).await?;
    let subscriber = |id| Subscriber { subscriber_id: id, subscriber_type: "user".to_owned(), summary: None };
    let (name, verb, preposition) = if args.remove {
        ("deleted_count", "unsubscribe", "from")
    } else {
        ("subscriptions", "subscribe", "to")
    };
    let headline = view::headline(&incident);

    let body = Subscribers { subscribers: ids.into_iter().map(subscriber).collect() };
    let action = format!("{verb} {} {preposition} {headline}", notified::names(&users));
    let request = if args.remove {
        Request::from(&endpoints::REMOVE_SUBSCRIBERS.send_to(&incident.head.id, body.clone()))
    } else {
        Request::from(&endpoints::ADD_SUBSCRIBERS.send_to(&incident.head.id, body.clone()))
    };
    if let Some(preview) = args.dry.check(&client, request.clone()).await? {
        return preview.report(session, "subscription", &body, &action);
    }
    let request = request.with_key(client.fresh_key());
    let before = notified::subscribers(&client, &incident).await;
    let response = client.one_at::<IgnoredAny>(&request, name).await?;

    let is_changed = |user: &&Reference| {
        before
            .as_ref()
            .is_none_or(|before| before.iter().any(|known| known.subscriber_id == user.id) == args.remove)
    };
    let (changed, unchanged): (Vec<_>, Vec<_>) = users.iter().partition(is_changed);
    let mut lines = Vec::new();
    if !changed.is_empty() {
        lines.push(format!("{verb}d {} {preposition} {headline}", notified::names(changed)));
    }
    if !unchanged.is_empty() {
        let state = if args.remove { "not" } else { "already" };
        lines.push(format!(
            "{}: {state} subscribed to {headline}; nothing changed",
            notified::names(unchanged)
        ));
    }
    session.out.object("subscription", &response, |_| lines.join("\n"), session.now())?;
    if !args.remove
        && let Some(summary) = notified::summary(&client, &incident).await
    {
        let named = summary.audience.only(|id| users.iter().any(|user| user.id == id));
        view::warn_unreachable(session, &named);
    }
    Ok(Exit::Ok)
}
