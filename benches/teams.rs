//! Measures what team permissions cost with 1,000 teams and 10,000 users.
//!
//! `cargo bench --bench teams [-- --before BINARY] [--after BINARY]` takes turns between three servers: the `--before`
//! binary, the `--after` binary with the same configuration, and the `--after` binary with every team protected. The
//! caller is a manager of one team, because admins skip the checks. The benchmark fails if a median ratio to the first
//! server exceeds `RATIO_MAX`.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::process::{Command, ExitCode};

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::bench::{median, server};
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;
use serde_json::{Value, json};

const TEAMS: usize = 1_000;
const MEMBERS: usize = 10;
const INCIDENTS: usize = 200;
const ROUNDS: usize = 7;
const RATIO_MAX: f64 = 1.2;

#[derive(Clone, Copy, Debug)]
enum Case {
    Get(&'static str),
    RenameIncident,
    EditService,
    /// A command line, in which `TEXT` differs on every run.
    Run(&'static str),
}

const CASES: [Case; 19] = [
    Case::Get("/incidents?limit=100"),
    Case::Get("/services?limit=100"),
    Case::Get("/services?limit=100&include[]=integrations"),
    Case::Get("/escalation_policies?limit=100"),
    Case::Get("/schedules?limit=100"),
    Case::Get("/users?limit=100"),
    Case::Get("/teams?limit=100"),
    Case::Get("/oncalls?limit=100"),
    Case::RenameIncident,
    Case::EditService,
    Case::Run("list"),
    Case::Run("service list"),
    Case::Run("team list"),
    Case::Run("user list"),
    Case::Run("oncall"),
    Case::Run("check"),
    Case::Run("ack 1"),
    Case::Run("note 1 TEXT"),
    Case::Run("policy set team-0 --description TEXT"),
];

fn main() -> ExitCode {
    let mut accounts = [
        Account::start("--before", None),
        Account::start("--after", None),
        Account::start("--after", Some("observer")),
    ];
    let mut worst: f64 = 0.0;
    for case in CASES {
        let rounds: Vec<[f64; 3]> = (0..ROUNDS).map(|_| round(&mut accounts, case)).collect();
        print!("{case:?}: {:.2} ms", 1e3 * median(rounds.iter().map(|times| times[0]).collect()));
        for (server, label) in [(1, "unprotected"), (2, "protected")] {
            let mut ratios: Vec<f64> = rounds.iter().map(|times| times[server] / times[0]).collect();
            ratios.sort_by(f64::total_cmp);
            print!("; {label} {:.2} ({:.2} to {:.2})", ratios[ROUNDS / 2], ratios[0], ratios[ROUNDS - 1]);
            worst = worst.max(ratios[ROUNDS / 2]);
        }
        println!();
    }
    if worst <= RATIO_MAX { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Returns each server's median time in seconds.
fn round(accounts: &mut [Account; 3], case: Case) -> [f64; 3] {
    let mut connections =
        accounts.each_ref().map(|account| Connection::open(&account.rig.context().address).unwrap());
    let repetitions = if matches!(case, Case::Run(_)) { 3 } else { 30 };
    let mut times: [Vec<f64>; 3] = Default::default();
    for first in 0..repetitions {
        // Rotate the order, so that no server always finds the caches warm.
        for server in (first..first + 3).map(|turn| turn % 3) {
            let clock = SystemClock::new();
            accounts[server].perform(case, &mut connections[server]);
            times[server].push(clock.monotonic().as_secs_f64());
        }
    }
    times.map(median)
}

struct Account {
    rig: Rig,
    binary: String,
    token: String,
    service: String,
    runs: usize,
}

impl Account {
    fn start(option: &str, default_role: Option<&str>) -> Self {
        let binary = std::env::args().skip_while(|argument| argument != option).nth(1);
        let binary = binary.unwrap_or_else(|| env!("CARGO_BIN_EXE_pd").to_owned());
        let mut rig = Rig::prepare("");
        rig.set_program(&binary);
        rig.use_terminal();
        rig.up();
        rig.rest("POST", "/configuration", Some(&json!({"configuration": configuration(default_role)})));
        for team in 0..INCIDENTS {
            rig.post_event(&pd_kit::rig::event(&routing_key(team), "trigger", "disk"));
        }
        server::settle(&rig);
        let user = rig.get(&format!("/users?query={}", email(1))).json()["users"][0]["id"].take();
        let request = json!({"token": {"label": "manager", "user": {"id": user}}});
        let token =
            rig.rest("POST", "/tokens", Some(&request))["token"]["token"].as_str().unwrap().to_owned();
        let service =
            rig.get("/incidents/1").json()["incident"]["service"]["id"].as_str().unwrap().to_owned();
        Self { rig, binary, token, service, runs: 0 }
    }

    fn perform(&mut self, case: Case, connection: &mut Connection) {
        self.runs += 1;
        let text = format!("run-{}", self.runs);
        let (method, path, body) = match case {
            Case::Get(path) => ("GET", path.to_owned(), None),
            Case::RenameIncident => {
                ("PUT", "/incidents/1".to_owned(), Some(json!({"incident": {"title": text}})))
            }
            Case::EditService => (
                "PUT",
                format!("/services/{}", self.service),
                Some(json!({"service": {"description": text}})),
            ),
            Case::Run(line) => return self.run(&line.replace("TEXT", &text)),
        };
        let body = body.map(|body| body.to_string().into_bytes());
        let response = connection.request(method, &path, &self.token, body.as_deref()).unwrap();
        assert_eq!(response.status, 200, "{response}");
    }

    fn run(&self, line: &str) {
        let output = Command::new(&self.binary)
            .args(line.split(' '))
            .env_clear()
            .env("HOME", self.rig.home())
            .env("PD_URL", self.rig.url())
            .env("PD_TOKEN", &self.token)
            .output()
            .unwrap();
        assert!(output.status.success(), "pd {line}: {}", String::from_utf8_lossy(&output.stderr));
    }
}

fn email(user: usize) -> String {
    format!("user{user}@example.org")
}

fn routing_key(team: usize) -> String {
    pd_api::sha256_hex(&team.to_string())[..32].to_owned()
}

fn configuration(default_role: Option<&str>) -> Value {
    let name = |team: usize| format!("team-{team}");
    let members = |team: usize| (team * MEMBERS..(team + 1) * MEMBERS).map(email);
    let user = |n| json!({"email": email(n), "name": format!("User {n}"), "contact_methods": [{"type": "console", "address": "console"}]});
    let team = |n| {
        let mut team = json!({"name": name(n), "members": Value::from_iter(members(n).map(|user| json!({"user": user})))});
        if let Some(role) = default_role {
            team["default_role"] = role.into();
        }
        team
    };
    let schedule = |n| {
        let users = Value::from_iter(members(n));
        let layer =
            json!({"name": "all", "users": users, "rotation_start": "2026-01-05T09:00", "turn": "7d"});
        json!({"name": name(n), "time_zone": "UTC", "teams": [name(n)], "layers": [layer]})
    };
    let policy = |n| {
        let level = json!({"delay": "30m", "targets": [{"schedule": name(n)}]});
        json!({"name": name(n), "teams": [name(n)], "levels": [level]})
    };
    let service = |n| {
        let integration = json!({"name": "Events", "key": routing_key(n)});
        json!({"name": name(n), "escalation_policy": name(n), "integrations": [integration]})
    };
    json!({
        "users": Value::from_iter((0..TEAMS * MEMBERS).map(user)),
        "teams": Value::from_iter((0..TEAMS).map(team)),
        "schedules": Value::from_iter((0..TEAMS).map(schedule)),
        "escalation_policies": Value::from_iter((0..TEAMS).map(policy)),
        "services": Value::from_iter((0..TEAMS).map(service)),
    })
}
