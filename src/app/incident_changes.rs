//! Performs incident actions through the REST API, and builds a message from each result.

use std::sync::Arc;

use pd_api::rest::error::Error;
use pd_base::kind::Kind;
use pd_base::text::count_of;
use pd_base::triage::{DEFAULT_PRIORITY, Phase, including_p1};
use pd_domain::id::{IncidentNumber, UserId};
use pd_domain::incident::LogEntryKind;
use pd_domain::state::State;
use pd_wire::endpoints;
use pd_wire::rest::envelope::{Many, One};
use pd_wire::rest::incident::{
    BulkSnooze, ConferenceBridgeUpdate, Incident, IncidentStatus, IncidentUpdate, Merge, NewAssignment,
    Urgency,
};
use pd_wire::rest::link::LinkCreate;
use pd_wire::rest::note::NoteCreate;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::report::Rating;
use pd_wire::rest::responder::{NewTarget, RequestCreate, RequestReply};
use pd_wire::rest::status_update::{Recipients, StatusUpdateCreate, Subscriber, Subscribers};

use super::context::AppContext;
use super::incident_actions::{Act, Form, parse_merged, reject_other_teams};
use super::outcome::Outcome;
use super::row::name_some;

const SNOOZE_MINUTES: u64 = 60;
/// Maximum number of items that a message lists by name. Further items are only counted.
const NAMED_MAX: usize = 3;

pub(crate) async fn perform(cx: &mut AppContext, form: &Form) -> Result<Outcome, Error> {
    let before = Arc::clone(&cx.cx.state);
    let mut change = Change { cx, form, before, number: form.numbers[0] };
    match form.act {
        Act::Acknowledge => change.acknowledge().await,
        Act::Snooze => change.snooze().await,
        Act::Resolve => change.resolve().await,
        Act::Unacknowledge => change.unacknowledge().await,
        Act::Escalate => change.escalate().await,
        Act::Assign => change.assign(change.target()).await,
        Act::TakeOver => change.assign(change.cx.user_reference()).await,
        Act::Raise => change.set_urgency(Urgency::High).await,
        Act::Lower => change.set_urgency(Urgency::Low).await,
        Act::Priority => change.set_priority().await,
        Act::Rename => change.rename().await,
        Act::Lead => change.set_lead().await,
        Act::Bridge => change.set_bridge().await,
        Act::Merge => {
            change.number = merge_target(&change.before, &form.numbers);
            let sources = form.numbers.iter().copied().filter(|number| *number != change.number);
            change.merge(&Vec::from_iter(sources)).await
        }
        Act::MergeHere => {
            let sources = parse_merged(&change.before, &form.text, change.number)?;
            change.merge(&sources).await
        }
        Act::Note => change.add_note().await,
        Act::Update => change.send_update().await,
        Act::Link => change.add_link().await,
        Act::Ask => change.request_responders().await,
        Act::Join => change.reply("joined", "You are now a responder on").await,
        Act::Decline => change.reply("declined", "You declined the request to help with").await,
        Act::Subscribe => change.subscribe().await,
        Act::Unsubscribe => change.unsubscribe().await,
        Act::Rate => change.rate().await,
    }
}

/// Chooses the selected incident that keeps its title and timeline. A declared major incident must not disappear into
/// an older alert.
fn merge_target(state: &State, selected: &[u64]) -> u64 {
    let rank = |number: &u64| {
        let incident = state.incidents.get(&IncidentNumber::new(*number));
        let priority = incident.and_then(|incident| state.priority_level(incident.priority));
        let has_lead = incident.is_some_and(|incident| incident.lead.is_some());
        (priority.unwrap_or(DEFAULT_PRIORITY), !has_lead, *number)
    };
    selected.iter().copied().min_by_key(rank).unwrap_or_default()
}

struct Change<'a> {
    cx: &'a mut AppContext,
    form: &'a Form,
    /// The state before the change. It is needed to tell what changed, because the API also reports success for a
    /// change that was already in effect.
    before: Arc<State>,
    /// The first selected incident. Most actions apply only to this incident.
    number: u64,
}

