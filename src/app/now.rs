//! `/app/`: the user's incidents, most important first, and their on-call status.

use std::collections::BTreeMap;
use std::sync::Arc;

use askama::Template;
use pd_api::incidents::briefing::Briefing;
use pd_api::rest::error::ApiResult;
use pd_api::routes::Routes;
use pd_api::view::View;
use pd_base::text::count_of;
use pd_base::triage::{Phase, including_p1};
use pd_domain::access::Access::Observe;
use pd_domain::id::{ServiceId, UserId};
use pd_domain::incident::Incident;
use pd_domain::query::access::authorization::is_involved;
use pd_domain::query::incidents::involvement::{Involvement, OwnIncidents};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::overview::Overview;

use super::context::AppContext;
use super::frame::{self, Frame, NOW};
use super::incident::pending_request;
use super::incident_actions::SELECTED_MAX;
use super::incident_controls::is_requested;
use super::on_call::{self, CoverRow, OwnShifts};
use super::row::Row;

/// Number of cards that fit on a phone's screen. If there are more incidents, most are shown as compact rows.
const SCREEN_CARDS: usize = 3;
/// Maximum number of incident cards. The incident list shows the incidents that do not fit on this page.
const CARDS_MAX: usize = 8;
const GROUPS_MAX: usize = 8;
/// Number of rows to divide among the service groups. Dividing them keeps one noisy service from pushing the other
/// services far down the page.
const ROWS_MAX: usize = 10;
const GROUP_ROWS_MIN: usize = 3;

pub(crate) fn routes() -> Routes {
    Routes::default().get("/app", Observe, show)
}

#[derive(Template)]
#[template(path = "now.html")]
struct Now {
    frame: Frame,
    headline: String,
    cards: Vec<Card>,
    acknowledge_all: Option<AcknowledgeAll>,
    /// The notes as (source, text).
    handoff_notes: Vec<(String, String)>,
    groups: Vec<ServiceGroup>,
    own_count: usize,
    /// Number of triggered incidents that are waiting for other users.
    others: u64,
    shifts: OwnShifts,
    covers: Vec<CoverRow>,
    contact_problems: String,
    pushes: String,
}

struct Card {
    row: Row,
    /// The user's role in the incident, unless they are simply an assignee.
    role: Option<&'static str>,
    /// The text of the responder request if there is one, and otherwise the latest status update.
    remark: Option<String>,
    is_request: bool,
    can_acknowledge: bool,
}

struct AcknowledgeAll {
    /// Comma-separated incident numbers.
    numbers: String,
    label: String,
}

struct ServiceGroup {
    id: ServiceId,
    name: String,
    count: usize,
    rows: Vec<Row>,
}

async fn show(cx: AppContext) -> ApiResult {
    let One(overview) = cx.call(endpoints::GET_OVERVIEW.call()).await?;
    let view = cx.cx.view()?;
    let reader = cx.user.id;
    // The overview lists only the first 50 incidents. The groups and "Acknowledge all" need every incident, so read
    // the incidents from the state instead.
    let own = OwnIncidents::new(view.state, reader, cx.now);
    let all = view.state.incidents.values().map(Arc::as_ref);
    let mine = view
        .state
        .by_importance(all.filter(|incident| incident.phase() < Phase::Held && own.includes(incident)));
    let waiting = Vec::from_iter(mine.iter().copied().filter(|incident| is_waiting(incident, reader)));

    let mut cards = Vec::new();
    let mut remaining = Vec::new();
    for (position, incident) in mine.iter().copied().enumerate() {
        let is_prominent = position == 0
            || mine.len() <= SCREEN_CARDS
            || (position < SCREEN_CARDS && is_p1(&view, incident))
            || (waiting.len() <= SCREEN_CARDS && is_waiting(incident, reader))
            || is_requested(incident, reader);
        if is_prominent && cards.len() < CARDS_MAX {
            cards.push(card(&cx, &view, incident, own.involvement(incident)));
        } else {
            remaining.push(incident);
        }
    }
    let triggered: u64 = view.state.open_counts.values().map(|count| count.triggered).sum();
    frame::show(&Now {
        frame: cx.frame(NOW, ""),
        headline: headline(&mine, reader),
        cards,
        acknowledge_all: acknowledge_all(&view, &waiting),
        handoff_notes: handoff_notes(&cx, &overview),
        groups: group_by_service(&view, &remaining),
        own_count: mine.len(),
        others: triggered.saturating_sub(waiting.len() as u64),
        shifts: on_call::own_shifts(&cx, &overview),
        covers: on_call::covers(&cx, &overview),
        contact_problems: overview.contact_problems.join("; "),
        pushes: super::me::push_subscription_hashes(&cx),
    })
}

