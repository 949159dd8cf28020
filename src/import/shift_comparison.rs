//! Compares who is on call at the source and here, to the second, and says why they differ. Pure.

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
    /// `None`: no cause is known.
    pub cause: Option<String>,
}

/// What the schedules here say that one of the source has become.
#[derive(Debug, Default)]
pub struct Rendered {
    pub shifts: Vec<Shift>,
    /// Those that this import has not brought.
    pub other_overrides: Vec<Shift>,
}

pub fn differences(
    source: &SourceSchedule,
    here: &Rendered,
    range: &Range<Timestamp>,
    is_user: impl Fn(&str) -> bool,
) -> Vec<Difference> {
    // At each instant, the users who come on call (1) or go off (-1), on either side.
    let mut edges: BTreeMap<Timestamp, Vec<(usize, &str, i32)>> = BTreeMap::new();
    for (side, shifts) in [&source.shifts, &here.shifts].into_iter().enumerate() {
        for it in shifts.iter().filter(|it| it.start < range.end && it.end > range.start) {
            edges.entry(it.start.max(range.start)).or_default().push((side, &it.user, 1));
            edges.entry(it.end.min(range.end)).or_default().push((side, &it.user, -1));
        }
    }
    let (mut on_call, mut found) = ([BTreeMap::new(), BTreeMap::new()], Vec::<Difference>::new());
    for ((start, changes), end) in edges.iter().zip(edges.keys().skip(1)) {
        for (side, user, change) in changes {
            *on_call[*side].entry(*user).or_insert(0) += change;
        }
        let [there, here] = on_call.each_ref().map(|all| {
            all.iter()
                .filter(|(_, count)| **count > 0)
                .map(|(user, _)| (*user).to_owned())
                .collect::<BTreeSet<_>>()
        });
        match found.last_mut() {
            _ if there == here => {}
            Some(last) if last.time.end == *start && last.in_source == there && last.in_pd == here => {
                last.time.end = *end
            }
            _ => found.push(Difference { time: *start..*end, in_source: there, in_pd: here, cause: None }),
        }
    }
    for it in &mut found {
        let covers = |cover: &Shift| cover.start < it.time.end && it.time.start < cover.end;
        it.cause = if let Some(missing) = it.in_source.iter().find(|user| !is_user(user)) {
            Some(format!("{missing} is not a pd user"))
        } else if here.other_overrides.iter().any(covers) {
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
    fn only_who_is_on_call_counts_and_no_cause_is_made_up() {
        let source = SourceSchedule {
            names: Vec::new(),
            shifts: shifts(&[(-5, 10, "ann"), (10, 20, "gone"), (20, 30, "bob"), (30, 50, "ann")]),
            caveats: Vec::new(),
        };
        let here = Rendered {
            shifts: shifts(&[(0, 4, "ann"), (2, 10, "ann"), (20, 39, "ann")]),
            other_overrides: shifts(&[(20, 30, "ann")]),
        };
        let found = differences(&source, &here, &(Timestamp::EPOCH..Timestamp::from_millis(40)), |user| {
            user != "gone"
        });
        let found: Vec<_> = found
            .iter()
            .map(|it| (it.time.start.as_millis(), it.time.end.as_millis(), it.cause.as_deref()))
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
