//! `pd responder`: requests responders for an incident, and replies to those requests.

use pd_base::encoding::shell_quote;
use pd_base::kind::Kind;
use pd_client::Client;
use pd_client::Request;
use pd_wire::endpoints;
use pd_wire::rest::incident::{Incident, IncidentStatus};
use pd_wire::rest::reference::{Reference, ReferenceInput};
use pd_wire::rest::responder::CancelTarget;
use pd_wire::rest::responder::{
    NewTarget, RequestCancel, RequestCreate, RequestReply, Responder, ResponderRequest,
};

use super::{notified, view};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::escape;
use crate::session::{Session, find_incident};

/// Request responders, or reply to a request
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    what: Command,
}

const ADD: &str = "\
Examples:
  $ pd responder add 12 bob cleo -m 'the replica is not catching up'
  $ pd responder add 12 --policy database";
const JOIN: &str = "\
Examples:
  $ pd responder join 12";
const DECLINE: &str = "\
Examples:
  $ pd responder decline 12";
const CANCEL: &str = "\
Examples:
  $ pd responder cancel 12
  $ pd responder cancel 12 --user bob";

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Request additional responders; escalation continues as usual
    #[command(after_long_help = ADD)]
    Add {
        /// Incident number, ID or dedup key
        #[arg(value_name = "INCIDENT")]
        incident: String,
        /// Users to request: name, email, ID or `me`
        #[arg(value_name = "USER", required_unless_present_any = ["user", "policy"])]
        users: Vec<String>,
        /// User to request, as an option (repeatable)
        #[arg(long, value_name = "USER")]
        user: Vec<String>,
        /// Request the first level of this escalation policy
        #[arg(long, value_name = "POLICY")]
        policy: Vec<String>,
        /// Message to the responders
        #[arg(short, long, value_name = "TEXT", default_value = "")]
        message: String,
        #[command(flatten)]
        dry: DryRun,
    },
    /// Accept a responder request
    #[command(after_long_help = JOIN)]
    Join(Subject),
    /// Decline a responder request
    #[command(after_long_help = DECLINE)]
    Decline(Subject),
    /// Cancel pending responder requests
    #[command(after_long_help = CANCEL)]
    Cancel {
        #[command(flatten)]
        incident: Subject,
        /// Only cancel requests to this user (repeatable)
        #[arg(long, value_name = "USER")]
        user: Vec<String>,
    },
}

#[derive(Debug, clap::Args)]
struct Subject {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    #[command(flatten)]
    dry: DryRun,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let (name, dry) = match &args.what {
        Command::Add { incident, dry, .. } => (incident, *dry),
        Command::Join(subject) | Command::Decline(subject) | Command::Cancel { incident: subject, .. } => {
            (&subject.incident, subject.dry)
        }
    };
    let incident = find_incident(&client, name.clone()).await?;
    let reply = |state: &str, verb: &str| {
        let body = RequestReply { state: state.to_owned() };
        (
            Request::from(&endpoints::REPLY_TO_RESPONDER_REQUEST.send_to(&incident.head.id, body)),
            format!("{verb} the responder request for"),
        )
    };
    let mut requested = Vec::new();
    let (call, action) = match &args.what {
        Command::Add { users, user, policy, message, .. } => {
            requested = find_users(&client, &[users.as_slice(), user].concat()).await?;
            let policies = lookup::references(&client, Kind::Policy, policy).await?;
            let responder_request_targets =
                targets(Kind::User, &requested).chain(targets(Kind::Policy, &policies)).collect();
            let body = RequestCreate {
                requester_id: None,
                message: Some(message.clone()),
                responder_request_targets,
            };
            let action = format!("ask {} to help with", notified::names(requested.iter().chain(&policies)));
            (Request::from(&endpoints::REQUEST_RESPONDERS.send_to(&incident.head.id, body)), action)
        }
        Command::Join(_) => reply("joined", "accept"),
        Command::Decline(_) => reply("declined", "decline"),
        Command::Cancel { user, .. } => {
            let users = lookup::references(&client, Kind::User, user).await?;
            if !client.target().is_pagerduty() {
                check_requested(&incident, &users)?;
            }
            let body = RequestCancel {
                responder_request_targets: targets(Kind::User, &users).map(CancelTarget::Nested).collect(),
            };
            let action = match users.as_slice() {
                [] => "cancel all pending responder requests for".to_owned(),
                users => format!("cancel the responder requests to {} for", notified::names(users)),
            };
            (Request::from(&endpoints::CANCEL_RESPONDER_REQUEST.send_to(&incident.head.id, body)), action)
        }
    };
    let action = format!("{action} {}", view::headline(&incident));
    if let Some(preview) = dry.check(&client, call.clone()).await? {
        return preview.report(session, "responder_request", &call.body, &action);
    }
    let request =
        client.one_at::<ResponderRequest>(&call.with_key(client.fresh_key()), "responder_request").await?;