impl Now {
    fn has_anything_to_read(&self) -> bool {
        !self.handoff_notes.is_empty() || self.covers.iter().any(|cover| !cover.is_own)
    }
}

impl Card {
    /// Returns the card's HTML ID. The ID changes whenever the card's buttons do, so that a live update disables
    /// the old buttons.
    fn element_id(&self) -> String {
        let kind = if self.is_request {
            "request"
        } else if self.can_acknowledge {
            "triggered"
        } else {
            "open"
        };
        format!("{kind}-{}", self.row.number)
    }
}

fn is_waiting(incident: &Incident, user: UserId) -> bool {
    incident.phase() == Phase::Triggered
        && incident.assignments.iter().any(|assignment| assignment.user == user)
}

fn is_p1(view: &View<'_>, incident: &Incident) -> bool {
    view.state.priority_level(incident.priority) == Some(1)
}

fn headline(mine: &[&Incident], reader: UserId) -> String {
    let needs_response =
        |incident: &&&Incident| is_waiting(incident, reader) || is_requested(incident, reader);
    match mine.iter().filter(needs_response).count() {
        0 if mine.is_empty() => "Now".to_owned(),
        0 => format!("You have {}", count_of(mine.len(), "incident")),
        1 => "1 incident needs you".to_owned(),
        count => format!("{count} incidents need you"),
    }
}

fn card(cx: &AppContext, view: &View<'_>, incident: &Incident, involvement: Option<Involvement>) -> Card {
    let request = pending_request(view, incident, cx.user.id);
    let update = Briefing::new(view, incident, |at| cx.time(at)).update;
    Card {
        row: Row::new(view, incident),
        role: involvement.and_then(|involvement| match involvement {
            Involvement::Leading => Some("You are the lead"),
            Involvement::Responding => Some("You are responding"),
            Involvement::HandedOver => Some("Handed over to you"),
            Involvement::Assigned | Involvement::Requested => None,
        }),
        is_request: request.is_some(),
        remark: request
            .or(update.map(|update| format!("{} {}: {}", update.time, update.sender, update.message))),
        can_acknowledge: incident.phase() == Phase::Triggered
            && (cx.may_act_on(incident) || is_involved(&cx.cx.state, cx.user.id, incident)),
    }
}

/// Builds the "Acknowledge all" button. It covers only incidents that are assigned to the current user, so it never
/// stops an escalation that is paging someone else.
fn acknowledge_all(view: &View<'_>, waiting: &[&Incident]) -> Option<AcknowledgeAll> {
    if waiting.len() < 2 {
        return None;
    }
    let covered = &waiting[..waiting.len().min(SELECTED_MAX)];
    let p1_incidents = covered.iter().filter(|incident| is_p1(view, incident));
    let p1_numbers = Vec::from_iter(p1_incidents.map(|incident| incident.number.get()));
    let which = if covered.len() == waiting.len() { "all" } else { "the first" };
    Some(AcknowledgeAll {
        numbers: Vec::from_iter(covered.iter().map(|incident| incident.number.to_string())).join(","),
        label: format!("Acknowledge {which} {}{}", covered.len(), including_p1(&p1_numbers)),
    })
}

/// Groups incidents by service, ordered by each group's most important incident.
fn group_by_service(view: &View<'_>, incidents: &[&Incident]) -> Vec<ServiceGroup> {
    let mut groups: Vec<ServiceGroup> = Vec::new();
    let mut positions = BTreeMap::new();
    for incident in incidents {
        let id = incident.service;
        if groups.len() < GROUPS_MAX && !positions.contains_key(&id) {
            positions.insert(id, groups.len());
            groups.push(ServiceGroup { id, name: view.name(id).into_owned(), count: 0, rows: Vec::new() });
        }
        let Some(position) = positions.get(&id) else { continue };
        let group = &mut groups[*position];
        group.count += 1;
        if group.rows.len() < ROWS_MAX {
            group.rows.push(Row::new(view, incident));
        }
    }
    let rows_each = GROUP_ROWS_MIN.max(ROWS_MAX / groups.len().max(1));
    for group in &mut groups {
        group.rows.truncate(rows_each);
    }
    groups
}

fn handoff_notes(cx: &AppContext, overview: &Overview) -> Vec<(String, String)> {
    let notes = overview.current_shifts.iter().filter_map(|shift| {
        let note = shift.handoff_note.as_ref()?;
        let source =
            format!("{} · {} · {}", note.by.name(), shift.schedule.name(), cx.time_of(&note.written_at));
        Some((source, note.text.clone()))
    });
    notes.collect()
}
