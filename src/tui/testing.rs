//! Test helpers for simulating key presses and reading screen rows. The tests for the command-line prompts also use
//! these helpers.
#![allow(clippy::unwrap_used, reason = "tests")]

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::buffer::{Buffer, Cell};

use crate::ansi::cells;
use crate::keys::Key;

/// The text of a row, without trailing spaces.
pub fn row(buffer: &Buffer, y: u16) -> String {
    cells(buffer, y).map(Cell::symbol).collect::<String>().trim_end().to_owned()
}

/// Parses a key script into events. Each character is one key press, and named keys are written as `<name>`.
pub fn script(keys: &str) -> Vec<KeyEvent> {
    let mut rest = keys;
    let mut events = Vec::new();
    while let Some(c) = rest.chars().next() {
        let named = rest.strip_prefix('<').and_then(|rest| rest.split_once('>'));
        let (code, ctrl, after) = match named {
            Some((name, after)) => {
                let key = Key::parse(name).unwrap();
                (key.code, key.ctrl, after)
            }
            None => (KeyCode::Char(c), false, &rest[c.len_utf8()..]),
        };
        events.push(KeyEvent::new(code, if ctrl { KeyModifiers::CONTROL } else { KeyModifiers::NONE }));
        rest = after;
    }
    events
}
