//! `GET /incidents/{id}/explanation`: why each person was or was not paged for an incident.

use std::sync::Arc;

use pd_domain::analysis::explanation::explain as people;
use pd_wire::endpoints;
use pd_wire::rest::analysis as wire;
use pd_wire::rest::envelope::One;

use super::explanation_text;
use crate::rest::context::RequestContext;
use crate::rest::error::ApiResult;
use crate::routes::Routes;

/// Maximum number of users in a response, and of reasons per user.
const PEOPLE_MAX: usize = 1_000;
const REASONS_MAX: usize = 200;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::EXPLAIN_INCIDENT, explain)
}

async fn explain(cx: RequestContext, id: String) -> ApiResult<One<wire::Explanation>> {
    let found = cx.find(&id).await?;
    let incident = found.incident();
    let view = cx.view_of(found.closed())?;
    let notify = Arc::clone(&cx.deps().notify.borrow());
    let people = people(&cx.state, &notify, incident, cx.deps().clock.now());
    let person = |person: &pd_domain::analysis::explanation::UserExplanation| wire::Person {
        user: view.reference(person.user),
        paged: person.is_paged(),
        told: person.is_notified(),
        reasons: person
            .reasons
            .iter()
            .take(REASONS_MAX)
            .map(|reason| {
                let (kind, summary) = explanation_text::reason_text(&view, incident, person.user, reason);
                wire::Reason { at: reason.at.map(|at| at.to_iso()), kind: kind.to_owned(), summary }
            })
            .collect(),
    };
    Ok(One(wire::Explanation {
        incident: view.incident_reference(incident),
        summary: explanation_text::summary_text(&view, incident),
        people: people.iter().take(PEOPLE_MAX).map(person).collect(),
        more: people.len().saturating_sub(PEOPLE_MAX),
    }))
}
