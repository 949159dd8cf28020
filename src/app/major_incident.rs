//! `/app/incidents/declare`: one form that sets an incident's priority, lead and bridge, requests responders and posts a
//! status update. It can also open the incident.

use std::sync::Arc;

use askama::Template;
use http::StatusCode;
use pd_api::incidents::change::update_if_unchanged;
use pd_api::rest::error::{ApiResult, Error};
use pd_api::rest::query::Query;
use pd_api::routes::Routes;
use pd_base::kind::Kind;
use pd_domain::access::Access::Respond;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::Incident as StoredIncident;
use pd_domain::query::on_call::cover::may_respond;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::{ConferenceBridgeUpdate, Incident, IncidentUpdate, Urgency};
use pd_wire::rest::page::PageCreate;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::responder::{NewTarget, RequestCreate};
use pd_wire::rest::status_update::{Recipients, StatusUpdateCreate};

use crate::context::AppContext;
use crate::frame::{Frame, INCIDENTS};
use crate::incident_changes::paged_since;
use crate::manual_page;
use crate::outcome::Outcome;
use crate::picker::{PAGEABLE, PEOPLE, POLICIES, Suggestions};
use crate::prose::{Prose, without_field};
use crate::sign_in::browser::render;

const PATH: &str = "/app/incidents/declare";
/// Number of fields for people, and for policies, to ask for help.
const RESPONDER_FIELDS: usize = 2;

pub(crate) fn routes() -> Routes {
    Routes::default().get(PATH, Respond, show).post(PATH, Respond, declare)
}

#[derive(Default)]
struct Fields {
    /// The incident's number, or an empty string to open one that pages `whom`.
    number: String,
    whom: String,
    title: String,
    priority: String,
    lead: String,
    bridge: String,
    people: [String; RESPONDER_FIELDS],
    policies: [String; RESPONDER_FIELDS],
    message: String,
    form_id: String,
    seen: Seen,
}

/// The incident as the form showed it. Others may have changed it since.
#[derive(Default)]
struct Seen {
    title: String,
    /// The IDs of the priority and the lead. Like `bridge`, they are empty if the incident has none.
    priority: String,
    lead: String,
    bridge: String,
}

impl Seen {
    fn of(incident: &StoredIncident) -> Self {
        Self {
            title: incident.title.to_string(),
            priority: incident.priority.map(|priority| priority.to_string()).unwrap_or_default(),
            lead: incident.lead.map(|lead| lead.to_string()).unwrap_or_default(),
            bridge: incident.conference_bridge.as_ref().map(ToString::to_string).unwrap_or_default(),
        }
    }
}

impl Fields {
    fn parse(body: &str) -> Self {
        let form = Query::parse(body);
        let one = |name: &str| form.get(name).unwrap_or_default().trim().replace("\r\n", "\n");
        let several = |name: &str| std::array::from_fn(|index| one(&format!("{name}{index}")));
        Self {
            number: one("n"),
            whom: one("whom"),
            title: one("title"),
            priority: one("priority"),
            lead: one("lead"),
            bridge: one("bridge"),
            people: several("person"),
            policies: several("policy"),
            message: one("message"),
            form_id: one("form"),
            seen: Seen {
                title: one("seen_title"),
                priority: one("seen_priority"),
                lead: one("seen_lead"),
                bridge: one("seen_bridge"),
            },
        }
    }
}

#[derive(Template)]
#[template(path = "declare.html")]
struct DeclarePage {
    frame: Frame,
    form: Fields,
    priorities: Vec<(String, String)>,
    suggestions: Vec<Suggestions>,
    problem: Option<Prose>,
}

fn show_form(cx: &AppContext, mut form: Fields, error: Option<Error>) -> ApiResult {
    let status = error.as_ref().map_or(StatusCode::OK, Error::status);
    // After a server error, the change may have been made, so a retry must have the same idempotency key.
    if !status.is_server_error() {
        form.form_id = cx.cx.deps().ids.uuid(cx.now).to_string();
    }
    let mut suggestions = vec![PEOPLE.responders(cx), POLICIES.suggestions(cx)];
    if form.number.is_empty() {
        suggestions.push(manual_page::targets(cx)?);
    }
    let page = DeclarePage {
        frame: Frame { title: "Declare a major incident".to_owned(), ..cx.frame(INCIDENTS, "") },
        form,
        priorities: cx
            .cx
            .view()?
            .priorities()
            .into_iter()
            .map(|priority| (priority.head.id, priority.name))
            .collect(),
        suggestions,
        problem: error.map(|error| Prose::of_error(&error.text())),
    };
    Ok(render(status, &page))
}

