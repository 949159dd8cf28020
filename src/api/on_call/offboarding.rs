//! `/users/{id}/offboarding`: hands a user's duties over, and deletes the user. An addition of `pd`.

use axum::extract::Path;
use pd_base::zone::Zone;
use pd_domain::access::Access::Administer;
use pd_domain::command::Operation;
use pd_domain::id::UserId;
use pd_domain::offboarding::{Duty, duties, propose};
use pd_domain::user::User;
use pd_wire::rest::envelope::One;
use pd_wire::rest::shifts::{self as wire, Offboarding, OffboardingRequest};

use crate::rest::body::Body;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::id_of;
use crate::rest::reply;
use crate::routes::Routes;
use crate::view::View;

pub(crate) fn routes() -> Routes {
    Routes::default().post("/users/{id}/offboarding", Administer, offboard).computes()
}

/// With `dry_run`, the answer is the plan.
async fn offboard(
    mut cx: RequestContext,
    Path(id): Path<String>,
    Body(One(wanted)): Body<One<OffboardingRequest>>,
) -> Reply {
    let (user, now) = (cx.object::<User>(&id)?, cx.deps().clock.now());
    let (view, all) = (cx.view()?, duties(&cx.state, user.id, now));
    let mut shown: Vec<_> = all.iter().map(|duty| describe(&view, *duty)).collect();
    if let Some(id) = wanted.successors.keys().find(|id| shown.iter().all(|duty| duty.id != **id)) {
        return Err(Error::conflict(format!(
            "{id} is no duty of {}, or not any more: look at them again",
            user.name
        )));
    }
    let heir: Option<UserId> = wanted.to.as_ref().map(|user| id_of("offboarding.to", user)).transpose()?;
    let (proposed, mut successors) = (propose(&cx.state, user.id, cx.actor()?.user, now), Vec::new());
    for (duty, shown) in all.into_iter().zip(&mut shown) {
        let needs_one = duty.needs_successor(&cx.state, user.id, now);
        let successor = match wanted.successors.get(&shown.id) {
            Some(named) => named.as_ref().map(|user| id_of("offboarding.successors", user)).transpose()?,
            None if wanted.complete => {
                return Err(Error::conflict(format!("{} is new: look at the duties again", shown.summary)));
            }
            None => heir.filter(|heir| !duty.has(&cx.state, *heir)).or(proposed.filter(|_| needs_one)),
        };
        shown.successor = successor.map(|user| view.reference(user));
        shown.otherwise.take_if(|_| needs_one);
        successors.push((duty, successor));
    }
    let ends = ends(&view, user.id);
    let (effect, _) = cx.change_shifts(Operation::Offboard { user: user.id, successors }).await?;
    reply::one(Offboarding { duties: shown, ends, effect })
}

fn describe(view: &View<'_>, duty: Duty) -> wire::Duty {
    let state = view.state;
    let (id, summary, otherwise) = match duty {
        Duty::LastResort => ("last-resort".to_owned(), "the last resort".to_owned(), ""),
        Duty::Layer(schedule, id) => {
            let layer =
                state.schedules.get(&schedule).and_then(|it| it.layer(id)).map_or("", |layer| &layer.name);
            (
                id.to_string(),
                format!("the turns in {}, layer {layer}", view.name(schedule)),
                "the others move up",
            )
        }
        Duty::Override(schedule, id) => {
            let when = state.schedules.get(&schedule).and_then(|schedule| {
                let (entry, zone) = (
                    schedule.overrides.iter().find(|it| it.id == id)?,
                    Zone::named_or_utc(&schedule.time_zone),
                );
                Some(format!("from {} to {}", zone.format(entry.start), zone.format_with_zone(entry.end)))
            });
            (
                id.to_string(),
                format!("the override in {} {}", view.name(schedule), when.unwrap_or_default()),
                "back to whose turn it is",
            )
        }
        Duty::Level(policy, id) => {
            let index =
                state.policies.get(&policy).and_then(|it| it.rules.iter().position(|rule| rule.id == id));
            (
                id.to_string(),
                format!("level {} of {}", index.unwrap_or(0) + 1, view.name(policy)),
                "the others of that level",
            )
        }
        Duty::Incident(number) => {
            let title = state.incidents.get(&number).map_or("", |incident| &incident.title);
            (
                number.to_string(),
                format!("incident #{number} {title}"),
                "its other assignees, or else its policy pages again",
            )
        }
    };
    wire::Duty { id, summary, successor: None, otherwise: Some(otherwise.to_owned()) }
}

fn ends(view: &View<'_>, user: UserId) -> Vec<String> {
    let tokens = view.state.tokens.referrers(user).map(|token| match token.session {
        Some(_) => format!("the session in {}", token.label),
        None => format!("the token `{}`", token.label),
    });
    let feeds = view.state.feeds.referrers(user).map(|feed| format!("the calendar feed {}", feed.id));
    let teams = view.state.teams.referrers(user).map(|team| format!("the membership in {}", team.name));
    tokens
        .chain(feeds)
        .chain(teams)
        .chain(["their links to answer, to cover and to sign in".to_owned()])
        .collect()
}