impl Change<'_> {
    async fn acknowledge(&self) -> Result<Outcome, Error> {
        let incidents = self.update(status_change(IncidentStatus::Acknowledged)).await?;
        Ok(report_open(&incidents, |open| format!("Acknowledged {}.", name_incidents(open))))
    }

    async fn snooze(&self) -> Result<Outcome, Error> {
        let duration = self.form.value.parse().unwrap_or(SNOOZE_MINUTES).saturating_mul(60);
        let snooze =
            BulkSnooze { duration, until: None, incidents: references(&self.form.numbers), if_open: true };
        let incidents = self.cx.call(endpoints::SNOOZE_INCIDENTS.send(snooze)).await?.items;
        Ok(report_open(&incidents, |open| {
            let end = open.iter().find_map(|incident| incident.snoozed_until.as_deref());
            let until = end.map(|end| format!(" until {}", self.cx.time_of(end))).unwrap_or_default();
            format!("Snoozed {}{until}.", name_incidents(open))
        }))
    }

    async fn resolve(&self) -> Result<Outcome, Error> {
        let resolution = Some(self.form.text.clone()).filter(|text| !text.trim().is_empty());
        let incidents =
            self.update(IncidentUpdate { resolution, ..status_change(IncidentStatus::Resolved) }).await?;
        let (resolved, skipped): (Vec<_>, Vec<_>) = incidents.iter().partition(|incident| {
            let earlier = self.before.incidents.get(&IncidentNumber::new(incident.incident_number));
            earlier.is_some_and(|earlier| earlier.is_open())
        });
        let mut outcome = Outcome::default();
        if !resolved.is_empty() {
            outcome = Outcome::new(format!("Resolved {}.", name_incidents(&resolved)));
        }
        Ok(warn_resolved(outcome, &skipped))
    }

    async fn unacknowledge(&mut self) -> Result<Outcome, Error> {
        let incidents = self.update(status_change(IncidentStatus::Triggered)).await?;
        let outcome = report_open(&incidents, |open| format!("Unacknowledged {}.", name_incidents(open)));
        self.add_any_pages(Outcome { can_undo: false, ..outcome })
    }

    async fn escalate(&mut self) -> Result<Outcome, Error> {
        let escalation_level = self.form.value.parse().ok().or(Some(0));
        let incident =
            self.update_one(IncidentUpdate { escalation_level, ..IncidentUpdate::default() }).await?;
        let text = format!("Escalated #{} to level {}.", self.number, incident.current_escalation_level);
        Ok(Outcome::new(text).undoable().paging(&self.newly_paged()?))
    }

    async fn assign(&mut self, target: ReferenceInput) -> Result<Outcome, Error> {
        let mut fields = IncidentUpdate::default();
        if self.is_user(&target.id) {
            fields.assignments = Some(vec![NewAssignment { assignee: target }]);
        } else {
            fields.escalation_policy = Some(target);
            // Set the level explicitly, so that escalation restarts even if the incident already uses this policy.
            fields.escalation_level = Some(1);
        }
        let incident = self.update_one(fields).await?;
        let names = Vec::from_iter(
            incident.assignments.iter().map(|assignment| assignment.assignee.name().to_owned()),
        );
        let names = if names.is_empty() { "nobody".to_owned() } else { name_some(&names, NAMED_MAX) };
        let outcome = Outcome::new(format!("Assigned #{} to {names}.", self.number)).undoable();
        // Taking an incident over acknowledges it, so no page is expected.
        if incident.phase() != Phase::Triggered {
            return Ok(outcome);
        }
        Ok(outcome.paging(&self.newly_paged()?))
    }

    async fn set_urgency(&mut self, urgency: Urgency) -> Result<Outcome, Error> {
        self.update_one(IncidentUpdate { urgency: Some(urgency), ..IncidentUpdate::default() }).await?;
        self.add_any_pages(Outcome::new(format!(
            "#{} now has {} urgency.",
            self.number,
            <&str>::from(urgency)
        )))
    }

    async fn set_priority(&self) -> Result<Outcome, Error> {
        let priority = Some(self.chosen(Kind::Priority));
        let incident = self.update_one(IncidentUpdate { priority, ..IncidentUpdate::default() }).await?;
        Ok(Outcome::new(match incident.priority {
            Some(priority) => format!("#{} is now {}.", self.number, priority.name),
            None => format!("#{} now has no priority.", self.number),
        }))
    }

    async fn rename(&self) -> Result<Outcome, Error> {
        let title = Some(self.form.text.clone());
        let incident = self.update_one(IncidentUpdate { title, ..IncidentUpdate::default() }).await?;
        Ok(Outcome::new(format!("Renamed #{} to “{}”.", self.number, incident.title)))
    }

    async fn set_lead(&mut self) -> Result<Outcome, Error> {
        let number = self.number;
        let lead = Some(self.chosen(Kind::User));
        let Some(lead) = self.update_one(IncidentUpdate { lead, ..IncidentUpdate::default() }).await?.lead
        else {
            return Ok(Outcome::new(format!("#{number} now has no lead.")));
        };
        if lead.id == self.cx.user.id.as_str() {
            return Ok(Outcome::new(format!("You are now the lead of #{number}.")));
        }
        let earlier =
            self.before.incidents.get(&IncidentNumber::new(number)).and_then(|earlier| earlier.lead);
        if earlier.is_some_and(|earlier| earlier.as_str() == lead.id) {
            return Ok(Outcome::new(format!("{} is already the lead of #{number}.", lead.name())));
        }
        let outcome = Outcome::new(format!("{} is now the lead of #{number}.", lead.name()));
        let paged = self.newly_paged()?;
        if paged == Recipients::default() {
            return Ok(outcome.and(
                "They were already paged or are responding, so they get a notification instead of a page.",
            ));
        }
        Ok(outcome.paging(&paged))
    }

    async fn set_bridge(&self) -> Result<Outcome, Error> {
        let mut bridge = None;
        if self.form.value != "remove" {
            let One(current) = self.cx.call(endpoints::GET_INCIDENT.call_at(&self.id())).await?;
            let typed =
                ConferenceBridgeUpdate::from_typed(current.conference_bridge.as_ref(), &self.form.text);
            bridge = Some(typed.map_err(Error::invalid)?);
        }
        let fields = IncidentUpdate { conference_bridge: Some(bridge), ..IncidentUpdate::default() };
        Ok(Outcome::new(match self.update_one(fields).await?.conference_bridge {
            Some(bridge) => format!("The bridge for #{} is now {bridge}", self.number),
            None => format!("#{} now has no bridge.", self.number),
        }))
    }

    async fn merge(&self, sources: &[u64]) -> Result<Outcome, Error> {
        if sources.is_empty() {
            return Err(Error::invalid("select at least two incidents to merge"));
        }
        if self.form.value != "all_teams" {
            reject_other_teams(&self.before, sources, self.number)?;
        }
        let was_paging = sources.iter().any(|number| {
            self.before
                .incidents
                .get(&IncidentNumber::new(*number))
                .is_some_and(|source| source.phase() == Phase::Triggered)
        });
        let merge = Merge { source_incidents: references(sources) };
        let One(target) = self.cx.call(endpoints::MERGE_INCIDENTS.send_to(&self.id(), merge)).await?;
        let sources = Vec::from_iter(sources.iter().map(|number| format!("#{number}")));
        let priority = target.priority.map(|priority| format!("{} ", priority.name)).unwrap_or_default();
        let alerts = count_of(target.alert_counts.all, "alert");
        let text = format!(
            "Merged {} into {priority}#{}, which now has {alerts}.",
            name_some(&sources, NAMED_MAX),
            self.number
        );
        let mut outcome = Outcome::new(text).undoable();
        if was_paging && target.status == IncidentStatus::Acknowledged {
            outcome = outcome.warn(&format!(
                "#{} is acknowledged, so the merged alerts no longer page anyone.",
                self.number
            ));
        }
        Ok(outcome)
    }

    async fn add_note(&self) -> Result<Outcome, Error> {
        let note = One(NoteCreate { content: self.form.text.clone() });
        self.cx.send(endpoints::CREATE_NOTE.send_to(&self.id(), note)).await?;
        Ok(Outcome::new(format!("Note added to #{}.", self.number)))
    }

    async fn add_link(&self) -> Result<Outcome, Error> {
        let link = One(LinkCreate { href: self.form.value.clone(), text: self.form.text.clone() });
        self.cx.send(endpoints::CREATE_LINK.send_to(&self.id(), link)).await?;
        Ok(Outcome::new(format!("Link added to #{}.", self.number)))
    }

    async fn send_update(&self) -> Result<Outcome, Error> {
        let update = StatusUpdateCreate { message: self.form.text.clone(), subject: None };
        let One(sent) = self.cx.call(endpoints::CREATE_STATUS_UPDATE.send_to(&self.id(), update)).await?;
        let outcome = Outcome::new(format!("Status update posted on #{}.", self.number));
        // While a rolling upgrade is in progress, recipients are not recorded.
        Ok(match &sent.recipients {
            Some(recipients) => outcome.notifying(recipients),
            None => outcome,
        })
    }

    async fn request_responders(&mut self) -> Result<Outcome, Error> {
        let request = RequestCreate {
            requester_id: None,
            message: Some(self.form.text.clone()),
            responder_request_targets: vec![NewTarget { responder_request_target: self.target() }],
        };
        self.cx.send(endpoints::REQUEST_RESPONDERS.send_to(&self.id(), request)).await?;
        let paged = self.newly_paged()?;
        if paged == Recipients::default() {
            return Ok(
                Outcome::default().warn("Nobody was paged, because they have already been asked to help.")
            );
        }
        Ok(Outcome::new(format!("Help requested for #{}.", self.number)).paging(&paged))
    }

    async fn reply(&self, state: &str, report: &str) -> Result<Outcome, Error> {
        let reply = RequestReply { state: state.to_owned() };
        self.cx.send(endpoints::REPLY_TO_RESPONDER_REQUEST.send_to(&self.id(), reply)).await?;
        Ok(Outcome::new(format!("{report} #{}.", self.number)))
    }

    async fn subscribe(&self) -> Result<Outcome, Error> {
        self.cx.send(endpoints::ADD_SUBSCRIBERS.send_to(&self.id(), self.reader_as_subscriber())).await?;
        let urgency = self.cx.cx.find(&self.id()).await?.incident().urgency;
        let recipients = self.cx.cx.view()?.paged_recipients([self.cx.user.id], urgency);
        let outcome = Outcome::new(format!("Subscribed to #{}.", self.number));
        Ok(match recipients.users.first() {
            Some(reader) => outcome.and(&format!("Status updates will go to {reader}.")),
            None => outcome.warn("You have no contact method that can receive status updates."),
        })
    }

    async fn unsubscribe(&self) -> Result<Outcome, Error> {
        let call = endpoints::REMOVE_SUBSCRIBERS.send_to(&self.id(), self.reader_as_subscriber());
        if self.cx.call(call).await?.deleted_count == 0 {
            return Ok(Outcome::default().warn(&format!("You were not subscribed to #{}.", self.number)));
        }
        Ok(Outcome::new(format!("Unsubscribed from #{}.", self.number)))
    }

    async fn rate(&self) -> Result<Outcome, Error> {
        let rating = One(Rating { worth_it: self.form.value == "yes" });
        let One(saved) = self.cx.call(endpoints::RATE_INCIDENT.send_to(&self.id(), rating)).await?;
        let verdict = if saved.worth_it { "worth" } else { "not worth" };
        Ok(Outcome::new(format!("You rated #{} as {verdict} a page.", self.number)))
    }

    /// Applies the same update to every selected incident.
    async fn update(&self, fields: IncidentUpdate) -> Result<Vec<Incident>, Error> {
        let with_id = |number: &u64| IncidentUpdate { id: Some(number.to_string()), ..fields.clone() };
        let updates = Many(self.form.numbers.iter().map(with_id).collect());
        Ok(self.cx.call(endpoints::UPDATE_INCIDENTS.send(updates)).await?.items)
    }

    async fn update_one(&self, fields: IncidentUpdate) -> Result<Incident, Error> {
        let One(incident) = self.cx.call(endpoints::UPDATE_INCIDENT.send_to(&self.id(), One(fields))).await?;
        Ok(incident)
    }

    fn newly_paged(&mut self) -> Result<Recipients, Error> {
        paged_since(self.cx, &self.before, IncidentNumber::new(self.number))
    }

    /// Adds any paged users to the outcome, without warning if there are none. Use this for changes that do not
    /// always page someone.
    fn add_any_pages(&mut self, outcome: Outcome) -> Result<Outcome, Error> {
        let paged = self.newly_paged()?;
        Ok(if paged == Recipients::default() { outcome } else { outcome.paging(&paged) })
    }

    fn id(&self) -> String {
        self.number.to_string()
    }

    fn is_user(&self, id: &str) -> bool {
        id.parse::<UserId>().is_ok_and(|id| self.before.users.contains_key(&id))
    }

    /// Returns a reference to the user or escalation policy that was chosen in the form.
    fn target(&self) -> ReferenceInput {
        let kind = if self.is_user(&self.form.value) { Kind::User } else { Kind::Policy };
        ReferenceInput::new(kind, self.form.value.as_str())
    }

    fn chosen(&self, kind: Kind) -> Option<ReferenceInput> {
        (!self.form.value.is_empty()).then(|| ReferenceInput::new(kind, self.form.value.as_str()))
    }

    fn reader_as_subscriber(&self) -> Subscribers {
        let subscriber_id = self.cx.user.id.to_string();
        Subscribers {
            subscribers: vec![Subscriber {
                subscriber_id,
                subscriber_type: "user".to_owned(),
                summary: None,
            }],
        }
    }
}

