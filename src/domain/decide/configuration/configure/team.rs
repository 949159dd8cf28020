//! Applies a desired team. Ownership is not set here, because schedules and policies name their teams in the
//! configuration.

use super::user_id;
use crate::command::Rejection;
use crate::command::desired::{DesiredMember, DesiredTeam};
use crate::decide::draft::Draft;
use crate::decide::users::team;
use crate::user::team::{Member, Team, TeamChange};

pub(super) fn apply(draft: &mut Draft, desired: &DesiredTeam) -> Result<(), Rejection> {
    let existing = super::by_name::<Team>(draft, &desired.name).map(|team| team.id);
    let member = |(n, desired_member): (usize, &DesiredMember)| {
        let user = user_id(draft, &desired_member.user, &format!("members[{n}].user"))?;
        Ok(Member { user, role: desired_member.role })
    };
    let members = desired.members.as_ref().map(|all| all.iter().enumerate().map(member).collect());
    let members: Option<Vec<Member>> = members.transpose()?;
    let change = TeamChange {
        name: Some(desired.name.clone()),
        description: Some(desired.description.clone()),
        default_role: desired.default_role,
        test_before_shift: Some(desired.test_before_shift),
        ..TeamChange::default()
    };
    team::create_or_update(draft, existing, &change, members.as_deref())
}

pub(super) fn apply_parent(draft: &mut Draft, name: &str, parent: Option<&str>) -> Result<(), Rejection> {
    let id = super::id_of::<Team>(draft, name, "name")?;
    let parent = parent.map(|parent| super::id_of::<Team>(draft, parent, "parent")).transpose()?;
    team::update(draft, id, &TeamChange { parent: Some(parent), ..TeamChange::default() }).map(drop)
}
