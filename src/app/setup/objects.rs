//! `/app/COLLECTION/ID`: the pages of services, policies, schedules, teams, users, channels and maintenance windows.

use axum::extract::Path;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_base::integration::IntegrationKind;
use pd_base::kind::Kind;
use pd_base::text::count_of;
use pd_domain::access::Access::{Administer, Configure, Observe};
use pd_domain::event::rule::{Rule, RuleScope};
use pd_domain::id::{ObjectId, PolicyId};
use pd_domain::incident::Incident;
use pd_domain::notification::team_channel::TeamChannel;
use pd_domain::object::Object as _;
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::query::incidents::involvement::OwnIncidents;
use pd_domain::service::Service;
use pd_domain::service::maintenance::MaintenanceWindow;
use pd_domain::user::User;
use pd_domain::user::team::Team;
use pd_wire::endpoints;
use pd_wire::rest::envelope::Many;

use super::facts;
use super::page::{Link, ObjectPage, ROWS_MAX, links, referrers};
use crate::calendar::Calendar;
use crate::context::AppContext;
use crate::editor::Subject;
use crate::frame::ON_CALL;
use crate::manual_page::on_call_now;
use crate::me::send_test_page;
use crate::row::Row;

pub(super) fn routes() -> Routes {
    Routes::default()
        .get("/app/services/{id}", Observe, service)
        .get("/app/escalation_policies/{id}", Observe, policy)
        .get("/app/schedules/{id}", Observe, schedule)
        .get("/app/teams/{id}", Observe, team)
        .get("/app/users/{id}", Observe, user)
        .post("/app/users/{id}/test", Administer, test_user)
        .get("/app/maintenance_windows/{id}", Observe, window)
        .get("/app/team_channels/{id}", Observe, channel)
}

async fn service(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let service = cx.cx.object::<Service>(&id)?;
    let view = cx.cx.view()?;
    let state = view.state;
    let mut page = ObjectPage::new(&cx, &*service, facts::service(&view, &service));
    page.add_fact("Status", Some(&facts::state(&view, &service).1));
    if let Some(orchestration) = service.orchestration.as_ref().filter(|_| !service.orchestration_disabled) {
        let rules = orchestration.sets.iter().map(|set| set.rules.len()).sum::<usize>();
        page.add_fact("Orchestration", Some(&format!("active, {}", count_of(rules, "rule"))));
    }
    page.incidents = open_incidents(&view, |incident| incident.service == service.id);
    let integrations = service.integrations.iter().map(|integration| Link {
        note: IntegrationKind::from_type_name(&integration.kind).name().to_owned(),
        ..Link::new(&*integration.name, format!("/app/integrations/{}", integration.id))
    });
    let rule_link = |rule: &Rule| {
        let form = Link::to_form(
            &cx,
            &rule.name,
            &Subject::Rule(Some(service.id), Some(rule.name.to_string())),
            &[],
        );
        Link { note: facts::rule(rule), ..form.unwrap_or_else(|| Link::new(&*rule.name, "")) }
    };
    let rules = state.rules.get(&RuleScope::Service(service.id)).into_iter().flat_map(|rules| rules.iter());
    let windows = state
        .windows
        .values()
        .filter(|window| !window.is_past(cx.now) && state.window_covers(window, service.id));
    let add_part = |label, subject| Link::to_form(&cx, label, &subject, &[]);
    let add = |label, kind| Link::to_form(&cx, label, &Subject::Object(kind, None), &[("service", &id)]);
    page.add_children(
        "Integrations",
        integrations.collect(),
        add_part("Add integration", Subject::Integration(service.id, None)),
    );
    page.add_links("On call now", on_call_links(&view, service.escalation_policy));
    page.add_children(
        "Event rules",
        rules.map(rule_link).collect(),
        add_part("Add rule", Subject::Rule(Some(service.id), None)),
    );
    page.add_children(
        "Heartbeats",
        referrers(&state.heartbeats, service.id),
        add("Add heartbeat", Kind::Heartbeat),
    );
    page.add_children(
        "Maintenance",
        windows.map(|window| Link::to(&**window)).collect(),
        add("Add maintenance window", Kind::Window),
    );
    page.add_links("Escalation policy", links(&state.policies, [service.escalation_policy]));
    page.add_links("Teams", referrers(&state.teams, service.escalation_policy));
    page.add_links("Depends on", service_links(&view, service.depends_on.iter().copied()));
    page.add_links("Used by", service_links(&view, state.dependent_services(service.id.object_id())));
    page.show()
}

