//! Turns a spreadsheet or a calendar into the upcoming shifts of each schedule.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::config::nearest;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::schedule::OverrideCreate;
use pd_wire::rest::shift_import::{self, SCHEDULES_MAX, SHIFTS_MAX, ShiftImportCreate};

use super::directory::Directory;
use super::header::ROTA;
use super::plausibility::{self, Covered};
use super::problems::{Place, Problems, quote};
use super::slot::Slot;
use super::table::{ROWS_MAX, Table, check_size};
use super::{DateOrder, EndDate, Hours, RowLength, TableOptions, calendar, fold, layout};

/// Headers that are treated as schedule names even if neither the schedule nor any of the column's users exist yet.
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

/// Maximum number of rows that are shown as examples of how the file was read.
const EXAMPLES_MAX: usize = 3;
/// Maximum number of shifts that are shown for each example.
const EXAMPLE_SHIFTS_MAX: usize = 7;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KnownUser {
    pub id: String,
    pub name: String,
    pub email: String,
}

/// The users and schedules that exist on the server.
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
    /// The schedule to import into. It is used if the file names no schedule, and it overrides the name if the file
    /// names exactly one.
    pub schedule: Option<String>,
    /// The time zone of the file's times. Overrides each schedule's time zone.
    pub zone: Option<Zone>,
    pub date_order: Option<DateOrder>,
    /// The start time for shifts that do not specify one, in seconds after midnight.
    pub handoff: Option<u32>,
    pub row_length: Option<RowLength>,
    pub end_date: Option<EndDate>,
    /// The year of the file's first date. Setting it also confirms a rota that starts far in the future.
    pub year: Option<i16>,
    /// The daily hours of each named shift. An entry without a name applies to all other rows.
    pub hours: Vec<(Option<String>, Hours)>,
    /// If set, only calendar events whose title contains this text are treated as shifts.
    pub title_filter: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Rota {
    /// The schedules in the file, excluding those whose shifts have all ended.
    pub schedules: Vec<ScheduleShifts>,
    /// The number of shifts that were skipped because they have ended.
    pub ended: usize,
    /// Notes about what was assumed or ignored.
    pub notes: Vec<String>,
    /// The first few rows that have not ended, as examples of how the file was read.
    pub examples: Vec<Example>,
}

impl Rota {
    pub fn to_request(&self) -> ShiftImportCreate {
        let shift = |shift: &Shift| OverrideCreate {
            start: shift.start.to_iso(),
            end: shift.end.to_iso(),
            user: ReferenceInput::new(Kind::User, &shift.user.id),
        };
        let schedules = self.schedules.iter().map(|schedule| shift_import::ScheduleShifts {
            name: schedule.name.clone(),
            time_zone: schedule.zone.name().to_owned(),
            start: schedule.start.to_iso(),
            end: schedule.end.to_iso(),
            shifts: schedule.shifts.iter().map(shift).collect(),
        });
        ShiftImportCreate { schedules: schedules.collect() }
    }
}

/// A row or event, and the shifts that were parsed from it.
#[derive(Clone, Debug)]
pub struct Example {
    /// The location in the file, such as `row 2`.
    pub place: String,
    pub text: String,
    pub shifts: Vec<ExampleShift>,
    pub more_shifts: usize,
}

#[derive(Clone, Debug)]
pub struct ExampleShift {
    pub schedule: String,
    pub zone: Zone,
    pub start: Timestamp,
    pub end: Timestamp,
    /// `None` if the shift is unassigned and left to the schedule's layers.
    pub user: Option<KnownUser>,
}

#[derive(Clone, Debug)]
pub struct ScheduleShifts {
    pub name: String,
    /// The zone in which the file's times were read.
    pub zone: Zone,
    /// The start of the range that the file covers, including unassigned rows.
    pub start: Timestamp,
    pub end: Timestamp,
    /// The shifts in chronological order, without overlaps.
    pub shifts: Vec<Shift>,
}

#[derive(Clone, Debug)]
pub struct Shift {
    pub start: Timestamp,
    pub end: Timestamp,
    pub user: KnownUser,
    pub(super) place: Place,
}

/// Parses an entry of [`Options::hours`].
///
/// # Errors
/// Returns the expected format.
pub fn parse_hours(text: &str) -> Result<(Option<String>, Hours), &'static str> {
    let (name, hours) =
        text.rsplit_once('=').map_or((None, text), |(name, hours)| (Some(name.to_owned()), hours));
    Ok((name, Hours::parse(hours).ok_or("expected hours such as 09:00-17:00 or Night=8pm-8am")?))
}

