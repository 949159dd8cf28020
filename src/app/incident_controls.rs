//! The actions on an incident's page: a primary action that depends on the user and the incident's state, a few
//! secondary buttons, and a menu.

use askama::Template;
use pd_api::view::View;
use pd_base::triage::Phase;
use pd_domain::id::{IncidentNumber, UserId};
use pd_domain::incident::Incident;
use pd_domain::incident::responder::ResponderReply;
use pd_domain::query::access::authorization::is_involved;
use pd_domain::query::incidents::involvement::{Involvement, OwnIncidents};
use pd_wire::rest::status_update::Recipients;

use super::context::AppContext;
use super::frame::Frame;
use super::incident_actions::Act;
use super::row::merged_into;

const AUDIENCE_MAX: usize = 10;
/// The least severe priority level at which an incident is expected to have status updates.
const MAJOR_PRIORITY: u8 = 2;

/// All actions in menu order, under their headings.
const MENU: [(&str, &[Act]); 4] = [
    ("People", &[Act::Join, Act::Decline, Act::Ask, Act::Lead, Act::Escalate, Act::Assign, Act::TakeOver]),
    ("Communication", &[Act::Note, Act::Update, Act::Bridge, Act::Subscribe, Act::Unsubscribe]),
    (
        "Paging",
        &[Act::Acknowledge, Act::Snooze, Act::Raise, Act::Lower, Act::Unacknowledge, Act::Rate, Act::Resolve],
    ),
    ("Details", &[Act::Priority, Act::Rename, Act::MergeHere, Act::Link]),
];
/// Actions that are shown as buttons rather than in the menu.
const FREQUENT: [Act; 3] = [Act::Decline, Act::Note, Act::Resolve];

pub(crate) struct Controls<'a> {
    pub(crate) primary: Option<Control<'a>>,
    /// The label and path of the link that serves as the primary action once the incident is resolved.
    pub(crate) primary_link: Option<(String, String)>,
    pub(crate) frequent: Vec<Control<'a>>,
    pub(crate) menu: Vec<(&'static str, Vec<Control<'a>>)>,
    pub(crate) may_declare: bool,
}

/// A button, or an expandable section that contains a form.
#[derive(Template)]
#[template(path = "incident_control.html")]
pub(crate) struct Control<'a> {
    act: Act,
    is_primary: bool,
    frame: &'a Frame,
    fields: &'a Fields,
}

/// The options and initial values for the forms.
pub(crate) struct Fields {
    number: IncidentNumber,
    title: String,
    /// The idempotency key for the forms, which changes whenever the incident does. It prevents a resubmitted form
    /// from adding the same note twice.
    form_id: u32,
    reader: String,
    has_bridge: bool,
    next_level: u8,
    priorities: Vec<(String, String)>,
    /// The recipients of a status update, or an empty string if there are none.
    audience: String,
}

impl Fields {
    pub(crate) fn new(cx: &AppContext, view: &View<'_>, incident: &Incident, audience: &Recipients) -> Self {
        Self {
            number: incident.number,
            title: incident.title.to_string(),
            form_id: incident.revision,
            reader: cx.person(cx.user.id),
            has_bridge: incident.conference_bridge.is_some(),
            next_level: view.state.escalation_level(incident).saturating_add(1),
            priorities: view
                .priorities()
                .into_iter()
                .map(|priority| (priority.head.id, priority.name))
                .collect(),
            audience: audience.describe(AUDIENCE_MAX),
        }
    }
}

impl<'a> Controls<'a> {
    pub(crate) fn new(cx: &AppContext, incident: &Incident, frame: &'a Frame, fields: &'a Fields) -> Self {
        let available = Vec::from_iter(
            MENU.iter()
                .flat_map(|(_, acts)| *acts)
                .copied()
                .filter(|act| is_permitted(cx, incident, *act) && is_applicable(cx, incident, *act)),
        );
        let primary = preferences(cx, incident).iter().copied().find(|act| available.contains(act));
        let control = |act| Control { act, is_primary: primary == Some(act), frame, fields };
        let is_secondary = |act: &Act| available.contains(act) && primary != Some(*act);
        let mut menu = Vec::new();
        for (heading, acts) in MENU {
            let in_menu = acts.iter().copied().filter(|act| is_secondary(act) && !FREQUENT.contains(act));
            menu.push((heading, Vec::from_iter(in_menu.map(control))));
        }
        menu.retain(|(_, controls)| !controls.is_empty());
        Self {
            primary: primary.map(control),
            primary_link: primary_link(incident),
            frequent: FREQUENT.into_iter().filter(is_secondary).map(control).collect(),
            menu,
            may_declare: available.contains(&Act::Priority),
        }
    }
}

