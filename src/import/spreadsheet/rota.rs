//! Turns a spreadsheet or a calendar into the upcoming shifts of each schedule.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_wire::rest::shift_import::{SCHEDULES_MAX, SHIFTS_MAX};

use super::directory::Directory;
use super::header::ROTA;
use super::problems::{Place, Problems, quote};
use super::table::{Table, check_size};
use super::{DateOrder, RowLength, TableOptions, calendar, fold, layout};

/// Headers that name a schedule even if it does not exist yet and none of their users do.
const ROLES: [&str; 11] = [
    "primary",
    "secondary",
    "tertiary",
    "backup",
    "escalation",
    "l1",
    "l2",
    "l3",
    "level 1",
    "level 2",
    "level 3",
];

/// Limits for the days between two shifts. A wrong year moves a shift by nearly 365 days or more.
const DISTANCE_DAYS_USUAL: u64 = 90;
const DISTANCE_DAYS_MAX: u64 = 400;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KnownUser {
    pub id: String,
    pub name: String,
    pub email: String,
}

/// What exists on the server.
#[derive(Clone, Debug)]
pub struct Account {
    pub users: Vec<KnownUser>,
    /// The name and time zone of each schedule.
    pub schedules: Vec<(String, Zone)>,
    /// The time zone for new schedules.
    pub default_zone: Zone,
}

#[derive(Clone, Debug, Default)]
pub struct Options {
    pub table: TableOptions,
    /// The schedule for a file that names none, or to use instead of the only one that it names.
    pub schedule: Option<String>,
    /// The time zone of the file's times, instead of each schedule's.
    pub zone: Option<Zone>,
    pub date_order: Option<DateOrder>,
    /// When shifts without a time start, in seconds after midnight.
    pub handoff: Option<u32>,
    pub row_length: Option<RowLength>,
    /// Only calendar events whose title contains this text are shifts.
    pub title_filter: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Rota {
    /// Without those whose shifts have all ended.
    pub schedules: Vec<ScheduleShifts>,
    /// The number of shifts that were skipped because they have ended.
    pub ended: usize,
    /// What was assumed or ignored.
    pub notes: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct ScheduleShifts {
    pub name: String,
    /// The zone in which the file's times were read.
    pub zone: Zone,
    /// The range that the file covers, including rows that name nobody.
    pub start: Timestamp,
    pub end: Timestamp,
    /// In order, without overlaps.
    pub shifts: Vec<Shift>,
}

#[derive(Clone, Debug)]
pub struct Shift {
    pub start: Timestamp,
    pub end: Timestamp,
    pub user: KnownUser,
    place: Place,
}

/// Reads a CSV, xlsx or iCalendar file.
///
/// # Errors
/// Everything that is invalid or ambiguous. People in shifts that have ended are not checked: they may have left.
pub fn read(bytes: &[u8], account: &Account, options: &Options, now: Timestamp) -> Result<Rota, Problems> {
    check_size(bytes)?;
    let mut builder = Builder {
        account,
        options,
        now,
        directory: Directory::new(&account.users),
        problems: Problems::default(),
        notes: BTreeSet::new(),
        keeps_labels: false,
        schedules: Vec::new(),
        labels: BTreeMap::new(),
        unknown_people: BTreeSet::new(),
        ended: 0,
        unassigned: 0,
    };
    if calendar::is_calendar(bytes) {
        calendar::read(bytes, &mut builder)?;
    } else {
        layout::read(&Table::read(bytes, &ROTA, &options.table)?, &mut builder)?;
    }
    builder.finish()
}

/// A row or an event whose person has not been looked up.
pub(super) struct Entry<'a> {
    pub(super) start: Timestamp,
    pub(super) end: Timestamp,
    pub(super) person: &'a str,
    pub(super) place: Place,
}

/// Collects the shifts of a file by schedule.
pub(super) struct Builder<'a> {
    pub(super) account: &'a Account,
    pub(super) options: &'a Options,
    pub(super) now: Timestamp,
    pub(super) directory: Directory<'a>,
    pub(super) problems: Problems,
    pub(super) notes: BTreeSet<String>,
    /// Whether `--schedule` is only for shifts without a label, as with the columns `On call` and `Backup`.
    pub(super) keeps_labels: bool,
    schedules: Vec<ScheduleShifts>,
    /// The index in `schedules` for each label in the file; `None` if its shifts are not imported.
    labels: BTreeMap<Option<String>, Option<usize>>,
    /// Each is reported once.
    unknown_people: BTreeSet<String>,
    ended: usize,
    unassigned: usize,
}

impl<'a> Builder<'a> {
    pub(super) fn is_schedule_name(&self, name: &str) -> bool {
        let name = fold(name);
        ROLES.contains(&name.as_str())
            || self.account.schedules.iter().any(|(known, _)| fold(known) == name)
            || self.options.table.renames.iter().any(|(from, to)| fold(from) == name || fold(to) == name)
    }

    /// The index of the schedule that is called `label` after renaming. `None` if it is ignored or a problem was reported.
    pub(super) fn schedule(&mut self, label: Option<&str>) -> Option<usize> {
        let key = label.map(fold);
        if let Some(known) = self.labels.get(&key) {
            return *known;
        }
        let index = self.add_schedule(label).unwrap_or_else(|message| {
            self.problems.add(Place::File, message);
            None
        });
        self.labels.insert(key, index);
        index
    }

