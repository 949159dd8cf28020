//! `/users/{id}/offboarding`: reassigns a user's duties and then deletes the user. This is a `pd` extension to
//! PagerDuty's API.

use std::collections::BTreeSet;

use pd_base::zone::Zone;
use pd_domain::command::Operation;
use pd_domain::id::UserId;
use pd_domain::on_call::duty::Duty;
use pd_domain::query::access::revocation::Revocation;
use pd_domain::query::offboarding::{duties, propose};
use pd_domain::query::reachability::reachability;
use pd_domain::user::{Urgency, User};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::shifts::{self as wire, Offboarding, OffboardingRequest};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::id_of;
use crate::routes::Routes;
use crate::sign_in::revocation;
use crate::view::View;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::OFFBOARD_USER, offboard)
}

/// Offboards the user. With `dry_run`, only responds with the plan.
async fn offboard(
    mut cx: RequestContext,
    id: String,
    One(request): One<OffboardingRequest>,
) -> ApiResult<One<Offboarding>> {
    let user = cx.object::<User>(&id)?;
    let now = cx.deps().clock.now();
    let view = cx.view()?;
    let all = duties(&cx.state, user.id, now);
    let mut shown: Vec<_> = all.iter().map(|duty| describe(&view, *duty)).collect();
    if let Some(id) = request.successors.keys().find(|id| shown.iter().all(|duty| duty.id != **id)) {
        return Err(Error::conflict(format!(
            "{id} is not currently assigned to {}; review the list again",
            user.name
        )));
    }
    let default_successor: Option<UserId> =
        request.to.as_ref().map(|user| id_of("offboarding.to", user)).transpose()?;
    let channels = &cx.deps().settings.channels;
    let proposed = propose(&cx.state, user.id, cx.actor()?.user, channels, now);
    let mut successors = Vec::new();
    for (duty, shown) in all.into_iter().zip(&mut shown) {
        let needs_successor = duty.needs_successor(&cx.state, user.id, now);
        let successor = match request.successors.get(&shown.id) {
            Some(named) => named.as_ref().map(|user| id_of("offboarding.successors", user)).transpose()?,
            None if request.complete => {
                return Err(Error::conflict(format!(
                    "{} was recently assigned to this user; review the list again",
                    shown.summary
                )));
            }
            None => default_successor
                .filter(|candidate| !duty.has(&cx.state, *candidate))
                .or(proposed.filter(|_| needs_successor)),
        };
        shown.successor = successor.map(|user| view.reference(user));
        shown.otherwise.take_if(|_| needs_successor);
        if let Some(otherwise) = &mut shown.otherwise
            && let Some(skipped) = default_successor.filter(|candidate| duty.has(&cx.state, *candidate))
        {
            *otherwise += &format!("; {} already shares this duty", view.name(skipped));
        }
        successors.push((duty, successor));
    }
    let credentials = revocation::describe(&view, &Revocation::for_offboarding(&cx.state, &user, now));
    let mut revoked = credentials.revoked;
    revoked.extend(cx.state.teams.referrers(user.id).map(|team| format!("membership in team {}", team.name)));
    revoked.push("their notification links and SSO sign-in".to_owned());
    let unreachable = BTreeSet::from_iter(successors.iter().filter_map(|(_, successor)| *successor))
        .into_iter()
        .filter_map(|id| cx.state.users.get(&id))
        .filter(|successor| !reachability(successor, Urgency::High, channels).is_reachable());
    let warnings = Vec::from_iter(unreachable.map(|successor| {
        format!("no high-urgency page can reach {}; run `pd check` for details", successor.name)
    }));
    let (mut effect, _) = cx.change_shifts(Operation::Offboard { user: user.id, successors }).await?;
    effect.warnings.extend(warnings);
    Ok(One(Offboarding { duties: shown, ends: revoked, kept: credentials.kept, effect }))
}

fn describe(view: &View<'_>, duty: Duty) -> wire::Duty {
    let state = view.state;
    let (id, summary, otherwise) = match duty {
        Duty::LastResort => ("last-resort".to_owned(), "the last resort".to_owned(), ""),
        Duty::Layer(schedule, id) => {
            let layer = state
                .schedules
                .get(&schedule)
                .and_then(|schedule| schedule.layer(id))
                .map_or("", |layer| &layer.name);
            (
                id.to_string(),
                format!("shifts in {}, layer {layer}", view.name(schedule)),
                "the rotation continues without them",
            )
        }
        Duty::Override(schedule, id) => {
            let when = state.schedules.get(&schedule).and_then(|schedule| {
                let entry = schedule.overrides.iter().find(|entry| entry.id == id)?;
                let zone = Zone::named_or_utc(&schedule.time_zone);
                Some(format!("from {} to {}", zone.format(entry.start), zone.format_with_zone(entry.end)))
            });
            (
                id.to_string(),
                format!("the override in {} {}", view.name(schedule), when.unwrap_or_default()),
                "the schedule applies without this override",
            )
        }
        Duty::Level(policy, id) => {
            let index = state
                .policies
                .get(&policy)
                .and_then(|policy| policy.rules.iter().position(|rule| rule.id == id));
            (
                id.to_string(),
                format!("level {} of {}", index.unwrap_or(0) + 1, view.name(policy)),
                "the remaining targets at that level",
            )
        }
        Duty::Incident(number) => {
            let title = state.incidents.get(&number).map_or("", |incident| &incident.title);
            (
                number.to_string(),
                format!("incident #{number} {title}"),
                "the other assignees (if there are none, escalation restarts)",
            )
        }
        Duty::Lead(number) => {
            let title = state.incidents.get(&number).map_or("", |incident| &incident.title);
            (
                format!("lead-{number}"),
                format!("the lead of incident #{number} {title}"),
                "the incident has no lead",
            )
        }
    };
    wire::Duty { id, summary, successor: None, otherwise: Some(otherwise.to_owned()) }
}
