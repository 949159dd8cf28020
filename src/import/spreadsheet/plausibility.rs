//! Rejects rotas that can be read but are unlikely to be meant, which usually comes from a mistyped year.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::problems::{Place, Problems};
use super::rota::Shift;

/// A longer distance between two shifts is pointed out.
const USUAL_DAYS: u64 = 90;
/// A wrong year moves a shift by nearly 365 days.
const FAR_DAYS: u64 = 300;
const YEAR: Duration = Duration::from_hours(365 * 24);

/// A row or event of a schedule, whether or not it has ended or names a person.
#[derive(Clone, Copy, Debug)]
pub(super) struct Covered {
    pub(super) start: Timestamp,
    pub(super) end: Timestamp,
    pub(super) place: Place,
}

fn days(from: Timestamp, to: Timestamp) -> u64 {
    to.since(from).as_secs() / 86_400
}

/// Sorts the shifts, and joins those of one user that overlap. Only one user can be on call for a schedule.
pub(super) fn without_overlaps(mut shifts: Vec<Shift>, zone: &Zone, problems: &mut Problems) -> Vec<Shift> {
    shifts.sort_by_key(|shift| (shift.start, shift.place));
    let mut kept: Vec<Shift> = Vec::new();
    for shift in shifts {
        match kept.last_mut().filter(|last| shift.start < last.end) {
            Some(last) if last.user == shift.user => last.end = last.end.max(shift.end),
            Some(last) => problems.add_once(
                shift.place,
                format!(
                    "{}'s shift overlaps {}'s ({}) from {} to {}; correct the times, set the handoff time with --at, or use a separate schedule",
                    shift.user.name, last.user.name, last.place, zone.format(shift.start), zone.format(shift.end.min(last.end))
                ),
            ),
            None => kept.push(shift),
        }
    }
    kept
}

/// The import would replace every override between two shifts, however far apart they are.
pub(super) fn check_distances(shifts: &[Shift], problems: &mut Problems, notes: &mut BTreeSet<String>) {
    for (earlier, later) in shifts.iter().zip(shifts.iter().skip(1)) {
        let days = days(earlier.end, later.start);
        let distance = format!("starts {days} days after the previous one ({})", earlier.place);
        if days > FAR_DAYS {
            problems
                .add(later.place, format!("the shift {distance}; correct the year, or import it separately"));
        } else if days > USUAL_DAYS {
            notes.insert(format!("the shift in {} {distance}; check its date", later.place));
        }
    }
    let length = |shift: &Shift| days(shift.start, shift.end);
    let shortest = shifts.iter().map(length).min().unwrap_or_default().max(7);
    if let Some(shift) = shifts.iter().find(|shift| length(shift) > 3 * shortest) {
        notes.insert(format!(
            "the shift in {} lasts {} days, much longer than others; check its dates",
            shift.place,
            length(shift)
        ));
    }
    if shifts.iter().any(|shift| length(shift) <= USUAL_DAYS) {
        for shift in shifts.iter().filter(|shift| length(shift) > FAR_DAYS) {
            let message =
                format!("the shift lasts {} days; correct the year, or import it separately", length(shift));
            problems.add(shift.place, message);
        }
    }
}

/// `year` is the one that the user has confirmed.
pub(super) fn check_first_shift(
    shift: &Shift,
    zone: &Zone,
    year: Option<i16>,
    now: Timestamp,
    problems: &mut Problems,
) {
    let start = zone.civil(shift.start);
    let days = days(now, shift.start);
    if days > FAR_DAYS && year != Some(start.year()) {
        let message = format!(
            "the first shift is on {}, {days} days from now; correct the year, or confirm it with --year {}",
            start.strftime("%-d %B %Y"),
            start.year()
        );
        problems.add(shift.place, message);
    }
}

/// A row with last year's number would be skipped as ended, and leave a gap. `rows` are in the order of the file.
pub(super) fn check_ended_rows(rows: &[Covered], now: Timestamp, problems: &mut Problems) {
    let starts: BTreeSet<Timestamp> = rows.iter().map(|row| row.start).collect();
    let pairs = rows.iter().zip(rows.iter().skip(1));
    for (row, neighbor) in pairs.flat_map(|(first, second)| [(first, second), (second, first)]) {
        let meant = row.start.plus(YEAR);
        let is_next_to_neighbor =
            days(meant.min(neighbor.start), meant.max(neighbor.start)) <= 366 - FAR_DAYS;
        // Rows that are sorted by name jump back too, but leave no gap.
        let is_taken = starts.range(meant..=meant.plus(Duration::from_hours(24))).next().is_some();
        if row.end <= now && row.end.plus(YEAR) > now && is_next_to_neighbor && !is_taken {
            let message = format!(
                "the shift is about a year before the one next to it ({}); correct the year, or remove the row",
                neighbor.place
            );
            problems.add(row.place, message);
            return;
        }
    }
}
