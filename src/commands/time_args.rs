//! Chooses the time zone for times in arguments and messages. Parsing and formatting are done by `pd_base::time`.

mod prompts;

use jiff::tz::{TimeZone, TimeZoneDatabase};
use pd_base::address;
use pd_base::time::Timestamp;
use pd_base::time::parse::{self, TimeError, TimeParser};
use pd_base::zone::Zone;

use super::error::CliError;
use super::output::escape;
use super::session;

pub use pd_base::time::parse::{Direction, length};
pub(super) use prompts::{ZoneChoice, parse_range};

const RANGE_HINT: &str = "use a day or a range, such as friday, 'friday 18:00..23:00' or 'dec 28..jan 3'";

pub fn local_zone() -> TimeZone {
    TimeZone::system()
}

/// Formats a time in the local zone, including the date unless it is today.
pub(super) fn local_time(at: Timestamp, now: Timestamp) -> String {
    Zone::from(local_zone()).format_near_exact(at, now)
}

/// Parses an IANA time zone name or `local`.
pub(super) fn parse_zone(name: &str) -> anyhow::Result<TimeZone> {
    if name.eq_ignore_ascii_case("local") {
        return Ok(local_zone());
    }
    let known = address::time_zone(name).map_err(|error| {
        let message = format!("unknown time zone `{name}`: {}", error.why);
        let separator = if error.hint.ends_with('?') { "" } else { ";" };
        CliError::usage(
            message,
            format!("{}{separator} `local` selects this machine's time zone", error.hint),
        )
    })?;
    Ok(TimeZoneDatabase::bundled().get(&known)?)
}

/// `--zone`, where a command takes times.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ZoneArgs {
    /// Time zone, such as Europe/Berlin [default: your local time zone]
    #[arg(long, value_name = "ZONE")]
    pub(super) zone: Option<String>,
}

impl ZoneArgs {
    pub fn clock(&self, now: Timestamp) -> anyhow::Result<WallClock> {
        WallClock::new(self.zone.as_deref(), None, now)
    }
}

/// Parses and formats times in one time zone.
#[derive(Clone, Debug)]
pub struct WallClock {
    pub(super) zone: TimeZone,
    now: Timestamp,
}

impl WallClock {
    /// Creates a clock in the zone given by `--zone`, falling back to the schedule's zone and then to the local
    /// zone.
    pub fn new(named: Option<&str>, schedule: Option<&str>, now: Timestamp) -> anyhow::Result<Self> {
        let named = named.filter(|name| !name.eq_ignore_ascii_case("schedule") || schedule.is_none());
        let zone = match named.or(schedule) {
            Some(name) => parse_zone(name)?,
            None => detect_zone()?,
        };
        Ok(Self { zone, now })
    }

    pub fn zone_name(&self) -> anyhow::Result<&str> {
        let unnamed = || {
            CliError::usage(
                "cannot determine the name of your time zone",
                "specify one, such as --zone Europe/Berlin",
            )
            .into()
        };
        self.zone.iana_name().ok_or_else(unnamed)
    }

    /// Parses a start time.
    pub(super) fn parse_start(&self, input: &str) -> anyhow::Result<Timestamp> {
        self.parser().start(input).map_err(usage_error)
    }

    /// Parses an end time, which must be after `start`.
    pub(super) fn parse_end(&self, input: &str, start: Timestamp) -> anyhow::Result<Timestamp> {
        self.parser().end(input, start).map_err(usage_error)
    }

    pub(super) fn parse(&self, input: &str, toward: Direction) -> anyhow::Result<Timestamp> {
        self.parser().parse(input, toward).map_err(usage_error)
    }

    /// Parses a date range or a single day. If the end has no time of day, the whole last day is included.
    pub(super) fn parse_days(&self, input: &str) -> anyhow::Result<(Timestamp, Timestamp)> {
        self.parser().range(input).map_err(|mut error| {
            // The parser's examples are single times, which are not valid here.
            if error.message.starts_with("invalid time") {
                RANGE_HINT.clone_into(&mut error.hint);
            }
            usage_error(error)
        })
    }

    /// Formats a range as `from Sat 19 Dec 2026 22:00 to Sun 20 Dec 2026 02:00 Europe/Berlin`.
    pub(super) fn format_span(&self, start: Timestamp, end: Timestamp) -> String {
        self.formatter().format_span(start, end)
    }

