//! Applies a desired escalation policy.

use super::{id_of, user_id};
use crate::command::desired::{DesiredLevel, DesiredPolicy, DesiredTarget};
use crate::command::{EscalationRuleFields, PolicyChange, Rejection};
use crate::decide::draft::Draft;
use crate::decide::on_call::policy;
use crate::notification::team_channel::TeamChannel;
use crate::on_call::policy::{EscalationPolicy, EscalationRule, Target};
use crate::on_call::schedule::Schedule;
use crate::user::team::Team;

pub(super) fn apply(draft: &mut Draft, desired: &DesiredPolicy) -> Result<(), Rejection> {
    let existing = super::by_name::<EscalationPolicy>(draft, &desired.name);
    let old = existing.as_ref().map(|existing| existing.rules.as_slice()).unwrap_or_default();
    let levels = desired.levels.iter().enumerate();
    let rules: Vec<_> = levels
        .map(|(n, desired_level)| level(draft, old.get(n), desired_level, &format!("levels[{n}]")))
        .collect::<Result<_, _>>()?;
    let change = PolicyChange {
        name: Some(desired.name.clone()),
        rules: Some(rules),
        teams: super::team_ids(draft, desired.teams.as_deref())?,
        ..desired.change.clone()
    };
    match existing {
        Some(existing) => policy::update(draft, existing.id, &change).map(|_| ()),
        None => policy::create(draft, &change).map(|_| ()),
    }
}

/// Builds one escalation level. Reuses the ID of the existing level at the same index, which preserves the
/// round-robin position.
fn level(
    draft: &Draft,
    old: Option<&EscalationRule>,
    desired: &DesiredLevel,
    path: &str,
) -> Result<EscalationRuleFields, Rejection> {
    let target = |(n, desired_target): (usize, &DesiredTarget)| {
        let path = format!("{path}.targets[{n}]");
        Ok(match desired_target {
            DesiredTarget::User(email) => Target::User(user_id(draft, email, &path)?),
            DesiredTarget::Schedule(name) => Target::Schedule(id_of::<Schedule>(draft, name, &path)?),
            DesiredTarget::Team(name) => Target::Team(id_of::<Team>(draft, name, &path)?),
        })
    };
    Ok(EscalationRuleFields {
        id: old.map(|old| old.id),
        delay: desired.delay,
        targets: desired.targets.iter().enumerate().map(target).collect::<Result<_, Rejection>>()?,
        strategy: desired.strategy,
        channels: super::ids_of::<TeamChannel>(draft, &desired.channels, &format!("{path}.channels"))?,
    })
}
