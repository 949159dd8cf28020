//! Translates an account to configuration, and lists what cannot be translated.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;
use std::time::Duration;

use pd_base::address;
use pd_base::time::Timestamp;
use pd_domain::channel::Channel;
use pd_wire::configuration::{
    Configuration, ContactMethod, DurationValue, Layer, Level, Member, NotificationRule, Policy, Restriction,
    Schedule, Target, Team, User,
};
use serde_json::{Value, json};

use super::{Account, DAYS, id, items, services, shifts, text};
use crate::{ImportedOverride, SourceSchedule, TranslatedAccount};

/// Maximum number of targets of a level.
const TARGETS_MAX: usize = 10;
/// Roles in a team.
const ROLES: [&str; 3] = ["manager", "responder", "observer"];

/// Names by id, and what the translation collects.
pub(super) struct Translator {
    pub(super) emails: BTreeMap<String, String>,
    pub(super) teams: BTreeMap<String, String>,
    pub(super) schedules: BTreeMap<String, String>,
    pub(super) policies: BTreeMap<String, String>,
    pub(super) services: BTreeMap<String, String>,
    /// Names of the further schedules that one became, by its id.
    beside: BTreeMap<String, Vec<String>>,
    /// Alert grouping settings by the id of a service.
    pub(super) grouping: BTreeMap<String, Value>,
    pub(super) collected_overrides: Vec<ImportedOverride>,
    pub(super) skipped: Vec<String>,
}

