//! Reads the sheets of an xlsx workbook. Dates and times are converted to ISO 8601 text.

use std::collections::BTreeMap;
use std::io::{self, Cursor, Read as _};

use calamine::{DataRef, Dimensions, Reader as _, SheetType, SheetVisible, Style, Xlsx};

use super::dates::from_serial;
use super::fold;
use super::problems::quote;
use super::table::{CELLS_MAX, COLUMNS_MAX, ROWS_MAX, Row, clean, too_many_cells};

/// Maximum size of a decompressed workbook, in bytes. The same limit applies to the total text of its cells.
const UNPACKED_BYTES_MAX: usize = 64 << 20;
const SHEETS_MAX: usize = 100;
/// Days from Excel's usual epoch to the one that older Macs use.
const EPOCH_1904: f64 = 1462.0;
/// Placeholder for the value of a formula that no spreadsheet program has evaluated.
const NOT_CALCULATED: &str = "#NOT CALCULATED (open and save the file)";

/// Prefix for the text of a cell that is crossed out.
pub(super) const STRUCK_THROUGH: &str = "#CROSSED OUT ";

type Workbook<'a> = Xlsx<Cursor<&'a [u8]>>;

/// Reads the named sheet, or all visible sheets if no name is given.
pub(super) fn read(bytes: &[u8], requested: Option<&str>) -> Result<Vec<(String, Vec<Row>)>, String> {
    check_unpacked_size(bytes)?;
    let mut workbook = Xlsx::new(Cursor::new(bytes)).map_err(unreadable)?;
    let sheets = workbook.sheets_metadata().to_vec();
    if sheets.len() > SHEETS_MAX {
        return Err(format!("the workbook has more than {SHEETS_MAX} sheets; save the one to import as CSV"));
    }
    let mut budget = Budget { cells: CELLS_MAX, bytes: UNPACKED_BYTES_MAX };
    let mut found = Vec::new();
    for sheet in sheets.iter().filter(|sheet| sheet.typ == SheetType::WorkSheet) {
        if requested.map_or(sheet.visible == SheetVisible::Visible, |name| fold(name) == fold(&sheet.name)) {
            let rows = read_sheet(&mut workbook, &sheet.name, &mut budget).map_err(|error| {
                let alternative =
                    if requested.is_none() { ", or choose another sheet with --sheet NAME" } else { "" };
                format!("sheet {} {error}{alternative}", quote(&sheet.name))
            })?;
            found.push((sheet.name.clone(), rows));
        }
    }
    if let Some(name) = requested.filter(|_| found.is_empty()) {
        let names: Vec<_> = sheets.iter().map(|sheet| quote(&sheet.name)).collect();
        return Err(format!("sheet {} not found; the workbook has {}", quote(name), names.join(", ")));
    }
    Ok(found)
}

/// Rejects a workbook that is too large after decompression. The size is measured by decompressing the archive,
/// because its declared sizes may be false and calamine enforces no limit.
fn check_unpacked_size(bytes: &[u8]) -> Result<(), String> {
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).map_err(unreadable)?;
    let too_large = || {
        format!(
            "the workbook is larger than {} MiB uncompressed; save the sheet as CSV",
            UNPACKED_BYTES_MAX >> 20
        )
    };
    let mut remaining = UNPACKED_BYTES_MAX as u64;
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(unreadable)?;
        if part.size() > remaining {
            return Err(too_large());
        }
        let size = io::copy(&mut part.take(remaining + 1), &mut io::sink()).map_err(unreadable)?;
        remaining = remaining.checked_sub(size).ok_or_else(too_large)?;
    }
    Ok(())
}

fn unreadable(error: impl std::fmt::Display) -> String {
    format!("this is not a readable xlsx workbook ({error}); save it as .xlsx or CSV")
}

/// Returns the error text for an unreadable sheet, to be appended to the sheet's name.
fn damaged(error: impl std::fmt::Display) -> String {
    format!("cannot be read ({error}); save the workbook again")
}

/// The number of cells and bytes that may still be read. The file size alone does not bound memory use, because
/// shared strings and merged cells expand when they are read.
struct Budget {
    cells: usize,
    bytes: usize,
}

impl Budget {
    fn set(&mut self, row: &mut Vec<String>, column: usize, text: String) -> Result<(), String> {
        let added = (column + 1).saturating_sub(row.len());
        match (self.cells.checked_sub(added.max(1)), self.bytes.checked_sub(text.len())) {
            (Some(cells), Some(bytes)) if column < COLUMNS_MAX => *self = Self { cells, bytes },
            _ => return Err(too_many_cells()),
        }
        row.resize(row.len() + added, String::new());
        row[column] = text;
        Ok(())
    }
}

/// The parts of a cell's formatting that change its meaning.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Formatting {
    shows_time: bool,
    shows_seconds: bool,
    /// Whether 05:00 is displayed as `5:00`, which the author may have intended as 17:00.
    has_plain_hours: bool,
    is_struck_through: bool,
}

