//! CSV output. By default, cells that look like formulas are neutralized to prevent CSV injection, because most CSV
//! ends up in a spreadsheet. The user can request exact output instead.

use std::borrow::Cow;
use std::io;

use pd_base::text::is_formula;
use serde_json::Value;

use super::columns::plain;
use super::escape::escape;
use super::table::FilledColumn;
use super::time::TimeFormat;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Audience {
    /// Cells are written unchanged.
    Program,
    /// A cell that would start a formula is prefixed with `'`, which makes spreadsheets treat it as text.
    Spreadsheet,
    /// Like `Spreadsheet`, but control characters are also escaped.
    Terminal,
}

impl Audience {
    fn cell<'t>(self, text: &'t str) -> Cow<'t, str> {
        let safe: Cow<'_, str> =
            if self != Self::Program && is_formula(text) { format!("'{text}").into() } else { text.into() };
        if self == Self::Terminal { escape(&safe).into() } else { safe }
    }

    /// Formats rows of cells as CSV.
    fn lines<R: IntoIterator<Item = String>>(self, rows: impl IntoIterator<Item = R>) -> io::Result<String> {
        let mut writer = csv::Writer::from_writer(Vec::new());
        for row in rows {
            writer.write_record(row.into_iter().map(|text| self.cell(&text).into_owned()))?;
        }
        let bytes = writer.into_inner().map_err(|error| io::Error::other(error.to_string()))?;
        String::from_utf8(bytes).map_err(io::Error::other)
    }
}

/// Formats rows of cells as CSV that is safe to open in a spreadsheet.
pub fn spreadsheet_csv<R: IntoIterator<Item = String>>(rows: Vec<R>) -> io::Result<String> {
    Audience::Spreadsheet.lines(rows)
}

pub(super) fn columns(
    rows: &[usize],
    columns: &[&FilledColumn<'_>],
    times: &TimeFormat,
    header: bool,
    audience: Audience,
) -> io::Result<String> {
    let head = header.then(|| columns.iter().map(|column| column.title.to_lowercase()).collect::<Vec<_>>());
    let cells = |&row: &usize| columns.iter().map(|column| (column.cell)(row, times).into_text()).collect();
    audience.lines(head.into_iter().chain(rows.iter().map(cells)))
}

/// Formats an object's scalar fields as CSV, omitting arrays and nested objects.
pub(super) fn object(object: &Value, header: bool, audience: Audience) -> io::Result<String> {
    let simple = object.as_object().into_iter().flatten();
    let simple = simple.filter(|(_, value)| !value.is_array() && !value.is_object());
    let (names, fields): (Vec<_>, Vec<_>) = simple.map(|(name, value)| (name.clone(), plain(value))).unzip();
    fields_of(&names, &fields, header, audience)
}

pub(super) fn fields_of(
    names: &[String],
    fields: &[String],
    header: bool,
    audience: Audience,
) -> io::Result<String> {
    let head = header.then(|| names.to_vec());
    audience.lines(head.into_iter().chain([fields.to_vec()]))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    fn read(text: &str) -> Vec<Vec<String>> {
        let mut reader = csv::ReaderBuilder::new().has_headers(false).from_reader(text.as_bytes());
        reader.records().map(|record| record.unwrap().iter().map(str::to_owned).collect()).collect()
    }

    #[test]
    fn formulas_are_neutralized_for_spreadsheets() {
        for (text, safe) in [
            ("=1+2", "'=1+2"),
            ("=cmd|' /C calc'!A0", "'=cmd|' /C calc'!A0"),
            ("+49 170 1234567", "'+49 170 1234567"),
            ("-disk full", "'-disk full"),
            ("@SUM(A1)", "'@SUM(A1)"),
            ("\t=1", "'\t=1"),
            (" \n=1", "' \n=1"),
            ("＝1", "'＝1"),
            ("-inf", "'-inf"),
            ("-5", "-5"),
            ("+1.5", "+1.5"),
            ("a=1", "a=1"),
            ("", ""),
        ] {
            assert_eq!(Audience::Program.cell(text), text);
            assert_eq!(Audience::Spreadsheet.cell(text), safe);
            assert_eq!(Audience::Terminal.cell(text), escape(safe));
        }
    }

    proptest! {
        /// Exact output parses back to the original cells, and spreadsheet output contains no formulas.
        #[test]
        fn cells_round_trip_unchanged_in_machine_readable_csv(rows in prop::collection::vec(prop::collection::vec("[\\PC=+@,\"'\r\n\t\u{1b}\u{202e}-]{0,8}", 3), 1..4)) {
            let exact = Audience::Program.lines(rows.clone()).unwrap();
            prop_assert_eq!(read(&exact), rows.clone());
            for row in read(&Audience::Spreadsheet.lines(rows).unwrap()) {
                prop_assert!(!row.iter().any(|cell| is_formula(cell)), "{:?}", row);
            }
        }
    }
}
