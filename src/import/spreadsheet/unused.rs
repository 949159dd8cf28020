//! Checks the parts of a table that are not imported. Each part is listed in a note, or reported as a problem if it
//! could change the result.

use pd_base::encoding::shell_quote;

use super::cell::readings;
use super::fold;
use super::header::{Column, Field};
use super::problems::{Place, quote};
use super::remarks::{is_zone_name, mentioned_zone};
use super::rota::Builder;
use super::slot::{Slot, mentions_time};
use super::table::{Row, Table};

/// Headers of columns that give a shift's length.
const LENGTHS: [&str; 8] = ["duration", "length", "days", "nights", "weeks", "hours", "hrs", "dauer"];
const RECURRENCE: [&str; 6] = ["repeat", "repeats", "recurrence", "recurring", "frequency", "rrule"];
/// Headers of flag columns that may mark a row as inactive.
const FLAGS: [&str; 7] = ["active", "enabled", "confirmed", "approved", "canceled", "cancelled", "deleted"];
/// Values that may mark a row as inactive.
const INACTIVE: [&str; 16] = [
    "canceled",
    "cancelled",
    "declined",
    "rejected",
    "deleted",
    "tentative",
    "draft",
    "proposed",
    "pending",
    "swapped",
    "off",
    "leave",
    "vacation",
    "pto",
    "sick",
    "unavailable",
];
/// Header words for columns of people who are substitutes or absent, rather than on call.
const NOT_ON_CALL: [&str; 21] = [
    "sick",
    "swap",
    "swaps",
    "swapped",
    "override",
    "replacement",
    "replaced",
    "substitute",
    "covered",
    "leave",
    "away",
    "off",
    "absent",
    "vacation",
    "holiday",
    "holidays",
    "pto",
    "ooo",
    "unavailable",
    "by",
    "vertretung",
];
/// Words in a note that suggest that someone else has the shift.
#[rustfmt::skip]
const SWAPS: [&str; 14] = [
    "swap", "swaps", "swapped", "swapping", "cover", "covers", "covered", "covering", "instead", "replaces", "takes", "tausch",
    "getauscht", "vertretung",
];
/// Words in a note that suggest that the shift starts or ends at a different time.
const HANDOFFS: [&str; 8] = ["handover", "handoff", "from", "until", "starts", "ends", "ab", "bis"];
/// Headers of columns whose capitalized values are not people.
const NOT_PEOPLE: [&str; 15] = [
    "manager",
    "team",
    "status",
    "month",
    "quarter",
    "location",
    "site",
    "office",
    "region",
    "department",
    "service",
    "type",
    "holiday",
    "holidays",
    "event",
];
const PARTS_OF_WEEK: [&str; 7] =
    ["weekend", "weekends", "weekday", "weekdays", "night", "nights", "overnight"];
/// Words that mark a time as a document timestamp rather than a shift time.
const TIMESTAMPS: [&str; 6] = ["updated", "modified", "printed", "generated", "exported", "created"];
/// Maximum number of title and caption rows that are quoted.
const QUOTED_ROWS_MAX: usize = 5;
/// Maximum number of title and caption rows that are checked, because searching a row for a city name is slow.
const CHECKED_ROWS_MAX: usize = 500;

/// Describes which details the imported columns provide for every row.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stated {
    pub(super) has_schedule_columns: bool,
    /// Whether any column is restricted to certain days or hours.
    pub(super) has_days: bool,
    pub(super) start_time: bool,
    pub(super) end: bool,
    pub(super) end_time: bool,
    pub(super) zone: bool,
}

/// Returns an error message if the column's header suggests that the people in it are substitutes or absent. Such a
/// column cannot be treated as a schedule.
pub(super) fn explain_not_on_call(column: &Column) -> Option<String> {
    let is_suspect = has_word(&column.name, &NOT_ON_CALL)
        || ["out", "out of office", "cover", "cover for", "covering"].contains(&fold(&column.name).as_str());
    is_suspect.then(|| {
        format!(
            "the people in {} may replace others or be absent; put the person on call into the row and {}, or make it a schedule with --column {}",
            quote(&column.name),
            how_to_ignore(column), shell_quote(&format!("{0}={0}", column.header))
        )
    })
}

