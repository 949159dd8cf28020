//! `PUT /incidents/{id}/merge`

use pd_domain::command::Operation;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::incident::Merge;

use crate::rest::context::RequestContext;
use crate::rest::error::ApiResult;

/// Moves the alerts of the source incidents into this incident, and resolves the source incidents.
pub(super) async fn merge(mut cx: RequestContext, id: String, request: Merge) -> ApiResult<One<Incident>> {
    super::check_count("source_incidents", &request.source_incidents)?;
    let into = cx.find_changeable(&id).await?.number;
    let mut sources = Vec::with_capacity(request.source_incidents.len());
    for source in &request.source_incidents {
        sources.push(cx.find_changeable(&source.id).await?.number);
    }
    cx.submit(Operation::Merge { into, sources }, Some(&into.to_string())).await?;
    let found = cx.find(&id).await?;
    Ok(One(cx.show(&found)?))
}
