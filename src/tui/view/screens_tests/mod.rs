//! Tests for every screen except the incident list. They render each screen at three sizes and drive it with key
//! presses.

#![allow(clippy::unwrap_used, reason = "tests")]

mod nodes;
mod notifications;
mod oncall;
mod rate;
mod services;

use pd_base::time::Timestamp;
use pd_client::stream::Change;
use pd_wire::stream::Hello;
use ratatui::buffer::Buffer;
use serde_json::{Value, json};

use super::layout;
use crate::message::{Command, Message};
use crate::model::{ConnectionState, Model, Screen, Settings};
use crate::tests::{draw, event, row, script, wire};
use crate::theme::{Theme, ThemeName};
use crate::update::update;

/// The current time in these tests: early on a Monday morning.
const NOW: &str = "2026-01-05T03:12:44Z";

fn at(text: &str) -> Timestamp {
    Timestamp::parse(text).unwrap()
}

#[test]
fn warning_banner_is_shown_until_a_responder_is_reached() {
    let mut model = model(Screen::Nodes);
    for unreached in [true, false] {
        let incident =
            json!({"id": "Q1", "incident_number": 1, "status": "triggered", "unreached": unreached});
        apply_change(&mut model, Change::Incident(Box::new(pd_client::Typed::read(incident).unwrap())));
        assert_eq!(
            screen_text(&mut model, 80, 24).contains("nobody has been reached for 1 incident"),
            unreached
        );
    }
}

/// Returns a model that is connected as ann and has no data.
fn model(screen: Screen) -> Model {
    let mut model = Model::new(Settings::default(), at(NOW));
    let user = Some(json!({"id": "UANN", "summary": "ann"}));
    let hello = Hello { user, may_act: true, ..Hello::default() };
    apply_change(&mut model, Change::Hello(hello));
    apply_change(&mut model, Change::Synced);
    model.screen = screen;
    model
}

fn apply_change(model: &mut Model, change: Change) -> Vec<Command> {
    let mut commands = update(model, Message::Change(change));
    // The event loop sends a tick before each frame.
    let now = model.now;
    commands.extend(update(model, Message::Tick(now)));
    commands
}

/// Presses a sequence of keys, written as plain characters or as key names in `<…>`.
fn press(model: &mut Model, keys: &str) -> Vec<Command> {
    script(keys).into_iter().flat_map(|key| update(model, Message::Key(key))).collect()
}

fn buffer(model: &mut Model, width: u16, height: u16) -> Buffer {
    update(model, Message::Resize(width, height));
    draw(model)
}

/// The text between the header and the status line.
fn body(model: &mut Model, width: u16, height: u16) -> String {
    let buffer = buffer(model, width, height);
    let area = layout::of(model).body;
    let rows: Vec<_> = (area.y..area.y + area.height).map(|y| row(&buffer, y)).collect();
    rows.join("\n").trim_end().to_owned()
}

/// The text of the whole screen.
fn screen_text(model: &mut Model, width: u16, height: u16) -> String {
    let buffer = buffer(model, width, height);
    (0..height).map(|y| row(&buffer, y)).collect::<Vec<_>>().join("\n")
}

fn reference(id: &str, name: &str) -> Value {
    json!({"id": id, "summary": name})
}

fn incident(number: u64, service: &str, status: &str, created_at: &str) -> Change {
    event(
        "incident",
        &json!({"incident": {
            "id": format!("Q{number}"), "incident_number": number, "title": format!("title {number}"),
            "status": status, "urgency": "high", "created_at": created_at,
            "service": reference(service, &service.to_lowercase()),
        }}),
    )
}

#[test]
fn every_screen_renders_at_every_size_in_every_theme() {
    for &screen in Screen::ALL {
        for (name, icons, is_online) in
            ThemeName::ALL.iter().flat_map(|name| [(*name, true, true), (*name, false, false)])
        {
            let mut model = model(screen);
            oncall::fill(&mut model);
            services::fill(&mut model);
            notifications::fill(&mut model);
            rate::fill(&mut model);
            nodes::fill(&mut model);
            model.settings.theme = Theme::of(name);
            model.settings.icons = icons;
            if !is_online {
                let retry_at = model.now;
                model.connection =
                    ConnectionState::Offline { since: model.now, retry_at, reason: "gone".to_owned() };
            }
            for width in [1, 5, 19, 20, 21, 39, 40, 41, 59, 60, 80, 100, 119, 120, 160, 250] {
                for height in [1, 4, 5, 6, 8, 12, 15, 24, 50] {
                    let buffer = buffer(&mut model, width, height);
                    // With icons off, the only non-ASCII characters come from names and truncation marks.
                    let text: String = buffer.content.iter().map(|cell| cell.symbol()).collect();
                    let is_allowed = |c: char| c.is_ascii() || "漢字仮名…·–\u{fffd}".contains(c);
                    assert!(icons || text.chars().all(is_allowed), "{screen:?} {width}x{height}: {text}");
                    assert!(!text.contains('\u{1b}'));
                }
            }
        }
    }
}

#[test]
fn themes_do_not_change_text() {
    for &screen in Screen::ALL {
        let mut model = model(screen);
        oncall::fill(&mut model);
        services::fill(&mut model);
        notifications::fill(&mut model);
        nodes::fill(&mut model);
        let mut drawn = ThemeName::ALL.iter().map(|name| {
            model.settings.theme = Theme::of(*name);
            body(&mut model, 80, 24)
        });
        let first = drawn.next();
        assert!(drawn.all(|text| Some(text) == first), "{screen:?}");
    }
}
