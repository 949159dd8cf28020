//! A team of twelve in two time zones, its configuration, and the changes that it makes over time.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_kit::mocks::pushover;
use pd_kit::rig::rng::Rng;
use serde_json::{Value, json};

use crate::calendar::Change;
use crate::server::Server;

pub(crate) const SERVICES: [&str; 6] = ["checkout", "search", "accounts", "database", "network", "batch"];
pub(crate) const HEARTBEAT_KEY: &str = "50a4beef000000000000000000000000";
const ZONES: [&str; 2] = ["Europe/Berlin", "America/Los_Angeles"];
/// Each has a schedule and an escalation policy of the same name.
const SQUADS: [&str; 2] = ["product", "platform"];
/// The last level of every policy. Managers are in no rotation.
const MANAGERS: [Person; 2] = [Person(0), Person(1)];
/// The installation's first user, who is the last resort and is paged for the server's own problems.
const ADMIN: Person = Person(999);
const PEOPLE: usize = 12;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Person(usize);

impl Person {
    pub(crate) fn phone(self) -> String {
        format!("+4917012345{:03}", self.0)
    }

    fn email(self) -> String {
        format!("person{}@example.com", self.0)
    }

    fn push_key(self) -> String {
        pushover::key(&format!("person{}x", self.0))
    }

    fn zone(self) -> &'static str {
        ZONES[self.0 % 2]
    }

    fn squad(self) -> &'static str {
        SQUADS[self.0 / 2 % 2]
    }

    fn configuration(self) -> Value {
        json!({
            "email": self.email(), "name": format!("Person {}", self.0), "time_zone": self.zone(),
            "contact_methods": [
                {"type": "pushover", "address": self.push_key()},
                {"type": "sms", "address": self.phone()},
                {"type": "email", "address": self.email()},
            ],
            "notification_rules": [
                {"urgency": "high", "contact_method": "pushover"},
                {"urgency": "high", "contact_method": "email"},
                {"urgency": "high", "contact_method": "sms", "delay": "5m"},
                {"urgency": "low", "contact_method": "email"},
            ],
        })
    }
}

struct Account {
    id: String,
    token: String,
}

pub(crate) struct Team {
    members: BTreeMap<Person, Account>,
    by_address: BTreeMap<String, Person>,
    next_person: Person,
    policy_edits: usize,
}

impl Team {
    pub(crate) fn set_up(server: &Server) -> Self {
        let mut team = Self {
            members: BTreeMap::new(),
            by_address: BTreeMap::new(),
            next_person: Person(0),
            policy_edits: 0,
        };
        for _ in 0..PEOPLE {
            team.add_member(server);
        }
        team.apply(server);
        let admin = server.rig.rest("GET", "/users/me", None)["user"].take();
        let mut settings = ADMIN.configuration();
        settings["email"] = admin["email"].clone();
        server.rig.apply(&json!({"users": [settings]}));
        team.add_addresses(ADMIN);
        team
    }

    /// Returns the person who has this address, unless they have left.
    pub(crate) fn person_at(&self, address: &str) -> Option<Person> {
        self.by_address.get(address).copied()
    }

    /// Returns the person's API token, or `None` if they are not a member.
    pub(crate) fn token(&self, person: Person) -> Option<&str> {
        self.members.get(&person).map(|account| account.token.as_str())
    }

    pub(crate) fn change(&mut self, change: Change, server: &Server, rng: &mut Rng) {
        match change {
            Change::Override => return self.add_override(server, rng),
            Change::PolicyEdit => self.policy_edits += 1,
            Change::Join => self.add_member(server),
            Change::Leave => self.offboard_longest_serving(server),
        }
        self.apply(server);
    }

    fn responders(&self) -> impl Iterator<Item = Person> {
        self.members.keys().copied().filter(|person| !MANAGERS.contains(person))
    }

