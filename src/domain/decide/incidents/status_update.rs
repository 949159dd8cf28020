//! Commands for status updates and their subscribers.

use std::sync::Arc;

use super::notes::count_entries;
use crate::access::actor::Agent;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::decide::notifications::information;
use crate::decide::paging::page;
use crate::fact::Fact;
use crate::id::{ContactMethodId, IncidentNumber, UserId};
use crate::incident::status_update::{LateUpdate, UpdateRecipients};
use crate::incident::{Incident, LogEntryKind};
use crate::notification::notice::Notice;
use crate::notification::page::page_steps;
use crate::notification::purpose::Purpose;
use crate::object::validation::LABEL_MAX;
use crate::user::{Urgency, User};

pub(super) const SUBSCRIBERS_MAX: usize = 200;
const UPDATES_MAX: usize = 100;
const MESSAGE_MAX: usize = 2_000;

/// Adds and removes subscribers. It is not an error to add a subscriber twice, or to remove a user who is not
/// subscribed.
pub(crate) fn change_subscribers(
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
    let is_removable = |user: &&UserId| incident.subscribers.contains(user) && !add.contains(user);
    let removed: Vec<UserId> = incident
        .subscribers
        .iter()
        .filter(is_removable)
        .filter(|user| remove.contains(user))
        .copied()
        .collect();
    errors.unless(incident.subscribers.len() + added.len() - removed.len() <= SUBSCRIBERS_MAX, || {
        format!("an incident can have at most {SUBSCRIBERS_MAX} subscribers")
    });
    errors.into_invalid()?;
    if !added.is_empty() || !removed.is_empty() {
        draft.emit(Fact::SubscribersChanged { number, by, added, removed, at: draft.now });
    }
    Ok(CommandOutput::Changed)
}

/// Sends a status update. Resolved incidents also accept updates, for example to report the cause.
pub(crate) fn send(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    subject: &Arc<str>,
    message: &Arc<str>,
) -> Result<CommandOutput, Rejection> {
    let incident = check::incident(draft, number)?;
    let recipients = record(draft, by, &incident, (subject, message), paged_methods)?;
    let entry = incident.log_entries_total();
    for (user, _) in &recipients.users {
        page::page_user(draft, number, *user, Purpose::StatusUpdate { entry });
    }
    post(draft, &recipients, Some(&incident), Purpose::StatusUpdate { entry });
    Ok(CommandOutput::Entry(number, entry))
}

/// Adds the update to the timeline, and returns its recipients.
pub(super) fn record(
    draft: &mut Draft,
    by: Agent,
    incident: &Incident,
    (subject, message): (&Arc<str>, &Arc<str>),
    methods_of: fn(&User, Urgency) -> Vec<ContactMethodId>,
) -> Result<Arc<UpdateRecipients>, Rejection> {
    let number = incident.number;
    let mut errors = Errors::default();
    errors.text("subject", subject, LABEL_MAX);
    errors.required_text("message", message, MESSAGE_MAX);
    let updates = count_entries(incident, |what| matches!(what, LogEntryKind::StatusUpdated { .. }));
    errors.unless(updates < UPDATES_MAX, || {
        format!("incident #{number} already has {updates} status updates (maximum {UPDATES_MAX})")
    });
    errors.into_invalid()?;

    let state = &draft.state;
    let mut recipients = UpdateRecipients::default();
    let mut standing = 0;
    for user in information::audience_users(state, incident).iter().filter_map(|id| state.users.get(id)) {
        let is_standing = !incident.subscribers.contains(&user.id);
        if !(is_standing && by.user() == Some(user.id)) {
            standing += u32::from(is_standing);
            recipients.users.push((user.id, methods_of(user, incident.urgency)));
        }
    }
    // Servers of the previous release cannot post an update to a team channel.
    if state.has_format_7() {
        let channels = information::audience_channels(state, incident);
        let named =
            channels.into_iter().filter_map(|id| Some((id, state.team_channels.get(&id)?.name.clone())));
        recipients.team_channels = named.collect();
    }
    let recipients = Arc::new(recipients);
    draft.emit(Fact::StatusUpdated {
        number,
        by,
        subject: subject.clone(),
        message: message.clone(),
        standing,
        recipients: draft.state.has_format_7().then(|| Arc::clone(&recipients)),
        at: draft.now,
    });
    Ok(recipients)
}

pub(crate) fn send_late(
    draft: &mut Draft,
    update: &Arc<LateUpdate>,
    recipients: &UpdateRecipients,
) -> Result<CommandOutput, Rejection> {
    let id = draft.state.late_updates.get_max().map_or(1, |(latest, _)| latest + 1);
    draft.emit(Fact::LateUpdateSent { id, update: Arc::clone(update) });
    for (user, methods) in &recipients.users {
        if let Some(user) = draft.state.users.get(user).cloned() {
            page::send_notice(draft, &user, Notice::LateUpdate(id), methods);
        }
    }
    post(draft, recipients, None, Purpose::Notice(Notice::LateUpdate(id)));
    Ok(CommandOutput::Changed)
}

fn post(draft: &mut Draft, recipients: &UpdateRecipients, about: Option<&Incident>, purpose: Purpose) {
    for (id, _) in &recipients.team_channels {
        if let Some(channel) = draft.state.team_channels.get(id).cloned() {
            page::send_to_team(draft, &channel, about, purpose);
        }
    }
}

/// Returns every contact method that a page of this urgency would use, in order.
fn paged_methods(user: &User, urgency: Urgency) -> Vec<ContactMethodId> {
    let mut methods = Vec::new();
    for step in page_steps(user, urgency, pd_base::time::Timestamp::EPOCH) {
        if !methods.contains(&step.contact.id) {
            methods.push(step.contact.id);
        }
    }
    methods
}
