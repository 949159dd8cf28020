//! Tests with real files. Each sample is named after the program that saved it.

use std::io::{Cursor, Write as _};

use super::*;
use crate::spreadsheet::people;

fn sample(name: &str) -> Vec<u8> {
    std::fs::read(format!("{}/spreadsheet/tests/samples/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// The rota has a merged title, date and time cells, dates from formulas, a merged name, and a second sheet.
#[test]
fn files_from_different_spreadsheet_apps_produce_the_same_shifts() {
    let expected = "ops 27-01-12 17:30 27-01-13 09:00 ann\nops 27-01-13 17:30 27-01-14 09:00 ann\n\
                    ops 27-01-14 17:30 27-01-15 09:00 joerg";
    for name in ["rota-xlsxwriter-1904.xlsx", "rota-libreoffice.xlsx"] {
        assert_eq!(read(sample(name), &into_ops()), expected, "{name}");
    }
    // CSV has no merged cells, so the second day is unassigned.
    let without_merged = expected.replace("ops 27-01-13 17:30 27-01-14 09:00 ann\n", "");
    assert_eq!(read(sample("rota-libreoffice-1252.csv"), &into_ops()), without_merged);
    let report = read(sample("rota-openpyxl.xlsx"), &into_ops());
    assert!(report.starts_with("row 5, column A: `#NOT CALCULATED"), "{report}");
}

#[test]
fn phone_number_in_numeric_cell_is_rejected() {
    let lines =
        people::read(&sample("people-libreoffice.xlsx"), &people::Options::default()).unwrap_err().lines();
    assert!(
        matches!(&lines[..], [line] if line.starts_with("row 3, column C: `491512345670` has no country code")),
        "{lines:?}"
    );
}

/// Returns a sample workbook with its first sheet replaced by `xml`.
fn with_sheet(xml: &[u8]) -> Vec<u8> {
    const SHEET: &str = "xl/worksheets/sheet1.xml";
    let mut original = zip::ZipArchive::new(Cursor::new(sample("rota-openpyxl.xlsx"))).unwrap();
    let mut copy = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let replaced = original.index_for_name(SHEET).unwrap();
    for index in (0..original.len()).filter(|index| *index != replaced) {
        copy.raw_copy_file(original.by_index(index).unwrap()).unwrap();
    }
    copy.start_file(SHEET, zip::write::SimpleFileOptions::default()).unwrap();
    copy.write_all(xml).unwrap();
    copy.finish().unwrap().into_inner()
}

#[test]
fn huge_declared_sheet_size_does_not_exhaust_memory() {
    let cell =
        |place: &str, text: &str| format!(r#"<c r="{place}" t="inlineStr"><is><t>{text}</t></is></c>"#);
    let sheet = |last_cell: &str| {
        let header = cell("A1", "Date") + &cell("B1", "Name");
        let row = cell("A1048576", "2027-01-04") + &cell(last_cell, "Ann");
        let rows = format!(r#"<row r="1">{header}</row><row r="1048576">{row}</row>"#);
        with_sheet(
            format!(
                r#"<worksheet><dimension ref="A1:XFD1048576"/><sheetData>{rows}</sheetData></worksheet>"#
            )
            .as_bytes(),
        )
    };
    assert_eq!(read(sheet("B1048576"), &into_ops()), "ops 27-01-04 00:00 27-01-05 00:00 ann");
    assert!(read(sheet("XFD1048576"), &into_ops()).contains("256 columns"));
}

#[test]
fn workbook_over_uncompressed_size_limit_is_rejected() {
    let report = read(sample("oversized.xlsx"), &into_ops());
    assert!(report.contains("larger than 64 MiB uncompressed"), "{report}");
}
