//! `/mail_relays`: an addition of `pd`. Whether the configured relays accept mail from this process.

use pd_domain::access::Access::{Administer, Observe};

use crate::rest::context::RequestContext;
use crate::rest::error::Reply;
use crate::rest::reply;
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get("/mail_relays", Observe, list)
        // It opens connections, and shows how mail is sent.
        .post("/mail_relays/test", Administer, test)
}

/// Their last known status.
async fn list(cx: RequestContext) -> Reply {
    reply::many(cx.deps().mail_relays.statuses())
}

/// Connects to each, introduces itself, starts TLS and logs in; no mail is sent.
async fn test(cx: RequestContext) -> Reply {
    reply::many(cx.deps().mail_relays.test().await)
}
