//! Estimates how much text an expression will read. The estimate is based on the expression's tokens and the size
//! of the event's fields.

use super::FIELD_NAMES;
use super::check::{Token, Tokens};
use super::pattern::CHARS_PER_WORD;

/// Maximum number of bytes that the expressions for one event may read in total, according to a conservative
/// estimate. This is about half a second of work, or 2,000 passes over the largest possible event.
pub const WORK_MAX: u64 = 1 << 30;

/// The cost of an expression.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Work {
    /// The fields that the expression refers to, with one element per occurrence.
    names: Vec<&'static str>,
    /// How many times the fields' values may be read or copied.
    passes: u64,
}

impl Work {
    /// Adds the cost of a part of an expression or a template.
    pub(super) fn add(&mut self, part: &str) {
        let mut tokens = Tokens { source: part, at: 0 };
        let mut after_matching = false;
        while let Some((_, token)) = tokens.next() {
            let pattern = std::mem::take(&mut after_matching);
            match token {
                Token::Word("matching") => {
                    self.passes += 1 + (part.len() / CHARS_PER_WORD) as u64;
                    after_matching = true;
                }
                Token::Word(word) => self.names.extend(FIELD_NAMES.iter().find(|name| **name == word)),
                // These operators allocate a new string, because they concatenate, transform or slice their input.
                Token::Other('~' | '+' | '|' | '[') => self.passes += 1,
                Token::Text | Token::Other(_) => {}
            }
            match token {
                Token::Other('(') => after_matching |= pattern,
                Token::Text => {}
                // The pattern is not a literal, so its length is unknown. Assume the maximum.
                _ if pattern => self.passes += (super::CHARS_MAX / CHARS_PER_WORD) as u64,
                _ => {}
            }
        }
    }

    /// Returns the number of bytes that will be read, given the size of each field.
    pub(super) fn bytes(&self, size: impl Fn(&str) -> u64) -> u64 {
        let all = self.names.iter().fold(0_u64, |all, name| all.saturating_add(size(name)));
        all.saturating_mul(1 + self.passes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cost_grows_with_size_and_number_of_field_reads() {
        let bytes = |source: &str| {
            let mut work = Work::default();
            work.add(source);
            work.bytes(|name| if name == "event" { 1_000 } else { 10 })
        };
        for (source, expected) in [
            ("true", 0),
            ("source == 'db-1'", 10),
            ("source == 'event'", 10),
            ("'x' in event.text and 'y' in event.text", 2_000),
            ("summary|lower == 'x'", 20),
            ("event ~ event ~ event", 9_000),
            ("source is matching('db-*')", 20),
            ("event is matching(summary)", 1_010 * 17),
        ] {
            assert_eq!(bytes(source), expected, "{source}");
        }
    }
}