/// Returns the actions that this user is most likely to want, in order of preference. The first available action
/// becomes the primary action.
fn preferences(cx: &AppContext, incident: &Incident) -> &'static [Act] {
    let state = &cx.cx.state;
    let is_major = state.priority_level(incident.priority).is_some_and(|level| level <= MAJOR_PRIORITY);
    let involvement = OwnIncidents::new(state, cx.user.id, cx.now).involvement(incident);
    if !incident.is_open() {
        return &[];
    }
    if is_requested(incident, cx.user.id) {
        return &[Act::Join];
    }
    if incident.phase() == Phase::Triggered || incident.phase() == Phase::Held {
        return &[Act::Acknowledge, Act::Subscribe];
    }
    match involvement {
        Some(Involvement::Leading) => &[Act::Update, Act::Note],
        Some(Involvement::Assigned) if incident.lead.is_some() => &[Act::Note],
        Some(Involvement::Assigned) if is_major => &[Act::Update, Act::Note],
        Some(Involvement::Assigned) => &[Act::Resolve],
        Some(Involvement::Responding | Involvement::Requested) => &[Act::Note],
        Some(Involvement::HandedOver) => &[Act::TakeOver, Act::Subscribe],
        None => &[Act::Subscribe, Act::Note],
    }
}

fn primary_link(incident: &Incident) -> Option<(String, String)> {
    if let Some(target) = merged_into(incident) {
        return Some((format!("Go to #{target}"), format!("/app/incidents/{target}")));
    }
    let path = format!("/app/incidents/{}/postmortem", incident.number);
    (!incident.is_open()).then(|| ("Postmortem draft".to_owned(), path))
}

fn is_permitted(cx: &AppContext, incident: &Incident, act: Act) -> bool {
    cx.may_act_on(incident)
        || matches!(act, Act::Subscribe | Act::Unsubscribe)
        || (act.is_open_to_observers() && is_involved(&cx.cx.state, cx.user.id, incident))
}

fn is_applicable(cx: &AppContext, incident: &Incident, act: Act) -> bool {
    let reader = cx.user.id;
    let is_open = incident.is_open();
    let is_acknowledged = matches!(incident.phase(), Phase::Acknowledged | Phase::Snoozed);
    let is_urgent = incident.urgency == pd_domain::user::Urgency::High;
    match act {
        Act::Note | Act::Update | Act::Link => true,
        Act::Subscribe => !incident.subscribers.contains(&reader),
        Act::Unsubscribe => incident.subscribers.contains(&reader),
        Act::Rate => incident.phase() != Phase::Triggered && !incident.ratings().contains_key(&reader),
        Act::Join | Act::Decline => is_open && is_requested(incident, reader),
        Act::Acknowledge => is_open && !is_acknowledged,
        Act::Unacknowledge => is_acknowledged,
        Act::TakeOver => {
            is_acknowledged && incident.assignments.iter().all(|assignment| assignment.user != reader)
        }
        Act::Raise => is_open && !is_urgent,
        Act::Lower => is_open && is_urgent,
        Act::Escalate => {
            let policy = cx.cx.state.policies.get(&incident.policy);
            is_open
                && policy.is_some_and(|policy| {
                    usize::from(cx.cx.state.escalation_level(incident)) < policy.rules.len()
                })
        }
        Act::Resolve
        | Act::Snooze
        | Act::Assign
        | Act::Priority
        | Act::Rename
        | Act::Lead
        | Act::Bridge
        | Act::MergeHere
        | Act::Ask => is_open,
        Act::Merge => false,
    }
}

/// Whether this user has yet to reply to a responder request.
pub(crate) fn is_requested(incident: &Incident, user: UserId) -> bool {
    incident
        .responders
        .iter()
        .any(|responder| responder.user == user && responder.reply == ResponderReply::Pending)
}
