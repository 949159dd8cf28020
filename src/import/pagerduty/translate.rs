//! Translates an account to configuration, and lists what cannot be translated.
//!
//! Users, policies and services have the same shape here, so they are added as they are, without the builder's repairs.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::address;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_domain::channel::Channel;
use pd_wire::configuration::{
    ContactMethod, DurationValue, Layer, Level, Member, NotificationRule, Policy, Restriction, Schedule,
    Team, User,
};
use serde_json::{Value, json};

use super::{Account, Names, day_name, schedule_head, schedule_name, services, shifts, team_names};
use crate::builder::{Builder, TARGETS_MAX};
use crate::json::{id, items, number, text, time, verbatim};
use crate::layers::Part;
use crate::{ImportedOverride, SourceSchedule, TranslatedAccount};

/// Roles in a team.
const ROLES: [&str; 3] = ["manager", "responder", "observer"];

/// Translates an account; skips what ended before `now`.
pub fn translate(account: &Account, now: Timestamp) -> TranslatedAccount {
    let mut out = Builder::new(now);
    for list in &account.truncated {
        out.note(list, "the API gives the first 10,000 only");
    }
    for (list, why) in &account.refused {
        out.note(list, &format!("the API refused them: {why}"));
    }
    let (known, missing) = (account.schedules.iter().chain(&account.shift_based), missing_schedules(account));
    let teams = names(&mut out, Kind::Team, "team", &account.teams);
    for (id, name) in names(&mut out, Kind::Schedule, "schedule", known.clone().chain(&missing)) {
        out.name_schedule(id, vec![name]);
    }
    let mut policies = names(&mut out, Kind::Policy, "escalation policy", &account.policies);
    let mut service_names = names(&mut out, Kind::Service, "service", &account.services);
    let grouping = services::grouping_settings(&mut out, &account.grouping);

    // A kind without objects is an empty list in the file, not left out.
    (out.file.teams, out.file.schedules) = (Some(Vec::new()), Some(Vec::new()));
    out.file.users = Some(account.users.iter().map(|given| user(&mut out, given)).collect());
    account.teams.iter().for_each(|given| team(&mut out, given, &teams));
    account.schedules.iter().for_each(|given| schedule(&mut out, given));
    account.shift_based.iter().for_each(|given| shifts::schedule(&mut out, given));
    missing.iter().for_each(|given| empty_schedule(&mut out, given));
    out.file.escalation_policies =
        Some(account.policies.iter().filter_map(|given| policy(&mut out, given, &mut policies)).collect());
    let service = |given| services::service(&mut out, given, &mut service_names, &policies, &grouping);
    out.file.services = Some(account.services.iter().filter_map(service).collect());
    let window = |given| services::window(&mut out, given, &service_names);
    out.file.maintenance_windows = Some(account.windows.iter().filter_map(window).collect());
    overrides(&mut out, account);

    let compared = known.filter_map(|schedule| {
        let names = out.schedule_names(&id(schedule)).to_vec();
        Some(SourceSchedule { names, shifts: shifts::rendered(&out, schedule)?, caveats: Vec::new() })
    });
    TranslatedAccount { schedules: compared.collect(), ..out.finish() }
}

/// Schedules that policies name but the API did not return, each once.
fn missing_schedules(account: &Account) -> Vec<Value> {
    let known = account.schedules.iter().chain(&account.shift_based);
    let mut known: BTreeSet<String> = known.map(id).collect();
    let rules = account.policies.iter().flat_map(|policy| items(&policy["escalation_rules"]));
    let targets = rules.flat_map(|rule| items(&rule["targets"]));
    let named = targets.filter(|it| text(&it["type"]).starts_with("schedule") && it["summary"].is_string());
    named
        .filter(|target| known.insert(id(target)))
        .map(|target| json!({"id": target["id"], "name": target["summary"]}))
        .collect()
}

