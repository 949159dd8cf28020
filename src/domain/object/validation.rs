//! The errors of a request, collected so that all of them are reported at once.

use std::time::Duration;

use pd_base::error_text::excerpt;

/// Maximum length of free text, in characters.
pub(crate) const TEXT_MAX: usize = 10_000;
/// Maximum length of a short text, in characters.
pub(crate) const LABEL_MAX: usize = 255;

/// A rejection is stored in the journal, so its size is bounded.
const ERRORS_MAX: usize = 50;

/// All errors of a command, to report them at once.
#[derive(Default)]
pub(crate) struct Errors {
    listed: Vec<String>,
    omitted: usize,
}

impl Errors {
    pub(crate) fn add(&mut self, error: impl Into<String>) {
        self.unless(false, || error.into());
    }

    pub(crate) fn unless(&mut self, fine: bool, error: impl FnOnce() -> String) {
        if fine {
            return;
        }
        if self.listed.len() < ERRORS_MAX {
            self.listed.push(excerpt(&error()));
        } else {
            self.omitted += 1;
        }
    }

    /// Checks a required text.
    pub(crate) fn required_text(&mut self, what: &str, text: &str, max: usize) {
        if text.trim().is_empty() {
            self.add(format!("{what} cannot be empty: enter 1 to {max} characters"));
        } else {
            self.text(what, text, max);
        }
    }

    /// Checks an optional text.
    pub(crate) fn text(&mut self, what: &str, text: &str, max: usize) {
        let length = text.chars().count();
        self.unless(length <= max, || format!("{what} is too long: {length} characters (maximum {max})"));
    }

    pub(crate) fn duration(&mut self, what: &str, given: Duration, min: Duration, max: Duration) {
        self.unless((min..=max).contains(&given), || {
            let (given, min, max) = (given.as_secs_f64(), min.as_secs(), max.as_secs());
            format!("{what} must be between {min} and {max} seconds (got {given})")
        });
    }

    pub(crate) fn into_result(mut self) -> Result<(), Vec<String>> {
        if self.omitted > 0 {
            self.listed.push(format!("and {} more", self.omitted));
        }
        if self.listed.is_empty() { Ok(()) } else { Err(self.listed) }
    }
}
