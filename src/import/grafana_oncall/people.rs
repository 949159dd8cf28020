//! Translates users and teams.

use std::collections::BTreeSet;

use pd_base::kind::Kind;
use pd_wire::configuration::{Member, Team, User};
use serde_json::Value;

use super::{Account, Database};
use crate::builder::{Builder, Notification};
use crate::json::{given, id, items, number, text};

pub(super) fn people(out: &mut Builder, account: &Account, database: &Database) {
    account.users.iter().for_each(|it| user(out, it, account.rules.of(&it["id"]), database));
    for team in &account.teams {
        let name = out.unique_name(Kind::Team, text(&team["name"]));
        let emails: BTreeSet<_> = members(account, &team["id"]).filter_map(|id| out.emails.get(id)).collect();
        let members = emails
            .into_iter()
            .map(|email| Member { user: email.clone(), role: Some("responder".to_owned()) })
            .collect();
        out.team(id(team), Team { name, members: Some(members), ..Team::default() });
    }
}

pub(super) fn members<'a>(account: &'a Account, team: &'a Value) -> impl Iterator<Item = &'a str> {
    account.users.iter().filter(move |it| items(&it["teams"]).any(|id| id == team)).map(|it| text(&it["id"]))
}

fn user(out: &mut Builder, user: &Value, rules: &[Value], database: &Database) {
    let email = text(&user["email"]).to_lowercase();
    let (phone, mut steps) = (database.phones.get(&email), Vec::new());
    if phone.is_none() && user["is_phone_number_verified"] == true {
        out.skip(&email, "telephone numbers, which only --database gives");
    }
    let has_important = rules.iter().any(|it| it["important"] == true);
    for (urgency, important) in [("high", has_important), ("low", false)] {
        let mut after = 0_u64;
        for rule in rules.iter().filter(|it| (it["important"] == true) == important) {
            let mut notify = |channel, to: Option<&String>| {
                steps.extend(to.map(|to| Notification { urgency, after, channel, address: to.clone() }))
            };
            match text(&rule["type"]) {
                "wait" => after = after.saturating_add(number(&rule["duration"])),
                "notify_by_email" => notify("email", Some(&email)),
                "notify_by_sms" => notify("sms", phone),
                "notify_by_phone_call" => notify("phone", phone),
                _ => out.skip(&email, "notification by chat, webhook or Grafana's app"),
            }
        }
    }
    let role = match text(&user["role"]) {
        "admin" => "admin",
        "editor" => "user",
        _ => "observer",
    };
    let contacts =
        phone.into_iter().flat_map(|phone| ["sms", "phone"].map(|kind| (kind, phone.clone()))).collect();
    let name = database.names.get(&email).map_or(text(&user["username"]), String::as_str).to_owned();
    out.user(
        id(user),
        User {
            email,
            name,
            role: Some(role.to_owned()),
            time_zone: given(&user["timezone"]),
            ..User::default()
        },
        contacts,
        steps,
    );
}
