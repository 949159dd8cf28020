//! `pd update` and `pd subscribe`: status updates for the subscribers of an incident.

use http::Method;
use pd_base::kind::Kind;
use pd_client::Request;
use pd_wire::rest::status_update::{StatusUpdate, StatusUpdateCreate, Subscriber, Subscribers};
use serde::de::IgnoredAny;
use serde_json::json;

use super::subscriptions;
use super::view;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::escape;
use crate::session::{Session, find_incident, read_stdin};

const UPDATE: &str = "\
Examples:
  $ pd update 12 'orders are slow; we have found the cause' --subject Shop
  $ pd update 12 -";

/// Send a status update to subscribers
#[derive(Debug, clap::Args)]
#[command(after_long_help = UPDATE)]
pub(crate) struct Update {
    /// Its number, id or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// Text; `-` reads it from standard input
    #[arg(value_name = "TEXT")]
    text: String,
    /// Subject
    #[arg(long, value_name = "TEXT", default_value = "")]
    subject: String,
    #[command(flatten)]
    dry: DryRun,
}

pub(crate) async fn update(session: &mut Session, args: Update) -> anyhow::Result<Exit> {
    let message = if args.text == "-" { read_stdin()? } else { args.text };
    let message = message.trim();
    if message.is_empty() {
        anyhow::bail!(CliError::usage("the status update is empty", "write something"));
    }
    let client = session.client().await?;
    let incident = find_incident(&client, args.incident).await?;
    let path = format!("/incidents/{}/status_updates", incident.head.id);
    let body = StatusUpdateCreate { message: message.to_owned(), subject: Some(args.subject) };
    let what = format!("send a status update to the subscribers of {}", view::headline(&incident));
    if let Some(exit) = args.dry.report(session, "status_update", &body, &what)? {
        return Ok(exit);
    }
    let update = client.submit::<StatusUpdate>(Method::POST, &path, json!(body)).await?;
    let now = session.now();
    let describe =
        |_: &_| format!("sent a status update to the subscribers of {}", view::headline(&incident));
    session.out.object("status_update", &update, describe, now)?;
    Ok(Exit::Ok)
}

const SUBSCRIBE: &str = "\
Examples:
  $ pd subscribe 12 --user boss@example.org
  $ pd subscribe 12 --user boss@example.org --remove

  From now on, for all incidents of a service or a team:
  $ pd subscribe --service shop --user support@example.org

  The weekly report by mail, and what you subscribe to:
  $ pd subscribe --report --team platform
  $ pd subscribe --list";

/// Subscribe to status updates or the weekly report
#[derive(Debug, clap::Args)]
#[command(after_long_help = SUBSCRIBE)]
pub(crate) struct Subscribe {
    /// Its number, id or dedup key
    #[arg(value_name = "INCIDENT", required_unless_present = "Standing", conflicts_with = "Standing")]
    incident: Option<String>,
    #[command(flatten)]
    standing: subscriptions::Standing,
    /// A user, by name, e-mail address or id, or `me`; may be given several times
    #[arg(long, value_name = "USER", default_value = "me")]
    user: Vec<String>,
    /// Unsubscribe instead
    #[arg(long)]
    remove: bool,
    #[command(flatten)]
    dry: DryRun,
}

pub(crate) async fn subscribe(session: &mut Session, args: Subscribe) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let users = lookup::ids(&client, Kind::User, &args.user).await?;
    let Some(incident) = args.incident else {
        return args.standing.run(session, &client, &users, args.remove, args.dry).await;
    };
    let incident = find_incident(&client, incident).await?;
    let subscriber = |id| Subscriber { subscriber_id: id, subscriber_type: "user".to_owned(), summary: None };
    let (part, name, verb, to) = if args.remove {
        ("unsubscribe", "deleted_count", "unsubscribe", "from")
    } else {
        ("subscribers", "subscriptions", "subscribe", "to")
    };
    let (who, headline) = (escape(&args.user.join(", ")), view::headline(&incident));
    let path = format!("/incidents/{}/status_updates/{part}", incident.head.id);
    let body = Subscribers { subscribers: users.into_iter().map(subscriber).collect() };
    let what = format!("{verb} {who} {to} {headline}");
    if let Some(exit) = args.dry.report(session, "subscription", &body, &what)? {
        return Ok(exit);
    }
    let request = Request::command(Method::POST, path, json!(body)).with_key(client.fresh_key());
    let came = client.one_at::<IgnoredAny>(&request, name).await?;
    let now = session.now();
    session.out.object("subscription", &came, |_| format!("{who} {verb}d {to} {headline}"), now)?;
    Ok(Exit::Ok)
}
