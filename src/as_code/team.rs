//! Exports and reads the teams in configuration files. Ownership is declared on schedules and policies, which list
//! the teams that own them.

use std::collections::BTreeSet;

use pd_base::kind::Kind;
use pd_domain::command::desired::{Deletion, Desired, DesiredMember, DesiredTeam};
use pd_domain::id::ObjectId;
use pd_domain::object::fold_name;
use pd_domain::user::team::{Member, Team, TeamRole};
use pd_wire::configuration as file;

use super::object::{ConfigObject, List};
use super::reader::{Reader, each, path_of};
use super::text::{enum_name, format_duration, parse_enum};
use super::{ConfigContext, Secrets};

impl ConfigObject for Team {
    type File = file::Team;
    const LIST: List<file::Team> = |file| &mut file.teams;
    const NAME: fn(&file::Team) -> &str = |team| &team.name;
    const DELETION: fn(Self::Id) -> Deletion = Deletion::Team;

    fn export(&self, cx: ConfigContext<'_>, _: Secrets<'_>) -> file::Team {
        let export_member = |member: &Member| file::Member {
            user: cx.email(member.user),
            role: Some(enum_name(member.role)),
        };
        let mut members: Vec<_> = self.members.iter().map(export_member).collect();
        members.sort_by_cached_key(|member| member.user.to_lowercase());
        file::Team {
            name: self.name.to_string(),
            description: self.description.as_deref().map(str::to_owned),
            parent: self.parent.map(|parent| cx.name::<Self>(parent)),
            default_role: self.is_protected().then(|| enum_name(self.default_role)),
            members: Some(members),
            test_before_shift: self.test_before_shift.map(format_duration),
        }
    }

    fn read(reader: &mut Reader<'_>, _: usize, team: &file::Team) {
        let path = path_of(Kind::Team, &team.name);
        let mut seen = BTreeSet::new();
        let mut read_member = |path: &str, member: &file::Member| {
            let user = reader.user_fingerprint(&format!("{path}.user"), &member.user);
            let role = reader.field(path, "role", member.role.as_deref(), parse_enum).unwrap_or_default();
            let user = user?;
            if !seen.insert(user.clone()) {
                reader.report(
                    &format!("{path}.user"),
                    format!("`{}` is listed twice; remove one", member.user),
                );
            }
            Some(DesiredMember { user, role })
        };
        let members =
            team.members.as_ref().map(|all| each(&format!("{path}.members"), all, &mut read_member));
        let desired = DesiredTeam {
            name: team.name.trim().into(),
            description: team.description.as_deref().map(Into::into),
            members,
            default_role: reader.field(
                &path,
                "default_role",
                team.default_role.as_deref(),
                TeamRole::parse_default,
            ),
            test_before_shift: reader.duration(&path, "test_before_shift", team.test_before_shift.as_ref()),
        };
        reader.push(path.clone(), Desired::Team(Box::new(desired)));
        read_parent(reader, path, team);
    }
}

/// Reads a team's parent. All old parents are removed before any new parent is set, so that swapping a parent and
/// its subteam is not rejected as a cycle.
fn read_parent(reader: &mut Reader<'_>, path: String, team: &file::Team) {
    let teams = &reader.cx.state.teams;
    let old = teams.with_name(&team.name).next().and_then(|existing| teams.get(&existing.parent?));
    if old.map(|parent| fold_name(&parent.name)) == team.parent.as_deref().map(fold_name) {
        return;
    }
    let set = |parent: Option<&str>| Desired::TeamParent {
        team: team.name.trim().into(),
        parent: parent.map(Into::into),
    };
    if old.is_some() {
        reader.push(path.clone(), set(None));
    }
    if let Some(parent) = &team.parent {
        reader.deferred.push((path, set(Some(parent.trim()))));
    }
}

impl ConfigContext<'_> {
    /// The names of the teams that own an object.
    pub(super) fn teams_of(self, id: impl Into<ObjectId>) -> Option<Vec<String>> {
        let teams = self.state.teams.referrers(id);
        let mut names: Vec<_> = teams.map(|team| team.name.to_string()).collect();
        names.sort_by_cached_key(|name| name.to_lowercase());
        Some(names)
    }
}
