//! `/app/incidents/N/postmortem`: shows or downloads the postmortem draft, with times in the user's time zone.

use askama::Template;
use axum::extract::Path;
use axum::response::IntoResponse as _;
use http::header;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_domain::access::Access::Observe;
use pd_wire::endpoints;
use pd_wire::param::TIME_ZONE;
use pd_wire::rest::envelope::One;
use pd_wire::rest::summary::Postmortem;

use super::context::AppContext;
use super::frame::{self, Frame, INCIDENTS};

pub(crate) fn routes() -> Routes {
    Routes::default().get("/app/incidents/{id}/postmortem", Observe, show).get(
        "/app/incidents/{id}/postmortem.md",
        Observe,
        download,
    )
}

#[derive(Template)]
#[template(path = "postmortem.html")]
struct PostmortemPage {
    frame: Frame,
    draft: Postmortem,
}

async fn show(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let draft = draft(&cx, &id).await?;
    let title = format!("Postmortem draft for #{}", draft.incident_number);
    let frame = Frame { title, ..cx.frame(INCIDENTS, &format!("/{}", draft.incident_number)) };
    frame::show(&PostmortemPage { frame, draft })
}

async fn download(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let draft = draft(&cx, &id).await?;
    let headers = [
        (header::CONTENT_TYPE, "text/markdown; charset=utf-8".to_owned()),
        (
            header::CONTENT_DISPOSITION,
            format!("attachment; filename=\"postmortem-{}.md\"", draft.incident_number),
        ),
    ];
    Ok((headers, draft.markdown).into_response())
}

async fn draft(cx: &AppContext, id: &str) -> Result<Postmortem, Error> {
    // The ID comes from the URL and is untrusted, so look up the incident and put only its number in the API path.
    let number = cx.cx.find(id).await?.incident().number;
    let call = endpoints::GET_POSTMORTEM.call_at(&number.to_string()).with(TIME_ZONE, cx.reader.zone.name());
    let One(draft) = cx.call(call).await?;
    Ok(draft)
}
