//! Requests for the model, each answered by a message.

mod oncall_data;

use std::time::Duration;

pub(super) use oncall_data::load_oncall_data;

use http::Method;
use pd_base::backoff::Backoff;
use pd_base::ids::SharedIds;
use pd_base::kind::Kind;
use pd_client::{Client, Error, Listed, Request};
use pd_wire::rest::alert;
use pd_wire::rest::escalation_policy::EscalationPolicy;
use pd_wire::rest::incident::{IncidentStatus, IncidentUpdate, NewAssignment};
use pd_wire::rest::log_entry::LogEntry;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::undo::Undo;
use pd_wire::rest::user::User;
use serde_json::json;

use super::message::{Message, Outcome};
use super::model::action_queue::{IncidentAction, QueuedAction, Target};
use super::model::data::LogLine;
use super::model::detail::{Alert, LINES};
use super::model::overlay::Assignee;
use super::model::read::Reference;
use super::text::{clean, count};

/// Maximum number of alerts loaded for an incident.
const ALERTS: usize = 100;
/// Maximum number of users, and of policies, to choose from.
const PEOPLE: usize = 500;
/// Pauses before an action is sent again, and before a new connection.
pub(super) const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// The latest lines of a timeline, in chronological order.
pub(super) async fn timeline(client: Client, number: u64, id: String) -> Message {
    let request = Request::get(format!("/incidents/{id}/log_entries"));
    let result = client.list(&request, LINES).await;
    let read = |listed: Listed<LogEntry>| {
        let mut lines: Vec<_> = listed.items.iter().filter_map(|entry| LogLine::read(entry)).collect();
        // They come newest first; lines of the same second keep their order.
        lines.reverse();
        lines.sort_by_key(|line| line.at);
        for line in &mut lines {
            line.number = Some(number);
        }
        lines
    };
    Message::Timeline { number, result: result.map(read).map_err(|error| error.to_string()) }
}

pub(super) async fn alerts(client: Client, number: u64, id: String) -> Message {
    let request = Request::get(format!("/incidents/{id}/alerts"));
    let result = client.list(&request, ALERTS).await;
    let read = |listed: Listed<alert::Alert>| listed.items.iter().map(|alert| Alert::read(alert)).collect();
    Message::Alerts { number, result: result.map(read).map_err(|error| error.to_string()) }
}

/// Users and policies that incidents can be assigned to.
pub(super) async fn assignees(client: Client) -> Message {
    Message::Assignees(list_assignees(&client).await.map_err(|error| error.to_string()))
}

async fn list_assignees(client: &Client) -> Result<Vec<Assignee>, Error> {
    let users = client.list::<User>(&Request::get("/users"), PEOPLE).await?.items;
    let policies =
        client.list::<EscalationPolicy>(&Request::get("/escalation_policies"), PEOPLE).await?.items;
    let users = users.iter().map(|user| Assignee::User(Reference::named(&user.head, &user.name)));
    let policies =
        policies.iter().map(|policy| Assignee::Policy(Reference::named(&policy.head, &policy.name)));
    Ok(users.chain(policies).collect())
}

/// Sends an action to the server.
pub(super) async fn send_action(client: Client, ids: SharedIds, act: QueuedAction) -> Message {
    let outcome = match perform(&client, &act).await {
        Ok(said) => Outcome::Done(said),
        Err(error) if error.is_unavailable() => {
            let again_in = BACKOFF.after(act.tries).next_pause(&*ids);
            Outcome::Unreachable { reason: error.to_string(), again_in }
        }
        Err(error) => Outcome::Failed(error.to_string()),
    };
    Message::ActionResult { ticket: act.ticket, outcome }
}

