//! `PUT /incidents/{id}/merge`

use axum::extract::Path;
use pd_domain::command::Operation;
use pd_wire::rest::reference::ReferenceInput;
use serde::Deserialize;

use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::Reply;
use crate::rest::reply;

#[derive(Debug, Deserialize)]
pub(crate) struct MergeRequest {
    source_incidents: Vec<ReferenceInput>,
}

/// Moves the alerts of the sources into this incident, and resolves the sources.
pub(super) async fn merge(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(asked): Body<MergeRequest>,
) -> Reply {
    let into = cx.find_changeable(&id).await?.number;
    let mut sources = Vec::with_capacity(asked.source_incidents.len());
    for source in &asked.source_incidents {
        sources.push(cx.find_changeable(&source.id).await?.number);
    }
    cx.submit(Operation::Merge { into, sources }, Some(&into.to_string())).await?;
    let found = cx.find(&id).await?;
    reply::one(cx.show(&found)?)
}
