//! `/incidents/{id}/links`, a `pd` extension.

use pd_domain::command::{CommandOutput, Operation};
use pd_wire::endpoint::Ids;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::envelope::One;
use pd_wire::rest::link::Link;
use pd_wire::rest::link::LinkCreate;

use super::entry_index;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};

/// Lists an incident's links, oldest first.
pub(super) async fn list(cx: RequestContext, id: String) -> ApiResult<Many<Link>> {
    let found = cx.find(&id).await?;
    let view = cx.view_of(found.closed())?;
    let entries = found.incident().log_entries();
    Ok(Many(entries.filter_map(|(index, entry)| view.link(found.incident(), index, entry)).collect()))
}

/// Adds a link. If it already exists, it is returned unchanged.
pub(super) async fn create(
    mut cx: RequestContext,
    id: String,
    One(link): One<LinkCreate>,
) -> ApiResult<One<Link>> {
    let incident = cx.find(&id).await?.incident().number;
    let operation = Operation::AddLink { incident, href: link.href.into(), text: link.text.into() };
    let CommandOutput::Entry(number, index) = cx.amend(incident, operation, &incident.to_string()).await?
    else {
        return Err(Error::internal("adding a link returned an unexpected result"));
    };
    let found = cx.find_number(number).await?.ok_or_else(|| Error::unknown_id("incident", &id))?;
    let view = cx.view_of(found.closed())?;
    let link = found.incident().log_entry(index).and_then(|entry| view.link(found.incident(), index, entry));
    Ok(One(link.ok_or_else(|| Error::internal("link not found after it was added"))?))
}

pub(super) async fn delete(mut cx: RequestContext, (id, link_id): Ids) -> ApiResult<()> {
    let incident = cx.find(&id).await?.incident().number;
    let entry = entry_index(&cx, "link", incident, &link_id)?;
    let subject = format!("{entry} of incident #{incident}");
    cx.amend(incident, Operation::RemoveLink { incident, entry }, &subject).await?;
    Ok(())
}