async fn policy(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let policy = cx.cx.object::<EscalationPolicy>(&id)?;
    let view = cx.cx.view()?;
    let mut page = ObjectPage::new(&cx, &*policy, facts::policy(&view, &policy));
    page.add_fact("Description", policy.description.as_deref());
    page.add_tags(&view, policy.id);
    page.incidents = open_incidents(&view, |incident| incident.policy == policy.id);
    page.add_links("On call now", on_call_links(&view, policy.id));
    page.add_links(
        "Schedules",
        links(&view.state.schedules, policy.references().into_iter().map(Into::into)),
    );
    page.add_links("Team channels", links(&view.state.team_channels, policy.references()));
    page.add_links("Teams", referrers(&view.state.teams, policy.id));
    page.show()
}

async fn schedule(mut cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let schedule = cx.cx.object::<Schedule>(&id)?;
    let calendar = Calendar::new(&mut cx, &schedule)?;
    let view = cx.cx.view()?;
    let mut page = ObjectPage::new(&cx, &*schedule, facts::schedule(&cx, &view, &schedule));
    page.frame.section = ON_CALL;
    page.calendar = Some(calendar);
    page.add_links("Escalation policies", referrers(&view.state.policies, schedule.id));
    page.add_links("Teams", referrers(&view.state.teams, schedule.id));
    page.show()
}

async fn team(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let team = cx.cx.object::<Team>(&id)?;
    let view = cx.cx.view()?;
    let state = view.state;
    let mut page = ObjectPage::new(&cx, &*team, facts::team(&team));
    page.add_tags(&view, team.id);
    page.incidents = open_incidents(&view, |incident| team.policies.contains(&incident.policy));
    let mut members = Vec::from_iter(team.members.iter().filter_map(|member| {
        Some(Link { note: member.role.as_str().to_owned(), ..Link::to(&**state.users.get(&member.user)?) })
    }));
    members.sort_by_cached_key(|member| member.name.to_lowercase());
    let services = team.policies.iter().flat_map(|policy| referrers(&state.services, *policy));
    let invite = (cx.cx.access() >= Configure)
        .then(|| Link::new("Invite someone", format!("/app/invite?team={}", team.id)));
    let add = |label, kind| Link::to_form(&cx, label, &Subject::Object(kind, None), &[("team", &id)]);
    page.add_children(
        "Schedules",
        links(&state.schedules, team.schedules.iter().copied()),
        add("Add schedule", Kind::Schedule),
    );
    page.add_children(
        "Escalation policies",
        links(&state.policies, team.policies.iter().copied()),
        add("Add policy", Kind::Policy),
    );
    page.add_children("Services", services.collect(), add("Add service", Kind::Service));
    page.add_children(
        "Team channels",
        referrers(&state.team_channels, team.id),
        add("Add channel", Kind::TeamChannel),
    );
    page.add_children("Members", members, invite);
    page.add_links("Parent team", links(&state.teams, team.parent));
    page.add_links("Subteams", referrers(&state.teams, team.id));
    page.show()
}

