//! `/health`, `/metrics` and `/status`: the status of the process and of the installation.

use std::sync::Arc;

use axum::extract::State as Extract;
use axum::response::{IntoResponse as _, Response};
use http::{StatusCode, Uri, header};
use pd_domain::format;
use pd_domain::state::{OpenCount, State};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::status::{Door, IncidentCounts, Quarantine, Quarantined, Status};

use super::unreached;
use crate::deps::Deps;
use crate::rest::context::{Api, RequestContext};
use crate::rest::error::ApiResult;
use crate::rest::response;
use crate::routes::Routes;

const QUARANTINED_MAX: usize = 10;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::GET_STATUS, status)
}

/// `GET /health`, which needs no authentication. With `?check=intake`, the status code only reflects whether events
/// are being accepted.
pub(crate) async fn health(Extract(api): Extract<Arc<Api>>, uri: Uri) -> Response {
    let process = api.deps.process.borrow().clone();
    let checks_intake = uri.query().is_some_and(|query| query.split('&').any(|pair| pair == "check=intake"));
    let passes = if checks_intake { process.accepts_events } else { process.health.ready };
    let status = if passes { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    response::json(status, &process.health)
}

/// `GET /metrics`, which needs no authentication.
pub(crate) async fn metrics(Extract(api): Extract<Arc<Api>>) -> Response {
    let content_type = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    ([(header::CONTENT_TYPE, content_type)], (api.deps.metrics)()).into_response()
}

async fn status(cx: RequestContext) -> ApiResult<One<Status>> {
    Ok(One(report(cx.deps(), &cx.state)))
}

pub(crate) fn report(deps: &Deps, state: &State) -> Status {
    let mut process = deps.process.borrow().as_ref().clone();
    // Compute this hint here instead of taking it from the cached process status. It must agree with the incident
    // counts, so both come from the same state.
    process.hints.extend(unreached::hint(state, &deps.settings.channels));
    Status {
        process,
        now: deps.clock.now().to_iso_millis(),
        incidents: counts(state),
        format: format::of(state.format),
        processes: deps.peers.borrow().to_vec(),
        doors: intakes(state),
        quarantine: quarantine(state),
    }
}

fn counts(state: &State) -> IncidentCounts {
    let open = state.open_counts.values().fold(OpenCount::default(), |sum, count| OpenCount {
        triggered: sum.triggered + count.triggered,
        acknowledged: sum.acknowledged + count.acknowledged,
        held: sum.held + count.held,
    });
    let all = state.incidents.len() as u64;
    IncidentCounts {
        triggered: open.triggered,
        acknowledged: open.acknowledged,
        held: open.held,
        unreached: state.reached_nobody.len() as u64,
        resolved: all.saturating_sub(open.triggered + open.acknowledged + open.held),
        opened: state.incidents_opened(),
    }
}

fn intakes(state: &State) -> Vec<Door> {
    let intake = |(id, intake): (&uuid::Uuid, &pd_domain::state::Intake)| Door {
        door: id.to_string(),
        process: intake.process.to_string(),
        opened_at: intake.opened_at.to_iso(),
    };
    state.intakes.iter().map(intake).collect()
}

fn quarantine(state: &State) -> Quarantine {
    let newest = state.quarantine.iter().rev().take(QUARANTINED_MAX);
    Quarantine {
        total: state.quarantined_total,
        last: newest
            .map(|input| Quarantined {
                address: input.address.to_string(),
                command: input.command,
                reason: input.reason.to_string(),
                at: input.at.to_iso_millis(),
            })
            .collect(),
    }
}