/// Returns the users whom the incident has paged since `before`, and their destinations. The users are read from the
/// new timeline entries.
pub(crate) fn paged_since(
    cx: &mut AppContext,
    before: &State,
    number: IncidentNumber,
) -> Result<Recipients, Error> {
    cx.reload();
    let Some(incident) = cx.cx.state.incidents.get(&number) else {
        return Ok(Recipients::default());
    };
    let first_new = before.incidents.get(&number).map_or(0, |earlier| earlier.log_entries_total());
    let mut paged: Vec<UserId> = Vec::new();
    for (_, entry) in incident.log_entries().filter(|(index, _)| *index >= first_new) {
        let users = match &entry.what {
            LogEntryKind::Escalated { users, .. }
            | LogEntryKind::Assigned { users }
            | LogEntryKind::RespondersRequested { users, .. } => users.as_slice(),
            LogEntryKind::FallbackPaged { user } => std::slice::from_ref(user),
            _ => continue,
        };
        for user in users {
            if !paged.contains(user) {
                paged.push(*user);
            }
        }
    }
    Ok(cx.cx.view()?.paged_recipients(paged, incident.urgency))
}

fn status_change(status: IncidentStatus) -> IncidentUpdate {
    IncidentUpdate { status: Some(status), if_open: true, ..IncidentUpdate::default() }
}

