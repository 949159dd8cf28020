//! `/app/`: what needs me, and whether I am on call.

use askama::Template;
use pd_domain::access::Access::Observe;
use pd_domain::incident::{Incident, Status};
use pd_domain::responder::Reply as ResponderReply;
use pd_domain::user::Channel;

use super::frame::{self, Frame, NOW};
use super::incident_actions::CHOSEN_MAX;
use super::on_call::{self, CoverRow, OwnShifts};
use super::row::{Row, by_need};
use super::visit::Visit;
use crate::incidents::timeline_text::{after_colon, agent_name};
use crate::rest::error::Reply;
use crate::routes::Routes;

/// Of each list; the screen of incidents has the rest.
const ROWS_MAX: usize = 12;

pub(super) fn routes() -> Routes {
    Routes::default().get("/app", Observe, show)
}

#[derive(Template)]
#[template(path = "app/now.html")]
struct Now {
    frame: Frame,
    waiting: Vec<Row>,
    /// The numbers of those that one button acknowledges, with commas, and how many these are.
    all: (String, usize),
    /// Each with who asks, and what for.
    asked: Vec<(Row, String)>,
    working: Vec<Row>,
    /// Triggered incidents that wait for others.
    others: u64,
    shifts: OwnShifts,
    covers: Vec<CoverRow>,
    can_be_woken: bool,
    pushes: String,
}

async fn show(visit: Visit) -> Reply {
    let (state, view, me) = (&visit.cx.state, visit.cx.view()?, visit.user.id);
    let waiting =
        by_need(state.waiting_for(me).filter_map(|number| state.incidents.get(&number)).map(|it| &**it));
    let open = || state.incidents.values().map(|it| &**it).filter(|it| it.is_open());
    let is_mine =
        |it: &&Incident| it.status == Status::Acknowledged && it.assignments.iter().any(|it| it.user == me);
    let asked = open().filter_map(|incident| {
        let request =
            incident.responders.iter().find(|it| it.user == me && it.reply == ResponderReply::Pending)?;
        let by = agent_name(&view, incident, request.requested_by);
        Some((Row::new(&view, incident), format!("{by} asks you to help{}", after_colon(&request.message))))
    });
    let rows = |all: &[&Incident]| all.iter().take(ROWS_MAX).map(|it| Row::new(&view, it)).collect();
    let numbers = Vec::from_iter(waiting.iter().take(CHOSEN_MAX).map(|it| it.number.to_string()));
    let triggered: u64 = state.open_counts.values().map(|count| count.triggered).sum();
    frame::show(&Now {
        frame: visit.frame(NOW, ""),
        all: (numbers.join(","), numbers.len()),
        others: triggered.saturating_sub(waiting.len() as u64),
        waiting: rows(&waiting),
        asked: asked.take(ROWS_MAX).collect(),
        working: rows(&by_need(open().filter(is_mine))),
        shifts: on_call::own_shifts(&visit, &view),
        covers: on_call::covers(&visit, &view),
        can_be_woken: visit
            .user
            .contact_methods
            .iter()
            .any(|it| !matches!(it.channel, Channel::Email | Channel::Console)),
        pushes: super::me::pushes(&visit),
    })
}