async fn show(cx: AppContext) -> ApiResult {
    let mut form = Fields::default();
    let mut lead = cx.user.id;
    if let Some(number) = cx.cx.query.get("n") {
        let found = cx.cx.find(number).await?;
        form.number = found.incident().number.to_string();
        form.title = found.incident().title.to_string();
        form.seen = Seen::of(found.incident());
        lead = found.incident().lead.unwrap_or(lead);
    }
    form.lead = cx.person(lead);
    show_form(&cx, form, None)
}

async fn declare(mut cx: AppContext, body: String) -> ApiResult {
    let mut form = Fields::parse(&body);
    if let Some(conflict) = find_conflict(&cx, &mut form).await? {
        return show_form(&cx, form, Some(conflict));
    }
    cx.form_id = Some(form.form_id.clone()).filter(|id| !id.is_empty());
    match perform(&mut cx, &form).await {
        Ok((number, outcome)) => Ok(cx.done(&format!("/app/incidents/{number}"), outcome)),
        Err(error) => {
            // Someone else may have declared it in the same instant.
            cx.reload();
            let conflict = find_conflict(&cx, &mut form).await?;
            show_form(&cx, form, Some(conflict.unwrap_or(error)))
        }
    }
}

async fn find_conflict(cx: &AppContext, form: &mut Fields) -> Result<Option<Error>, Error> {
    if form.number.is_empty() {
        return Ok(None);
    }
    let found = cx.cx.find(&form.number).await?;
    let changes = adopt_other_changes(cx, form, found.incident()).join(", and ");
    Ok((!changes.is_empty())
        .then(|| Error::conflict(format!("not declared yet: {changes}; check the form and declare again"))))
}

/// Finds the fields that would overwrite what someone else has set since the form was opened. Replaces them with those
/// values, and describes each.
fn adopt_other_changes(cx: &AppContext, form: &mut Fields, incident: &StoredIncident) -> Vec<String> {
    let current = Seen::of(incident);
    let seen = &form.seen;
    let mut changes = Vec::new();
    if let Some(lead) = incident.lead
        && current.lead != seen.lead
        && PEOPLE.resolve(cx, &form.lead).is_ok_and(|(_, chosen)| chosen != lead.into())
    {
        form.lead = cx.person(lead);
        changes.push(format!("{} has become the lead", form.lead));
    }
    if let Some(level) = cx.cx.state.priority_level(incident.priority)
        && ![&seen.priority, &form.priority].contains(&&current.priority)
    {
        form.priority = current.priority.clone();
        changes.push(format!("the priority is now P{level}"));
    }
    if !form.bridge.is_empty() && !["", &seen.bridge, &form.bridge].contains(&current.bridge.as_str()) {
        form.bridge.clear();
        changes.push(format!("the bridge is now {}", current.bridge));
    }
    let is_renaming = form.title != seen.title;
    if is_renaming && ![&seen.title, &form.title].contains(&&current.title) {
        changes.push(format!("the title is now “{}”", current.title));
        form.title = current.title.clone();
    } else if !is_renaming {
        form.title = current.title.clone();
    }
    form.seen = current;
    changes
}

