//! Informational messages, which report an incident's status without paging anyone. They include posts in team
//! channels, and the messages that users can opt to receive when an incident is acknowledged or resolved.
//!
//! Informational messages are decided at the end of a batch, so that each recipient gets only one message.

use std::collections::BTreeSet;

use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::fact::Fact;
use crate::id::{IncidentNumber, ObjectId, UserId};
use crate::incident::responder::ResponderReply;
use crate::incident::{Incident, LogEntryKind, ResolveReason, Status};
use crate::notification::notice::Notice;
use crate::notification::purpose::{Audience, Purpose};
use crate::notification::recipient::Recipient;
use crate::state::State;
use crate::user::Occasion;
use crate::user::subscription::Topic;

pub(crate) fn decide(draft: &mut Draft, before: &State) {
    let changed: BTreeSet<IncidentNumber> = draft.facts().iter().filter_map(changed_incident).collect();
    for number in changed {
        let Some(new) = draft.incident(number).cloned() else { continue };
        let old = before.incidents.get(&number).map(|old| &**old);
        post(draft, old, &new);
        // An incident that was opened in this batch needs no all-clear, because nobody has been notified about it
        // yet.
        if let Some(old) = old.filter(|old| old.status != new.status) {
            notify_users(draft, old, &new);
            if is_over(old) && new.is_open() && draft.state.has_format_7() {
                announce_reopening(draft, old, &new);
            }
        }
    }
}

/// Returns the incident whose level or status the fact may change.
fn changed_incident(fact: &Fact) -> Option<IncidentNumber> {
    if let Fact::IncidentPatched(patch) = fact {
        return Some(patch.fields.number);
    }
    let (Fact::LevelEntered { number, .. }
    | Fact::IncidentAcknowledged { number, .. }
    | Fact::SnoozeResumed { number, .. }
    | Fact::IncidentUnacknowledged { number, .. }
    | Fact::IncidentResolved { number, .. }
    | Fact::IncidentRestored { number, .. }) = fact
    else {
        return None;
    };
    Some(*number)
}

/// Posts to a team channel when the escalation first reaches that channel. Posts again on each status change,
/// unless the channel updates its original post in place.
fn post(draft: &mut Draft, old: Option<&Incident>, new: &Incident) {
    if draft.state.team_channels.is_empty() {
        return;
    }
    let already_posted = old.map(|old| channels(&draft.state, old)).unwrap_or_default();
    let status_changed = old.is_some_and(|old| old.status != new.status);
    let mut all: BTreeSet<ObjectId> = channels(&draft.state, new).union(&already_posted).copied().collect();
    let is_over = status_changed && is_over(new);
    if is_over {
        all.extend(audience_channels(&draft.state, new));
    }
    // Announce the resolution in a new post. An edit to the original post would go unnoticed, because the status
    // updates have been posted below it.
    let needs_new_post = is_over && new.latest_update().is_some();
    for id in all {
        let Some(team) = draft.state.team_channels.get(&id).cloned() else { continue };
        if !already_posted.contains(&id) || needs_new_post || (status_changed && !team.channel.spec().updates)
        {
            page::send_to_team(draft, &team, Some(new), Purpose::Post);
        }
    }
}

/// Whether the underlying problem has ended. A merged incident is resolved, but its problem continues in another
/// incident.
fn is_over(incident: &Incident) -> bool {
    matches!(incident.status, Status::Resolved { reason, .. } if !matches!(reason, ResolveReason::Merged { .. }))
}

/// Returns the team channels that receive an incident's status updates.
pub fn audience_channels(state: &State, incident: &Incident) -> BTreeSet<ObjectId> {
    let mut found = channels(state, incident);
    found.extend(incident.merged.iter().flat_map(|source| &source.team_channels));
    found.retain(|id| state.team_channels.contains_key(id));
    found
}

/// Returns the users who receive an incident's status updates: its direct subscribers, followed by the subscribers
/// of its services and teams.
pub fn audience_users(state: &State, incident: &Incident) -> Vec<UserId> {
    let own = incident.subscribers.iter().copied().filter(|user| state.users.contains_key(user));
    let standing = state.users.values().filter(|user| {
        !incident.subscribers.contains(&user.id) && user.subscribes_to(Topic::StatusUpdates, state, incident)
    });
    own.chain(standing.map(|user| user.id)).collect()
}

