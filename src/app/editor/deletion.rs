//! `/app/delete/COLLECTION`: shows what deleting an object would do, and then deletes it.

use std::time::Duration;

use askama::Template;
use axum::extract::Path;
use http::StatusCode;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_base::kind::Kind;
use pd_domain::access::Access::Configure;
use pd_domain::id::MaintenanceWindowId;
use pd_domain::service::OWN_SERVICE;
use pd_wire::endpoint::undocumented;
use pd_wire::endpoints;

use super::input::{Row, Submission};
use super::problem::Problem;
use super::{SourceNotice, Subject};
use crate::context::AppContext;
use crate::frame::{Frame, SETUP};
use crate::outcome::Outcome;
use crate::plan_view::PlanView;
use crate::prose::Prose;
use crate::sign_in::browser::render;

const PATH: &str = "/app/delete/{collection}";

pub(super) fn routes() -> Routes {
    Routes::default()
        .get(PATH, Configure, show)
        .add_raw(undocumented("POST", PATH, Configure).budget(Duration::MAX), confirm)
}

#[derive(Template)]
#[template(path = "delete.html")]
struct DeletePage {
    frame: Frame,
    action: String,
    cancel: String,
    source: SourceNotice,
    verb: &'static str,
    /// Identifies the object's settings and the plan that the user has seen.
    version: String,
    plan: PlanView,
    obstacles: Vec<Prose>,
}

async fn show(cx: AppContext, Path(collection): Path<String>) -> ApiResult {
    review_or_delete(cx, &collection, None).await
}

async fn confirm(cx: AppContext, Path(collection): Path<String>, body: String) -> ApiResult {
    review_or_delete(cx, &collection, Some(Submission::parse(&body).get("version"))).await
}

async fn review_or_delete(mut cx: AppContext, collection: &str, reviewed: Option<&str>) -> ApiResult {
    let subject = Subject::requested(&cx, collection)?;
    let object = subject.load(&cx, &cx.cx.state)?;
    let form = Row::of(&cx, &subject.fields(), &object);
    let name = subject.name_in(&object);
    let what = format!("{} {name}", subject.form().noun);
    let running = running_window(&cx, &subject);
    let verb = if running.is_some() { "End" } else { "Delete" };
    let mut page = DeletePage {
        frame: Frame { title: format!("{verb} {what}?"), ..cx.frame(SETUP, "") },
        action: subject.path("delete", &[]),
        cancel: subject.page(),
        source: SourceNotice::new(&cx, &subject),
        verb,
        version: form.version(),
        plan: PlanView::default(),
        obstacles: Vec::new(),
    };
    if let Some(window) = running {
        // A configuration cannot end a window, so that applying a file never does so by accident.
        if reviewed == Some(&page.version) {
            cx.send(endpoints::DELETE_WINDOW.call_at(window.as_str())).await?;
            return Ok(cx.done(&subject.list_page(), Outcome::new(format!("Ended {what}."))));
        }
        page.plan
            .warn("the window ends now and does not repeat, and the incidents that only it holds will page");
    } else {
        match subject.deleting(&cx, name)?.plan(&cx.cx).await {
            Ok(planned) => {
                page.version += &planned.plan.digest;
                if reviewed == Some(&page.version) {
                    planned.apply(&mut cx.cx).await?;
                    return Ok(cx.done(&subject.list_page(), Outcome::new(format!("Deleted {what}."))));
                }
                page.plan.warn(consequence(&subject, name));
                page.plan
                    .warnings
                    .extend(planned.plan.notes.iter().chain(&planned.plan.team_impact).map(Prose::new));
                page.plan.add_changes("Changes", planned.plan.changes.iter());
            }
            Err(error) => {
                page.obstacles =
                    Problem::all_in(error, &form).iter().map(|problem| Prose::new(&problem.text)).collect()
            }
        }
    }
    if reviewed.is_none() {
        return Ok(render(StatusCode::OK, &page));
    }
    page.plan.warn("nothing was done, because the configuration has changed since you opened this page");
    Ok(render(StatusCode::CONFLICT, &page))
}

fn running_window(cx: &AppContext, subject: &Subject) -> Option<MaintenanceWindowId> {
    let Subject::Object(Kind::Window, Some(id)) = *subject else { return None };
    cx.cx
        .state
        .windows
        .get(&MaintenanceWindowId::from(id))
        .filter(|window| window.is_running(cx.now))
        .map(|window| window.id)
}

fn consequence(subject: &Subject, name: &str) -> &'static str {
    match subject {
        Subject::Object(Kind::Service, _) if name == OWN_SERVICE => {
            "the server uses this service to page you about its own problems, such as a failing provider"
        }
        Subject::Object(Kind::Service, _) => {
            "alerts sent to this service will be rejected and page nobody. This cannot be undone"
        }
        Subject::Integration(..) => {
            "alerts sent with this key will be rejected and page nobody. This cannot be undone"
        }
        Subject::Object(Kind::Heartbeat, _) => "nobody will be paged if the job stops. This cannot be undone",
        _ => "this cannot be undone",
    }
}
