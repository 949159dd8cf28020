//! `/app/start`: leads from an empty server to a received test page, one team at a time.
//!
//! Progress is derived from the configuration, so it also reflects what was set up elsewhere.

use askama::Template;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_base::kind::Kind;
use pd_domain::access::Access::{Configure, Observe, Respond};
use pd_domain::incident::{Incident, LogEntryKind, NotifyOutcome};
use pd_domain::service::Service;
use pd_domain::user::team::Team;
use pd_domain::user::{Channel, Occasion};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::Urgency;
use pd_wire::rest::page::PageCreate;
use pd_wire::rest::reference::ReferenceInput;

use super::page::{Link, links};
use crate::PROFILE_PAGE;
use crate::context::AppContext;
use crate::editor::Subject;
use crate::frame::{self, Frame, SETUP, Tab, query};
use crate::outcome::Outcome;

const PATH: &str = "/app/start";
const TEST_TITLE: &str = "Test page from the setup guide";
const LISTED_MAX: usize = 12;

pub(super) fn routes() -> Routes {
    Routes::default().get(PATH, Observe, show).post(PATH, Respond, send_test)
}

#[derive(Template)]
#[template(path = "guide.html")]
struct Guide {
    frame: Frame,
    teams: Vec<Tab>,
    steps: Vec<Step>,
    /// The index of the first step that is not done.
    next: usize,
    /// The path that sends a test page, once there is a service.
    test: Option<String>,
}

struct Step {
    title: &'static str,
    text: String,
    is_done: bool,
    /// What this step has produced.
    results: Vec<Link>,
    buttons: Vec<Link>,
}

impl Step {
    fn new(
        title: &'static str,
        text: &str,
        results: Vec<Link>,
        buttons: impl IntoIterator<Item = Link>,
    ) -> Self {
        Self {
            title,
            text: text.to_owned(),
            is_done: !results.is_empty(),
            results,
            buttons: buttons.into_iter().collect(),
        }
    }
}

async fn show(cx: AppContext) -> ApiResult {
    let state = &cx.cx.state;
    let newest = || state.teams.by_age().rev().filter_map(|id| state.teams.get(&id));
    let team = cx.team().or_else(|| newest().next().filter(|_| cx.cx.query.get("team").is_none()));
    let team_id = team.map_or("new", |team| team.id.as_str());
    let policies = team.iter().flat_map(|team| &team.policies);
    let services = Vec::from_iter(
        policies.flat_map(|policy| state.services.referrers(*policy)).map(|service| &**service),
    );
    let mut steps = vec![contact_step(&cx), people_step(&cx)];
    steps.extend(team_steps(&cx, team.map(|team| &**team), &services));
    steps.push(test_step(&cx, services.first().copied()));
    let tab = |id: &str, label: &str| Tab {
        href: format!("{PATH}?team={id}"),
        label: label.to_owned(),
        is_current: id == team_id,
    };
    let teams = newest().take(LISTED_MAX).map(|team| tab(team.id.as_str(), &team.name));
    frame::show(&Guide {
        frame: Frame { title: "Set up a team".to_owned(), ..cx.frame(SETUP, "") },
        teams: teams.chain([tab("new", "New team")]).collect(),
        next: steps.iter().take_while(|step| step.is_done).count(),
        steps,
        test: services
            .first()
            .filter(|_| cx.may_respond())
            .map(|service| format!("{PATH}?team={team_id}&service={}", service.id)),
    })
}

fn contact_step(cx: &AppContext) -> Step {
    let usable = &cx.cx.deps().settings.channels;
    let rules = cx.user.notification_rules.iter().filter(|rule| rule.on == Occasion::Page);
    let mut methods = rules.filter_map(|rule| cx.user.contact_method(rule.contact_method));
    let is_done =
        methods.any(|method| method.channel != Channel::Console && usable.contains(&method.channel));
    let mut text = if usable.contains(&Channel::Email) {
        "Add a phone, an app or an email address."
    } else {
        "Push and ntfy work without a provider. This server cannot send email until its operator configures SMTP."
    }
    .to_owned();
    if cx.reader.zone.name() == "UTC" {
        text += " Set your time zone there too, or new schedules and invitations start in UTC.";
    }
    Step {
        is_done,
        ..Step::new(
            "Choose how you are paged",
            &text,
            Vec::new(),
            [Link::new("Add contact method", PROFILE_PAGE)],
        )
    }
}

fn people_step(cx: &AppContext) -> Step {
    let mut step = Step::new("Add people", "Skip this if you are the only one on call.", Vec::new(), None);
    step.is_done = cx.cx.state.users.len() > 1 || !cx.cx.state.teams.is_empty();
    if cx.cx.access() >= Configure {
        step.buttons.push(Link::new("Invite someone", "/app/invite"));
    }
    if cx.cx.principal().is_admin() {
        step.buttons.push(Link::new("Import people", "/app/import/people"));
    }
    step
}