/// Sends it with its idempotency key: however often it is sent, it is done once.
async fn perform(client: &Client, act: &QueuedAction) -> Result<Option<String>, Error> {
    let refer = |id: &str| json!({"id": id, "type": "incident_reference"});
    let put = |change: &dyn Fn(&Target) -> IncidentUpdate| {
        let one = |target: &Target| IncidentUpdate {
            id: Some(target.id.clone()),
            kind: Some("incident_reference".to_owned()),
            ..change(target)
        };
        let incidents: Vec<_> = act.targets.iter().map(one).collect();
        Request::command(Method::PUT, "/incidents", json!({ "incidents": incidents }))
    };
    let rest = IncidentUpdate::default;
    // `if_open` skips incidents that are resolved by now, instead of rejecting the whole request.
    let set = |status| put(&|_| IncidentUpdate { status: Some(status), if_open: true, ..rest() });
    let request = match &act.action {
        IncidentAction::Acknowledge => set(IncidentStatus::Acknowledged),
        IncidentAction::Resolve => set(IncidentStatus::Resolved),
        IncidentAction::Escalate => {
            put(&|target| IncidentUpdate { escalation_level: Some(target.level.saturating_add(1)), ..rest() })
        }
        IncidentAction::AssignUsers(users) => {
            let assign =
                |user: &Reference| NewAssignment { assignee: ReferenceInput::new(Kind::User, &user.id) };
            put(&|_| IncidentUpdate { assignments: Some(users.iter().map(assign).collect()), ..rest() })
        }
        IncidentAction::AssignPolicy(policy) => {
            let policy = ReferenceInput::new(Kind::Policy, &policy.id);
            put(&|_| IncidentUpdate { escalation_policy: Some(policy.clone()), ..rest() })
        }
        IncidentAction::Snooze(seconds) => {
            let all: Vec<_> = act.targets.iter().map(|it| refer(&it.id)).collect();
            let body = json!({"duration": seconds, "incidents": all, "if_open": true});
            Request::command(Method::POST, "/incidents/snooze", body)
        }
        IncidentAction::Merge(into) => {
            let all: Vec<_> = act.targets.iter().map(|it| refer(&it.id)).collect();
            let path = format!("/incidents/{}/merge", into.id);
            Request::command(Method::PUT, path, json!({"source_incidents": all}))
        }
        IncidentAction::Note(content) => return note(client, act, content).await.map(|()| None),
        IncidentAction::Undo => return undo(client, act).await.map(Some),
    };
    client.send(&request.with_key(act.key.clone())).await?;
    Ok(None)
}

/// Adds the same note to each incident.
async fn note(client: &Client, act: &QueuedAction, content: &str) -> Result<(), Error> {
    let body = json!({"note": {"content": content}});
    for target in &act.targets {
        let path = format!("/incidents/{}/notes", target.id);
        let request = Request::command(Method::POST, path, body.clone());
        client.send(&request.with_key(format!("{}-{}", act.key, target.number))).await?;
    }
    Ok(())
}

/// Undoes the last action; returns what the server did.
async fn undo(client: &Client, act: &QueuedAction) -> Result<String, Error> {
    let request = Request::command(Method::POST, "/undo", json!({})).with_key(act.key.clone());
    let undo = client.one::<Undo>(&request).await?;
    Ok(undone(&undo))
}

/// `undid acknowledge of #12, #13`, and which incidents were left as they are, with the reason.
fn undone(undo: &Undo) -> String {
    let action = clean(&undo.action).replace('_', " ");
    let restored: Vec<_> = undo.incidents.iter().map(|incident| short(incident.name())).collect();
    let of = match restored.len() {
        0 => String::new(),
        1..=3 => format!(" of {}", restored.join(", ")),
        many => format!(" of {}", count(many, "incident")),
    };
    let left: Vec<_> = undo
        .left
        .iter()
        .map(|left| format!("{} as it is: {}", short(left.incident.name()), clean(&left.reason)))
        .collect();
    let left = match left.as_slice() {
        [] => String::new(),
        [one] => format!("; left {one}"),
        [one, rest @ ..] => format!("; left {one}; and {} more", rest.len()),
    };
    if restored.is_empty() && !left.is_empty() {
        return format!("undid nothing{left}");
    }
    format!("undid {action}{of}{left}")
}

/// `#12` of `[#12] disk full`.
fn short(summary: &str) -> String {
    clean(summary.strip_prefix('[').and_then(|rest| rest.split(']').next()).unwrap_or(summary))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn says_what_an_undo_came_to() {
        let incident = |n: u64| json!({"summary": format!("[#{n}] disk full")});
        let left = |n| json!({"incident": incident(n), "reason": "bob has acted on it since"});
        for (incidents, left, expected) in [
            (vec![incident(1), incident(2)], vec![], "undid acknowledge of #1, #2"),
            (vec![incident(1); 5], vec![], "undid acknowledge of 5 incidents"),
            (
                vec![incident(1)],
                vec![left(2)],
                "undid acknowledge of #1; left #2 as it is: bob has acted on it since",
            ),
            (
                vec![],
                vec![left(2), left(3)],
                "undid nothing; left #2 as it is: bob has acted on it since; and 1 more",
            ),
        ] {
            let undo = json!({"action": "acknowledge", "incidents": incidents, "left": left});
            assert_eq!(undone(&crate::tests::wire(&undo)), expected);
        }
    }
}
