//! Offers to protect the team that `pd setup` creates.

use pd_base::encoding::shell_quote;
use pd_base::kind::Kind;
use pd_client::Client;
use pd_commands::error::CliError;
use pd_commands::lookup;
use pd_commands::output::escape;
use pd_commands::session::Session;
use pd_wire::configuration::Configuration;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::team::TeamUpdate;

const UNPROTECTED: &str = "manager";
const SUGGESTED: &str = "responder";

pub(super) struct Protection {
    team: String,
    /// The highest role that non-members have in the team.
    role: String,
}

impl Protection {
    /// Asks unless `role` is given. Piped answers are matched by position, so the question needs a terminal.
    pub(super) fn choose(
        session: &mut Session,
        plan: &Configuration,
        role: Option<String>,
    ) -> anyhow::Result<Self> {
        const QUESTION: &str = "Protect the team, so that only its members and admins can change its setup?";
        let team = plan.teams.iter().flatten().next().expect("the plan creates a team").name.clone();
        let role = match role {
            Some(role) => role,
            None if session.out.can_prompt() && session.out.confirm(QUESTION)? => SUGGESTED.to_owned(),
            None => UNPROTECTED.to_owned(),
        };
        Ok(Self { team, role })
    }

    pub(super) fn describe(&self) -> String {
        let team = escape(&self.team);
        if self.role == UNPROTECTED {
            return format!("any manager can change team {team}; to protect it: {}", self.command(SUGGESTED));
        }
        format!(
            "team {team} will be protected: everyone in the rotation can manage it, and other users, except admins, \
             are limited to the {} role",
            self.role
        )
    }

    pub(super) async fn apply(&self, session: &mut Session, client: &Client) -> anyhow::Result<()> {
        if self.role == UNPROTECTED {
            return Ok(());
        }
        if let Err(error) = self.submit(client).await {
            let message = escape(&format!("team {} was set up, but is not protected: {error}", self.team));
            let hint = format!("fix the cause, then run `{}`", self.command(&self.role));
            return Err(CliError::rejected(message, hint).into());
        }
        session.out.note(&format!("protected team {}", escape(&self.team)));
        Ok(())
    }

    async fn submit(&self, client: &Client) -> anyhow::Result<()> {
        let id = lookup::id(client, Kind::Team, &self.team).await?;
        let update = TeamUpdate { default_role: Some(self.role.clone()), ..TeamUpdate::default() };
        let team = client.submit(endpoints::UPDATE_TEAM.send_to(&id, One(update))).await?;
        // An older server may ignore the field.
        anyhow::ensure!(team.default_role == self.role, "the server is too old to protect teams");
        Ok(())
    }

    fn command(&self, role: &str) -> String {
        escape(&format!("pd team set {} --default-role {role}", shell_quote(&self.team)))
    }
}
