//! Reads the sheets of an xlsx workbook. Dates become Excel's serial numbers, as in a CSV file without formatting.

use std::collections::BTreeMap;
use std::io::{self, Cursor, Read as _};

use calamine::{DataRef, Dimensions, Reader as _, SheetType, SheetVisible, Xlsx};

use super::fold;
use super::problems::quote;
use super::table::{CELLS_MAX, COLUMNS_MAX, ROWS_MAX, Row, clean, too_many_cells};

/// Maximum size of a workbook after decompression, and of the text of its cells.
const UNPACKED_BYTES_MAX: usize = 64 << 20;
const SHEETS_MAX: usize = 100;
/// Days from Excel's usual epoch to the one that older Macs use.
const EPOCH_1904: f64 = 1462.0;
/// Stands for the value of a formula that no spreadsheet program has evaluated.
const NOT_CALCULATED: &str = "#NOT CALCULATED (open and save the file)";

type Workbook<'a> = Xlsx<Cursor<&'a [u8]>>;

/// The sheet with this name, or else all visible sheets.
pub(super) fn read(bytes: &[u8], wanted: Option<&str>) -> Result<Vec<(String, Vec<Row>)>, String> {
    check_unpacked_size(bytes)?;
    let mut workbook = Xlsx::new(Cursor::new(bytes)).map_err(unreadable)?;
    let sheets = workbook.sheets_metadata().to_vec();
    if sheets.len() > SHEETS_MAX {
        return Err(format!("the workbook has more than {SHEETS_MAX} sheets; save the one to import as CSV"));
    }
    let mut budget = Budget { cells: CELLS_MAX, bytes: UNPACKED_BYTES_MAX };
    let mut found = Vec::new();
    for sheet in sheets.iter().filter(|sheet| sheet.typ == SheetType::WorkSheet) {
        if wanted.map_or(sheet.visible == SheetVisible::Visible, |name| fold(name) == fold(&sheet.name)) {
            found.push((sheet.name.clone(), read_sheet(&mut workbook, &sheet.name, &mut budget)?));
        }
    }
    if let Some(name) = wanted.filter(|_| found.is_empty()) {
        let names: Vec<_> = sheets.iter().map(|sheet| quote(&sheet.name)).collect();
        return Err(format!("sheet {} not found; the workbook has {}", quote(name), names.join(", ")));
    }
    Ok(found)
}

/// calamine has no limit, and the sizes that an archive declares may be false.
fn check_unpacked_size(bytes: &[u8]) -> Result<(), String> {
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).map_err(unreadable)?;
    let too_large = || {
        format!(
            "the workbook is larger than {} MiB uncompressed; save the sheet as CSV",
            UNPACKED_BYTES_MAX >> 20
        )
    };
    let mut left = UNPACKED_BYTES_MAX as u64;
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(unreadable)?;
        if part.size() > left {
            return Err(too_large());
        }
        let size = io::copy(&mut part.take(left + 1), &mut io::sink()).map_err(unreadable)?;
        left = left.checked_sub(size).ok_or_else(too_large)?;
    }
    Ok(())
}

fn unreadable(error: impl std::fmt::Display) -> String {
    format!("this is not a readable xlsx workbook ({error}); save it as .xlsx or CSV")
}

/// What is left of the limits. Shared strings and merged cells take more memory than they take in the file.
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

/// Reads cell by cell, because a whole range would be allocated at the size that the sheet declares.
fn read_sheet(workbook: &mut Workbook<'_>, name: &str, budget: &mut Budget) -> Result<Vec<Row>, String> {
    let epoch = if workbook.has_1904_epoch() { EPOCH_1904 } else { 0.0 };
    let mut rows: BTreeMap<u32, Vec<String>> = BTreeMap::new();
    let mut cells = workbook.worksheet_cells_reader(name).map_err(unreadable)?;
    while let Some(cell) = cells.next_cell_with_formula_metadata().map_err(unreadable)? {
        let text = match cell.value {
            DataRef::Empty if cell.formula.is_some() => NOT_CALCULATED.to_owned(),
            value => text_of(&value, epoch),
        };
        if text.is_empty() {
            continue;
        }
        let (row, column) = cell.pos;
        budget.set(rows.entry(row).or_default(), column as usize, text)?;
        if rows.len() > ROWS_MAX {
            return Err(too_many_cells());
        }
    }
    drop(cells);
    for merged in workbook.merge_cells_by_sheet_name(name).map_err(unreadable)? {
        fill_merged(&mut rows, merged, budget)?;
    }
    Ok(rows.into_iter().map(|(index, cells)| Row { number: index as usize + 1, cells }).collect())
}

/// A name that spans a week of rows is stored only in the first one.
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

fn text_of(value: &DataRef<'_>, epoch: f64) -> String {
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
            format!("{:02}:{:02}", minutes / 60, minutes % 60)
        }
        DataRef::DateTime(date) => (date.as_f64() + epoch).to_string(),
    }
}
