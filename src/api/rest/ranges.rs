//! Times and time ranges in requests, and the limits on rendering shifts.

use std::time::Duration;

use pd_base::time::{Timestamp, parse_local};
use pd_base::zone::Zone;
use pd_domain::span::Span;

use super::error::Error;
use super::fields::timestamp;

/// Maximum length of a time range for which shifts are rendered.
const RANGE_MAX: Duration = Duration::from_secs(400 * 24 * 60 * 60);
/// Maximum cost of rendering one response, in the units of `Schedule::cost`. Anything more would take seconds.
pub(crate) const COST_MAX: u64 = 2_000_000;

pub(crate) fn check_length(range: Span) -> Result<(), Error> {
    if range.end < range.start {
        return Err(Error::invalid("until: the range must not end before it starts"));
    }
    if range.end.since(range.start) > RANGE_MAX {
        let days = RANGE_MAX.as_secs() / 86_400;
        return Err(Error::invalid(format!("until: the range must be at most {days} days long")));
    }
    Ok(())
}

/// Rejects a range that is so expensive to render that it would delay other requests.
pub(crate) fn check_cost(cost: u64) -> Result<(), Error> {
    if cost > COST_MAX {
        return Err(Error::invalid("until: the range has too many shifts; request a shorter range"));
    }
    Ok(())
}

/// Like [`parse_precise_time`], but truncates to whole seconds.
pub(crate) fn parse_time(zone: &Zone, path: &str, text: &str) -> Result<Timestamp, Error> {
    parse_precise_time(zone, path, text).map(Timestamp::whole_second)
}

/// Parses a time with millisecond precision. A time without an offset is interpreted as local time in `zone`, and
/// must exist in that zone.
pub(crate) fn parse_precise_time(zone: &Zone, path: &str, text: &str) -> Result<Timestamp, Error> {
    match parse_local(text) {
        Some(civil) => zone
            .exact(civil)
            .map_err(|skipped| Error::invalid(format!("{path}: {text} in {} {skipped}", zone.name()))),
        None => timestamp(path, text),
    }
}