    /// Formats a time as `Sat 19 Dec 2026 22:00 Europe/Berlin`.
    pub(super) fn format(&self, at: Timestamp) -> String {
        self.formatter().format_with_zone(at)
    }

    pub(super) fn formatter(&self) -> Zone {
        Zone::from(self.zone.clone())
    }

    fn parser(&self) -> TimeParser {
        TimeParser::new(self.formatter(), self.now)
    }
}

fn usage_error(error: TimeError) -> anyhow::Error {
    CliError::usage(error.message, error.hint).into()
}

/// Formats a local time for use in a sentence, such as `Sat 19 Dec 2026 22:00`. If local time is UTC, uses the
/// API's ISO format instead.
pub(super) fn sentence_time(at: Timestamp) -> String {
    let zone = Zone::from(local_zone());
    if zone.offset(at) == 0 { at.to_iso() } else { zone.format(at) }
}

/// Converts an API timestamp to local time, such as `Sat 19 Dec 2026 22:00 Europe/Berlin`.
pub(super) fn zoned_time(iso: &str) -> String {
    Timestamp::parse(iso).map_or_else(|| escape(iso), |at| Zone::from(local_zone()).format_with_zone(at))
}

/// Converts a time of day to the API's format, such as `22:00`.
pub(super) fn time_of_day(input: &str) -> anyhow::Result<String> {
    let time = parse::time_of_day(input).map_err(usage_error)?;
    Ok(time.strftime("%H:%M").to_string())
}

/// Rejects a reversed `--since` and `--until`, which would otherwise look like an empty result.
pub(crate) fn check_order(since: Option<Timestamp>, until: Option<Timestamp>) -> Result<(), CliError> {
    if since.zip(until).is_some_and(|(since, until)| until < since) {
        return Err(CliError::usage(
            "--until is before --since",
            "swap them, or add a day such as `yesterday 22:00`",
        ));
    }
    Ok(())
}

/// Parses a range of hours, such as `9-17` or `22:00-06:00`.
pub(super) fn hours(input: &str) -> anyhow::Result<[String; 2]> {
    let bounds = input.split_once(['-', '–']).or_else(|| input.split_once(" to "));
    let (start, end) = bounds.ok_or_else(|| {
        CliError::usage(format!("invalid time range `{}`", escape(input)), "use a range such as 09:00-17:00")
    })?;
    let time = |text: &str| match text.trim().trim_end_matches(":00").parse::<u8>() {
        Ok(hour @ 0..=24) => Ok(format!("{:02}:00", hour % 24)),
        _ => time_of_day(text.trim()),
    };
    Ok([time(start)?, time(end)?])
}

/// Detects the local time zone. An invalid `TZ` is reported as an error, to avoid silently falling back to UTC.
fn detect_zone() -> anyhow::Result<TimeZone> {
    match (TimeZone::try_system(), session::env("TZ")) {
        (Err(_), Some(tz)) => Err(CliError::usage(
            format!("unknown time zone `{tz}` in TZ"),
            "set TZ to a zone such as Europe/Berlin, or pass --zone",
        )
        .into()),
        // Containers and minimal systems often have no /etc/localtime. Assume UTC there.
        (found, _) => Ok(found.unwrap_or(TimeZone::UTC)),
    }
}

/// Formats a time as `Mon 5 Jan 09:00`.
pub(super) fn short_time(at: Timestamp, zone: &TimeZone) -> String {
    Zone::from(zone.clone()).format_short(at)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn explicit_zone_overrides_schedule_zone() {
        let now = Timestamp::parse("2026-12-18T17:48:00Z").unwrap();
        let shown = |named| WallClock::new(named, Some("Asia/Tokyo"), now).map(|clock| clock.format(now));
        assert_eq!(shown(None).unwrap(), "Sat 19 Dec 2026 02:48 Asia/Tokyo");
        assert_eq!(shown(Some("schedule")).unwrap(), "Sat 19 Dec 2026 02:48 Asia/Tokyo");
        assert_eq!(shown(Some("europe/berlin")).unwrap(), "Fri 18 Dec 2026 18:48 Europe/Berlin");
        assert!(shown(Some("Europe/Berln")).is_err());
    }
}
