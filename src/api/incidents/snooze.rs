//! Snoozes incidents: they are acknowledged, and triggered again later.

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

pub(super) async fn one(mut cx: RequestContext, id: String, asked: Snooze) -> ApiResult<One<Incident>> {
    let number = cx.find_for_responder(&id).await?.number;
    let duration = Duration::from_secs(asked.duration);
    let ask = Operation::Snooze { incidents: vec![number], duration, if_open: false };
    cx.submit(ask, Some(&number.to_string())).await?;
    let found = cx.find(&id).await?;
    Ok(One(cx.show(&found)?))
}

/// An addition of `pd`. All of them, or none; with `if_open` the resolved ones are skipped.
pub(super) async fn many(mut cx: RequestContext, asked: BulkSnooze) -> ApiResult<Paged<Incident>> {
    check_incidents(&asked.incidents)?;
    let mut incidents: Vec<IncidentNumber> = Vec::with_capacity(asked.incidents.len());
    for incident in &asked.incidents {
        incidents.push(cx.find_for_responder(&incident.id).await?.number);
    }
    let numbers = incidents.clone();
    let duration = match &asked.until {
        Some(until) => Timestamp::parse(until)
            .ok_or_else(|| Error::invalid("until: expected an ISO 8601 time"))?
            .since(cx.deps().clock.now()),
        None => Duration::from_secs(asked.duration),
    };
    cx.submit(Operation::Snooze { incidents, duration, if_open: asked.if_open }, None).await?;
    show(&cx, numbers).await
}
