//! Builds the message that is shown after an action. The message is based on the server's response, not on what was
//! requested.

use std::collections::BTreeMap;

use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_client::names::shorten;
use pd_wire::rest::shifts::Effect;
use pd_wire::rest::status_update::Recipients;

use crate::message::Receipt;
use crate::model::action_queue::{Denial, Operation, Target, describe_numbers, describe_targets};
use crate::model::form::{Choice, ChoiceKind};
use crate::model::incident::Responder;
use crate::model::oncall_data::TimeRange;
use crate::model::read::{Reference, names};
use crate::model::{Incident, Model, Status};
use crate::text::clean;

const RECIPIENTS_MAX: usize = 4;
const DENIAL_REASONS_MAX: usize = 2;

pub(super) struct Report {
    pub(super) text: String,
    /// Outcomes that the user may not expect.
    pub(super) warnings: Vec<String>,
    pub(super) has_changed: bool,
}

impl Report {
    fn done(text: String) -> Self {
        Self { text, warnings: Vec::new(), has_changed: true }
    }

    fn unchanged(text: String) -> Self {
        Self { text, warnings: Vec::new(), has_changed: false }
    }

    fn warn_if(mut self, condition: bool, warning: &str) -> Self {
        if condition {
            self.warnings.push(warning.to_owned());
        }
        self
    }

    /// Appends the recipients and their destinations to the message, or adds a warning if there are no recipients.
    fn with_recipients(mut self, verb: &str, recipients: &Recipients) -> Self {
        if !recipients.is_empty() {
            self.text += &format!("; {verb} {}", clean(&recipients.describe(RECIPIENTS_MAX)));
        }
        let unreachable: Vec<_> = recipients.unreachable_users.iter().map(Reference::of).collect();
        self.warn_if(recipients.is_empty(), "nobody was notified").warn_if(
            !unreachable.is_empty(),
            &format!("no working contact method for {}", names(&unreachable)),
        )
    }
}

/// Describes the denied incidents, grouped by the server's message.
pub(super) fn denied(denials: &[Denial]) -> Vec<String> {
    let mut by_reason: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for denial in denials {
        by_reason.entry(&denial.reason).or_default().push(denial.number);
    }
    let groups = by_reason
        .into_iter()
        .map(|(reason, numbers)| format!("{} denied: {reason}", describe_numbers(numbers.into_iter())));
    shorten(groups, DENIAL_REASONS_MAX, &format!("more ({} denied in total)", denials.len()))
}

pub(super) fn build(model: &Model, operation: &Operation, targets: &[Target], receipt: Receipt) -> Report {
    let subject = describe_targets(targets);
    let period = |period| model.settings.period(period, model.now);
    match receipt {
        Receipt::Incidents(incidents) => changed_incidents(model, operation, targets, &incidents),
        Receipt::Notes => Report::done(format!("added a note to {subject}")),
        Receipt::Undone(text) => Report::done(clean(&text)),
        Receipt::Replied { joins: true } => Report::done(format!("joined {subject} as a responder")),
        Receipt::Replied { joins: false } => Report::done(format!("declined to help with {subject}")),
        Receipt::StatusUpdate(recipients) => {
            let report = Report::done(format!("posted a status update on {subject}"));
            // Servers before 0.4.0 do not return the recipients.
            match recipients {
                Some(recipients) => report.with_recipients("notifying", &recipients),
                None => report,
            }
        }
        Receipt::Responders { responders, recipients } => {
            requested_responders(operation, &subject, responders, recipients)
        }
        Receipt::Page { incident, recipients } => paged(operation, &incident, &recipients),
        Receipt::Override { schedule, shift, warnings } => {
            let shift_period = period(TimeRange { from: shift.start, until: shift.end });
            Report {
                warnings,
                ..Report::done(format!("{} is on call for {schedule}, {shift_period}", shift.user.name))
            }
        }
        Receipt::CoverRequested(request) => {
            let action = if request.notified.is_empty() {
                "nobody was notified of your request to cover".to_owned()
            } else {
                format!("asked {} to cover", names(&request.notified))
            };
            let text = format!(
                "{action} {}, {}; the shift is yours until someone accepts",
                request.schedule.name,
                period(request.period)
            );
            let warning =
                format!("cannot notify {} at low urgency: run `pd check`", names(&request.unreachable));
            Report::done(text).warn_if(!request.unreachable.is_empty(), &warning)
        }
        Receipt::CoverAccepted(effect) => accepted_cover(model, &effect),
        Receipt::HandoffNote { schedule, is_set: true } => {
            Report::done(format!("saved the handoff note for the next shift on {schedule}"))
        }
        Receipt::HandoffNote { schedule, is_set: false } => {
            Report::done(format!("{schedule} has no handoff note"))
        }
    }
}

