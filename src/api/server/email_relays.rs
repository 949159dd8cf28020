//! `/mail_relays`: an addition of `pd`. Whether the configured relays accept mail from this process.

use pd_wire::endpoints;
use pd_wire::rest::email_relay::MailRelay;
use pd_wire::rest::envelope::Many;

use crate::rest::context::RequestContext;
use crate::rest::error::ApiResult;
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::LIST_EMAIL_RELAYS, list).add(endpoints::TEST_EMAIL_RELAYS, test)
}

/// Their last known status.
async fn list(cx: RequestContext) -> ApiResult<Many<MailRelay>> {
    Ok(Many(cx.deps().email_relays.statuses()))
}

/// Connects to each, introduces itself, starts TLS and logs in; no mail is sent.
async fn test(cx: RequestContext) -> ApiResult<Many<MailRelay>> {
    Ok(Many(cx.deps().email_relays.test().await))
}
