//! A list of choices that the user filters by typing. The command-line prompts also use this list.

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
    /// Each choice's searchable label and its value.
    pub choices: Vec<(String, T)>,
    /// Indices of the `choices` that match the input, best match first.
    pub shown: Vec<usize>,
    pub at: usize,
}

impl<T> Picker<T> {
    pub fn new(choices: Vec<(String, T)>) -> Self {
        let mut picker = Self { input: Input::default(), choices, shown: Vec::new(), at: 0 };
        picker.apply_filter();
        picker
    }

    /// Filters the choices by the current input and moves the cursor to the best match.
    pub(crate) fn apply_filter(&mut self) {
        self.at = 0;
        let pattern = Pattern::parse(self.input.value(), CaseMatching::Ignore, Normalization::Smart);
        let score = |(index, (text, _)): (usize, &(String, T))| Some((fuzzy(&pattern, text)?, index));
        let mut found: Vec<_> = self.choices.iter().enumerate().filter_map(score).collect();
        // Choices with the same score keep their original order.
        found.sort_by_key(|(score, index)| (Reverse(*score), *index));
        self.shown = found.into_iter().map(|(_, index)| index).collect();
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

    /// Appends pasted text to the input.
    pub(crate) fn paste(&mut self, text: &str) {
        paste(&mut self.input, text, INPUT_MAX);
        self.apply_filter();
    }

    pub fn move_by(&mut self, delta: isize) {
        self.at = self.at.saturating_add_signed(delta).min(self.shown.len().saturating_sub(1));
    }

    pub fn current(&self) -> Option<&(String, T)> {
        self.choices.get(*self.shown.get(self.at)?)
    }

    /// Returns the rows that are visible in a list of the given height, each as
    /// `(is_under_cursor, choice_index, choice)`.
    pub fn visible(&self, height: usize) -> impl Iterator<Item = (bool, usize, &(String, T))> {
        let rows = self.shown.iter().enumerate().skip((self.at + 1).saturating_sub(height)).take(height);
        rows.filter_map(move |(row, index)| Some((row == self.at, *index, self.choices.get(*index)?)))
    }
}

/// Applies a key press to `input`. Returns whether the text changed.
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

/// Appends `text` to `input`, up to a total of `chars_max` characters.
pub(crate) fn paste(input: &mut Input, text: &str, chars_max: usize) {
    *input = Input::new(input.value().chars().chain(text.chars()).take(chars_max).collect());
}