/// Reads a CSV, xlsx or iCalendar file.
///
/// # Errors
/// Returns a list of everything in the file that is invalid or ambiguous. Names in past shifts are not checked,
/// because those people may have left the organization.
pub fn read(bytes: &[u8], account: &Account, options: &Options, now: Timestamp) -> Result<Rota, Problems> {
    check_size(bytes)?;
    let mut builder = Builder {
        account,
        options,
        now,
        directory: Directory::new(&account.users),
        problems: Problems::default(),
        notes: BTreeSet::new(),
        skipped: BTreeSet::new(),
        keeps_labels: false,
        schedules: Vec::new(),
        covered: BTreeMap::new(),
        examples: BTreeMap::new(),
        labels: BTreeMap::new(),
        unknown_people: BTreeSet::new(),
        ended: 0,
        unassigned: 0,
    };
    if calendar::is_calendar(bytes) {
        calendar::read(bytes, &mut builder)?;
    } else {
        if options.title_filter.is_some() {
            builder.notes.insert("--match has no effect, because the file is not a calendar".to_owned());
        }
        layout::read(&Table::read(bytes, &ROTA, &options.table)?, &mut builder)?;
    }
    builder.finish()
}

/// A row or event whose person has not been looked up yet.
pub(super) struct Entry<'a> {
    pub(super) start: Timestamp,
    pub(super) end: Timestamp,
    pub(super) person: &'a str,
    pub(super) place: Place,
    /// Returns the original text of the row or event title.
    pub(super) source: &'a dyn Fn() -> String,
}

/// Collects the shifts of a file by schedule.
pub(super) struct Builder<'a> {
    pub(super) account: &'a Account,
    pub(super) options: &'a Options,
    pub(super) now: Timestamp,
    pub(super) directory: Directory<'a>,
    pub(super) problems: Problems,
    pub(super) notes: BTreeSet<String>,
    /// Notes about the parts of the file that were skipped.
    pub(super) skipped: BTreeSet<String>,
    /// Whether `--schedule` applies only to shifts without a label. For example, with the columns `On call` and
    /// `Backup`, it applies only to `On call`.
    pub(super) keeps_labels: bool,
    schedules: Vec<ScheduleShifts>,
    /// The periods covered in each schedule, in file order, keyed by index in `schedules`.
    covered: BTreeMap<usize, Vec<Covered>>,
    examples: BTreeMap<(Place, String), Example>,
    /// The index in `schedules` for each label in the file, or `None` if the label's shifts are not imported.
    labels: BTreeMap<Option<String>, Option<usize>>,
    /// Unknown names that have been reported, so that each is reported only once.
    unknown_people: BTreeSet<String>,
    ended: usize,
    unassigned: usize,
}

impl<'a> Builder<'a> {
    /// Whether the name is an on-call role such as `Primary`.
    pub(super) fn is_role(&self, name: &str) -> bool {
        ROLES.contains(&fold(name).as_str())
    }

