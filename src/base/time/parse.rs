//! The parser for times, ranges and durations as people type them. The CLI, the TUI and the web app all use it.

mod instant;
mod length;
mod range;
#[cfg(test)]
mod tests;
mod words;

use std::time::Duration;

use super::Timestamp;
use crate::zone::Zone;

pub use instant::{Direction, TimeError, time_of_day};
pub use length::length;

/// Parses times in one time zone, relative to one moment.
#[derive(Clone, Debug)]
pub struct TimeParser {
    zone: Zone,
    now: Timestamp,
}

impl TimeParser {
    pub fn new(zone: Zone, now: Timestamp) -> Self {
        Self { zone, now }
    }

    /// A start time. The current minute means now.
    ///
    /// # Errors
    /// As [`Self::parse`].
    pub fn start(&self, typed: &str) -> Result<Timestamp, TimeError> {
        self.parse(typed, Direction::Ahead(self.now.minus(Duration::from_mins(1))))
    }

    /// An end time. Without a date, it is the first such time after `start`.
    ///
    /// # Errors
    /// As [`Self::parse`].
    pub fn end(&self, typed: &str, start: Timestamp) -> Result<Timestamp, TimeError> {
        self.parse(typed, Direction::Ahead(start))
    }

    /// # Errors
    /// The text is not a time, is ambiguous, or names a time that the clocks skip.
    pub fn parse(&self, typed: &str, toward: Direction) -> Result<Timestamp, TimeError> {
        instant::read(typed, self.now, self.zone.time_zone(), toward)
    }
}
