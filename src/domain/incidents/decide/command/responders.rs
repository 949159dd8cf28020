//! Commands about responder requests, subscribers and status updates.

use std::sync::Arc;

use super::check::{self, Errors, LABEL_MAX};
use super::notes::count_entries;
use crate::command::{CommandOutput, Rejection};
use crate::id::{IncidentNumber, PolicyId, UserId};
use crate::incident::{Agent, Incident, LogEntryKind, UnreachedReason};
use crate::incidents::decide::draft::Draft;
use crate::incidents::decide::{escalation, page};
use crate::incidents::fact::Fact;
use crate::purpose::Purpose;
use crate::responder::Reply;
use crate::subscription::Topic;
use crate::user::User;

/// Maximum number of responders of an incident.
const RESPONDERS_MAX: usize = 100;
const SUBSCRIBERS_MAX: usize = 200;
const UPDATES_MAX: usize = 100;
const REQUEST_MAX: usize = 1_000;
const MESSAGE_MAX: usize = 2_000;

fn open_incident(draft: &Draft, number: IncidentNumber) -> Result<Arc<Incident>, Rejection> {
    let incident = check::incident(draft, number)?;
    if incident.is_open() { Ok(incident) } else { Err(Rejection::AlreadyResolved { number }) }
}

/// Skips users who have a pending request or have joined.
pub(super) fn request(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    message: &Arc<str>,
    users: &[UserId],
    policies: &[PolicyId],
) -> Result<CommandOutput, Rejection> {
    let incident = open_incident(draft, number)?;
    let mut asked: Vec<UserId> = Vec::new();
    let mut errors = Errors::default();
    errors.text("message", message, REQUEST_MAX);
    errors.unless(!users.is_empty() || !policies.is_empty(), || {
        "responder_request_targets cannot be empty: name users or escalation policies".to_owned()
    });
    for user in users {
        errors.exists::<User>(draft, "responder_request_targets", *user);
        asked.push(*user);
    }
    for id in policies {
        match draft
            .state
            .policies
            .get(id)
            .map(|policy| (policy, escalation::first_level_users(&draft.state, policy, draft.now)))
        {
            None => errors.add(format!("responder_request_targets: no escalation policy with the id {id}")),
            Some((policy, on_call)) if on_call.is_empty() => errors.add(format!(
                "responder_request_targets: nobody is on call on the first level of escalation policy `{}`",
                policy.name
            )),
            Some((_, on_call)) => asked.extend(on_call),
        }
    }
    let waits = |user: &UserId| {
        let known = incident.responders.iter().find(|known| known.user == *user);
        known.is_some_and(|known| matches!(known.reply, Reply::Pending | Reply::Joined))
    };
    let mut fresh: Vec<UserId> = Vec::new();
    for user in asked {
        if !waits(&user) && !fresh.contains(&user) {
            fresh.push(user);
        }
    }
    errors.unless(incident.responders.len() + fresh.len() <= RESPONDERS_MAX, || {
        format!("at most {RESPONDERS_MAX} people can be asked to help with an incident")
    });
    errors.into_invalid()?;
    if fresh.is_empty() {
        return Ok(CommandOutput::Changed);
    }
    let (users, message, at) = (fresh.clone(), message.clone(), draft.now);
    draft.emit(Fact::RespondersRequested { number, by, users, message, at });
    for user in fresh {
        if !page::page_user(draft, number, user, Purpose::Responder) {
            let (level, reason) = (0, UnreachedReason::NoContactMethod);
            draft.emit(Fact::NobodyReached { number, level, reason, at });
        }
    }
    Ok(CommandOutput::Changed)
}

