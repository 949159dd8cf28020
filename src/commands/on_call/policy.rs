//! `pd policy`: manages escalation policies and their levels.

mod level;

use std::ops::Deref;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_wire::configuration::seconds::length;
use pd_wire::configuration::{Configuration, Level, Policy};
use pd_wire::rest::escalation_policy::{EscalationPolicy, TargetLink};

use crate::configuration::apply;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::incidents::view::{labeled, names};
use crate::object::{Deletion, Name, Object, TeamList, head, takes};
use crate::output::{Cell, Column, TimeFormat, column, escape, shrinking, wide};
use crate::references::UsedBy;
use crate::session::Session;
use crate::team_scope::owners_of_new;
use crate::{edit, lookup, time_args};

/// Manage escalation policies
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

const LIST_EXAMPLES: &str = "\
Examples:
  $ pd policy list
  $ pd policy list data -o wide";

const SHOW_EXAMPLES: &str = "\
Examples:
  $ pd policy show default
  $ pd policy show default -o yaml";

const DELETE_EXAMPLES: &str = "\
Examples:
  In a terminal, pd asks you to confirm by typing the name:
  $ pd policy delete old

  $ pd policy delete old --confirm old";

const CREATE_EXAMPLES: &str = "\
Examples:
  Page whoever is on call, then Ann and Bob together:
  $ pd policy create ops primary ann,bob --wait 10m --repeat 2";

/// Create an escalation policy
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Name
    name: String,
    /// Escalation levels in order, each a comma-separated list of schedules, users or teams (`team/NAME`)
    #[arg(value_name = "SCHEDULE|USER", required = true)]
    levels: Vec<String>,
    /// Time to wait for an acknowledgment at each level before escalating
    #[arg(long, value_name = "DURATION", value_parser = time_args::length, default_value = "15m")]
    wait: Duration,
    /// Number of times to repeat the policy
    #[arg(long, value_name = "NUMBER", default_value_t = 1)]
    repeat: u8,
    /// Owning team
    #[arg(long, value_name = "TEAM")]
    team: Vec<String>,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Create(Create),
    /// List escalation policies
    #[command(after_long_help = LIST_EXAMPLES)]
    List(TeamList),
    /// Show an escalation policy and its levels
    #[command(after_long_help = SHOW_EXAMPLES, mut_arg("name", takes(Kind::Policy)))]
    Show(Name),
    /// Add, update or remove escalation levels
    #[command(subcommand)]
    Level(level::Command),
    #[command(flatten)]
    Change(Box<edit::Command<edit::on_call::Policy>>),
    /// Delete an escalation policy that is not used by any service
    #[command(after_long_help = DELETE_EXAMPLES, mut_arg("name", takes(Kind::Policy)))]
    Delete(Deletion),
}

const COLUMNS: [Column<EscalationPolicy>; 6] = [
    shrinking("NAME", |policy, _| Cell::new(&policy.name)),
    column("LEVELS", |policy, _| Cell::new(policy.escalation_rules.len().to_string())),
    shrinking("SERVICES", |policy, _| Cell::new(names(policy.services.iter().map(Deref::deref)))),
    column("ID", |policy, _| Cell::new(&policy.head.id)),
    wide("TEAMS", |policy, _| Cell::new(names(&policy.teams))),
    wide("DESCRIPTION", |policy, _| Cell::optional(&policy.description)),
];

const POLICIES: Object<EscalationPolicy> =
    Object { describe, used_by: Some(UsedBy::Services), ..Object::new(Kind::Policy, &COLUMNS) };

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Change(command) => command.run(session).await,
        Command::Create(args) => create(session, args).await,
        Command::Level(command) => level::run(session, command).await,
        Command::List(args) => POLICIES.list_by_team(session, args).await,
        Command::Show(args) => POLICIES.show(session, &args).await,
        Command::Delete(args) => POLICIES.delete(session, &args).await,
    }
}

fn describe(policy: &EscalationPolicy, _: &TimeFormat) -> String {
    let about = [
        escape(policy.description.as_deref().unwrap_or_default()),
        labeled("services", policy.services.iter().map(Deref::deref)),
        labeled("teams", &policy.teams),
    ];
    let mut output = head(&policy.head.id, &policy.name, None, about);
    for (n, rule) in policy.escalation_rules.iter().enumerate() {
        let targets: Vec<String> = rule.targets.iter().map(target_name).collect();
        let minutes = rule.escalation_delay_in_minutes;
        output += &format!("  level {}  {}; escalates after {minutes} min\n", n + 1, targets.join(", "));
        if !rule.channels.is_empty() {
            output += &format!("           posts to {}\n", escape(&names(&rule.channels)));
        }
    }
    match policy.num_loops {
        0 => output,
        1 => output + "  repeats once\n",
        loops => output + &format!("  repeats {loops} times\n"),
    }
}

/// Formats a target like `schedule primary`, `team ops` or `ann`.
fn target_name(target: &TargetLink) -> String {
    let name = escape(target.summary.as_ref().unwrap_or(&target.id));
    match target.kind.trim_end_matches("_reference") {
        kind @ ("schedule" | "team") => format!("{kind} {name}"),
        _ => name,
    }
}

async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    lookup::check_new(&client, Kind::Policy, &args.name).await?;
    let teams = owners_of_new(session, &client, &args.team).await?;
    let mut policy = Policy { name: args.name.clone(), num_loops: args.repeat, teams, ..Policy::default() };
    for names in &args.levels {
        let targets =
            level::targets(&client, &names.split(',').map(str::to_owned).collect::<Vec<_>>()).await?;
        policy.levels.push(Level { delay: length(args.wait.as_secs()), targets, ..Level::default() });
    }
    let configuration = Configuration { escalation_policies: Some(vec![policy]), ..Configuration::default() };
    apply::create_object(session, &client, Kind::Policy, &args.name, configuration, args.dry.is_set()).await
}