/// Translates an account; skips what ended before `now`.
pub fn translate(account: &Account, now: Timestamp) -> TranslatedAccount {
    let mut left_out = Vec::new();
    for list in &account.truncated {
        left_out.push(format!("{list}: the API gives the first 10,000 only"));
    }
    for (list, why) in &account.refused {
        left_out.push(format!("{list}: the API refused them: {why}"));
    }
    let schedules: Vec<Value> = account
        .schedules
        .iter()
        .chain(&account.shift_based)
        .chain(&missing_schedules(account))
        .cloned()
        .collect();
    let mut it = Translator {
        emails: account.users.iter().map(|user| (id(user), text(&user["email"]).to_owned())).collect(),
        teams: names(&account.teams, "team", &mut left_out),
        schedules: names(&schedules, "schedule", &mut left_out),
        policies: names(&account.policies, "escalation policy", &mut left_out),
        services: names(&account.services, "service", &mut left_out),
        beside: BTreeMap::new(),
        grouping: services::grouping_settings(&account.grouping, &mut left_out),
        collected_overrides: Vec::new(),
        skipped: left_out,
    };
    let users = account.users.iter().map(|user| it.user(user)).collect();
    let teams = account.teams.iter().map(|team| it.team(team)).collect();
    let mut schedules: Vec<Schedule> =
        account.schedules.iter().map(|schedule| it.schedule(schedule, now)).collect();
    for schedule in &account.shift_based {
        schedules.extend(shifts::schedules(&mut it, schedule, now));
    }
    schedules.extend(missing_schedules(account).iter().map(|schedule| it.empty_schedule(schedule)));
    let configuration = Configuration {
        users: Some(users),
        teams: Some(teams),
        schedules: Some(schedules),
        escalation_policies: Some(account.policies.iter().filter_map(|policy| it.policy(policy)).collect()),
        services: Some(account.services.iter().filter_map(|service| it.service(service)).collect()),
        maintenance_windows: Some(account.windows.iter().filter_map(|window| it.window(window)).collect()),
        ..Configuration::default()
    };
    let mut overrides = it.overrides(account);
    overrides.append(&mut it.collected_overrides);
    let schedules = account.schedules.iter().chain(&account.shift_based).filter_map(|schedule| {
        let name = it.schedules.get(&id(schedule))?;
        let names =
            iter::once(name).chain(it.beside.get(&id(schedule)).into_iter().flatten()).cloned().collect();
        Some(SourceSchedule { names, shifts: shifts::rendered(&it, schedule)?, caveats: Vec::new() })
    });
    TranslatedAccount { configuration, overrides, schedules: schedules.collect(), skipped: it.skipped }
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

/// Unique names by id: configuration files refer to resources by name.
fn names(list: &[Value], kind: &str, left_out: &mut Vec<String>) -> BTreeMap<String, String> {
    let mut taken = BTreeSet::new();
    let mut names = BTreeMap::new();
    for item in list {
        let name = text(&item["name"]).trim().to_owned();
        let mut own = name.clone();
        let mut number = 2;
        while !taken.insert(own.to_lowercase()) {
            own = format!("{name} ({number})");
            number += 1;
        }
        if own != name {
            left_out
                .push(format!("{kind} `{name}`: there are several of that name; one is called `{own}` here"));
        }
        names.insert(id(item), own);
    }
    names
}

/// PagerDuty's minutes may have a fraction; whole seconds are kept.
fn minutes(value: &Value) -> DurationValue {
    let seconds = Duration::try_from_secs_f64(value.as_f64().unwrap_or_default() * 60.0).unwrap_or_default();
    DurationValue::Seconds(seconds.as_secs())
}

impl Translator {
    pub(super) fn skip(&mut self, what: &str, why: &str) {
        self.skipped.push(format!("{what}: {why}"));
    }

    fn user(&mut self, user: &Value) -> User {
        let email = text(&user["email"]).to_owned();
        let what = format!("user `{email}`");
        let mut called = BTreeMap::new();
        let mut methods: Vec<ContactMethod> = Vec::new();
        for method in items(&user["contact_methods"]) {
            match contact_method(method) {
                Ok(it) => {
                    called.insert(id(method), format!("{} {}", it.kind, it.address));
                    if !methods.iter().any(|known| (&known.kind, &known.address) == (&it.kind, &it.address)) {
                        methods.push(it);
                    }
                }
                Err(why) => self.skip(&what, &why),
            }
        }
        let mut rules = Vec::new();
        for rule in items(&user["notification_rules"]) {
            let method = text(&rule["contact_method"]["id"]);
            match called.get(method) {
                Some(method) => rules.push(NotificationRule {
                    urgency: text(&rule["urgency"]).to_owned(),
                    contact_method: method.clone(),
                    delay: Some(minutes(&rule["start_delay_in_minutes"])),
                    before: None,
                    on: None,
                }),
                None => self.skip(&what, "a notification rule whose contact method is not carried over"),
            }
        }
        let some = |name: &str| user[name].as_str().filter(|it| !it.is_empty()).map(str::to_owned);
        User {
            name: text(&user["name"]).to_owned(),
            role: some("role"),
            time_zone: some("time_zone"),
            job_title: some("job_title"),
            description: some("description"),
            color: some("color"),
            contact_methods: Some(methods),
            notification_rules: Some(rules),
            email,
        }
    }

    fn team(&mut self, team: &Value) -> Team {
        let name = self.teams.get(&id(team)).cloned().unwrap_or_default();
        let what = format!("team `{name}`");
        if team["parent"].is_object() {
            self.skip(&what, "that it is within another team");
        }
        let mut members: Vec<Member> = Vec::new();
        for member in items(&team["members"]) {
            let Some(email) = self.emails.get(text(&member["user"]["id"])).cloned() else {
                self.skip(&what, "a member who is not there any more");
                continue;
            };
            let role = text(&member["role"]);
            if !ROLES.contains(&role) {
                self.skip(&what, &format!("the role `{role}` of {email}, who is an observer here"));
            }
            let role = if ROLES.contains(&role) { role } else { "observer" };
            members.push(Member { user: email, role: Some(role.to_owned()) });
        }
        Team {
            description: team["description"].as_str().filter(|it| !it.is_empty()).map(str::to_owned),
            members: Some(members),
            name,
            test_before_shift: None,
        }
    }

    /// The names of the teams that something belongs to.
    pub(super) fn teams(&mut self, teams: &Value, what: &str) -> Vec<String> {
        let mut names = Vec::new();
        for team in items(teams) {
            match self.teams.get(text(&team["id"])) {
                Some(name) => names.push(name.clone()),
                None => self.skip(what, "a team that is not carried over"),
            }
        }
        names
    }

    /// A unique name for a further schedule that the one with this id becomes.
    pub(super) fn beside(&mut self, id: &str, name: &str) -> String {
        let taken: BTreeSet<String> = self
            .schedules
            .values()
            .chain(self.beside.values().flatten())
            .map(|it| it.to_lowercase())
            .collect();
        let mut number = 2;
        let mut own = format!("{name} ({number})");
        while taken.contains(&own.to_lowercase()) {
            number += 1;
            own = format!("{name} ({number})");
        }
        self.beside.entry(id.to_owned()).or_default().push(own.clone());
        own
    }

    /// An empty schedule, of which only the name is known: it keeps its policies, and their services, valid.
    fn empty_schedule(&mut self, schedule: &Value) -> Schedule {
        let name = self.schedules.get(&id(schedule)).cloned().unwrap_or_default();
        let why = "the API did not give it; it is made without layers, so nobody is on call by it";
        self.skip(&format!("schedule `{name}`"), why);
        Schedule { name, time_zone: "UTC".to_owned(), ..Schedule::default() }
    }

    fn schedule(&mut self, schedule: &Value, now: Timestamp) -> Schedule {
        let name = self.schedules.get(&id(schedule)).cloned().unwrap_or_default();
        let mut layers: Vec<Layer> = items(&schedule["schedule_layers"])
            .filter(|layer| layer["end"].as_str().and_then(Timestamp::parse).is_none_or(|end| end > now))
            .filter_map(|layer| self.layer(layer, &name))
            .collect();
        // The API lists the highest first.
        layers.reverse();
        Schedule {
            description: schedule["description"].as_str().filter(|it| !it.is_empty()).map(str::to_owned),
            time_zone: text(&schedule["time_zone"]).to_owned(),
            teams: Some(self.teams(&schedule["teams"], &format!("schedule `{name}`"))),
            layers,
            name,
        }
    }

    fn layer(&mut self, layer: &Value, schedule: &str) -> Option<Layer> {
        let name = text(&layer["name"]).to_owned();
        let what = format!("layer `{name}` of schedule `{schedule}`");
        let mut users = Vec::new();
        for member in items(&layer["users"]) {
            match self.emails.get(text(&member["user"]["id"])) {
                Some(email) => users.push(email.clone()),
                None => self.skip(&what, "a user who is not there any more"),
            }
        }
        if users.is_empty() {
            self.skip(&what, "it has no users");
            return None;
        }
        let restrictions = items(&layer["restrictions"]).map(|it| {
            let day = it["start_day_of_week"].as_u64().filter(|_| text(&it["type"]) == "weekly_restriction");
            let day = day.and_then(|day| DAYS.get(usize::try_from(day).ok()?.checked_sub(1)?));
            Restriction {
                day: day.map(|day| (*day).to_owned()),
                start: text(&it["start_time_of_day"]).to_owned(),
                duration: DurationValue::Seconds(it["duration_seconds"].as_u64().unwrap_or_default()),
            }
        });
        Some(Layer {
            working_days: false,
            rotation_start: text(&layer["rotation_virtual_start"]).to_owned(),
            turn: DurationValue::Seconds(layer["rotation_turn_length_seconds"].as_u64().unwrap_or_default()),
            start: layer["start"].as_str().map(str::to_owned),
            end: layer["end"].as_str().map(str::to_owned),
            restrictions: restrictions.collect(),
            name,
            users,
        })
    }

    fn policy(&mut self, policy: &Value) -> Option<Policy> {
        let name = self.policies.get(&id(policy)).cloned().unwrap_or_default();
        let what = format!("escalation policy `{name}`");
        let mut levels = Vec::new();
        for rule in items(&policy["escalation_rules"]) {
            let mut targets = Vec::new();
            for target in items(&rule["targets"]) {
                let key = text(&target["id"]);
                match (self.emails.get(key), self.schedules.get(key)) {
                    (Some(email), _) => targets.push(Target { user: Some(email.clone()), schedule: None }),
                    (_, Some(name)) => {
                        let all = iter::once(name).chain(self.beside.get(key).into_iter().flatten());
                        targets.extend(all.map(|it| Target { user: None, schedule: Some(it.clone()) }));
                    }
                    (None, None) => self.skip(&what, "a target that is not there any more"),
                }
            }
            for more in targets.split_off(targets.len().min(TARGETS_MAX)) {
                let named = more.user.or(more.schedule).unwrap_or_default();
                self.skip(&what, &format!("`{named}`: a level here has at most {TARGETS_MAX} targets"));
            }
            if targets.is_empty() {
                self.skip(&what, "a level without targets");
                continue;
            }
            let strategy = &rule["escalation_rule_assignment_strategy"];
            let strategy = strategy["type"].as_str().or(strategy.as_str());
            levels.push(Level {
                delay: minutes(&rule["escalation_delay_in_minutes"]),
                targets,
                round_robin: strategy == Some("round_robin"),
                channels: Vec::new(),
            });
        }
        if levels.is_empty() {
            self.skip(&what, "it has no level that could be carried over");
            self.policies.remove(&id(policy));
            return None;
        }
        Some(Policy {
            description: policy["description"].as_str().filter(|it| !it.is_empty()).map(str::to_owned),
            num_loops: policy["num_loops"].as_u64().and_then(|n| u8::try_from(n).ok()).unwrap_or_default(),
            hand_off_always: text(&policy["on_call_handoff_notifications"]) == "always",
            teams: Some(self.teams(&policy["teams"], &what)),
            levels,
            name,
        })
    }

    fn overrides(&mut self, account: &Account) -> Vec<ImportedOverride> {
        let mut covers = Vec::new();
        for (schedule, overrides) in account.schedules.iter().zip(&account.overrides) {
            let name = self.schedules.get(&id(schedule)).cloned().unwrap_or_default();
            for it in overrides {
                match self.emails.get(text(&it["user"]["id"])) {
                    Some(email) => covers.push(ImportedOverride {
                        schedule: name.clone(),
                        user: email.clone(),
                        start: text(&it["start"]).to_owned(),
                        end: text(&it["end"]).to_owned(),
                    }),
                    None => self
                        .skip(&format!("an override of schedule `{name}`"), "its user is not there any more"),
                }
            }
        }
        covers
    }

    fn service(&mut self, service: &Value) -> Option<pd_wire::configuration::Service> {
        services::service(self, service)
    }

    fn window(&mut self, window: &Value) -> Option<pd_wire::configuration::Window> {
        services::window(self, window)
    }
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
