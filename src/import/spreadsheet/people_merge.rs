//! Merges the people in a spreadsheet into the existing users and teams.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::address;
use pd_base::config::nearest;
use pd_wire::configuration::{Configuration, Member, Plan, Team, User};
use pd_wire::rest::user::role_label;

use super::people::{Membership, Person};

/// Removes the people whom a plan lists as former users, and returns a note for each. An outdated spreadsheet must not
/// restore access for someone who has since been offboarded.
pub fn skip_former_users(people: &mut Vec<Person>, former_users: &[String]) -> Vec<String> {
    people.retain(|person| former_users.iter().all(|former| !former.eq_ignore_ascii_case(&person.email)));
    former_users.iter().map(|email| explain_skipped(email)).collect()
}

fn explain_skipped(email: &str) -> String {
    format!(
        "skipped {email}, who was offboarded or deleted; to give them access again, run `pd user create {email}` first"
    )
}

/// Describes the resulting state of each user who will be created or changed, as lines of text.
pub fn describe_users(configuration: &Configuration, plan: &Plan, default_role: &str) -> Vec<String> {
    let changed: BTreeSet<String> = plan.changes.iter().map(|change| change.name.to_lowercase()).collect();
    let mut lines = Vec::new();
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
        lines.push(format!("{}: {}, {role}, {zone}", user.email, user.name));
        for (label, items) in lists.iter().filter(|(_, items)| !items.is_empty()) {
            lines.push(format!("  {label}: {}", items.join(", ")));
        }
    }
    lines
}

/// Merges the spreadsheet into the current configuration. Returns only the users and teams that the spreadsheet
/// mentions, with their existing settings preserved.
///
/// # Errors
/// Fails if a new user looks like a misspelling of an existing one.
pub fn merge(
    current: Configuration,
    people: &[Person],
    default_zone: &str,
    default_role: &str,
    notes: &mut Vec<String>,
) -> Result<Configuration, String> {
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
                User::paged_by_email(&person.email, default_zone)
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
) -> Result<(), String> {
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
        return Err(format!("nothing was imported: {message}; {hint}"));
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
        None => user.add_notification_rule("slack", member_id, "high", None),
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
    user.add_high_urgency_methods(Some(phone), None);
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