    fn add_schedule(&mut self, label: Option<&str>) -> Result<Option<usize>, String> {
        let options = self.options;
        let name = match (label, options.schedule.as_deref()) {
            (Some(""), _) => return Ok(None),
            (Some(label), None) => label,
            (Some(label), Some(_)) if self.keeps_labels => label,
            (_, Some(chosen)) if self.schedules.is_empty() || self.keeps_labels => chosen,
            (_, Some(_)) => {
                return Err(format!(
                    "--schedule cannot be used because the file has several schedules, including {}; rename them \
                     with --column NAME=SCHEDULE, or ignore them with --column NAME=",
                    quote(label.unwrap_or_default())
                ));
            }
            (None, None) => return Err("the file does not name its schedule; add --schedule NAME".to_owned()),
        };
        if let Some(index) = self.schedules.iter().position(|schedule| fold(&schedule.name) == fold(name)) {
            return Ok(Some(index));
        }
        if self.schedules.len() >= SCHEDULES_MAX {
            return Err(format!(
                "schedule {} exceeds the limit of {SCHEDULES_MAX} per file; split the file",
                quote(name)
            ));
        }
        let known = self.account.schedules.iter().find(|(known, _)| fold(known) == fold(name));
        let (name, zone) =
            known.map_or((name, &self.account.default_zone), |(name, zone)| (name.as_str(), zone));
        self.schedules.push(ScheduleShifts {
            name: name.to_owned(),
            zone: options.zone.as_ref().unwrap_or(zone).clone(),
            start: Timestamp::MAX,
            end: Timestamp::MIN,
            shifts: Vec::new(),
        });
        Ok(Some(self.schedules.len() - 1))
    }

    pub(super) fn zone(&self, schedule: usize) -> &Zone {
        &self.schedules[schedule].zone
    }

    pub(super) fn add(&mut self, schedule: usize, Entry { start, end, person, place }: Entry<'_>) {
        let is_nobody = self.directory.is_nobody(person);
        let covered = &mut self.schedules[schedule];
        // Rows that have ended count too, so that the range has no hole if the current row was removed.
        covered.start = covered.start.min(start);
        covered.end = covered.end.max(end);
        if end <= self.now {
            self.ended += usize::from(!is_nobody);
        } else if is_nobody {
            self.unassigned += 1;
        } else if let Some(user) = self.find_user(person, place) {
            self.schedules[schedule].shifts.push(Shift { start, end, user: user.clone(), place });
        }
    }

    pub(super) fn count_ended(&mut self, count: usize) {
        self.ended += count;
    }

    pub(super) fn find_user(&mut self, person: &str, place: Place) -> Option<&'a KnownUser> {
        let user = self.directory.find(person);
        if user.is_none() && !self.directory.is_nobody(person) && self.unknown_people.insert(fold(person)) {
            // Finding a suggestion is slow.
            let message =
                if self.problems.is_full() { String::new() } else { self.directory.explain(person) };
            self.problems.add(place, message);
        }
        user
    }

    fn finish(mut self) -> Result<Rota, Problems> {
        self.schedules.retain(|schedule| schedule.end > self.now);
        for schedule in &mut self.schedules {
            schedule.shifts = without_overlaps(std::mem::take(&mut schedule.shifts), &mut self.problems);
            check_distances(&schedule.shifts, &mut self.problems, &mut self.notes);
        }
        let upcoming: usize = self.schedules.iter().map(|schedule| schedule.shifts.len()).sum();
        if upcoming > SHIFTS_MAX {
            let message = format!(
                "the file has {upcoming} upcoming shifts, but the limit is {SHIFTS_MAX}; import a shorter period"
            );
            self.problems.add(Place::File, message);
        }
        if self.unassigned > 0 {
            self.notes.insert(format!(
                "shifts that name nobody are left to the schedule's layers: {}",
                self.unassigned
            ));
        }
        let rota =
            Rota { schedules: self.schedules, ended: self.ended, notes: self.notes.into_iter().collect() };
        let rota = self.problems.into_result(rota)?;
        if rota.schedules.is_empty() && rota.ended == 0 {
            return Err(Problems::of_file("the file has no shifts"));
        }
        Ok(rota)
    }
}

/// A shift long after the one before it usually has a mistyped year, and the import would replace everything between them.
fn check_distances(shifts: &[Shift], problems: &mut Problems, notes: &mut BTreeSet<String>) {
    for (earlier, later) in shifts.iter().zip(shifts.iter().skip(1)) {
        let days = later.start.since(earlier.end).as_secs() / 86_400;
        let distance = format!("starts {days} days after the previous one ({})", earlier.place);
        if days > DISTANCE_DAYS_MAX {
            problems
                .add(later.place, format!("the shift {distance}; correct the year, or import it separately"));
        } else if days > DISTANCE_DAYS_USUAL {
            notes.insert(format!("the shift in {} {distance}; check its date", later.place));
        }
    }
}

/// Sorts the shifts, and joins those of one user that overlap. Only one user can be on call for a schedule.
fn without_overlaps(mut shifts: Vec<Shift>, problems: &mut Problems) -> Vec<Shift> {
    shifts.sort_by_key(|shift| (shift.start, shift.place));
    let mut kept: Vec<Shift> = Vec::new();
    for shift in shifts {
        match kept.last_mut().filter(|last| shift.start < last.end) {
            Some(last) if last.user == shift.user => last.end = last.end.max(shift.end),
            Some(last) => problems.add(
                shift.place,
                format!(
                    "{}'s shift overlaps {}'s ({}); correct the times, or use a separate schedule",
                    shift.user.name, last.user.name, last.place
                ),
            ),
            None => kept.push(shift),
        }
    }
    kept
}
