//! A list to choose from, filtered by typing. The prompts of the command line use it, too.

use std::cmp::Reverse;

use crossterm::event::{Event, KeyCode, KeyEvent, KeyModifiers};
use nucleo_matcher::pattern::{CaseMatching, Normalization, Pattern};
use tui_input::Input;
use tui_input::backend::crossterm::EventHandler as _;

use super::filter::fuzzy;

/// Maximum number of characters in an input.
pub(crate) const INPUT_MAX: usize = 200;
/// Rows per page.
const PAGE: isize = 10;

/// A list to choose from, filtered by typing.
#[derive(Clone, Debug)]
pub struct Picker<T> {
    pub input: Input,
    /// Texts that are searched, and the values that they stand for.
    pub choices: Vec<(String, T)>,
    /// Indices of the `choices` that match the input, the best first.
    pub shown: Vec<usize>,
    pub at: usize,
}

impl<T> Picker<T> {
    pub fn new(choices: Vec<(String, T)>) -> Self {
        let mut picker = Self { input: Input::default(), choices, shown: Vec::new(), at: 0 };
        picker.apply_filter();
        picker
    }

    /// Applies the input as a filter.
    pub(crate) fn apply_filter(&mut self) {
        self.at = 0;
        let pattern = Pattern::parse(self.input.value(), CaseMatching::Ignore, Normalization::Smart);
        let score = |(place, (text, _)): (usize, &(String, T))| Some((fuzzy(&pattern, text)?, place));
        let mut found: Vec<_> = self.choices.iter().enumerate().filter_map(score).collect();
        // Equally good matches keep their order.
        found.sort_by_key(|(score, place)| (Reverse(*score), *place));
        self.shown = found.into_iter().map(|(_, place)| place).collect();
    }

    /// Moves the cursor, or edits the input that filters the list.
    pub fn press(&mut self, event: &KeyEvent) {
        let control = event.modifiers.contains(KeyModifiers::CONTROL);
        match event.code {
            KeyCode::Down => self.move_by(1),
            KeyCode::Up => self.move_by(-1),
            KeyCode::Char('n') if control => self.move_by(1),
            KeyCode::Char('p') if control => self.move_by(-1),
            KeyCode::PageDown => self.move_by(PAGE),
            KeyCode::PageUp => self.move_by(-PAGE),
            _ => {
                if edit(&mut self.input, event) {
                    self.apply_filter();
                }
            }
        }
    }

    /// Adds a text to the input.
    pub(crate) fn paste(&mut self, text: &str) {
        paste(&mut self.input, text, INPUT_MAX);
        self.apply_filter();
    }

    pub fn move_by(&mut self, by: isize) {
        self.at = self.at.saturating_add_signed(by).min(self.shown.len().saturating_sub(1));
    }

    pub fn current(&self) -> Option<&(String, T)> {
        self.choices.get(*self.shown.get(self.at)?)
    }

    /// The rows that are visible in a list of this height: whether the cursor is there, the index of the choice, and
    /// the choice.
    pub fn visible(&self, height: usize) -> impl Iterator<Item = (bool, usize, &(String, T))> {
        let rows = self.shown.iter().enumerate().skip((self.at + 1).saturating_sub(height)).take(height);
        rows.filter_map(move |(row, place)| Some((row == self.at, *place, self.choices.get(*place)?)))
    }
}

/// Edits an input with a key; returns whether the text has changed.
pub(crate) fn edit(input: &mut Input, event: &KeyEvent) -> bool {
    edit_up_to(input, event, INPUT_MAX)
}

pub(crate) fn edit_up_to(input: &mut Input, event: &KeyEvent, chars_max: usize) -> bool {
    let inserts = matches!(event.code, KeyCode::Char(_)) && !event.modifiers.contains(KeyModifiers::CONTROL);
    if inserts && input.value().chars().count() >= chars_max {
        return false;
    }
    input.handle_event(&Event::Key(*event)).is_some_and(|changed| changed.value)
}

/// Adds a text at the end of an input.
pub(crate) fn paste(input: &mut Input, text: &str, chars_max: usize) {
    *input = Input::new(input.value().chars().chain(text.chars()).take(chars_max).collect());
}
