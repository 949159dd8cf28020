//! `pd channel`: team channels, in which levels of escalation policies post.

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Request, incidents};
use serde_json::{Value, json};

use super::user::contact::{POLL_INTERVAL, RESULT_TIMEOUT, has_news};
use super::user::describe_health;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::lookup;
use crate::loose::{field, head, labelled, names, text};
use crate::object::{Name, NamePart, Object, Removal, takes};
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
    #[arg(allow_negative_numbers = true)]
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
    /// Delete a team channel that no policy uses
    #[command(
        after_long_help = "Examples:\n  $ pd channel delete ops",
        mut_arg("name", takes(Kind::TeamChannel))
    )]
    Delete(Removal),
}

const COLUMNS: [Column; 6] = [
    shrinking("NAME", |it, _| field(it, "name")),
    column("TYPE", |it, _| field(it, "channel")),
    shrinking("ADDRESS", |it, _| field(it, "address")),
    shrinking("POLICIES", |it, _| Cell::new(names(&it["escalation_policies"]))),
    column("LAST POST", |it, _| field(it, "last_result")),
    column("ID", |it, _| field(it, "id")),
];

const CHANNELS: Object = Object { describe, ..Object::new(Kind::TeamChannel, &COLUMNS) };
const SINGULAR: &str = Kind::TeamChannel.names().singular;

fn describe(it: &Value, moment: &TimeFormat) -> String {
    let address = escape(&format!("{} {}", text(&it["channel"]), text(&it["address"])));
    head(it, [address, labelled("policies", &it["escalation_policies"]), describe_health(it, moment)])
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Create(args) => create(session, args).await,
        Command::List(args) => CHANNELS.list(session, args).await,
        Command::Show(args) => CHANNELS.show(session, &args).await,
        Command::Test(args) => test(session, &args).await,
        Command::Delete(args) => {
            let what = |it: &Value| format!("delete the team channel {}", escape(text(&it["name"])));
            let Some(gone) = CHANNELS.remove(session, &args, what).await? else { return Ok(Exit::Ok) };
            CHANNELS.print(session, &gone, |_| format!("deleted {}", escape(text(&gone["name"]))))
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
    let made =
        incidents::submit(&client, Method::POST, "/team_channels", json!({SINGULAR: new}), SINGULAR).await?;
    CHANNELS.print(session, &made, |_| {
        format!("created {name}; a level of a policy posts there with `channels = [\"{name}\"]`")
    })
}

async fn test(session: &mut Session, args: &Name) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let path = format!("/team_channels/{}", lookup::id(&client, Kind::TeamChannel, &args.name).await?);
    let before =
        incidents::submit(&client, Method::POST, &format!("{path}/test_messages"), json!({}), SINGULAR)
            .await?;
    let began = session.clock().monotonic();
    while session.clock().monotonic().saturating_sub(began) < RESULT_TIMEOUT {
        session.clock().sleep(POLL_INTERVAL).await;
        let after = client.fetch(&Request::get(path.clone()), SINGULAR).await?;
        if has_news(&before, &after) {
            let result = text(&after["last_result"]);
            let reason = after["last_failure"].as_str().map(|why| format!(": {why}")).unwrap_or_default();
            CHANNELS.print(session, &after, |_| escape(&format!("{result}{reason}")))?;
            return Ok(if result == "sent" { Exit::Ok } else { Exit::Failed });
        }
    }
    anyhow::bail!("no result within a minute; `pd channel show` has it later")
}
