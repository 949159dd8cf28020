//! `GET /incidents/{id}/message_preview`: the message that the caller would receive about an incident on each
//! channel.

use pd_domain::user::channel::Channel;
use pd_wire::endpoints;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::message_preview::MessagePreview;

use super::LoadedIncident;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::PREVIEW_MESSAGES, preview)
}

async fn preview(cx: RequestContext, id: String) -> ApiResult<Many<MessagePreview>> {
    let named =
        |name: &str| Channel::named(name).map_err(|error| Error::invalid(format!("channel: {error}")));
    let channels: Vec<Channel> = match cx.query.all("channel").map(named).collect::<Result<Vec<_>, _>>()? {
        none if none.is_empty() => Channel::all_with_provider().collect(),
        channels => channels,
    };
    let LoadedIncident::Live(incident) = cx.find(&id).await? else {
        return Err(Error::conflict(
            "the incident is resolved and archived, so it no longer sends notifications",
        ));
    };
    let user = cx.actor()?.user.ok_or_else(|| {
        Error::invalid("a preview requires a user; use a user token or set the `From` header")
    })?;
    let mut previews = Vec::new();
    for channel in channels {
        previews.extend(cx.deps().previews.preview(&cx.state, user, &incident, channel).await);
        tokio::task::yield_now().await;
    }
    Ok(Many(previews))
}
