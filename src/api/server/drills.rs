//! `/drills`: an addition of `pd`. Drills belong to this process; only the incidents of their canaries are in the
//! installation's state.

use axum::extract::Path;
use pd_domain::access::Access::{Administer, Observe};
use pd_wire::rest::drill::NewDrill;
use pd_wire::rest::envelope::One;

use crate::deps::DrillRequestError;
use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::reply;
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get("/drills", Observe, list)
        // A drill affects the whole node.
        .post("/drills", Administer, create)
        .get("/drills/kinds", Observe, kinds)
        .get("/drills/{id}", Observe, get)
        .put("/drills/{id}/stop", Administer, stop)
}

/// The newest first.
async fn list(cx: RequestContext) -> Reply {
    let mut drills = cx.deps().drills.all();
    drills.reverse();
    reply::many(drills)
}

async fn kinds(cx: RequestContext) -> Reply {
    reply::many(cx.deps().drills.kinds().await.map_err(to_error)?)
}

async fn get(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let found = cx.deps().drills.all().into_iter().find(|drill| drill.id == id);
    reply::one(found.ok_or_else(|| Error::unknown_id("drill", &id))?)
}

async fn create(cx: RequestContext, Body(One(new)): Body<One<NewDrill>>) -> Reply {
    reply::created(cx.deps().drills.start(new).await.map_err(to_error)?)
}

async fn stop(cx: RequestContext, Path(id): Path<String>) -> Reply {
    reply::one(cx.deps().drills.stop(id).await.map_err(to_error)?)
}

fn to_error(refused: DrillRequestError) -> Error {
    match refused {
        DrillRequestError::Invalid(reason) => Error::invalid(reason),
        DrillRequestError::Conflict(reason) => Error::conflict(reason),
        DrillRequestError::NotFound(id) => Error::unknown_id("drill", &id),
    }
}
