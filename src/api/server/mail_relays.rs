//! `/mail_relays`: an addition of `pd`. Whether the configured relays accept mail from this process.

use pd_wire::endpoints;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::mail_relay::MailRelay;

use crate::rest::context::RequestContext;
use crate::rest::error::Reply;
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::LIST_MAIL_RELAYS, list).add(endpoints::TEST_MAIL_RELAYS, test)
}

/// Their last known status.
async fn list(cx: RequestContext) -> Reply<Many<MailRelay>> {
    Ok(Many(cx.deps().mail_relays.statuses()))
}

/// Connects to each, introduces itself, starts TLS and logs in; no mail is sent.
async fn test(cx: RequestContext) -> Reply<Many<MailRelay>> {
    Ok(Many(cx.deps().mail_relays.test().await))
}
