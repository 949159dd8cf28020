//! Parses and formats times in a time zone.

mod length;
mod read;
mod words;

use std::time::Duration;

use jiff::civil::DateTime;
use jiff::tz::{TimeZone, TimeZoneDatabase};
use pd_base::address;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::error::CliError;
use super::output::escape;
use super::session;

pub(super) use length::length;
pub(super) use read::Direction;

const MINUTE: Duration = Duration::from_secs(60);

pub(super) fn local_zone() -> TimeZone {
    TimeZone::system()
}

/// Local time, with the date if it is not today's.
pub(super) fn local_time(at: Timestamp, now: Timestamp) -> String {
    let zone = local_zone();
    let (then, now) = (to_civil(at, &zone), to_civil(now, &zone));
    let form = if then.date() == now.date() { "%H:%M:%S" } else { "%m-%d %H:%M:%S" };
    then.strftime(form).to_string()
}

/// `local`, or an IANA time zone.
pub(super) fn parse_zone(name: &str) -> anyhow::Result<TimeZone> {
    if name.eq_ignore_ascii_case("local") {
        return Ok(local_zone());
    }
    let known = address::time_zone(name).map_err(|refused| {
        let message = format!("there is no time zone `{name}`: {}", refused.why);
        CliError::usage(message, format!("{}, or `local`", refused.cure))
    })?;
    Ok(TimeZoneDatabase::bundled().get(&known)?)
}

/// `--zone`, where a command takes times.
#[derive(Clone, Debug, Default, clap::Args)]
pub(super) struct ZoneArgs {
    /// Time zone, such as Europe/Berlin [default: yours]
    #[arg(long, value_name = "ZONE")]
    pub(super) zone: Option<String>,
}

impl ZoneArgs {
    pub(super) fn clock(&self, now: Timestamp) -> anyhow::Result<WallClock> {
        WallClock::of(self.zone.as_deref(), None, now)
    }
}

/// Parses and formats times in one time zone.
#[derive(Clone, Debug)]
pub(super) struct WallClock {
    pub(super) zone: TimeZone,
    now: Timestamp,
}

impl WallClock {
    /// In the zone of `--zone`, or else that of the schedule if there is one, or else the local one.
    pub(super) fn of(named: Option<&str>, schedule: Option<&str>, now: Timestamp) -> anyhow::Result<Self> {
        let named = named.filter(|name| !name.eq_ignore_ascii_case("schedule") || schedule.is_none());
        let zone = match named.or(schedule) {
            Some(name) => parse_zone(name)?,
            None => detect_zone()?,
        };
        Ok(Self { zone, now })
    }

    pub(super) fn zone_name(&self) -> anyhow::Result<&str> {
        let unnamed =
            || CliError::usage("your time zone has no name", "give one: --zone Europe/Berlin").into();
        self.zone.iana_name().ok_or_else(unnamed)
    }

    /// A start time.
    pub(super) fn parse_start(&self, typed: &str) -> anyhow::Result<Timestamp> {
        // The current minute means now.
        self.parse(typed, Direction::Ahead(self.now.minus(MINUTE)))
    }

    /// An end time, which is after `start`.
    pub(super) fn parse_end(&self, typed: &str, start: Timestamp) -> anyhow::Result<Timestamp> {
        self.parse(typed, Direction::Ahead(start))
    }

    /// `dec 28..jan 3`, or one day. A last day without a time of day counts whole.
    pub(super) fn parse_days(&self, typed: &str) -> anyhow::Result<(Timestamp, Timestamp)> {
        let both =
            ["...", "..", "…", "–", " - ", " to ", " until "].iter().find_map(|it| typed.split_once(it));
        let (first, last) = both.map_or((typed, typed), |(first, last)| (first.trim(), last.trim()));
        let zone = Zone::from(self.zone.clone());
        let midnight = |at: Timestamp| zone.instant(zone.civil(at).date().into());
        let just_before = |at: Timestamp| Direction::Ahead(at.minus(Duration::from_millis(1)));
        let mut start =
            self.parse(if first.is_empty() { "now" } else { first }, just_before(midnight(self.now)))?;
        if start.since(self.now) > Duration::from_hours(330 * 24) {
            // A day of the last weeks means that the time has begun already.
            start = self.parse(first, Direction::Near)?;
        }
        let end = self.parse(last, just_before(midnight(start)))?;
        let has_time = end != midnight(end) || last.contains(':') || last.to_lowercase().contains("midnight");
        let end = match zone.civil(end).date().tomorrow() {
            Ok(next) if !has_time => zone.instant(next.into()),
            _ if end <= start && both.is_some() => self.parse_end(last, start)?,
            _ => end,
        };
        if end <= start {
            let hint = "give a day, or a start and an end: 'dec 28..jan 3', 'friday 14:00..18:00'";
            return Err(
                CliError::usage(format!("`{}` has no end after its start", escape(typed)), hint).into()
            );
        }
        Ok((start, end))
    }

