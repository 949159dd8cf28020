//! Checks the on-call rules:
//!
//! - A user on time off is paged only after the colleagues who are available.
//! - A deleted user is never paged and is not left assigned to any open incident.
//! - An offered shift is accepted only once.
//! - A requester is reminded only of their own open cover request, and only for a shift that they still hold.
//! - Edits never skip a level or change past shifts.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::fact::Fact;
use pd_domain::id::UserId;
use pd_domain::incident::{EscalateReason, LogEntryKind};
use pd_domain::notification::notice::Notice;
use pd_domain::notification::purpose::Purpose;
use pd_domain::on_call::cover::CoverStatus;
use pd_domain::on_call::policy::Target;
use pd_domain::on_call::schedule::OnCallSource;
use pd_domain::span::Span;
use pd_domain::state::State;

/// Checks a fact against the on-call rules. `state` is the state before the fact is applied.
pub(super) fn check_fact(state: &State, fact: &Fact) -> Option<String> {
    match fact {
        Fact::LevelEntered { number, users, on_call, at, .. } => {
            let incident = state.incidents.get(number)?;
            let is_absent = |user| state.absences.is_absent(user, *at);
            let has_override = |user| {
                on_call.found.iter().any(|found| {
                    found.on_call.user == user && matches!(found.on_call.by, OnCallSource::Override(_))
                })
            };
            // A manual page reaches the user that it names even during time off.
            let is_chosen = |user| has_override(user) || incident.manual_page_addressees().contains(&user);
            let absent = users.iter().find(|user| is_absent(**user) && !is_chosen(**user))?;
            let was_paged = |user: &UserId| {
                incident.timeline.iter().any(
                    |entry| matches!(&entry.what, LogEntryKind::Escalated { users, .. } if users.contains(user)),
                )
            };
            let targets = state.policies.get(&incident.policy)?.rules.iter().flat_map(|rule| &rule.targets);
            let mut named = targets.filter_map(|target| match target {
                Target::User(user) => state.users.get(user),
                Target::Schedule(_) | Target::Team(_) => None,
            });
            let available = named.find(|user| {
                !is_absent(user.id) && !user.notification_rules.is_empty() && !was_paged(&user.id)
            })?;
            Some(format!("{number:?} pages {absent}, who is away, before {}", available.name))
        }
        Fact::EscalationExhausted { number, .. } => {
            let incident = state.incidents.get(number)?;
            let mut considered = Vec::<&UserId>::new();
            for entry in &incident.timeline {
                match &entry.what {
                    // A manual escalation may skip levels on purpose.
                    LogEntryKind::Escalated { reason: EscalateReason::Requested, .. } => return None,
                    LogEntryKind::Escalated { users, on_call, .. } => {
                        considered.extend(users.iter().chain(&on_call.absent))
                    }
                    _ => {}
                }
            }
            let mut targets =
                state.policies.get(&incident.policy)?.rules.iter().flat_map(|rule| &rule.targets);
            let skipped =
                targets.find(|target| matches!(target, Target::User(user) if !considered.contains(&user)))?;
            Some(format!("{number:?} ends its escalation without paging {skipped:?}"))
        }
        Fact::UserPaged(page) => {
            let user = UserId::from(page.recipient.object_id());
            if let Purpose::Notice(Notice::CoverUnaccepted { number, shift }) = page.purpose {
                let is_due = state.cover_requests.get(&number).is_some_and(|request| {
                    let schedule = state.resolve_schedule_by_id(request.offer.schedule);
                    let on_call = schedule.and_then(|schedule| schedule.on_call(shift.start));
                    request.status == CoverStatus::Open
                        && request.offer.includes(user, shift)
                        && on_call.is_some_and(|on_call| on_call.user == user)
                });
                if !is_due {
                    return Some(format!("{user} is wrongly reminded of cover request {number}"));
                }
            }
            (!state.users.contains_key(&user)).then(|| format!("{user} is paged after leaving"))
        }
        Fact::UserDeleted { id, .. } => {
            let mut open = state.incidents.values().filter(|incident| incident.is_open());
            let kept =
                open.find(|incident| incident.assignments.iter().any(|assignment| assignment.user == *id))?;
            Some(format!("{:?} stays with {id}, who leaves", kept.number))
        }
        Fact::CoverRequestSet(request) => {
            let known = state
                .cover_requests
                .get(&request.number)
                .filter(|existing| existing.status != CoverStatus::Open)?;
            Some(format!("request {} was {:?}, and is {:?}", known.number, known.status, request.status))
        }
        _ => None,
    }
}

/// Compares the states before and after a command that was decided at `at`, and checks that the command did not
/// change past shifts.
pub(super) fn check_past(before: &State, after: &State, at: Timestamp) -> Option<String> {
    let past = Span { start: at.minus(Duration::from_hours(1)), end: at.whole_second() };
    let shifts = |state: &State, id| state.resolve_schedule_by_id(id).map(|schedule| schedule.shifts(past));
    let changed = before.schedules.keys().find(|id| shifts(before, **id) != shifts(after, **id))?;
    after.has_format_7().then(|| format!("a command changed the past of schedule {changed}"))
}