fn team_steps(cx: &AppContext, team: Option<&Team>, services: &[&Service]) -> [Step; 5] {
    let state = &cx.cx.state;
    let context = [("team", team.map_or("new", |team| team.id.as_str())), ("guide", "1")];
    let form = |label, subject| Link::to_form(cx, label, &subject, &context);
    let create = |label, kind| team.and_then(|_| form(label, Subject::Object(kind, None)));
    let edit_team = form(
        if team.is_some() { "Edit members" } else { "Create team" },
        Subject::Object(Kind::Team, team.map(|team| team.id.into())),
    );
    let schedules = links(&state.schedules, team.iter().flat_map(|team| &team.schedules).copied());
    let policies = links(&state.policies, team.iter().flat_map(|team| &team.policies).copied());
    let create_service = create("Create service", Kind::Service).filter(|_| !policies.is_empty());
    let integrations = services.iter().flat_map(|service| &service.integrations);
    let integrations = integrations
        .map(|integration| Link::new(&*integration.name, format!("/app/integrations/{}", integration.id)));
    let unconnected = services.iter().min_by_key(|service| service.integrations.len());
    let add_integration =
        unconnected.and_then(|service| form("Add integration", Subject::Integration(service.id, None)));
    [
        Step::new(
            "Create the team",
            "It owns everything that follows.",
            Vec::from_iter(team.map(Link::to)),
            edit_team,
        ),
        Step::new(
            "Create a schedule",
            "It defines who is on call and when.",
            schedules,
            create("Create schedule", Kind::Schedule),
        ),
        Step::new(
            "Create an escalation policy",
            "It decides who is paged next if nobody acknowledges.",
            policies,
            create("Create policy", Kind::Policy),
        ),
        Step::new(
            "Create a service",
            "It stands for something that the team runs.",
            services.iter().map(|service| Link::to(*service)).collect(),
            create_service,
        ),
        Step::new(
            "Add an integration",
            "Its page shows what to paste into your monitoring tool.",
            integrations.collect(),
            add_integration,
        ),
    ]
}

fn test_step(cx: &AppContext, service: Option<&Service>) -> Step {
    let text = "This opens a real incident, and pages whoever is on call.";
    let mut step = Step::new("Send a test page", text, Vec::new(), None);
    let mut incidents = cx.cx.state.incidents.values().rev();
    let test = service.and_then(|service| {
        incidents.find(|incident| incident.service == service.id && *incident.title == *TEST_TITLE)
    });
    if let Some(incident) = test {
        (step.is_done, step.text) = test_result(cx, incident);
        step.results.push(Link::new(
            format!("Incident #{}", incident.number),
            format!("/app/incidents/{}", incident.number),
        ));
    }
    step
}

/// A test has succeeded once someone whom the policy paged has acknowledged it.
fn test_result(cx: &AppContext, incident: &Incident) -> (bool, String) {
    let mut sent = Vec::new();
    let mut result = if incident.has_reached_nobody() || !incident.is_open() {
        "✕ The page reached nobody. The incident's timeline shows why."
    } else {
        "No page has been sent to a phone or inbox yet."
    }
    .to_owned();
    let mut skipped_level = String::new();
    for entry in &incident.timeline {
        match (&entry.what, entry.agent.user()) {
            (LogEntryKind::Notified { user, channel, outcome: NotifyOutcome::Sent { .. }, .. }, _)
                if *channel != Channel::Console =>
            {
                sent.push(*user);
                result = format!(
                    "Sent to {} ({}), who has not acknowledged it.",
                    cx.person(*user),
                    channel.spec().label
                );
            }
            (LogEntryKind::FallbackPaged { user }, _) => {
                let text = format!(
                    "✕ The team was not reached, so the page went to the last resort, {}. Check that someone is \
                     on call now, and send another.",
                    cx.person(*user)
                );
                return (false, text);
            }
            (LogEntryKind::NobodyReached { level: level @ 1.., .. }, _) if skipped_level.is_empty() => {
                skipped_level = format!("△ Level {level} reached nobody. ");
            }
            (LogEntryKind::Acknowledged, Some(user)) if sent.contains(&user) => {
                let reminder = if incident.is_open() { " You can resolve the incident now." } else { "" };
                return (
                    true,
                    format!("{skipped_level}{} was paged and acknowledged it.{reminder}", cx.person(user)),
                );
            }
            _ => {}
        }
    }
    (false, skipped_level + &result)
}

async fn send_test(cx: AppContext) -> ApiResult {
    let service = cx.cx.object::<Service>(cx.cx.query.get("service").unwrap_or_default())?;
    // A page, unlike an event, cannot be grouped with real alerts, which acknowledging the test would silence.
    let page = PageCreate {
        target: ReferenceInput::new(Kind::Service, service.id.as_str()),
        message: TEST_TITLE.to_owned(),
        details: Some("Nothing is wrong. Acknowledge this page to confirm that it reached you.".to_owned()),
        urgency: Some(Urgency::High),
        priority: None,
        service: None,
    };
    let One(sent) = cx.call(endpoints::SEND_PAGE.send(One(page))).await?;
    let outcome =
        Outcome::new(format!("Opened incident #{}.", sent.incident.incident_number)).paging(&sent.recipients);
    Ok(cx
        .done(&format!("{PATH}{}", query(&[("team", cx.cx.query.get("team").unwrap_or_default())])), outcome))
}
