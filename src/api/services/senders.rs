//! `/arrivals` and `/mails`: additions of `pd`, for `pd integration watch` and `pd ingest mail`.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::StatusCode;
use pd_wire::endpoints;
use pd_wire::rest::envelope::Many;
use pd_wire::rest::envelope::One;
use pd_wire::rest::integration::Arrival;
use pd_wire::rest::integration::IncomingMail;

use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::routes::Routes;

const RETRY_AFTER: Duration = Duration::from_secs(30);

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::LIST_ARRIVALS, arrivals).add(endpoints::SEND_EMAIL, mail)
}

async fn arrivals(cx: RequestContext) -> Reply<Many<Arrival>> {
    if let Some(since) = cx.query.time("since")? {
        return Ok(Many(cx.deps().senders.arrivals_since(since, cx.query.get("service"))));
    }
    let after = cx.query.parse_all("after", "an arrival ID")?.pop();
    Ok(Many(cx.deps().senders.arrivals(after.unwrap_or_default())))
}

async fn mail(cx: RequestContext, One(mail): One<IncomingMail>) -> Reply<()> {
    let raw =
        BASE64_STANDARD.decode(mail.message).map_err(|_| Error::invalid("mail.message: expected base64"))?;
    cx.deps().senders.accept_mail(&raw, mail.from, &mail.to, cx.deps()).await.map_err(
        |reason| match reason.status() {
            StatusCode::SERVICE_UNAVAILABLE => Error::unavailable(reason.text(), RETRY_AFTER),
            _ => Error::invalid(reason.text()),
        },
    )?;
    Ok(())
}
