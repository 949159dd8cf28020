//! Decides whether a caller may act on something that teams own. Every interface asks [`authorize`].
//!
//! Outside protected teams, the account role decides. In a protected team, a member has the higher of their account
//! role and their team role, and a non-member has the lower of their account role and the team's default role.

use pd_base::kind::Kind;
use pd_base::text::some_of;

use crate::access::Access;
use crate::access::actor::Actor;
use crate::access::token::Token;
use crate::id::{ScheduleId, TeamId, UserId};
use crate::incident::Incident;
use crate::incident::responder::ResponderReply;
use crate::query::ownership::Teams;
use crate::state::State;
use crate::user::team::{Team, TeamRole};
use crate::user::{Role, User};

/// Maximum number of people that a denial suggests asking.
const HELPERS_MAX: usize = 3;

/// A user or token, reduced to what its permissions depend on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Principal {
    /// The user whose memberships count. A request's `From` header never changes it.
    pub user: Option<UserId>,
    /// The access level outside protected teams.
    pub account: Access,
    /// The highest access level that a team role can grant.
    limit: Access,
}

/// Why [`authorize`] denied a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Denial {
    principal: Principal,
    needed: Access,
    team: Option<TeamId>,
}

/// Checks that the principal has the `needed` access to something that affects `teams`.
///
/// # Errors
/// Every protected team must allow it, so that sharing an object never exposes one team to another.
pub fn authorize(state: &State, principal: Principal, needed: Access, teams: &Teams) -> Result<(), Denial> {
    let all = teams.iter().filter_map(|id| state.teams.get(id));
    let protected = all.filter(|team| team.is_protected());
    let lowest = protected.map(|team| (principal.access_in(team), Some(team.id))).min();
    let (granted, team) = lowest.unwrap_or((principal.account, teams.first().copied()));
    if granted >= needed { Ok(()) } else { Err(Denial { principal, needed, team }) }
}

/// Checks that the principal may take any action on an incident.
///
/// # Errors
/// As [`authorize`], except that a team's default role does not restrict the people who were paged or asked to help.
pub fn authorize_incident(state: &State, principal: Principal, incident: &Incident) -> Result<(), Denial> {
    authorize_response(state, principal, &state.policy_teams(incident.policy), |user| {
        incident.is_asking(user) || incident.has_paged(user)
    })
}

/// Whether the user may respond regardless of role, whether by link, by reply, in the app or through the API.
pub fn is_involved(state: &State, user: UserId, incident: &Incident) -> bool {
    if incident.is_asking(user) {
        return true;
    }
    let took_part = incident.status_changed_by.user() == Some(user)
        || incident.reply_of(user) == Some(ResponderReply::Declined);
    // In a protected team, a stale link or a bulk action from such a user must not stop the team's pages.
    took_part && (incident.has_paged(user) || state.protected(state.policy_teams(incident.policy)).is_empty())
}

/// Checks that the principal may change shifts in a schedule. `is_own_change` says whether only their own are affected.
///
/// # Errors
/// Both the schedule's owners and the teams that page it must allow the change.
pub fn authorize_shifts(
    state: &State,
    principal: Principal,
    schedule: ScheduleId,
    is_own_change: impl Fn(UserId) -> bool,
) -> Result<(), Denial> {
    let id = schedule.object_id();
    authorize_response(state, principal, &state.owners(Kind::Schedule, id), &is_own_change)?;
    authorize_response(state, principal, &state.affected_teams(Kind::Schedule, id), &is_own_change)
}

/// Checks that the principal has the responder role in `teams`. A participant needs it only in the account or in
/// one of the teams.
fn authorize_response(
    state: &State,
    principal: Principal,
    teams: &Teams,
    is_participant: impl FnOnce(UserId) -> bool,
) -> Result<(), Denial> {
    let Err(denial) = authorize(state, principal, Access::Respond, teams) else { return Ok(()) };
    let in_teams = teams.iter().filter_map(|id| state.teams.get(id)).map(|team| principal.access_in(team));
    let is_responder = in_teams.fold(principal.account, Access::max) >= Access::Respond;
    if is_responder && principal.user.is_some_and(is_participant) { Ok(()) } else { Err(denial) }
}

impl Principal {
    const SERVER: Self = Self { user: None, account: Access::Administer, limit: Access::Administer };
    const READ_ONLY: Self = Self { user: None, account: Access::Observe, limit: Access::Observe };

    /// Returns a user who has this account role and is in no team.
    pub fn of_role(role: Role) -> Self {
        let limit = if role.is_stakeholder() { role.access() } else { Access::Administer };
        Self { user: None, account: role.access(), limit }
    }

