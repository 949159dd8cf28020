//! Writes known rotas in many layouts and formats. Each file must either import as exactly its original rota or be
//! rejected.
//!
//! `cargo test --lib round_trip` prints the percentage of files that are imported successfully.

use jiff::ToSpan as _;
use jiff::civil::{Date, DateTime, Time, time};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;

use super::xlsx::{Cell, workbook};
use super::*;
use crate::spreadsheet::{DateOrder, EndDate, Hours, RowLength};

const FILES: usize = 1_000;
const DATE_FORMATS: [(&str, DateOrder); 16] = [
    ("%F", DateOrder::YearFirst),
    ("%F 00:00:00", DateOrder::YearFirst),
    ("%Y/%-m/%-d", DateOrder::YearFirst),
    ("%y-%m-%d", DateOrder::YearFirst),
    ("%d/%m/%Y", DateOrder::DayFirst),
    ("%-d/%-m/%y", DateOrder::DayFirst),
    ("%d.%m.%Y", DateOrder::DayFirst),
    ("%a %d/%m", DateOrder::DayFirst),
    ("%-m/%-d/%Y", DateOrder::MonthFirst),
    ("%-m/%-d", DateOrder::MonthFirst),
    ("%d-%b-%y", DateOrder::DayFirst),
    ("%-d %B %Y", DateOrder::DayFirst),
    ("%a %-d %b", DateOrder::DayFirst),
    ("%b %-d, %Y", DateOrder::MonthFirst),
    ("%A, %B %-d, %Y", DateOrder::MonthFirst),
    ("%b %-d", DateOrder::MonthFirst),
];
const TIME_FORMATS: [&str; 7] = ["%H:%M", "%-H:%M", "%H:%M:%S", "%H.%M", "%-I:%M %p", "%-I%P", "%Hh%M"];
const PEOPLE: [(&str, &[&str]); 3] = [
    ("ann", &["Ann", "Ann Sample", "ann@example.org", "Sample, Ann", "Ann <ann@example.org>"]),
    ("joerg", &["Jörg", "JÖRG MÜLLER", "J. Müller"]),
    ("sam1", &["Sam One", "sam1", "Sam O."]),
];

struct Dice(TestRunner);

impl Dice {
    fn below(&mut self, limit: usize) -> usize {
        (0..limit).new_tree(&mut self.0).unwrap().current()
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}

/// A generated file, the rota that it represents, and the options that its author would supply if prompted.
struct Sample {
    rows: Vec<Vec<Cell>>,
    shifts: Vec<(DateTime, DateTime, &'static str)>,
    /// The options for the first attempt. They include the handoff time and hours if the file does not specify
    /// them.
    first_try: Options,
    end_date: EndDate,
    row_length: Option<RowLength>,
}

impl Sample {
    fn new(header: &[&str]) -> Self {
        let header = header.iter().copied().map(Cell::from).collect();
        Self {
            rows: vec![header],
            shifts: Vec::new(),
            first_try: into_ops(),
            end_date: EndDate::Included,
            row_length: None,
        }
    }

    /// Assigns a shift to a random user, and returns a cell with one spelling of their name.
    fn assign(&mut self, dice: &mut Dice, start: DateTime, end: DateTime) -> Cell {
        let (id, names) = dice.pick(&PEOPLE);
        self.shifts.push((start, end, id));
        dice.pick(names).into()
    }