impl Formatting {
    fn from_style(style: &Style) -> Self {
        let code = style.number_format.as_ref().map_or("", |format| &format.format_code).to_lowercase();
        Self {
            shows_time: code.contains("h:m"),
            shows_seconds: code.contains(":ss"),
            has_plain_hours: code.starts_with("h:m") && !code.contains("am/pm"),
            is_struck_through: style.font.as_ref().is_some_and(|font| font.strikethrough),
        }
    }
}

/// Returns the formatting of each cell, keyed by row and column. This is a separate pass because calamine returns
/// either formulas or styles, but not both.
fn read_formatting(
    workbook: &mut Workbook<'_>,
    name: &str,
) -> Result<BTreeMap<(u32, u32), Formatting>, String> {
    let mut cells = workbook.worksheet_cells_reader(name).map_err(damaged)?;
    let palette: Vec<Formatting> = cells.styles().iter().map(Formatting::from_style).collect();
    let mut found = BTreeMap::new();
    if palette.iter().all(|formatting| *formatting == Formatting::default()) {
        return Ok(found);
    }
    while let Some((row, column, style)) = cells.next_style_id().map_err(damaged)? {
        if let Some(formatting) =
            palette.get(style).filter(|formatting| **formatting != Formatting::default())
        {
            found.insert((row, column), *formatting);
        }
        if found.len() > CELLS_MAX {
            return Err(too_many_cells());
        }
    }
    Ok(found)
}

/// Reads the rows of a sheet. Cells are read one at a time, because reading a whole range would allocate memory for
/// whatever size the sheet declares.
fn read_sheet(workbook: &mut Workbook<'_>, name: &str, budget: &mut Budget) -> Result<Vec<Row>, String> {
    let epoch = if workbook.has_1904_epoch() { EPOCH_1904 } else { 0.0 };
    let formatting = read_formatting(workbook, name)?;
    let mut rows: BTreeMap<u32, Vec<String>> = BTreeMap::new();
    let mut cells = workbook.worksheet_cells_reader(name).map_err(damaged)?;
    while let Some(cell) = cells.next_cell_with_formula_metadata().map_err(damaged)? {
        let formatting = formatting.get(&cell.pos).copied().unwrap_or_default();
        let mut text = match cell.value {
            DataRef::Empty if cell.formula.is_some() => NOT_CALCULATED.to_owned(),
            value => text_of(&value, epoch, formatting),
        };
        if text.is_empty() {
            continue;
        }
        // Mark crossed-out names so that the import does not put those people on call. Do not mark crossed-out
        // dates, because authors often cross out weeks that are over.
        if formatting.is_struck_through && (text.contains('@') || !text.contains(char::is_numeric)) {
            text = format!("{STRUCK_THROUGH}{text}");
        }
        let (row, column) = cell.pos;
        budget.set(rows.entry(row).or_default(), column as usize, text)?;
        if rows.len() > ROWS_MAX {
            return Err(too_many_cells());
        }
    }
    drop(cells);
    for merged in workbook.merge_cells_by_sheet_name(name).map_err(damaged)? {
        fill_merged(&mut rows, merged, budget)?;
    }
    Ok(rows.into_iter().map(|(index, cells)| Row { number: index as usize + 1, cells }).collect())
}

/// Copies a merged cell's text to every cell in its range. The file stores the text only in the first cell, even
/// if, for example, a name spans a week of rows.
fn fill_merged(
    rows: &mut BTreeMap<u32, Vec<String>>,
    merged: Dimensions,
    budget: &mut Budget,
) -> Result<(), String> {
    let Dimensions { start: (top, left), end: (bottom, right) } = merged;
    let text = rows.get(&top).and_then(|row| row.get(left as usize)).filter(|text| !text.is_empty()).cloned();
    let Some(text) = text.filter(|_| top <= bottom && left <= right) else { return Ok(()) };
    for (_, row) in rows.range_mut(top..=bottom) {
        for column in left as usize..=(right as usize).min(COLUMNS_MAX - 1) {
            budget.set(row, column, text.clone())?;
        }
    }
    Ok(())
}

fn text_of(value: &DataRef<'_>, epoch: f64, formatting: Formatting) -> String {
    match value {
        DataRef::Empty => String::new(),
        DataRef::SharedString(text) => clean(text),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => clean(text),
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => number.to_string(),
        DataRef::Bool(flag) => flag.to_string(),
        DataRef::Error(error) => error.to_string(),
        DataRef::DateTime(time) if (0.0..=1.0).contains(&time.as_f64()) => {
            let minutes = (time.as_f64() * 1440.0).round() as u32;
            let width = if formatting.has_plain_hours { 1 } else { 2 };
            format!("{:0width$}:{:02}", minutes / 60, minutes % 60)
        }
        DataRef::DateTime(date) => date_text(date.as_f64() + epoch, formatting),
    }
}

/// Formats a date cell. Only the cell's number format shows whether a whole number means a day or midnight on that
/// day.
fn date_text(serial: f64, formatting: Formatting) -> String {
    let Some((date, seconds)) = from_serial(serial) else { return serial.to_string() };
    if seconds == 0 && !formatting.shows_time {
        return date.to_string();
    }
    let suffix = if formatting.shows_seconds { ":00" } else { "" };
    format!("{date} {:02}:{:02}{suffix}", seconds / 3600, seconds / 60 % 60)
}
