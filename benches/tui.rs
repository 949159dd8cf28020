//! Measures the terminal UI's frame time and its model's memory use with 10,000 incidents. A frame consists of
//! handling a key press, updating the model, and drawing the changes.
//!
//! `cargo bench --bench tui` prints the times in milliseconds. It fails if the 99th percentile exceeds 8 ms per
//! frame, or if memory use exceeds 60 MB.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]
#![allow(clippy::cast_precision_loss, reason = "figures for people")]

use std::process::ExitCode;
use std::time::Duration;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use pd_client::stream::Change;
use pd_tui::message::Message;
use pd_tui::model::{Model, Settings};
use pd_tui::update::update;
use pd_tui::view::view;
use pd_wire::stream::Hello;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use serde_json::json;

/// The allocator that `pd` uses. Filtering is mostly memory-bound, so the heap layout affects the result.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const INCIDENTS: u64 = 10_000;
const FRAME_MAX: Duration = Duration::from_millis(8);
const MEMORY_MAX_MB: f64 = 60.0;
const NOW: Timestamp = Timestamp::from_millis(1_767_614_460_000);

fn main() -> ExitCode {
    let clock = SystemClock::new();
    let before = resident_mb();
    let mut model = Model::new(Settings::default(), NOW);
    let started = clock.monotonic();
    fill(&mut model);
    let filled = clock.monotonic() - started;
    let memory = resident_mb() - before;
    println!("10,000 incidents come in: {:.0} ms", millis(filled));
    println!("memory: {memory:.1} MB for them, {:.1} MB in all", resident_mb());
    let mut worst = Duration::ZERO;
    for (width, height) in [(80, 24), (160, 50), (300, 100)] {
        update(&mut model, Message::Resize(width, height));
        let mut frames = frames(&mut model, &clock);
        frames.sort();
        let p99 = frames[frames.len() * 99 / 100];
        println!(
            "{width}x{height}: {:.2} ms a frame, 1 in 100 {:.2}, at most {:.2}",
            millis(frames[frames.len() / 2]),
            millis(p99),
            millis(frames[frames.len() - 1])
        );
        worst = worst.max(p99);
    }
    if worst > FRAME_MAX || resident_mb() > MEMORY_MAX_MB {
        println!("too much: at most 8 ms and {MEMORY_MAX_MB} MB are promised");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

fn fill(model: &mut Model) {
    let user = Some(json!({"id": "P1A2B3C"}));
    let hello = Hello { may_act: true, user, at: NOW.to_iso(), ..Hello::default() };
    update(model, Message::Change(Change::Hello(hello)));
    for number in 1..=INCIDENTS {
        update(model, Message::Change(incident(number, "triggered")));
    }
    update(model, Message::Change(Change::Synced));
}

/// Returns the time of each frame while a user navigates and types a filter during an alert storm. An incident
/// changes before every key press.
fn frames(model: &mut Model, clock: &SystemClock) -> Vec<Duration> {
    let mut terminal = Terminal::new(TestBackend::new(model.width, model.height)).unwrap();
    let mut frame_times = Vec::new();
    let keys: Vec<char> =
        "jjjjkjjjGggjjj jjvjjjjv/host-77\nS/\njjSSSSjMjM".chars().cycle().take(400).collect();
    for (n, key) in keys.into_iter().enumerate() {
        let code = if key == '\n' { KeyCode::Enter } else { KeyCode::Char(key) };
        let started = clock.monotonic();
        let changed =
            incident(n as u64 * 17 % INCIDENTS + 1, if n % 2 == 0 { "acknowledged" } else { "triggered" });
        update(model, Message::Change(changed));
        update(model, Message::Key(KeyEvent::new(code, KeyModifiers::NONE)));
        update(model, Message::Tick(NOW));
        terminal.draw(|frame| view(model, frame)).unwrap();
        frame_times.push(clock.monotonic() - started);
    }
    frame_times
}

fn incident(number: u64, status: &str) -> Change {
    let user = json!({"id": "P1A2B3C", "type": "user_reference", "summary": "ann of the database team"});
    let data = json!({"incident": {
        "id": format!("Q{number:013}"),
        "incident_number": number,
        "title": format!("disk on host-{number}.example.com has been {}% full for 10 minutes", number % 100),
        "status": status,
        "urgency": if number.is_multiple_of(3) { "low" } else { "high" },
        "priority": {"id": "PPRI123", "name": format!("P{}", number % 5 + 1)},
        "involved_user_ids": ["P1A2B3C"],
        "created_at": NOW.to_iso(),
        "last_status_change_at": NOW.to_iso(),
        "service": {"id": "PSVC123", "summary": format!("service {}", number % 40)},
        "escalation_policy": {"id": "PPOL123", "summary": "default"},
        "current_escalation_level": 1,
        "assignments": [{"at": NOW.to_iso(), "assignee": user}],
        "alert_counts": {"all": 3, "triggered": 2, "resolved": 1},
        "html_url": format!("https://pd.example.com/i/{number}?s=0123456789abcdef"),
        "incident_key": format!("host-{number}/disk"),
        "pending_actions": [{"type": "escalate", "at": NOW.to_iso()}],
    }});
    Change::parse("incident", &data.to_string()).unwrap()
}

/// The resident memory of this process.
fn resident_mb() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kilobytes = line.and_then(|line| line.trim().split(' ').next()?.parse::<f64>().ok());
    kilobytes.unwrap_or(0.0) / 1024.0
}
