//! `/app/delete/users`: shows who would take over a departing user's duties, and then deletes the user, as
//! `pd user offboard` does.

use std::time::Duration;

use askama::Template;
use axum::Form;
use http::StatusCode;
use pd_api::rest::auth::sha256_hex;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::routes::Routes;
use pd_base::details::capitalized;
use pd_base::kind::Kind;
use pd_base::text::some_of;
use pd_domain::access::Access::Administer;
use pd_domain::id::UserId;
use pd_domain::object::{Object, Table};
use pd_domain::state::State;
use pd_domain::system::config_source::ConfigItem;
use pd_domain::user::User;
use pd_domain::user::team::TeamRole;
use pd_wire::endpoint::undocumented;
use pd_wire::endpoints;
use pd_wire::param::DRY_RUN;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::shifts::{Duty, Offboarding, OffboardingRequest};
use serde::Deserialize;

use super::{SourceNotice, Subject};
use crate::context::AppContext;
use crate::frame::{Frame, SETUP};
use crate::outcome::Outcome;
use crate::picker::{PEOPLE, Suggestions};
use crate::plan_view::PlanView;
use crate::prose::Prose;
use crate::sign_in::browser::render;

const PATH: &str = "/app/delete/users";
const NAMED_MAX: usize = 10;

pub(super) fn routes() -> Routes {
    Routes::default()
        .get(PATH, Administer, |cx: AppContext| review_or_offboard(cx, Form(Fields::default())))
        .add_raw(undocumented("POST", PATH, Administer).budget(Duration::MAX), review_or_offboard)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    successor: String,
    /// The digest of the plan that the admin has confirmed. It is absent if they only asked for a new plan.
    confirmed: Option<String>,
}

#[derive(Template)]
#[template(path = "offboard.html")]
struct OffboardPage {
    frame: Frame,
    action: String,
    cancel: String,
    source: SourceNotice,
    successor: String,
    people: Suggestions,
    problem: Option<Prose>,
    /// The plan and its digest.
    review: Option<(PlanView, String)>,
}

async fn review_or_offboard(cx: AppContext, Form(form): Form<Fields>) -> ApiResult {
    let user = cx.cx.object::<User>(cx.cx.query.get("id").unwrap_or_default())?;
    let name = cx.person(user.id);
    let subject = Subject::Object(Kind::User, Some(user.id.into()));
    let mut page = OffboardPage {
        frame: Frame { title: format!("Offboard {name}?"), ..cx.frame(SETUP, "") },
        action: subject.path("delete", &[]),
        cancel: subject.page(),
        source: SourceNotice::new(&cx, &subject),
        people: PEOPLE.responders(&cx),
        successor: form.successor,
        problem: None,
        review: None,
    };
    let plan = match plan(&cx, &user, page.successor.trim()).await {
        Ok(plan) => plan,
        Err(error) => {
            page.problem = Some(Prose::of_error(&error.text()));
            return Ok(render(error.status(), &page));
        }
    };
    let digest = digest(&plan);
    if form.confirmed.as_ref() == Some(&digest) {
        cx.send(endpoints::OFFBOARD_USER.send_to(user.id.as_str(), One(request_for(&plan)))).await?;
        return Ok(cx.done(&subject.list_page(), Outcome::new(format!("Offboarded {name}."))));
    }
    page.review = Some((describe(&cx, user.id, &plan), digest));
    if form.confirmed.is_none() {
        return Ok(render(StatusCode::OK, &page));
    }
    page.problem = Some(Prose::new("nothing was done, because the plan has changed. Check it again"));
    Ok(render(StatusCode::CONFLICT, &page))
}

async fn plan(cx: &AppContext, user: &User, successor: &str) -> Result<Offboarding, Error> {
    let mut request = OffboardingRequest::default();
    if !successor.is_empty() {
        request.to = Some(PEOPLE.reference(cx, successor).map_err(Error::invalid)?);
    }
    let call = endpoints::OFFBOARD_USER.send_to(user.id.as_str(), One(request)).with(DRY_RUN, true);
    let One(plan) = cx.call(call).await?;
    Ok(plan)
}

/// Builds a request that fails if the user has been given another duty since the plan was made.
fn request_for(plan: &Offboarding) -> OffboardingRequest {
    let choice = |duty: &Duty| {
        (duty.id.clone(), duty.successor.as_ref().map(|user| ReferenceInput::new(Kind::User, &user.id)))
    };
    OffboardingRequest { to: None, successors: plan.duties.iter().map(choice).collect(), complete: true }
}

/// Identifies who takes over which duty and which shifts. Times are left out, because they advance with the clock.
fn digest(plan: &Offboarding) -> String {
    let shifts = Vec::from_iter(plan.effect.moves.iter().map(|change| (&change.from_id, &change.to_id)));
    sha256_hex(&format!("{:?} {shifts:?}", request_for(plan).successors))
}

fn warnings(cx: &AppContext, user: UserId) -> Vec<String> {
    let state = &cx.cx.state;
    let whom = if user == cx.user.id { "your own account and signs you out" } else { "the user" };
    let mut warnings = vec![format!("this deletes {whom}. It cannot be undone")];
    for team in state.teams.referrers(user).filter(|team| team.is_protected()) {
        let managers = team.members.iter().filter(|member| member.role == TeamRole::Manager);
        if managers.map(|member| member.user).eq([user]) {
            warnings.push(format!(
                "the protected team {} will have no manager, so only admins can change it",
                team.name
            ));
        }
    }
    let managed = [
        managed_referrers(state, &state.schedules, user),
        managed_referrers(state, &state.policies, user),
        managed_referrers(state, &state.teams, user),
    ]
    .concat();
    if !managed.is_empty() {
        let names = some_of(managed, NAMED_MAX);
        warnings.push(format!(
            "a file or Terraform manages {names}. Remove the user there too, before the next apply"
        ));
    }
    warnings
}

/// Names the objects that include the user, and that come from a file or from Terraform.
fn managed_referrers<T: Object>(state: &State, table: &Table<T>, user: UserId) -> Vec<String> {
    let referrers = table.referrers(user);
    let managed = referrers
        .filter(|object| state.config_sources.contains_key(&ConfigItem::Object(T::KIND, object.id().into())));
    managed.map(|object| format!("{} `{}`", T::KIND.names().label, object.name())).collect()
}

fn describe(cx: &AppContext, user: UserId, plan: &Offboarding) -> PlanView {
    let duty_line = |duty: &Duty| {
        let outcome = match &duty.successor {
            Some(user) => format!("{} takes over", cx.person_in_response(Some(&user.id), user.name())),
            None => capitalized(duty.otherwise.as_deref().unwrap_or_default()),
        };
        (capitalized(&duty.summary), outcome)
    };
    let plain_line = |text: &String| (capitalized(text), String::new());
    let mut view = PlanView::default();
    view.warnings.extend(warnings(cx, user).iter().map(Prose::new));
    view.warnings.extend(plan.effect.warnings.iter().map(Prose::of_warning));
    view.add_section("Duties", plan.duties.iter().map(duty_line));
    view.add_rotation_shifts(cx, &plan.effect.moves);
    view.add_section("Revoked immediately", plan.ends.iter().map(plain_line));
    view.add_section("Still valid, although the user may know the secret", plan.kept.iter().map(plain_line));
    view
}
