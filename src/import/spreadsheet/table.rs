//! A sheet as rows of text cells, independent of the file format.

use std::collections::BTreeSet;

use unicode_normalization::UnicodeNormalization as _;

use super::header::{Column, Header, Vocabulary};
use super::problems::{Place, Problems, quote};
use super::{FILE_BYTES_MAX, TableOptions, delimited, workbook};

pub(super) const ROWS_MAX: usize = 200_000;
pub(super) const COLUMNS_MAX: usize = 256;
/// Maximum number of cells in a file, which bounds memory use. Empty cells count if a later cell in the row has a
/// value.
pub(super) const CELLS_MAX: usize = 2_000_000;

/// A non-empty row.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Row {
    /// The 1-based row number, as a spreadsheet displays it.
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

    /// Joins the non-empty cells into one string. A cell that is merged across the row appears only once.
    pub(super) fn text(&self) -> String {
        let mut cells: Vec<&str> =
            self.cells.iter().map(String::as_str).filter(|cell| !cell.is_empty()).collect();
        if cells.iter().all(|cell| *cell == cells[0]) {
            cells.truncate(1);
        }
        cells.join(" | ")
    }
}

/// A header and the rows below it.
#[derive(Debug)]
pub(super) struct Table {
    pub(super) header: Header,
    pub(super) rows: Vec<Row>,
    /// The rows above the header.
    pub(super) titles: Vec<Row>,
    /// The numbers of the rows that immediately precede a repeated header.
    pub(super) before_headers: BTreeSet<usize>,
    pub(super) is_workbook: bool,
    /// The names of the visible sheets that have content but no table of this kind.
    other_sheets: Vec<String>,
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
        // The magic number of the Microsoft compound file format.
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
        let mut other_sheets = Vec::new();
        for (name, rows) in sheets {
            let is_empty = rows.is_empty();
            match Self::from_rows(rows, vocabulary, options) {
                Some(table) => tables.push((name, table)),
                None if is_empty => {}
                None => other_sheets.push(name),
            }
        }
        if tables.len() > 1 {
            let names: Vec<_> = tables.iter().take(20).map(|(name, _)| quote(name)).collect();
            let message =
                format!("several sheets could be meant ({}); choose one with --sheet", names.join(", "));
            return Err(Problems::of_file(message));
        }
        let (_, table) = tables.pop().ok_or_else(|| vocabulary.no_header())?;
        Ok(Self { is_workbook: true, other_sheets, ..table })
    }

    fn from_rows(mut rows: Vec<Row>, vocabulary: &Vocabulary, options: &TableOptions) -> Option<Self> {
        let header = Header::find(&rows, vocabulary, options)?;
        let titles = rows.iter().take_while(|row| row.number < header.row.number).cloned().collect();
        // Long sheets repeat their header for each month or page.
        let pairs = rows.iter().zip(rows.iter().skip(1));
        let before_headers = pairs
            .filter(|(row, next)| row.number > header.row.number && next.cells == header.row.cells)
            .map(|(row, _)| row.number)
            .collect();
        rows.retain(|row| row.number > header.row.number && row.cells != header.row.cells);
        Some(Self { header, rows, titles, before_headers, is_workbook: false, other_sheets: Vec::new() })
    }

    /// Returns the non-empty cells in a column.
    pub(super) fn values(&self, column: usize) -> impl Iterator<Item = &str> {
        self.rows.iter().map(move |row| row.cell(column)).filter(|cell| !cell.is_empty())
    }

    /// Returns the columns that have values but are neither read nor explicitly ignored.
    pub(super) fn unused_columns(&self, header: &Header, is_read: impl Fn(&Column) -> bool) -> Vec<Column> {
        let width = self.rows.iter().map(|row| row.cells.len()).max().unwrap_or_default();
        let mut unused = Vec::new();
        for index in (0..width).filter(|index| self.values(*index).next().is_some()) {
            match header.columns.iter().find(|column| column.index == index) {
                Some(column) if !is_read(column) => unused.push(column.clone()),
                None if header.row.cell(index).is_empty() => unused.push(Column::without_header(index)),
                _ => {}
            }
        }
        unused
    }

    pub(super) fn sheet_note(&self) -> Option<String> {
        let names: Vec<String> = self.other_sheets.iter().map(|name| quote(name)).collect();
        (!names.is_empty()).then(|| format!("ignored sheets: {}", names.join(", ")))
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

/// Returns the error text for an oversized table, to be appended to the name of a file or sheet.
pub(super) fn too_many_cells() -> String {
    format!(
        "has more than {ROWS_MAX} rows, {COLUMNS_MAX} columns or {CELLS_MAX} cells; remove what is not needed"
    )
}

/// Strips surrounding whitespace, invisible characters, and any escaping that keeps a cell from being treated as a
/// formula.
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
    // Normalize to NFC, because macOS may store `ö` as two code points.
    cell.replace(['\u{a0}', '\u{202f}'], " ").nfc().collect()
}
