//! `pd channel`: manages team channels, which escalation levels post to.

use pd_base::kind::Kind;
use pd_client::Client;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::team_channel::TeamChannel;
use pd_wire::rest::team_channel::TeamChannelUpdate;

use super::user::contact::{POLL_INTERVAL, RESULT_TIMEOUT, has_new_result};
use super::user::describe_health;
use crate::dry_run::DryRun;
use crate::edit;
use crate::error::Exit;
use crate::incidents::view::{labeled, names};
use crate::lookup;
use crate::object::{Name, Object, Removal, TeamList, head, takes};
use crate::output::{Cell, Column, TimeFormat, column, escape, shrinking};
use crate::session::Session;

const CREATE_EXAMPLES: &str = "\
Examples:
  $ pd channel create ops slack C012AB3CD --handoffs primary
  $ pd channel create ops-list email ops@example.com";

/// Manage team channels
///
/// Escalation levels and handoff announcements post to chat rooms and mailing lists. These posts do not page anyone.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

/// Create a team channel
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Name used to refer to the channel in escalation policies
    name: String,
    /// Channel type: slack, teams, telegram, email, ntfy, pushover or gateway
    #[arg(value_name = "TYPE")]
    kind: String,
    /// Destination: a channel ID, URL or email address
    #[arg(allow_hyphen_values = true)]
    address: String,
    /// Announce each handoff of these schedules (comma-separated)
    #[arg(long, value_name = "SCHEDULE", value_delimiter = ',')]
    handoffs: Vec<String>,
    /// Owning team
    #[arg(long, value_name = "TEAM")]
    team: Option<String>,
    /// Show who is on call for these schedules in the Slack topic and user group (comma-separated)
    #[arg(long, value_name = "SCHEDULE", value_delimiter = ',')]
    on_call: Vec<String>,
    /// Slack user group whose members are the on-call users
    #[arg(long, value_name = "HANDLE", requires = "on_call")]
    user_group: Option<String>,
    /// Leave the topic alone, and update only the user group
    #[arg(long, requires = "user_group")]
    keep_topic: bool,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Create(Create),
    /// List team channels
    #[command(after_long_help = "Examples:\n  $ pd channel list")]
    List(TeamList),
    /// Show a team channel
    #[command(
        after_long_help = "Examples:\n  $ pd channel show ops",
        mut_arg("name", takes(Kind::TeamChannel))
    )]
    Show(Name),
    /// Post a test message and show the result
    #[command(
        after_long_help = "Examples:\n  $ pd channel test ops",
        mut_arg("name", takes(Kind::TeamChannel))
    )]
    Test(Name),
    #[command(flatten)]
    Change(Box<edit::Command<edit::on_call::TeamChannel>>),
    /// Delete a team channel that is not used by any policy
    #[command(
        after_long_help = "Examples:\n  $ pd channel delete ops",
        mut_arg("name", takes(Kind::TeamChannel))
    )]
    Delete(Removal),
}

const COLUMNS: [Column<TeamChannel>; 6] = [
    shrinking("NAME", |channel, _| Cell::new(&channel.name)),
    column("TYPE", |channel, _| Cell::new(&channel.channel)),
    shrinking("ADDRESS", |channel, _| Cell::new(&channel.address)),
    shrinking("POLICIES", |channel, _| Cell::new(names(&channel.escalation_policies))),
    column("LAST POST", |channel, _| Cell::optional(&channel.health.last_result)),
    column("ID", |channel, _| Cell::new(&channel.head.id)),
];

const CHANNELS: Object<TeamChannel> = Object { describe, ..Object::new(Kind::TeamChannel, &COLUMNS) };
const SINGULAR: &str = Kind::TeamChannel.names().singular;

