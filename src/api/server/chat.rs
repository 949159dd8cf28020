//! `/chat`: whether the configured chat apps work. This is a `pd` extension to PagerDuty's API.

use futures_util::future::join_all;
use pd_wire::endpoints;
use pd_wire::rest::chat::{ChatApp, ChatSetup};
use pd_wire::rest::envelope::One;

use crate::rest::context::RequestContext;
use crate::rest::error::ApiResult;
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::CHECK_CHAT, check)
}

async fn check(cx: RequestContext) -> ApiResult<One<ChatSetup>> {
    let checks = cx.deps().chats.iter().map(|app| async move {
        let name = app.label.to_owned();
        match app.platform.check().await {
            Ok(missing_scopes) => ChatApp { name, problem: None, missing_scopes },
            Err(error) => ChatApp { name, problem: Some(error.to_string()), missing_scopes: Vec::new() },
        }
    });
    let public_url = cx.deps().settings.public_url.as_ref().map(ToString::to_string);
    Ok(One(ChatSetup { public_url, apps: join_all(checks).await }))
}
