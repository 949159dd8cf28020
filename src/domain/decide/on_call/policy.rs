//! Commands for escalation policies.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::command::{CommandOutput, EscalationRuleFields, PolicyChange, Rejection};
use crate::decide::check::{self, Errors, LABEL_MAX, TEXT_MAX};
use crate::decide::draft::Draft;
use crate::decide::users::team::{self, TeamAsset};
use crate::fact::Fact;
use crate::id::{EscalationRuleId, ObjectId, PolicyId, TeamId};
use crate::notification::team_channel::TeamChannel;
use crate::on_call::policy::{EscalationPolicy, EscalationRule, Target};
use crate::on_call::schedule::Schedule;
use crate::state::State;
use crate::user::User;
use crate::user::team::Team;

const LOOPS_MAX: u8 = 9;
const RULES_MAX: usize = 20;
const TARGETS_MAX: usize = 10;
/// Maximum number of users that one level can page. The limit ensures that a level's pages fit into one journal
/// entry.
const LEVEL_USERS_MAX: usize = 100;
const DELAY_MIN: Duration = Duration::from_secs(1);
const DELAY_MAX: Duration = Duration::from_secs(7 * 24 * 60 * 60);

pub(crate) fn create(draft: &mut Draft, change: &PolicyChange) -> Result<ObjectId, Rejection> {
    let mut errors = Errors::default();
    errors.unless(change.name.is_some(), || "name cannot be empty".to_owned());
    errors.unless(change.rules.is_some(), || {
        "escalation_rules cannot be empty: add at least one level".to_owned()
    });
    errors.into_invalid()?;
    check::below_limit::<EscalationPolicy>(draft)?;
    check_change(draft, None, change)?;
    let object = check::next_object_id(draft)?;
    let bare = EscalationPolicy {
        id: PolicyId::from(object),
        name: "".into(),
        description: None,
        num_loops: 0,
        hand_off_always: false,
        rules: Vec::new(),
        created_at: draft.now,
    };
    // The first new ID is reserved for the policy itself.
    let policy = apply_change(draft, bare, change, 1);
    draft.emit(Fact::PolicyCreated(Box::new(policy)));
    team::set_owners(draft, TeamAsset::Policy(PolicyId::from(object)), change.teams.as_deref());
    Ok(object)
}

pub(crate) fn update(
    draft: &mut Draft,
    id: PolicyId,
    change: &PolicyChange,
) -> Result<CommandOutput, Rejection> {
    let old = check::find::<EscalationPolicy>(draft, id)?;
    check_change(draft, Some(id), change)?;
    let new = apply_change(draft, (*old).clone(), change, 0);
    if new != *old {
        draft.emit(Fact::PolicyUpdated(Box::new(new)));
    }
    team::set_owners(draft, TeamAsset::Policy(id), change.teams.as_deref());
    Ok(CommandOutput::Changed)
}

fn apply_change(
    draft: &Draft,
    mut policy: EscalationPolicy,
    change: &PolicyChange,
    reserved_ids: usize,
) -> EscalationPolicy {
    let PolicyChange { name, description, num_loops, hand_off_always, rules, teams: _ } = change.clone();
    policy.name = name.unwrap_or(policy.name);
    policy.description = description.unwrap_or(policy.description);
    policy.num_loops = num_loops.unwrap_or(policy.num_loops);
    policy.hand_off_always = hand_off_always.unwrap_or(policy.hand_off_always);
    if let Some(rules) = rules {
        policy.rules = levels(draft, &policy.rules, rules, reserved_ids);
    }
    policy
}

/// Builds the policy's levels. A requested level keeps its ID if that ID belongs to an existing level. All other
/// levels, including those that repeat an ID, get new IDs.
fn levels(
    draft: &Draft,
    old: &[EscalationRule],
    rules: Vec<EscalationRuleFields>,
    reserved_ids: usize,
) -> Vec<EscalationRule> {
    let mut existing_ids: BTreeSet<_> = old.iter().map(|rule| rule.id).collect();
    let mut new_ids = draft.next_object_ids().skip(reserved_ids).map(EscalationRuleId::from);
    let level = |EscalationRuleFields { id, delay, targets, strategy, channels }| {
        let id = id.filter(|id| existing_ids.remove(id)).or_else(|| new_ids.next())?;
        Some(EscalationRule { id, delay, targets, strategy, channels })
    };
    rules.into_iter().filter_map(level).collect()
}

