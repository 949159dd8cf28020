//! Snoozes incidents. A snoozed incident is acknowledged, and is triggered again when the snooze ends.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::command::Operation;
use pd_domain::id::IncidentNumber;
use pd_wire::rest::envelope::One;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::incident::{BulkSnooze, Snooze};

use super::change::show;
use super::check_incidents;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};

pub(super) async fn one(mut cx: RequestContext, id: String, request: Snooze) -> ApiResult<One<Incident>> {
    let number = cx.find_for_responder(&id).await?.number;
    let duration = Duration::from_secs(request.duration);
    let operation = Operation::Snooze { incidents: vec![number], duration, if_open: false };
    cx.submit(operation, Some(&number.to_string())).await?;
    let found = cx.find(&id).await?;
    Ok(One(cx.show(&found)?))
}

/// A `pd` extension that snoozes several incidents atomically. With `if_open`, resolved incidents are skipped.
pub(super) async fn many(mut cx: RequestContext, request: BulkSnooze) -> ApiResult<Paged<Incident>> {
    check_incidents(&request.incidents)?;
    let mut incidents: Vec<IncidentNumber> = Vec::with_capacity(request.incidents.len());
    for incident in &request.incidents {
        incidents.push(cx.find_for_responder(&incident.id).await?.number);
    }
    let numbers = incidents.clone();
    let duration = match &request.until {
        Some(until) => Timestamp::parse(until)
            .ok_or_else(|| Error::invalid("until: expected an ISO 8601 time"))?
            .since(cx.deps().clock.now()),
        None => Duration::from_secs(request.duration),
    };
    cx.submit(Operation::Snooze { incidents, duration, if_open: request.if_open }, None).await?;
    show(&cx, numbers).await
}
