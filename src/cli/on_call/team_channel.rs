//! `pd channel`: team channels, in which levels of escalation policies post.

use http::Method;
use pd_base::kind::Kind;
use pd_client::Request;
use pd_wire::rest::team_channel::TeamChannel;
use serde_json::json;

use super::user::contact::{POLL_INTERVAL, RESULT_TIMEOUT, has_news};
use super::user::describe_health;
use crate::dry_run::DryRun;
use crate::edit;
use crate::error::Exit;
use crate::incidents::view::{labelled, names};
use crate::lookup;
use crate::object::{Name, NamePart, Object, Removal, head, takes};
use crate::output::{Cell, Column, TimeFormat, column, escape, shrinking};
use crate::session::Session;

const CREATE_EXAMPLES: &str = "\
Examples:
  $ pd channel create ops slack C012AB3CD
  $ pd channel create ops-list email ops@example.com";

/// Manage team channels
///
/// A level of an escalation policy can post in chat rooms and mailing lists. A post pages nobody.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

/// Create a team channel
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Name by which policies refer to it
    name: String,
    /// slack, teams, telegram, email, ntfy, pushover or gateway
    #[arg(value_name = "TYPE")]
    kind: String,
    /// Address there: an id, a URL or an e-mail address
    #[arg(allow_hyphen_values = true)]
    address: String,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Create(Create),
    /// List team channels
    #[command(after_long_help = "Examples:\n  $ pd channel list")]
    List(NamePart),
    /// Show a team channel
    #[command(
        after_long_help = "Examples:\n  $ pd channel show ops",
        mut_arg("name", takes(Kind::TeamChannel))
    )]
    Show(Name),
    /// Post a test message, and say what came of it
    #[command(
        after_long_help = "Examples:\n  $ pd channel test ops",
        mut_arg("name", takes(Kind::TeamChannel))
    )]
    Test(Name),
    #[command(flatten)]
    Change(Box<edit::Command<edit::on_call::TeamChannel>>),
    /// Delete a team channel that no policy uses
    #[command(
        after_long_help = "Examples:\n  $ pd channel delete ops",
        mut_arg("name", takes(Kind::TeamChannel))
    )]
    Delete(Removal),
}

const COLUMNS: [Column<TeamChannel>; 6] = [
    shrinking("NAME", |it, _| Cell::new(&it.name)),
    column("TYPE", |it, _| Cell::new(&it.channel)),
    shrinking("ADDRESS", |it, _| Cell::new(&it.address)),
    shrinking("POLICIES", |it, _| Cell::new(names(&it.escalation_policies))),
    column("LAST POST", |it, _| Cell::optional(&it.health.last_result)),
    column("ID", |it, _| Cell::new(&it.head.id)),
];

const CHANNELS: Object<TeamChannel> = Object { describe, ..Object::new(Kind::TeamChannel, &COLUMNS) };
const SINGULAR: &str = Kind::TeamChannel.names().singular;

fn describe(channel: &TeamChannel, moment: &TimeFormat) -> String {
    let about = [
        escape(&format!("{} {}", channel.channel, channel.address)),
        labelled("policies", &channel.escalation_policies),
        describe_health(&channel.health, moment),
    ];
    head(&channel.head.id, &channel.name, None, about)
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Change(command) => command.run(session).await,
        Command::Create(args) => create(session, args).await,
        Command::List(args) => CHANNELS.list(session, args).await,
        Command::Show(args) => CHANNELS.show(session, &args).await,
        Command::Test(args) => test(session, &args).await,
        Command::Delete(args) => {
            let what = |it: &TeamChannel| format!("delete the team channel {}", escape(&it.name));
            let Some(gone) = CHANNELS.remove(session, &args, what).await? else { return Ok(Exit::Ok) };
            CHANNELS.print(session, &gone, |_| format!("deleted {}", escape(&gone.name)))
        }
    }
}

async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let new = json!({"name": args.name, "channel": args.kind, "address": args.address});
    let name = escape(&args.name);
    if let Some(exit) =
        args.dry.report(session, SINGULAR, &new, &format!("create the team channel {name}"))?
    {
        return Ok(exit);
    }
    let made = client.submit::<TeamChannel>(Method::POST, "/team_channels", json!({SINGULAR: new})).await?;
    CHANNELS.print(session, &made, |_| {
        format!("created {name}; a level of a policy posts there with `channels = [\"{name}\"]`")
    })
}

async fn test(session: &mut Session, args: &Name) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let path = format!("/team_channels/{}", lookup::id(&client, Kind::TeamChannel, &args.name).await?);
    let before =
        client.submit::<TeamChannel>(Method::POST, &format!("{path}/test_messages"), json!({})).await?;
    let began = session.clock().monotonic();
    while session.clock().monotonic().saturating_sub(began) < RESULT_TIMEOUT {
        session.clock().sleep(POLL_INTERVAL).await;
        let after = client.one::<TeamChannel>(&Request::get(path.clone())).await?;
        if has_news(&before.health, &after.health) {
            let result = after.health.last_result.as_deref().unwrap_or_default();
            let reason = after.health.last_failure.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
            CHANNELS.print(session, &after, |_| escape(&format!("{result}{reason}")))?;
            return Ok(if result == "sent" { Exit::Ok } else { Exit::Failed });
        }
    }
    anyhow::bail!("no result within a minute; `pd channel show` has it later")
}
