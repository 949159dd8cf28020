//! Compares who is on call in the source and in `pd`, to the second, and explains any differences. Does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::{Shift, SourceSchedule};

pub const COMPARISON_PERIOD: Duration = Duration::from_secs(90 * 24 * 60 * 60);

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Difference {
    pub time: Range<Timestamp>,
    pub in_source: BTreeSet<String>,
    pub in_pd: BTreeSet<String>,
    /// The cause of the difference, or `None` if it is unknown.
    pub cause: Option<String>,
}

/// The rendered shifts of the `pd` schedules that one source schedule was translated into.
#[derive(Debug, Default)]
pub struct Rendered {
    pub shifts: Vec<Shift>,
    /// Overrides that did not come from this import.
    pub other_overrides: Vec<Shift>,
}

pub fn differences(
    source: &SourceSchedule,
    rendered: &Rendered,
    range: &Range<Timestamp>,
    is_user: impl Fn(&str) -> bool,
) -> Vec<Difference> {
    // Maps each instant to the users who go on call (1) or off call (-1) at that instant. Side 0 is the source, and
    // side 1 is `pd`.
    let mut edges: BTreeMap<Timestamp, Vec<(usize, &str, i32)>> = BTreeMap::new();
    for (side, shifts) in [&source.shifts, &rendered.shifts].into_iter().enumerate() {
        for shift in shifts.iter().filter(|shift| shift.start < range.end && shift.end > range.start) {
            edges.entry(shift.start.max(range.start)).or_default().push((side, &shift.user, 1));
            edges.entry(shift.end.min(range.end)).or_default().push((side, &shift.user, -1));
        }
    }
    let mut on_call = [BTreeMap::new(), BTreeMap::new()];
    let mut found = Vec::<Difference>::new();
    for ((start, changes), end) in edges.iter().zip(edges.keys().skip(1)) {
        for (side, user, change) in changes {
            *on_call[*side].entry(*user).or_insert(0) += change;
        }
        let [in_source, in_pd] = on_call.each_ref().map(|all| {
            all.iter()
                .filter(|(_, count)| **count > 0)
                .map(|(user, _)| (*user).to_owned())
                .collect::<BTreeSet<_>>()
        });
        match found.last_mut() {
            _ if in_source == in_pd => {}
            Some(last) if last.time.end == *start && last.in_source == in_source && last.in_pd == in_pd => {
                last.time.end = *end
            }
            _ => found.push(Difference { time: *start..*end, in_source, in_pd, cause: None }),
        }
    }
    for difference in &mut found {
        let covers = |cover: &Shift| cover.start < difference.time.end && difference.time.start < cover.end;
        difference.cause = if let Some(missing) = difference.in_source.iter().find(|user| !is_user(user)) {
            Some(format!("{missing} is not a pd user"))
        } else if rendered.other_overrides.iter().any(covers) {
            Some("an override exists only in pd".to_owned())
        } else {
            (!source.caveats.is_empty()).then(|| format!("not imported: {}", source.caveats.join("; ")))
        };
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shifts(all: &[(i64, i64, &str)]) -> Vec<Shift> {
        all.iter()
            .map(|(start, end, user)| Shift {
                start: Timestamp::from_millis(*start),
                end: Timestamp::from_millis(*end),
                user: (*user).to_owned(),
            })
            .collect()
    }

    #[test]
    fn comparison_checks_on_call_users_rather_than_shift_boundaries() {
        let source = SourceSchedule {
            names: Vec::new(),
            shifts: shifts(&[(-5, 10, "ann"), (10, 20, "gone"), (20, 30, "bob"), (30, 50, "ann")]),
            caveats: Vec::new(),
        };
        let rendered = Rendered {
            shifts: shifts(&[(0, 4, "ann"), (2, 10, "ann"), (20, 39, "ann")]),
            other_overrides: shifts(&[(20, 30, "ann")]),
        };
        let found =
            differences(&source, &rendered, &(Timestamp::EPOCH..Timestamp::from_millis(40)), |user| {
                user != "gone"
            });
        let found: Vec<_> = found
            .iter()
            .map(|difference| {
                (
                    difference.time.start.as_millis(),
                    difference.time.end.as_millis(),
                    difference.cause.as_deref(),
                )
            })
            .collect();
        assert_eq!(
            found,
            [
                (10, 20, Some("gone is not a pd user")),
                (20, 30, Some("an override exists only in pd")),
                (39, 40, None)
            ]
        );
    }
}