/// Configuration files refer to objects by name, so each needs one of its own.
fn names<'a>(out: &mut Builder, kind: Kind, noun: &str, all: impl IntoIterator<Item = &'a Value>) -> Names {
    let named = |object: &Value| {
        let wanted = text(&object["name"]).trim();
        let name = out.free_name(kind, wanted);
        if name != wanted {
            let why = format!("there are several of that name; one is called `{name}` here");
            out.note(&format!("{noun} `{wanted}`"), &why);
        }
        (id(object), name)
    };
    all.into_iter().map(named).collect()
}

/// PagerDuty's minutes may have a fraction; whole seconds are kept.
fn minutes(value: &Value) -> DurationValue {
    let seconds = Duration::try_from_secs_f64(value.as_f64().unwrap_or_default() * 60.0).unwrap_or_default();
    DurationValue::Seconds(seconds.as_secs())
}

fn user(out: &mut Builder, user: &Value) -> User {
    let email = text(&user["email"]).to_owned();
    let what = format!("user `{email}`");
    out.emails.insert(id(user), email.clone());
    let mut called = Names::new();
    let mut methods: Vec<ContactMethod> = Vec::new();
    for given in items(&user["contact_methods"]) {
        match contact_method(given) {
            Ok(method) => {
                called.insert(id(given), format!("{} {}", method.kind, method.address));
                if !methods.iter().any(|known| known.kind == method.kind && known.address == method.address) {
                    methods.push(method);
                }
            }
            Err(why) => out.note(&what, &why),
        }
    }
    let mut rules = Vec::new();
    for rule in items(&user["notification_rules"]) {
        match called.get(&id(&rule["contact_method"])) {
            Some(method) => rules.push(NotificationRule {
                urgency: text(&rule["urgency"]).to_owned(),
                contact_method: method.clone(),
                delay: Some(minutes(&rule["start_delay_in_minutes"])),
                ..NotificationRule::default()
            }),
            None => out.note(&what, "a notification rule whose contact method is not carried over"),
        }
    }
    User {
        name: text(&user["name"]).to_owned(),
        role: verbatim(&user["role"]),
        time_zone: verbatim(&user["time_zone"]),
        job_title: verbatim(&user["job_title"]),
        description: verbatim(&user["description"]),
        color: verbatim(&user["color"]),
        contact_methods: Some(methods),
        notification_rules: Some(rules),
        email,
    }
}

fn team(out: &mut Builder, team: &Value, names: &Names) {
    let name = names.get(&id(team)).cloned().unwrap_or_default();
    let what = format!("team `{name}`");
    if team["parent"].is_object() {
        out.note(&what, "that it is within another team");
    }
    let mut members = Vec::new();
    for member in items(&team["members"]) {
        let Some(email) = out.emails.get(&id(&member["user"])).cloned() else {
            out.note(&what, "a member who is not there any more");
            continue;
        };
        let mut role = text(&member["role"]);
        if !ROLES.contains(&role) {
            out.note(&what, &format!("the role `{role}` of {email}, who is an observer here"));
            role = "observer";
        }
        members.push(Member { user: email, role: Some(role.to_owned()) });
    }
    let description = verbatim(&team["description"]);
    out.team(id(team), Team { name, description, members: Some(members), test_before_shift: None });
}

/// An empty schedule, of which only the name is known: it keeps its policies, and their services, valid.
fn empty_schedule(out: &mut Builder, schedule: &Value) {
    let name = schedule_name(out, schedule);
    let why = "the API did not give it; it is made without layers, so nobody is on call by it";
    out.note(&format!("schedule `{name}`"), why);
    out.schedule_part(Schedule { name, time_zone: "UTC".to_owned(), ..Schedule::default() }, Part::default());
}

fn schedule(out: &mut Builder, schedule: &Value) {
    let (name, now) = (schedule_name(out, schedule), out.now);
    let mut layers: Vec<Layer> = items(&schedule["schedule_layers"])
        .filter(|given| time(&given["end"]).is_none_or(|end| end > now))
        .filter_map(|given| layer(out, given, &name))
        .collect();
    // The API lists the highest first.
    layers.reverse();
    let head = schedule_head(out, schedule, name);
    out.schedule_part(head, Part { layers, overrides: Vec::new() });
}

