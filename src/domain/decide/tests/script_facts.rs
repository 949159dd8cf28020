//! Formats facts about rules, holds, windows and heartbeats as text for scenario output.

use super::script::since_start;
use super::world::World;
use crate::event::rule::RuleEffect;
use crate::fact::Fact;
use crate::incident::HoldReason;

pub(super) fn fact(world: &World, fact: &Fact) -> Option<String> {
    Some(match fact {
        Fact::RuleCounted { rule, more } if more.failed > 0 => {
            format!("{} failed {}", rule.name, more.failed)
        }
        Fact::RuleCounted { rule, more } => format!("{} dropped {}", rule.name, more.dropped),
        Fact::RuleApplied { number, rule, effects, .. } => {
            let effects: Vec<_> = effects.iter().map(|applied| effect(world, applied)).collect();
            format!("{number:?} {}: {}", rule.name, effects.join(" and "))
        }
        Fact::AlertAdded { number, alert, .. } => format!("{} joined {number:?}", alert.dedup_key),
        Fact::IncidentHeld { number, hold, .. } => {
            let why = match hold.reason {
                HoldReason::Suppressed => "suppressed",
                HoldReason::Paused => "paused",
                HoldReason::Maintenance(_) => "in maintenance",
            };
            let until = hold.until.map_or_else(String::new, |until| format!(" until {}", since_start(until)));
            format!("{number:?} {why}{until}")
        }
        Fact::IncidentReleased { number, reason, .. } => format!("{number:?} released ({reason:?})"),
        Fact::SnoozeResumed { number, until, .. } => {
            format!("{number:?} still snoozed until {}", since_start(*until))
        }
        Fact::HeartbeatMissed { .. } => "heartbeat missed".to_owned(),
        Fact::HeartbeatPostponed { due_at, .. } | Fact::HeartbeatExtended { due_at, .. } => {
            format!("heartbeat waited for until {}", since_start(*due_at))
        }
        Fact::OutageNoticed { .. } => "outage noticed".to_owned(),
        Fact::DeliveryFailed { number, user, .. } => {
            format!("{number:?} did not reach {}", world.name(*user))
        }
        Fact::AnswerReceived { number, user, .. } => format!("{} answered {number:?}", world.name(*user)),
        _ => return None,
    })
}

fn effect(world: &World, effect: &RuleEffect) -> String {
    match effect {
        RuleEffect::Shadowed(_) => "in shadow".to_owned(),
        RuleEffect::Dropped => "dropped".to_owned(),
        RuleEffect::Suppressed => "suppressed".to_owned(),
        RuleEffect::Paused(wait) => format!("paused {}s", wait.as_secs()),
        RuleEffect::Routed(id) => {
            let name = world.services.iter().find(|(_, known)| known == id).map_or("?", |(name, _)| name);
            format!("routed to {name}")
        }
        RuleEffect::Severity(severity) => format!("severity {}", severity.as_str()),
        RuleEffect::Priority(_) => "priority".to_owned(),
        RuleEffect::Set { field, value } => format!("{}={value}", field.as_str()),
        RuleEffect::Noted(note) => format!("noted {note}"),
    }
}
