//! Distributes rotations across schedules. Other products let several users be on call in one schedule at the same
//! time, whereas a `pd` schedule has only one user on call at a time.

use pd_base::config;
use pd_base::time::{Timestamp, parse_time_of_day};
use pd_wire::configuration::seconds::{DAY, HOUR, WEEK};
use pd_wire::configuration::{DAYS, DurationValue, Layer};

use crate::Shift;

/// One of the `pd` schedules that a source schedule is split into.
#[derive(Clone, Debug, Default)]
pub(crate) struct Part {
    pub(crate) layers: Vec<Layer>,
    pub(crate) overrides: Vec<Shift>,
}

/// Adds a layer to the first part that has no overlapping layer, and returns that part's index.
pub(crate) fn add_layer(parts: &mut Vec<Part>, layer: Layer) -> usize {
    let index = first_free(parts, |part| !part.layers.iter().any(|existing| overlap(existing, &layer)));
    parts[index].layers.push(layer);
    index
}

/// Adds shifts that cannot be expressed as layers. They become overrides in parts that have no layers.
pub(crate) fn add_shifts(parts: &mut Vec<Part>, mut shifts: Vec<Shift>) {
    shifts.sort();
    shifts.dedup();
    for shift in shifts {
        let index = first_free(parts, |part| {
            part.layers.is_empty() && part.overrides.last().is_none_or(|last| last.end <= shift.start)
        });
        parts[index].overrides.push(shift);
    }
}

fn first_free(parts: &mut Vec<Part>, is_free: impl Fn(&Part) -> bool) -> usize {
    parts.iter().position(is_free).unwrap_or_else(|| {
        parts.push(Part::default());
        parts.len() - 1
    })
}

/// Whether the layer is within `pd`'s limits for users, shift length and restrictions.
pub(crate) fn is_within_limits(layer: &Layer) -> bool {
    (1..=100).contains(&layer.users.len())
        && (HOUR / 4..=366 * DAY).contains(&seconds(&layer.turn))
        && layer.restrictions.len() <= 28
}

/// Whether the two layers can have users on call at the same time.
pub(crate) fn overlap(one: &Layer, other: &Layer) -> bool {
    let at = |time: &Option<String>| time.as_deref().and_then(Timestamp::parse);
    let ends_before =
        |a: &Layer, b: &Layer| at(&a.end).zip(at(&b.start)).is_some_and(|(end, start)| end <= start);
    let ahead = |from: u64, to: u64| (to + WEEK - from) % WEEK;
    let intersects =
        |a: &(u64, u64)| hours(other).iter().any(|b| ahead(a.0, b.0) < a.1 || ahead(b.0, a.0) < b.1);
    !ends_before(one, other) && !ends_before(other, one) && hours(one).iter().any(intersects)
}

/// Returns the weekly windows in which a layer is active, as (start, length) in seconds from the start of Monday.
fn hours(layer: &Layer) -> Vec<(u64, u64)> {
    let mut hours = Vec::new();
    for restriction in &layer.restrictions {
        let days =
            (0..).zip(DAYS).filter(|(_, name)| restriction.day.as_deref().is_none_or(|day| day == *name));
        let start = u64::from(parse_time_of_day(&restriction.start).unwrap_or_default());
        hours.extend(days.map(|(day, _)| (day * DAY + start, seconds(&restriction.duration))));
    }
    if hours.is_empty() { vec![(0, WEEK)] } else { hours }
}

pub(crate) fn seconds(length: &DurationValue) -> u64 {
    match length {
        DurationValue::Seconds(seconds) => *seconds,
        DurationValue::Text(text) => config::duration(text).unwrap_or_default().as_secs(),
    }
}
