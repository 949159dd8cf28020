//! Messages that say how an incident stands, and page nobody: posts in team channels, and what users' rules ask for when it
//! is acknowledged or resolved. Decided at the end of a batch, so that each reader gets one.

use std::collections::BTreeSet;

use super::draft::Draft;
use super::page;
use crate::id::{IncidentNumber, ObjectId, UserId};
use crate::incident::{Incident, LogEntry, LogEntryKind, Status};
use crate::incidents::fact::Fact;
use crate::incidents::state::State;
use crate::purpose::{Audience, Purpose};
use crate::recipient::Recipient;
use crate::user::Occasion;

pub(super) fn decide(draft: &mut Draft, before: &State) {
    let changed: BTreeSet<IncidentNumber> = draft.facts().iter().filter_map(changed_incident).collect();
    for number in changed {
        let Some(new) = draft.incident(number).cloned() else { continue };
        let old = before.incidents.get(&number).map(|old| &**old);
        post(draft, old, &new);
        // Whoever has never heard of it needs no all-clear.
        if let Some(old) = old.filter(|old| old.status != new.status) {
            tell_users(draft, old, &new);
        }
    }
}

/// The incident whose level or status a fact may change.
fn changed_incident(fact: &Fact) -> Option<IncidentNumber> {
    let (Fact::LevelEntered { number, .. }
    | Fact::IncidentAcknowledged { number, .. }
    | Fact::IncidentUnacknowledged { number, .. }
    | Fact::IncidentResolved { number, .. }
    | Fact::IncidentRestored { number, .. }) = fact
    else {
        return None;
    };
    Some(*number)
}

/// A team channel gets a post when the escalation first comes to it, and then for each change of status, unless that post
/// changes by itself.
fn post(draft: &mut Draft, old: Option<&Incident>, new: &Incident) {
    if draft.state.team_channels.is_empty() {
        return;
    }
    let told = old.map(|old| channels(&draft.state, old)).unwrap_or_default();
    let has_news = old.is_some_and(|old| old.status != new.status);
    for id in channels(&draft.state, new).union(&told) {
        let Some(team) = draft.state.team_channels.get(id).cloned() else { continue };
        if !told.contains(id) || (has_news && !team.channel.spec().updates) {
            page::tell_team(draft, &team, Some(new), Purpose::Post);
        }
    }
}

/// Those of the levels of its policy that an incident has entered, and those in which it was posted.
fn channels(state: &State, incident: &Incident) -> BTreeSet<ObjectId> {
    let mut rules = state.policies.get(&incident.policy).map(|policy| &*policy.rules).unwrap_or_default();
    let mut found = BTreeSet::new();
    for entry in incident.timeline.iter().rev() {
        match &entry.what {
            LogEntryKind::Escalated { level, .. } => {
                let rule = usize::from(*level).checked_sub(1).and_then(|index| rules.get(index));
                found.extend(rule.into_iter().flat_map(|rule| &rule.channels));
            }
            // Earlier levels belong to another policy.
            LogEntryKind::PolicyChanged { .. } => rules = &[],
            LogEntryKind::Informed { to: Audience::TeamChannel { id, .. }, .. } => _ = found.insert(*id),
            _ => {}
        }
    }
    found
}

fn tell_users(draft: &mut Draft, old: &Incident, new: &Incident) {
    let on = match new.status {
        Status::Triggered => return,
        Status::Acknowledged => Occasion::Acknowledged,
        Status::Resolved { .. } => Occasion::Resolved,
    };
    let involved = old.timeline.iter().flat_map(LogEntry::users);
    let responsible: BTreeSet<UserId> =
        involved.filter_map(|(user, responds)| responds.then_some(user)).collect();
    for id in responsible.into_iter().filter(|id| new.status_changed_by.user() != Some(*id)) {
        let Some(user) = draft.state.users.get(&id).cloned() else { continue };
        page::tell_user(draft, &user, Some(new), Purpose::StatusChange, |method| {
            user.rules_for(on, new.urgency).any(|rule| rule.contact_method == method.id)
        });
    }
}

/// The recipient as timelines name it; `None`: it was deleted, or timelines do not show it.
pub(super) fn audience(state: &State, recipient: Recipient) -> Option<Audience> {
    match recipient {
        Recipient::User(id) => state.users.contains_key(&id).then_some(Audience::User(id)),
        Recipient::TeamChannel(id) => {
            Some(Audience::TeamChannel { id, name: state.team_channels.get(&id)?.name.clone() })
        }
        Recipient::Subscription(_) => None,
    }
}
