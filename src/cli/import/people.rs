//! `pd import people`: creates and updates users from a spreadsheet.

use pd_base::text::count_of;
use pd_commands::configuration::apply::{self, Files};
use pd_commands::configuration::export;
use pd_commands::error::{CliError, Exit};
use pd_commands::on_call::effect::Consent;
use pd_commands::on_call::user::default_role;
use pd_commands::output::escape;
use pd_commands::session::Session;
use pd_commands::time_args::ZoneArgs;
use pd_import::spreadsheet::{people, people_merge};
use pd_wire::configuration::{Apply, Configuration, Plan};
use pd_wire::endpoints::APPLY;

use super::spreadsheet::{Source, confirm, print_notes};

const EXAMPLES: &str = "\
Examples:
  $ pd import people people.csv --dry-run
  $ pd import people staff.xlsx --sheet Platform --country-code 44 --zone Europe/London";

/// Import users from a CSV or xlsx file
///
/// Requires the column Email, and also reads Name, Phone, Country code, Slack ID, Time zone, Role, Title, Team and Team
/// role. New users are set up as by `pd user create`, with --zone as their default time zone. Empty cells change nothing,
/// nothing is removed, and users who were offboarded are skipped. The import is safe to repeat.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    #[command(flatten)]
    source: Source,
    /// Country code for phone numbers that have none, such as 44
    #[arg(long, value_name = "CODE", value_parser = clap::value_parser!(u16).range(1..=999))]
    country_code: Option<u16>,
    #[command(flatten)]
    zone: ZoneArgs,
    #[command(flatten)]
    consent: Consent,
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let bytes = args.source.bytes()?;
    let client = session.client().await?;
    let now = session.now();
    let current = export::current(&client).await?;
    let default_role = default_role::current(&client).await?;
    let options = people::Options {
        table: args.source.table_options(),
        country_code: args.country_code,
        teams: current.teams.iter().flatten().map(|team| team.name.clone()).collect(),
    };
    let mut parsed = people::read(&bytes, &options).map_err(|problems| args.source.rejection(&problems))?;
    print_notes(session, &parsed.notes);
    let clock = args.zone.clock(now)?;
    let submit = async |configuration: &Configuration, request| {
        let files = Files::from_configuration(configuration.clone());
        // Do not report users who are missing from the spreadsheet.
        anyhow::Ok(Plan { unnamed: Vec::new(), ..apply::submit(&client, APPLY, &files, request).await? })
    };
    let dry_run = || Apply { dry_run: true, ..Apply::default() };

    let zone = clock.zone_name()?;
    let merge = |people: &[people::Person], notes: &mut Vec<String>| {
        people_merge::merge(current.clone(), people, zone, &default_role, notes)
            .map_err(|error| CliError::failed(escape(&error)))
    };

    let mut notes = Vec::new();
    let mut configuration = merge(&parsed.people, &mut notes)?;
    let mut plan = submit(&configuration, dry_run()).await?;
    let skipped = std::mem::take(&mut plan.former_users);
    if !skipped.is_empty() {
        notes = people_merge::skip_former_users(&mut parsed.people, &skipped);
        configuration = merge(&parsed.people, &mut notes)?;
        plan = submit(&configuration, dry_run()).await?;
    }
    print_notes(session, &notes);
    apply::show_notes(session, &plan);
    if configuration.users.iter().flatten().any(|user| user.role.is_none()) {
        default_role::note(session, &default_role);
    }

    let users = people_merge::describe_users(&configuration, &plan, &default_role);
    let mut described_plan: String = users.iter().map(|line| escape(line) + "\n").collect();
    if !users.is_empty() {
        described_plan.push('\n');
    }
    described_plan += &apply::describe_plan(&plan);
    let summary = |plan: &Plan, dry_run| match skipped.len() {
        0 => apply::summarize_plan(plan, dry_run),
        count if plan.changes.is_empty() => {
            format!("nothing to do; {} skipped", count_of(count, "former user"))
        }
        count => {
            format!("{}; {} skipped", apply::summarize_plan(plan, dry_run), count_of(count, "former user"))
        }
    };
    if args.consent.dry.is_set() || plan.changes.is_empty() {
        session.out.object("plan", &plan, |_| format!("{described_plan}{}", summary(&plan, true)), now)?;
        return Ok(Exit::Ok);
    }
    if session.out.is_text() {
        session.out.text(&described_plan)?;
    }
    if !args.consent.yes {
        confirm(session)?;
    }
    let applied = submit(&configuration, Apply { expect: Some(plan.digest), ..Apply::default() }).await?;
    session.out.object("plan", &applied, |_| summary(&applied, false), now)?;
    Ok(Exit::Ok)
}
