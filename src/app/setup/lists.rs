//! The tabs of the Setup section: a searchable list for each kind of object, and the findings.

use askama::Template;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_base::kind::Kind;
use pd_domain::access::Access::{Configure, Observe};
use pd_domain::event::rule::RuleScope;
use pd_domain::id::ObjectId;
use pd_domain::object::{Object, Table};
use pd_wire::rest::analysis::Check;

use super::facts::{self, Facts};
use super::findings::{self, Group};
use super::last_resort;
use super::page::Link;
use crate::context::AppContext;
use crate::editor::{SourceNotice, Subject};
use crate::frame::{self, Frame, SETUP, Tab};
use crate::team_switcher::TeamSwitcher;

/// Maximum number of cards on the page. The others can be found by searching.
const CARDS_MAX: usize = 40;

/// Each tab's path, label and kind of object.
const TABS: [(&str, &str, Option<Kind>); 10] = [
    ("/app/services", "Services", Some(Kind::Service)),
    ("/app/policies", "Policies", Some(Kind::Policy)),
    ("/app/schedules", "Schedules", Some(Kind::Schedule)),
    ("/app/teams", "Teams", Some(Kind::Team)),
    ("/app/users", "People", Some(Kind::User)),
    ("/app/heartbeats", "Heartbeats", Some(Kind::Heartbeat)),
    ("/app/maintenance_windows", "Maintenance", Some(Kind::Window)),
    ("/app/team_channels", "Channels", Some(Kind::TeamChannel)),
    ("/app/event_rules", "Rules", Some(Kind::EventRule)),
    ("/app/check", "Findings", None),
];

pub(super) fn routes() -> Routes {
    TABS.into_iter().fold(Routes::default(), |routes, (path, _, kind)| {
        routes.get(path, Observe, move |cx: AppContext| show(cx, path, kind))
    })
}

#[derive(Template)]
#[template(path = "setup_list.html")]
struct ListPage {
    frame: Frame,
    switcher: TeamSwitcher,
    tabs: Vec<Tab>,
    buttons: Vec<Link>,
    source: SourceNotice,
    /// What the cards show, in the plural, or `None` if the page lists findings.
    noun: Option<String>,
    words: String,
    cards: Vec<Card>,
    findings: Vec<Group>,
    more_findings: usize,
}

struct Card {
    title: Link,
    /// The status badge, as (CSS class, label, link).
    state: Option<(&'static str, String, String)>,
    source: SourceNotice,
    facts: Facts,
    findings: Vec<Group>,
    edit: Option<Link>,
}

async fn show(cx: AppContext, path: &'static str, kind: Option<Kind>) -> ApiResult {
    let has_findings = matches!(kind, None | Some(Kind::Service | Kind::Policy));
    let check = if has_findings { findings::check(&cx).await } else { Check::default() };
    let words = cx.cx.query.get("q").unwrap_or_default();
    let list = List { cx: &cx, view: cx.cx.view()?, check: &check, words: words.trim().to_lowercase() };
    let tabs = TABS.map(|(href, label, kind)| {
        let count = if kind.is_none() && has_findings {
            format!(" {}", check.problems + check.warnings)
        } else {
            String::new()
        };
        Tab { href: href.to_owned(), label: format!("{label}{count}"), is_current: href == path }
    });
    let frame = Frame { here: path.to_owned(), ..cx.frame(SETUP, "") };
    frame::show(&ListPage {
        switcher: cx.team_switcher(&frame),
        frame,
        tabs: tabs.into(),
        buttons: kind.map(|kind| buttons(&cx, kind)).unwrap_or_default(),
        source: if kind == Some(Kind::EventRule) {
            SourceNotice::clearable(&cx, &Subject::Rule(None, None))
        } else {
            SourceNotice::default()
        },
        noun: kind.map(|kind| kind.names().plural.replace('_', " ")),
        words: words.to_owned(),
        cards: kind.map(|kind| list.cards(kind)).unwrap_or_default(),
        findings: if kind.is_none() { findings::grouped(&cx, check.findings.iter()) } else { Vec::new() },
        more_findings: check.more,
    })
}

fn buttons(cx: &AppContext, kind: Kind) -> Vec<Link> {
    let mut buttons = Vec::new();
    buttons.extend(match kind {
        Kind::User => (cx.cx.access() >= Configure).then(|| Link::new("Invite someone", "/app/invite")),
        Kind::EventRule => Link::to_form(cx, "New global rule", &Subject::Rule(None, None), &[]),
        _ => Link::to_form(cx, &format!("New {}", kind.names().label), &Subject::Object(kind, None), &[]),
    });
    if kind == Kind::User && cx.cx.principal().is_admin() {
        buttons.push(Link::new("Import people", "/app/import/people"));
    }
    if kind == Kind::Policy && cx.cx.principal().is_admin() {
        buttons.push(Link::new("Last resort", last_resort::PATH));
    }
    if kind == Kind::Schedule && !buttons.is_empty() {
        buttons.push(Link::new("Import a rota", "/app/import/rota"));
    }
    if cx.cx.principal().highest_access(&cx.cx.state) >= Configure {
        buttons.push(Link::new("Setup guide", "/app/start"));
    }
    buttons
}

struct List<'a> {
    cx: &'a AppContext,
    view: View<'a>,
    check: &'a Check,
    words: String,
}

