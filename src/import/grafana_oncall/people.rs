//! Translates users and teams.

use std::collections::BTreeSet;

use pd_base::kind::Kind;
use pd_wire::configuration::{Member, Team, User};

use super::{Account, Database};
use crate::builder::{Builder, Notification};
use crate::field::{Field, id, items, non_blank, number, text};

const ROLES: [(&str, &str); 4] =
    [("admin", "admin"), ("editor", "user"), ("viewer", "observer"), ("none", "observer")];

pub(super) fn people(out: &mut Builder, account: &Account, database: Option<&Database>) {
    account.users.iter().for_each(|entry| user(out, entry, account.rules.get(&entry["id"]), database));
    for team in &account.teams {
        let name = out.unique_name(Kind::Team, text(&team["name"]));
        let emails: BTreeSet<_> = members(account, &team["id"]).filter_map(|id| out.emails.get(id)).collect();
        let members = emails
            .into_iter()
            .map(|email| Member { user: email.clone(), role: Some("responder".to_owned()) })
            .collect();
        // Grafana OnCall sends nothing to a team's email address.
        team.ignore(&["id", "grafana_id", "email", "avatar_url"]);
        out.list_unread("teams", &name, team);
        out.team(id(team), Team { name, members: Some(members), ..Team::default() });
    }
}

pub(super) fn members<'a>(account: &'a Account, team: &'a Field) -> impl Iterator<Item = &'a str> {
    let is_member = move |user: &&Field| items(&user["teams"]).any(|id| id == text(team));
    account.users.iter().filter(is_member).map(|user| text(&user["id"]))
}

/// Returns the users with the viewer role. Grafana OnCall notifies a viewer only if they have an extra permission,
/// and the API does not show who has that permission.
pub(super) fn viewers(account: &Account) -> impl Iterator<Item = &Field> {
    account.users.iter().filter(|user| user["role"].one_of(&ROLES) == Some("observer"))
}

fn user(out: &mut Builder, user: &Field, rules: &[Field], database: Option<&Database>) {
    let email = text(&user["email"]).to_lowercase();
    let phone = database.and_then(|database| database.phones.get(&email));
    if user["is_phone_number_verified"] == true && phone.is_none() {
        out.skip(&email, "phone numbers (importing them requires --database)");
    }
    let steps = notifications(out, &email, phone, rules);
    let contacts =
        phone.into_iter().flat_map(|phone| ["sms", "phone"].map(|kind| (kind, phone.clone()))).collect();
    let name = database.and_then(|database| database.names.get(&email));
    let translated = User {
        name: name.map_or(text(&user["username"]), String::as_str).to_owned(),
        email,
        role: Some(user["role"].one_of(&ROLES).unwrap_or("observer").to_owned()),
        time_zone: non_blank(&user["timezone"]),
        ..User::default()
    };
    // `slack` can be ignored, because rules that notify through Slack are reported separately.
    user.ignore(&["id", "grafana_id", "slack", "teams"]);
    out.list_unread("users", &translated.email, user);
    out.user(id(user), translated, contacts, steps);
}

fn notifications(
    out: &mut Builder,
    email: &str,
    phone: Option<&String>,
    rules: &[Field],
) -> Vec<Notification> {
    let has_important = rules.iter().any(|rule| rule["important"] == true);
    let mut steps = Vec::new();
    for (urgency, important) in [("high", has_important), ("low", false)] {
        let mut after = 0_u64;
        for rule in rules.iter().filter(|rule| (rule["important"] == true) == important) {
            let mut notify = |channel, to: Option<&str>| {
                steps.extend(to.map(|to| Notification { urgency, after, channel, address: to.to_owned() }))
            };
            match text(&rule["type"]) {
                "wait" => after = after.saturating_add(number(&rule["duration"])),
                "notify_by_email" => notify("email", Some(email)),
                "notify_by_sms" => notify("sms", phone.map(String::as_str)),
                "notify_by_phone_call" => notify("phone", phone.map(String::as_str)),
                _ => out.skip(email, "notifications by chat, webhook or the Grafana mobile app"),
            }
            rule.ignore(&["id", "position"]);
            out.list_unread("notification rules", email, rule);
        }
    }
    steps
}
