//! `pd responder`: requests responders for an incident, and answers such requests.

use http::Method;
use pd_base::kind::Kind;
use pd_client::Client;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::responder::{NewTarget, RequestCancel, RequestCreate, RequestReply, ResponderRequest};
use serde_json::json;

use super::view;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::lookup;
use crate::output::escape;
use crate::session::{Session, find_incident};

/// Request responders, or answer a request
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: Command,
}

const ADD: &str = "\
Examples:
  $ pd responder add 12 --user bob -m 'the replica does not catch up'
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
    /// Request responders, who are paged in addition to the escalation
    #[command(after_long_help = ADD)]
    Add {
        /// Its number, id or dedup key
        #[arg(value_name = "INCIDENT")]
        incident: String,
        /// A user, by name, e-mail address or id, or `me`; may be given several times
        #[arg(long, value_name = "USER", required_unless_present = "policy")]
        user: Vec<String>,
        /// Escalation policy whose first level is requested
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
    /// Cancel unanswered responder requests
    #[command(after_long_help = CANCEL)]
    Cancel {
        #[command(flatten)]
        incident: Subject,
        /// Only requests to this user; may be given several times
        #[arg(long, value_name = "USER")]
        user: Vec<String>,
    },
}

#[derive(Debug, clap::Args)]
struct Subject {
    /// Its number, id or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    #[command(flatten)]
    dry: DryRun,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let (name, dry) = match &args.what {
        Command::Add { incident, dry, .. } => (incident, *dry),
        Command::Join(subject) | Command::Decline(subject) | Command::Cancel { incident: subject, .. } => {
            (&subject.incident, subject.dry)
        }
    };
    let incident = find_incident(&client, name.clone()).await?;
    let reply = |state: &str, verb: &str| {
        let body = json!(RequestReply { state: state.to_owned() });
        (Method::PUT, "/reply", body, format!("{verb} the responder request for"))
    };
    let (method, path, body, what) = match args.what {
        Command::Add { user, policy, message, .. } => {
            let responder_request_targets = targets(&client, &user, &policy).await?;
            let body =
                RequestCreate { requester_id: None, message: Some(message), responder_request_targets };
            let what = format!("ask {} to help with", escape(&[user, policy].concat().join(", ")));
            (Method::POST, "", json!(body), what)
        }
        Command::Join(_) => reply("joined", "accept"),
        Command::Decline(_) => reply("declined", "decline"),
        Command::Cancel { user, .. } => {
            let body = RequestCancel { responder_request_targets: targets(&client, &user, &[]).await? };
            let what = match user.as_slice() {
                [] => "cancel every unanswered responder request for".to_owned(),
                users => format!("cancel the responder requests to {} for", escape(&users.join(", "))),
            };
            (Method::PUT, "/cancel", json!(body), what)
        }
    };
    let what = format!("{what} {}", view::headline(&incident));
    if let Some(exit) = dry.report(session, "responder_request", &body, &what)? {
        return Ok(exit);
    }
    let path = format!("/incidents/{}/responder_requests{path}", incident.head.id);
    let request = client.submit::<ResponderRequest>(method, &path, body).await?;
    let now = session.now();
    session.out.object("responder_request", &request, |_| describe(&incident, &request), now)?;
    Ok(Exit::Ok)
}

async fn targets(client: &Client, users: &[String], policies: &[String]) -> anyhow::Result<Vec<NewTarget>> {
    let mut targets = Vec::new();
    for (kind, names) in [(Kind::User, users), (Kind::Policy, policies)] {
        for id in lookup::ids(client, kind, names).await? {
            targets.push(NewTarget { responder_request_target: ReferenceInput::new(kind, id) });
        }
    }
    Ok(targets)
}

fn describe(incident: &Incident, request: &ResponderRequest) -> String {
    let mut told = format!("{}\n", view::headline(incident));
    for target in &request.responder_request_targets {
        for responder in &target.responder_request_target.incidents_responders {
            told += &format!("  {}: {}\n", escape(responder.user.name()), escape(&responder.state));
        }
    }
    told
}
