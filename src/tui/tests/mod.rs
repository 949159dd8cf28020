//! Feeds keys and events to the model, and checks the screen.
#![allow(clippy::unwrap_used, reason = "tests")]

mod actions;
mod coordination;
mod lists;
mod looks;
mod offline;
mod random_input;
mod response;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use jiff::tz::TimeZone;
use pd_base::time::Timestamp;
use pd_client::stream::Change;
use pd_wire::stream::Hello;
use pd_wire::tolerant;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::buffer::Buffer;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::message::{Command, Message, Outcome, Receipt};
use super::model::data::LogLine;
use super::model::form::{Choice, ChoiceKind};
use super::model::read::Reference;
use super::model::{Incident, Model, Overlay, QueuedAction, Settings};
pub(crate) use super::testing::{row, script};
use super::update::update;
use super::view::view;

/// The time at which each test starts, 2026-01-05T12:01:00Z.
const NOW: Timestamp = Timestamp::from_millis(1_767_614_460_000);

/// A simulated user session.
struct Harness {
    model: Model,
    /// Commands that the test has not checked yet.
    commands: Vec<Command>,
}

impl Harness {
    /// Creates a session that has not connected yet.
    fn empty(width: u16, height: u16) -> Self {
        let settings = Settings { server: "prod".to_owned(), zone: TimeZone::UTC, ..Settings::default() };
        let mut tui = Self { model: Model::new(settings, NOW), commands: Vec::new() };
        tui.send(Message::Resize(width, height));
        tui
    }

    /// Creates a connected session with a few incidents.
    fn new(width: u16, height: u16) -> Self {
        let mut tui = Self::empty(width, height);
        tui.send_hello(false);
        for value in sample_incidents() {
            tui.change(event("incident", &value));
        }
        tui.change(event("oncalls", &oncalls()));
        tui.change(event("services", &services()));
        tui.change(event("traffic", &json!({"events": (0..60).collect::<Vec<u64>>()})));
        tui.change(Change::Synced);
        tui
    }

    fn send_hello(&mut self, resumed: bool) {
        self.change(Change::Hello(Hello {
            version: "0.1.0".into(),
            node: "a".into(),
            at: NOW.to_iso(),
            resumed,
            user: Some(json!({"id": "PANN", "name": "ann"})),
            may_act: true,
        }));
    }

    fn send(&mut self, message: Message) {
        self.commands.extend(update(&mut self.model, message));
    }

    fn change(&mut self, change: Change) {
        self.send(Message::Change(change));
        // The event loop sends a tick before each frame.
        self.send(Message::Tick(self.model.now));
    }

    /// Advances the clock.
    fn wait(&mut self, seconds: u64) {
        let later = self.model.now.plus(std::time::Duration::from_secs(seconds));
        self.send(Message::Tick(later));
    }

    /// Presses keys. Each character is one key press, and named keys are written as `<name>`.
    fn press(&mut self, keys: &str) -> &mut Self {
        for key in script(keys) {
            self.send(Message::Key(key));
        }
        self
    }

    /// Returns the actions that were sent since the last call.
    fn actions(&mut self) -> Vec<QueuedAction> {
        let commands = std::mem::take(&mut self.commands);
        commands
            .into_iter()
            .filter_map(|command| if let Command::SendAction(action) = command { Some(action) } else { None })
            .collect()
    }

    /// Simulates the server returning these choices for the open chooser.
    fn offer(&mut self, choices: &[(ChoiceKind, &str)]) -> &mut Self {
        let Some(Overlay::Choose(chooser)) = &self.model.overlay else { panic!("{}", self.screen()) };
        let kinds = chooser.purpose.kinds();
        assert!(self.commands.contains(&Command::Choices(kinds)));
        let choices = choices.iter().map(|(kind, name)| Choice::new(*kind, named(name))).collect();
        self.send(Message::Choices { kinds, result: Ok(choices) });
        self
    }

    /// Simulates a successful response to an action. The response contains the target incidents, copied unchanged
    /// from the model.
    fn confirm(&mut self, action: &QueuedAction) {
        let incidents =
            action.targets.iter().filter_map(|target| self.model.data.incidents.get(&target.number));
        let receipt = Receipt::Incidents(incidents.cloned().collect());
        self.send(Message::ActionResult { ticket: action.ticket, outcome: Outcome::Done(receipt) });
    }

    fn buffer(&self) -> Buffer {
        draw(&self.model)
    }

    /// Returns the text on the screen, without trailing spaces.
    fn screen(&self) -> String {
        buffer_text(&self.buffer())
    }

    fn assert_shows(&self, text: &str) {
        assert!(self.screen().contains(text), "expected {text:?} on screen:\n{}", self.screen());
    }

    fn assert_not_shown(&self, text: &str) {
        assert!(!self.screen().contains(text), "unexpected {text:?} on screen:\n{}", self.screen());
    }

    /// Returns the incident numbers in the list, in order.
    fn listed(&self) -> Vec<u64> {
        self.model.list.rows.clone()
    }
}

