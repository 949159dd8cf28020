//! `/users/{id}/preferences`: an addition of `pd`.

use axum::extract::Path;
use pd_domain::access::Access::{Administer, Observe};
use pd_domain::command::Operation;
use pd_domain::format::DAILY_LIFE;
use pd_domain::user::{Preferences, User};
use pd_wire::rest::envelope::One;
use pd_wire::rest::preferences as wire;

use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::Reply;
use crate::rest::reply;
use crate::routes::{Routes, SelfService};

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get("/users/{id}/preferences", Observe, get)
        .put("/users/{id}/preferences", Administer, replace)
        .or_self(SelfService::OwnPath("one's own"))
}

async fn get(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let preferences = &cx.object::<User>(&id)?.preferences;
    reply::one(wire::Preferences { mute_shift_notices: preferences.mutes_shift_notices })
}

async fn replace(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(One(new)): Body<One<wire::Preferences>>,
) -> Reply {
    cx.require_format(DAILY_LIFE)?;
    let preferences = Preferences { mutes_shift_notices: new.mute_shift_notices };
    cx.submit(Operation::SetPreferences { user: cx.object::<User>(&id)?.id, preferences }, Some(&id)).await?;
    get(cx, Path(id)).await
}
