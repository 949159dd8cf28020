//! Who is away is paged only after the colleagues who are there; who has left is never paged, and keeps no incident; shifts
//! that are offered are taken once.

use pd_domain::cover::CoverStatus;
use pd_domain::id::UserId;
use pd_domain::incident::LogEntryKind;
use pd_domain::incidents::fact::Fact;
use pd_domain::incidents::state::State;
use pd_domain::policy::Target;
use pd_domain::schedule::OnCallSource;

/// `state` is that before the fact.
pub(super) fn check_fact(state: &State, fact: &Fact) -> Option<String> {
    match fact {
        Fact::LevelEntered { number, users, on_call, at, .. } => {
            let (incident, is_away) =
                (state.incidents.get(number)?, |user| state.absences.is_absent(user, *at));
            let has_override = |user| {
                on_call
                    .found
                    .iter()
                    .any(|it| it.on_call.user == user && matches!(it.on_call.by, OnCallSource::Override(_)))
            };
            let away = users.iter().find(|user| is_away(**user) && !has_override(**user))?;
            let was_paged = |user: &UserId| {
                incident.timeline.iter().any(
                    |it| matches!(&it.what, LogEntryKind::Escalated { users, .. } if users.contains(user)),
                )
            };
            let targets = state.policies.get(&incident.policy)?.rules.iter().flat_map(|rule| &rule.targets);
            let mut named = targets.filter_map(|target| match target {
                Target::User(user) => state.users.get(user),
                Target::Schedule(_) => None,
            });
            let there = named.find(|user| {
                !is_away(user.id) && !user.notification_rules.is_empty() && !was_paged(&user.id)
            })?;
            Some(format!("{number:?} pages {away}, who is away, before {}", there.name))
        }
        Fact::UserPaged(page) => {
            let user = UserId::from(page.recipient.object_id());
            (!state.users.contains_key(&user)).then(|| format!("{user} is paged after leaving"))
        }
        Fact::UserDeleted { id, .. } => {
            let mut open = state.incidents.values().filter(|incident| incident.is_open());
            let kept = open.find(|incident| incident.assignments.iter().any(|it| it.user == *id))?;
            Some(format!("{:?} stays with {id}, who leaves", kept.number))
        }
        Fact::CoverRequestSet(request) => {
            let known =
                state.cover_requests.get(&request.number).filter(|it| it.status != CoverStatus::Open)?;
            Some(format!("request {} was {:?}, and is {:?}", known.number, known.status, request.status))
        }
        _ => None,
    }
}
