//! Groups the findings of `pd check`, and links each to the page where it can be fixed.

use pd_base::kind::Kind;
use pd_domain::id::ObjectId;
use pd_wire::endpoints;
use pd_wire::param::TEAM_IDS;
use pd_wire::rest::analysis::{Check, Finding};
use pd_wire::rest::envelope::One;

use super::last_resort;
use super::page::Link;
use crate::PROFILE_PAGE;
use crate::context::AppContext;
use crate::editor::Subject;
use crate::frame::query;
use crate::prose::{Prose, without_command};

/// Maximum number of findings that a group lists.
const LISTED_MAX: usize = 50;

pub(super) struct Group {
    pub(super) title: &'static str,
    pub(super) is_problem: bool,
    pub(super) count: usize,
    pub(super) items: Vec<Item>,
}

pub(super) struct Item {
    pub(super) text: Prose,
    pub(super) fix: Option<Link>,
}

impl Item {
    fn new(cx: &AppContext, finding: &Finding) -> Self {
        let fix = fix(cx, finding);
        let text = if fix.is_some() { without_command(&finding.summary) } else { finding.summary.clone() };
        Self { text: Prose::new(text), fix }
    }
}

/// Runs the check for the selected team. If the check itself fails, the failure is reported as a finding.
pub(super) async fn check(cx: &AppContext) -> Check {
    let call = cx
        .team()
        .into_iter()
        .fold(endpoints::CHECK_COVERAGE.call(), |call, team| call.with(TEAM_IDS, team.id));
    match cx.call(call).await {
        Ok(One(check)) => check,
        Err(error) => {
            let finding =
                Finding { summary: format!("check failed: {}", error.text()), ..Finding::default() };
            Check { warnings: 1, findings: vec![finding], ..Check::default() }
        }
    }
}

pub(super) fn grouped<'a>(cx: &AppContext, findings: impl Iterator<Item = &'a Finding>) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for finding in findings {
        let title = title(&finding.kind);
        let is_problem = finding.severity == "problem";
        let item = || Item::new(cx, finding);
        match groups.iter_mut().find(|group| group.title == title && group.is_problem == is_problem) {
            None => groups.push(Group { title, is_problem, count: 1, items: vec![item()] }),
            Some(group) => {
                group.count += 1;
                if group.count <= LISTED_MAX {
                    group.items.push(item());
                }
            }
        }
    }
    groups
}

fn title(kind: &str) -> &'static str {
    match kind {
        "policy_reaches_nobody" | "policy_without_level" | "service_reaches_nobody" => {
            "Pages that would reach nobody"
        }
        "level_reaches_nobody" => "Escalation levels that reach nobody",
        "schedule_gap" | "overrides_run_out" => "Gaps in schedules",
        "layer_absent" | "shift_conflict" => "Shift conflicts",
        "user_unreachable" | "user_without_rule" => "People who could miss a page",
        "user_not_joined" | "test_page_unanswered" => "People who have not confirmed a test page",
        "service_without_integration" => "Services without an alert source",
        "heartbeat_never_pinged" => "Heartbeats that were never pinged",
        "global_rule_silences_teams" => "Global rules that silence teams",
        _ if kind.starts_with("last_resort") => "The last resort",
        _ if kind.starts_with("contact_method") || kind.starts_with("address") => "Contact methods",
        _ if kind.starts_with("calendar") => "Time-off calendars",
        _ => "Other findings",
    }
}

fn fix(cx: &AppContext, finding: &Finding) -> Option<Link> {
    if finding.kind == "global_rule_silences_teams" {
        return Some(Link::new("Open rules", "/app/event_rules"));
    }
    if finding.kind.starts_with("last_resort") && cx.cx.principal().is_admin() {
        return Some(Link::new("Choose last resort", last_resort::PATH));
    }
    let id: ObjectId = finding.subject.as_ref()?.id.parse().ok()?;
    let kind = *Kind::ALL.iter().find(|kind| cx.cx.state.object(**kind, id).is_some())?;
    let page = format!("/app/{}/{id}", kind.names().plural);
    let form = match kind {
        Kind::User if id == cx.user.id.into() => Some(Link::new("Open your contact methods", PROFILE_PAGE)),
        Kind::Schedule => {
            let date =
                finding.spans.first().and_then(|span| span.start.split('T').next()).unwrap_or_default();
            Some(Link::new(
                "Open calendar",
                format!("{page}{}", query(&[("date", date), ("zone", &finding.time_zone)])),
            ))
        }
        Kind::Service if finding.kind == "service_without_integration" => {
            Link::to_form(cx, "Add integration", &Subject::Integration(id.into(), None), &[])
        }
        Kind::Policy | Kind::TeamChannel => Link::to_form(cx, "Edit", &Subject::Object(kind, Some(id)), &[]),
        Kind::User | Kind::Service | Kind::Heartbeat | Kind::Team => None,
        _ => return None,
    };
    form.or_else(|| Some(Link::new("Open", page)))
}
