//! `/undo`, a `pd` extension that shows and undoes the caller's last action on incidents or overrides.

use pd_base::zone::Zone;
use pd_domain::access::actor::Agent;
use pd_domain::command::{CommandOutput, Operation};
use pd_domain::id::{IncidentNumber, ScheduleId};
use pd_domain::incident::action::{NotUndoneReason, UNDO_WITHIN};
use pd_domain::on_call::schedule::Override;
use pd_domain::span::Span;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::Reference;
use pd_wire::rest::undo::{LastAction, NotUndone, ScheduleOverride, Undo};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::GET_LAST_ACTION, last).add(endpoints::UNDO, undo)
}

/// Returns the action that would be undone.
async fn last(cx: RequestContext) -> ApiResult<One<LastAction>> {
    let user =
        cx.actor()?.user.ok_or_else(|| Error::invalid("undo is only available when acting as a user"))?;
    let action = cx.state.last_actions.get(&user);
    let action = action.ok_or_else(|| Error::not_found("there is nothing to undo"))?;
    let until = action.what.is_undoable().then(|| action.at.plus(UNDO_WITHIN));
    let until = until.filter(|until| *until >= cx.deps().clock.now());
    let incidents = action.before.iter().map(|before| reference(&cx, before.number));
    Ok(One(LastAction {
        action: action.what.as_str().to_owned(),
        at: action.at.to_iso(),
        undoable_until: until.map(|until| until.to_iso()),
        incidents: incidents.collect::<Result<_, _>>()?,
        cover: action
            .cover
            .as_ref()
            .map(|cover| override_change(&cx, cover.schedule, &cover.entry))
            .transpose()?,
    }))
}

async fn undo(mut cx: RequestContext) -> ApiResult<One<Undo>> {
    let CommandOutput::Undone(undone) = cx.submit(Operation::Undo, None).await? else {
        return Err(Error::internal("undo returned an unexpected result"));
    };
    let incidents = undone.restored.iter().map(|number| reference(&cx, *number));
    let incidents = incidents.collect::<Result<_, _>>()?;
    let mut left = Vec::new();
    for skipped in &undone.left {
        let reason = reason_text(&cx, skipped.why)?;
        cx.note_partial_failure(format!("#{} would be left unchanged: {reason}", skipped.number));
        left.push(NotUndone { incident: reference(&cx, skipped.number)?, reason });
    }
    Ok(One(Undo {
        action: undone.what.as_str().to_owned(),
        at: undone.at.to_iso(),
        left,
        cover: undone.cover.as_ref().map(|(id, entry)| override_change(&cx, *id, entry)).transpose()?,
        incidents,
    }))
}

/// Converts an override to its API form. Times are in the schedule's time zone, as in override lists.
fn override_change(cx: &RequestContext, id: ScheduleId, entry: &Override) -> Result<ScheduleOverride, Error> {
    let view = cx.view()?;
    let zone = cx
        .state
        .schedules
        .get(&id)
        .map_or_else(Zone::utc, |schedule| Zone::named_or_utc(&schedule.time_zone));
    let span = Span { start: entry.start, end: entry.end };
    Ok(ScheduleOverride { entry: view.override_entry(entry, span, &zone), schedule: view.reference(id) })
}

fn reference(cx: &RequestContext, number: IncidentNumber) -> Result<Reference, Error> {
    let view = cx.view()?;
    Ok(match cx.state.incidents.get(&number) {
        Some(incident) => view.incident_reference(incident),
        None => {
            let summary = format!("[#{number}]");
            view.nested_reference("incident", "incidents", view.incident_id(number), Some(&summary))
        }
    })
}

fn reason_text(cx: &RequestContext, reason: NotUndoneReason) -> Result<String, Error> {
    let view = cx.view()?;
    Ok(match reason {
        NotUndoneReason::ActedSince(Agent::User(user)) => {
            format!("{} has since updated the incident", view.name(user))
        }
        NotUndoneReason::ActedSince(_) => "the incident has since changed".to_owned(),
        NotUndoneReason::Gone => "the incident has been archived".to_owned(),
        NotUndoneReason::TargetClosed(into) => {
            format!("the incident was merged into #{into}, which is no longer open")
        }
        NotUndoneReason::KeyTaken(other) => format!("the dedup key is now used by incident #{other}"),
        NotUndoneReason::Removed => {
            "a previous assignee or its previous escalation policy was deleted".to_owned()
        }
    })
}
