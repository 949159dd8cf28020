//! `/arrivals` and `/mails`: additions of `pd`, for `pd integration watch` and `pd ingest mail`.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::StatusCode;
use pd_domain::access::Access::{Configure, Respond};
use pd_wire::rest::envelope::One;
use pd_wire::rest::integration::IncomingMail;

use crate::rest::body::LargeBody;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::reply;
use crate::routes::Routes;

const RETRY_AFTER: Duration = Duration::from_secs(30);

pub(crate) fn routes() -> Routes {
    Routes::default().get("/arrivals", Configure, arrivals).post("/mails", Respond, mail)
}

async fn arrivals(cx: RequestContext) -> Reply {
    if let Some(since) = cx.query.time("since")? {
        return reply::many(cx.deps().senders.arrivals_since(since, cx.query.get("service")));
    }
    let after = cx.query.parse_all("after", "the id of an arrival")?.pop();
    reply::many(cx.deps().senders.arrivals(after.unwrap_or_default()))
}

async fn mail(cx: RequestContext, LargeBody(One(mail), _place): LargeBody<One<IncomingMail>>) -> Reply {
    let raw =
        BASE64_STANDARD.decode(mail.message).map_err(|_| Error::invalid("mail.message: expected base64"))?;
    cx.deps().senders.accept_mail(&raw, mail.from, &mail.to, cx.deps()).await.map_err(
        |reason| match reason.status() {
            StatusCode::SERVICE_UNAVAILABLE => Error::unavailable(reason.text(), RETRY_AFTER),
            _ => Error::invalid(reason.text()),
        },
    )?;
    reply::no_content()
}
