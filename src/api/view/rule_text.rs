//! Human-readable text for event rules and holds.

use std::time::Duration;

use pd_domain::event::rule::RuleEffect;
use pd_domain::incident::{Hold, HoldReason, ReleaseReason};

use crate::view::View;

/// Describes what a rule did, as a phrase that ends a sentence. For example:
/// `severity set to info, nobody is paged`.
pub(crate) fn effects(view: &View<'_>, effects: &[RuleEffect]) -> String {
    if effects.is_empty() {
        return "no changes".to_owned();
    }
    effects.iter().map(|rule_effect| effect(view, rule_effect)).collect::<Vec<_>>().join(", ")
}

fn effect(view: &View<'_>, effect: &RuleEffect) -> String {
    match effect {
        RuleEffect::Shadowed(shadowed) => {
            format!("in shadow mode (not applied: {})", effects(view, shadowed))
        }
        RuleEffect::Dropped => "dropped".to_owned(),
        RuleEffect::Suppressed => "suppressed (nobody is paged)".to_owned(),
        RuleEffect::Paused(wait) => format!("paused for {}", duration_text(*wait)),
        RuleEffect::Routed(service) => format!("routed to service {}", view.name(*service)),
        RuleEffect::Severity(severity) => format!("severity set to {}", severity.as_str()),
        RuleEffect::Priority(priority) => match view.priority(*priority) {
            Some(priority) => format!("priority set to {}", priority.name),
            None => format!("priority set to {priority}"),
        },
        RuleEffect::Set { field, value } => format!("{} set to `{value}`", field.as_str()),
        RuleEffect::Noted(note) => format!("note added: {note}"),
    }
}

/// Formats a duration as `90 s`, `5 min` or `2 h`.
pub(crate) fn duration_text(time: Duration) -> String {
    match time.as_secs() {
        seconds if seconds > 0 && seconds.is_multiple_of(3600) => format!("{} h", seconds / 3600),
        seconds if seconds > 0 && seconds.is_multiple_of(60) => format!("{} min", seconds / 60),
        seconds => format!("{seconds} s"),
    }
}

/// Explains why no one is being paged, and until when.
pub(crate) fn hold_text(view: &View<'_>, hold: &Hold) -> String {
    let until = hold.until.map_or_else(String::new, |until| format!(" until {}", view.time(until)));
    match hold.reason {
        HoldReason::Suppressed => "Nobody is paged because an event rule suppressed the alert".to_owned(),
        HoldReason::Paused => format!("Nobody is paged{until}, in case the alert resolves on its own"),
        HoldReason::Maintenance(id) => {
            let window = view.state.windows.get(&id).map(|window| window.description.as_ref());
            let name = window.filter(|text| !text.is_empty()).map_or_else(|| id.to_string(), str::to_owned);
            format!("Nobody is paged{until}, because of the maintenance window {name}")
        }
    }
}

/// Explains why a held incident started paging.
pub(crate) fn release_text(reason: ReleaseReason) -> String {
    match reason {
        ReleaseReason::StillFiring => "Paging started: the alert is still firing after the pause",
        ReleaseReason::MaintenanceEnded => {
            "Paging started: the maintenance window ended and the alert is still firing"
        }
        ReleaseReason::NotSuppressed => "Paging started: received an event that no rule suppresses",
        ReleaseReason::Joined => "Paging started: an alert that requires paging was added to the incident",
        ReleaseReason::NotPaused => "Paging started: the pause does not apply to the latest event",
        ReleaseReason::NotCovered => "Paging started: the maintenance window does not cover the latest event",
    }
    .to_owned()
}
