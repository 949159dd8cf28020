//! `/app/page`: pages a team, a service or a person by opening an incident. Designed for colleagues who are
//! unfamiliar with `pd`.

use std::collections::BTreeMap;

use askama::Template;
use axum::Form;
use http::StatusCode;
use pd_api::incidents::page::policy_of;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_base::kind::Kind;
use pd_domain::access::Access::{Observe, Respond};
use pd_domain::id::{PolicyId, ServiceId, UserId};
use pd_domain::query::on_call::cover::may_respond;
use pd_domain::query::on_call::{OnCallQuery, on_call_entries};
use pd_domain::span::Span;
use pd_wire::endpoint::{BodyLimit, undocumented};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::Urgency;
use pd_wire::rest::page::PageCreate;
use serde::Deserialize;

use super::context::AppContext;
use super::frame::{self, Frame, PAGE};
use super::outcome::Outcome;
use super::picker::{PAGEABLE, Suggestions};
use super::prose::Prose;
use crate::sign_in::browser::render;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get("/app/page", Observe, show)
        .add_raw(undocumented("POST", "/app/page", Respond).limit(BodyLimit::Document), page)
}

#[derive(Template)]
#[template(path = "page.html")]
struct PageForm {
    frame: Frame,
    targets: Suggestions,
    form: Fields,
    problem: Option<Prose>,
}

/// Returns the users who are currently on call, by policy and level.
pub(crate) fn on_call_now(
    view: &View<'_>,
    policies: Vec<PolicyId>,
) -> BTreeMap<PolicyId, BTreeMap<u32, Vec<UserId>>> {
    let range = Span { start: view.now, end: view.now };
    let query = OnCallQuery { users: Vec::new(), policies, schedules: Vec::new(), range, first_only: true };
    let mut found: BTreeMap<_, BTreeMap<_, Vec<_>>> = BTreeMap::new();
    for entry in on_call_entries(view.state, &query) {
        found.entry(entry.policy).or_default().entry(entry.level).or_default().push(entry.user);
    }
    found
}

/// Suggests whom to page, with who is on call for each team and service.
pub(crate) fn targets(cx: &AppContext) -> Result<Suggestions, Error> {
    let state = &cx.cx.state;
    let view = cx.cx.view()?;
    let on_call = on_call_now(&view, Vec::new());
    Ok(PAGEABLE.suggestions_with(cx, |kind, id| {
        if kind == Kind::User {
            let remark = if state.absences.is_absent(id.into(), cx.now) { "time off" } else { "" };
            return may_respond(state, id.into()).then(|| remark.to_owned());
        }
        let policy = match state.services.get(&ServiceId::from(id)) {
            Some(service) => (!service.disabled).then_some(service.escalation_policy)?,
            None => policy_of(state, id).ok()?,
        };
        let first = on_call.get(&policy).and_then(|levels| levels.values().next());
        Some(first.map_or_else(|| "nobody is on call".to_owned(), |users| view.user_names(users)))
    }))
}

impl PageForm {
    fn new(cx: &AppContext, typed: Fields, problem: Option<Prose>) -> Result<Self, Error> {
        let form = Fields { form: cx.cx.deps().ids.uuid(cx.now).to_string(), ..typed };
        Ok(Self { frame: cx.frame(PAGE, ""), targets: targets(cx)?, form, problem })
    }
}

async fn show(cx: AppContext) -> ApiResult {
    frame::show(&PageForm::new(&cx, Fields::default(), None)?)
}

#[derive(Default, Deserialize)]
struct Fields {
    /// A team, a service or a user.
    whom: String,
    title: String,
    details: String,
    urgency: Option<Urgency>,
    form: String,
}

async fn page(mut cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    let target = match PAGEABLE.reference(&cx, &form.whom) {
        Ok(target) => target,
        Err(error) => {
            let problem = Prose::new(format!("nobody was paged: {error}"));
            return Ok(render(StatusCode::BAD_REQUEST, &PageForm::new(&cx, form, Some(problem))?));
        }
    };
    let page = PageCreate {
        target,
        message: form.title,
        details: Some(form.details.replace("\r\n", "\n")),
        urgency: form.urgency,
        priority: None,
        service: None,
    };
    cx.form_id = Some(form.form);
    let One(sent) = cx.call(endpoints::SEND_PAGE.send(One(page))).await?;
    let number = sent.incident.incident_number;
    let outcome = Outcome::new(format!("Opened incident #{number}.")).paging(&sent.recipients);
    Ok(cx.done(&format!("/app/incidents/{number}"), outcome))
}