/// Cancels pending requests.
pub(super) fn cancel(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    users: &[UserId],
) -> Result<CommandOutput, Rejection> {
    let incident = open_incident(draft, number)?;
    let asked = |user: &UserId| incident.responders.iter().any(|known| known.user == *user);
    if let Some(user) = users.iter().find(|user| !asked(user)) {
        return Err(check::not_found("responder", user));
    }
    let pending = incident.responders.iter().filter(|known| known.reply == Reply::Pending);
    let named = pending.filter(|known| users.is_empty() || users.contains(&known.user));
    for user in named.map(|known| known.user) {
        draft.emit(Fact::ResponderReplied { number, user, reply: Reply::Cancelled, by, at: draft.now });
    }
    Ok(CommandOutput::Changed)
}

/// Users answer for themselves. They may change the answer, even after the request was cancelled.
pub(super) fn reply(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    joined: bool,
) -> Result<CommandOutput, Rejection> {
    let incident = open_incident(draft, number)?;
    let user = check::requester(by, "answer a request for help")?;
    let reply = if joined { Reply::Joined } else { Reply::Declined };
    match incident.responders.iter().find(|known| known.user == user) {
        None => Err(check::invalid(format!(
            "you were not asked to help with incident #{number}: acknowledge it, or add yourself as a responder"
        ))),
        Some(known) if known.reply == reply => Ok(CommandOutput::Changed),
        Some(_) => {
            draft.emit(Fact::ResponderReplied { number, user, reply, by, at: draft.now });
            Ok(CommandOutput::Changed)
        }
    }
}

/// Adding a subscriber twice, or removing a user who is not subscribed, is no error.
pub(super) fn change_subscribers(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    add: &[UserId],
    remove: &[UserId],
) -> Result<CommandOutput, Rejection> {
    let incident = check::incident(draft, number)?;
    let mut errors = Errors::default();
    for user in add {
        errors.exists::<User>(draft, "subscribers", *user);
    }
    let mut added: Vec<UserId> = Vec::new();
    for user in add.iter().filter(|user| !incident.subscribers.contains(user)) {
        if !added.contains(user) {
            added.push(*user);
        }
    }
    let is = |user: &&UserId| incident.subscribers.contains(user) && !add.contains(user);
    let removed: Vec<UserId> =
        incident.subscribers.iter().filter(is).filter(|user| remove.contains(user)).copied().collect();
    errors.unless(incident.subscribers.len() + added.len() - removed.len() <= SUBSCRIBERS_MAX, || {
        format!("an incident has at most {SUBSCRIBERS_MAX} subscribers")
    });
    errors.into_invalid()?;
    if !added.is_empty() || !removed.is_empty() {
        draft.emit(Fact::SubscribersChanged { number, by, added, removed, at: draft.now });
    }
    Ok(CommandOutput::Changed)
}

/// Resolved incidents accept updates, too, to tell subscribers that it is over.
pub(super) fn update_status(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    subject: &Arc<str>,
    message: &Arc<str>,
) -> Result<CommandOutput, Rejection> {
    let incident = check::incident(draft, number)?;
    let mut errors = Errors::default();
    errors.text("subject", subject, LABEL_MAX);
    errors.required_text("message", message, MESSAGE_MAX);
    let updates = count_entries(&incident, |what| matches!(what, LogEntryKind::StatusUpdated { .. }));
    errors.unless(updates < UPDATES_MAX, || {
        format!("incident #{number} has {updates} status updates: at most {UPDATES_MAX} are allowed")
    });
    errors.into_invalid()?;
    let entry = incident.log_entries_total();
    let (subject, message) = (subject.clone(), message.clone());
    let watches = |user: &&Arc<User>| {
        let is_new = !incident.subscribers.contains(&user.id) && by.user() != Some(user.id);
        is_new && user.subscribes_to(Topic::StatusUpdates, &draft.state, &incident)
    };
    let watchers: Vec<UserId> = draft.state.users.values().filter(watches).map(|user| user.id).collect();
    let standing = u32::try_from(watchers.len()).unwrap_or(u32::MAX);
    draft.emit(Fact::StatusUpdated { number, by, subject, message, standing, at: draft.now });
    for user in incident.subscribers.iter().chain(&watchers) {
        page::page_user(draft, number, *user, Purpose::StatusUpdate { entry });
    }
    Ok(CommandOutput::Entry(number, entry))
}
