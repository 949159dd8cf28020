//! `/incidents/{id}/responder_requests`

use axum::extract::Path;
use pd_domain::command::Operation;
use pd_domain::id::{PolicyId, UserId};
use pd_domain::incident::Incident;
use pd_wire::rest::responder::{NewTarget, RequestCancel, RequestCreate, RequestReply};

use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::id_of;
use crate::rest::reply;

const TARGETS: &str = "responder_request_targets";

/// Answers 200, as PagerDuty does.
pub(super) async fn create(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(new): Body<RequestCreate>,
) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    let requester = new.requester_id.as_deref().filter(|id| !id.is_empty());
    if let Some(requester) = requester {
        let known = requester.parse::<UserId>().ok().filter(|id| cx.state.users.contains_key(id));
        cx.set_requester(known.ok_or_else(|| Error::unknown_requester(requester))?);
    }
    let (users, policies) = targets(&new.responder_request_targets)?;
    let message = new.message.unwrap_or_default().into();
    let ask = Operation::RequestResponders { incident, message, users, policies };
    cx.submit(ask, Some(&incident.to_string())).await?;
    show(&cx, &id).await
}

pub(super) async fn cancel(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(cancel): Body<RequestCancel>,
) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    let (users, policies) = targets(&cancel.responder_request_targets)?;
    if !policies.is_empty() {
        let error = format!("{TARGETS}: only users can be named; name those who were asked");
        return Err(Error::invalid(error));
    }
    cx.submit(Operation::CancelResponders { incident, users }, Some(&incident.to_string())).await?;
    show(&cx, &id).await
}

/// An addition of `pd`, by which a requested user answers.
pub(super) async fn answer(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(reply): Body<RequestReply>,
) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    let joined = match reply.state.as_str() {
        "joined" => true,
        "declined" => false,
        other => return Err(Error::invalid(format!("state: `{other}` is not one of joined, declined"))),
    };
    // A caller who may not act for others answers for itself: see `RequestContext::actor`.
    cx.require_permission_for(cx.token.user)?;
    cx.submit(Operation::ReplyToRequest { incident, joined }, Some(&incident.to_string())).await?;
    show(&cx, &id).await
}

fn targets(targets: &[NewTarget]) -> Result<(Vec<UserId>, Vec<PolicyId>), Error> {
    let (mut users, mut policies) = (Vec::new(), Vec::new());
    for (index, target) in targets.iter().enumerate() {
        let path = format!("{TARGETS}[{index}].responder_request_target");
        let target = &target.responder_request_target;
        match target.kind.as_deref().unwrap_or("user_reference") {
            "user_reference" | "user" => users.push(id_of(&path, target)?),
            "escalation_policy_reference" | "escalation_policy" => policies.push(id_of(&path, target)?),
            other => {
                let kinds = "user_reference, escalation_policy_reference";
                return Err(Error::invalid(format!("{path}.type: `{other}` is not one of {kinds}")));
            }
        }
    }
    Ok((users, policies))
}

/// The latest request.
async fn show(cx: &RequestContext, id: &str) -> Reply {
    let found = cx.find(id).await?;
    let incident: &Incident = found.incident();
    let latest = cx.view()?.responder_requests(incident).pop();
    reply::one(latest.ok_or_else(|| Error::unknown_id("responder request", id))?)
}
