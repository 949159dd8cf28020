//! `/app/incidents/N/postmortem`: the postmortem draft in the reader's time zone, to read or to download.

use askama::Template;
use axum::extract::Path;
use axum::response::IntoResponse as _;
use http::header;
use pd_api::rest::error::{Error, Reply};
use pd_api::routes::Routes;
use pd_domain::access::Access::Observe;
use pd_wire::endpoints;
use pd_wire::param::TIME_ZONE;
use pd_wire::rest::envelope::One;
use pd_wire::rest::summary::Postmortem;

use super::frame::{self, Frame, INCIDENTS};
use super::visit::Visit;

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

async fn show(visit: Visit, Path(id): Path<String>) -> Reply {
    let draft = draft(&visit, &id).await?;
    let title = format!("Postmortem draft for #{}", draft.incident_number);
    let frame = Frame { title, ..visit.frame(INCIDENTS, &format!("/{}", draft.incident_number)) };
    frame::show(&PostmortemPage { frame, draft })
}

async fn download(visit: Visit, Path(id): Path<String>) -> Reply {
    let draft = draft(&visit, &id).await?;
    let headers = [
        (header::CONTENT_TYPE, "text/markdown; charset=utf-8".to_owned()),
        (
            header::CONTENT_DISPOSITION,
            format!("attachment; filename=\"postmortem-{}.md\"", draft.incident_number),
        ),
    ];
    Ok((headers, draft.markdown).into_response())
}

async fn draft(visit: &Visit, id: &str) -> Result<Postmortem, Error> {
    // The ID comes from the URL, so only the number of an existing incident goes into the API path.
    let number = visit.cx.find(id).await?.incident().number;
    let call =
        endpoints::GET_POSTMORTEM.call_at(&number.to_string()).with(TIME_ZONE, visit.reader.zone.name());
    let One(draft) = visit.call(call).await?;
    Ok(draft)
}