    fn existing_schedule(&self, name: &str) -> Option<&'a (String, Zone)> {
        self.account.schedules.iter().find(|(known, _)| fold(known) == fold(name))
    }

    pub(super) fn is_schedule_name(&self, name: &str) -> bool {
        let folded = fold(name);
        self.is_role(name)
            || self.existing_schedule(name).is_some()
            || self.options.table.renames.iter().any(|(from, to)| fold(from) == folded || fold(to) == folded)
    }

    /// Returns the schedule that a header names, or `None` if it names only days or hours, as `Mon` and `Night` do.
    pub(super) fn schedule_of(&self, slot: &Slot, header: &str) -> Option<String> {
        let is_only_slot = slot.label.is_empty() && (self.options.schedule.is_some() || slot.days.len() == 1);
        if self.existing_schedule(header).is_some() && !is_only_slot {
            return Some(header.to_owned());
        }
        (!slot.label.is_empty()).then(|| self.options.table.renamed(&slot.label).to_owned())
    }

    /// Returns the index of the schedule for `label`, which is the name after renaming. Returns `None` if the
    /// schedule is ignored or a problem was reported.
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
        let known = self.existing_schedule(name);
        let existing = self.account.schedules.iter().map(|(name, _)| name.as_str());
        let existing = existing.chain(self.schedules.iter().map(|schedule| schedule.name.as_str()));
        if let Some(similar) = nearest(name, existing).filter(|_| known.is_none() && !self.is_role(name)) {
            self.notes.insert(format!("schedule {} is new; did you mean {}?", quote(name), quote(similar)));
        }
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

    pub(super) fn add(&mut self, schedule: usize, entry: Entry<'_>) {
        let Entry { start, end, person, place, .. } = entry;
        let covered = self.covered.entry(schedule).or_default();
        // Limiting the number of rows is not enough, because a single row can expand to many daily shifts.
        if covered.len() == ROWS_MAX {
            return self
                .problems
                .add_once(Place::File, "the file has too many shifts; import a shorter period".to_owned());
        }
        let month = self.schedules[schedule].zone.civil(start).month();
        covered.push(Covered { start, end, place, is_empty: person.is_empty(), month });
        let is_nobody = self.directory.is_nobody(person);
        if end <= self.now {
            self.ended += usize::from(!is_nobody);
            return;
        }
        let user = self.find_user(person, place);
        self.unassigned += usize::from(is_nobody);
        self.schedules[schedule].shifts.extend(user.map(|user| Shift {
            start,
            end,
            user: user.clone(),
            place,
        }));
        self.add_example(schedule, &entry, user);
    }

    fn add_example(&mut self, schedule: usize, entry: &Entry<'_>, user: Option<&KnownUser>) {
        let (place, label) = match entry.place {
            Place::Cell { row, .. } => (Place::Cell { row, column: 0 }, format!("row {row}")),
            other => (other, other.to_string()),
        };
        if self.examples.len() == EXAMPLES_MAX && self.examples.keys().all(|(kept, _)| *kept < place) {
            return;
        }
        let text = (entry.source)();
        let example = self.examples.entry((place, text.clone()));
        let example = example.or_insert(Example { place: label, text, shifts: Vec::new(), more_shifts: 0 });
        if example.shifts.len() == EXAMPLE_SHIFTS_MAX {
            example.more_shifts += 1;
        } else {
            let ScheduleShifts { name, zone, .. } = &self.schedules[schedule];
            let Entry { start, end, .. } = *entry;
            example.shifts.push(ExampleShift {
                schedule: name.clone(),
                zone: zone.clone(),
                start,
                end,
                user: user.cloned(),
            });
        }
        if self.examples.len() > EXAMPLES_MAX {
            self.examples.pop_last();
        }
    }

    pub(super) fn count_ended(&mut self, count: usize) {
        self.ended += count;
    }

    pub(super) fn find_user(&mut self, person: &str, place: Place) -> Option<&'a KnownUser> {
        let user = self.directory.find(person);
        if user.is_none() && !self.directory.is_nobody(person) && self.unknown_people.insert(fold(person)) {
            // Finding a suggestion is slow, so skip it if the message would not be listed.
            let message =
                if self.problems.is_full() { String::new() } else { self.directory.explain(person) };
            self.problems.add(place, message);
        }
        user
    }

    fn finish(mut self) -> Result<Rota, Problems> {
        for (index, rows) in &self.covered {
            let schedule = &mut self.schedules[*index];
            (schedule.start, schedule.end) = plausibility::range(rows);
            plausibility::check_ended_rows(rows, self.now, &mut self.problems);
            plausibility::check_stray_row(rows, self.now, &mut self.problems);
        }
        let last_end = self
            .schedules
            .iter()
            .filter(|schedule| schedule.start < schedule.end)
            .max_by_key(|schedule| schedule.end);
        let last_end = last_end.map(|schedule| schedule.zone.format(schedule.end));
        self.schedules.retain(|schedule| schedule.end > self.now);
        for schedule in &mut self.schedules {
            schedule.shifts = plausibility::without_overlaps(
                std::mem::take(&mut schedule.shifts),
                &schedule.zone,
                &mut self.problems,
            );
            plausibility::check_distances(&schedule.shifts, &mut self.problems, &mut self.notes);
            if let Some(first) = schedule.shifts.first() {
                plausibility::check_first_shift(
                    first,
                    &schedule.zone,
                    self.options.year,
                    self.now,
                    &mut self.problems,
                    &mut self.notes,
                );
            }
        }
        let upcoming: usize = self.schedules.iter().map(|schedule| schedule.shifts.len()).sum();
        if upcoming > SHIFTS_MAX {
            let message = format!(
                "the file has {upcoming} upcoming shifts, but the limit is {SHIFTS_MAX}; import a shorter period"
            );
            self.problems.add(Place::File, message);
        }
        if upcoming == 0 && self.problems.is_empty() {
            return Err(Problems::of_file(self.explain_no_shifts(last_end)));
        }
        if self.unassigned > 0 {
            self.notes.insert(format!(
                "shifts that name nobody are left to the schedule's layers: {}",
                self.unassigned
            ));
        }
        self.notes.append(&mut self.skipped);
        self.problems.into_result(Rota {
            schedules: self.schedules,
            ended: self.ended,
            notes: self.notes.into_iter().collect(),
            examples: self.examples.into_values().collect(),
        })
    }

    fn explain_no_shifts(&self, last_end: Option<String>) -> String {
        let mut message = match (self.unassigned, self.ended, last_end) {
            (0, 0, _) => "the file has no shifts".to_owned(),
            (0, _, Some(end)) => {
                format!("all shifts have ended, the last on {end}; check the dates and their years")
            }
            (0, _, None) => "all shifts have ended; check that this is the current calendar".to_owned(),
            _ => "no upcoming shift names a person; fill in the names".to_owned(),
        };
        // Mention the parts of the file that were skipped, because they are often the cause.
        for note in &self.skipped {
            message = format!("{message}; {note}");
        }
        message
    }
}
