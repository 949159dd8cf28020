//! `pd team`: manages teams and their members.

use pd_base::kind::Kind;
use pd_base::text::count_of;
use pd_client::Typed;
use pd_wire::configuration::{self as file, Configuration};
use pd_wire::endpoints;
use pd_wire::rest::team::{Member, Team};

use crate::configuration::apply;
use crate::dry_run::DryRun;
use crate::edit;
use crate::error::Exit;
use crate::incidents::view::labeled;
use crate::lookup;
use crate::object::{Deletion, Name, NamePart, Object, created_line, head, takes, with_field};
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;

/// Manage teams and their members
#[derive(Debug, clap::Args)]
pub struct Args {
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
        /// Team members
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
    #[command(flatten)]
    Change(Box<edit::Command<edit::on_call::Team>>),
    /// Delete a team, keeping its schedules and policies
    #[command(
        after_long_help = "Examples:\n  $ pd team delete platform --confirm platform",
        mut_arg("name", takes(Kind::Team))
    )]
    Delete(Deletion),
}

const COLUMNS: [Column<Team>; 4] = [
    shrinking("NAME", |team, _| Cell::new(&team.name)),
    column("ID", |team, _| Cell::new(&team.head.id)),
    wide("DESCRIPTION", |team, _| Cell::optional(&team.description)),
    wide("DEFAULT ROLE", |team, _| Cell::new(&team.default_role)),
];

const TEAMS: Object<Team> = Object::new(Kind::Team, &COLUMNS);

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Change(command) => command.run(session).await,
        Command::Create { name, members, dry } => create(session, &name, &members, dry).await,
        Command::Delete(args) => TEAMS.delete(session, &args).await,
        Command::List(args) => TEAMS.list(session, args).await,
        Command::Show(args) => {
            let client = session.client().await?;
            let team = lookup::find_as::<Team>(&client, Kind::Team, &args.name).await?;
            let members = endpoints::LIST_TEAM_MEMBERS.call_at(&team.head.id);
            let members = client.all::<Member>(&members).await?;
            TEAMS.print(session, &with_field(&team, "members", &members), |_| describe(&team, &members))
        }
    }
}

async fn create(session: &mut Session, name: &str, members: &[String], dry: DryRun) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    lookup::check_new(&client, Kind::Team, name).await?;
    let emails = lookup::file_names(&client, Kind::User, members).await?;
    let member_count = emails.len();
    let team = new_team(name.to_owned(), emails);
    let configuration = Configuration { teams: Some(vec![team]), ..Configuration::default() };
    // Machine-readable formats print the plan.
    if dry.is_set() || !session.out.is_prose() {
        return apply::apply_configuration(session, &client, configuration, dry.is_set()).await;
    }
    let plan = apply::apply_quietly(&client, configuration, false).await?;
    let id = lookup::id(&client, Kind::Team, name).await?;
    let created = created_line(Kind::Team, name, &id);
    session.out.text(&format!("{created} with {}", count_of(member_count, "member")))?;
    if member_count == 0 {
        let program = session.global.program();
        session.out.note(&format!("to add members, run `{program} team set {} --add USER`", escape(&id)));
    }
    apply::show_notes(session, &plan);
    Ok(Exit::Ok)
}

fn describe(team: &Team, members: &[Typed<Member>]) -> String {
    let protection = match team.default_role.as_str() {
        role @ ("responder" | "observer") => format!("protected: non-members are at most {role}s"),
        _ => String::new(),
    };
    let about = [
        escape(team.description.as_deref().unwrap_or_default()),
        labeled("parent team", &team.parent),
        protection,
    ];
    let mut output = head(&team.head.id, &team.name, None, about);
    for member in members {
        output += &format!("  {}, {}\n", escape(member.user.name()), escape(&member.role));
    }
    output
}

pub fn new_team(name: String, emails: Vec<String>) -> file::Team {
    file::Team {
        name,
        members: Some(emails.into_iter().map(|user| file::Member { user, role: None }).collect()),
        ..file::Team::default()
    }
}