/// Returns the subscribers to notify when the incident is resolved. Subscribers of a service or team are included
/// only if there was a status update, so that they are not notified about every short-lived alert.
fn resolution_subscribers(state: &State, incident: &Incident) -> BTreeSet<UserId> {
    if !is_over(incident) {
        BTreeSet::new()
    } else if incident.latest_update().is_some() {
        audience_users(state, incident).into_iter().collect()
    } else {
        incident.subscribers.iter().copied().collect()
    }
}

/// Returns the team channels of the escalation levels that the incident has entered, plus the channels that it has
/// already been posted to.
fn channels(state: &State, incident: &Incident) -> BTreeSet<ObjectId> {
    let mut rules = state.policies.get(&incident.policy).map(|policy| &*policy.rules).unwrap_or_default();
    let mut found = BTreeSet::new();
    for entry in incident.timeline.iter().rev() {
        match &entry.what {
            LogEntryKind::Escalated { level, .. } => {
                let rule = usize::from(*level).checked_sub(1).and_then(|index| rules.get(index));
                found.extend(rule.into_iter().flat_map(|rule| &rule.channels));
            }
            // The levels that were entered before this point belong to the previous policy.
            LogEntryKind::PolicyChanged { .. } => rules = &[],
            LogEntryKind::Informed { to: Audience::TeamChannel { id, .. }, .. } => _ = found.insert(*id),
            _ => {}
        }
    }
    found
}

fn notify_users(draft: &mut Draft, old: &Incident, new: &Incident) {
    let occasion = match new.status {
        Status::Triggered => return,
        Status::Acknowledged => Occasion::Acknowledged,
        Status::Resolved { .. } => Occasion::Resolved,
    };
    let responsible: BTreeSet<UserId> = old.participants().collect();
    let subscribers = resolution_subscribers(&draft.state, new);
    for id in responsible.union(&subscribers).filter(|id| new.status_changed_by.user() != Some(**id)) {
        let Some(user) = draft.state.users.get(id).cloned() else { continue };
        let mut methods = Vec::new();
        if responsible.contains(id) {
            methods.extend(user.rules_for(occasion, new.urgency).map(|rule| rule.contact_method));
        }
        if subscribers.contains(id) {
            methods.extend(page::first_written_methods(&user, new.urgency));
        }
        page::send_to_user(draft, &user, Some(new), Purpose::StatusChange, |method| {
            methods.contains(&method.id)
        });
    }
}

/// Notifies the incident's lead, its responders and everyone who was notified of its resolution that the incident
/// has reopened. Skips users who are being paged.
fn announce_reopening(draft: &mut Draft, old: &Incident, new: &Incident) {
    let joined = old.responders.iter().filter(|responder| responder.reply == ResponderReply::Joined);
    let mut users = resolution_subscribers(&draft.state, old);
    users.extend(old.lead.into_iter().chain(joined.map(|responder| responder.user)));
    users.retain(|user| new.assignments.iter().all(|assignment| assignment.user != *user));
    for user in users {
        page::notify_promptly(draft, user, Notice::Reopened(new.number));
    }
}

/// Notifies the assignees of an incident that has reopened without paging them. The notice belongs to the incident,
/// so that it is handed over with the incident after a database outage.
pub(crate) fn announce_reopening_to_assignees(draft: &mut Draft, incident: &Incident) {
    let purpose = Purpose::Notice(Notice::Reopened(incident.number));
    for assignment in &incident.assignments {
        let Some(user) = draft.state.users.get(&assignment.user).cloned() else { continue };
        let methods = page::first_written_methods(&user, incident.urgency);
        page::send_to_user(draft, &user, Some(incident), purpose, |method| methods.contains(&method.id));
    }
}

/// Returns the recipient as it appears in timelines. Returns `None` if the recipient was deleted, or is of a kind
/// that timelines do not show.
pub(crate) fn audience(state: &State, recipient: Recipient) -> Option<Audience> {
    match recipient {
        Recipient::User(id) => state.users.contains_key(&id).then_some(Audience::User(id)),
        Recipient::TeamChannel(id) => {
            Some(Audience::TeamChannel { id, name: state.team_channels.get(&id)?.name.clone() })
        }
        Recipient::Subscription(_) => None,
    }
}