    pub fn of_user(user: &User) -> Self {
        Self { user: Some(user.id), ..Self::of_role(user.role) }
    }

    pub fn of_token(state: &State, token: &Token) -> Self {
        let Self { user, account, limit } = Self::of_actor(state, Actor { user: token.user, token: None });
        Self { user, account: account.min(token.limit()), limit: limit.min(token.limit()) }
    }

    /// A token or user that was deleted while its command waited has no permissions.
    pub fn of_actor(state: &State, actor: Actor) -> Self {
        let found = match (actor.token, actor.user) {
            (Some(token), _) => state.tokens.get(&token).map(|token| Self::of_token(state, token)),
            (None, Some(user)) => state.users.get(&user).map(|user| Self::of_user(user)),
            (None, None) => Some(Self::SERVER),
        };
        found.unwrap_or(Self { user: actor.user, ..Self::READ_ONLY })
    }

    pub fn is_admin(self) -> bool {
        self.account == Access::Administer
    }

    pub fn role_in(self, team: &Team) -> Option<TeamRole> {
        team.role_of(self.user?)
    }

    pub fn access_in(self, team: &Team) -> Access {
        self.access_as(self.role_in(team), team.default_role)
    }

    /// Returns the access level in a team with this default role. `team_role` is `None` for a non-member.
    pub fn access_as(self, team_role: Option<TeamRole>, default_role: TeamRole) -> Access {
        if self.is_admin() || default_role == TeamRole::Manager {
            return self.account;
        }
        match team_role {
            Some(role) => self.account.max(role.access().min(self.limit)),
            None => self.account.min(default_role.access()),
        }
    }

    /// Returns the highest access level that the principal has in the account or in any team.
    pub fn highest_access(self, state: &State) -> Access {
        let teams = self.user.into_iter().flat_map(|user| state.teams.referrers(user));
        teams.map(|team| self.access_in(team)).fold(self.account, Access::max)
    }
}

impl Denial {
    /// Whether a protected team denied the request, rather than the account role.
    pub fn is_by_team(self, state: &State) -> bool {
        self.team.and_then(|id| state.teams.get(&id)).is_some_and(|team| team.is_protected())
    }

    /// Explains the denial, and names the people who can help. `action` completes "you cannot …".
    pub fn explain(self, state: &State, action: &str) -> String {
        self.explain_shared(state, action, |_| true)
    }

    /// Explains the denial of a change that other teams must allow as well. Only people who pass `can_help` are named.
    pub fn explain_shared(self, state: &State, action: &str, can_help: impl Fn(Principal) -> bool) -> String {
        let role = self.needed.role_name();
        let team = self.team.and_then(|id| state.teams.get(&id));
        let reason = match team {
            _ if self.needed == Access::Administer => "this needs the admin role".to_owned(),
            None => format!("outside a team, this needs the {role} role in the account"),
            Some(team) if !team.is_protected() => {
                format!("team `{}` is not protected, so this needs the {role} role in the account", team.name)
            }
            Some(team) => {
                let standing = match self.principal.role_in(team) {
                    None => "you are not a member".to_owned(),
                    Some(own) if own.access() >= self.needed => {
                        "your token or stakeholder role limits you".to_owned()
                    }
                    Some(own) => format!("your team role is {}", own.as_str()),
                };
                format!("this needs the {role} role in the protected team `{}`, and {standing}", team.name)
            }
        };
        format!(
            "you cannot {action}: {reason}; ask {}",
            self.helpers(state, team.map(|team| &**team), can_help)
        )
    }

    fn helpers(self, state: &State, team: Option<&Team>, can_help: impl Fn(Principal) -> bool) -> String {
        let mut names = Vec::new();
        if let Some(team) = team {
            let mut members = team.members.clone();
            members.sort_by_key(|member| member.role != TeamRole::Manager);
            for member in members.iter().filter(|member| Some(member.user) != self.principal.user) {
                if let Some(user) = state.users.get(&member.user)
                    && Principal::of_user(user).access_as(Some(member.role), team.default_role) >= self.needed
                    && can_help(Principal::of_user(user))
                {
                    names.push(&*user.name);
                }
            }
        }
        if !names.is_empty() {
            names.truncate(HELPERS_MAX);
            return format!("{} or an admin", names.join(", "));
        }
        let admins = state.users.values().filter(|user| user.role.access() == Access::Administer);
        format!("an admin ({})", some_of(admins.map(|user| &user.name), HELPERS_MAX))
    }
}
