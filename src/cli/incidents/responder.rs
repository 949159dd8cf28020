//! `pd responder`: requests responders for an incident, and answers such requests.

use http::Method;
use pd_base::kind::Kind;
use pd_client::incidents;
use serde_json::{Value, json};

use super::view::{self, items, text};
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
    Join(Incident),
    /// Decline a responder request
    #[command(after_long_help = DECLINE)]
    Decline(Incident),
    /// Cancel unanswered responder requests
    #[command(after_long_help = CANCEL)]
    Cancel {
        #[command(flatten)]
        incident: Incident,
        /// Only requests to this user; may be given several times
        #[arg(long, value_name = "USER")]
        user: Vec<String>,
    },
}

#[derive(Debug, clap::Args)]
struct Incident {
    /// Its number, id or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    #[command(flatten)]
    dry: DryRun,
}

struct ResponderCommand {
    incident: String,
    method: Method,
    /// Relative to the incident's `responder_requests`.
    path: &'static str,
    body: Value,
    users: Vec<String>,
    policies: Vec<String>,
    /// For `--dry-run`; the incident follows.
    description: String,
    dry: DryRun,
}

impl Command {
    fn into_command(self) -> ResponderCommand {
        match self {
            Self::Add { incident, user, policy, message, dry } => ResponderCommand {
                incident,
                method: Method::POST,
                path: "",
                body: json!({ "message": message }),
                description: format!(
                    "ask {} to help with",
                    escape(&[&user[..], &policy[..]].concat().join(", "))
                ),
                users: user,
                policies: policy,
                dry,
            },
            Self::Join(it) => it.into_reply("joined", "accept the responder request for"),
            Self::Decline(it) => it.into_reply("declined", "decline the responder request for"),
            Self::Cancel { incident: Incident { incident, dry }, user } => ResponderCommand {
                incident,
                method: Method::PUT,
                path: "/cancel",
                body: json!({}),
                description: match user.as_slice() {
                    [] => "cancel every unanswered responder request for".to_owned(),
                    users => format!("cancel the responder requests to {} for", escape(&users.join(", "))),
                },
                users: user,
                policies: vec![],
                dry,
            },
        }
    }
}

impl Incident {
    fn into_reply(self, state: &str, what: &str) -> ResponderCommand {
        ResponderCommand {
            incident: self.incident,
            method: Method::PUT,
            path: REPLY_PATH,
            body: json!({ "state": state }),
            users: vec![],
            policies: vec![],
            description: what.to_owned(),
            dry: self.dry,
        }
    }
}

/// The path of an answer, which names no user: it comes from the token's own.
const REPLY_PATH: &str = "/reply";

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let ResponderCommand { incident: of, method, path, mut body, users, policies, description: what, dry } =
        args.what.into_command();
    let incident = find_incident(&client, of).await?;
    if path != REPLY_PATH {
        let mut targets = Vec::new();
        for (kind, named) in [(Kind::User, &users), (Kind::Policy, &policies)] {
            for id in lookup::ids(&client, kind, named).await? {
                targets.push(json!({"responder_request_target": lookup::reference(kind, id)}));
            }
        }
        body["responder_request_targets"] = Value::Array(targets);
    }
    let what = format!("{what} {}", view::headline(&incident));
    if let Some(exit) = dry.report(session, "responder_request", &body, &what)? {
        return Ok(exit);
    }
    let path = format!("/incidents/{}/responder_requests{path}", text(&incident["id"]));
    let request = incidents::submit(&client, method, &path, body, "responder_request").await?;
    let now = session.now();
    session.out.object("responder_request", &request, |_| describe(&incident, &request), now)?;
    Ok(Exit::Ok)
}

fn describe(incident: &Value, request: &Value) -> String {
    let mut told = format!("{}\n", view::headline(incident));
    for target in items(&request["responder_request_targets"]) {
        for responder in items(&target["responder_request_target"]["incidents_responders"]) {
            let (who, state) = (text(&responder["user"]["summary"]), text(&responder["state"]));
            told += &format!("  {}: {}\n", escape(who), escape(state));
        }
    }
    told
}
