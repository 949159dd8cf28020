//! `/app/page`: opens an incident for a team, a service or a person, for a colleague who knows nothing of `pd`.

use std::collections::BTreeMap;
use std::sync::Arc;

use askama::Template;
use axum::Form;
use http::Method;
use pd_domain::access::Access::{self, Observe, Respond};
use pd_domain::id::{ObjectId, PolicyId, ServiceId, TeamId, UserId};
use pd_domain::incidents::oncall::{OnCallQuery, on_call_entries};
use pd_domain::incidents::state::State;
use pd_domain::schedule::Span;
use pd_domain::service::Service;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::Incident;
use serde::Deserialize;
use serde_json::json;

use super::frame::{self, Done, Frame, PAGE};
use super::row::{Choices, choices};
use super::visit::Visit;
use crate::rest::error::{Error, Reply};
use crate::routes::Routes;
use crate::view::View;

pub(super) fn routes() -> Routes {
    Routes::default().get("/app/page", Observe, show).post("/app/page", Respond, page)
}

#[derive(Template)]
#[template(path = "app/page.html")]
struct PageSomebody {
    frame: Frame,
    targets: [Choices; 3],
    form_id: String,
}

/// Who is on call now, by policy and level.
pub(super) fn on_call_now(
    view: &View<'_>,
    policies: Vec<PolicyId>,
) -> BTreeMap<PolicyId, BTreeMap<u32, Vec<UserId>>> {
    let range = Span { start: view.now, end: view.now };
    let wanted = OnCallQuery { users: Vec::new(), policies, schedules: Vec::new(), range, first_only: true };
    let mut found: BTreeMap<_, BTreeMap<_, Vec<_>>> = BTreeMap::new();
    for entry in on_call_entries(view.state, &wanted) {
        found.entry(entry.policy).or_default().entry(entry.level).or_default().push(entry.user);
    }
    found
}

async fn show(visit: Visit) -> Reply {
    let (state, view) = (&visit.cx.state, visit.cx.view()?);
    let on_call = on_call_now(&view, Vec::new());
    let label = |name: &str, policy: PolicyId| {
        let first = on_call.get(&policy).and_then(|levels| levels.values().next());
        format!(
            "{name}: {}",
            first.map_or_else(|| "nobody is on call".to_owned(), |users| view.user_names(users))
        )
    };
    frame::show(&PageSomebody {
        frame: visit.frame(PAGE, ""),
        targets: [
            choices("Teams, with who is on call", &state.teams, |team| {
                Some(label(&team.name, policy_of(state, &team.policies)?))
            }),
            choices("Services, with who is on call", &state.services, |it| {
                (!it.disabled).then(|| label(&it.name, it.escalation_policy))
            }),
            choices("People", &state.users, |user| {
                let away = if state.absences.is_absent(user.id, visit.now) { " (away)" } else { "" };
                (Access::of_role(user.role) >= Respond).then(|| format!("{}{away}", user.name))
            }),
        ],
        form_id: visit.cx.deps().ids.uuid(visit.now).to_string(),
    })
}

/// The first of a team's policies that a service uses, or else its first.
fn policy_of(state: &State, policies: &[PolicyId]) -> Option<PolicyId> {
    policies.iter().find(|id| state.services.referrers(**id).next().is_some()).or(policies.first()).copied()
}

/// Every incident has a service: the first of these policies, or else the oldest.
fn service_of(state: &State, policies: impl Iterator<Item = PolicyId>) -> Option<&Arc<Service>> {
    let oldest = state.services.by_age().filter_map(|id| state.services.get(&id));
    policies
        .flat_map(|policy| state.services.referrers(policy))
        .chain(oldest)
        .find(|service| !service.disabled)
}

#[derive(Deserialize)]
struct Fields {
    /// The id of a team, a service or a user.
    whom: ObjectId,
    title: String,
    details: String,
    urgency: String,
    form: String,
}

async fn page(mut visit: Visit, Form(form): Form<Fields>) -> Reply {
    let (state, whom) = (Arc::clone(&visit.cx.state), form.whom);
    let mut incident = json!({"title": form.title, "urgency": form.urgency, "body": {"details": form.details.replace("\r\n", "\n")}});
    let service = if let Some(team) = state.teams.get(&TeamId::from(whom)) {
        let policy = policy_of(&state, &team.policies)
            .ok_or_else(|| Error::invalid("that team has no escalation policy"))?;
        incident["escalation_policy"] = json!({"id": policy});
        service_of(&state, [policy].into_iter())
    } else if state.users.contains_key(&UserId::from(whom)) {
        incident["assignments"] = json!([{"assignee": {"id": whom}}]);
        let of_teams = state.teams.referrers(whom).flat_map(|team| team.policies.iter().copied());
        service_of(&state, of_teams.chain(state.policies.referrers(whom).map(|policy| policy.id)))
    } else {
        state.services.get(&ServiceId::from(whom))
    };
    incident["service"] =
        json!({"id": service.ok_or_else(|| Error::invalid("no service can take that: choose again"))?.id});
    visit.form_id = Some(form.form);
    let One::<Incident>(opened) =
        visit.ask(Method::POST, "/incidents", &json!({"incident": incident})).await?;
    Ok(visit.done(&format!("/app/incidents/{}", opened.incident_number), Done::Paged))
}
