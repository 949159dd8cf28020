//! `/incidents/{id}/responder_requests`

use pd_domain::command::Operation;
use pd_domain::decide::first_level_users;
use pd_domain::id::{PolicyId, UserId};
use pd_domain::incident::Incident;
use pd_domain::incident::responder::{Responder, ResponderReply};
use pd_domain::state::State;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::responder::{
    CancelOutcome, CancelTarget, NewTarget, RequestCancel, RequestCancelled, RequestCreate, RequestReply,
    ResponderRequest,
};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::id_of;

const TARGETS: &str = "responder_request_targets";

#[derive(Clone, Copy)]
enum Target {
    User(UserId),
    Policy(PolicyId),
}

/// Requests responders. Responds with 200, as PagerDuty does.
pub(super) async fn create(
    mut cx: RequestContext,
    id: String,
    new: RequestCreate,
) -> ApiResult<One<ResponderRequest>> {
    let incident = cx.find_changeable(&id).await?.number;
    let requester = new.requester_id.as_deref().filter(|id| !id.is_empty());
    if let Some(requester) = requester {
        let known = requester.parse::<UserId>().ok().filter(|id| cx.state.users.contains_key(id));
        cx.set_requester(known.ok_or_else(|| Error::unknown_requester(requester))?);
    }
    let (users, policies) = targets(&new.responder_request_targets)?;
    let message = new.message.unwrap_or_default().into();
    let operation = Operation::RequestResponders { incident, message, users, policies };
    cx.submit(operation, Some(&incident.to_string())).await?;
    show(&cx, &id).await
}

pub(super) async fn cancel(
    mut cx: RequestContext,
    id: String,
    cancel: RequestCancel,
) -> ApiResult<RequestCancelled> {
    let incident = cx.find_changeable(&id).await?;
    let cancel_targets = cancel.responder_request_targets;
    super::check_count(TARGETS, &cancel_targets)?;
    let cancels_all = cancel_targets.is_empty();
    let mut users = Vec::new();
    let mut resolved = Vec::new();
    for (index, cancel_target) in cancel_targets.into_iter().enumerate() {
        let is_strict = matches!(cancel_target, CancelTarget::Nested(_));
        let (CancelTarget::Flat(reference)
        | CancelTarget::Nested(NewTarget { responder_request_target: reference })) = cancel_target;
        let target = target(&format!("{TARGETS}[{index}]"), &reference)?;
        let responders = responders_for_target(&cx.state, &incident, target);
        match target {
            // Include the user even if they were never requested as a responder. The command will then fail with an
            // error.
            Target::User(user) if is_strict => users.push(user),
            Target::User(_) | Target::Policy(_) => users.extend(&responders),
        }
        resolved.push((reference, responders));
    }
    // Skip the command if no users matched, because an empty list would cancel the requests to all responders.
    if cancels_all || !users.is_empty() {
        let operation = Operation::CancelResponders { incident: incident.number, users };
        cx.submit(operation, Some(&incident.number.to_string())).await?;
    }

    let found = cx.find(&id).await?;
    let outcome = |(target, users): (ReferenceInput, Vec<UserId>)| {
        let responders =
            found.incident().responders.iter().filter(|responder| users.contains(&responder.user));
        let reply = responders
            .map(|responder| responder.reply)
            .min_by_key(|reply| *reply != ResponderReply::Cancelled);
        CancelOutcome { target, result: reply.map_or("not_found", |reply| reply.as_str()).to_owned() }
    };
    let responder_request = cx.view()?.responder_requests(found.incident()).pop();
    if cancels_all && responder_request.is_none() {
        return Err(Error::unknown_id("responder request", &id));
    }
    Ok(RequestCancelled {
        responder_request_targets: resolved.into_iter().map(outcome).collect(),
        responder_request,
    })
}

/// Returns the incident's responders that a target refers to. A policy refers to the responders who were on call
/// for its first level at the time of their request.
fn responders_for_target(state: &State, incident: &Incident, target: Target) -> Vec<UserId> {
    let matches_target = |responder: &&Responder| match target {
        Target::User(user) => responder.user == user,
        Target::Policy(id) => state.policies.get(&id).is_some_and(|policy| {
            first_level_users(state, policy, responder.requested_at).contains(&responder.user)
        }),
    };
    incident.responders.iter().filter(matches_target).map(|responder| responder.user).collect()
}

/// A `pd` extension that lets a requested responder join or decline.
pub(super) async fn reply_to_request(
    mut cx: RequestContext,
    id: String,
    reply: RequestReply,
) -> ApiResult<One<ResponderRequest>> {
    let incident = cx.find_changeable(&id).await?.number;
    let joined = match reply.state.as_str() {
        "joined" => true,
        "declined" => false,
        other => return Err(Error::invalid(format!("state: `{other}` is not one of joined, declined"))),
    };
    // A caller who may not act for others can only reply as themselves; see `RequestContext::actor`.
    cx.require_permission_for(cx.token.user)?;
    cx.submit(Operation::ReplyToRequest { incident, joined }, Some(&incident.to_string())).await?;
    show(&cx, &id).await
}

fn targets(targets: &[NewTarget]) -> Result<(Vec<UserId>, Vec<PolicyId>), Error> {
    super::check_count(TARGETS, targets)?;
    let mut users = Vec::new();
    let mut policies = Vec::new();
    for (index, new_target) in targets.iter().enumerate() {
        match target(
            &format!("{TARGETS}[{index}].responder_request_target"),
            &new_target.responder_request_target,
        )? {
            Target::User(user) => users.push(user),
            Target::Policy(policy) => policies.push(policy),
        }
    }
    Ok((users, policies))
}

fn target(path: &str, reference: &ReferenceInput) -> Result<Target, Error> {
    match reference.kind.as_deref().unwrap_or("user_reference") {
        "user_reference" | "user" => id_of(path, reference).map(Target::User),
        "escalation_policy_reference" | "escalation_policy" => id_of(path, reference).map(Target::Policy),
        other => {
            let kinds = "user_reference, escalation_policy_reference";
            Err(Error::invalid(format!("{path}.type: `{other}` is not one of {kinds}")))
        }
    }
}

/// Returns the incident's latest responder request.
async fn show(cx: &RequestContext, id: &str) -> ApiResult<One<ResponderRequest>> {
    let found = cx.find(id).await?;
    let incident: &Incident = found.incident();
    let latest = cx.view()?.responder_requests(incident).pop();
    Ok(One(latest.ok_or_else(|| Error::unknown_id("responder request", id))?))
}
