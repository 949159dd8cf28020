//! The text of checks and simulations.

use std::borrow::Borrow;

use pd_domain::analysis::check::{Finding, FindingKind, Why};
use pd_domain::analysis::reachability::Reachability;
use pd_domain::analysis::simulation::{SimulatedMessage, SimulationEnd};
use pd_domain::user::{Channel, Urgency};

use crate::incidents::timeline_text;
use crate::view::View;

/// Maximum number of names in a sentence.
const NAMED_MAX: usize = 10;

pub(crate) fn finding(view: &View<'_>, finding: &Finding) -> String {
    let when = if finding.spans.is_empty() { "never reaches" } else { "does not always reach" };
    let of = urgencies(&finding.urgencies);
    match &finding.kind {
        FindingKind::PolicyReachesNobody { policy, services, why } => {
            let services = match services.as_slice() {
                [] => String::new(),
                some => format!(" (services: {})", names(some.iter().map(|id| view.name(*id)))),
            };
            format!("policy {}{services}: {when} anyone{of}: {}", view.name(*policy), causes(view, why))
        }
        FindingKind::PolicyWithoutLevel { policy } => {
            format!("policy {}: has no level", view.name(*policy))
        }
        FindingKind::ServiceReachesNobody { service, policy } => format!(
            "service {}: its policy {} never reaches anyone{of}",
            view.name(*service),
            view.name(*policy)
        ),
        FindingKind::LevelReachesNobody { policy, level, why } => {
            format!("policy {}, level {level}: {when} anyone{of}: {}", view.name(*policy), causes(view, why))
        }
        FindingKind::ServiceWithoutSource { service } => format!(
            "service {}: no event can reach it: it has no integration and no heartbeat, and no event rule routes to it",
            view.name(*service)
        ),
        FindingKind::ScheduleGap { schedule, policies } => format!(
            "schedule {}: {} (used by: {})",
            view.name(*schedule),
            if finding.spans.is_empty() { "nobody is ever on call" } else { "at times nobody is on call" },
            names(policies.iter().map(|id| view.name(*id)))
        ),
        FindingKind::OverridesRunOut { schedule, at } => format!(
            "schedule {}: has no layers, and its last override ends {}: give it layers, or import it again",
            view.name(*schedule),
            at.to_iso()
        ),
        FindingKind::LayerAbsent { schedule, layer, stands_in, although_absent } => {
            let layers = view.state.schedules.get(schedule).and_then(|schedule| schedule.layer(*layer));
            let then = if *although_absent {
                "is absent, too, but stays on call, because nobody else is left"
            } else {
                "of a lower layer stands in"
            };
            format!(
                "schedule {}: all users of the layer {} are absent at once; {} {then}",
                view.name(*schedule),
                layers.map_or("that was removed", |layer| &layer.name),
                view.name(*stands_in)
            )
        }
        FindingKind::UserUnreachable { user, why, on_call } => {
            let on_call = if *on_call { "is on call" } else { "is not on call in this time" };
            format!(
                "user {}: {on_call} and cannot be reached{of}: {}",
                view.name(*user),
                unreachable_reason(why)
            )
        }
        FindingKind::UserWithoutRule { user, uses } => format!(
            "user {}: has no notification rule{of}; the first contact method, {}, is used at once",
            view.name(*user),
            uses.log_name()
        ),
        FindingKind::LastResortUnreachable { user: Some(user) } => {
            format!("the last resort, {}, cannot be reached{of}", view.name(*user))
        }
        FindingKind::LastResortUnreachable { user: None } => "there is no last resort".to_owned(),
    }
}

fn urgencies(urgencies: &[Urgency]) -> String {
    match urgencies {
        [one] => format!(" for {} urgency", one.as_str()),
        _ => String::new(),
    }
}

fn names<T: Borrow<str>>(all: impl ExactSizeIterator<Item = T>) -> String {
    let more = all.len().saturating_sub(NAMED_MAX);
    let named = all.take(NAMED_MAX).collect::<Vec<_>>().join(", ");
    if more > 0 { format!("{named} and {more} more") } else { named }
}

fn causes(view: &View<'_>, why: &[Why]) -> String {
    let said: Vec<String> = why
        .iter()
        .map(|blame| match blame {
            Why::NobodyOnCall(id) => format!("nobody is on call by schedule {}", view.name(*id)),
            Why::Unreachable(id) => format!("{} cannot be reached", view.name(*id)),
            Why::Removed(_) => "a user was removed".to_owned(),
        })
        .collect();
    names(said.into_iter())
}

pub(crate) fn unreachable_reason(why: &Reachability) -> String {
    match why {
        Reachability::Reached { .. } => "can be reached".to_owned(),
        Reachability::NoContactMethod => "there is no contact method".to_owned(),
        Reachability::NoProvider(channels) => {
            format!("no provider is configured for {}", channels_named(channels))
        }
    }
}

fn channels_named(channels: &[Channel]) -> String {
    channels.iter().map(|channel| channel.log_name()).collect::<Vec<_>>().join(" or ")
}

/// One sentence about a message that would be sent.
pub(crate) fn message(view: &View<'_>, message: &SimulatedMessage) -> String {
    let user = view.state.users.get(&message.user);
    let label = user.and_then(|user| user.contact_method(message.contact_method)).map(|method| &method.label);
    let label = label.map(|label| format!(" ({label})")).unwrap_or_default();
    let level = match message.level {
        Some((level, round)) => format!("level {level}{}", timeline_text::round_text(round)),
        None => "not by a level".to_owned(),
    };
    let rule = match message.rule {
        Some(delay) if delay.is_zero() => "rule: at once".to_owned(),
        Some(delay) => format!("rule: after {}m", delay.as_secs() / 60),
        None => "no rule for this urgency".to_owned(),
    };
    let late = if message.held_back { ", in one message with others" } else { "" };
    let failed = if message.sent { "" } else { ", which cannot be sent: no provider is configured" };
    let (name, channel) = (view.name(message.user), message.channel.log_name());
    format!("{name} by {channel}{label}; {level}; {rule}{late}{failed}")
}

/// How a simulation ends: the name, and a sentence.
pub(crate) fn end(end: SimulationEnd, incident: bool) -> (&'static str, String) {
    match end {
        SimulationEnd::Exhausted => {
            ("exhausted", "all levels have been paged; nobody else is left to page".to_owned())
        }
        SimulationEnd::Over if incident => ("over", "it is over by itself".to_owned()),
        SimulationEnd::Over => ("over", "nobody is paged: it opens no incident".to_owned()),
        SimulationEnd::Quiet => ("quiet", "nothing more happens by itself".to_owned()),
        SimulationEnd::Later(at) => ("later", format!("more happens {at} or later, which is not simulated")),
        SimulationEnd::LimitReached => ("too_much", "more happens than is simulated".to_owned()),
    }
}
