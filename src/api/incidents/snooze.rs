//! Snoozes incidents: they are acknowledged, and triggered again later.

use std::time::Duration;

use axum::extract::Path;
use pd_domain::command::Operation;
use pd_domain::id::IncidentNumber;
use pd_wire::rest::reference::ReferenceInput;
use serde::Deserialize;

use super::change::show;
use super::check_incidents;
use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::Reply;
use crate::rest::reply;

#[derive(Debug, Deserialize)]
pub(crate) struct SnoozeRequest {
    duration: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct BulkSnoozeRequest {
    duration: u64,
    incidents: Vec<ReferenceInput>,
    #[serde(default)]
    if_open: bool,
}

pub(super) async fn one(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(asked): Body<SnoozeRequest>,
) -> Reply {
    let number = cx.find_changeable(&id).await?.number;
    let duration = Duration::from_secs(asked.duration);
    let ask = Operation::Snooze { incidents: vec![number], duration, if_open: false };
    cx.submit(ask, Some(&number.to_string())).await?;
    let found = cx.find(&id).await?;
    reply::created(cx.show(&found)?)
}

/// An addition of `pd`. All of them, or none; with `if_open` the resolved ones are skipped.
pub(super) async fn many(mut cx: RequestContext, Body(asked): Body<BulkSnoozeRequest>) -> Reply {
    check_incidents(&asked.incidents)?;
    let mut incidents: Vec<IncidentNumber> = Vec::with_capacity(asked.incidents.len());
    for incident in &asked.incidents {
        incidents.push(cx.find_changeable(&incident.id).await?.number);
    }
    let (numbers, duration) = (incidents.clone(), Duration::from_secs(asked.duration));
    cx.submit(Operation::Snooze { incidents, duration, if_open: asked.if_open }, None).await?;
    show(&cx, numbers).await
}
