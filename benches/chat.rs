//! Measures whether Slack housekeeping delays pages.
//!
//! `cargo bench --bench chat [-- --binary BINARY]` takes turns between three servers with 200 teams each. The first has
//! no housekeeping. On the others, each team has a topic, a user group and handoff posts. On the second, Slack never
//! responds, and on the third, every team hands off at the start of each round. Latency is the time from sending an
//! event until its webhook page arrives; each incident is also posted to Slack. The benchmark fails if a median ratio
//! to the first server exceeds `RATIO_MAX`.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::process::ExitCode;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::bench::{median, server};
use pd_kit::mocks::{http, slack};
use pd_kit::rig::Rig;
use serde_json::{Value, json};

const TEAMS: usize = 200;
const ROUNDS: usize = 7;
const PAGES_PER_ROUND: usize = 100;
/// This spreads a round over several rounds of housekeeping.
const PAUSE: Duration = Duration::from_millis(30);
const RATIO_MAX: f64 = 1.1;
const LIMIT: Duration = Duration::from_secs(60);

fn main() -> ExitCode {
    let mut accounts = [false, true, true].map(Account::start);
    accounts[1].slack.set_hanging(true);
    let rounds: Vec<[f64; 3]> = (0..ROUNDS).map(|number| round(&mut accounts, number)).collect();
    println!("normal: {:.2} ms", 1e3 * median(rounds.iter().map(|times| times[0]).collect()));
    let mut worst: f64 = 0.0;
    for (account, label) in [(1, "Slack hanging"), (2, "200 handoffs")] {
        let mut ratios: Vec<f64> = rounds.iter().map(|times| times[account] / times[0]).collect();
        ratios.sort_by(f64::total_cmp);
        println!("{label}: {:.2} ({:.2} to {:.2})", ratios[ROUNDS / 2], ratios[0], ratios[ROUNDS - 1]);
        worst = worst.max(ratios[ROUNDS / 2]);
    }
    println!("topics set after handoffs: {}", accounts[2].slack.calls("conversations.setTopic"));
    if worst <= RATIO_MAX { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Returns each server's median latency in seconds.
fn round(accounts: &mut [Account; 3], number: usize) -> [f64; 3] {
    accounts[2].apply(number + 1);
    let mut times: [Vec<f64>; 3] = Default::default();
    for first in 0..PAGES_PER_ROUND {
        // Rotate the order, so that no server always finds the caches warm.
        for account in (first..first + 3).map(|turn| turn % 3) {
            times[account].push(accounts[account].page().as_secs_f64());
            std::thread::sleep(PAUSE);
        }
    }
    times.map(median)
}

struct Account {
    rig: Rig,
    slack: slack::Server,
    receiver: http::Server,
    /// Whether the teams have topics and user groups.
    has_housekeeping: bool,
    pages: usize,
}

impl Account {
    fn start(has_housekeeping: bool) -> Self {
        let (slack, receiver) = (slack::Server::start(), http::Server::start());
        slack.workspace(|workspace| {
            (0..TEAMS).for_each(|team| workspace.add_channel(&channel_id(team), &team.to_string(), ""));
            for name in ["early", "late"] {
                workspace.add_member(name);
            }
        });
        let mut rig = Rig::prepare("");
        if let Some(binary) = std::env::args().skip_while(|argument| argument != "--binary").nth(1) {
            rig.set_program(&binary);
        }
        let config = slack.config(rig.home(), &[("token_file", slack::TOKEN)]);
        rig.configure(&format!("{config}[deliver.webhook]\nallow = '127.0.0.1'"));
        rig.use_terminal();
        rig.up();
        server::page_by_webhook(&rig, &receiver.url());
        let account = Self { rig, slack, receiver, has_housekeeping, pages: 0 };
        account.apply(0);
        account
    }

    /// Applies the teams. A different person is on call in odd and even shifts.
    fn apply(&self, shift: usize) {
        let name = |team: usize| format!("team-{team}");
        let email = |name: &str| format!("{name}@example.org");
        let user = |name| json!({"email": email(name), "name": name, "contact_methods": [{"type": "console", "address": "console"}]});
        let schedule = |team| {
            let users = [email(["early", "late"][shift % 2])];
            let layer =
                json!({"name": "all", "users": users, "rotation_start": "2026-01-05T09:00", "turn": "7d"});
            json!({"name": name(team), "time_zone": "UTC", "layers": [layer]})
        };
        let channel = |team| {
            let mut channel = json!({"name": name(team), "type": "slack", "address": channel_id(team)});
            if self.has_housekeeping {
                channel["on_call"] = json!([name(team)]);
                channel["handoffs"] = json!([name(team)]);
                channel["user_group"] = json!(name(team));
            }
            channel
        };
        let owner = self.rig.get("/users/me").json()["user"]["email"].take();
        let level = json!({"delay": "30m", "targets": [{"user": owner}], "channels": [name(0)]});
        let configuration = json!({
            "users": [user("early"), user("late")],
            "schedules": Value::from_iter((0..TEAMS).map(schedule)),
            "team_channels": Value::from_iter((0..TEAMS).map(channel)),
            "escalation_policies": [{"name": "paged", "levels": [level]}],
            "services": [{"name": "paged", "escalation_policy": "paged", "integrations": [{"name": "Events", "key": routing_key()}]}],
        });
        self.rig.rest("POST", "/configuration", Some(&json!({"configuration": configuration})));
    }

    fn page(&mut self) -> Duration {
        self.pages += 1;
        let event = pd_kit::rig::event(&routing_key(), "trigger", &self.pages.to_string());
        let clock = SystemClock::new();
        assert_eq!(self.rig.post_event(&event).status, 202);
        self.receiver.wait_for_count(self.pages, LIMIT);
        clock.monotonic()
    }
}

fn channel_id(team: usize) -> String {
    format!("C{team:09}")
}

fn routing_key() -> String {
    "c".repeat(32)
}
