//! Rejects rotas that parse but are unlikely to be what the author intended, usually because of a mistyped year.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::problems::{Place, Problems};
use super::rota::Shift;

/// The longest gap between two shifts, in days, that is accepted without a note.
const USUAL_DAYS: u64 = 90;
/// The longest plausible gap or shift, in days. Anything longer suggests a mistyped year, which moves a date by
/// about 365 days.
const FAR_DAYS: u64 = 300;
const YEAR: Duration = Duration::from_hours(365 * 24);

/// The period that a row or event covers in a schedule. It is recorded even if the shift has ended or is
/// unassigned.
#[derive(Clone, Copy, Debug)]
pub(super) struct Covered {
    pub(super) start: Timestamp,
    pub(super) end: Timestamp,
    pub(super) place: Place,
    pub(super) is_empty: bool,
    /// The month in which the period starts, in the schedule's time zone.
    pub(super) month: i8,
}

impl Covered {
    fn row(&self) -> Option<usize> {
        match self.place {
            Place::Cell { row, .. } => Some(row),
            _ => None,
        }
    }
}

fn days(from: Timestamp, to: Timestamp) -> u64 {
    to.since(from).as_secs() / 86_400
}

/// Sorts the shifts and merges overlapping shifts of the same user. Other overlaps are reported, because a schedule
/// has only one user on call.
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

/// Checks for unusually long gaps and shifts. A long gap is risky because the import replaces all existing
/// overrides within the gap.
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

/// Checks that the first shift is not implausibly far in the future. `year` is the year that the user confirmed
/// with `--year`.
pub(super) fn check_first_shift(
    shift: &Shift,
    zone: &Zone,
    year: Option<i16>,
    now: Timestamp,
    problems: &mut Problems,
    notes: &mut BTreeSet<String>,
) {
    let start = zone.civil(shift.start);
    let days = days(now, shift.start);
    if days <= FAR_DAYS {
        return;
    }
    let distance = format!("the first shift is on {}, {days} days from now", start.strftime("%-d %B %Y"));
    if year == Some(start.year()) {
        notes.insert(format!(
            "{distance}; --year is the year of the file's first date, so check that it is right"
        ));
    } else {
        problems.add(
            shift.place,
            format!("{distance}; correct the year, or confirm it with --year {}", start.year()),
        );
    }
}

/// Returns the time range in which the import replaces existing overrides. Rows that have ended are included, so
/// that the range still covers the current shift if that shift's row was removed from the file.
pub(super) fn range(rows: &[Covered]) -> (Timestamp, Timestamp) {
    // In a monthly grid, the first and last weeks have empty cells for the days of the adjacent months. Exclude
    // those days, because they belong to other files.
    let filled = || rows.iter().filter(|cell| !cell.is_empty);
    let filled_rows: BTreeSet<usize> = filled().filter_map(Covered::row).collect();
    let filled_months: BTreeSet<_> = filled().map(|cell| (cell.row(), cell.month)).collect();
    let is_padding = |cell: &&Covered| {
        cell.row().is_some_and(|row| filled_rows.contains(&row))
            && !filled_months.contains(&(cell.row(), cell.month))
    };
    let cells = || rows.iter().filter(|cell| !is_padding(cell));
    let start = cells().map(|cell| cell.start).min().unwrap_or(Timestamp::MAX);
    let end = cells().map(|cell| cell.end).max().unwrap_or(Timestamp::MIN);
    (start, end)
}

/// Reports a row whose date is far out of order in an otherwise sorted file. Such a row probably has a mistyped
/// month. It would extend the imported range, so the import would remove shifts that came from another file.
pub(super) fn check_stray_row(cells: &[Covered], now: Timestamp, problems: &mut Problems) {
    let rows: Vec<Covered> = cells
        .chunk_by(|cell, next| cell.row() == next.row())
        .filter(|row| row[0].row().is_some())
        .map(|row| {
            let (start, end) = range(row);
            Covered { start, end, ..row[0] }
        })
        .collect();
    if rows.is_sorted_by_key(|row| row.start) {
        return;
    }
    let earliest = (0..rows.len()).min_by_key(|index| rows[*index].start);
    let latest = (0..rows.len()).max_by_key(|index| rows[*index].start);
    for index in earliest.into_iter().chain(latest) {
        let mut others = rows.clone();
        let row = others.remove(index);
        let [first, _, .., last] = others[..] else { return };
        if !others.is_sorted_by_key(|other| other.start) {
            continue;
        }
        // The import never changes past shifts, so measure only the part of the distance that lies in the future.
        let distance = first.start.since(row.end.max(now)).max(row.start.since(last.end));
        let gaps = others.windows(2).map(|pair| pair[1].start.since(pair[0].end));
        if gaps.max().is_some_and(|usual| distance > usual) {
            let message =
                "the date is out of order and far from the other rows; correct it, or sort the rows";
            problems.add(row.place, message.to_owned());
        }
    }
}

/// Reports a row that was mistakenly dated last year. Without this check, the row would be skipped as a past shift
/// and leave a gap. `rows` must be in file order.
pub(super) fn check_ended_rows(rows: &[Covered], now: Timestamp, problems: &mut Problems) {
    let starts: BTreeSet<Timestamp> = rows.iter().map(|row| row.start).collect();
    let pairs = rows.iter().zip(rows.iter().skip(1));
    for (row, neighbor) in pairs.flat_map(|(first, second)| [(first, second), (second, first)]) {
        let intended = row.start.plus(YEAR);
        let is_next_to_neighbor =
            days(intended.min(neighbor.start), intended.max(neighbor.start)) <= 366 - FAR_DAYS;
        // In a file sorted by name, the dates also jump backward. In that case another row already starts on the
        // same date a year later, so there is no gap to report.
        let is_taken = starts.range(intended..=intended.plus(Duration::from_hours(24))).next().is_some();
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
