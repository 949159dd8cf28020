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
    let known = super::by_name::<EscalationPolicy>(draft, &desired.name);
    let old = known.as_ref().map(|known| known.rules.as_slice()).unwrap_or_default();
    let levels = desired.levels.iter().enumerate();
    let rules: Vec<_> = levels
        .map(|(n, it)| level(draft, old.get(n), it, &format!("levels[{n}]")))
        .collect::<Result<_, _>>()?;
    let change = PolicyChange {
        name: Some(desired.name.clone()),
        rules: Some(rules),
        teams: super::team_ids(draft, desired.teams.as_deref())?,
        ..desired.change.clone()
    };
    match known {
        Some(known) => policy::update(draft, known.id, &change).map(|_| ()),
        None => policy::create(draft, &change).map(|_| ()),
    }
}

/// A level keeps the id of the one at its index, and with it the round-robin position.
fn level(
    draft: &Draft,
    old: Option<&EscalationRule>,
    desired: &DesiredLevel,
    path: &str,
) -> Result<EscalationRuleFields, Rejection> {
    let target = |(n, it): (usize, &DesiredTarget)| {
        let path = format!("{path}.targets[{n}]");
        Ok(match it {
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