fn layer(out: &mut Builder, layer: &Value, schedule: &str) -> Option<Layer> {
    let name = text(&layer["name"]).to_owned();
    let what = format!("layer `{name}` of schedule `{schedule}`");
    let mut users = Vec::new();
    for member in items(&layer["users"]) {
        match out.emails.get(&id(&member["user"])) {
            Some(email) => users.push(email.clone()),
            None => out.note(&what, "a user who is not there any more"),
        }
    }
    if users.is_empty() {
        out.note(&what, "it has no users");
        return None;
    }
    let restrictions = items(&layer["restrictions"]).map(|hours| Restriction {
        day: day_name(&hours["start_day_of_week"]).filter(|_| hours["type"] == "weekly_restriction"),
        start: text(&hours["start_time_of_day"]).to_owned(),
        duration: DurationValue::Seconds(number(&hours["duration_seconds"])),
    });
    Some(Layer {
        working_days: false,
        rotation_start: text(&layer["rotation_virtual_start"]).to_owned(),
        turn: DurationValue::Seconds(number(&layer["rotation_turn_length_seconds"])),
        start: layer["start"].as_str().map(str::to_owned),
        end: layer["end"].as_str().map(str::to_owned),
        restrictions: restrictions.collect(),
        name,
        users,
    })
}

/// One that is not carried over is removed from `names`.
fn policy(out: &mut Builder, policy: &Value, names: &mut Names) -> Option<Policy> {
    let name = names.get(&id(policy)).cloned().unwrap_or_default();
    let what = format!("escalation policy `{name}`");
    let levels: Vec<_> =
        items(&policy["escalation_rules"]).filter_map(|rule| level(out, rule, &what)).collect();
    if levels.is_empty() {
        out.note(&what, "it has no level that could be carried over");
        names.remove(&id(policy));
        return None;
    }
    Some(Policy {
        description: verbatim(&policy["description"]),
        num_loops: u8::try_from(number(&policy["num_loops"])).unwrap_or_default(),
        hand_off_always: policy["on_call_handoff_notifications"] == "always",
        teams: Some(team_names(out, &policy["teams"], &what)),
        levels,
        name,
    })
}

fn level(out: &mut Builder, rule: &Value, what: &str) -> Option<Level> {
    let mut targets = Vec::new();
    for target in items(&rule["targets"]).map(id) {
        let users = out.user_targets([target.as_str()]);
        let found = if users.is_empty() { out.schedule_targets(&target) } else { users };
        if found.is_empty() {
            out.note(what, "a target that is not there any more");
        }
        targets.extend(found);
    }
    for more in targets.split_off(targets.len().min(TARGETS_MAX)) {
        let named = more.user.or(more.schedule).unwrap_or_default();
        out.note(what, &format!("`{named}`: a level here has at most {TARGETS_MAX} targets"));
    }
    if targets.is_empty() {
        out.note(what, "a level without targets");
        return None;
    }
    let strategy = &rule["escalation_rule_assignment_strategy"];
    Some(Level {
        delay: minutes(&rule["escalation_delay_in_minutes"]),
        targets,
        round_robin: strategy["type"] == "round_robin" || strategy == "round_robin",
        channels: Vec::new(),
    })
}

/// Those of schedules with layers, which come before the others.
fn overrides(out: &mut Builder, account: &Account) {
    let mut found = Vec::new();
    for (schedule, overrides) in account.schedules.iter().zip(&account.overrides) {
        let name = schedule_name(out, schedule);
        for given in overrides {
            match out.emails.get(&id(&given["user"])) {
                Some(email) => found.push(ImportedOverride {
                    schedule: name.clone(),
                    user: email.clone(),
                    start: text(&given["start"]).to_owned(),
                    end: text(&given["end"]).to_owned(),
                }),
                None => {
                    out.note(&format!("an override of schedule `{name}`"), "its user is not there any more")
                }
            }
        }
    }
    out.overrides.splice(..0, found);
}