    fn hand_off_at(&mut self, handoff: Time) {
        self.first_try.handoff =
            Some(u32::from(handoff.hour().unsigned_abs()) * 3600).filter(|seconds| *seconds > 0);
    }
}

/// Generates one row per day or week. One row may be omitted, if the layout can express a gap.
fn rotation(dice: &mut Dice, first: Date) -> Sample {
    let days = dice.pick(&[1, 7, 7, 14]);
    let handoff = time(dice.pick(&[0, 9, 10, 18]), 0, 0, 0);
    let layout = dice.below(8);
    let mut sample = Sample::new(match (layout, days) {
        (0, 7) => &["Week commencing", "On call"],
        (0 | 1, 1 | 7) => &["Date", "Engineer"],
        (0..=2, _) => &["Start", "ops"],
        (3..=5, _) => &["From", "To", "Who"],
        (6, _) => &["Start date", "Start time", "End date", "End time", "Name"],
        _ => &["Dates", "Name"],
    });
    let has_only_starts = matches!((layout, days), (0 | 1, 14) | (2, _));
    if layout < 2 && !has_only_starts {
        sample.row_length = Some(if days == 1 { RowLength::Day } else { RowLength::Week });
    }
    if layout == 4 {
        sample.end_date = EndDate::Excluded;
    }
    if !matches!(layout, 5 | 6) {
        sample.hand_off_at(handoff);
    }
    let count = 4 + dice.below(6);
    let missing = if has_only_starts { count } else { 2 + dice.below(count * 2) };
    let range = dice.below(RANGES.len());
    for index in (0..count).filter(|index| *index != missing) {
        let start = first + (days * i64::try_from(index).unwrap()).days();
        let last = start + (days - 1).days();
        let next = start + days.days();
        let mut row = match layout {
            0..=2 => vec![Cell::Date(start)],
            3 => vec![Cell::Date(start), Cell::Date(last)],
            4 => vec![Cell::Date(start), Cell::Date(next)],
            5 => vec![Cell::DateTime(start.to_datetime(handoff)), Cell::DateTime(next.to_datetime(handoff))],
            6 => vec![Cell::Date(start), Cell::Time(handoff), Cell::Date(next), Cell::Time(handoff)],
            _ => vec![Cell::Text(date_range(start, last, RANGES[range]))],
        };
        row.push(sample.assign(dice, start.to_datetime(handoff), next.to_datetime(handoff)));
        sample.rows.push(row);
    }
    sample
}

/// Date range formats. In each entry, the first two strings format the start and end of a range within one month,
/// and the last two format a range that spans two months.
const RANGES: [[&str; 4]; 6] = [
    ["%b %-d-", "%-d", "%b %-d-", "%b %-d"],
    ["%b %-d-", "%-d, %Y", "%b %-d - ", "%b %-d, %Y"],
    ["%-d-", "%-d %b %Y", "%-d %b - ", "%-d %b %Y"],
    ["%-d.-", "%-d.%-m.%Y", "%-d.%-m.-", "%-d.%-m.%Y"],
    ["%a %-d – ", "%a %-d %b", "%a %-d %b – ", "%a %-d %b"],
    ["%F to ", "%F", "%F to ", "%F"],
];

fn date_range(first: Date, last: Date, spelling: [&str; 4]) -> String {
    let halves = if first.month() == last.month() { &spelling[..2] } else { &spelling[2..] };
    format!("{}{}", first.strftime(halves[0]), last.strftime(halves[1]))
}

/// Generates a shift with the same hours on each day.
fn daily_hours(dice: &mut Dice, first: Date) -> Sample {
    let (from, to) = dice.pick(&[(18, 8), (18, 22), (9, 17), (22, 6), (8, 12), (13, 17), (20, 8), (8, 20)]);
    let from = time(from, 0, 0, 0);
    let to = time(to, 0, 0, 0);
    let halves = [
        ["%H:%M-", "%H:%M"],
        ["%-H-", "%-H"],
        ["%-I%P - ", "%-I%P"],
        ["%-I-", "%-I"],
        ["%-I:%M-", "%-I:%M"],
        ["%H%M-", "%H%M"],
    ];
    let halves = if from < to && dice.below(5) == 0 { ["%-I-", "%-I%P"] } else { dice.pick(&halves) };
    let mut hours = format!("{}{}", from.strftime(halves[0]), to.strftime(halves[1]));
    // `8:00-8:00` does not read as a twelve-hour shift, so a real author would add a.m. and p.m.
    if hours == "8:00-8:00" {
        hours = format!("{}-{}", from.strftime("%-I%P"), to.strftime("%-I%P"));
    }
    let in_header = format!("On call ({hours})");
    let layout = dice.below(5);
    let mut sample = match layout {
        0 => Sample::new(&["Date", "Start", "End", "Name"]),
        1 => Sample::new(&["Date", "Hours", "Name"]),
        2 => Sample::new(&["Date", "Start time", "Name"]),
        3 => Sample::new(&["Date", &in_header]),
        _ => Sample::new(&["Date", "Shift", "Name"]),
    };
    if layout == 4 {
        let hours = Hours::parse(&format!("{}-{}", from.strftime("%H:%M"), to.strftime("%H:%M"))).unwrap();
        sample.first_try.hours.push((Some("late".to_owned()), hours));
    }
    for day in first.series(1.day()).take(3 + dice.below(12)) {
        let mut row = vec![Cell::Date(day)];
        match layout {
            0 => row.extend([Cell::Time(from), Cell::Time(to)]),
            1 | 2 => row.push(Cell::Text(hours.clone())),
            3 => {}
            _ => row.push("Late".into()),
        }
        let end_day = if from < to { day } else { day + 1.day() };
        row.push(sample.assign(dice, day.to_datetime(from), end_day.to_datetime(to)));
        sample.rows.push(row);
    }
    sample
}

/// Generates one row per week, with a column for each weekday.
fn weekday_grid(dice: &mut Dice, first: Date) -> Sample {
    let spelling = dice.pick(&["%a", "%A"]);
    let letters = dice.pick(&[1, 2, 9, 9]);
    let names = first
        .series(1.day())
        .take(7)
        .map(|day| day.strftime(spelling).to_string().chars().take(letters).collect());
    let names: Vec<String> = names.collect();
    let header: Vec<&str> = [dice.pick(&["Week commencing", "W/C", "Date"])]
        .into_iter()
        .chain(names.iter().map(String::as_str))
        .collect();
    let mut sample = Sample::new(&header);
    let handoff = time(dice.pick(&[0, 8]), 0, 0, 0);
    sample.hand_off_at(handoff);
    for week in first.series(1.week()).take(1 + dice.below(4)) {
        let mut row = vec![Cell::Date(week)];
        for start in week.to_datetime(handoff).series(1.day()).take(7) {
            row.push(sample.assign(dice, start, start + 1.day()));
        }
        sample.rows.push(row);
    }
    sample
}

fn to_csv(rows: &[Vec<Cell>], date: &str, clock: &str, separator: u8) -> String {
    let mut writer = csv::WriterBuilder::new().delimiter(separator).flexible(true).from_writer(Vec::new());
    for row in rows {
        let cells = row.iter().map(|cell| match cell {
            Cell::Text(text) | Cell::CrossedOut(text) => text.clone(),
            Cell::Date(day) => DateTime::from(*day).strftime(date).to_string(),
            Cell::Time(time) => time.strftime(clock).to_string(),
            Cell::DateTime(at) => {
                at.strftime(&format!("{} {clock}", date.trim_end_matches(" 00:00:00"))).to_string()
            }
        });
        writer.write_record(cells).unwrap();
    }
    String::from_utf8(writer.into_inner().unwrap()).unwrap()
}

/// Returns whether the file is imported successfully. Panics if the imported rota differs from the sample's.
fn imports(file: &[u8], sample: &Sample, options: &Options, shown: &str) -> bool {
    let now = Timestamp::parse("2026-11-01T00:00:00Z").unwrap();
    let Ok(rota) = rota::read(file, &account(), options, now) else { return false };
    let zone = berlin();
    let shifts = rota.schedules.iter().flat_map(|schedule| &schedule.shifts);
    let shifts: Vec<_> = shifts
        .map(|shift| (zone.civil(shift.start), zone.civil(shift.end), shift.user.id.as_str()))
        .collect();
    assert_eq!(
        (shifts, rota.schedules.len(), rota.ended),
        (sample.shifts.clone(), 1, 0),
        "{shown}\n{options:?}"
    );
    true
}

#[test]
fn generated_file_is_imported_correctly_or_rejected() {
    let mut dice = Dice(TestRunner::default());
    // There is one pair of counts for CSV and one for xlsx. The first count is for files that are accepted on the
    // first try, and the second is for files that are accepted with the options that the errors suggest.
    let mut counts = [[0; 2]; 2];
    for _ in 0..FILES {
        let first = jiff::civil::date(2026, 11, 2) + i64::try_from(dice.below(280)).unwrap().days();
        let write = dice.pick::<fn(&mut Dice, Date) -> Sample>(&[
            rotation,
            rotation,
            rotation,
            daily_hours,
            daily_hours,
            weekday_grid,
        ]);
        let mut sample = write(&mut dice, first);
        if dice.below(4) == 0 {
            sample.rows.insert(0, vec!["On-call rota".into()]);
        }
        let (date_spelling, order) = dice.pick(&DATE_FORMATS);
        let csv = to_csv(&sample.rows, date_spelling, dice.pick(&TIME_FORMATS), dice.pick(b",;\t"));
        let iso_csv = to_csv(&sample.rows, "%F", "%H:%M", b',');
        let xlsx = workbook(&[("Rota", &sample.rows)]);
        let has_text_dates = sample.rows.iter().all(|row| matches!(row[0], Cell::Text(_)));
        let with_options = Options {
            date_order: Some(if has_text_dates { DateOrder::DayFirst } else { order }),
            year: Some(first.year()),
            end_date: Some(sample.end_date),
            row_length: sample.row_length,
            ..sample.first_try.clone()
        };
        for (attempt, options) in [&sample.first_try, &with_options].into_iter().enumerate() {
            let as_xlsx = imports(&xlsx, &sample, options, &iso_csv);
            assert_eq!(
                as_xlsx,
                imports(iso_csv.as_bytes(), &sample, options, &iso_csv),
                "the formats disagree:\n{iso_csv}"
            );
            counts[0][attempt] += usize::from(imports(csv.as_bytes(), &sample, options, &csv));
            counts[1][attempt] += usize::from(as_xlsx);
        }
    }
    let shares = counts.map(|counts| counts.map(|count| count * 100 / FILES));
    let report =
        format!("percent on the first try and with options: CSV {:?}, xlsx {:?}", shares[0], shares[1]);
    std::io::Write::write_all(&mut std::io::stderr(), format!("{report}\n").as_bytes()).unwrap();
    assert!(
        shares.iter().all(|[first_try, with_options]| *first_try >= 65 && *with_options >= 90),
        "{report}"
    );
}
