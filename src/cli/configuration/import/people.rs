//! `pd import people`: creates and updates users from a spreadsheet.

use std::collections::BTreeMap;

use pd_base::address;
use pd_import::spreadsheet::people::{self, Person};
use pd_wire::configuration::{Apply, Configuration, Member, Plan, Team, User};
use pd_wire::endpoints::APPLY;

use super::spreadsheet::{Source, confirm, print_notes};
use crate::configuration::apply::{self, Files};
use crate::configuration::export;
use crate::error::Exit;
use crate::on_call::effect::Consent;
use crate::on_call::user::create::{add_wakers, new_user};
use crate::session::Session;
use crate::time_args::ZoneArgs;

const EXAMPLES: &str = "\
Examples:
  $ pd import people people.csv --dry-run
  $ pd import people staff.xlsx --sheet Platform --country-code 44 --zone Europe/London";

/// Import users from a CSV or xlsx file
///
/// Requires the column Email, and also reads Name, Phone, Time zone, Role, Title and Team. New users are set up as by
/// `pd user create`, with --zone as their default time zone. Empty cells change nothing, and nothing is removed. The
/// import is safe to repeat.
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
    let read = people::read(&args.source.bytes()?, &args.source.table_options(), args.country_code);
    let mut read = read.map_err(|problems| args.source.rejection(&problems))?;
    let client = session.client().await?;
    let now = session.now();
    let current = export::current(&client).await?;
    let configuration = merge(current, &read.people, args.zone.clock(now)?.zone_name()?, &mut read.notes)?;
    print_notes(session, &read.notes);

    let files = Files::from_configuration(configuration);
    // Users who are not in the spreadsheet are of no concern here.
    let submit = async |how| {
        anyhow::Ok(Plan { unnamed: Vec::new(), ..apply::submit(&client, APPLY, &files, how).await? })
    };
    let plan = submit(Apply { dry_run: true, ..Apply::default() }).await?;
    if args.consent.dry.is_set() || plan.changes.is_empty() {
        apply::show(session, &plan, true, now)?;
        return Ok(Exit::Ok);
    }
    if session.out.is_text() {
        session.out.text(&apply::describe_plan(&plan))?;
    }
    if !args.consent.yes {
        confirm(session)?;
    }
    let done = submit(Apply { expect: Some(plan.digest), ..Apply::default() }).await?;
    session.out.object("plan", &done, |_| apply::summarize_plan(&done, false), now)?;
    Ok(Exit::Ok)
}

/// The users and teams of the file, with everything that they already have.
fn merge(
    current: Configuration,
    people: &[Person],
    default_zone: &str,
    notes: &mut Vec<String>,
) -> anyhow::Result<Configuration> {
    let mut known_users: BTreeMap<String, User> =
        current.users.into_iter().flatten().map(|user| (user.email.to_lowercase(), user)).collect();
    let known_teams = current.teams.unwrap_or_default();
    let mut users = Vec::new();
    let mut teams: BTreeMap<String, Team> = BTreeMap::new();
    for person in people {
        let mut user = match known_users.remove(&person.email.to_lowercase()) {
            Some(user) => user,
            None => new_user(&person.email, default_zone)?,
        };
        user.name = person.name.clone().unwrap_or(user.name);
        user.role = person.role.clone().or(user.role);
        user.time_zone = person.time_zone.clone().or(user.time_zone);
        user.job_title = person.job_title.clone().or(user.job_title);
        if let Some(phone) = &person.phone {
            add_phone(&mut user, phone, notes);
        }
        for name in &person.teams {
            let team = teams.entry(name.to_lowercase()).or_insert_with(|| {
                let known = known_teams.iter().find(|team| team.name.to_lowercase() == name.to_lowercase());
                known.cloned().unwrap_or_else(|| Team { name: name.clone(), ..Team::default() })
            });
            let members = team.members.get_or_insert_default();
            if !members.iter().any(|member| member.user == user.email) {
                members.push(Member { user: user.email.clone(), role: None });
            }
        }
        users.push(user);
    }
    let teams = Some(Vec::from_iter(teams.into_values())).filter(|teams| !teams.is_empty());
    Ok(Configuration { users: Some(users), teams, ..Configuration::default() })
}

/// A number that the user already has stays, because it may be newer than the spreadsheet.
fn add_phone(user: &mut User, phone: &str, notes: &mut Vec<String>) {
    let methods = user.contact_methods.as_deref().unwrap_or_default();
    let known_count = methods.len();
    let numbers: Vec<Option<String>> = methods
        .iter()
        .filter(|method| matches!(method.kind.as_str(), "sms" | "phone"))
        .map(|method| address::phone(&method.address, method.country_code).ok()?.international())
        .collect();
    if numbers.iter().any(|number| number.as_deref() == Some(phone)) {
        return;
    }
    if correct_country_code(user, phone) {
        return;
    }
    add_wakers(user, Some(phone), None);
    if !numbers.is_empty() {
        // Existing rules refer to contact methods by label, so labels must stay unique.
        for method in user.contact_methods.iter_mut().flatten().skip(known_count) {
            method.label = format!("{} {}", method.kind, known_count + 1);
        }
        notes.push(format!(
            "{} also keeps their previous phone number; remove it with `pd user contact remove`",
            user.email
        ));
    }
}

/// Replaces the numbers that differ from `phone` only in their country code, so that a stranger is not paged as well.
fn correct_country_code(user: &mut User, phone: &str) -> bool {
    let national = |text: &str, country_code| {
        address::phone(text, country_code).ok().map(|parsed| parsed.number.trim_start_matches('0').to_owned())
    };
    let Ok(wanted) = address::phone(phone, None) else { return false };
    let mut is_corrected = false;
    for method in user.contact_methods.iter_mut().flatten() {
        let is_phone = matches!(method.kind.as_str(), "sms" | "phone");
        if is_phone && national(&method.address, method.country_code) == national(phone, None) {
            (method.address, method.country_code) = (wanted.number.clone(), wanted.country_code);
            is_corrected = true;
        }
    }
    is_corrected
}
