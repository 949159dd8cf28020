//! Collects the problems in a file, so that they can all be reported together.

use std::fmt;

/// Maximum number of problems to list. Further problems are only counted.
const LISTED_MAX: usize = 20;
const QUOTED_CHARS_MAX: usize = 60;

/// Where a value is in the file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Place {
    File,
    /// Rows are numbered from 1 and columns from 0.
    Cell {
        row: usize,
        column: usize,
    },
    /// A calendar event, identified by its start date.
    Event(jiff::civil::Date),
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File => f.write_str("the file"),
            Self::Cell { row, column } => write!(f, "row {row}, column {}", column_letters(*column)),
            Self::Event(date) => write!(f, "event on {date}"),
        }
    }
}

/// The reasons why a file is rejected.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Problems {
    listed: Vec<(Place, String)>,
    unlisted: usize,
}

impl Problems {
    /// Returns one line per problem, in file order.
    pub fn lines(&self) -> Vec<String> {
        let mut listed: Vec<_> = self.listed.iter().collect();
        listed.sort_by_key(|(place, _)| *place);
        let mut lines = Vec::new();
        for (place, message) in listed {
            lines.push(if *place == Place::File { message.clone() } else { format!("{place}: {message}") });
        }
        if self.unlisted > 0 {
            lines.push(format!("and {} more", self.unlisted));
        }
        lines
    }

    pub(super) fn of_file(message: impl Into<String>) -> Self {
        Self { listed: vec![(Place::File, message.into())], unlisted: 0 }
    }

    pub(super) fn add(&mut self, place: Place, message: impl Into<String>) {
        if self.is_full() {
            self.unlisted += 1;
        } else {
            self.listed.push((place, message.into()));
        }
    }

    /// Adds a problem unless the same message is already listed. Use this for a problem that affects many rows but
    /// has a single fix.
    pub(super) fn add_once(&mut self, place: Place, message: String) {
        if self.listed.iter().all(|(_, listed)| *listed != message) {
            self.add(place, message);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.listed.is_empty()
    }

    /// Returns the value, or records the error and returns `None`.
    pub(super) fn check<T>(&mut self, place: Place, result: Result<T, impl Into<String>>) -> Option<T> {
        result.map_err(|error| self.add(place, error)).ok()
    }

    /// Whether the list is full, in which case further problems are only counted.
    pub(super) fn is_full(&self) -> bool {
        self.listed.len() >= LISTED_MAX
    }

    pub(super) fn into_result<T>(self, value: T) -> Result<T, Self> {
        if self.is_empty() { Ok(value) } else { Err(self) }
    }
}

/// Quotes a value from the file for use in a message, truncating it if it is long.
pub(super) fn quote(text: &str) -> String {
    let shown: String = text.chars().take(QUOTED_CHARS_MAX).collect();
    format!("`{shown}{}`", if shown.len() < text.len() { "…" } else { "" })
}

/// Converts a column index to spreadsheet letters: `A` for 0, `AA` for 26.
pub(super) fn column_letters(column: usize) -> String {
    let prefix = if column < 26 { String::new() } else { column_letters(column / 26 - 1) };
    prefix + &('A'..='Z').nth(column % 26).map(String::from).unwrap_or_default()
}