/// Checks the columns of a rota that are not imported.
pub(super) fn check_columns(table: &Table, unused: &[Column], stated: Stated, builder: &mut Builder<'_>) {
    for column in unused.iter().filter(|column| matches!(column.field, None | Some(Field::Notes))) {
        check_notes(table, column, builder);
    }
    for column in unused
        .iter()
        .filter(|column| !matches!(column.field, Some(Field::Notes | Field::Phone | Field::Week)))
    {
        let values: Vec<&str> = table.values(column.index).collect();
        let unknown_people = || {
            holds_unknown_people(column, &values, stated, builder)
                .then_some(("people who are not users", Some(column.header.as_str())))
        };
        if let Some((content, field)) =
            influence(&column.name, &values, stated, builder).or_else(unknown_people)
        {
            builder
                .problems
                .add(table.header.row.place(column.index), explain_influence(column, content, field));
        }
    }
}

/// Reports the first note in the column that may change a shift, such as `swapped with Bob` or `handover at 14:00`.
fn check_notes(table: &Table, column: &Column, builder: &mut Builder<'_>) {
    let changes_shift = |note: &str| {
        let names_user =
            || note.split(|c: char| !c.is_alphanumeric()).any(|word| builder.directory.knows(word));
        (has_word(note, &SWAPS) && names_user()) || (has_word(note, &HANDOFFS) && mentions_time(note))
    };
    let Some(row) = table.rows.iter().find(|row| changes_shift(row.cell(column.index))) else { return };
    let alternative = if column.header.is_empty() {
        "remove the note".to_owned()
    } else {
        format!("ignore the column with {}", ignore_option(&column.header))
    };
    let message = format!(
        "the note {} may change the shift, but is not read; make sure that the rows reflect such notes, then {alternative}",
        quote(row.cell(column.index))
    );
    builder.problems.add(row.place(column.index), message);
}

/// Checks whether an unused column seems to affect the shifts, such as a column of times. If so, returns a
/// description of the column's contents and, where possible, a column name to map it to.
fn influence(
    header: &str,
    values: &[&str],
    stated: Stated,
    builder: &Builder<'_>,
) -> Option<(&'static str, Option<&'static str>)> {
    let has_exact_times = stated.start_time && stated.end_time;
    // Exclude plain numbers, because ticket numbers and amounts would also parse as times.
    let is_time = |value: &str| {
        value.parse::<f64>().is_err()
            && readings(value).iter().any(|reading| reading.start.time.is_some() || reading.end.is_some())
    };
    let is_date = |value: &str| {
        value.parse::<f64>().is_err() && readings(value).iter().any(|reading| reading.start.date.is_some())
    };
    let is_shift = |value: &str| {
        Slot::parse(value, &builder.options.hours).is_ok_and(|slot| slot.hours != Default::default())
    };
    let is_mixed = values.iter().any(|value| fold(value) != fold(values[0]));
    if has_word(header, &TIMESTAMPS) {
        None
    } else if (!stated.end && has_word(header, &LENGTHS) && !most(values, |value| value.contains(['-', '–'])))
        || has_word(header, &RECURRENCE)
    {
        Some(("how long shifts last or repeat, which only an End column and a row per shift can say", None))
    } else if !has_exact_times && most(values, is_time) {
        Some(("times", Some("time")))
    } else if !stated.end && most(values, is_date) {
        Some(("dates", Some("end")))
    } else if !has_exact_times && (most(values, is_shift) || has_word(header, &["shift"])) {
        Some(("the names of shifts", Some("shift")))
    } else if !stated.zone && most(values, is_zone_name) {
        Some(("time zones", Some("zone")))
    } else if most(values, |value| builder.directory.knows(value)) {
        Some(("people", None))
    } else if is_mixed && most(values, |value| builder.is_schedule_name(value)) {
        Some(("the names of schedules", Some("schedule")))
    } else if values.iter().any(|value| INACTIVE.contains(&fold(value).as_str()))
        || (is_mixed && has_word(header, &FLAGS))
    {
        Some(("whether a row counts", None))
    } else {
        None
    }
}

/// Whether a column looks like a schedule even though none of its names match a user.
fn holds_unknown_people(column: &Column, values: &[&str], stated: Stated, builder: &Builder<'_>) -> bool {
    let is_name = |value: &&str| {
        let mut words = value.split_whitespace();
        let is_word = |word: &str| word.starts_with(char::is_uppercase) && !word.contains(char::is_numeric);
        value.contains('@') || (words.clone().count() <= 3 && words.all(is_word))
    };
    let is_misspelled = || values.iter().take(3).all(|value| builder.directory.similar(value).is_some());
    !has_word(&column.header, &NOT_PEOPLE)
        && values.iter().all(is_name)
        && (stated.has_schedule_columns || is_misspelled())
}

