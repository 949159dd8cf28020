//! `pd import people`: creates and updates users from a spreadsheet.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::address;
use pd_base::config::nearest;
use pd_base::text::count_of;
use pd_commands::arguments::role_label;
use pd_commands::configuration::apply::{self, Files};
use pd_commands::configuration::export;
use pd_commands::error::{CliError, Exit};
use pd_commands::on_call::effect::Consent;
use pd_commands::on_call::user::create::{add_high_urgency_methods, add_notification_rule, new_user};
use pd_commands::on_call::user::default_role;
use pd_commands::output::escape;
use pd_commands::session::Session;
use pd_commands::time_args::ZoneArgs;
use pd_import::spreadsheet::people::{self, Membership, Person};
use pd_wire::configuration::{Apply, Configuration, Member, Plan, Team, User};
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

    let mut notes = Vec::new();
    let mut configuration =
        merge(current.clone(), &parsed.people, clock.zone_name()?, &default_role, &mut notes)?;
    let mut plan = submit(&configuration, dry_run()).await?;
    // An outdated spreadsheet must not restore access for someone who has since been offboarded.
    let skipped = std::mem::take(&mut plan.former_users);
    if !skipped.is_empty() {
        parsed
            .people
            .retain(|person| skipped.iter().all(|former| !former.eq_ignore_ascii_case(&person.email)));
        notes = skipped.iter().map(|email| explain_skipped(email)).collect();
        configuration = merge(current, &parsed.people, clock.zone_name()?, &default_role, &mut notes)?;
        plan = submit(&configuration, dry_run()).await?;
    }
    print_notes(session, &notes);
    apply::show_notes(session, &plan);
    if configuration.users.iter().flatten().any(|user| user.role.is_none()) {
        default_role::note(session, &default_role);
    }

    let described_plan =
        format!("{}{}", describe_users(&configuration, &plan, &default_role), apply::describe_plan(&plan));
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

fn explain_skipped(email: &str) -> String {
    format!(
        "skipped {email}, who was offboarded or deleted; to give them access again, run `pd user create {email}` first"
    )
}

/// Describes the resulting state of each user who will be created or changed.
fn describe_users(configuration: &Configuration, plan: &Plan, default_role: &str) -> String {
    let changed: BTreeSet<String> = plan.changes.iter().map(|change| change.name.to_lowercase()).collect();
    let mut text = String::new();
    for user in
        configuration.users.iter().flatten().filter(|user| changed.contains(&user.email.to_lowercase()))
    {
        let role = match user.role.as_deref() {
            None => format!("{} (default)", role_label(default_role)),
            Some(role) => role_label(role).to_owned(),
        };
        let zone = user.time_zone.as_deref().unwrap_or("UTC");
        let methods = user.contact_methods.iter().flatten().map(|method| match method.country_code {
            Some(code) => format!("{} +{code} {}", method.kind, method.address),
            None => format!("{} {}", method.kind, method.address),
        });
        let teams = configuration.teams.iter().flatten().filter_map(|team| {
            let member = team.members.iter().flatten().find(|member| member.user == user.email)?;
            Some(format!("{} ({})", team.name, member.role.as_deref().unwrap_or("manager")))
        });
        let lists = [("contact methods", methods.collect::<Vec<_>>()), ("teams", teams.collect())];
        text += &escape(&format!("{}: {}, {role}, {zone}", user.email, user.name));
        for (label, items) in lists.iter().filter(|(_, items)| !items.is_empty()) {
            text += &format!("\n  {label}: {}", escape(&items.join(", ")));
        }
        text.push('\n');
    }
    if text.is_empty() { text } else { text + "\n" }
}

