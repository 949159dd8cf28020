//! `POST /incidents/{id}/channel`: asks for an incident's chat channel. `pd-chat` creates it in the background.

use pd_domain::command::Operation;
use pd_domain::notification::incident_channel::IncidentChannelChange;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};

pub(super) async fn request(mut cx: RequestContext, id: String) -> ApiResult<()> {
    cx.require_involvement(&id).await?;
    let incident = cx.find(&id).await?.incident().number;
    if cx.deps().chats.iter().all(|app| app.workspace.is_none()) {
        return Err(Error::invalid("incident channels need a Slack app; run `pd setup slack`"));
    }
    if cx.actor()?.user.is_none() {
        return Err(Error::invalid(
            "only a user can ask for a channel: use a user token, or name one with From",
        ));
    }
    let operation = Operation::ChangeIncidentChannel { incident, change: IncidentChannelChange::Request };
    cx.submit(operation, Some(&incident.to_string())).await.map(drop)
}
