//! Commands that manage teams.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors, TEXT_MAX};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{PolicyId, ScheduleId, TeamId};
use crate::on_call::policy::EscalationPolicy;
use crate::on_call::schedule::Schedule;
use crate::on_call::shift_notice::ADVANCE_MAX;
use crate::user::User;
use crate::user::team::{Member, Team, TeamChange, TeamRole};

const TEAMS_MAX: usize = 1_000;
const MEMBERS_MAX: usize = 1_000;
const NAME_MAX: usize = 100;

/// Maximum number of teams that can own one schedule or policy.
const OWNERS_MAX: usize = 100;

/// An object that teams can own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TeamAsset {
    Policy(PolicyId),
    Schedule(ScheduleId),
}

pub(crate) fn create(draft: &mut Draft, change: &TeamChange) -> Result<TeamId, Rejection> {
    let mut errors = Errors::default();
    errors.unless(change.name.is_some(), || "name cannot be empty".to_owned());
    errors.below_limit::<Team>(draft, TEAMS_MAX);
    errors.into_invalid()?;
    let team = apply_change(draft, new_team(draft)?, change)?;
    let id = team.id;
    draft.emit(Fact::TeamSet(Box::new(team)));
    Ok(id)
}

fn new_team(draft: &Draft) -> Result<Team, Rejection> {
    Ok(Team {
        id: TeamId::from(check::next_object_id(draft)?),
        name: "".into(),
        description: None,
        parent: None,
        default_role: TeamRole::Manager,
        members: Vec::new(),
        policies: Vec::new(),
        schedules: Vec::new(),
        test_before_shift: None,
        created_at: draft.now,
    })
}

/// Creates or updates a team and its member list. Members who stay on the team keep their order.
pub(crate) fn create_or_update(
    draft: &mut Draft,
    existing: Option<TeamId>,
    change: &TeamChange,
    members: Option<&[Member]>,
) -> Result<(), Rejection> {
    let id = match existing {
        Some(id) => update(draft, id, change).map(|_| id)?,
        None => create(draft, change)?,
    };
    let (Some(members), Some(old)) = (members, draft.state.teams.get(&id).cloned()) else { return Ok(()) };
    let mut team = (*old).clone();
    team.members.retain(|current| members.iter().any(|member| member.user == current.user));
    for member in members {
        add_member(&mut team, *member)?;
    }
    if team != *old {
        draft.emit(Fact::TeamSet(Box::new(team)));
    }
    crate::decide::on_call::policy::check_team_size(draft, id)
}

/// Checks that the owning teams exist, and that there are not too many of them.
pub(crate) fn check_owners(draft: &Draft, teams: Option<&[TeamId]>, errors: &mut Errors) {
    let teams = teams.unwrap_or_default();
    errors.unless(teams.len() <= OWNERS_MAX, || {
        format!("too many teams: {} (maximum {OWNERS_MAX})", teams.len())
    });
    for (index, id) in teams.iter().enumerate() {
        errors.exists::<Team>(draft, format_args!("teams[{index}]"), *id);
    }
}

/// Sets the owning teams; `None` leaves them unchanged.
pub(crate) fn set_owners(draft: &mut Draft, asset: TeamAsset, teams: Option<&[TeamId]>) {
    let Some(teams) = teams else { return };
    let object = match asset {
        TeamAsset::Policy(id) => id.object_id(),
        TeamAsset::Schedule(id) => id.object_id(),
    };
    let current: BTreeSet<TeamId> = draft.state.teams.referrers(object).map(|team| team.id).collect();
    let desired: BTreeSet<TeamId> = teams.iter().copied().collect();
    for id in current.symmetric_difference(&desired) {
        let Some(old) = draft.state.teams.get(id).cloned() else { continue };
        let belongs = desired.contains(id);
        let mut team = (*old).clone();
        match asset {
            TeamAsset::Policy(id) => set_owned(&mut team.policies, id, belongs),
            TeamAsset::Schedule(id) => set_owned(&mut team.schedules, id, belongs),
        }
        draft.emit(Fact::TeamSet(Box::new(team)));
    }
}