fn contact_method(method: &Value) -> Result<ContactMethod, String> {
    let given = text(&method["type"]);
    let label = text(&method["label"]).to_owned();
    let kind = match Channel::of_contact_type(given) {
        Some(Channel::Push) => {
            return Err(format!("the push notification `{label}`: it belongs to the vendor's app"));
        }
        Some(channel) => channel.name(),
        None => {
            return Err(format!(
                "the contact method `{label}` of the type {given}: `pd` cannot send that way"
            ));
        }
    };
    let country_code = method["country_code"].as_u64().and_then(|code| u16::try_from(code).ok());
    let given = text(&method["address"]);
    let checked = match kind {
        "email" => address::email(given).map(drop),
        "sms" | "phone" => address::phone(given, country_code).map(drop),
        "webhook" => address::url(given).map(drop),
        _ => Ok(()),
    };
    checked.map_err(|refused| format!("the contact method `{label}`: {refused}"))?;
    Ok(ContactMethod {
        kind: kind.to_owned(),
        label,
        address: given.to_owned(),
        country_code,
        send_short_email: method["send_short_email"].as_bool().unwrap_or_default(),
        secret: None,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use serde_json::json;

    use super::*;

    fn account(team: Value, theirs: Value) -> Account {
        let ann = json!({"id": "U1", "email": "ann@example.org", "name": "Ann"});
        let level =
            json!({"escalation_delay_in_minutes": 5, "targets": [{"id": "U1", "type": "user_reference"}]});
        Account {
            users: vec![ann],
            teams: vec![team, json!({"id": "T2", "name": "WEB"})],
            schedules: vec![json!({"id": "S1", "name": "primary", "time_zone": "UTC", "teams": theirs})],
            overrides: vec![Vec::new()],
            policies: vec![json!({"id": "E1", "name": "p", "escalation_rules": [level], "teams": theirs})],
            ..Account::default()
        }
    }

    #[test]
    fn teams_are_carried_with_their_members_and_what_is_theirs() {
        let member = |user: &str, role: &str| json!({"user": {"id": user}, "role": role});
        let check = |members: Value,
                     theirs: Value,
                     expected: &[(&str, &str)],
                     whose: &[&str],
                     left: &[&str]| {
            let team =
                json!({"id": "T1", "name": "web", "description": "", "parent": null, "members": members});
            let found = translate(&account(team, theirs), Timestamp::EPOCH);
            let teams = found.configuration.teams.unwrap();
            let members = teams[0].members.as_ref().unwrap().iter();
            let members: Vec<_> = members.map(|it| (&*it.user, it.role.as_deref().unwrap())).collect();
            assert_eq!((&*teams[0].name, &teams[0].description, members), ("web", &None, expected.to_vec()));
            let schedules = found.configuration.schedules.unwrap().remove(0).teams.unwrap();
            let whose: Vec<String> = whose.iter().map(|it| (*it).to_owned()).collect();
            let policies = found.configuration.escalation_policies.unwrap().remove(0).teams.unwrap();
            assert_eq!((schedules, policies), (whose.clone(), whose));
            assert_eq!(found.skipped.len(), left.len() + 1, "{:?}", found.skipped);
            for words in left {
                assert!(
                    found.skipped.iter().any(|line| line.contains(words)),
                    "{words}: {:?}",
                    found.skipped
                );
            }
        };
        // The duplicate name is always reported.
        let both = json!([{"id": "T1"}, {"id": "T2"}]);
        let ann = ("ann@example.org", "responder");
        check(json!([member("U1", "responder")]), both, &[ann], &["web", "WEB (2)"], &[]);
        check(json!([]), json!([]), &[], &[], &[]);
        check(
            json!([member("U1", "owner"), member("U9", "manager")]),
            json!([{"id": "T9"}]),
            &[("ann@example.org", "observer")],
            &[],
            &[
                "team `web`: the role `owner` of ann@example.org, who is an observer here",
                "team `web`: a member who is not there any more",
                "schedule `primary`: a team that is not carried over",
                "escalation policy `p`: a team that is not carried over",
            ],
        );
        let within = json!({"id": "T1", "name": "web", "parent": {"id": "T2"}, "members": []});
        let found = translate(&account(within, json!([])), Timestamp::EPOCH);
        assert!(
            found.skipped.iter().any(|it| it == "team `web`: that it is within another team"),
            "{found:?}"
        );
    }
}
