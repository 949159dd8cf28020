//! The buttons of messages that several people see. Such a message may be out of date, and two people may press at
//! once, so a press never undoes what someone else has just done.

use pd_api::Error;
use pd_channels::chat::{Button, ButtonTarget, Text};
use pd_domain::incident::{Incident, Status};
use pd_domain::query::replies::may_defer;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::{IncidentStatus, IncidentUpdate};

use crate::caller::Caller;
use crate::commands::{channel, respond, snooze};
use crate::names::by_long_id;

pub(crate) async fn press(caller: &Caller<'_>, button: Button, target: &ButtonTarget) -> Result<Text, Error> {
    let user = caller.user()?.id;
    let state = caller.state();
    let number = by_long_id(&state, &target.incident).ok_or_else(|| {
        Error::not_found(format!("this incident is not known here; see `{} list`", caller.slash()))
    })?;
    let unchanged = || {
        let mut reply = Text::plain("Nothing changed, because that message was out of date.");
        reply.add_line(caller.status_line(number));
        Ok(reply)
    };
    let Some(incident) = state.incidents.get(&number) else {
        // This reports why if the incident is not simply archived.
        caller.call(endpoints::GET_INCIDENT.call_at(&target.incident).ignore_response()).await?;
        return unchanged();
    };
    match button {
        Button::Channel => channel::request(caller, number).await,
        _ if !incident.is_open() => unchanged(),
        Button::Acknowledge => {
            respond::set_status(caller, &[number], IncidentStatus::Acknowledged, None).await
        }
        Button::Resolve => respond::set_status(caller, &[number], IncidentStatus::Resolved, None).await,
        Button::Snooze if may_defer(user, incident) => {
            snooze::apply(caller, &[number], snooze::DEFAULT, None).await
        }
        Button::Escalate
            if incident.status == Status::Triggered && incident.escalation.level == target.level =>
        {
            escalate(caller, incident).await
        }
        Button::Snooze | Button::Escalate => unchanged(),
    }
}

async fn escalate(caller: &Caller<'_>, incident: &Incident) -> Result<Text, Error> {
    let id = incident.number.to_string();
    let One(shown) = caller.call(endpoints::GET_INCIDENT.call_at(&id)).await?;
    if usize::from(shown.current_escalation_level) >= shown.escalation_levels {
        return Err(Error::invalid(format!(
            "#{id} is at the last level of its escalation policy; to get help, use `{} page`",
            caller.slash()
        )));
    }
    let level = shown.current_escalation_level + 1;
    let update = IncidentUpdate { escalation_level: Some(level), ..IncidentUpdate::default() };
    caller.call(endpoints::UPDATE_INCIDENT.send_to(&id, One(update))).await?;
    let mut reply = Text::plain(format!("Escalated to level {level}."));
    reply.add_line(caller.status_line(incident.number));
    Ok(reply)
}
