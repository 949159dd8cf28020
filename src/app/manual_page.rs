//! `/app/page`: pages a team, a service or a person by opening an incident. Designed for colleagues who are
//! unfamiliar with `pd`.

use std::collections::BTreeMap;

use askama::Template;
use axum::Form;
use pd_api::incidents::page::policy_of;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_domain::access::Access::{Observe, Respond};
use pd_domain::id::{ObjectId, PolicyId, UserId};
use pd_domain::query::on_call::cover::may_respond;
use pd_domain::query::on_call::{OnCallQuery, on_call_entries};
use pd_domain::span::Span;
use pd_wire::endpoint::{BodyLimit, undocumented};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::Urgency;
use pd_wire::rest::page::PageCreate;
use pd_wire::rest::reference::ReferenceInput;
use serde::Deserialize;

use super::context::AppContext;
use super::frame::{self, Frame, PAGE};
use super::outcome::Outcome;
use super::row::{Choices, choices};

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get("/app/page", Observe, show)
        .add_raw(undocumented("POST", "/app/page", Respond).limit(BodyLimit::Document), page)
}

#[derive(Template)]
#[template(path = "page.html")]
struct PageForm {
    frame: Frame,
    targets: [Choices; 3],
    form_id: String,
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

async fn show(cx: AppContext) -> ApiResult {
    let state = &cx.cx.state;
    let view = cx.cx.view()?;
    let on_call = on_call_now(&view, Vec::new());
    let label = |name: &str, policy: PolicyId| {
        let first = on_call.get(&policy).and_then(|levels| levels.values().next());
        format!(
            "{name}: {}",
            first.map_or_else(|| "nobody is on call".to_owned(), |users| view.user_names(users))
        )
    };
    frame::show(&PageForm {
        frame: cx.frame(PAGE, ""),
        targets: [
            choices("Teams (current on-call)", &state.teams, |team| {
                Some(label(&team.name, policy_of(state, team.id.object_id()).ok()?))
            }),
            choices("Services (current on-call)", &state.services, |service| {
                (!service.disabled).then(|| label(&service.name, service.escalation_policy))
            }),
            choices("People", &state.users, |user| {
                let time_off = if state.absences.is_absent(user.id, cx.now) { " (time off)" } else { "" };
                may_respond(&cx.cx.state, user.id).then(|| format!("{}{time_off}", user.name))
            }),
        ],
        form_id: cx.cx.deps().ids.uuid(cx.now).to_string(),
    })
}

#[derive(Deserialize)]
struct Fields {
    /// The ID of a team, a service or a user.
    whom: ObjectId,
    title: String,
    details: String,
    urgency: Urgency,
    form: String,
}

async fn page(mut cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    let page = PageCreate {
        target: ReferenceInput { id: form.whom.to_string(), kind: None },
        message: form.title,
        details: Some(form.details.replace("\r\n", "\n")),
        urgency: Some(form.urgency),
        priority: None,
        service: None,
    };
    cx.form_id = Some(form.form);
    let One(sent) = cx.call(endpoints::SEND_PAGE.send(One(page))).await?;
    let number = sent.incident.incident_number;
    let outcome = Outcome::new(format!("Opened incident #{number}.")).paging(&sent.recipients);
    Ok(cx.done(&format!("/app/incidents/{number}"), outcome))
}
