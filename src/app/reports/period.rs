//! The whole days that a report covers.

use jiff::ToSpan as _;
use jiff::civil::Date;
use pd_api::rest::error::Error;
use pd_domain::span::Span;

use crate::calendar::{between, monday_of, parse_date};
use crate::context::AppContext;

const DAYS_MAX: u16 = 365;
const MONTHS_OFFERED: usize = 13;

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Period {
    /// The period in a URL: `30d`, `2027-01` or `2027-01-04..2027-01-10`.
    pub(super) key: String,
    pub(super) label: String,
    pub(super) first: Date,
    pub(super) last: Date,
}

impl Period {
    pub(super) fn parse(key: &str, today: Date) -> Result<Self, Error> {
        let period = if let Some(days) = key.strip_suffix('d').and_then(|days| days.parse().ok()) {
            Self::last_days(days, today)
        } else if let Some((first, last)) = key.split_once("..") {
            Self::dates(parse_date(first)?, parse_date(last)?)
        } else {
            Self::month(parse_date(&format!("{key}-01"))?)
        };
        if period.first > today || !(1..=DAYS_MAX.into()).contains(&period.days()) {
            return Err(Error::invalid("choose a period that has begun and is at most a year long"));
        }
        Ok(period)
    }

    pub(super) fn last_days(days: u16, today: Date) -> Self {
        let days = days.clamp(1, DAYS_MAX);
        Self {
            key: format!("{days}d"),
            label: format!("Last {days} days"),
            first: today.saturating_sub(i32::from(days - 1).days()),
            last: today,
        }
    }

    fn month(day: Date) -> Self {
        Self {
            key: day.strftime("%Y-%m").to_string(),
            label: day.strftime("%B %Y").to_string(),
            first: day.first_of_month(),
            last: day.last_of_month(),
        }
    }

    fn dates(first: Date, last: Date) -> Self {
        let start = if first == last { String::new() } else { first.strftime("%-d %b – ").to_string() };
        Self {
            key: format!("{first}..{last}"),
            label: format!("{start}{}", last.strftime("%-d %b %Y")),
            first,
            last,
        }
    }

    fn days(&self) -> i32 {
        (self.last - self.first).get_days() + 1
    }

    pub(super) fn span(&self, cx: &AppContext) -> Span {
        between(&cx.reader.zone, self.first, self.last.saturating_add(1.day()))
    }

    /// Returns the periods to offer, including this one.
    pub(super) fn choices(&self, today: Date) -> Vec<Self> {
        let mut choices = Vec::from([7, 30, 90, DAYS_MAX].map(|days| Self::last_days(days, today)));
        choices.extend(today.first_of_month().series(-1.month()).take(MONTHS_OFFERED).map(Self::month));
        if !choices.contains(self) {
            choices.insert(0, self.clone());
        }
        choices
    }

    /// Splits the period up to today into days, weeks or months, depending on its length.
    pub(super) fn buckets(&self, today: Date) -> Vec<Self> {
        let mut buckets = Vec::new();
        let mut first = self.first;
        while first <= self.last.min(today) {
            let last = match self.days() {
                ..=31 => first,
                32..=183 => monday_of(first).saturating_add(6.days()),
                _ => first.last_of_month(),
            };
            buckets.push(Self::dates(first, last.min(self.last)));
            first = last.saturating_add(1.day());
        }
        buckets
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn buckets_cover_each_elapsed_day_once() {
        let today = jiff::civil::date(2027, 3, 10);
        for (key, count, days) in
            [("7d", 7, 7), ("2027-02", 28, 28), ("2027-03", 10, 10), ("90d", 14, 90), ("365d", 13, 365)]
        {
            let buckets = Period::parse(key, today).unwrap().buckets(today);
            assert_eq!((buckets.len(), buckets.iter().map(Period::days).sum()), (count, days), "{key}");
        }
        for key in ["2027-04", "2027-02-03..2027-02-01", "2020-01-01..2027-01-01", "soon"] {
            assert!(Period::parse(key, today).is_err(), "{key}");
        }
    }
}