    // The response holds the incident's latest responder request. If this call changed nothing, that request is
    // from an earlier call.
    let mut text = describe_request(&incident, &request);
    if session.out.is_prose()
        && !client.target().is_pagerduty()
        && let Ok(after) = client.incident(&incident.head.id).await
    {
        text = match args.what {
            Command::Add { .. } => describe_added(session, &client, &incident, &after, &requested).await,
            Command::Join(_) | Command::Decline(_) | Command::Cancel { .. } => {
                describe_replies(&incident, &after)
            }
        };
    }
    session.out.object("responder_request", &request, |_| text, session.now())?;
    Ok(Exit::Ok)
}

/// Looks up the users to request. `pd page` accepts `team/NAME`, so people try it here as well.
async fn find_users(client: &Client, names: &[String]) -> anyhow::Result<Vec<Reference>> {
    let users = lookup::references(client, Kind::User, names).await;
    if users.as_ref().is_err_and(lookup::is_not_found)
        && let Some(team) = names.iter().find_map(|name| name.strip_prefix("team/"))
    {
        let hint =
            format!("pass --policy with one from `pd policy list --team {}`", escape(&shell_quote(team)));
        anyhow::bail!(CliError::not_found("a responder must be a user or an escalation policy", hint));
    }
    users
}

/// Fails if there is no request to cancel. The server would reject the call too, but would name only IDs.
fn check_requested(incident: &Incident, users: &[Reference]) -> Result<(), CliError> {
    // The server reports that the incident is resolved, which is the more useful error.
    if incident.status == IncidentStatus::Resolved {
        return Ok(());
    }
    let responders = &incident.incidents_responders;
    let number = view::number(incident);
    let missing = users.iter().find(|user| !responders.iter().any(|responder| responder.user.id == user.id));
    let message = match missing {
        Some(user) => format!("{} was not asked to help with {number}", escape(user.name())),
        None if responders.is_empty() => format!("nobody was asked to help with {number}"),
        None => return Ok(()),
    };
    Err(CliError::not_found(
        message,
        format!("run `pd show {}` to see the responders", incident.incident_number),
    ))
}

/// Returns the responders who are new or whose state has changed.
pub(super) fn changed<'a>(before: &Incident, after: &'a Incident) -> Vec<&'a Responder> {
    let is_known = |responder: &Responder| {
        let mut known = before.incidents_responders.iter();
        known.any(|known| known.user.id == responder.user.id && known.state == responder.state)
    };
    after.incidents_responders.iter().filter(|responder| !is_known(responder)).collect()
}

fn targets(kind: Kind, references: &[Reference]) -> impl Iterator<Item = NewTarget> {
    references
        .iter()
        .map(move |target| NewTarget { responder_request_target: ReferenceInput::new(kind, &target.id) })
}

async fn describe_added(
    session: &mut Session,
    client: &Client,
    before: &Incident,
    after: &Incident,
    requested: &[Reference],
) -> String {
    let headline = view::headline(after);
    let added = changed(before, after);
    let was_added = |id: &str| added.iter().any(|responder| responder.user.id == id);
    let mut lines = Vec::new();
    if added.is_empty() {
        lines.push(format!("{headline}: everyone was already asked; nothing changed"));
    } else {
        let names = notified::names(added.iter().map(|responder| &responder.user));
        lines.push(format!("asked {names} to help with {headline}"));
        let summary = notified::summary(client, after).await.unwrap_or_default();
        let recipients = summary.page_recipients.only(was_added);
        view::warn_unreachable(session, &recipients);
        if !recipients.is_empty() {
            lines.push(format!("  paging {}", escape(&recipients.describe(notified::NAMES_MAX))));
        }
    }
    for responder in &after.incidents_responders {
        if requested.iter().any(|user| user.id == responder.user.id) && !was_added(&responder.user.id) {
            let reason =
                if responder.state == "joined" { "already joined" } else { "already asked, no reply yet" };
            lines.push(format!("  skipped {}: {reason}", escape(responder.user.name())));
        }
    }
    lines.join("\n")
}

fn describe_replies(before: &Incident, after: &Incident) -> String {
    let headline = view::headline(after);
    let describe = |responder: &Responder| {
        let name = escape(responder.user.name());
        match responder.state.as_str() {
            "joined" => format!("{name} joined {headline}"),
            "declined" => format!("{name} declined to help with {headline}"),
            "cancelled" => format!("canceled the request to {name} for {headline}"),
            state => format!("{name}: {} on {headline}", escape(state)),
        }
    };
    let mut lines: Vec<_> = changed(before, after).into_iter().map(describe).collect();
    if before.status == IncidentStatus::Acknowledged && after.status == IncidentStatus::Triggered {
        lines.push("  the incident is no longer acknowledged, and is paging again".to_owned());
    }
    if lines.is_empty() { format!("{headline}: nothing changed") } else { lines.join("\n") }
}

fn describe_request(incident: &Incident, request: &ResponderRequest) -> String {
    let mut text = format!("{}\n", view::headline(incident));
    for target in &request.responder_request_targets {
        for responder in &target.responder_request_target.incidents_responders {
            text += &format!("  {}: {}\n", escape(responder.user.name()), escape(&responder.state));
        }
    }
    text
}
