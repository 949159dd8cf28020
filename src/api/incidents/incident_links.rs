//! `/incidents/{id}/links`: an addition of `pd`.

use axum::extract::Path;
use pd_domain::command::{CommandOutput, Operation};
use pd_wire::rest::envelope::One;
use pd_wire::rest::link::LinkCreate;

use super::entry_of;
use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::reply;

/// Oldest first.
pub(super) async fn list(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let found = cx.find(&id).await?;
    let view = cx.view_of(found.closed())?;
    let entries = found.incident().log_entries();
    reply::many(entries.filter_map(|(index, entry)| view.link(found.incident(), index, entry)).collect())
}

/// An existing link is returned unchanged.
pub(super) async fn create(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(One(link)): Body<One<LinkCreate>>,
) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    let ask = Operation::AddLink { incident, href: link.href.into(), text: link.text.into() };
    let CommandOutput::Entry(number, index) = cx.submit(ask, Some(&incident.to_string())).await? else {
        return Err(Error::internal("adding a link returned an unexpected result"));
    };
    let found = cx.find_number(number).await?.ok_or_else(|| Error::unknown_id("incident", &id))?;
    let view = cx.view_of(found.closed())?;
    let link = found.incident().log_entry(index).and_then(|entry| view.link(found.incident(), index, entry));
    reply::created(link.ok_or_else(|| Error::internal("the link that was added is not there"))?)
}

pub(super) async fn delete(mut cx: RequestContext, Path((id, link_id)): Path<(String, String)>) -> Reply {
    let incident = cx.find_changeable(&id).await?.number;
    let entry = entry_of(&cx, "link", incident, &link_id)?;
    let subject = format!("{entry} of incident #{incident}");
    cx.submit(Operation::RemoveLink { incident, entry }, Some(&subject)).await?;
    reply::no_content()
}