fn set_owned<T: PartialEq>(list: &mut Vec<T>, id: T, belongs: bool) {
    list.retain(|owned| *owned != id);
    if belongs {
        list.push(id);
    }
}

pub(crate) fn update(draft: &mut Draft, id: TeamId, change: &TeamChange) -> Result<CommandOutput, Rejection> {
    let old = check::find::<Team>(draft, id)?;
    let new = apply_change(draft, (*old).clone(), change)?;
    if new != *old {
        draft.emit(Fact::TeamSet(Box::new(new)));
    }
    crate::decide::on_call::policy::check_team_size(draft, id)?;
    Ok(CommandOutput::Changed)
}

/// Deletes a team. The policies and schedules that it owned are not deleted.
pub(crate) fn delete(draft: &mut Draft, id: TeamId) -> Result<CommandOutput, Rejection> {
    let team = check::find::<Team>(draft, id)?;
    let mut errors = Errors::default();
    for subteam in draft.state.teams.referrers(id) {
        errors.add(format!(
            "team `{}` has the subteam `{}`: delete the subteam or change its parent first",
            team.name, subteam.name
        ));
    }
    for policy in draft.state.policies.referrers(id) {
        errors.add(format!(
            "team `{}` can't be deleted because escalation policy `{}` pages it: change the policy first",
            team.name, policy.name
        ));
    }
    errors.into_in_use()?;
    crate::decide::on_call::feed::revoke_all(draft, id);
    draft.emit(Fact::TeamDeleted { id });
    Ok(CommandOutput::Changed)
}

fn apply_change(draft: &Draft, mut team: Team, change: &TeamChange) -> Result<Team, Rejection> {
    let TeamChange {
        name,
        description,
        parent,
        default_role,
        join,
        leave,
        policy,
        schedule,
        test_before_shift,
    } = change.clone();
    let mut errors = Errors::default();
    if let Some(name) = name {
        errors.unique_name::<Team>(draft, Some(team.id), &name, NAME_MAX);
        team.name = name;
    }
    if let Some(description) = description {
        errors.text("description", description.as_deref().unwrap_or_default(), TEXT_MAX);
        team.description = description;
    }
    if let Some(parent) = parent.flatten() {
        errors.exists::<Team>(draft, "parent", parent);
        errors.unless(draft.state.team_lineage(parent).all(|ancestor| ancestor != team.id), || {
            format!("parent: team `{}` cannot be a subteam of itself or of one of its subteams", team.name)
        });
    }
    team.parent = parent.unwrap_or(team.parent);
    team.default_role = default_role.unwrap_or(team.default_role);
    if let Some(advance) = test_before_shift.flatten() {
        errors.duration("test_before_shift", advance, Duration::ZERO, ADVANCE_MAX);
    }
    team.test_before_shift = test_before_shift.unwrap_or(team.test_before_shift);
    errors.into_invalid()?;
    if let Some(member) = join {
        check::find::<User>(draft, member.user)?;
        add_member(&mut team, member)?;
    }
    if let Some(user) = leave {
        if !team.members.iter().any(|member| member.user == user) {
            return Err(check::not_found("member", user));
        }
        team.members.retain(|member| member.user != user);
    }
    if let Some((id, belongs)) = policy {
        check::find::<EscalationPolicy>(draft, id)?;
        set_owned(&mut team.policies, id, belongs);
    }
    if let Some((id, belongs)) = schedule {
        check::find::<Schedule>(draft, id)?;
        set_owned(&mut team.schedules, id, belongs);
    }
    Ok(team)
}

fn add_member(team: &mut Team, member: Member) -> Result<(), Rejection> {
    let count = team.members.len();
    match team.members.iter_mut().find(|existing| existing.user == member.user) {
        Some(existing) => existing.role = member.role,
        None if count >= MEMBERS_MAX => {
            return Err(check::invalid(format!("a team can have at most {MEMBERS_MAX} members")));
        }
        None => team.members.push(member),
    }
    Ok(())
}