fn check_change(draft: &Draft, id: Option<PolicyId>, change: &PolicyChange) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    if let Some(name) = &change.name {
        errors.unique_name::<EscalationPolicy>(draft, id, name, LABEL_MAX);
    }
    if let Some(Some(text)) = &change.description {
        errors.text("description", text, TEXT_MAX);
    }
    if let Some(loops) = change.num_loops {
        errors.unless(loops <= LOOPS_MAX, || format!("num_loops must be at most {LOOPS_MAX} (got {loops})"));
    }
    if let Some(rules) = &change.rules {
        errors.unless((1..=RULES_MAX).contains(&rules.len()), || {
            format!("a policy must have 1 to {RULES_MAX} escalation rules (got {})", rules.len())
        });
        for (level, rule) in (1..).zip(rules) {
            check_level(draft, level, rule, &mut errors);
        }
    }
    team::check_owners(draft, change.teams.as_deref(), &mut errors);
    errors.into_invalid()
}

fn check_level(draft: &Draft, level: usize, rule: &EscalationRuleFields, errors: &mut Errors) {
    errors.duration(&format!("the delay for level {level}"), rule.delay, DELAY_MIN, DELAY_MAX);
    errors.unless((1..=TARGETS_MAX).contains(&rule.targets.len()), || {
        format!("level {level} must have 1 to {TARGETS_MAX} targets (got {})", rule.targets.len())
    });
    errors.unless(rule.channels.len() <= TARGETS_MAX, || {
        format!("level {level} has too many team channels: {} (maximum {TARGETS_MAX})", rule.channels.len())
    });
    let path = format_args!("level {level}");
    for channel in &rule.channels {
        errors.exists::<TeamChannel>(draft, path, *channel);
    }
    for target in &rule.targets {
        match target {
            Target::User(user) => errors.exists::<User>(draft, path, *user),
            Target::Schedule(schedule) => errors.exists::<Schedule>(draft, path, *schedule),
            Target::Team(team) => errors.exists::<Team>(draft, path, *team),
        }
    }
    let size = level_size(&draft.state, &rule.targets);
    errors.unless(size <= LEVEL_USERS_MAX, || {
        format!("level {level} would page {size} people at once (maximum {LEVEL_USERS_MAX}): target a smaller team")
    });
}

/// Checks that a team's new membership does not exceed the size limit of any level that targets the team.
pub(crate) fn check_team_size(draft: &Draft, team: TeamId) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    for policy in draft.state.policies.referrers(team) {
        for (level, rule) in (1..).zip(&policy.rules) {
            let size = level_size(&draft.state, &rule.targets);
            errors.unless(size <= LEVEL_USERS_MAX, || {
                format!(
                    "level {level} of escalation policy `{}` would page {size} people at once (maximum \
                     {LEVEL_USERS_MAX}): add members as observers, or change the policy",
                    policy.name
                )
            });
        }
    }
    errors.into_invalid()
}

/// Returns how many users the targets could page. Team members are counted regardless of their account role,
/// because the size limit is not checked again when a role changes.
fn level_size(state: &State, targets: &[Target]) -> usize {
    let size = |target: &Target| match target {
        Target::User(_) | Target::Schedule(_) => 1,
        Target::Team(id) => state.teams.get(id).map_or(0, |team| team.active_members().count()),
    };
    targets.iter().map(size).sum()
}

pub(crate) fn delete(draft: &mut Draft, id: PolicyId) -> Result<CommandOutput, Rejection> {
    let policy = check::find::<EscalationPolicy>(draft, id)?;
    let mut errors = Errors::default();
    for service in draft.state.services.referrers(id) {
        errors.add(format!(
            "escalation policy `{}` can't be deleted because service `{}` uses it: assign another policy to the \
             service first",
            policy.name, service.name
        ));
    }
    let open = draft.state.incidents.values().find(|incident| incident.is_open() && incident.policy == id);
    if let Some(incident) = open {
        errors.add(format!(
            "escalation policy `{}` can't be deleted because open incident #{} uses it: resolve the incident first",
            policy.name, incident.number
        ));
    }
    errors.into_in_use()?;
    draft.emit(Fact::PolicyDeleted { id });
    Ok(CommandOutput::Changed)
}