impl List<'_> {
    fn cards(&self, kind: Kind) -> Vec<Card> {
        let Self { cx, view, .. } = self;
        let state = view.state;
        let cards: &mut dyn Iterator<Item = Card> = match kind {
            Kind::Service => &mut self.matching(&state.services).map(|service| Card {
                state: Some(facts::state(view, service)),
                ..self.card(service, facts::service(view, service))
            }),
            Kind::Policy => &mut self
                .matching(&state.policies)
                .map(|policy| self.card(policy, facts::policy(view, policy))),
            Kind::Schedule => &mut self
                .matching(&state.schedules)
                .map(|schedule| self.card(schedule, facts::schedule(cx, view, schedule))),
            Kind::Team => &mut self.matching(&state.teams).map(|team| self.card(team, facts::team(team))),
            Kind::User => &mut self.matching(&state.users).map(|user| self.card(user, facts::user(cx, user))),
            Kind::Heartbeat => &mut self
                .matching(&state.heartbeats)
                .map(|heartbeat| self.card(heartbeat, facts::heartbeat(view, heartbeat))),
            Kind::Window => &mut self
                .matching(&state.windows)
                .filter(|window| !window.is_past(cx.now))
                .map(|window| self.card(window, facts::window(cx, view, window))),
            Kind::TeamChannel => &mut self
                .matching(&state.team_channels)
                .map(|channel| self.card(channel, facts::channel(view, channel))),
            _ => &mut self.rules(),
        };
        cards.take(CARDS_MAX).collect()
    }

    fn matching<'a, T: Object>(&self, table: &'a Table<T>) -> impl Iterator<Item = &'a T> {
        let all = table.by_name().filter_map(|id| table.get(&id)).map(|object| &**object);
        all.filter(|object| {
            // A window without services can silence any team.
            let is_global = T::KIND == Kind::Window && object.references().is_empty();
            object.name().to_lowercase().contains(&self.words)
                && (is_global || self.cx.is_in_team(T::KIND, object.id()))
        })
    }

    fn card<T: Object>(&self, object: &T, mut facts: Facts) -> Card {
        let id: ObjectId = object.id().into();
        let subject = Subject::Object(T::KIND, Some(id));
        let own = self
            .check
            .findings
            .iter()
            .filter(|finding| finding.subject.as_ref().is_some_and(|about| about.id == id.as_str()));
        facts.retain(|(_, value)| !value.is_empty());
        Card {
            title: Link::to(object),
            state: None,
            source: SourceNotice::new(self.cx, &subject),
            facts,
            findings: findings::grouped(self.cx, own),
            edit: Link::to_form(self.cx, "Edit", &subject, &[]),
        }
    }

    fn rules(&self) -> impl Iterator<Item = Card> {
        let all = self
            .view
            .state
            .rules
            .iter()
            .flat_map(|(scope, rules)| rules.iter().map(move |rule| (*scope, rule)));
        all.filter_map(|(scope, rule)| {
            let (service, applies_to) = match scope {
                RuleScope::Global => (None, "all services".to_owned()),
                RuleScope::Service(id) if self.cx.is_in_team(Kind::Service, id) => {
                    (Some(id), self.view.name(id).into_owned())
                }
                RuleScope::Service(_) => return None,
            };
            let subject = Subject::Rule(service, Some(rule.name.to_string()));
            format!("{} {applies_to}", rule.name).to_lowercase().contains(&self.words).then(|| Card {
                title: Link::new(&*rule.name, ""),
                state: None,
                source: SourceNotice::new(self.cx, &subject),
                facts: vec![("Applies to".to_owned(), applies_to), ("Effect".to_owned(), facts::rule(rule))],
                findings: Vec::new(),
                edit: Link::to_form(self.cx, "Edit", &subject, &[]),
            })
        })
    }
}
