//! `/teams`, and the filter `team_ids[]` of lists.

use std::collections::BTreeSet;

use axum::body::Bytes;
use axum::extract::Path;
use pd_domain::access::Access::{Configure, Observe};
use pd_domain::command::Operation;
use pd_domain::id::{ObjectId, TeamId};
use pd_domain::incidents::state::State;
use pd_domain::incidents::table::Object as _;
use pd_domain::policy::EscalationPolicy;
use pd_domain::schedule::Schedule;
use pd_domain::team::{Member, Team, TeamChange, TeamRole};
use pd_domain::user::User;
use pd_wire::rest::team as wire;
use pd_wire::rest::team::{Membership, TeamUpdate};

use crate::rest::body::Bare;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::{contains, minutes, variant_of};
use crate::rest::listing::Filter;
use crate::rest::query::Query;
use crate::rest::reply;
use crate::rest::resource::{Editable, Resource, create, get, list, update};
use crate::routes::Routes;
use crate::view::View;

/// The filter `team_ids[]` of a list; without it everything matches.
pub(crate) struct TeamFilter(Option<BTreeSet<ObjectId>>);

impl TeamFilter {
    /// Unknown teams match nothing.
    pub(crate) fn parse(query: &Query, state: &State) -> Result<Self, Error> {
        let ids: Vec<TeamId> = query.parse_all("team_ids", "the id of a team")?;
        if ids.is_empty() {
            return Ok(Self(None));
        }
        let teams = ids.iter().filter_map(|id| state.teams.get(id));
        Ok(Self(Some(teams.flat_map(|team| team.references()).collect())))
    }

    pub(crate) fn is_set(&self) -> bool {
        self.0.is_some()
    }

    /// Whether one of the teams has this user, policy or schedule.
    pub(crate) fn matches(&self, id: impl Into<ObjectId>) -> bool {
        self.0.as_ref().is_none_or(|theirs| theirs.contains(&id.into()))
    }
}

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get("/teams", Observe, list::<Team>)
        .post("/teams", Configure, async |cx, Bare(body)| create::<Team>(cx, body).await)
        .get("/teams/{id}", Observe, get::<Team>)
        .put("/teams/{id}", Configure, async |cx, id, Bare(body)| update::<Team>(cx, id, body).await)
        .delete("/teams/{id}", Configure, delete)
        .get("/teams/{id}/members", Observe, members)
        .put("/teams/{id}/users/{user_id}", Configure, join)
        .delete("/teams/{id}/users/{user_id}", Configure, leave)
        .put("/teams/{id}/escalation_policies/{policy_id}", Configure, |cx, path| policy(cx, path, true))
        .delete("/teams/{id}/escalation_policies/{policy_id}", Configure, |cx, path| policy(cx, path, false))
        // Additions of `pd`.
        .put("/teams/{id}/schedules/{schedule_id}", Configure, |cx, path| schedule(cx, path, true))
        .delete("/teams/{id}/schedules/{schedule_id}", Configure, |cx, path| schedule(cx, path, false))
}

impl Resource for Team {
    type Shown = wire::Team;
    const DELETE: fn(TeamId) -> Operation = |id| Operation::DeleteTeam { id };

    fn show(&self, view: &View<'_>) -> Result<wire::Team, Error> {
        Ok(wire::Team {
            head: view.head(self),
            name: self.name.to_string(),
            description: self.description.as_deref().map(str::to_owned),
            parent: None,
            test_before_shift_in_minutes: self.test_before_shift.map(|it| it.as_secs().div_ceil(60)),
            default_role: "manager".to_owned(),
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
        let change = Box::new(TeamChange {
            test_before_shift: body.test_before_shift_in_minutes.map(|it| it.map(minutes)),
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
    async fn change_team(&mut self, id: &str, change: TeamChange) -> Reply {
        let id = self.object::<Team>(id)?.id;
        self.submit(Operation::UpdateTeam { id, change: Box::new(change) }, None).await?;
        reply::no_content()
    }
}

/// The team's objects stay. `reassignment_team` gives its policies to another team.
async fn delete(mut cx: RequestContext, Path(id): Path<String>) -> Reply {
    let team = cx.object::<Team>(&id)?;
    if let Some(heir) = cx.query.get("reassignment_team") {
        let heir = cx.object::<Team>(heir)?.id;
        for policy in &team.policies {
            let change = Box::new(TeamChange { policy: Some((*policy, true)), ..TeamChange::default() });
            cx.submit_part(Operation::UpdateTeam { id: heir, change }).await?;
        }
    }
    cx.submit_part(Team::DELETE(team.id)).await?;
    reply::no_content()
}

async fn members(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let team = cx.object::<Team>(&id)?;
    let (members, page) = cx.query.page()?.take_page(team.members.clone());
    let view = cx.view()?;
    let member = |member: Member| wire::Member {
        user: view.reference(member.user),
        role: role_name(member.role).to_owned(),
    };
    reply::paged(members.into_iter().map(member).collect(), page)
}

/// The body may be empty.
async fn join(mut cx: RequestContext, Path((id, user)): Path<(String, String)>, body: Bytes) -> Reply {
    let asked: Membership = if body.is_empty() {
        Membership::default()
    } else {
        serde_json::from_slice(&body).map_err(|error| Error::invalid(format!("the body: {error}")))?
    };
    let role = asked.role.map_or(Ok(TeamRole::default()), |text| variant_of("role", &text, role_name))?;
    let user = cx.object::<User>(&user)?.id;
    cx.change_team(&id, TeamChange { join: Some(Member { user, role }), ..TeamChange::default() }).await
}

async fn leave(mut cx: RequestContext, Path((id, user)): Path<(String, String)>) -> Reply {
    let user = cx.object::<User>(&user)?.id;
    let team = cx.object::<Team>(&id)?;
    if !team.members.iter().any(|member| member.user == user) {
        return Err(Error::not_found(format!("user {user} is not in the team")));
    }
    cx.change_team(&id, TeamChange { leave: Some(user), ..TeamChange::default() }).await
}

async fn policy(mut cx: RequestContext, Path((id, policy)): Path<(String, String)>, belongs: bool) -> Reply {
    let policy = cx.object::<EscalationPolicy>(&policy)?.id;
    cx.change_team(&id, TeamChange { policy: Some((policy, belongs)), ..TeamChange::default() }).await
}

async fn schedule(
    mut cx: RequestContext,
    Path((id, schedule)): Path<(String, String)>,
    belongs: bool,
) -> Reply {
    let schedule = cx.object::<Schedule>(&schedule)?.id;
    cx.change_team(&id, TeamChange { schedule: Some((schedule, belongs)), ..TeamChange::default() }).await
}

fn role_name(role: TeamRole) -> &'static str {
    match role {
        TeamRole::Manager => "manager",
        TeamRole::Responder => "responder",
        TeamRole::Observer => "observer",
    }
}