    pub(super) fn parse(&self, typed: &str, toward: Direction) -> anyhow::Result<Timestamp> {
        let read = read::read(typed, self.now, &self.zone, toward);
        read.map_err(|unclear| CliError::usage(unclear.message, unclear.hint).into())
    }

    /// `from Sat 19 Dec 2026 22:00 to Sun 20 Dec 2026 02:00 Europe/Berlin`
    pub(super) fn format_span(&self, start: Timestamp, end: Timestamp) -> String {
        format!("from {} to {}", Zone::from(self.zone.clone()).format(start), self.format(end))
    }

    /// `Sat 19 Dec 2026 22:00 Europe/Berlin`
    pub(super) fn format(&self, at: Timestamp) -> String {
        Zone::from(self.zone.clone()).format_with_zone(at)
    }
}

/// A local time within a sentence: `Sat 19 Dec 2026 22:00`; where local time is UTC, in the API's format.
pub(super) fn sentence_time(at: Timestamp) -> String {
    let zone = local_zone();
    if zone.to_offset(to_jiff(at)).is_zero() { at.to_iso() } else { Zone::from(zone).format(at) }
}

/// A time of the API as local time: `Sat 19 Dec 2026 22:00 Europe/Berlin`.
pub(super) fn zoned_time(iso: &str) -> String {
    Timestamp::parse(iso).map_or_else(|| escape(iso), |at| Zone::from(local_zone()).format_with_zone(at))
}

/// A time of the day as the API takes it: `22:00`.
pub(super) fn time_of_day(typed: &str) -> anyhow::Result<String> {
    let read = read::time_of_day(typed);
    let time = read.map_err(|unclear| CliError::usage(unclear.message, unclear.hint))?;
    Ok(time.strftime("%H:%M").to_string())
}

/// A part of the day, such as `9-17` or `22:00-06:00`.
pub(super) fn hours(typed: &str) -> anyhow::Result<[String; 2]> {
    let both = typed.split_once(['-', '–']).or_else(|| typed.split_once(" to "));
    let (start, end) = both.ok_or_else(|| {
        CliError::usage(format!("`{}` has no start and end", escape(typed)), "write hours as 09:00-17:00")
    })?;
    let time = |text: &str| match text.trim().trim_end_matches(":00").parse::<u8>() {
        Ok(hour @ 0..=24) => Ok(format!("{:02}:00", hour % 24)),
        _ => time_of_day(text.trim()),
    };
    Ok([time(start)?, time(end)?])
}

/// The local time zone. An invalid `TZ` is an error, as it would silently mean UTC.
fn detect_zone() -> anyhow::Result<TimeZone> {
    match (TimeZone::try_system(), session::env("TZ")) {
        (Err(_), Some(tz)) => Err(CliError::usage(
            format!("TZ is `{tz}`, which is no time zone"),
            "set it to one such as Europe/Berlin, or give --zone",
        )
        .into()),
        // Containers and small systems have no /etc/localtime, which means UTC.
        (found, _) => Ok(found.unwrap_or(TimeZone::UTC)),
    }
}

pub(super) fn to_civil(at: Timestamp, zone: &TimeZone) -> DateTime {
    zone.to_datetime(to_jiff(at))
}

fn to_jiff(at: Timestamp) -> jiff::Timestamp {
    jiff::Timestamp::from_millisecond(at.as_millis()).unwrap_or(jiff::Timestamp::MAX)
}

/// `Mon 05 Jan 09:00`
pub(super) fn short_time(at: Timestamp, zone: &TimeZone) -> String {
    to_civil(at, zone).strftime("%a %d %b %H:%M").to_string()
}

#[cfg(test)]
mod tests;
