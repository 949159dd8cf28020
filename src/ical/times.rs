//! Parses dates, times and durations in the forms that calendar programs write.

use jiff::ToSpan as _;
use jiff::civil::{Date, DateTime, Time};
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::lines::Property;
use super::zones::Zones;

/// A date or time without its zone.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct LocalTime {
    /// The date and time. The time is midnight if `is_date` is set.
    pub(super) at: DateTime,
    pub(super) is_date: bool,
}

/// Parses `20270706` or `20270706T080000`, with or without `-` and `:` separators. `20270706T240000` means midnight
/// of the next day.
pub(super) fn parse_local(text: &str) -> Option<LocalTime> {
    let text = text.trim();
    let Some((date, time)) = text.split_once(['T', 't', ' ']) else {
        let date: Date = text.parse().ok()?;
        return Some(LocalTime { at: date.to_datetime(Time::midnight()), is_date: true });
    };
    if time.contains(['+', '-']) {
        // The time has a UTC offset, which must not be silently dropped.
        return None;
    }
    let digits: String = time.chars().filter(|c| *c != ':').collect();
    if digits.len() >= 4 && digits.starts_with("24") && digits[2..].bytes().all(|digit| digit == b'0') {
        let date: Date = date.trim().parse().ok()?;
        return Some(LocalTime { at: date.tomorrow().ok()?.to_datetime(Time::midnight()), is_date: false });
    }
    Some(LocalTime { at: text.parse().ok()?, is_date: false })
}

/// Parses `UNTIL` into local time in `zone`. The value is an inclusive date, a UTC time, or a time without a zone.
pub(super) fn parse_until(text: &str, zone: &Zone) -> Option<DateTime> {
    if let Some(text) = text.strip_suffix(['Z', 'z']) {
        return Some(zone.civil(Zone::utc().instant(parse_local(text)?.at)));
    }
    let parsed = parse_local(text)?;
    Some(if parsed.is_date { parsed.at.date().at(23, 59, 59, 0) } else { parsed.at })
}

/// The time zone in which a moment is interpreted.
#[derive(Clone, Debug)]
pub(super) enum MomentZone {
    /// A date without a time, interpreted in the absent user's zone.
    Day,
    /// A time without a zone, interpreted in the absent user's zone.
    Local,
    Named(Zone),
}

#[derive(Clone, Debug)]
pub(super) struct Moment {
    /// The local time.
    pub(super) at: DateTime,
    pub(super) zone: MomentZone,
}

impl Moment {
    /// Returns the instant, using the absent user's zone if the moment does not specify one.
    pub(super) fn instant(&self, user_zone: &Zone) -> Timestamp {
        match &self.zone {
            MomentZone::Day | MomentZone::Local => user_zone.instant(self.at),
            MomentZone::Named(zone) => zone.instant(self.at),
        }
    }
}

/// Resolves zone names for one calendar in the file.
#[derive(Clone, Copy, Debug)]
pub(super) struct ZoneNames<'a> {
    pub(super) zones: &'a Zones,
    pub(super) calendar: usize,
    /// The default zone for times that do not specify one, or `None` to use the absent user's zone.
    pub(super) default: Option<&'a Zone>,
}

impl ZoneNames<'_> {
    /// Parses a property's value as a moment.
    ///
    /// # Errors
    /// Returns an error if the value is invalid or its zone is unknown. The message completes a sentence that
    /// starts with the event's name.
    pub(super) fn moment(&self, property: &Property<'_>) -> Result<Moment, String> {
        self.parse_moment(property, property.value)
    }

    /// Parses a property's value as a comma-separated list of moments. For a period, only the start is returned.
    ///
    /// # Errors
    /// Returns the same errors as [`Self::moment`].
    pub(super) fn moments(&self, property: &Property<'_>) -> Result<Vec<Moment>, String> {
        let all = property.value.split(',').filter(|text| !text.trim().is_empty());
        all.map(|text| self.parse_moment(property, text.split('/').next().unwrap_or(text))).collect()
    }

    fn parse_moment(&self, property: &Property<'_>, text: &str) -> Result<Moment, String> {
        let invalid = || format!("has an invalid {}: {text}", property.name.to_uppercase());
        let text = text.trim();
        let is_date_value =
            property.parameter("VALUE").is_some_and(|value| value.eq_ignore_ascii_case("DATE"));
        let (bare, utc) = text.strip_suffix(['Z', 'z']).map_or((text, false), |bare| (bare, true));
        let Some(parsed) = parse_local(bare) else {
            // The value may be a time with an explicit UTC offset.
            let at = Timestamp::parse(text).ok_or_else(invalid)?;
            return Ok(Moment { at: Zone::utc().civil(at), zone: MomentZone::Named(Zone::utc()) });
        };
        if parsed.is_date || is_date_value {
            return Ok(Moment { at: parsed.at.date().to_datetime(Time::midnight()), zone: MomentZone::Day });
        }
        let zone = match (utc, property.parameter("TZID").filter(|name| !name.is_empty())) {
            (true, _) => MomentZone::Named(Zone::utc()),
            (false, Some(name)) => MomentZone::Named(self.zones.find(self.calendar, name).ok_or_else(|| {
                format!(
                    "uses time zone `{name}`, which is not defined in the file and is not an IANA or Windows time zone"
                )
            })?),
            (false, None) => self.default.cloned().map_or(MomentZone::Local, MomentZone::Named),
        };
        Ok(Moment { at: parsed.at, zone })
    }
}

/// Parses a duration such as `P1D`, `PT8H` or `P2W` into calendar days and the remaining elapsed time.
pub(super) fn duration(text: &str) -> Option<(i64, std::time::Duration)> {
    let length: jiff::Span = text.trim().parse().ok()?;
    let days = i64::from(length.get_weeks()) * 7 + i64::from(length.get_days());
    let rest = length.weeks(0).days(0).to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok()?;
    (days >= 0).then_some((days, rest.try_into().ok()?))
}

pub(super) fn plus_days(at: DateTime, days: i64) -> DateTime {
    at.saturating_add(jiff::Span::new().try_days(days).unwrap_or_else(|_| 0.days()))
}
