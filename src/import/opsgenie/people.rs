//! Translates users and teams.

use pd_base::kind::Kind;
use pd_wire::configuration::{Member, Team, User};
use serde_json::Value;

use super::delay;
use crate::builder::{Builder, Notification};
use crate::json::{given, id, items, number, text};

pub(super) fn user(out: &mut Builder, user: &Value) {
    let email = text(&user["username"]);
    if user["blocked"] == true {
        return out.skip(email, "blocked users");
    }
    let role = match &*text(&user["role"]["name"]).to_lowercase() {
        "owner" => "owner",
        "admin" => "admin",
        "user" => "user",
        "stakeholder" => "observer",
        // An observer who is paged could not acknowledge.
        _ => {
            out.skip(email, "roles of your own; these users are responders here");
            "limited_user"
        }
    };
    if items(&user["contacts"]).any(|it| it["method"] == "mobile") {
        out.skip(email, "Opsgenie's app");
    }
    let rules: Vec<_> = items(&user["rules"]).collect();
    let is_special =
        |it: &Value| it["timeRestriction"].is_object() || conditions(it).any(|it| !is_priority(it));
    if rules.iter().any(|it| is_special(it) || it["repeat"]["enabled"] == true) {
        out.skip(email, "hours, repeats and conditions of notification rules");
    }
    let mut steps = Vec::new();
    for (urgency, priority) in [("high", "P1"), ("low", "P5")] {
        let fits = |it: &&&Value| {
            is_special(it)
                || conditions(it).next().is_none()
                || conditions(it).any(|it| (it["expectedValue"] == priority) != (it["not"] == true))
        };
        let rule = rules.iter().filter(fits).min_by_key(|it| (is_special(it), number(&it["order"])));
        for step in rule.into_iter().flat_map(|it| items(&it["steps"])).filter(|it| it["enabled"] != false) {
            steps.extend(contact(&step["contact"]).map(|(channel, address)| Notification {
                urgency,
                after: delay(&step["sendAfter"]),
                channel,
                address,
            }));
        }
    }
    let contacts =
        items(&user["contacts"]).filter(|it| it["status"]["enabled"] != false).filter_map(contact).collect();
    let head = User {
        email: email.to_owned(),
        name: text(&user["fullName"]).to_owned(),
        role: Some(role.to_owned()),
        time_zone: given(&user["timeZone"]),
        ..User::default()
    };
    out.user(id(user), head, contacts, steps);
}

fn conditions(rule: &Value) -> impl Iterator<Item = &Value> {
    items(&rule["criteria"]["conditions"]).filter(|_| rule["criteria"]["type"] != "match-all")
}

fn is_priority(condition: &Value) -> bool {
    condition["field"] == "priority" && condition["operation"] == "equals"
}

/// Numbers are written `49-3012345`.
fn contact(it: &Value) -> Option<(&'static str, String)> {
    let number = || format!("+{}", text(&it["to"]).replace(['-', '+'], ""));
    match text(&it["method"]) {
        "email" => Some(("email", text(&it["to"]).to_owned())),
        "sms" => Some(("sms", number())),
        "voice" => Some(("phone", number())),
        _ => None,
    }
}

pub(super) fn team(out: &mut Builder, team: &Value) {
    let name = out.unique_name(Kind::Team, text(&team["name"]));
    let member = |it: &Value| {
        let role = if it["role"] == "admin" { "manager" } else { "responder" };
        Some(Member { user: out.emails.get(&id(&it["user"]))?.clone(), role: Some(role.to_owned()) })
    };
    let members = Some(items(&team["members"]).filter_map(member).collect());
    out.team(
        id(team),
        Team { name, description: given(&team["description"]), members, test_before_shift: None },
    );
}
