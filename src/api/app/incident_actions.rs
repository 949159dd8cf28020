//! The forms about incidents, each as a request to the REST API.

use http::Method;
use pd_domain::access::Access::Respond;
use pd_domain::id::UserId;
use pd_wire::rest::envelope::{Many, One};
use pd_wire::rest::incident::Incident;
use pd_wire::rest::undo::Undo;
use serde_json::{Value, json};
use strum::EnumString;

use super::frame::Done;
use super::visit::Visit;
use crate::rest::error::{Error, Reply};
use crate::rest::query::Query;
use crate::routes::{Routes, SelfService};

/// As many as one request may change.
pub(super) const CHOSEN_MAX: usize = crate::incidents::MANY_MAX;
const SNOOZE_MINUTES: u64 = 60;

pub(super) fn routes() -> Routes {
    Routes::default()
        .post("/app/incidents", Respond, act)
        .or_self(SelfService::CheckedByHandler("to subscribe, or when one was asked"))
        .post("/app/undo", Respond, undo)
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, EnumString)]
#[strum(serialize_all = "snake_case")]
enum Act {
    Acknowledge,
    Unacknowledge,
    Resolve,
    Snooze,
    Escalate,
    Assign,
    Raise,
    Lower,
    Priority,
    Rename,
    Merge,
    Note,
    Update,
    Link,
    Ask,
    Join,
    Decline,
    Subscribe,
    Unsubscribe,
    Rate,
}

struct Form<'a> {
    act: Act,
    /// In order; at least one.
    numbers: Vec<u64>,
    /// What was chosen beside the act.
    value: &'a str,
    text: &'a str,
}

async fn act(mut visit: Visit, body: String) -> Reply {
    let fields = Query::parse(&body);
    let field = |name| fields.get(name).unwrap_or_default();
    let numbers =
        fields.all("n").flat_map(|list| list.split(',')).map(str::parse).collect::<Result<Vec<u64>, _>>();
    let mut numbers = numbers
        .ok()
        .filter(|all| !all.is_empty())
        .ok_or_else(|| Error::invalid("select an incident first"))?;
    numbers.sort_unstable();
    let act =
        field("act").parse().map_err(|_| Error::invalid("the form names no action: load the page again"))?;
    visit.form_id = fields.get("form").map(str::to_owned);
    let form = Form { act, numbers, value: field("value"), text: field("text") };
    let (method, path, body, mut done) = request(&visit, &form)?;
    if matches!(act, Act::Acknowledge | Act::Snooze) {
        let Many::<Incident>(changed) = visit.ask(method, &path, &body).await?;
        done = if changed.iter().all(|it| it.resolved_at.is_some()) { Done::Over } else { done };
    } else {
        visit.send(method, &path, &body).await?;
    }
    Ok(visit.done(field("back"), done))
}

fn request(
    visit: &Visit,
    Form { act, numbers, value, text }: &Form<'_>,
) -> Result<(Method, String, Value, Done), Error> {
    let references =
        |numbers: &[u64]| Vec::from_iter(numbers.iter().map(|number| json!({"id": number.to_string()})));
    let change = |fields: Value, done| {
        let mut incidents = references(numbers);
        for incident in incidents.iter_mut().filter_map(Value::as_object_mut) {
            incident.extend(fields.as_object().cloned().unwrap_or_default());
        }
        (Method::PUT, "/incidents".to_owned(), json!({"incidents": incidents}), done)
    };
    let status = |status: &str, done| change(json!({"status": status, "if_open": true}), done);
    let of_first =
        |method, path: &str, body, done| (method, format!("/incidents/{}/{path}", numbers[0]), body, done);
    let reply =
        |state: &str| of_first(Method::PUT, "responder_requests/reply", json!({"state": state}), Done::Saved);
    let oneself = json!({"subscribers": [{"subscriber_id": visit.user.id, "subscriber_type": "user"}]});
    let is_user = value.parse::<UserId>().is_ok_and(|id| visit.cx.state.users.contains_key(&id));
    let target =
        json!({"id": value, "type": if is_user { "user_reference" } else { "escalation_policy_reference" }});
    Ok(match act {
        Act::Acknowledge => status("acknowledged", Done::Acknowledged),
        Act::Unacknowledge => status("triggered", Done::Saved),
        Act::Resolve => status("resolved", Done::Resolved),
        Act::Snooze => {
            let seconds = value.parse().unwrap_or(SNOOZE_MINUTES).saturating_mul(60);
            let body = json!({"duration": seconds, "incidents": references(numbers), "if_open": true});
            (Method::POST, "/incidents/snooze".to_owned(), body, Done::Snoozed)
        }
        Act::Escalate => {
            change(json!({"escalation_level": value.parse::<u8>().unwrap_or(0)}), Done::Escalated)
        }
        Act::Assign if is_user => change(json!({"assignments": [{"assignee": target}]}), Done::Assigned),
        // With the level, so that the incident's own policy begins again, too.
        Act::Assign => change(json!({"escalation_policy": target, "escalation_level": 1}), Done::Assigned),
        Act::Raise => change(json!({"urgency": "high"}), Done::Saved),
        Act::Lower => change(json!({"urgency": "low"}), Done::Saved),
        Act::Priority => {
            change(json!({"priority": (!value.is_empty()).then(|| json!({"id": value}))}), Done::Saved)
        }
        Act::Rename => change(json!({"title": text}), Done::Saved),
        Act::Merge if numbers.len() < 2 => {
            return Err(Error::invalid("select at least two incidents to merge"));
        }
        Act::Merge => of_first(
            Method::PUT,
            "merge",
            json!({"source_incidents": references(&numbers[1..])}),
            Done::Merged,
        ),
        Act::Note => of_first(
            Method::POST,
            "notes",
            json!({"note": {"content": text.replace("\r\n", "\n")}}),
            Done::Saved,
        ),
        Act::Update => of_first(
            Method::POST,
            "status_updates",
            json!({"message": text.replace("\r\n", "\n")}),
            Done::Saved,
        ),
        Act::Link => {
            of_first(Method::POST, "links", json!({"link": {"href": value, "text": text}}), Done::Saved)
        }
        Act::Ask => {
            let body =
                json!({"message": text, "responder_request_targets": [{"responder_request_target": target}]});
            of_first(Method::POST, "responder_requests", body, Done::Asked)
        }
        Act::Join => reply("joined"),
        Act::Decline => reply("declined"),
        Act::Subscribe => of_first(Method::POST, "status_updates/subscribers", oneself, Done::Saved),
        Act::Unsubscribe => of_first(Method::POST, "status_updates/unsubscribe", oneself, Done::Saved),
        Act::Rate => {
            of_first(Method::PUT, "rating", json!({"rating": {"worth_it": *value == "yes"}}), Done::Saved)
        }
    })
}

async fn undo(visit: Visit, body: String) -> Reply {
    let One::<Undo>(undone) = visit.ask(Method::POST, "/undo", &json!({})).await?;
    let done = if undone.left.is_empty() { Done::Undone } else { Done::PartlyUndone };
    Ok(visit.done(Query::parse(&body).get("back").unwrap_or_default(), done))
}
