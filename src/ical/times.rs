//! Dates, times and lengths as calendar programs write them.

use jiff::ToSpan as _;
use jiff::civil::{Date, DateTime, Time};
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::lines::Property;
use super::zones::Zones;

/// A date or time without its zone.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct LocalTime {
    /// For a date, its midnight.
    pub(super) at: DateTime,
    pub(super) is_date: bool,
}

/// `20270706`, `20270706T080000`, the same with `-` and `:`, and `20270706T240000`, which is the next midnight.
pub(super) fn parse_local(text: &str) -> Option<LocalTime> {
    let text = text.trim();
    let Some((date, time)) = text.split_once(['T', 't', ' ']) else {
        let date: Date = text.parse().ok()?;
        return Some(LocalTime { at: date.to_datetime(Time::midnight()), is_date: true });
    };
    if time.contains(['+', '-']) {
        // It has an offset, which must not be ignored.
        return None;
    }
    let digits: String = time.chars().filter(|c| *c != ':').collect();
    if digits.len() >= 4 && digits.starts_with("24") && digits[2..].bytes().all(|digit| digit == b'0') {
        let date: Date = date.trim().parse().ok()?;
        return Some(LocalTime { at: date.tomorrow().ok()?.to_datetime(Time::midnight()), is_date: false });
    }
    Some(LocalTime { at: text.parse().ok()?, is_date: false })
}

/// Parses `UNTIL` to local time in `zone`: a date, that day included, a time in UTC, or one without a zone.
pub(super) fn parse_until(text: &str, zone: &Zone) -> Option<DateTime> {
    if let Some(text) = text.strip_suffix(['Z', 'z']) {
        return Some(zone.civil(Zone::utc().instant(parse_local(text)?.at)));
    }
    let read = parse_local(text)?;
    Some(if read.is_date { read.at.date().at(23, 59, 59, 0) } else { read.at })
}

/// The zone of a moment.
#[derive(Clone, Debug)]
pub(super) enum MomentZone {
    /// A date, in the zone of the absent user.
    Day,
    /// The zone of the absent user.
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
    /// The instant for an absent user in the zone `theirs`.
    pub(super) fn instant(&self, theirs: &Zone) -> Timestamp {
        match &self.zone {
            MomentZone::Day | MomentZone::Local => theirs.instant(self.at),
            MomentZone::Named(zone) => zone.instant(self.at),
        }
    }
}

/// The zones that one calendar of the file can name.
#[derive(Clone, Copy, Debug)]
pub(super) struct ZoneNames<'a> {
    pub(super) zones: &'a Zones,
    pub(super) calendar: usize,
    /// The zone of times without one; `None`: that of the absent user.
    pub(super) default: Option<&'a Zone>,
}

impl ZoneNames<'_> {
    /// Parses the moment of a property.
    ///
    /// # Errors
    /// What is wrong with it, as text that follows the event's name.
    pub(super) fn moment(&self, property: &Property<'_>) -> Result<Moment, String> {
        self.parse_moment(property, property.value)
    }

    /// Parses a property that may have several moments, separated by commas; of a period, its start.
    ///
    /// # Errors
    /// As [`Self::moment`].
    pub(super) fn moments(&self, property: &Property<'_>) -> Result<Vec<Moment>, String> {
        let all = property.value.split(',').filter(|text| !text.trim().is_empty());
        all.map(|text| self.parse_moment(property, text.split('/').next().unwrap_or(text))).collect()
    }

    fn parse_moment(&self, property: &Property<'_>, text: &str) -> Result<Moment, String> {
        let wrong = || format!("has an invalid {}: {text}", property.name.to_uppercase());
        let text = text.trim();
        let dated = property.parameter("VALUE").is_some_and(|value| value.eq_ignore_ascii_case("DATE"));
        let (bare, utc) = text.strip_suffix(['Z', 'z']).map_or((text, false), |bare| (bare, true));
        let Some(read) = parse_local(bare) else {
            // With an offset of its own.
            let at = Timestamp::parse(text).ok_or_else(wrong)?;
            return Ok(Moment { at: Zone::utc().civil(at), zone: MomentZone::Named(Zone::utc()) });
        };
        if read.is_date || dated {
            return Ok(Moment { at: read.at.date().to_datetime(Time::midnight()), zone: MomentZone::Day });
        }
        let clock = match (utc, property.parameter("TZID").filter(|name| !name.is_empty())) {
            (true, _) => MomentZone::Named(Zone::utc()),
            (false, Some(name)) => MomentZone::Named(self.zones.find(self.calendar, name).ok_or_else(|| {
                format!(
                    "uses time zone `{name}`, which is not defined in the file and is not an IANA or Windows time zone"
                )
            })?),
            (false, None) => self.default.cloned().map_or(MomentZone::Local, MomentZone::Named),
        };
        Ok(Moment { at: read.at, zone: clock })
    }
}

/// `P1D`, `PT8H`, `P2W`: calendar days, and elapsed time beyond them.
pub(super) fn duration(text: &str) -> Option<(i64, std::time::Duration)> {
    let length: jiff::Span = text.trim().parse().ok()?;
    let days = i64::from(length.get_weeks()) * 7 + i64::from(length.get_days());
    let rest = length.weeks(0).days(0).to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok()?;
    (days >= 0).then_some((days, rest.try_into().ok()?))
}

pub(super) fn plus_days(at: DateTime, days: i64) -> DateTime {
    at.saturating_add(jiff::Span::new().try_days(days).unwrap_or_else(|_| 0.days()))
}
