//! A sheet as rows of text cells, whichever format it came from.

use unicode_normalization::UnicodeNormalization as _;

use super::header::{Column, Header, Vocabulary};
use super::problems::{Place, Problems, quote};
use super::{FILE_BYTES_MAX, TableOptions, delimited, workbook};

pub(super) const ROWS_MAX: usize = 200_000;
pub(super) const COLUMNS_MAX: usize = 256;
/// Bounds the memory for a file. Empty cells count if a later cell of the row has a value.
pub(super) const CELLS_MAX: usize = 2_000_000;

/// A row that is not empty.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Row {
    /// As a spreadsheet shows it, from 1.
    pub(super) number: usize,
    pub(super) cells: Vec<String>,
}

impl Row {
    pub(super) fn cell(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", String::as_str)
    }

    pub(super) fn place(&self, column: usize) -> Place {
        Place::Cell { row: self.number, column }
    }
}

/// The rows below a header.
#[derive(Debug)]
pub(super) struct Table {
    pub(super) header: Header,
    pub(super) rows: Vec<Row>,
    /// The number of rows with content above the header.
    title_rows: usize,
}

impl Table {
    pub(super) fn read(
        bytes: &[u8],
        vocabulary: &Vocabulary,
        options: &TableOptions,
    ) -> Result<Self, Problems> {
        check_size(bytes)?;
        if bytes.starts_with(b"PK\x03\x04") {
            return Self::from_workbook(bytes, vocabulary, options);
        }
        // The signature of Microsoft's compound files.
        if bytes.starts_with(b"\xd0\xcf\x11\xe0") {
            return Err(Problems::of_file(
                "this is an .xls or password-protected workbook; save it as .xlsx or CSV without a password",
            ));
        }
        let rows = delimited::read(bytes, vocabulary, options)?;
        let table = Self::from_rows(rows, vocabulary, options).ok_or_else(|| vocabulary.no_header())?;
        let mut problems = Problems::default();
        let width = table.header.row.cells.len();
        for row in table.rows.iter().filter(|row| row.cells.iter().skip(width).any(|cell| !cell.is_empty())) {
            let message =
                "the row has more cells than the header; put quotes around values that contain the separator";
            problems.add(row.place(width), message);
        }
        problems.into_result(table)
    }

    fn from_workbook(
        bytes: &[u8],
        vocabulary: &Vocabulary,
        options: &TableOptions,
    ) -> Result<Self, Problems> {
        let sheets = workbook::read(bytes, options.sheet.as_deref()).map_err(Problems::of_file)?;
        let mut tables = Vec::new();
        for (name, rows) in sheets {
            tables.extend(Self::from_rows(rows, vocabulary, options).map(|table| (name, table)));
        }
        if tables.len() > 1 {
            let names: Vec<_> = tables.iter().take(20).map(|(name, _)| quote(name)).collect();
            let message =
                format!("several sheets could be meant ({}); choose one with --sheet", names.join(", "));
            return Err(Problems::of_file(message));
        }
        tables.pop().map(|(_, table)| table).ok_or_else(|| vocabulary.no_header())
    }

    fn from_rows(mut rows: Vec<Row>, vocabulary: &Vocabulary, options: &TableOptions) -> Option<Self> {
        let header = Header::find(&rows, vocabulary, options)?;
        let title_rows = rows.iter().take_while(|row| row.number < header.row.number).count();
        // Long sheets repeat their header for each month or page.
        rows.retain(|row| row.number > header.row.number && row.cells != header.row.cells);
        Some(Self { header, rows, title_rows })
    }

    /// Says what is not read, so that nothing is dropped silently.
    pub(super) fn ignored_notes(&self, is_used: impl Fn(&Column) -> bool) -> Vec<String> {
        let mut notes = Vec::from_iter(self.header.unused_note(&self.rows, is_used));
        // More than a title could be another table.
        if self.title_rows > 1 {
            notes.push(format!("ignored the rows above the header in row {}", self.header.row.number));
        }
        notes
    }
}

pub(super) fn check_size(bytes: &[u8]) -> Result<(), Problems> {
    if bytes.len() > FILE_BYTES_MAX {
        return Err(Problems::of_file(format!(
            "the file is larger than {} MiB; split it",
            FILE_BYTES_MAX >> 20
        )));
    }
    Ok(())
}

pub(super) fn too_many_cells() -> String {
    format!(
        "the file has more than {ROWS_MAX} rows, {COLUMNS_MAX} columns or {CELLS_MAX} cells; remove what is not needed"
    )
}

/// A cell's text without surrounding spaces, invisible characters, or what protects it from being taken for a formula.
pub(super) fn clean(cell: &str) -> String {
    let is_padding =
        |c: char| c.is_whitespace() || matches!(c, '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{feff}');
    let cell = cell.trim_matches(is_padding);
    let escaped = cell.strip_prefix('\'').filter(|rest| {
        rest.trim_start().starts_with(|c: char| c.is_ascii_digit() || "=+-@＝＋－＠".contains(c))
    });
    let text_formula = cell.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"'));
    let cell = escaped.or(text_formula).unwrap_or(cell).trim();
    if cell.is_ascii() {
        return cell.to_owned();
    }
    // macOS may store `ö` as two characters.
    cell.replace(['\u{a0}', '\u{202f}'], " ").nfc().collect()
}
