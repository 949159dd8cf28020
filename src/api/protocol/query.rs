//! Lenient query string parsing. Clients write arrays with or without brackets, booleans in four ways, and times in
//! many formats.

use std::str::FromStr;

use jiff::tz::{TimeZone, TimeZoneDatabase};
use pd_base::time::{Timestamp, parse_local};
use pd_base::zone::Zone;
use pd_wire::endpoint::Route;
use pd_wire::param::DRY_RUN;
use pd_wire::rest::envelope::Page;
use url::form_urlencoded;

use super::error::Error;
use super::fields::{invalid_timestamp, time_zone};

const LIMIT_MAX: u32 = 100;
const LIMIT_DEFAULT: u32 = 25;
/// Maximum value of `offset + limit`.
const DEPTH_MAX: u32 = 10_000;

/// A parsed query string.
#[derive(Clone, Debug, Default)]
pub struct Query {
    pairs: Vec<(String, String)>,
    /// The endpoint's route. Debug builds use it to check that handlers read only the parameters that the endpoint
    /// declares.
    pub(crate) route: Option<Route>,
}

impl Query {
    pub fn parse(text: &str) -> Self {
        let pairs = form_urlencoded::parse(text.as_bytes()).into_owned().map(normalize_dry_run).collect();
        Self { pairs, route: None }
    }

    /// Returns all non-empty values of `name`, whether written as `name[]=a`, `name[0]=a` or `name=a`.
    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let is_index = |rest: &str| {
            rest.strip_prefix('[')
                .and_then(|rest| rest.strip_suffix(']'))
                .is_some_and(|index| index.bytes().all(|b| b.is_ascii_digit()))
        };
        debug_assert!(self.route.is_none_or(|route| route.accepts(name)), "`{name}` is not declared");
        self.pairs
            .iter()
            .filter(move |(key, _)| {
                key.strip_prefix(name).is_some_and(|rest| rest.is_empty() || is_index(rest))
            })
            .map(|(_, value)| value.as_str())
            .filter(|value| !value.is_empty())
    }

    /// Returns the last value of `name`.
    pub fn get<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        self.all(name).last()
    }

    /// Parses all values of `name`. `what` describes the expected value in error messages.
    pub(crate) fn parse_all<T: FromStr>(&self, name: &str, what: &str) -> Result<Vec<T>, Error> {
        self.all(name)
            .map(|text| text.parse().map_err(|_| Error::invalid(format!("{name}[]: `{text}` is not {what}"))))
            .collect()
    }

    /// Parses the boolean parameter `name`, which defaults to false.
    pub(crate) fn flag(&self, name: &str) -> Result<bool, Error> {
        match self.get(name).map(str::to_ascii_lowercase).as_deref() {
            None | Some("false" | "0") => Ok(false),
            Some("true" | "1") => Ok(true),
            Some(other) => Err(Error::invalid(format!("{name}: expected true or false, got `{other}`"))),
        }
    }

    /// Parses a timestamp. A timestamp without an offset is interpreted in the zone given by the `time_zone`
    /// parameter, which defaults to UTC.
    pub(crate) fn time(&self, name: &str) -> Result<Option<Timestamp>, Error> {
        let Some(text) = self.get(name) else { return Ok(None) };
        let invalid = || invalid_timestamp(name, text);
        let zone = self.time_zone()?;
        // Some clients do not escape the `+` of an offset, which is then read as a space.
        let fixed = text.replace(' ', "+");
        if let (Some(zone), Some(civil)) = (zone, parse_local(text)) {
            let zoned = civil.to_zoned_datetime(zone).map_err(|_| invalid())?;
            return Ok(Some(Timestamp::from_millis(zoned.timestamp().as_millisecond())));
        }
        Timestamp::parse(text).or_else(|| Timestamp::parse(&fixed)).map(Some).ok_or_else(invalid)
    }

    pub(crate) fn zone(&self) -> Result<Option<Zone>, Error> {
        let Some(name) = self.get("time_zone") else { return Ok(None) };
        Ok(Some(Zone::named_or_utc(&time_zone("time_zone", name)?)))
    }

    fn time_zone(&self) -> Result<Option<TimeZone>, Error> {
        let Some(name) = self.get("time_zone") else { return Ok(None) };
        Ok(TimeZoneDatabase::bundled().get(&time_zone("time_zone", name)?).ok())
    }

    pub(crate) fn page(&self) -> Result<PageRequest, Error> {
        let number = |name: &str, default: u32| match self.get(name) {
            None => Ok(default),
            Some(text) => text
                .parse::<u64>()
                .map(|n| u32::try_from(n).unwrap_or(u32::MAX))
                .map_err(|_| Error::invalid(format!("{name}: `{text}` is not a non-negative integer"))),
        };
        // The minimum limit is 1. With a limit of 0, a client that continues at `offset + limit` would loop
        // forever.
        let limit = number("limit", LIMIT_DEFAULT)?.clamp(1, LIMIT_MAX);
        let offset = number("offset", 0)?;
        if offset.saturating_add(limit) > DEPTH_MAX {
            return Err(Error::invalid(format!(
                "offset: offset + limit must not exceed {DEPTH_MAX}; use a filter to narrow the results"
            )));
        }
        Ok(PageRequest { limit, offset, count_total: self.flag("total")? })
    }

    /// Whether `include[]` contains `name`.
    pub(crate) fn includes(&self, name: &str) -> bool {
        self.all("include").any(|included| included == name)
    }
}

