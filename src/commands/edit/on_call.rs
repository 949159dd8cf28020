//! The `set` options for teams, team channels, schedules and escalation policies.

use std::time::Duration;

use pd_base::kind::Kind;
use pd_client::Client;
use pd_domain::user::team::TeamRole;
use pd_wire::configuration::{self as file, Member};

use super::{Fields, names, set, set_duration, set_text};
use crate::confirmation::Confirmation;
use crate::error::CliError;
use crate::lookup;
use crate::output::escape;
use crate::session::Session;
use crate::team_scope::require_support;
use crate::time_args::length;

#[derive(Debug, clap::Args)]
pub(crate) struct Team {
    /// Description
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Users to add, or whose role to change (comma-separated)
    #[arg(long, value_name = "USER", value_delimiter = ',')]
    add: Vec<String>,
    /// Team role for the users in --add [default for new members: responder]
    #[arg(long, value_parser = ["manager", "responder", "observer"], requires = "add")]
    role: Option<String>,
    /// Users to remove (comma-separated)
    #[arg(long, value_name = "USER", value_delimiter = ',')]
    remove: Vec<String>,
    /// Highest role of non-members: responder or observer protects the team, manager does not (admins only)
    #[arg(long, value_name = "ROLE", value_parser = TeamRole::parse_default)]
    default_role: Option<TeamRole>,
    /// Send a test page this long before each shift (0s to disable)
    #[arg(long, value_name = "DURATION", value_parser = length)]
    test_before_shift: Option<Duration>,
    #[command(flatten)]
    confirmation: Confirmation,
}

impl Fields for Team {
    type Object = file::Team;
    const EXAMPLES: &'static str = "  $ pd team set platform --add hana --remove bob\n  $ pd team set platform --name core\n  $ pd team set platform --default-role observer";

    fn needs_review(&self) -> bool {
        self.default_role.is_some() && !self.confirmation.yes
    }

    async fn change(self, team: &mut file::Team, _: &Session, client: &Client) -> anyhow::Result<()> {
        set_text(&mut team.description, self.description);
        if self.default_role.is_some() {
            require_support(client, "protect teams", "omit --default-role").await?;
        }
        team.default_role = self.default_role.map(|role| role.as_str().to_owned());
        set_duration(&mut team.test_before_shift, self.test_before_shift);
        let members = team.members.get_or_insert_default();
        for user in lookup::file_names(client, Kind::User, &self.remove).await? {
            let index = members.iter().position(|member| member.user == user);
            members.remove(index.ok_or_else(|| {
                CliError::not_found(
                    format!("{} is not a member of this team", escape(&user)),
                    "run `pd team show` to list its members",
                )
            })?);
        }
        for user in lookup::file_names(client, Kind::User, &self.add).await? {
            match members.iter_mut().find(|member| member.user == user) {
                Some(existing) => set(&mut existing.role, self.role.clone().map(Some)),
                None => members.push(Member {
                    user,
                    role: Some(self.role.clone().unwrap_or_else(|| "responder".to_owned())),
                }),
            }
        }
        Ok(())
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct TeamChannel {
    /// Destination: a channel ID, URL or email address
    #[arg(long, allow_hyphen_values = true)]
    address: Option<String>,
    /// Channel type, if the new address is of a different type
    #[arg(long = "type", value_name = "TYPE", requires = "address")]
    kind: Option<String>,
    /// Announce each handoff of these schedules, replacing the current list (comma-separated; '' for none)
    #[arg(long, value_name = "SCHEDULE", value_delimiter = ',')]
    handoffs: Option<Vec<String>>,
    /// Owning team ('' for none)
    #[arg(long, value_name = "TEAM")]
    team: Option<String>,
    /// Show who is on call for these schedules in the Slack topic and user group (comma-separated; '' for none)
    #[arg(long, value_name = "SCHEDULE", value_delimiter = ',')]
    on_call: Option<Vec<String>>,
    /// Slack user group whose members are the on-call users ('' for none)
    #[arg(long, value_name = "HANDLE")]
    user_group: Option<String>,
    /// Leave the topic alone, and update only the user group
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    keep_topic: Option<bool>,
}

impl Fields for TeamChannel {
    type Object = file::TeamChannel;
    const EXAMPLES: &'static str = "  $ pd channel set ops --address C034EF5GH\n  $ pd channel set ops --handoffs primary,secondary\n  \
         $ pd channel set ops --on-call primary --user-group ops-oncall";

    async fn change(
        self,
        channel: &mut file::TeamChannel,
        _: &Session,
        client: &Client,
    ) -> anyhow::Result<()> {
        if let Some(mut schedules) = self.handoffs {
            schedules.retain(|name| !name.trim().is_empty());
            channel.handoffs = lookup::file_names(client, Kind::Schedule, &schedules).await?;
        }
        if let Some(mut schedules) = self.on_call {
            schedules.retain(|name| !name.trim().is_empty());
            channel.on_call = lookup::file_names(client, Kind::Schedule, &schedules).await?;
            if channel.on_call.is_empty() {
                channel.user_group = None;
            }
        }
        if self.user_group.is_some() {
            channel.user_group = self.user_group.filter(|handle| !handle.trim().is_empty());
        }
        set(&mut channel.keep_topic, self.keep_topic);
        if self.team.is_some() {
            channel.team = Some(super::name(client, Kind::Team, self.team).await?.unwrap_or_default());
        }
        set(&mut channel.address, self.address);
        set(&mut channel.kind, self.kind);
        Ok(())
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct Schedule {
    /// Description
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Time zone, such as Europe/Berlin
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// Replace the owning teams (comma-separated)
    #[arg(long, value_name = "TEAM", value_delimiter = ',')]
    team: Vec<String>,
}

impl Fields for Schedule {
    type Object = file::Schedule;
    const EXAMPLES: &'static str = "  $ pd schedule set primary --zone Europe/London --dry-run";

    async fn change(self, schedule: &mut file::Schedule, _: &Session, client: &Client) -> anyhow::Result<()> {
        set_text(&mut schedule.description, self.description);
        set(&mut schedule.time_zone, self.zone);
        set(&mut schedule.teams, names(client, Kind::Team, &self.team).await?.map(Some));
        Ok(())
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct Policy {
    /// Description
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Number of times to repeat the policy
    #[arg(long, value_name = "NUMBER")]
    repeat: Option<u8>,
    /// Replace the owning teams (comma-separated)
    #[arg(long, value_name = "TEAM", value_delimiter = ',')]
    team: Vec<String>,
}

impl Fields for Policy {
    type Object = file::Policy;
    const EXAMPLES: &'static str = "  $ pd policy set ops --repeat 2";

    async fn change(self, policy: &mut file::Policy, _: &Session, client: &Client) -> anyhow::Result<()> {
        set_text(&mut policy.description, self.description);
        set(&mut policy.num_loops, self.repeat);
        set(&mut policy.teams, names(client, Kind::Team, &self.team).await?.map(Some));
        Ok(())
    }
}
