//! `/handoffs/{schedule_id}`: the note and open incidents that are handed to the next on-call user. This is a `pd`
//! extension to PagerDuty's API.

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::command::Operation;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::query::on_call::handoff::{open_incidents, status_summary};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::shifts::{HandedIncident, Handoff, HandoffNote, HandoffNoteUpdate};

use crate::rest::context::RequestContext;
use crate::rest::error::ApiResult;
use crate::routes::Routes;
use crate::view::View;

const INCIDENTS_MAX: usize = 100;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::GET_HANDOFF, get).add(endpoints::SET_HANDOFF_NOTE, leave_note)
}

async fn get(cx: RequestContext, id: String) -> ApiResult<One<Handoff>> {
    let schedule = cx.object::<Schedule>(&id)?;
    let view = cx.view()?;
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let mut open = open_incidents(&cx.state, schedule.id);
    let incidents = open.by_ref().take(INCIDENTS_MAX).map(|incident| HandedIncident {
        incident: view.incident_reference(incident),
        standing: status_summary(incident, |at| zone.format_with_zone(at)),
    });
    let incidents = incidents.collect();
    let note = cx.state.handoff_notes.get(&schedule.id).map(|note| show_note(&view, note));
    Ok(One(Handoff { schedule: view.reference(schedule.id), note, incidents, more: open.count() }))
}

async fn leave_note(
    mut cx: RequestContext,
    id: String,
    One(note): One<HandoffNoteUpdate>,
) -> ApiResult<One<Handoff>> {
    let schedule = cx.object::<Schedule>(&id)?.id;
    cx.submit(Operation::LeaveHandoffNote { schedule, text: note.text.into() }, Some(&id)).await?;
    get(cx, id).await
}

pub(super) fn show_note(view: &View<'_>, note: &pd_domain::on_call::handoff::HandoffNote) -> HandoffNote {
    HandoffNote {
        text: note.text.to_string(),
        by: view.reference(note.by),
        written_at: note.written_at.to_iso(),
        passed_on_at: note.passed_on_at.map(Timestamp::to_iso),
    }
}