pub(crate) fn means_dry_run(name: &str) -> bool {
    ["dry_run", "dry-run", "dryrun"].iter().any(|spelling| name.eq_ignore_ascii_case(spelling))
}

/// Reads `dry-run`, `dryRun` and a missing value as `dry_run=true`. Ignoring them, like other unknown or empty
/// parameters, would make the change that the caller only wanted to preview.
fn normalize_dry_run((name, value): (String, String)) -> (String, String) {
    if !means_dry_run(&name) {
        return (name, value);
    }
    (DRY_RUN.name.to_owned(), if value.is_empty() { "true".to_owned() } else { value })
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PageRequest {
    /// Page size, from 1 to 100.
    pub(crate) limit: u32,
    pub(crate) offset: u32,
    /// Whether to count the whole list.
    pub(crate) count_total: bool,
}

impl PageRequest {
    /// Returns the pagination fields for the response.
    pub(crate) fn page_info(self, more: bool, total: u64) -> Page {
        Page { limit: self.limit, offset: self.offset, more, total: self.count_total.then_some(total) }
    }

    /// Takes the requested page from a list. Items after the page are read only if the total was requested.
    pub(crate) fn take_page<T>(self, list: impl IntoIterator<Item = T>) -> (Vec<T>, Page) {
        let mut list = list.into_iter();
        let before = list.by_ref().take(self.offset as usize).count();
        self.take_page_of_rest(list, || before)
    }

    /// Like `take_page`, but for an iterator that skips the items before the page on its own. `before` is called
    /// afterward and returns the number of skipped items.
    pub(crate) fn take_page_of_rest<T>(
        self,
        mut list: impl Iterator<Item = T>,
        before: impl FnOnce() -> usize,
    ) -> (Vec<T>, Page) {
        let items: Vec<T> = list.by_ref().take(self.limit as usize).collect();
        let after = if self.count_total { list.count() } else { usize::from(list.next().is_some()) };
        let total = before() + items.len() + after;
        (items, self.page_info(after > 0, total as u64))
    }

    /// Returns the index just past the end of the page.
    pub(crate) fn end(self) -> usize {
        self.offset as usize + self.limit as usize
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn arrays_parse_with_or_without_brackets() {
        for text in
            ["a[]=1&a[]=2", "a%5B%5D=1&a%5B%5D=2", "a=1&a=2", "a[0]=1&a[1]=2", "a=1&a[]=2&ab[]=3&a[x]=4&a="]
        {
            assert_eq!(Query::parse(text).all("a").collect::<Vec<_>>(), ["1", "2"], "{text}");
        }
        assert_eq!(Query::parse("").all("a").count(), 0);
    }

    #[test]
    fn flags_accept_true_false_one_and_zero() {
        for (text, flag) in [
            ("", false),
            ("t=true", true),
            ("t=True", true),
            ("t=1", true),
            ("t=0", false),
            ("t=false", false),
        ] {
            assert_eq!(Query::parse(text).flag("t").unwrap(), flag, "{text}");
        }
        assert!(Query::parse("t=yes").flag("t").is_err());
    }

    #[test]
    fn pagination_clamps_limit_and_rejects_invalid_offset() {
        for (text, page) in [
            ("", Ok((25, 0, false))),
            ("limit=100&offset=9900&total=true", Ok((100, 9900, true))),
            ("limit=0", Ok((1, 0, false))),
            ("limit=99999999999", Ok((100, 0, false))),
            ("offset=9976", Err("offset")),
            ("offset=99999999999", Err("offset")),
            ("limit=-1", Err("limit")),
            ("offset=x", Err("offset")),
            ("total=maybe", Err("total")),
        ] {
            let parsed =
                Query::parse(text).page().map(|request| (request.limit, request.offset, request.count_total));
            match page {
                Ok(page) => assert_eq!(parsed.unwrap(), page, "{text}"),
                Err(name) => {
                    assert!(format!("{:?}", parsed.unwrap_err()).contains(&format!("{name}: ")), "{text}")
                }
            }
        }
    }

    #[test]
    fn times_without_offset_use_requested_time_zone() {
        for (text, iso) in [
            ("since=2026-01-05", "2026-01-05T00:00:00Z"),
            ("since=2026-01-05&time_zone=Europe/Berlin", "2026-01-04T23:00:00Z"),
            ("since=2026-01-05T08:00&time_zone=Europe/Berlin", "2026-01-05T07:00:00Z"),
            ("since=2026-01-05T08:00:00Z&time_zone=Europe/Berlin", "2026-01-05T08:00:00Z"),
            ("since=2026-01-05T08:00:00+01:00", "2026-01-05T07:00:00Z"),
            ("since=2026-01-05T08:00:00%2B0100", "2026-01-05T07:00:00Z"),
        ] {
            assert_eq!(Query::parse(text).time("since").unwrap().unwrap().to_iso(), iso, "{text}");
        }
        for text in ["since=soon", "since=2026-01-05&time_zone=Nowhere"] {
            assert!(Query::parse(text).time("since").is_err(), "{text}");
        }
    }
}
