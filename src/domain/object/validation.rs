//! Collects the validation errors of a request, so that they can all be reported together.

use std::time::Duration;

use pd_base::error_text::excerpt;
use pd_base::text::duration_in_words;

/// Maximum length of free text, in characters.
pub(crate) const TEXT_MAX: usize = 10_000;
/// Maximum length of a short string such as a name, in characters.
pub(crate) const LABEL_MAX: usize = 255;

/// Maximum number of errors listed. Rejections are stored in the journal, so their size must be bounded.
const ERRORS_MAX: usize = 50;

/// The validation errors collected for one command.
#[derive(Default)]
pub(crate) struct Errors {
    listed: Vec<String>,
    omitted: usize,
}

impl Errors {
    pub(crate) fn add(&mut self, error: impl Into<String>) {
        self.unless(false, || error.into());
    }

    /// Records an error unless the condition holds.
    pub(crate) fn unless(&mut self, is_valid: bool, error: impl FnOnce() -> String) {
        if is_valid {
            return;
        }
        if self.listed.len() < ERRORS_MAX {
            self.listed.push(excerpt(&error()));
        } else {
            self.omitted += 1;
        }
    }

    /// Checks that `text` is not blank and has at most `max` characters.
    pub(crate) fn required_text(&mut self, field: &str, text: &str, max: usize) {
        if text.trim().is_empty() {
            self.add(format!("{field} cannot be empty: enter 1 to {max} characters"));
        } else {
            self.text(field, text, max);
        }
    }

    /// Checks that `text`, which may be empty, has at most `max` characters.
    pub(crate) fn text(&mut self, field: &str, text: &str, max: usize) {
        let length = text.chars().count();
        self.unless(length <= max, || format!("{field} is too long: {length} characters (maximum {max})"));
    }

    pub(crate) fn duration(&mut self, field: &str, value: Duration, min: Duration, max: Duration) {
        self.unless((min..=max).contains(&value), || {
            let value = duration_in_words(value);
            let max = duration_in_words(max);
            if min.is_zero() {
                format!("{field} must be at most {max} (got {value})")
            } else {
                format!("{field} must be between {} and {max} (got {value})", duration_in_words(min))
            }
        });
    }

    pub(crate) fn into_result(mut self) -> Result<(), Vec<String>> {
        if self.omitted > 0 {
            self.listed.push(format!("and {} more", self.omitted));
        }
        if self.listed.is_empty() { Ok(()) } else { Err(self.listed) }
    }
}
