//! `/app/COLLECTION/ID`: read-only pages for services, policies, schedules, teams, users and maintenance windows.

use askama::Template;
use axum::extract::Path;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_base::details::capitalized;
use pd_base::text::count_of;
use pd_domain::access::Access::Observe;
use pd_domain::id::{ObjectId, PolicyId};
use pd_domain::incident::Incident;
use pd_domain::object::{Object, Table};
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::query::incidents::involvement::OwnIncidents;
use pd_domain::service::Service;
use pd_domain::service::heartbeat::Heartbeat;
use pd_domain::service::maintenance::MaintenanceWindow;
use pd_domain::user::User;
use pd_domain::user::team::Team;
use pd_wire::endpoints;
use pd_wire::rest::envelope::Many;

use super::calendar::Calendar;
use super::context::AppContext;
use super::frame::{self, Frame, ON_CALL, SERVICES, Section};
use super::manual_page::on_call_now;
use super::row::{Row, name_some};
use super::{on_call, services};

const ROWS_MAX: usize = 10;
const LINKS_MAX: usize = 50;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get("/app/services/{id}", Observe, service)
        .get("/app/escalation_policies/{id}", Observe, policy)
        .get("/app/schedules/{id}", Observe, schedule)
        .get("/app/teams/{id}", Observe, team)
        .get("/app/users/{id}", Observe, user)
        .get("/app/maintenance_windows/{id}", Observe, window)
        .get("/app/heartbeats/{id}", Observe, heartbeat)
}

#[derive(Template)]
#[template(path = "object.html")]
struct ObjectPage {
    frame: Frame,
    kind: String,
    facts: Vec<(String, String)>,
    calendar: Option<Calendar>,
    incidents: Vec<Row>,
    /// Lists of other objects, each with its heading.
    related: Vec<(&'static str, Vec<Link>)>,
    command: String,
}

struct Link {
    /// The link target, or an empty string if the object has no page.
    href: String,
    name: String,
    note: String,
}

impl ObjectPage {
    fn new<T: Object>(cx: &AppContext, section: Section, object: &T) -> Self {
        Self {
            frame: Frame { title: object.name().to_owned(), ..cx.frame(section, "") },
            kind: capitalized(T::KIND.names().label),
            facts: Vec::new(),
            calendar: None,
            incidents: Vec::new(),
            related: Vec::new(),
            command: services::edit_command(object),
        }
    }

    fn add_fact(&mut self, name: &str, value: Option<&str>) {
        self.facts.push((name.to_owned(), value.unwrap_or_default().to_owned()));
    }

    fn add_tags(&mut self, view: &View<'_>, id: impl Into<ObjectId>) {
        let labels = Vec::from_iter(view.state.tags.referrers(id).map(|tag| tag.label.to_string()));
        self.add_fact("Tags", Some(&name_some(&labels, LINKS_MAX)));
    }

