//! `--team`, `--all-teams` and the context's default team, which limit lists, reports and bulk actions.

use std::cmp::Reverse;

use pd_base::encoding::shell_quote;
use pd_base::kind::Kind;
use pd_client::contexts::Contexts;
use pd_client::incidents::have_common_team;
use pd_client::names::{self, NameMatch};
use pd_client::{Client, Error, Listed};
use pd_wire::endpoint::Call;
use pd_wire::rest::compat::TEAM_SCOPE_ABILITY;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::incident::{Incident, IncidentStatus};
use pd_wire::rest::reference::Reference;
use pd_wire::{endpoints, param};

use crate::error::CliError;
use crate::incidents::view;
use crate::lookup;
use crate::output::escape;
use crate::session::Session;

const CHANGE_DEFAULT: &str = "run `pd context set --team TEAM` or `pd context set --all-teams`";

#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct TeamArgs {
    /// Filter by team name or ID (repeatable) [default: the context's team]
    #[arg(long, value_name = "TEAM")]
    team: Vec<String>,
    /// Ignore the context's default team
    #[arg(short = 'A', long, conflicts_with = "team")]
    all_teams: bool,
}

/// The teams that a command is limited to. If there are none, it is not limited.
#[derive(Clone, Debug, Default)]
pub(crate) struct TeamScope {
    teams: Vec<Reference>,
    /// The ID of the user whose incidents are included, whichever team they belong to.
    user: Option<String>,
}

/// What a command does with its scope. This determines how the default team applies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    View,
    ViewIncidents,
    ChangeIncidents,
}

impl TeamArgs {
    /// Ignores the default team if `is_specific`. A command that names an object or a user must find it in any team.
    pub(crate) fn without_default_if(&self, is_specific: bool) -> Self {
        Self { team: self.team.clone(), all_teams: self.all_teams || is_specific }
    }

    /// Looks up the teams of a list or report. If the default team applies, says so on standard error.
    pub(crate) async fn resolve(&self, session: &mut Session, client: &Client) -> anyhow::Result<TeamScope> {
        self.resolve_for(Purpose::View, session, client).await
    }

    pub(crate) async fn resolve_for(
        &self,
        purpose: Purpose,
        session: &mut Session,
        client: &Client,
    ) -> anyhow::Result<TeamScope> {
        if self.all_teams || !self.team.is_empty() {
            let teams = match self.team.as_slice() {
                [name] if !name.contains(',') => vec![find_team(client, name).await?],
                names => lookup::references(client, Kind::Team, names).await?,
            };
            return Ok(TeamScope { teams, user: None });
        }
        let Some(name) = default_team(session, client.target().context.as_deref())? else {
            return Ok(TeamScope::default());
        };
        let Some(team) = find_exact(client, &name).await? else {
            // Renaming a team must neither block its members' views nor widen their bulk actions.
            let message = format!("default team `{}` not found", escape(&name));
            if purpose == Purpose::ChangeIncidents {
                anyhow::bail!(CliError::not_found(message, CHANGE_DEFAULT));
            }
            session.out.warn(&format!("{message}, so all teams are shown; {CHANGE_DEFAULT}"));
            return Ok(TeamScope::default());
        };
        let user = if purpose == Purpose::View { None } else { client.current_user().await? };
        let own = if user.is_some() { " and your own incidents" } else { "" };
        session
            .out
            .note(&format!("limited to default team {}{own}; add -A for all teams", escape(team.name())));
        Ok(TeamScope { teams: vec![team], user: user.map(|user| user.head.id) })
    }
}

impl TeamScope {
    pub(crate) fn is_limited(&self) -> bool {
        !self.teams.is_empty()
    }

    /// Adds `team_ids[]` to a request.
    ///
    /// # Errors
    /// Returns an error if the server would ignore the parameter.
    pub(crate) async fn add_to<R>(&self, client: &Client, request: Call<R>) -> anyhow::Result<Call<R>> {
        if request.route.is_extension {
            self.check_support(client).await?;
        }
        Ok(self.teams.iter().fold(request, |request, team| request.with(param::TEAM_IDS, &team.id)))
    }

    /// Fails if the scope is limited and the server predates 0.5.0. Such a server ignores some team filters.
    pub(crate) async fn check_support(&self, client: &Client) -> anyhow::Result<()> {
        if !self.is_limited() || client.target().is_pagerduty() {
            return Ok(());
        }
        require_support(client, "limit this command to a team", "use -A for all teams").await
    }

