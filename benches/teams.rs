//! Measures what team permissions cost with 1,000 teams and 10,000 users.
//!
//! `cargo bench --bench teams [-- --before BINARY] [--after BINARY]` sends the same requests alternately to a server
//! whose teams are unprotected, and to one whose teams are all protected. The caller is a manager of one team, because
//! admins skip the checks. The benchmark fails if a median ratio exceeds `RATIO_MAX`.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::process::ExitCode;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::bench::{median, server};
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;
use serde_json::{Value, json};

const TEAMS: usize = 1_000;
const MEMBERS: usize = 10;
const INCIDENTS: usize = 200;
const ROUNDS: usize = 7;
const REQUESTS_PER_ROUND: usize = 20;
const RATIO_MAX: f64 = 1.2;

struct Account {
    connection: Connection,
    token: String,
    service: String,
    _rig: Rig,
}

fn main() -> ExitCode {
    let mut accounts = [start("--before", None), start("--after", Some("observer"))].map(connect);
    let mut is_within_bound = true;
    for request in [
        "GET /incidents?limit=100",
        "GET /services?limit=100",
        "GET /services?limit=100&include[]=integrations",
        "GET /escalation_policies?limit=100",
        "GET /schedules?limit=100",
        "GET /users?limit=100",
        "GET /teams?limit=100",
        "GET /oncalls?limit=100",
        "PUT /incidents/1",
        "PUT /services/ID",
    ] {
        let rounds: Vec<[f64; 2]> = (0..ROUNDS).map(|_| round(&mut accounts, request)).collect();
        let mut ratios: Vec<f64> = rounds.iter().map(|[before, after]| after / before).collect();
        ratios.sort_by(f64::total_cmp);
        let ratio = ratios[ROUNDS / 2];
        let millis = 1e3 * median(rounds.iter().map(|[before, _]| *before).collect());
        println!(
            "{request}: {ratio:.2} ({:.2} to {:.2}) times {millis:.2} ms",
            ratios[0],
            ratios[ROUNDS - 1]
        );
        is_within_bound &= ratio <= RATIO_MAX;
    }
    if is_within_bound { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Returns each server's median response time in seconds.
fn round(accounts: &mut [Account; 2], request: &str) -> [f64; 2] {
    let (method, path) = request.split_once(' ').unwrap();
    let mut times = [Vec::new(), Vec::new()];
    for n in 0..REQUESTS_PER_ROUND {
        let kind = if path.starts_with("/services") { "service" } else { "incident" };
        let field = if kind == "service" { "description" } else { "title" };
        let body = (method == "PUT").then(|| json!({kind: {field: n.to_string()}}).to_string().into_bytes());
        for (account, times) in accounts.iter_mut().zip(&mut times) {
            let path = path.replace("ID", &account.service);
            let clock = SystemClock::new();
            let response =
                account.connection.request(method, &path, &account.token, body.as_deref()).unwrap();
            times.push(clock.monotonic().as_secs_f64());
            assert_eq!(response.status, 200, "{response}");
        }
    }
    times.map(median)
}

fn start(option: &str, default_role: Option<&str>) -> Rig {
    let mut rig = Rig::prepare("");
    if let Some(binary) = std::env::args().skip_while(|argument| argument != option).nth(1) {
        rig.set_program(&binary);
    }
    rig.use_terminal();
    rig.up();
    rig.rest("POST", "/configuration", Some(&json!({"configuration": configuration(default_role)})));
    for team in 0..INCIDENTS {
        rig.post_event(&pd_kit::rig::event(&routing_key(team), "trigger", "disk"));
    }
    server::settle(&rig);
    rig
}

fn connect(rig: Rig) -> Account {
    let user = rig.get(&format!("/users?query={}", email(1))).json()["users"][0]["id"].take();
    let token =
        rig.rest("POST", "/tokens", Some(&json!({"token": {"label": "manager", "user": {"id": user}}})));
    Account {
        connection: Connection::open(&rig.context().address).unwrap(),
        token: token["token"]["token"].as_str().unwrap().to_owned(),
        service: rig.get("/incidents/1").json()["incident"]["service"]["id"].as_str().unwrap().to_owned(),
        _rig: rig,
    }
}

fn email(user: usize) -> String {
    format!("user{user}@example.org")
}

fn routing_key(team: usize) -> String {
    pd_api::sha256_hex(&team.to_string())[..32].to_owned()
}

fn configuration(default_role: Option<&str>) -> Value {
    let name = |team: usize| format!("team {team}");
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