fn named(name: &str) -> Reference {
    Reference { id: format!("P{}", name.to_uppercase()), name: name.to_owned() }
}

fn read(value: &Value) -> Incident {
    Incident::read(&wire(&value["incident"]), None).unwrap()
}

/// Builds a change stream event as the server would send it.
pub(super) fn event(name: &str, data: &Value) -> Change {
    Change::parse(name, &data.to_string()).unwrap()
}

pub(super) fn wire<T: DeserializeOwned>(json: &Value) -> T {
    tolerant::read(json).unwrap()
}

pub(super) fn draw(model: &Model) -> Buffer {
    let mut terminal = Terminal::new(TestBackend::new(model.width, model.height)).unwrap();
    terminal.draw(|frame| view(model, frame)).unwrap();
    terminal.backend().buffer().clone()
}

fn buffer_text(buffer: &Buffer) -> String {
    (0..buffer.area.height).map(|y| row(buffer, y)).collect::<Vec<_>>().join("\n")
}

/// An incident that is `age` minutes old.
fn incident(
    number: u64,
    status: &str,
    urgency: &str,
    title: &str,
    service: &str,
    assignee: &str,
    age: u64,
) -> Value {
    let at = NOW.minus(std::time::Duration::from_secs(age * 60)).to_iso();
    let user = json!({"id": format!("P{}", assignee.to_uppercase()), "summary": assignee});
    let assignments = if assignee.is_empty() || status == "resolved" {
        json!([])
    } else {
        json!([{"at": at, "assignee": user}])
    };
    let acknowledgements =
        if status == "acknowledged" { json!([{"at": at, "acknowledger": user}]) } else { json!([]) };
    json!({"incident": {
        "id": format!("Q{number:013}"),
        "incident_number": number,
        "title": title,
        "status": status,
        "urgency": urgency,
        "created_at": at,
        "last_status_change_at": at,
        "service": {"id": "PSVC", "summary": service},
        "escalation_policy": {"id": "PPOL", "summary": "default"},
        "current_escalation_level": 1,
        "assignments": assignments,
        "acknowledgements": acknowledgements,
        "alert_counts": {"all": number, "triggered": 1, "resolved": 0},
        "html_url": format!("https://pd.example.com/i/{number}"),
        "incident_key": format!("key-{number}"),
        "pending_actions": [{"type": "escalate", "at": NOW.plus(std::time::Duration::from_secs(600)).to_iso()}],
    }})
}

fn sample_incidents() -> Vec<Value> {
    vec![
        incident(1, "triggered", "high", "disk full on db-1", "database", "ann", 90),
        incident(2, "acknowledged", "high", "replica lag is 40s", "database", "bob", 60),
        incident(3, "triggered", "low", "certificate expires in 9 days", "web", "ann", 45),
        incident(4, "triggered", "high", "checkout is returning 500s", "shop", "carol", 12),
        incident(5, "triggered", "high", "队列 backlog growing, 訂單 delayed", "queue", "", 3),
    ]
}

fn oncalls() -> Value {
    let one = |policy: &str, level: u64, user: &str| {
        json!({
            "escalation_policy": {"id": "PPOL", "summary": policy},
            "escalation_level": level,
            "schedule": {"id": "PSCH", "summary": "primary"},
            "user": {"id": "PANN", "summary": user},
            "start": "2026-01-05T08:00:00Z",
            "end": "2026-01-05T20:00:00Z",
        })
    };
    json!({"oncalls": [one("default", 1, "ann"), one("default", 2, "bob"), one("shop", 1, "carol")]})
}

fn services() -> Value {
    let one = |name: &str, status: &str| {
        json!({
            "id": format!("P{name}"),
            "name": name,
            "status": status,
            "escalation_policy": {"id": "PPOL", "summary": "default"},
        })
    };
    json!({"services": [one("database", "critical"), one("web", "warning"), one("mail", "active")]})
}

/// Builds a timeline entry for an incident, dated `ago` seconds in the past.
fn entry(number: u64, n: u64, kind: &str, summary: &str, ago: u64) -> Value {
    json!({"log_entry": {
        "id": format!("R{number:06}{n:07}"),
        "type": format!("{kind}_log_entry"),
        "summary": summary,
        "created_at": NOW.minus(std::time::Duration::from_secs(ago)).to_iso(),
        "agent": {"id": "PANN", "summary": "ann"},
        "incident": {"id": format!("Q{number:013}"), "summary": format!("[#{number}] x")},
        "service": {"id": "PSVC", "summary": "database"},
        "channel": {"type": "api"},
    }})
}

fn sample_timeline(number: u64) -> Vec<LogLine> {
    [
        entry(number, 1, "trigger", "triggered by an event of the database", 720),
        entry(number, 2, "assign", "escalated to level 1 of default: assigned to ann", 719),
        entry(number, 3, "notify", "Notified ann by email", 700),
    ]
    .iter()
    .filter_map(|entry| LogLine::read(&wire(&entry["log_entry"])))
    .collect()
}