/// Merges the spreadsheet into the current configuration. Returns only the users and teams that the spreadsheet
/// mentions, with their existing settings preserved.
fn merge(
    current: Configuration,
    people: &[Person],
    default_zone: &str,
    default_role: &str,
    notes: &mut Vec<String>,
) -> anyhow::Result<Configuration> {
    let mut known_users: BTreeMap<String, User> =
        current.users.into_iter().flatten().map(|user| (user.email.to_lowercase(), user)).collect();
    let namesakes: BTreeMap<String, String> =
        known_users.values().map(|user| (user.name.to_lowercase(), user.email.clone())).collect();
    let known_teams = current.teams.unwrap_or_default();
    let mut users = Vec::new();
    let mut teams: BTreeMap<String, Team> = BTreeMap::new();
    for person in people {
        let mut user = match known_users.remove(&person.email.to_lowercase()) {
            Some(user) => user,
            None => {
                check_namesake(person, &namesakes, notes)?;
                new_user(&person.email, default_zone)?
            }
        };
        user.name = person.name.clone().unwrap_or(user.name);
        user.role = person.role.clone().or(user.role);
        user.time_zone = person.time_zone.clone().or(user.time_zone);
        user.job_title = person.job_title.clone().or(user.job_title);
        if let Some(phone) = &person.phone {
            add_phone(&mut user, phone, notes);
        }
        if let Some(slack) = &person.slack {
            add_slack(&mut user, slack, notes);
        }
        for Membership { team: name, role } in &person.teams {
            let team = teams.entry(name.to_lowercase()).or_insert_with(|| {
                let known = known_teams.iter().find(|team| team.name.to_lowercase() == name.to_lowercase());
                known.cloned().unwrap_or_else(|| Team { name: name.clone(), ..Team::default() })
            });
            let members = team.members.get_or_insert_default();
            match members.iter_mut().find(|member| member.user == user.email) {
                Some(member) => member.role = role.clone().or(member.role.take()),
                None => {
                    let account_role = user.role.as_deref().unwrap_or(default_role);
                    let role = role.clone().unwrap_or_else(|| team_role(account_role).to_owned());
                    members.push(Member { user: user.email.clone(), role: Some(role) });
                }
            }
        }
        users.push(user);
    }
    let teams = Some(Vec::from_iter(teams.into_values())).filter(|teams| !teams.is_empty());
    Ok(Configuration { users: Some(users), teams, ..Configuration::default() })
}

/// Checks whether a new user has the same name as an existing user, which often indicates a typo in the email
/// address. Fails if the two addresses are similar, and adds a note otherwise. `namesakes` maps each user's
/// lowercase name to their address.
fn check_namesake(
    person: &Person,
    namesakes: &BTreeMap<String, String>,
    notes: &mut Vec<String>,
) -> Result<(), CliError> {
    let Some((name, known)) =
        person.name.as_ref().and_then(|name| Some((name, namesakes.get(&name.to_lowercase())?)))
    else {
        return Ok(());
    };
    let message = format!("{} would be a second user called {name}, next to {known}", person.email);
    if nearest(&person.email, [known.as_str()]).is_some() {
        let hint = format!(
            "correct the address, or if this is another person, run `pd user create {}` first",
            person.email
        );
        return Err(CliError::failed(format!(
            "nothing was imported: {}; {}",
            escape(&message),
            escape(&hint)
        )));
    }
    notes.push(message);
    Ok(())
}

/// Returns a team role that grants no more permissions than the given account role.
fn team_role(role: &str) -> &'static str {
    match role {
        "owner" | "admin" | "user" => "manager",
        "limited_user" => "responder",
        _ => "observer",
    }
}

fn add_slack(user: &mut User, member_id: &str, notes: &mut Vec<String>) {
    match user.contact_methods.iter().flatten().find(|method| method.kind == "slack") {
        None => add_notification_rule(user, "slack", member_id, "high", None),
        Some(known) if known.address == member_id => {}
        Some(_) => notes.push(format!(
            "{} keeps their current Slack ID instead of {member_id}; change it with `pd user contact`",
            user.email
        )),
    }
}

/// Adds a phone number to the user. Existing numbers are kept, because the spreadsheet may be out of date.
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
    add_high_urgency_methods(user, Some(phone), None);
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

/// Replaces any of the user's numbers that differ from `phone` only in the country code. Such a number is assumed
/// to be wrong, and keeping it would page a stranger. Returns whether any number was replaced.
fn correct_country_code(user: &mut User, phone: &str) -> bool {
    let national = |text: &str, country_code| {
        address::phone(text, country_code).ok().map(|parsed| parsed.number.trim_start_matches('0').to_owned())
    };
    let Ok(corrected) = address::phone(phone, None) else { return false };
    let mut is_corrected = false;
    for method in user.contact_methods.iter_mut().flatten() {
        let is_phone = matches!(method.kind.as_str(), "sms" | "phone");
        if is_phone && national(&method.address, method.country_code) == national(phone, None) {
            method.address = corrected.number.clone();
            method.country_code = corrected.country_code;
            is_corrected = true;
        }
    }
    is_corrected
}