    fn add_member(&mut self, server: &Server) {
        let person = self.next_person;
        self.next_person.0 += 1;
        let rig = &server.rig;
        rig.apply(&json!({"users": [person.configuration()]}));
        let id = rig.list(&format!("/users?query={}", person.email()), "users")[0]["id"].take();
        let request = json!({"token": {"label": "laptop", "user": {"id": id}}});
        let token = rig.rest("POST", "/tokens", Some(&request))["token"]["token"].take();
        let account =
            Account { id: id.as_str().unwrap().to_owned(), token: token.as_str().unwrap().to_owned() };
        self.members.insert(person, account);
        self.add_addresses(person);
    }

    fn add_addresses(&mut self, person: Person) {
        for address in [person.email(), person.phone(), person.push_key()] {
            self.by_address.insert(address, person);
        }
    }

    fn offboard_longest_serving(&mut self, server: &Server) {
        let leaver = self.responders().next().unwrap();
        let account = self.members.remove(&leaver).unwrap();
        self.by_address.retain(|_, person| *person != leaver);
        let successor = &self.members[&self.responders().last().unwrap()];
        let request = json!({"offboarding": {"to": {"id": successor.id}}});
        server.rig.rest("POST", &format!("/users/{}/offboarding", account.id), Some(&request));
    }

    fn add_override(&self, server: &Server, rng: &mut Rng) {
        let responders: Vec<_> = self.responders().collect();
        let person = responders[rng.below(responders.len() as u64) as usize];
        let schedules = server.rig.list(&format!("/schedules?query={}", person.squad()), "schedules");
        let start = server.now().plus(Duration::from_hours(1 + rng.below(24)));
        let end = start.plus(Duration::from_hours(4 + rng.below(20)));
        let request = json!({"override": {
            "start": start.to_iso(), "end": end.to_iso(), "user": {"id": self.members[&person].id},
        }});
        let path = format!("/schedules/{}/overrides", schedules[0]["id"].as_str().unwrap());
        server.rig.rest("POST", &path, Some(&request));
    }

    fn apply(&self, server: &Server) {
        let members: Value = self.members.keys().map(|person| json!({"user": person.email()})).collect();
        let service = |(index, name): (usize, &&str)| {
            json!({
                "name": name, "escalation_policy": SQUADS[index * SQUADS.len() / SERVICES.len()],
                "urgency": "severity_based", "integrations": [{"name": "events", "key": routing_key(index)}],
            })
        };
        server.rig.apply(&json!({
            "teams": [{"name": "operations", "members": members}],
            "schedules": SQUADS.map(|squad| self.schedule(squad)),
            "escalation_policies": [self.policy(SQUADS[0], SQUADS[1]), self.policy(SQUADS[1], SQUADS[0])],
            "services": SERVICES.iter().enumerate().map(service).collect::<Value>(),
            "heartbeats": [{"name": "monitoring", "service": "batch", "period": "2h", "key": HEARTBEAT_KEY}],
        }));
    }

    /// Follows the sun: the first zone has the nights that the second zone's day does not cover.
    fn schedule(&self, squad: &str) -> Value {
        let mut layers = ZONES.map(|zone| {
            let people = self.responders().filter(|person| person.squad() == squad && person.zone() == zone);
            json!({
                "name": zone, "time_zone": zone, "users": people.map(Person::email).collect::<Value>(),
                "rotation_start": "2026-01-05T09:00", "turn": "7d",
            })
        });
        layers[1]["restrictions"] = json!([{"start": "09:00", "duration": "12h"}]);
        json!({"name": squad, "time_zone": ZONES[0], "teams": ["operations"], "layers": layers})
    }

    fn policy(&self, squad: &str, backup_squad: &str) -> Value {
        let delay = ["15m", "20m", "25m"][self.policy_edits % 3];
        let manager = MANAGERS[self.policy_edits % MANAGERS.len()];
        json!({"name": squad, "teams": ["operations"], "num_loops": 1, "levels": [
            {"delay": delay, "targets": [{"schedule": squad}]},
            {"delay": delay, "targets": [{"schedule": backup_squad}]},
            {"delay": "30m", "targets": [{"user": manager.email()}]},
        ]})
    }
}

pub(crate) fn routing_key(service: usize) -> String {
    format!("50a4{service:028}")
}
