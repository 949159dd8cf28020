//! Settings that are fixed when the terminal UI starts.

use std::path::PathBuf;

use jiff::tz::TimeZone;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use ratatui::style::Color;

use super::oncall_data::TimeRange;
use super::read::Reference;
use crate::keys::Keymap;
use crate::theme::{Theme, ThemeName};

#[derive(Clone, Debug)]
pub struct Settings {
    /// The context name, or the server's URL.
    pub server: String,
    /// Names of all contexts.
    pub contexts: Vec<String>,
    /// The team to show at first.
    pub team: Option<Reference>,
    pub theme: Theme,
    /// The context's accent color.
    pub accent: Option<Color>,
    pub icons: bool,
    /// Whether the terminal supports hyperlinks.
    pub links: bool,
    pub mouse: bool,
    pub read_only: bool,
    pub keymap: Keymap,
    pub zone: TimeZone,
    /// Random prefix of the idempotency keys.
    pub key_prefix: String,
    /// An error that occurred during startup, which is shown as the first notice.
    pub startup_error: Option<String>,
    /// The file to which `pd demo` writes its story, the running commentary on the demo.
    pub story: Option<PathBuf>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            server: "default".to_owned(),
            contexts: Vec::new(),
            team: None,
            theme: Theme::of(ThemeName::Default),
            accent: None,
            icons: true,
            links: false,
            mouse: false,
            read_only: false,
            keymap: Keymap::default(),
            zone: TimeZone::UTC,
            key_prefix: "0000000000000000".to_owned(),
            startup_error: None,
            story: None,
        }
    }
}

impl Settings {
    /// Formats a time as `12:01`, or as `Fri 2 Jan 12:01` if it is not today.
    pub fn clock(&self, at: Timestamp, now: Timestamp) -> String {
        self.formatter().format_near(at, now)
    }

    /// Formats a time range, as in `12:01 to Fri 2 Jan 09:00`.
    pub(crate) fn period(&self, period: TimeRange, now: Timestamp) -> String {
        format!("{} to {}", self.clock(period.from, now), self.clock(period.until, now))
    }

    /// Formats a time with seconds, as in `12:01:33`.
    pub fn seconds(&self, at: Timestamp) -> String {
        self.formatter().format_time_exact(at)
    }

    pub(crate) fn formatter(&self) -> Zone {
        Zone::from(self.zone.clone())
    }

    /// Converts a timestamp to the user's time zone.
    pub(crate) fn zoned(&self, at: Timestamp) -> Option<jiff::ZonedDateTime> {
        Some(jiff::Timestamp::from_millisecond(at.as_millis()).ok()?.to_zoned_datetime(self.zone.clone()))
    }
}