    fn show(mut self) -> ApiResult {
        self.facts.retain(|(_, value)| !value.is_empty());
        frame::show(&self)
    }
}

async fn service(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let service = cx.cx.object::<Service>(&id)?;
    let view = cx.cx.view()?;
    let mut page = ObjectPage::new(&cx, SERVICES, &*service);
    page.add_fact("Status", Some(&services::state(&view, &service).1));
    page.facts.extend(services::service(&view, &service));
    if let Some(orchestration) = service.orchestration.as_ref().filter(|_| !service.orchestration_disabled) {
        let rules = orchestration.sets.iter().map(|set| set.rules.len()).sum::<usize>();
        page.add_fact("Orchestration", Some(&format!("active, {}", count_of(rules, "rule"))));
    }
    page.incidents = open_incidents(&view, |incident| incident.service == service.id);
    page.related = vec![
        ("On call now", on_call_links(&view, service.escalation_policy)),
        ("Escalation policy", links(&view.state.policies, [service.escalation_policy])),
        ("Teams", referrers(&view.state.teams, service.escalation_policy)),
        ("Depends on", service_links(&view, service.depends_on.iter().copied())),
        ("Used by", service_links(&view, view.state.dependent_services(service.id.object_id()))),
    ];
    page.show()
}

async fn policy(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let policy = cx.cx.object::<EscalationPolicy>(&id)?;
    let view = cx.cx.view()?;
    let mut page = ObjectPage::new(&cx, SERVICES, &*policy);
    page.add_fact("Description", policy.description.as_deref());
    page.facts.extend(services::policy(&view, &policy));
    page.add_tags(&view, policy.id);
    page.incidents = open_incidents(&view, |incident| incident.policy == policy.id);
    page.related = vec![
        ("On call now", on_call_links(&view, policy.id)),
        ("Schedules", links(&view.state.schedules, policy.references().into_iter().map(Into::into))),
        ("Teams", referrers(&view.state.teams, policy.id)),
    ];
    page.show()
}

async fn schedule(mut cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let schedule = cx.cx.object::<Schedule>(&id)?;
    let calendar = Calendar::new(&mut cx, &schedule)?;
    let view = cx.cx.view()?;
    let now = match view.state.resolve_schedule(&schedule).shift(cx.now) {
        Some(shift) => format!("{}, {}", view.name(shift.on_call.user), on_call::until(&cx, shift.span.end)),
        None => "nobody".to_owned(),
    };
    let mut page = ObjectPage::new(&cx, ON_CALL, &*schedule);
    page.add_fact("Description", schedule.description.as_deref());
    page.add_fact("On call now", Some(&now));
    page.add_fact("Handoffs follow", Some(&schedule.time_zone));
    page.calendar = Some(calendar);
    page.related = vec![
        ("Escalation policies", referrers(&view.state.policies, schedule.id)),
        ("Teams", referrers(&view.state.teams, schedule.id)),
    ];
    page.show()
}

async fn team(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let team = cx.cx.object::<Team>(&id)?;
    let view = cx.cx.view()?;
    let state = view.state;
    let mut page = ObjectPage::new(&cx, ON_CALL, &*team);
    page.add_fact("Description", team.description.as_deref());
    if team.is_protected() {
        page.add_fact("Protected", Some(&format!("Non-members are at most {}s", team.default_role.as_str())));
    }
    page.add_tags(&view, team.id);
    page.incidents = open_incidents(&view, |incident| team.policies.contains(&incident.policy));
    page.related = vec![
        ("Parent team", links(&state.teams, team.parent)),
        ("Subteams", referrers(&state.teams, team.id)),
        ("Members", links(&state.users, team.members.iter().map(|member| member.user))),
        ("Services", team.policies.iter().flat_map(|policy| referrers(&state.services, *policy)).collect()),
        ("Escalation policies", links(&state.policies, team.policies.iter().copied())),
        ("Schedules", links(&state.schedules, team.schedules.iter().copied())),
    ];
    page.show()
}

async fn user(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let user = cx.cx.object::<User>(&id)?;
    // The API decides which addresses the current user may see.
    let Many(methods) = cx.call(endpoints::LIST_CONTACT_METHODS.call_at(user.id.as_str())).await?;
    let methods =
        Vec::from_iter(methods.iter().map(|method| format!("{}: {}", method.label, method.address)));
    let view = cx.cx.view()?;
    let mut page = ObjectPage::new(&cx, ON_CALL, &*user);
    page.add_fact("Job title", user.job_title.as_deref());
    page.add_fact("Description", user.description.as_deref());
    page.add_fact("Email", Some(&cx.cx.open_or_empty(&user, &user.email)));
    page.add_fact("Time zone", Some(&user.time_zone));
    page.add_fact("Contact", Some(&methods.join("\n")));
    page.add_tags(&view, user.id);
    let own = OwnIncidents::new(view.state, user.id, cx.now);
    page.incidents = open_incidents(&view, |incident| own.includes(incident));
    page.related = vec![
        ("Teams", referrers(&view.state.teams, user.id)),
        ("Schedules", referrers(&view.state.schedules, user.id)),
        ("Escalation policies", referrers(&view.state.policies, user.id)),
    ];
    page.show()
}

async fn window(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let window = cx.cx.object::<MaintenanceWindow>(&id)?;
    let mut page = ObjectPage::new(&cx, SERVICES, &*window);
    if window.description.is_empty() {
        page.frame.title = id;
    }
    page.add_fact("Status", Some(if window.is_running(cx.now) { "in progress" } else { "not in progress" }));
    page.add_fact("Starts", Some(&cx.reader.zone.format(window.start)));
    page.add_fact("Ends", Some(&cx.reader.zone.format(window.end)));
    page.add_fact("Repeats", window.weekly.as_ref().map(|_| "weekly"));
    page.add_fact("Applies to", window.condition.as_ref().map(|_| "only events that match its condition"));
    page.related = vec![("Services", links(&cx.cx.state.services, window.services.iter().copied()))];
    page.command = format!("pd maintenance edit {}", window.id);
    page.show()
}

/// Redirects to the page of the heartbeat's service, where the heartbeat is listed.
async fn heartbeat(cx: AppContext, Path(id): Path<String>) -> ApiResult {
    let heartbeat = cx.cx.object::<Heartbeat>(&id)?;
    Ok(cx.browser.redirect(&format!("/app/services/{}", heartbeat.service)))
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
                ..link(&**business)
            });
        } else {
            found.extend(links(&view.state.services, [id.into()]));
        }
    }
    found
}

fn link<T: Object>(object: &T) -> Link {
    let id: ObjectId = object.id().into();
    let href = format!("/app/{}/{id}", T::KIND.names().plural);
    Link { href, name: object.name().to_owned(), note: String::new() }
}

/// Returns a link for each object, skipping IDs that are not in the table.
fn links<T: Object>(table: &Table<T>, ids: impl IntoIterator<Item = T::Id>) -> Vec<Link> {
    ids.into_iter().filter_map(|id| table.get(&id)).map(|object| link(&**object)).collect()
}

fn referrers<T: Object>(table: &Table<T>, id: impl Into<ObjectId>) -> Vec<Link> {
    table.referrers(id).map(|object| link(&**object)).collect()
}
