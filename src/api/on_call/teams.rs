//! `/teams`, and the `team_ids[]` filter for list endpoints.

use pd_domain::command::Operation;
use pd_domain::id::TeamId;
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::user::User;
use pd_domain::user::team::{Member, Team, TeamChange, TeamRole};
use pd_wire::endpoint::Ids;
use pd_wire::endpoints;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::team::{self as wire, Membership, TeamUpdate};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{contains, id_of, minutes, variant_of};
use crate::rest::listing::Filter;
use crate::rest::resource::{Editable, Resource, create, get, list, update};
use crate::routes::Routes;
use crate::view::View;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_TEAMS, list::<Team>)
        .add(endpoints::CREATE_TEAM, create::<Team>)
        .add(endpoints::GET_TEAM, get::<Team>)
        .add(endpoints::UPDATE_TEAM, update::<Team>)
        .add(endpoints::DELETE_TEAM, delete)
        .add(endpoints::LIST_TEAM_MEMBERS, members)
        .add(endpoints::ADD_TEAM_MEMBER, join)
        .add(endpoints::REMOVE_TEAM_MEMBER, leave)
        .add(endpoints::ADD_TEAM_POLICY, |cx, path| policy(cx, path, true))
        .add(endpoints::REMOVE_TEAM_POLICY, |cx, path| policy(cx, path, false))
        .add(endpoints::ADD_TEAM_SCHEDULE, |cx, path| schedule(cx, path, true))
        .add(endpoints::REMOVE_TEAM_SCHEDULE, |cx, path| schedule(cx, path, false))
}

impl Resource for Team {
    type Shown = wire::Team;
    const DELETE: fn(TeamId) -> Operation = |id| Operation::DeleteTeam { id };

    fn show(&self, view: &View<'_>) -> Result<wire::Team, Error> {
        Ok(wire::Team {
            head: view.head(self),
            name: self.name.to_string(),
            description: self.description.as_deref().map(str::to_owned),
            parent: self.parent.map(|parent| view.reference(parent)),
            test_before_shift_in_minutes: self
                .test_before_shift
                .map(|lead_time| lead_time.as_secs().div_ceil(60)),
            default_role: self.default_role.as_str().to_owned(),
        })
    }

    fn filter(cx: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        let query = cx.query.get("query").unwrap_or("");
        Ok(Some(Box::new(move |team| contains(&team.name, query))))
    }
}

impl Editable for Team {
    type Body = TeamUpdate;

    fn edit(_: &RequestContext, old: Option<&Self>, body: TeamUpdate) -> Result<Operation, Error> {
        let default_role =
            body.default_role.as_deref().filter(|role| !role.is_empty()).map(TeamRole::parse_default);
        let default_role = default_role
            .transpose()
            .map_err(|error| Error::invalid(format!("team.default_role: {error}")))?;
        let parent = match body.parent {
            Some(parent) => Some(parent.map(|parent| id_of("team.parent", &parent)).transpose()?),
            // Terraform sends the whole team, and removes a parent by omitting it.
            None => body.id.map(|_| None),
        };
        let change = Box::new(TeamChange {
            // Drop an unchanged parent, so that only an actual change requires the newest storage format.
            parent: parent.filter(|parent| *parent != old.and_then(|old| old.parent)),
            default_role,
            test_before_shift: body.test_before_shift_in_minutes.map(|value| value.map(minutes)),
            name: body.name.map(Into::into),
            description: body.description.map(|text| text.map(Into::into)),
            ..TeamChange::default()
        });
        Ok(match old {
            Some(old) => Operation::UpdateTeam { id: old.id, change },
            None => Operation::CreateTeam(change),
        })
    }
}

impl RequestContext {
    async fn change_team(&mut self, id: &str, change: TeamChange) -> ApiResult<()> {
        let id = self.object::<Team>(id)?.id;
        self.submit(Operation::UpdateTeam { id, change: Box::new(change) }, None).await?;
        Ok(())
    }
}

/// Deletes the team but keeps its objects. `reassignment_team` transfers its policies to another team.
async fn delete(mut cx: RequestContext, id: String) -> ApiResult<()> {
    let team = cx.object::<Team>(&id)?;
    if let Some(new_team) = cx.query.get("reassignment_team") {
        // Do not transfer the policies if the deletion is going to be denied or rejected.
        cx.decide_on_copy(Team::DELETE(team.id), None)?;
        let new_team = cx.object::<Team>(new_team)?.id;
        for policy in &team.policies {
            let change = Box::new(TeamChange { policy: Some((*policy, true)), ..TeamChange::default() });
            cx.submit_part(Operation::UpdateTeam { id: new_team, change }).await?;
        }
    }
    cx.submit_part(Team::DELETE(team.id)).await?;
    Ok(())
}

async fn members(cx: RequestContext, id: String) -> ApiResult<Paged<wire::Member>> {
    let team = cx.object::<Team>(&id)?;
    let (members, page) = cx.query.page()?.take_page(team.members.clone());
    let view = cx.view()?;
    let member = |member: Member| wire::Member {
        user: view.reference(member.user),
        role: member.role.as_str().to_owned(),
    };
    Ok(Paged::new(members.into_iter().map(member).collect(), page))
}

async fn join(mut cx: RequestContext, (id, user): Ids, membership: Option<Membership>) -> ApiResult<()> {
    let membership = membership.unwrap_or_default();
    let role = membership
        .role
        .map_or(Ok(TeamRole::default()), |text| variant_of("role", &text, TeamRole::as_str))?;
    let user = cx.object::<User>(&user)?.id;
    cx.change_team(&id, TeamChange { join: Some(Member { user, role }), ..TeamChange::default() }).await
}

async fn leave(mut cx: RequestContext, (id, user): Ids) -> ApiResult<()> {
    let user = cx.object::<User>(&user)?.id;
    let team = cx.object::<Team>(&id)?;
    if !team.members.iter().any(|member| member.user == user) {
        return Err(Error::not_found(format!("user {user} is not a member of the team")));
    }
    cx.change_team(&id, TeamChange { leave: Some(user), ..TeamChange::default() }).await
}

async fn policy(mut cx: RequestContext, (id, policy): Ids, belongs: bool) -> ApiResult<()> {
    let policy = cx.object::<EscalationPolicy>(&policy)?.id;
    cx.change_team(&id, TeamChange { policy: Some((policy, belongs)), ..TeamChange::default() }).await
}

async fn schedule(mut cx: RequestContext, (id, schedule): Ids, belongs: bool) -> ApiResult<()> {
    let schedule = cx.object::<Schedule>(&schedule)?.id;
    cx.change_team(&id, TeamChange { schedule: Some((schedule, belongs)), ..TeamChange::default() }).await
}