    /// Whether an object that belongs to these teams is in scope.
    pub(crate) fn includes(&self, owners: &[Reference]) -> bool {
        !self.is_limited() || have_common_team(&self.teams, owners)
    }

    pub(crate) fn shows(&self, incident: &Incident) -> bool {
        self.includes(&incident.teams) || self.user.as_ref().is_some_and(|user| incident.involves(user))
    }

    /// Lists the incidents in scope. The user's own incidents are merged in by number, newest first, so the result
    /// may be longer than `limit`.
    pub(crate) async fn incidents(
        &self,
        purpose: Purpose,
        client: &Client,
        request: &Call<Paged<Incident>>,
        limit: usize,
    ) -> anyhow::Result<Listed<Incident>> {
        let mut listed = client.list(&self.add_to(client, request.clone()).await?, limit).await?;
        // The server also lists incidents on the team's services that have been reassigned to another team.
        listed
            .items
            .retain(|incident| incident.status == IncidentStatus::Resolved || self.includes(&incident.teams));
        let Some(user) = &self.user else { return Ok(listed) };
        let mut own = request.clone().with(param::USER_IDS, user);
        // An incident that the user is only involved in may be paging someone else, so bulk actions leave it alone.
        if purpose != Purpose::ChangeIncidents {
            own = own.with(param::INVOLVED, "true");
        }
        let own = client.list(&own, limit).await?;
        listed.more |= own.more;
        listed.items.extend(own.items);
        listed.items.sort_by_key(|incident| Reverse(incident.incident_number));
        listed.items.dedup_by_key(|incident| incident.incident_number);
        Ok(listed)
    }

    /// Returns a suffix such as ` for team payments`, or an empty string if the scope is not limited.
    pub(crate) fn suffix(&self) -> String {
        let label = if self.teams.len() == 1 { " for team" } else { " for teams" };
        view::labeled(label, &self.teams)
    }
}

/// Returns the name or ID of the context's default team. A server that is given by its URL has no context.
pub(crate) fn default_team(session: &Session, context: Option<&str>) -> anyhow::Result<Option<String>> {
    let Some(context) = context else { return Ok(None) };
    Ok(Contexts::load(&session.contexts_file()?)?.default_team(context).map(str::to_owned))
}

/// Looks up the owners of a new schedule or policy. The default team only filters, so this warns users who expect it to
/// work like a namespace: their object would be unprotected, and missing from their lists.
pub(crate) async fn owners_of_new(
    session: &mut Session,
    client: &Client,
    names: &[String],
) -> anyhow::Result<Option<Vec<String>>> {
    if !names.is_empty() {
        return Ok(Some(lookup::file_names(client, Kind::Team, names).await?));
    }
    if let Some(team) = default_team(session, client.target().context.as_deref())? {
        session.out.warn(&format!(
            "the default team does not own new objects; pass `--team {}` to `create`, or later to `set`",
            escape(&shell_quote(&team))
        ));
    }
    Ok(None)
}

/// Finds a team by its name, a part of its name, or its ID.
pub(crate) async fn find_team(client: &Client, name: &str) -> anyhow::Result<Reference> {
    match find_exact(client, name).await? {
        Some(team) => Ok(team),
        None => Ok(lookup::find(client, Kind::Team, name).await?.into_inner().head),
    }
}

/// Finds a team by its full name or its ID, without downloading every team.
pub(crate) async fn find_exact(client: &Client, name: &str) -> Result<Option<Reference>, Error> {
    if lookup::is_id(name) {
        match client.one(&endpoints::GET_TEAM.call_at(name)).await {
            Err(Error::NotFound { .. }) => {}
            result => return Ok(Some(result?.into_inner().head)),
        }
    }
    let candidates = client.all(&endpoints::LIST_TEAMS.call().with(param::QUERY, name)).await?;
    let NameMatch::Exact(team) = names::find(&candidates, name) else { return Ok(None) };
    Ok(Some(team.head.clone()))
}

/// Fails unless the server has [`TEAM_SCOPE_ABILITY`].
pub(crate) async fn require_support(client: &Client, action: &str, alternative: &str) -> anyhow::Result<()> {
    match client.call(&endpoints::TEST_ABILITY.call_at(TEAM_SCOPE_ABILITY)).await {
        Ok(_) => Ok(()),
        Err(Error::NotFound { .. }) => {
            let hint = format!("upgrade it to pd 0.5.0 or later, or {alternative}");
            Err(CliError::rejected(format!("this server cannot {action}"), hint).into())
        }
        Err(error) => Err(error.into()),
    }
}
