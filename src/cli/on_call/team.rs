//! `pd team`: teams and their members.

use pd_base::kind::Kind;
use pd_client::{Request, pages};
use pd_wire::configuration::{Configuration, Member, Team};
use serde_json::{Value, json};

use crate::configuration::apply;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::lookup;
use crate::loose::{field, head, items, text};
use crate::object::{Name, NamePart, Object, takes};
use crate::output::{Column, column, escape, shrinking, wide};
use crate::session::Session;

/// Manage teams and their members
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

const LIST_EXAMPLES: &str = "\
Examples:
  $ pd team list
  $ pd team list -o json";

const SHOW_EXAMPLES: &str = "\
Examples:
  $ pd team show platform
  $ pd team show platform --jq '.members[].user.summary'";

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Create a team
    #[command(after_long_help = "Examples:\n  $ pd team create platform ann bob")]
    Create {
        /// Name
        name: String,
        /// Its members
        #[arg(value_name = "USER", value_delimiter = ',')]
        members: Vec<String>,
        #[command(flatten)]
        dry: DryRun,
    },
    /// List teams
    #[command(after_long_help = LIST_EXAMPLES)]
    List(NamePart),
    /// Show a team and its members
    #[command(after_long_help = SHOW_EXAMPLES, mut_arg("name", takes(Kind::Team)))]
    Show(Name),
}

const COLUMNS: [Column; 3] = [
    shrinking("NAME", |it, _| field(it, "name")),
    column("ID", |it, _| field(it, "id")),
    wide("DESCRIPTION", |it, _| field(it, "description")),
];

const TEAMS: Object = Object::new(Kind::Team, &COLUMNS);

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Create { name, members, dry } => {
            let client = session.client().await?;
            lookup::check_new(&client, Kind::Team, &name).await?;
            let team = new_team(name, lookup::file_names(&client, Kind::User, &members).await?);
            apply::apply_lines(
                session,
                &client,
                Configuration { teams: Some(vec![team]), ..Configuration::default() },
                dry.is_set(),
            )
            .await
        }
        Command::List(args) => TEAMS.list(session, args).await,
        Command::Show(args) => {
            let client = session.client().await?;
            let mut team = crate::loose::find(&client, Kind::Team, &args.name).await?;
            let members = Request::get(format!("/teams/{}/members", text(&team["id"])));
            team["members"] = json!(pages::all(&client, &members, "members").await?);
            TEAMS.print(session, &team, |_| describe(&team))
        }
    }
}

fn describe(team: &Value) -> String {
    let mut told = head(team, [escape(text(&team["description"]))]);
    for member in items(&team["members"]) {
        let (who, role) = (text(&member["user"]["summary"]), text(&member["role"]));
        told += &format!("  {}, {}\n", escape(who), escape(role));
    }
    told
}

pub(crate) fn new_team(name: String, emails: Vec<String>) -> Team {
    Team {
        name,
        members: Some(emails.into_iter().map(|user| Member { user, role: None }).collect()),
        ..Team::default()
    }
}