fn describe(channel: &TeamChannel, times: &TimeFormat) -> String {
    let about = [
        escape(&format!("{} {}", channel.channel, channel.address)),
        labeled("team", &channel.team),
        labeled("policies", &channel.escalation_policies),
        labeled("handoffs", &channel.handoffs),
        labeled("on call", &channel.on_call),
        channel
            .user_group
            .as_ref()
            .map(|handle| format!("user group: @{}", escape(handle)))
            .unwrap_or_default(),
        describe_health(&channel.health, times),
    ];
    head(&channel.head.id, &channel.name, None, about)
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Change(command) => command.run(session).await,
        Command::Create(args) => create(session, args).await,
        Command::List(args) => CHANNELS.list_by_team(session, args).await,
        Command::Show(args) => CHANNELS.show(session, &args).await,
        Command::Test(args) => test(session, &args).await,
        Command::Delete(args) => {
            let describe_action =
                |channel: &TeamChannel| format!("delete the team channel {}", escape(&channel.name));
            let Some(deleted) = CHANNELS.remove(session, &args, describe_action).await? else {
                return Ok(Exit::Ok);
            };
            CHANNELS.print(session, &deleted, |_| format!("deleted {}", escape(&deleted.name)))
        }
    }
}

async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let team = match &args.team {
        Some(name) => Some(ReferenceInput::new(Kind::Team, lookup::id(&client, Kind::Team, name).await?)),
        None => None,
    };
    let new = TeamChannelUpdate {
        team: team.map(Some),
        name: Some(args.name.clone()),
        channel: Some(args.kind),
        address: Some(args.address),
        secret: None,
        handoffs: schedules(&client, &args.handoffs).await?,
        on_call: schedules(&client, &args.on_call).await?,
        keep_topic: args.keep_topic.then_some(true),
        user_group: args.user_group,
    };
    let name = escape(&args.name);
    let call = endpoints::CREATE_TEAM_CHANNEL.send(One(new.clone()));
    if let Some(preview) = args.dry.check(&client, &call).await? {
        return preview.report(session, SINGULAR, &new, &format!("create the team channel {name}"));
    }
    let created = client.submit(call).await?;
    if let Some(reason) = &created.health.blocked_reason {
        session.out.warn(&format!("nothing can be posted to this channel yet: {}", escape(reason)));
    }
    if let Some(warning) = &created.health.address_warning {
        session.out.warn(&escape(warning));
    }
    // An older server ignores the fields that it does not know.
    if created.on_call.is_empty() && !args.on_call.is_empty() {
        session
            .out
            .warn("this server cannot show who is on call in Slack; upgrade it, then use `pd channel set`");
    }
    CHANNELS.print(session, &created, |_| {
        if created.handoffs.is_empty() {
            format!("created {name}; to post to it, add `channels = [\"{name}\"]` to an escalation level")
        } else {
            format!("created {name}; it announces the handoffs of {}", escape(&names(&created.handoffs)))
        }
    })
}

/// Looks up schedules by name. Returns `None` if there are no names.
async fn schedules(client: &Client, names: &[String]) -> anyhow::Result<Option<Vec<ReferenceInput>>> {
    let mut found = Vec::new();
    for name in names {
        found.push(ReferenceInput::new(Kind::Schedule, lookup::id(client, Kind::Schedule, name).await?));
    }
    Ok(Some(found).filter(|found| !found.is_empty()))
}

async fn test(session: &mut Session, args: &Name) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let id = lookup::id(&client, Kind::TeamChannel, &args.name).await?;
    let before = client.submit(endpoints::TEST_TEAM_CHANNEL.call_at(&id)).await?;
    let started = session.clock().monotonic();
    while session.clock().monotonic().saturating_sub(started) < RESULT_TIMEOUT {
        session.clock().sleep(POLL_INTERVAL).await;
        let after = client.one(&endpoints::GET_TEAM_CHANNEL.call_at(&id)).await?;
        if has_new_result(&before.health, &after.health) {
            let result = after.health.last_result.as_deref().unwrap_or_default();
            let reason = after.health.last_failure.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
            CHANNELS.print(session, &after, |_| escape(&format!("{result}{reason}")))?;
            return Ok(if result == "sent" { Exit::Ok } else { Exit::Failed });
        }
    }
    anyhow::bail!("no result after one minute; check later with `pd channel show`")
}