async fn user(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let user = cx.cx.object::<User>(&id)?;
    // The API decides which addresses the current user may see.
    let Many(methods) = cx.call(endpoints::LIST_CONTACT_METHODS.call_at(user.id.as_str())).await?;
    let methods =
        Vec::from_iter(methods.iter().map(|method| format!("{}: {}", method.label, method.address)));
    let view = cx.cx.view()?;
    let mut page = ObjectPage::new(&cx, &*user, facts::user(&cx, &user));
    if cx.cx.access() >= Administer && user.id != cx.user.id {
        page.buttons.push(Link::new(
            "Offboard…",
            Subject::Object(Kind::User, Some(user.id.into())).path("delete", &[]),
        ));
        page.actions.push(Link::new("Send invitation", format!("/app/invite/{}", user.id)));
        page.actions.push(Link::new("Send test page", format!("/app/users/{}/test", user.id)));
    }
    page.add_fact("Job title", user.job_title.as_deref());
    page.add_fact("Description", user.description.as_deref());
    page.add_fact("Contact", Some(&methods.join("\n")));
    page.add_tags(&view, user.id);
    let own = OwnIncidents::new(view.state, user.id, cx.now);
    page.incidents = open_incidents(&view, |incident| own.includes(incident));
    page.add_links("Teams", referrers(&view.state.teams, user.id));
    page.add_links("Schedules", referrers(&view.state.schedules, user.id));
    page.add_links("Escalation policies", referrers(&view.state.policies, user.id));
    page.show()
}

async fn test_user(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let user = cx.cx.object::<User>(&id)?;
    let outcome = send_test_page(&cx, &user).await?;
    Ok(cx.done(&Link::to(&*user).href, outcome))
}

async fn window(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let window = cx.cx.object::<MaintenanceWindow>(&id)?;
    let subject = Subject::Object(Kind::Window, Some(window.id.into()));
    let mut page = ObjectPage::read_only(&cx, &*window, facts::window(&cx, &cx.cx.view()?, &window));
    if !window.is_past(cx.now) {
        page = page.editing(&cx, &subject);
    }
    if window.is_running(cx.now) && subject.is_editable(&cx) {
        page.buttons.push(Link::new("End now…", subject.path("delete", &[])));
    }
    page.add_links("Services", links(&cx.cx.state.services, window.services.iter().copied()));
    page.show()
}

async fn channel(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let channel = cx.cx.object::<TeamChannel>(&id)?;
    let view = cx.cx.view()?;
    let mut page = ObjectPage::new(&cx, &*channel, facts::channel(&view, &channel));
    page.add_links("Escalation policies", referrers(&view.state.policies, channel.id));
    page.add_links("Team", links(&view.state.teams, channel.team));
    page.show()
}

/// Returns up to `ROWS_MAX` matching open incidents, plus one extra row if there are more.
fn open_incidents(view: &View<'_>, is_listed: impl Fn(&Incident) -> bool) -> Vec<Row> {
    let all = view.state.incidents.values().map(|incident| &**incident);
    let open = view.state.by_importance(all.filter(|incident| incident.is_open() && is_listed(incident)));
    open.into_iter().take(ROWS_MAX + 1).map(|incident| Row::new(view, incident)).collect()
}

fn on_call_links(view: &View<'_>, policy: PolicyId) -> Vec<Link> {
    let mut found = Vec::new();
    for (level, users) in on_call_now(view, vec![policy]).remove(&policy).unwrap_or_default() {
        let users = links(&view.state.users, users);
        found.extend(users.into_iter().map(|link| Link { note: format!("level {level}"), ..link }));
    }
    found
}

/// Returns a link for each service. Business services have no page, so they get only a name.
fn service_links(view: &View<'_>, ids: impl Iterator<Item = ObjectId>) -> Vec<Link> {
    let mut found = Vec::new();
    for id in ids {
        if let Some(business) = view.state.business_services.get(&id) {
            found.push(Link {
                href: String::new(),
                note: "business service".to_owned(),
                ..Link::to(&**business)
            });
        } else {
            found.extend(links(&view.state.services, [id.into()]));
        }
    }
    found
}