/// Checks every field before the first change. After that, a failed step does not stop the others, and is reported as
/// a warning.
async fn perform(cx: &mut AppContext, form: &Fields) -> Result<(u64, Outcome), Error> {
    // All pages of a new incident count, even if this is a retry and the first attempt sent them.
    let before = if form.number.is_empty() { Arc::default() } else { Arc::clone(&cx.cx.state) };
    let existing = match form.number.as_str() {
        "" => None,
        number => Some(cx.call(endpoints::GET_INCIDENT.call_at(number)).await?.0),
    };
    let update = requested_update(cx, form, existing.as_ref()).map_err(Error::invalid)?;
    let responders = requested_responders(cx, form).map_err(Error::invalid)?;
    let number = match &existing {
        Some(incident) => incident.incident_number,
        None => open(cx, form).await?,
    };
    let id = number.to_string();
    let updated = if existing.is_some() {
        update_if_unchanged(&mut cx.cx, &id, update).await?;
        Ok(cx.call(endpoints::GET_INCIDENT.call_at(&id)).await?)
    } else {
        cx.call(endpoints::UPDATE_INCIDENT.send_to(&id, One(update))).await
    };
    let mut outcome = match updated {
        Ok(One(incident)) => Outcome::new(describe(&incident)),
        // Anyone may page a protected team, but the other steps would be denied as well.
        Err(error) if error.status() == StatusCode::FORBIDDEN => {
            let paged = paged_since(cx, &before, IncidentNumber::new(number))?;
            let warning = format!("No lead, bridge, responder or status update was added: {}.", error.text());
            return Ok((
                number,
                Outcome::new(format!("Opened incident #{id}.")).paging(&paged).warn(&warning),
            ));
        }
        Err(error) => Outcome::new(format!("Opened incident #{id}."))
            .warn(&format!("The lead and bridge were not set: {}.", error.text())),
    };
    // Separate requests, so that a policy with nobody on call does not keep the others from being paged.
    for (name, target) in responders {
        let request = RequestCreate {
            requester_id: None,
            message: Some(form.title.clone()),
            responder_request_targets: vec![NewTarget { responder_request_target: target }],
        };
        if let Err(error) = cx.send(endpoints::REQUEST_RESPONDERS.send_to(&id, request)).await {
            outcome =
                outcome.warn(&format!("{name} was not asked to help: {}.", without_field(&error.text())));
        }
    }
    let paged = paged_since(cx, &before, IncidentNumber::new(number))?;
    outcome = if paged == Recipients::default() && existing.is_some() {
        outcome.and("Nobody else was paged.")
    } else {
        outcome.paging(&paged)
    };
    if !form.message.is_empty() {
        let update = StatusUpdateCreate { message: form.message.clone(), subject: None };
        outcome = match cx.call(endpoints::CREATE_STATUS_UPDATE.send_to(&id, update)).await {
            Ok(One(sent)) if sent.recipients.as_ref().is_some_and(Recipients::is_empty) => {
                outcome.warn("The status update was posted, but nobody is subscribed to it.")
            }
            Ok(_) => outcome.and("Status update posted."),
            Err(error) => outcome.warn(&format!("The status update was not posted: {}.", error.text())),
        };
    }
    Ok((number, outcome))
}

fn requested_update(
    cx: &AppContext,
    form: &Fields,
    existing: Option<&Incident>,
) -> Result<IncidentUpdate, String> {
    let mut update = IncidentUpdate {
        title: Some(form.title.clone()).filter(|title| existing.is_some() && *title != form.seen.title),
        priority: Some(Some(ReferenceInput::new(Kind::Priority, &form.priority))),
        urgency: Some(Urgency::High),
        ..IncidentUpdate::default()
    };
    if !form.lead.is_empty() {
        update.lead = Some(Some(responder(cx, &form.lead)?));
    }
    if !form.bridge.is_empty() {
        let current = existing.and_then(|incident| incident.conference_bridge.as_ref());
        update.conference_bridge = Some(Some(ConferenceBridgeUpdate::from_typed(current, &form.bridge)?));
    }
    Ok(update)
}

fn requested_responders<'a>(
    cx: &AppContext,
    form: &'a Fields,
) -> Result<Vec<(&'a str, ReferenceInput)>, String> {
    let mut targets = Vec::new();
    for name in form.people.iter().filter(|name| !name.is_empty()) {
        targets.push((name.as_str(), responder(cx, name)?));
    }
    for name in form.policies.iter().filter(|name| !name.is_empty()) {
        targets.push((name.as_str(), POLICIES.reference(cx, name)?));
    }
    Ok(targets)
}

fn responder(cx: &AppContext, typed: &str) -> Result<ReferenceInput, String> {
    let (kind, id) = PEOPLE.resolve(cx, typed)?;
    if !may_respond(&cx.cx.state, id.into()) {
        return Err(format!("`{typed}` is not a responder; choose someone else"));
    }
    Ok(ReferenceInput::new(kind, id.as_str()))
}

async fn open(cx: &AppContext, form: &Fields) -> Result<u64, Error> {
    let page = PageCreate {
        target: PAGEABLE.reference(cx, &form.whom).map_err(Error::invalid)?,
        message: form.title.clone(),
        details: None,
        urgency: Some(Urgency::High),
        priority: Some(ReferenceInput::new(Kind::Priority, &form.priority)),
        service: None,
    };
    let One(sent) = cx.call(endpoints::SEND_PAGE.send(One(page))).await?;
    Ok(sent.incident.incident_number)
}

fn describe(incident: &Incident) -> String {
    let priority = incident.priority.as_ref().map_or("major", |priority| &priority.name);
    let lead = incident.lead.as_ref().map(|lead| format!(", led by {}", lead.name())).unwrap_or_default();
    format!("#{} is now a {priority} incident{lead}.", incident.incident_number)
}
