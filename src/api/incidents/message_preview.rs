//! `GET /incidents/{id}/message_preview`: what the caller would be sent about an incident, by each channel.

use axum::extract::Path;
use pd_domain::access::Access::Respond;
use pd_domain::channel::Channel;

use super::LoadedIncident;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::reply;
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    // Its links act in the name of the caller, as those of a real message do.
    Routes::default().get("/incidents/{id}/message_preview", Respond, preview).computes()
}

async fn preview(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let named =
        |name: &str| Channel::named(name).map_err(|error| Error::invalid(format!("channel: {error}")));
    let channels: Vec<Channel> = match cx.query.all("channel").map(named).collect::<Result<Vec<_>, _>>()? {
        none if none.is_empty() => Channel::all_with_provider().collect(),
        channels => channels,
    };
    let LoadedIncident::Live(incident) = cx.find(&id).await? else {
        return Err(Error::conflict("it was resolved and is in the archive: no messages are sent about it"));
    };
    let user = cx.actor()?.user.ok_or_else(|| {
        Error::invalid("messages are for users: use the token of one, or name one by the header `From`")
    })?;
    let mut previews = Vec::new();
    for channel in channels {
        previews.extend(cx.deps().previews.preview(&cx.state, user, &incident, channel).await);
        tokio::task::yield_now().await;
    }
    reply::many(previews)
}