fn references(numbers: &[u64]) -> Vec<ReferenceInput> {
    numbers.iter().map(|number| ReferenceInput::incident(number.to_string())).collect()
}

/// Builds an outcome that describes the open incidents and warns about the resolved ones. The API silently skips
/// resolved incidents, so the message must not claim that they were changed.
fn report_open(incidents: &[Incident], describe: impl Fn(&[&Incident]) -> String) -> Outcome {
    let (open, resolved): (Vec<_>, Vec<_>) =
        incidents.iter().partition(|incident| incident.resolved_at.is_none());
    let outcome = if open.is_empty() { Outcome::default() } else { Outcome::new(describe(&open)).undoable() };
    warn_resolved(outcome, &resolved)
}

fn warn_resolved(outcome: Outcome, skipped: &[&Incident]) -> Outcome {
    if skipped.is_empty() {
        return outcome;
    }
    outcome.warn(&format!("Already resolved: {}.", name_incidents(skipped)))
}

/// Formats incidents as `#4, #9`, or as `17 incidents, including P1 #4` if there are many.
fn name_incidents(incidents: &[&Incident]) -> String {
    if incidents.len() <= NAMED_MAX {
        return Vec::from_iter(incidents.iter().map(|incident| format!("#{}", incident.incident_number)))
            .join(", ");
    }
    let p1_incidents = incidents.iter().filter(|incident| incident.priority_level() == Some(1));
    let p1_numbers = Vec::from_iter(p1_incidents.map(|incident| incident.incident_number));
    format!("{} incidents{}", incidents.len(), including_p1(&p1_numbers))
}