/// Returns the error message for an unused column that appears to hold `content` and could be mapped to `field`.
pub(super) fn explain_influence(column: &Column, content: &str, field: Option<&str>) -> String {
    if column.header.is_empty() {
        return format!(
            "the column has no header, but seems to hold {content}; add a header, or remove the column"
        );
    }
    let fix = match field {
        Some(field) => {
            format!("read it with --column {}", shell_quote(&format!("{}={field}", column.header)))
        }
        None => "change the rows that it affects and remove it".to_owned(),
    };
    format!(
        "the column {} is not read, but seems to hold {content}; {fix}, or {}",
        quote(&column.header),
        how_to_ignore(column)
    )
}

/// Returns the error message for an unrecognized remark in a header.
pub(super) fn explain_remark(column: &Column, remark: &str) -> String {
    let plain = column.header.strip_suffix(&column.remark).unwrap_or(&column.header).trim();
    format!(
        "{} in the header is not understood; if it changes nothing, add --column {}",
        quote(remark),
        shell_quote(&format!("{}={plain}", column.header))
    )
}

pub(super) fn how_to_ignore(column: &Column) -> String {
    format!("ignore it with {}", ignore_option(&column.header))
}

/// Returns the command-line option that skips the column with this header.
pub(super) fn ignore_option(header: &str) -> String {
    format!("--column {}", shell_quote(&format!("{header}=")))
}

/// Whether at least half of a column's values pass the check.
pub(super) fn most(values: &[&str], predicate: impl Fn(&str) -> bool) -> bool {
    values.iter().filter(|value| predicate(value)).count() * 2 >= values.len()
}

/// Reports headings that may start another team's table. A heading above a repeated header row usually names either
/// a team or a month. Headings that look like a month are accepted.
pub(super) fn check_headings(table: &Table, captions: &[&Row], builder: &mut Builder<'_>) {
    for row in captions.iter().filter(|row| table.before_headers.contains(&row.number)) {
        let text = row.text();
        let is_period = text.contains(char::is_numeric) || !readings(&format!("1 {text}")).is_empty();
        if !is_period && table.titles.iter().all(|title| title.text() != text) {
            let message = format!(
                "{} seems to start another table; import it separately, or add a Schedule column",
                quote(&text)
            );
            builder.problems.add(row.place(0), message);
        }
    }
}

/// Checks the titles, captions and footnotes of a rota.
pub(super) fn check_rows<'r>(rows: impl Iterator<Item = &'r Row>, stated: Stated, builder: &mut Builder<'_>) {
    let options = builder.options;
    let knows_times = stated.start_time || options.handoff.is_some() || !options.hours.is_empty();
    let rows: Vec<&Row> = rows.collect();
    for row in rows.iter().take(CHECKED_ROWS_MAX) {
        let text = row.text();
        let place = Place::Cell {
            row: row.number,
            column: row.cells.iter().take_while(|cell| cell.is_empty()).count(),
        };
        if has_word(&text, &TIMESTAMPS) {
            continue;
        }
        if let Some(zone) = mentioned_zone(&text).filter(|_| !stated.zone) {
            let message =
                format!("the text mentions the time zone {}; name the file's zone with --zone", quote(&zone));
            builder.problems.add(place, message);
        }
        if !(knows_times || stated.end || stated.has_days || options.row_length.is_some())
            && has_word(&text, &PARTS_OF_WEEK)
        {
            let message = format!(
                "{} may limit the shifts; put the days or hours into the header, as in `Name (Sat-Sun)`, or confirm whole rows with --per day or --per week",
                quote(&text)
            );
            builder.problems.add(place, message);
        }
        if !knows_times && mentions_time(&text) {
            let message = format!(
                "{} mentions a time, but the rows have none; add the handoff time with --at, or daily hours with --hours",
                quote(&text)
            );
            builder.problems.add(place, message);
        }
    }
    builder.skipped.extend(row_note(&rows));
}

pub(super) fn row_note(rows: &[&Row]) -> Option<String> {
    let quoted =
        rows.iter().take(QUOTED_ROWS_MAX).map(|row| format!("{} ({})", row.number, quote(&row.text())));
    let mut listed: Vec<String> = quoted.collect();
    if rows.len() > QUOTED_ROWS_MAX {
        listed.push(format!("and {} more", rows.len() - QUOTED_ROWS_MAX));
    }
    (!listed.is_empty()).then(|| format!("ignored rows: {}", listed.join(", ")))
}

pub(super) fn column_note(unused: &[Column]) -> Option<String> {
    let names: Vec<String> = unused.iter().map(Column::describe).collect();
    (!names.is_empty()).then(|| format!("ignored columns: {}", names.join(", ")))
}

pub(super) fn has_word(text: &str, words: &[&str]) -> bool {
    fold(text).split(|c: char| !c.is_alphanumeric()).any(|word| words.contains(&word))
}