fn changed_incidents(
    model: &Model,
    operation: &Operation,
    targets: &[Target],
    incidents: &[Incident],
) -> Report {
    // The server skips incidents that someone else has resolved in the meantime.
    let is_changed = |incident: &&Incident| *operation == Operation::Resolve || incident.status.is_open();
    let changed: Vec<&Incident> = incidents.iter().filter(is_changed).collect();
    let Some(last) = changed.last() else {
        return Report::unchanged(format!(
            "{}: already resolved, nothing changed",
            describe_targets(targets)
        ));
    };
    let subject = describe_numbers(changed.iter().map(|incident| incident.number));
    let mut report = match operation {
        Operation::Acknowledge => Report::done(format!("acknowledged {subject}")),
        Operation::Resolve => Report::done(format!("resolved {subject}")),
        Operation::Snooze(_) => match last.snoozed_until {
            Some(until) => {
                Report::done(format!("snoozed {subject} until {}", model.settings.clock(until, model.now)))
            }
            None => Report::done(format!("snoozed {subject}")),
        },
        Operation::Escalate if changed.len() == 1 => {
            with_assignees(format!("escalated {subject} to level {}", last.level), &changed)
        }
        Operation::Escalate => with_assignees(format!("escalated {subject}"), &changed),
        Operation::AssignUsers(_) => with_assignees(format!("reassigned {subject}"), &changed),
        Operation::AssignPolicy(_) => {
            with_assignees(format!("assigned {subject} to {}", last.policy.name), &changed)
        }
        Operation::Merge(_) => return merged(targets, last),
        Operation::SetPriority(_) => Report::done(match &last.priority {
            Some(priority) => format!("set the priority of {subject} to {priority}"),
            None => format!("removed the priority of {subject}"),
        }),
        Operation::SetLead(requested) => new_lead(last, requested.as_ref()),
        Operation::SetBridge(_) => Report::done(match &last.bridge {
            Some(bridge) => format!("bridge for {subject}: {bridge}"),
            None => format!("{subject} has no bridge"),
        }),
        Operation::Rename(_) => Report::done(format!("renamed {subject} to {}", last.title)),
        _ => Report::done(format!("updated {subject}")),
    };
    if changed.len() < targets.len() {
        report.text += &format!("; skipped {}", count_of(targets.len() - changed.len(), "resolved incident"));
    }
    report
}

fn with_assignees(mut text: String, incidents: &[&Incident]) -> Report {
    let mut assignees: Vec<Reference> =
        incidents.iter().flat_map(|incident| &incident.assignees).cloned().collect();
    assignees.sort_by(|first, second| (&first.name, &first.id).cmp(&(&second.name, &second.id)));
    assignees.dedup();
    if !assignees.is_empty() {
        let is_paging = incidents.iter().all(|incident| incident.status == Status::Triggered);
        text += &format!("; {} {}", if is_paging { "paging" } else { "assigned to" }, names(&assignees));
    }
    let unassigned = incidents.iter().filter(|incident| incident.assignees.is_empty());
    let unassigned: Vec<u64> = unassigned.map(|incident| incident.number).collect();
    let warning = format!("nobody was paged for {}", describe_numbers(unassigned.iter().copied()));
    Report::done(text).warn_if(!unassigned.is_empty(), &warning)
}

fn merged(sources: &[Target], into: &Incident) -> Report {
    let alerts = count_of(usize::try_from(into.alerts).unwrap_or(usize::MAX), "alert");
    let priority =
        into.priority.as_ref().map(|priority| format!(" and priority {priority}")).unwrap_or_default();
    Report::done(format!(
        "merged {} into #{}, which has {alerts}{priority}",
        describe_targets(sources),
        into.number
    ))
}

fn new_lead(incident: &Incident, requested: Option<&Reference>) -> Report {
    let number = incident.number;
    match &incident.lead {
        // Older servers ignore the request's `lead` field.
        None if requested.is_some() => Report::unchanged(format!("#{number} has no lead"))
            .warn_if(true, "this server does not support incident leads; upgrade it to 0.4.0"),
        None => Report::done(format!("#{number} has no lead")),
        Some(lead) if incident.responder(Some(&lead.id)).is_some_and(Responder::is_pending) => Report::done(
            format!("{} is the lead of #{number}, but has not accepted the responder request yet", lead.name),
        ),
        Some(lead) => Report::done(format!("{} is the lead of #{number}", lead.name)),
    }
}

/// Builds the report for a responder request. If all the responders had already been asked, the server pages no one
/// and returns an earlier request instead.
fn requested_responders(
    operation: &Operation,
    subject: &str,
    responders: Vec<Responder>,
    recipients: Option<Recipients>,
) -> Report {
    let was_asked = |user: &Reference| matches!(operation, Operation::RequestResponders { already_asked, .. } if already_asked.contains(&user.id));
    let pending = responders.into_iter().filter(Responder::is_pending).map(|responder| responder.user);
    let asked: Vec<Reference> = pending.filter(|user| !was_asked(user)).collect();
    if asked.is_empty() {
        return Report::unchanged(format!("they were already asked to help with {subject}"))
            .warn_if(true, "nobody was paged");
    }
    let report = Report::done(format!("asked {} to help with {subject}", names(&asked)));
    let is_asked = |id: &str| asked.iter().any(|user| user.id == id);
    match recipients {
        Some(recipients) => report.with_recipients("paging", &recipients.only(is_asked)),
        None => report,
    }
}

fn paged(operation: &Operation, incident: &Incident, recipients: &Recipients) -> Report {
    let text = format!("opened #{} on service {}", incident.number, incident.service.name);
    let report = Report::done(text).with_recipients("paging", recipients);
    let Operation::Page { target: Choice { kind: ChoiceKind::User, reference: user, .. }, .. } = operation
    else {
        return report;
    };
    let has_escalated = !incident.assignees.iter().any(|assignee| assignee.id == user.id);
    report.warn_if(has_escalated, &format!("{} cannot be reached, so the page has escalated", user.name))
}

fn accepted_cover(model: &Model, effect: &Effect) -> Report {
    let (Some(first), Some(last)) = (effect.moves.first(), effect.moves.last()) else {
        return Report::unchanged("accepted the cover request; no shifts changed".to_owned());
    };
    let mut text = format!("you are on call for {}", clean(&first.schedule));
    if let Some(from) = &first.from {
        text += &format!(" instead of {}", clean(from));
    }
    if let Some((from, until)) = Timestamp::parse(&first.start).zip(Timestamp::parse(&last.end)) {
        text += &format!(", {}", model.settings.period(TimeRange { from, until }, model.now));
    }
    Report { warnings: effect.warnings.iter().map(|warning| clean(warning)).collect(), ..Report::done(text) }
}
