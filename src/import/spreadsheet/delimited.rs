//! Reads CSV in any encoding and with any of the usual separators.

use pd_base::encoding;

use super::TableOptions;
use super::header::{Header, TITLE_ROWS_MAX, Vocabulary};
use super::problems::{Place, Problems};
use super::table::{CELLS_MAX, COLUMNS_MAX, ROWS_MAX, Row, clean, too_many_cells};

const SEPARATORS: [u8; 4] = *b",;\t|";
/// The number of bytes that are examined to detect a file's separator.
const SAMPLE_BYTES: usize = 64 << 10;
/// A sentinel that is appended as the last line to detect an unclosed quote. If a quote is never closed, the rest
/// of the file, including the sentinel, is parsed as a single cell.
const END_MARK: &str = "\0";

pub(super) fn read(
    bytes: &[u8],
    vocabulary: &Vocabulary,
    options: &TableOptions,
) -> Result<Vec<Row>, Problems> {
    let text = encoding::decode(bytes, None).text.replace("\r\n", "\n").replace('\r', "\n");
    if text.contains(END_MARK) {
        return Err(Problems::of_file("this is not a CSV, xlsx or iCalendar file"));
    }
    if let Some(rows) = read_schedule_show(&text) {
        return rows;
    }
    // Excel's `sep=;` line is not a row of the sheet.
    let (first_line, rest) = text.split_once('\n').unwrap_or((&text, ""));
    if let [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', separator, ..] =
        first_line.trim_start_matches('"').as_bytes()
    {
        return parse(rest, *separator);
    }
    let sample = &text[..text.floor_char_boundary(SAMPLE_BYTES)];
    let score = |separator: &u8| {
        let rows: Vec<Row> = rows(sample, *separator).take(TITLE_ROWS_MAX).collect();
        Header::find(&rows, vocabulary, options).map(|header| (header.known_count(), header.columns.len()))
    };
    parse(&text, SEPARATORS.into_iter().rev().max_by_key(score).unwrap_or(b','))
}

/// Reads the piped output of `pd schedule show`, which has no header and one line per shift in each layer. Returns
/// `None` if the text is in another format.
fn read_schedule_show(text: &str) -> Option<Result<Vec<Row>, Problems>> {
    let is_shift =
        |line: &str| ["final\t", "overrides\t", "layer "].iter().any(|part| line.starts_with(part));
    if !text.contains("final\t") || !text.lines().all(is_shift) {
        return None;
    }
    let header = Row { number: 0, cells: ["notes", "start", "end", "name"].map(str::to_owned).to_vec() };
    Some(parse(text, b'\t').map(|rows| {
        std::iter::once(header).chain(rows.into_iter().filter(|row| row.cell(0) == "final")).collect()
    }))
}

fn parse(text: &str, separator: u8) -> Result<Vec<Row>, Problems> {
    let text = format!("{text}\n{END_MARK}");
    let mut all = Vec::new();
    let mut cells = 0;
    for row in rows(&text, separator) {
        cells += row.cells.len();
        if all.len() > ROWS_MAX || row.cells.len() > COLUMNS_MAX || cells > CELLS_MAX {
            return Err(Problems::of_file(format!("the file {}", too_many_cells())));
        }
        all.push(row);
    }
    let mut problems = Problems::default();
    if let Some(last) = all.pop().filter(|last| last.cells != [END_MARK]) {
        let place = Place::Cell { row: last.number, column: last.cells.len() - 1 };
        problems.add(place, "a quote is never closed; close or remove it");
    }
    problems.into_result(all)
}

/// Returns the non-empty rows.
fn rows(text: &str, separator: u8) -> impl Iterator<Item = Row> {
    let reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(separator)
        .from_reader(text.as_bytes());
    let mut number = 0;
    // Reading from memory with flexible row lengths cannot fail.
    reader.into_byte_records().map_while(Result::ok).filter_map(move |record| {
        // The reader skips blank lines, but they count toward a spreadsheet's row numbers.
        let start = record.position().and_then(|position| usize::try_from(position.byte()).ok()).unwrap_or(0);
        number += 1 + text.as_bytes()[start..].iter().take_while(|byte| **byte == b'\n').count();
        let cells = record.iter().take(COLUMNS_MAX + 1).map(|cell| clean(&String::from_utf8_lossy(cell)));
        let cells: Vec<String> = cells.collect();
        cells.iter().any(|cell| !cell.is_empty()).then_some(Row { number, cells })
    })
}
