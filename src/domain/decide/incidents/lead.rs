//! Sets and clears an incident's lead.

use super::responders;
use crate::access::actor::Agent;
use crate::command::Rejection;
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::fact::Fact;
use crate::id::{IncidentNumber, UserId};
use crate::incident::LogEntryKind;
use crate::incident::responder::Responder;
use crate::notification::notice::Notice;
use crate::query::incidents::involvement::Involvement;
use crate::query::on_call::cover::may_respond;
use crate::user::User;

/// Sets or clears the lead. A new lead who is not yet working on the incident is paged as a responder, so that
/// nobody relies on a lead who is asleep.
pub(crate) fn set(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    lead: Option<UserId>,
) -> Result<(), Rejection> {
    let incident = check::incident(draft, number)?;
    if incident.lead == lead {
        return Ok(());
    }
    if let Some(lead) = lead {
        let mut errors = Errors::default();
        errors.exists::<User>(draft, "lead", lead);
        errors.into_invalid()?;
        if !may_respond(&draft.state, lead) {
            let name = &check::find::<User>(draft, lead)?.name;
            return Err(check::invalid(format!(
                "{name} cannot lead an incident because their role cannot respond to incidents"
            )));
        }
    }
    draft.emit(Fact::LeadChanged { number, by, lead, at: draft.now });

    let Some(lead) = lead.filter(|lead| by.user() != Some(*lead)) else { return Ok(()) };
    let is_aware = incident.involved_users().any(|(user, involvement)| {
        user == lead && matches!(involvement, Involvement::Responding | Involvement::Requested)
    });
    if is_aware {
        page::notify_promptly(draft, lead, Notice::MadeLead(number));
    } else {
        responders::request(draft, by, number, &"please lead this incident".into(), &[lead], &[])?;
    }
    Ok(())
}

/// Clears the lead when that user declines the responder request. Notifies the person who appointed them, who would
/// otherwise assume that the incident still has a lead.
pub(super) fn decline(draft: &mut Draft, number: IncidentNumber, request: &Responder) {
    let user = request.user;
    // Someone else may have requested the user as a responder before they were made the lead.
    let appointment = draft.incident(number).and_then(|incident| {
        incident.timeline.iter().rev().find(|entry| matches!(entry.what, LogEntryKind::LeadChanged { .. }))
    });
    let chosen_by = appointment.map_or(request.requested_by, |entry| entry.agent);
    draft.emit(Fact::LeadChanged { number, by: Agent::User(user), lead: None, at: draft.now });
    if let Some(requester) = chosen_by.user().filter(|requester| *requester != user) {
        page::notify_promptly(draft, requester, Notice::LeadDeclined { number, user });
    }
}

/// Clears the lead of every open incident that `user` leads. Called when the user is deleted.
pub(crate) fn remove_everywhere(draft: &mut Draft, user: UserId) {
    let led =
        draft.state.incidents.values().filter(|incident| incident.is_open() && incident.lead == Some(user));
    for number in Vec::from_iter(led.map(|incident| incident.number)) {
        draft.emit(Fact::LeadChanged { number, by: Agent::Account, lead: None, at: draft.now });
    }
}
